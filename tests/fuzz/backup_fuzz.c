/* What somebody else may have put into a backup's target: a log, whose hash is put right here, or
 * nothing would come past it; and, line by line, the names of objects, from which histories and the
 * way to a moment are made. */
#include <stdlib.h>

#include "base/digest.h"
#include "base/mem.h"
#include "server/backup/log.h"
#include "server/backup/restore.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void expect(bool condition)
{
    if (!condition)
        abort();
}

static void read_log(struct bytes in)
{
    struct backup_log_item item;
    struct buf log = {0}, records = {0};
    struct bytes rest = in;
    uint8_t sha256[32];
    err_t err;

    backup_log_encode(&(struct backup_log_content){.format = BACKUP_LOG_COMPRESSED, .records = in, .quick = in.len % 2},
                      &log);
    expect(backup_log_decode(buf_bytes(&log), &records) == OK && records.len > in.len &&
           bytes_eq(bytes_of(records.data + records.len - in.len, in.len), in));
    log.len = 12; /* the magic and the format stay */
    buf_append_bytes(&log, in);
    digest_sha256(buf_bytes(&log), sha256);
    buf_append(&log, sha256, sizeof sha256);
    (void)!backup_log_decode(buf_bytes(&log), &records);
    while ((err = backup_log_next(&rest, &item)) == OK)
        if (!item.is_mark && !item.is_setting)
            (void)!backup_entry_hash(&item.entry);
    expect(err == (rest.len == 0 ? ERR_NOT_FOUND : ERR_CORRUPT));
    buf_deinit(&log);
    buf_deinit(&records);
}

struct names {
    struct backup_target target;
    char *text;
};

static err_t list(struct backup_target *t, const char *prefix, void (*each)(void *ctx, const char *name), void *ctx)
{
    char *rest = ((struct names *)t)->text, *name;

    expect(prefix[0] == '\0');
    while ((name = strsep(&rest, "\n")) != NULL)
        each(ctx, name);
    return OK;
}

static err_t get(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part), void *ctx)
{
    (void)t, (void)name, (void)take, (void)ctx;
    return ERR_NOT_FOUND;
}

static void find_routes(const struct backup_catalog *c, const struct backup_object *o)
{
    struct backup_goal goals[] = {{.cluster = o->cluster},
                                  {.cluster = o->cluster, .revision = (int64_t)o->revision},
                                  {.cluster = o->cluster, .unix_ms = o->unix_ms}};
    char name[BACKUP_NAME_MAX + 1], report[512];
    struct backup_history h;
    struct backup_route r;

    backup_object_name(o, name);
    backup_history_find(c, o->cluster, o->writer, &h);
    expect(h.count > 0 && h.count <= c->count + 1 && backup_history_reach(&h, o) == UINT64_MAX);
    backup_history_deinit(&h);
    (void)!backup_history_ends(c, o);
    for (size_t i = 0; i < ARRAY_LEN(goals); i++)
        if (backup_route_find(c, &goals[i], report, sizeof report, &r) == OK)
            backup_route_deinit(&r);
}

static void read_names(struct bytes in)
{
    static const struct backup_target_ops ops = {.list = list, .get = get};
    struct names names = {.target.ops = &ops, .text = mem_zalloc(in.len + 1)};
    struct backup_catalog c;

    if (in.len > 0)
        memcpy(names.text, in.data, in.len);
    expect(backup_catalog_read(&names.target, 0, &c) == OK);
    for (size_t i = 0; i < c.count; i++)
        find_routes(&c, &c.objects[i]);
    backup_catalog_deinit(&c);
    mem_free(names.text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_log(bytes_of(data, size));
    read_names(bytes_of(data, size));
    return 0;
}
