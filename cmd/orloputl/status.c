/* What etcdutl says of a snapshot file, in one walk that checks the whole tree and every record.
 *
 * Keys are counted without a list of them: behind the last compaction, version 1 begins one and a
 * tombstone ends one. What a finished compaction left is one record for each key. Only of an
 * unfinished one must be remembered which keys were seen. */
#include "cmd/orloputl/status.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cli/table.h"
#include "base/crc32c.h"
#include "base/encoding/size.h"
#include "base/fnv.h"
#include "base/u64_map.h"
#include "cmd/orloputl/snapshot_input.h"
#include "storage/kv/kv_row.h"

enum { ITEMS_BETWEEN_PROGRESS = 1000 };

struct walk {
    struct utl *u;
    struct bbolt_reader *file;
    const struct utl_file_visitor *visitor;
    struct utl_file_status *out;
    int64_t scheduled_rev, finished_rev; /* compactions; -1: none */
    struct u64_map seen;                 /* hash of a key -> anything */
};

static err_t damaged(const struct walk *w, const char *what)
{
    return utl_fail(w->u, ERR_CORRUPT, "%s: %s after revision %" PRId64, w->out->path, what, w->out->revision);
}

/* 0 is no id. */
static uint64_t key_hash(struct bytes key)
{
    return fnv_hash(key) | 1;
}

static void count_unfinished(struct walk *w, struct bytes key, bool tombstone)
{
    if (tombstone)
        w->out->keys -= u64_map_remove(&w->seen, key_hash(key)) != NULL;
    else if (u64_map_get(&w->seen, key_hash(key)) == NULL) {
        u64_map_set(&w->seen, key_hash(key), w);
        w->out->keys++;
    }
}

static err_t take_record(struct walk *w, struct bytes revision, struct bytes record)
{
    struct bytes key = {0}, value;
    struct kv_version v = {0};
    int64_t main;
    uint32_t sub;
    bool tombstone;

    if (kv_revision_decode(revision, &main, &sub, &tombstone) != OK)
        return damaged(w, "invalid revision key");
    if (record.len > 0 && kv_record_decode(record, &key, &v, &value) != OK) /* none: left by --bump-revision */
        return damaged(w, "unreadable record");
    w->out->revision = main;
    if (main <= w->scheduled_rev && w->scheduled_rev != w->finished_rev)
        count_unfinished(w, key, tombstone);
    else if (tombstone)
        w->out->keys -= main > w->scheduled_rev;
    else
        w->out->keys += main <= w->scheduled_rev || v.version <= 1;
    return OK;
}

static void take_version(struct walk *w, struct bytes value)
{
    unsigned major, minor, patch;
    char text[16];

    snprintf(text, sizeof text, "%.*s", (int)(value.len < sizeof text ? value.len : 0), (const char *)value.data);
    if (sscanf(text, "%u.%u.%u", &major, &minor, &patch) == 3)
        snprintf(w->out->version, sizeof w->out->version, "%u.%u.%u", major, minor, patch);
}

static void take_meta(struct walk *w, const struct bbolt_item *i)
{
    uint32_t sub;
    bool tombstone;

    /* One that cannot be read counts as none; the loader refuses it. */
    if (bytes_eq(i->key, BYTES_LIT("scheduledCompactRev")))
        (void)!kv_revision_decode(i->value, &w->scheduled_rev, &sub, &tombstone);
    else if (bytes_eq(i->key, BYTES_LIT("finishedCompactRev")))
        (void)!kv_revision_decode(i->value, &w->finished_rev, &sub, &tombstone);
    else if (bytes_eq(i->key, BYTES_LIT("storageVersion")))
        take_version(w, i->value);
}

static err_t file_error(const struct walk *w, err_t err)
{
    return utl_fail(w->u, err, "%s", bbolt_report(w->file));
}

static err_t read_meta(struct walk *w)
{
    struct bbolt_item i;
    err_t err = bbolt_seek(w->file, BYTES_LIT("meta"));

    if (err == ERR_NOT_FOUND)
        return utl_fail(w->u, ERR_CORRUPT, "%s: not an etcd database: the bucket meta is missing", w->out->path);
    while (err == OK && (err = bbolt_next(w->file, &i)) == OK && bytes_eq(i.bucket, BYTES_LIT("meta")))
        take_meta(w, &i);
    if (err == OK || err == ERR_NOT_FOUND)
        err = bbolt_seek(w->file, (struct bytes){0});
    return err == OK ? OK : file_error(w, err);
}

static err_t walk_all(struct walk *w)
{
    const struct bbolt_info *info = bbolt_info(w->file);
    uint64_t items = 0;
    struct bbolt_item i;
    err_t err = OK;

    while (err == OK && (err = bbolt_next(w->file, &i)) == OK) {
        struct bytes first = i.key.len == 0 ? i.bucket : i.key;
        w->out->hash = crc32c_update(w->out->hash, first.data, first.len);
        w->out->hash = crc32c_update(w->out->hash, i.value.data, i.value.len);
        if (i.key.len > 0 && bytes_eq(i.bucket, BYTES_LIT("key")))
            err = take_record(w, i.key, i.value);
        if (err == OK && i.key.len > 0 && w->visitor != NULL)
            err = w->visitor->take(w->visitor->ctx, &i);
        if (err == OK && ++items % ITEMS_BETWEEN_PROGRESS == 0)
            err = task_progress(&w->u->task, bbolt_pages_seen(w->file) * info->page_bytes, w->out->bytes);
        if (err != OK)
            return err;
    }
    return err == ERR_NOT_FOUND ? OK : file_error(w, err);
}

/* An empty store has revision 1. */
static int64_t store_revision(const struct walk *w)
{
    const int64_t compacted = w->scheduled_rev > w->finished_rev ? w->scheduled_rev : w->finished_rev;
    const int64_t written = w->out->revision > 1 ? w->out->revision : 1;

    return compacted > written ? compacted : written;
}

err_t utl_read_status(struct utl *u, struct disk *d, const char *path, const struct utl_file_visitor *visitor,
                      struct utl_file_status *out)
{
    struct utl_file_status status = {.path = path};
    struct walk w = {.u = u, .visitor = visitor, .out = &status, .scheduled_rev = -1, .finished_rev = -1};
    err_t err = bbolt_open(d, path, u->task.report, sizeof u->task.report, &w.file);

    if (err != OK)
        return err;
    status.bytes = bbolt_info(w.file)->pages * bbolt_info(w.file)->page_bytes;
    status.was_opened_by_etcd = !bbolt_info(w.file)->is_as_written;
    task_progress_begin(&u->task, "reading");
    err = read_meta(&w);
    if (err == OK)
        err = walk_all(&w);
    status.store_revision = store_revision(&w);
    task_progress_end(&u->task);
    u64_map_deinit(&w.seen);
    bbolt_close(w.file);
    if (err == OK)
        *out = status;
    return err;
}

err_t utl_status(struct utl *u)
{
    struct utl_field f[] = {
        {"HASH", "Hash", "hash", .text = false},           {"REVISION", "Revision", "revision", .text = false},
        {"TOTAL KEYS", "Keys", "totalKey", .text = false}, {"TOTAL SIZE", "Size", "totalSize", .text = false},
        {"VERSION", "Version", "version", .text = true},
    };
    struct snapshot_input file;
    struct utl_file_status s;
    err_t err =
        snapshot_input_open(u, u->options.argument, &file) ?: utl_read_status(u, file.disk, file.path, NULL, &s);

    if (err == OK && snapshot_input_has_hash(&file))
        err = snapshot_input_check_hash(u, file.disk, file.path);
    snapshot_input_close(&file);
    if (err != OK)
        return err;
    if (u->request != NULL)
        return utl_send_facts(u, (Orloputl__Facts){.revision = s.revision, .committed_revision = s.revision});
    snprintf(f[0].shown, sizeof f[0].shown, "%" PRIx32, s.hash);
    snprintf(f[0].exact, sizeof f[0].exact, "%" PRIu32, s.hash);
    utl_number(&f[1], s.revision);
    utl_number(&f[2], s.keys);
    size_text(s.bytes, f[3].shown);
    snprintf(f[3].exact, sizeof f[3].exact, "%" PRIu64, s.bytes);
    snprintf(f[4].shown, sizeof f[4].shown, "%s", s.version);
    snprintf(f[4].exact, sizeof f[4].exact, "%s", s.version);
    utl_print(u, f, ARRAY_LEN(f));
    return OK;
}
