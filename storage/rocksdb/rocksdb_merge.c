/* Compactions that RocksDB would not start by itself: it schedules them by write volume, and writes may stop for long.
 *
 * For space. A deleted row takes space until its file is compacted with the file that has the tombstone. Two estimates
 * find such garbage: the number of deletions times the mean row size, and for the column families that hold values,
 * whose rows differ widely in size, the uncompressed bytes in the SST files minus the bytes that the store still has.
 * `history` has only the second: most of its deletions are of small rows, and most of its bytes are in large ones.
 * rocksdb_history.c then chooses among its files. A rewrite copies their live rows however little it frees, so `history`
 * may gather further garbage first, unless somebody has asked for the space.
 *
 * On a full disk, puts fail until that space returns. Every column family is then compacted once after each MVCC compaction,
 * unless it has hardly any garbage, or there is no room for what remains (rocksdb_space.c).
 *
 * For lists. A list steps over every older row of a key that is in a memtable or a recent file. After many writes to
 * few keys that takes most of its time. The column family is compacted when these steps have cost about twice as much
 * as the compaction would.
 *
 * For fewer files. RocksDB moves a file that overlaps no other to the last level, and leaves it there. Every flush of a
 * quiet store adds such a file to `history`, so a run of small neighbours is merged. */
#include "storage/rocksdb/rocksdb_private.h"

#include <stdio.h>
#include <string.h>

#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/free_space.h"
#include "storage/disk/dir_files.h"
#include "storage/kv/kv_row.h"
#include "storage/rocksdb/record_file.h"

enum {
    /* A column family is compacted when deleted rows reach both this fraction of its bytes and this minimum. */
    GARBAGE_PART = 4,
    GARBAGE_BYTES_MIN = 64 << 20,
    /* The same for measured garbage. */
    MEASURED_BYTES_MIN = 16 << 20,
    /* Further garbage in `history`, and the part of the free space that it may take. */
    SLACK_BYTES_MAX = 64 << 20,
    SLACK_FREE_PART = 16,
    HISTORY_GARBAGE_PART = 8,      /* only its files with much garbage are then rewritten */
    ROW_OVERHEAD_BYTES = 24,       /* at most, of a row in an SST file over its record in history */
    ROW_OVERHEAD_PART = 8,         /* likewise, of all rows */
    FULL_DISK_DELETIONS_PART = 64, /* of the rows of a column family */
    PAUSE_CALLS_MAX = 256,         /* garbage that a snapshot pins cannot be freed yet */
    /* A step takes 0.3 us. A compaction takes 1.5 us per row and 10 ns per byte, and the flush before it about 30
     * ms. */
    STALE_STEPS_PER_ROW = 10,
    BYTES_PER_STALE_STEP = 16,
    STALE_STEPS_MIN = 200000,
    SMALL_FILE_BYTES = 256 << 10,
    SMALL_FILES_MAX = 16,
    SETTLE_MS = 2000,
    BOTTOMMOST_FORCE = 2, /* RocksDB's BottommostLevelCompaction::kForce */
};

struct family_rows {
    uint64_t bytes;
    uint64_t rows, row_bytes; /* of the last level, in files that RocksDB has read since the open */
    uint64_t deletions;       /* in higher levels: each stands for a dead row in the last level */
    int last_level;
};

static void count_rows(const rocksdb_livefiles_t *files, const char *family, struct family_rows *r)
{
    for (int pass = 0; pass < 2; pass++) {
        for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
            uint64_t rows = rocksdb_livefiles_entries(files, i), bytes = rocksdb_livefiles_size(files, i);
            int level = rocksdb_livefiles_level(files, i);
            if (strcmp(rocksdb_livefiles_column_family_name(files, i), family) != 0)
                continue;
            if (pass == 0) {
                r->bytes += bytes;
                r->last_level = level > r->last_level ? level : r->last_level;
            } else if (level < r->last_level) {
                r->deletions += rocksdb_livefiles_deletions(files, i);
            } else {
                r->rows += rows;
                r->row_bytes += rows > 0 ? bytes : 0;
            }
        }
    }
}

static bool has_much_garbage(const struct family_rows *r)
{
    const uint64_t garbage = r->rows == 0 ? 0 : r->row_bytes / r->rows * r->deletions;

    return garbage >= GARBAGE_BYTES_MIN && garbage >= r->bytes / GARBAGE_PART;
}

/* RocksDB's own sum reads the files that it has not opened under its lock, which would stop all writes meanwhile. False: a
 * file was compacted away, or cannot be read. */
static bool add_totals(const struct rocksdb_backend *b, const rocksdb_livefiles_t *files, enum kv_table t,
                       struct record_totals *sum)
{
    char path[DIR_PATH_MAX];
    bool is_whole = true;

    for (int i = 0; i < rocksdb_livefiles_count(files); i++)
        if (kv_rocksdb_is_file_of(files, i, t))
            is_whole &=
                snprintf(path, sizeof path, "%s%s", b->dir.own.path, rocksdb_livefiles_name(files, i)) < DIR_PATH_MAX &&
                record_file_add_totals(path, sum);
    return is_whole;
}

/* `bytes` is an upper bound of the values in use, or of keys and values, without the overhead of each row. */
static bool exceeds(const struct record_totals *files, uint64_t bytes, bool with_keys, uint64_t part)
{
    const uint64_t stored = (with_keys ? files->key_bytes : 0) + files->value_bytes;
    const uint64_t needed = bytes + files->rows * (with_keys ? ROW_OVERHEAD_BYTES : KV_REFERENCE_BYTES);

    return stored >= needed + MEASURED_BYTES_MIN && stored - needed >= stored / part;
}

static bool is_garbage_pinned(const struct rocksdb_backend *b)
{
    uint64_t oldest = 0;

    (void)rocksdb_property_int(b->db, "rocksdb.oldest-snapshot-sequence", &oldest);
    return oldest != 0 && oldest < b->merger.garbage.sequence;
}

static uint64_t history_slack_bytes(const struct rocksdb_backend *b)
{
    if (!b->merger.garbage.sizes.may_keep_garbage)
        return 0;
    return min_u64(free_space_of_fd(b->dir.own.fd).bytes / SLACK_FREE_PART, SLACK_BYTES_MAX);
}

static void collect_garbage(struct rocksdb_backend *b)
{
    /* Garbage that is still in a memtable is not measured. */
    const bool is_flushed = kv_rocksdb_unflushed_bytes(b) < MEASURED_BYTES_MIN;
    const rocksdb_livefiles_t *const files = rocksdb_livefiles(b->db);
    const struct kv_sizes sizes = b->merger.garbage.sizes;
    struct record_totals history = {0}, latest = {0};
    bool is_whole = add_totals(b, files, KV_HISTORY, &history), in_latest, in_history;

    is_whole &= add_totals(b, files, KV_LATEST, &latest);
    rocksdb_livefiles_destroy(files);
    in_latest = exceeds(&latest, sizes.history_bytes, true, GARBAGE_PART) ||
                exceeds(&latest, sizes.latest_value_bytes, false, GARBAGE_PART);
    in_history = !b->merger.is_collected &&
                 exceeds(&history, sizes.history_bytes + history_slack_bytes(b), true, HISTORY_GARBAGE_PART);
    b->merger.merges_latest = in_latest;
    b->merger.is_clean = !in_latest && !in_history && is_flushed && is_whole;
    if (in_history && !is_garbage_pinned(b) && kv_rocksdb_flush(&b->base) == OK)
        b->merger.is_collected = kv_rocksdb_collect_history(b);
}

/* A row of any column family is at most about as large as its record. */
uint64_t kv_rocksdb_surviving_bytes(const struct rocksdb_backend *b, uint64_t bytes)
{
    const uint64_t left = b->merger.garbage.sizes.history_bytes;

    return b->merger.measures ? min_u64(bytes, left + left / ROW_OVERHEAD_PART) : bytes;
}

/* False: a file cannot be read, or there is no room for the compaction. */
static bool compact_if_it_has_garbage(struct rocksdb_backend *b, enum kv_table t)
{
    const rocksdb_livefiles_t *const files = rocksdb_livefiles(b->db);
    struct record_totals totals = {0};
    const bool is_whole = add_totals(b, files, t, &totals);

    rocksdb_livefiles_destroy(files);
    if (totals.deletions <= totals.rows / FULL_DISK_DELETIONS_PART &&
        (t != KV_LATEST || !exceeds(&totals, b->merger.garbage.sizes.latest_value_bytes, false, GARBAGE_PART)))
        return is_whole;
    if (!kv_rocksdb_has_room(b, kv_rocksdb_surviving_bytes(b, kv_rocksdb_rewrite_bytes(b, t))))
        return false;
    rocksdb_compact_range_cf_opt(b->db, b->families[t], b->compact_options, NULL, 0, NULL, 0);
    return is_whole;
}

/* `history` goes first: it needs the least space for that, and leaves more for the others. */
static void collect_all_garbage(struct rocksdb_backend *b)
{
    const uint64_t failed_before = kv_rocksdb_failures(b);
    bool is_clean;

    if (is_garbage_pinned(b) || kv_rocksdb_flush(&b->base) != OK)
        return;
    b->merger.is_collected = b->merger.is_collected || kv_rocksdb_collect_history(b);
    is_clean = compact_if_it_has_garbage(b, KV_KEY_HISTORY);
    is_clean &= compact_if_it_has_garbage(b, KV_LATEST);
    b->merger.is_clean = is_clean && b->merger.is_collected && kv_rocksdb_failures(b) == failed_before;
}

static void note_sizes(struct rocksdb_backend *b, struct kv_sizes now)
{
    const struct kv_garbage before = b->tidy.garbage;

    b->tidy.garbage = (struct kv_garbage){now, b->tidy.deleted_sequence};
    b->tidy.has_new_garbage |=
        before.sequence != b->tidy.deleted_sequence || (now.disk_is_full && !before.sizes.disk_is_full) ||
        (before.sizes.may_keep_garbage && !now.may_keep_garbage) ||
        now.history_bytes + now.latest_value_bytes < before.sizes.history_bytes + before.sizes.latest_value_bytes;
}

/* After a start and after the tables have shrunk, with exponential backoff until the garbage is gone. */
static bool is_measurement_due(struct rocksdb_backend *b)
{
    if (b->tidy.has_new_garbage) {
        b->tidy.has_new_garbage = b->merger.is_clean = false;
        b->merger.is_collected &= b->merger.garbage.sequence == b->tidy.garbage.sequence &&
                                  b->merger.garbage.sizes.disk_is_full >= b->tidy.garbage.sizes.disk_is_full;
        b->tidy.pause = 0;
    }
    if (b->merger.is_clean || b->tidy.waited++ < b->tidy.pause)
        return false;
    b->tidy.waited = 0;
    if (b->tidy.pause < PAUSE_CALLS_MAX)
        b->tidy.pause = 2 * b->tidy.pause + 1;
    b->merger.garbage = b->tidy.garbage;
    return true;
}

static uint64_t of_latest(const struct rocksdb_backend *b, const char *property)
{
    uint64_t value = 0;

    (void)rocksdb_property_int_cf(b->db, b->families[KV_LATEST], property, &value);
    return value;
}

static bool slows_lists(const struct rocksdb_backend *b)
{
    const uint64_t steps = atomic_load_explicit(&b->stale_steps, memory_order_relaxed);

    return steps >= STALE_STEPS_MIN && steps >= of_latest(b, "rocksdb.estimate-num-keys") * STALE_STEPS_PER_ROW +
                                                    of_latest(b, "rocksdb.live-sst-files-size") / BYTES_PER_STALE_STEP;
}

/* Unless it is `at_once`, RocksDB chooses the time. But it ignores the suggestion if all files are in level 0; such a column
 * family is small. */
static void merge(struct rocksdb_backend *b, enum kv_table t, const struct family_rows *r, bool at_once)
{
    char *text = NULL;

    if (!kv_rocksdb_has_room(b, kv_rocksdb_rewrite_bytes(b, t)))
        return;
    if (at_once || r->last_level == 0)
        rocksdb_compact_range_cf_opt(b->db, b->families[t], b->compact_options, NULL, 0, NULL, 0);
    else
        rocksdb_suggest_compact_range_cf(b->db, b->families[t], NULL, 0, NULL, 0, &text);
    rocksdb_free(text); /* a failed compaction becomes the error of the next write */
}

/* The small files above the last level of `history` hold deletions, and must stay there. */
static bool is_small(const rocksdb_livefiles_t *files, int i, enum kv_table t)
{
    return rocksdb_livefiles_level(files, i) >= (t == KV_HISTORY ? KV_LAST_LEVEL : 1) &&
           rocksdb_livefiles_size(files, i) < SMALL_FILE_BYTES && kv_rocksdb_is_file_of(files, i, t);
}

void kv_rocksdb_merge_range(struct rocksdb_backend *b, enum kv_table t, struct bytes first, struct bytes last,
                            bool force)
{
    rocksdb_compactoptions_t *const o = rocksdb_compactoptions_create();

    rocksdb_compactoptions_set_exclusive_manual_compaction(o, 0);
    if (force)
        rocksdb_compactoptions_set_bottommost_level_compaction(o, BOTTOMMOST_FORCE);
    rocksdb_compact_range_cf_opt(b->db, b->families[t], o, (const char *)first.data, first.len, (const char *)last.data,
                                 last.len);
    rocksdb_compactoptions_destroy(o);
}

/* The list has each level's files in the order of their keys. One run is enough for one flush. */
static void merge_small_files(struct rocksdb_backend *b, enum kv_table t, const rocksdb_livefiles_t *files)
{
    for (int first = 0, end; first < rocksdb_livefiles_count(files); first = end + (end == first)) {
        end = first;
        while (end < rocksdb_livefiles_count(files) && is_small(files, end, t) &&
               rocksdb_livefiles_level(files, end) == rocksdb_livefiles_level(files, first))
            end++;
        if (end - first >= SMALL_FILES_MAX && kv_rocksdb_has_room(b, kv_rocksdb_rewrite_bytes(b, t))) {
            kv_rocksdb_merge_range(b, t, kv_rocksdb_first_key(files, first), kv_rocksdb_last_key(files, end - 1), true);
            return;
        }
    }
}

void kv_rocksdb_merge(struct rocksdb_backend *b, bool at_once)
{
    const rocksdb_livefiles_t *const files = rocksdb_livefiles(b->db);
    const bool for_space = atomic_exchange(&b->merger.merges_latest, false);

    for (enum kv_table t = 0; t < KV_TABLE_COUNT; t++) {
        const bool for_lists = t == KV_LATEST && slows_lists(b);
        struct family_rows r = {0};

        if (t == KV_HISTORY)
            continue;
        count_rows(files, kv_rocksdb_families[t], &r);
        if (for_lists || (t == KV_LATEST && for_space) || has_much_garbage(&r))
            merge(b, t, &r, at_once);
        else
            merge_small_files(b, t, files);
        if (for_lists)
            atomic_store_explicit(&b->stale_steps, 0, memory_order_relaxed);
    }
    rocksdb_livefiles_destroy(files);
}

static void run_merger(void *ctx)
{
    struct rocksdb_backend *b = ctx;
    const rocksdb_livefiles_t *files;

    if (b->merger.measures && b->merger.garbage.sizes.disk_is_full)
        collect_all_garbage(b);
    else if (b->merger.measures)
        collect_garbage(b);
    kv_rocksdb_lower_history(b, KV_HISTORY_LEVEL0_FILES);
    files = rocksdb_livefiles(b->db);
    merge_small_files(b, KV_HISTORY, files);
    rocksdb_livefiles_destroy(files);
}

/* Without a thread, a later call tries again. */
static void start_merger(struct rocksdb_backend *b, void (*run)(void *ctx), bool measures)
{
    b->merger.measures = measures;
    (void)job_start(&b->merger.job, "merge", run, b);
}

void kv_rocksdb_tend_level0(struct rocksdb_backend *b)
{
    uint64_t files;

    b->tidy.written_bytes = 0;
    if (b->is_frozen || job_is_running(&b->merger.job))
        return;
    files = kv_rocksdb_level0_files(b, KV_HISTORY);
    if (files >= KV_HISTORY_LEVEL0_FILES || (files >= KV_HISTORY_MOVED_FILES && files != b->merger.level0_files))
        start_merger(b, run_merger, false);
}

err_t kv_rocksdb_tidy(struct kv_backend *base, const struct kv_sizes *sizes)
{
    struct rocksdb_backend *const b = kv_rocksdb_self(base);
    err_t err;

    if (!kv_rocksdb_may_do_upkeep(b))
        return OK;
    err = kv_rocksdb_check_shortage(b);
    if (err != OK)
        return err;
    kv_rocksdb_tend_pauses(b);
    kv_rocksdb_tend_memory(b); /* a restore does no other maintenance, and would keep the smallest write buffers */
    if (sizes != NULL)
        note_sizes(b, *sizes);
    if (!job_is_running(&b->merger.job) && (sizes != NULL || b->tidy.has_new_garbage) && is_measurement_due(b))
        start_merger(b, run_merger, true);
    kv_rocksdb_tend_level0(b);
    return sizes != NULL && (b->merger.merges_latest || slows_lists(b)) ? kv_rocksdb_flush_soon(base) : OK;
}

static void run_last_merger(void *ctx)
{
    run_merger(ctx);
    kv_rocksdb_merge(ctx, true);
}

/* The close cancels what still runs after the time limit. Groups of `history` that are done by then stay done. */
void kv_rocksdb_settle(struct kv_backend *base, const struct kv_sizes *sizes)
{
    struct rocksdb_backend *const b = kv_rocksdb_self(base);
    const uint64_t deadline_ms = clock_monotonic_ms() + SETTLE_MS;

    if (!kv_rocksdb_may_do_upkeep(b) || !job_await(&b->flusher, deadline_ms) || !job_await(&b->merger.job, deadline_ms))
        return;
    note_sizes(b, *sizes);
    b->tidy.pause = 0;
    start_merger(b, run_last_merger, is_measurement_due(b));
    (void)job_await(&b->merger.job, deadline_ms);
}
