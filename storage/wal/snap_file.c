/* member/snap/<term>-<index>.snap in etcd's form: snappb.Snapshot { crc, data = raftpb.Snapshot }.
 * We never read it. */
#include <inttypes.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "storage/disk/dir_files.h"
#include "storage/wal/raft_log_frame.h"

enum { SNAP_NAME_BYTES = 16 + 1 + 16 + 5 };

static void append_bytes_field(struct buf *out, uint8_t tag, struct bytes b)
{
    buf_append_byte(out, tag);
    buf_append_varint(out, b.len);
    buf_append_bytes(out, b);
}

static void encode_raft_snapshot(const struct raft_log_snapshot *s, struct bytes members_json, struct buf *out)
{
    uint8_t conf[SNAPSHOT_BYTES_MAX];
    struct buf metadata = {0};

    append_bytes_field(&metadata, 1 << 3 | 2, bytes_of(conf, conf_encode(conf, &s->conf)));
    buf_append_byte(&metadata, 2 << 3);
    buf_append_varint(&metadata, s->index);
    buf_append_byte(&metadata, 3 << 3);
    buf_append_varint(&metadata, s->term);
    append_bytes_field(out, 1 << 3 | 2, members_json);
    append_bytes_field(out, 2 << 3 | 2, buf_bytes(&metadata));
    buf_deinit(&metadata);
}

static void encode_file(const struct raft_log_snapshot *s, struct bytes members_json, struct buf *out)
{
    struct buf data = {0};

    encode_raft_snapshot(s, members_json, &data);
    buf_append_byte(out, 1 << 3);
    buf_append_varint(out, crc32c_update(0, data.data, data.len));
    append_bytes_field(out, 2 << 3 | 2, buf_bytes(&data));
    buf_deinit(&data);
}

static bool ends_with(const char *s, const char *end)
{
    size_t n = strlen(s), m = strlen(end);

    return n >= m && strcmp(s + n - m, end) == 0;
}

/* Unlinks every other .snap file, and the remains of an interrupted one. */
static err_t remove_others(struct disk *d, const char *dir, const char *keep)
{
    struct buf names = {0};
    err_t err = d->ops->list(d, dir, &names);

    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1) {
        const char *name = (char *)names.data + at;
        char path[DIR_PATH_MAX];

        if (strcmp(name, keep) == 0 || (!ends_with(name, ".snap") && !ends_with(name, ".snap.tmp")))
            continue;
        err = dir_path(dir, name, path);
        if (err == OK)
            err = d->ops->unlink(d, path);
    }
    buf_deinit(&names);
    return err;
}

err_t snap_file_write(struct disk *d, const char *dir, const struct raft_log_snapshot *s, struct bytes members_json)
{
    char name[SNAP_NAME_BYTES + 1], path[DIR_PATH_MAX];
    struct buf content = {0};
    err_t err;

    snprintf(name, sizeof name, "%016" PRIx64 "-%016" PRIx64 ".snap", s->term, s->index);
    err = dir_path(dir, name, path);
    if (err != OK)
        return err;
    encode_file(s, members_json, &content);
    err = dir_file_write(d, path, buf_bytes(&content));
    buf_deinit(&content);
    if (err == OK)
        err = d->ops->sync_dir(d, dir);
    if (err == OK)
        err = remove_others(d, dir, name);
    return err;
}
