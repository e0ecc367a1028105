#include "server/backup/fetch.h"

#include <stdio.h>

#include "server/backup/log.h"

enum {
    LOG_BYTES_MAX = 1 << 30, /* a segment is a few MiB, plus one entry of the largest request size */
    FETCH_TRIES = 5,
};

/* The leader keeps replacing its newest segment by a longer one. ERR_NOT_FOUND: there is no such successor. */
static err_t find_longer(struct backup_target *t, const struct backup_object *log, char name[BACKUP_NAME_MAX + 1])
{
    struct backup_catalog c;
    err_t err = backup_catalog_read(t, log->cluster, &c);

    if (err != OK)
        return err;
    err = ERR_NOT_FOUND;
    for (size_t i = 0; i < c.count; i++) {
        const struct backup_object *o = &c.objects[i];
        if (o->kind != BACKUP_LOG || o->writer != log->writer || o->first != log->first || o->last < log->last)
            continue;
        backup_object_name(o, name);
        err = OK;
    }
    backup_catalog_deinit(&c);
    return err;
}

err_t backup_fetch_log(struct backup_target *t, const struct backup_object *log, struct buf *object, struct bytes *rest)
{
    char name[BACKUP_NAME_MAX + 1];
    err_t err;

    backup_object_name(log, name);
    err = backup_target_get_bytes(t, name, LOG_BYTES_MAX, object);
    for (int i = 1; i < FETCH_TRIES && err == ERR_NOT_FOUND; i++) {
        err = find_longer(t, log, name);
        if (err == OK)
            err = backup_target_get_bytes(t, name, LOG_BYTES_MAX, object);
    }
    if (err != ERR_NOT_FOUND && (err != OK || backup_log_open(buf_bytes(object), rest) == OK))
        return err;
    snprintf(t->report, sizeof t->report, "a log segment of the backup is %s: %s", err == OK ? "corrupt" : "missing",
             name);
    return ERR_CORRUPT;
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
