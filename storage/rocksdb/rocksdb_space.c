/* The disk space that the database's rewrites need, and whether they have it.
 *
 * A compaction that finds the disk full ends all writing until the database is reopened, which closes every connection.
 * So none starts unless its output fits beside the unflushed writes. Ours ask kv_rocksdb_has_room(), and RocksDB's
 * automatic ones are paused meanwhile. */
#include "storage/rocksdb/rocksdb_private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/min.h"
#include "base/os/free_space.h"
#include "storage/disk/dir_files.h"

enum {
    PROBE_WRITE_BYTES = 4 << 10,
    SPARE_BYTES = 2 << 20, /* for the WAL and RocksDB's small files, while a rewrite runs */
    /* A reopen creates RocksDB's five small files before it removes the old ones, and then flushes each column family. */
    REOPEN_FILES = 16,
};

/* `meta` is tiny, and `history` has no automatic compactions. */
static const enum kv_table automatic[] = {KV_LATEST, KV_KEY_HISTORY};

static uint64_t live_bytes(struct rocksdb_backend *b, enum kv_table t)
{
    uint64_t bytes = 0;

    (void)rocksdb_property_int_cf(b->db, b->families[t], "rocksdb.live-sst-files-size", &bytes);
    return bytes;
}

uint64_t kv_rocksdb_unflushed_bytes(struct rocksdb_backend *b)
{
    return kv_rocksdb_sum(b, "rocksdb.cur-size-all-mem-tables");
}

/* What running flushes and compactions have written. RocksDB has no property for it. */
static uint64_t unfinished_bytes(struct rocksdb_backend *b)
{
    uint64_t stored;
    bool headless;

    if (!b->base.ops->is_flushing(&b->base) && !kv_rocksdb_is_positive(b, "rocksdb.num-running-compactions"))
        return 0;
    stored = kv_rocksdb_stored_bytes(b->dir.own.path, &headless);
    return stored == UINT64_MAX ? 0 : sub_or_zero(stored, kv_rocksdb_sum(b, "rocksdb.live-sst-files-size"));
}

/* `history` is rewritten in groups of about one file (rocksdb_history.c). One compaction of another column family may
 * take all of its files, up to a limit. */
uint64_t kv_rocksdb_rewrite_bytes(struct rocksdb_backend *b, enum kv_table t)
{
    return min_u64(live_bytes(b, t), t == KV_HISTORY ? KV_FILE_BYTES : KV_COMPACTION_BYTES_MAX);
}

/* A compaction of `history` can run beside one of the others. */
struct kv_space_needs kv_rocksdb_space_needs(struct kv_backend *base)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    const uint64_t unflushed = kv_rocksdb_unflushed_bytes(b);
    const uint64_t rewritten =
        kv_rocksdb_rewrite_bytes(b, KV_HISTORY) +
        min_u64(live_bytes(b, KV_LATEST) + live_bytes(b, KV_KEY_HISTORY), KV_COMPACTION_BYTES_MAX);

    return (struct kv_space_needs){unflushed, sub_or_zero(unflushed + rewritten, unfinished_bytes(b))};
}

static uint64_t room_bytes(struct rocksdb_backend *b)
{
    return sub_or_zero(free_space_of_fd(b->dir.own.fd).bytes,
                       kv_rocksdb_unflushed_bytes(b) + SPARE_BYTES + b->reserve_bytes);
}

bool kv_rocksdb_has_room(struct rocksdb_backend *b, uint64_t bytes)
{
    return bytes <= room_bytes(b);
}

/* --- automatic compactions --- */

/* The size of each column family is not known yet, and a compaction that is due starts at once. */
void kv_rocksdb_pause_before_open(struct rocksdb_backend *b, uint64_t stored_bytes)
{
    const uint64_t needed = min_u64(stored_bytes, KV_COMPACTION_BYTES_MAX) + SPARE_BYTES + b->reserve_bytes;
    const bool lacks_room = free_space_of_fd(b->dir.own.fd).bytes < needed;

    for (size_t i = 0; i < ARRAY_LEN(automatic); i++)
        b->is_paused[automatic[i]] = lacks_room;
}

/* RocksDB applies the option even if it cannot store it, and then reports an error. */
void kv_rocksdb_set_option(struct rocksdb_backend *b, enum kv_table t, const char *name, const char *value)
{
    char *text = NULL;

    rocksdb_set_options_cf(b->db, b->families[t], 1, &name, &value, &text);
    rocksdb_free(text);
}

/* The files of a running compaction do not count against it. */
void kv_rocksdb_tend_pauses(struct rocksdb_backend *b)
{
    const uint64_t room = room_bytes(b);

    for (size_t i = 0; i < ARRAY_LEN(automatic); i++) {
        const enum kv_table t = automatic[i];
        const uint64_t needed = kv_rocksdb_rewrite_bytes(b, t);
        const bool lacks_room = needed > room && (b->is_paused[t] || needed > room + unfinished_bytes(b));

        if (lacks_room != b->is_paused[t])
            kv_rocksdb_set_option(b, t, "disable_auto_compactions", lacks_room ? "true" : "false");
        b->is_paused[t] = lacks_room;
    }
}

/* --- probes --- */

err_t kv_rocksdb_probe(struct rocksdb_backend *b, uint64_t bytes)
{
    static const uint8_t zeros[PROBE_WRITE_BYTES];
    char path[DIR_PATH_MAX];
    err_t err = dir_path(b->dir.own.path, "next.sst.probe", path);
    const int fd = err != OK ? -1 : open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    if (fd < 0)
        return err ?: err_of_errno(errno);
    if (fallocate(fd, 0, 0, (off_t)bytes + 1) != 0 && errno != EOPNOTSUPP)
        err = err_of_errno(errno);
    if (err == OK && write(fd, zeros, sizeof zeros) < 0)
        err = err_of_errno(errno);
    close(fd);
    unlink(path);
    return err;
}

/* Whether `count` more files can exist at the same time. A quota of inodes does not show in the free ones. */
static err_t probe_inodes(struct rocksdb_backend *b, unsigned count)
{
    char name[32], path[DIR_PATH_MAX];
    err_t err;
    int fd;

    if (count == 0)
        return OK;
    snprintf(name, sizeof name, "next-%u.sst.probe", count);
    err = dir_path(b->dir.own.path, name, path);
    fd = err != OK ? -1 : open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return err ?: err_of_errno(errno);
    close(fd);
    err = probe_inodes(b, count - 1);
    unlink(path);
    return err;
}

static uint64_t largest_rewrite_that_fits(struct rocksdb_backend *b)
{
    const uint64_t room = room_bytes(b);
    uint64_t largest = 0;

    for (enum kv_table t = 0; t < KV_TABLE_COUNT; t++) {
        const uint64_t bytes = kv_rocksdb_rewrite_bytes(b, t);

        largest = bytes <= room ? max_u64(largest, bytes) : largest;
    }
    return largest;
}

/* A reopened database flushes, and starts the rewrites for which it sees room. A quota or a limit of the file size
 * does not show in the free space, so only a file of that size tells whether the same failure would follow. */
err_t kv_rocksdb_probe_reopen(struct rocksdb_backend *b, err_t cause)
{
    uint64_t bytes = kv_rocksdb_unflushed_bytes(b);

    if (cause == ERR_NO_SPACE)
        bytes += largest_rewrite_that_fits(b);
    if (cause == ERR_FILE_LIMIT)
        bytes = max_u64(bytes, min_u64(largest_rewrite_that_fits(b), b->file_bytes));
    return kv_rocksdb_probe(b, bytes) ?: probe_inodes(b, REOPEN_FILES);
}
