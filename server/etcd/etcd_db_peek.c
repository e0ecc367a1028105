#include "server/etcd/etcd_db_peek.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/etcd/bbolt.h"

err_t etcd_db_visit(struct disk *d, const char *path, const char *bucket,
                    err_t (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    struct bbolt_reader *file;
    struct bbolt_item i;
    char report[256];
    err_t err = bbolt_open(d, path, report, sizeof report, &file);

    if (err != OK)
        return err;
    err = bbolt_seek(file, bytes_str(bucket));
    while (err == OK && (err = bbolt_next(file, &i)) == OK && bytes_eq(i.bucket, bytes_str(bucket)))
        if (i.key.len > 0)
            err = each(ctx, i.key, i.value);
    bbolt_close(file);
    return err == ERR_NOT_FOUND ? OK : err;
}

struct lookup {
    const char *key;
    struct buf *value;
};

static err_t stop_at_key(void *ctx, struct bytes key, struct bytes value)
{
    const struct lookup *l = ctx;

    if (!bytes_eq(key, bytes_str(l->key)))
        return OK;
    buf_append_bytes(l->value, value);
    return ERR_EXISTS;
}

/* Scans the bucket, so it is only for small ones. Appends the value. */
static bool get(struct disk *d, const char *path, const char *bucket, const char *key, struct buf *value)
{
    return etcd_db_visit(d, path, bucket, stop_at_key, &(struct lookup){key, value}) == ERR_EXISTS;
}

uint64_t etcd_db_applied_index(struct disk *d, const char *path)
{
    struct buf value = {0};
    const uint64_t index =
        get(d, path, "meta", "consistent_index", &value) && value.len == 8 ? be64_decode(value.data) : 0;

    buf_deinit(&value);
    return index;
}

bool etcd_db_lists_member(struct disk *d, const char *path, uint64_t id)
{
    struct buf value = {0};
    char key[17];
    bool listed;

    snprintf(key, sizeof key, "%" PRIx64, id);
    listed = get(d, path, "members", key, &value) || get(d, path, "members_removed", key, &value);
    buf_deinit(&value);
    return listed;
}
