#include "server/backup/fetch.h"

#include <stdio.h>

#include "base/digest.h"
#include "base/min.h"
#include "server/backup/log.h"

enum {
    FETCH_TRIES = 5,
    UNCHECKED_BYTES_MAX = 4 * BACKUP_SEGMENT_BYTES, /* only a very large request makes a longer segment */
    SHA256_BYTES = 32,
};

void backup_log_reader_deinit(struct backup_log_reader *r)
{
    buf_deinit(&r->records);
    buf_deinit(&r->part);
}

static bool spans(const struct backup_object *o, const struct backup_object *log)
{
    return o->kind == BACKUP_LOG && o->cluster == log->cluster && o->writer == log->writer && o->first <= log->first &&
           o->last >= log->last;
}

/* ERR_NOT_FOUND: no object has taken the place of this log. */
static err_t find_merged(struct backup_target *t, const struct backup_object *log, struct backup_object *out)
{
    struct backup_catalog c;
    err_t err = backup_catalog_read(t, log->cluster, &c); /* a member has this listing cached */

    if (err != OK)
        return err;
    err = ERR_NOT_FOUND;
    for (size_t i = 0; i < c.count; i++)
        if (spans(&c.objects[i], log)) {
            *out = c.objects[i];
            err = OK;
        }
    backup_catalog_deinit(&c);
    return err;
}

struct checksum {
    struct digest *digest;
    struct buf tail; /* the last bytes, which may be the stored SHA-256 */
    uint64_t bytes;
};

static err_t add_to_checksum(void *ctx, struct bytes part)
{
    struct checksum *c = ctx;
    size_t len;

    c->bytes += part.len;
    buf_append_bytes(&c->tail, part);
    len = c->tail.len - min_size(c->tail.len, SHA256_BYTES);
    if (len > 0) {
        digest_add(c->digest, bytes_of(c->tail.data, len));
        c->tail.len -= len;
        memmove(c->tail.data, c->tail.data + len, c->tail.len);
    }
    return c->bytes > BACKUP_LOG_BYTES_MAX ? ERR_TOO_LARGE : OK;
}

/* Reads an object without keeping it. ERR_TOO_LARGE: it is no intact segment. */
static err_t check_long_log(struct backup_target *t, const char *name)
{
    struct checksum c = {.digest = digest_sha256_new()};
    uint8_t sha256[SHA256_BYTES];
    err_t err = t->ops->get(t, name, add_to_checksum, &c);

    digest_finish(c.digest, sha256);
    if (err == OK && !bytes_eq(buf_bytes(&c.tail), bytes_of(sha256, sizeof sha256)))
        err = ERR_TOO_LARGE;
    buf_deinit(&c.tail);
    return err;
}

err_t backup_fetch_listed_log(struct backup_target *t, const struct backup_object *log,
                              struct backup_log_reader *reader)
{
    char name[BACKUP_NAME_MAX + 1];
    struct buf object = {0};
    bool was_read;
    err_t err;

    backup_object_name(log, name);
    err = backup_target_get_bytes(t, name, UNCHECKED_BYTES_MAX, &object);
    if (err == ERR_TOO_LARGE)
        err = check_long_log(t, name) ?: backup_target_get_bytes(t, name, BACKUP_LOG_BYTES_MAX, &object);
    reader->bytes += object.len;
    was_read = err == OK || err == ERR_TOO_LARGE;
    if (was_read)
        err = err == OK ? backup_log_decode(buf_bytes(&object), &reader->records) : ERR_CORRUPT;
    if (was_read && err != OK)
        snprintf(t->report, sizeof t->report, "a log segment of the backup %s: %s",
                 err == ERR_VERSION ? "needs a newer release of orlop" : "is corrupt", name);
    buf_deinit(&object);
    return err;
}

static bool belongs_to(const struct backup_log_item *item, const struct backup_object *log, bool is_start)
{
    const uint64_t index = item->is_mark ? item->mark.index : item->entry.index;

    return item->is_setting || (index <= log->last && (index >= log->first || is_start));
}

/* The records that the log had before it was merged. */
static err_t cut_out(struct backup_log_reader *reader, const struct backup_object *log, struct bytes *out)
{
    struct bytes rest = buf_bytes(&reader->records);
    struct backup_log_item item;
    err_t err;

    buf_clear(&reader->part);
    for (const uint8_t *at = rest.data; (err = backup_log_next(&rest, &item)) == OK; at = rest.data)
        if (belongs_to(&item, log, log->first == reader->merged.first))
            buf_append(&reader->part, at, (size_t)(rest.data - at));
    *out = buf_bytes(&reader->part);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t backup_fetch_log(struct backup_target *t, const struct backup_object *log, struct backup_log_reader *reader,
                       struct bytes *rest)
{
    struct backup_object merged = {0};
    char name[BACKUP_NAME_MAX + 1];
    err_t err;

    if (reader->merged.writer != 0 && log->first <= log->last && spans(&reader->merged, log))
        return cut_out(reader, log, rest);
    reader->merged.writer = 0;
    err = backup_fetch_listed_log(t, log, reader);
    for (int i = 1; i < FETCH_TRIES && err == ERR_NOT_FOUND; i++) {
        err = find_merged(t, log, &merged);
        if (err == OK)
            err = backup_fetch_listed_log(t, &merged, reader);
    }
    if (err == ERR_NOT_FOUND) {
        backup_object_name(log, name);
        snprintf(t->report, sizeof t->report, "a log segment of the backup is missing: %s", name);
        return ERR_CORRUPT;
    }
    if (err != OK)
        return err;
    reader->merged = merged;
    *rest = buf_bytes(&reader->records);
    return merged.writer == 0 ? OK : cut_out(reader, log, rest);
}

err_t backup_fetch_manifest(struct backup_target *t, const struct backup_object *copy, struct kv_manifest *out)
{
    char name[BACKUP_NAME_MAX + 1];
    struct kv_manifest m = {0};
    struct buf bytes = {0};
    err_t err;

    backup_object_name(copy, name);
    err = backup_target_get_bytes(t, name, KV_MANIFEST_BYTES_MAX, &bytes);
    if (err == ERR_TOO_LARGE ||
        (err == OK && (kv_manifest_decode(buf_bytes(&bytes), &m) != OK || m.at.index != copy->last))) {
        snprintf(t->report, sizeof t->report, "the manifest of a base backup is corrupt: %s", name);
        err = ERR_CORRUPT;
    }
    buf_deinit(&bytes);
    if (err == OK)
        *out = m;
    else
        kv_manifest_deinit(&m);
    return err;
}
