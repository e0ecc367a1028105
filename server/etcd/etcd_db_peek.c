#include "server/etcd/etcd_db_peek.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/etcd/bbolt.h"

/* Scans the bucket, so it is only for small ones. Appends the value. */
static bool get(struct disk *d, const char *path, const char *bucket, const char *key, struct buf *value)
{
    struct bbolt_reader *file;
    struct bbolt_item i;
    char report[256];
    bool found = false;

    if (bbolt_open(d, path, report, sizeof report, &file) != OK)
        return false;
    if (bbolt_seek(file, bytes_str(bucket)) == OK)
        while (!found && bbolt_next(file, &i) == OK && bytes_eq(i.bucket, bytes_str(bucket)))
            found = bytes_eq(i.key, bytes_str(key));
    if (found)
        buf_append_bytes(value, i.value);
    bbolt_close(file);
    return found;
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
