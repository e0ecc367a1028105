/* Compactions that RocksDB would not start by itself: it schedules them by write volume, and writes may stop for long.
 *
 * For space. A deleted row takes space until its file is compacted with the file that has the tombstone. Two estimates
 * find such garbage: the number of deletions times the mean row size, and for the column families that hold values,
 * whose rows differ widely in size, the uncompressed bytes in the SST files minus the bytes that the store still has.
 * `history` has only the second: most of its deletions are of small rows, and most of its bytes are in large ones.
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

#include "storage/disk/dir_files.h"
#include "storage/kv/kv_row.h"
#include "storage/rocksdb/record_file.h"

enum {
    /* A column family is compacted when deleted rows reach both this fraction of its bytes and this minimum. */
    GARBAGE_PART = 4,
    GARBAGE_BYTES_MIN = 64 << 20,
    /* The same for measured garbage. */
    MEASURED_BYTES_MIN = 16 << 20,
    ROW_OVERHEAD_BYTES = 24, /* at most, of a row in an SST file over its record in history */
    PAUSE_CALLS_MAX = 256,   /* garbage that a snapshot pins cannot be freed yet */
    /* A step takes 0.3 us. A compaction takes 1.5 us per row and 10 ns per byte, and the flush before it about 30
     * ms. */
    STALE_STEPS_PER_ROW = 10,
    BYTES_PER_STALE_STEP = 16,
    STALE_STEPS_MIN = 200000,
    SMALL_FILE_BYTES = 256 << 10,
    SMALL_FILES_MAX = 16,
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
        if (strcmp(rocksdb_livefiles_column_family_name(files, i), kv_rocksdb_families[t]) == 0)
            is_whole &= snprintf(path, sizeof path, "%s%s", b->path, rocksdb_livefiles_name(files, i)) < DIR_PATH_MAX &&
                        record_file_add_totals(path, sum);
    return is_whole;
}

/* `bytes` is an upper bound of the values in use, or of keys and values, without the overhead of each row. */
static bool exceeds(const struct record_totals *files, uint64_t bytes, bool with_keys)
{
    const uint64_t stored = (with_keys ? files->key_bytes : 0) + files->value_bytes;
    const uint64_t needed = bytes + files->rows * (with_keys ? ROW_OVERHEAD_BYTES : KV_REFERENCE_BYTES);

    return stored >= needed + MEASURED_BYTES_MIN && stored - needed >= stored / GARBAGE_PART;
}

static err_t measure_garbage(struct rocksdb_backend *b)
{
    /* Garbage that is still in a memtable is not measured. */
    const bool is_flushed = kv_rocksdb_sum(b, "rocksdb.cur-size-all-mem-tables") < MEASURED_BYTES_MIN;
    const rocksdb_livefiles_t *const files = rocksdb_livefiles(b->db);
    struct record_totals history = {0}, latest = {0};
    bool is_whole = add_totals(b, files, KV_HISTORY, &history);
    unsigned tables;

    is_whole &= add_totals(b, files, KV_LATEST, &latest);
    rocksdb_livefiles_destroy(files);
    tables = (unsigned)exceeds(&history, b->garbage.history_bytes, true) << KV_HISTORY |
             (unsigned)(exceeds(&latest, b->garbage.history_bytes, true) ||
                        exceeds(&latest, b->garbage.latest_value_bytes, false))
                 << KV_LATEST;
    atomic_store(&b->garbage.tables, tables);
    b->garbage.clean = tables == 0 && is_flushed && is_whole;
    return OK;
}

/* After a start and after the tables have shrunk, with exponential backoff until the garbage is gone. */
static bool is_measurement_due(struct rocksdb_backend *b, uint64_t history_bytes, uint64_t latest_value_bytes)
{
    if (history_bytes + latest_value_bytes < b->garbage.history_bytes + b->garbage.latest_value_bytes) {
        b->garbage.clean = false;
        b->garbage.pause = 0;
    }
    b->garbage.history_bytes = history_bytes;
    b->garbage.latest_value_bytes = latest_value_bytes;
    if (b->garbage.clean || b->garbage.waited++ < b->garbage.pause)
        return false;
    b->garbage.waited = 0;
    if (b->garbage.pause < PAUSE_CALLS_MAX)
        b->garbage.pause = 2 * b->garbage.pause + 1;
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

/* RocksDB chooses the time. But it ignores the suggestion if all files are in level 0; such a column family is
 * small. */
static void merge(struct rocksdb_backend *b, enum kv_table t, const struct family_rows *r)
{
    char *text = NULL;

    if (r->last_level == 0)
        rocksdb_compact_range_cf_opt(b->db, b->families[t], b->compact_options, NULL, 0, NULL, 0);
    else
        rocksdb_suggest_compact_range_cf(b->db, b->families[t], NULL, 0, NULL, 0, &text);
    rocksdb_free(text); /* a failed compaction becomes the error of the next write */
}

static bool is_small(const rocksdb_livefiles_t *files, int i, enum kv_table t)
{
    return rocksdb_livefiles_level(files, i) > 0 && rocksdb_livefiles_size(files, i) < SMALL_FILE_BYTES &&
           strcmp(rocksdb_livefiles_column_family_name(files, i), kv_rocksdb_families[t]) == 0;
}

static void merge_files(struct rocksdb_backend *b, enum kv_table t, const rocksdb_livefiles_t *files, int first,
                        int last)
{
    rocksdb_compactoptions_t *const o = rocksdb_compactoptions_create();
    size_t lower_len, upper_len;
    const char *const lower = rocksdb_livefiles_smallestkey(files, first, &lower_len);
    const char *const upper = rocksdb_livefiles_largestkey(files, last, &upper_len);

    rocksdb_compactoptions_set_exclusive_manual_compaction(o, 0);
    rocksdb_compactoptions_set_bottommost_level_compaction(o, BOTTOMMOST_FORCE);
    rocksdb_compact_range_cf_opt(b->db, b->families[t], o, lower, lower_len, upper, upper_len);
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
        if (end - first >= SMALL_FILES_MAX) {
            merge_files(b, t, files, first, end - 1);
            return;
        }
    }
}

void kv_rocksdb_merge(struct rocksdb_backend *b)
{
    const rocksdb_livefiles_t *const files = rocksdb_livefiles(b->db);
    const unsigned measured = atomic_exchange(&b->garbage.tables, 0);

    for (enum kv_table t = 0; t < KV_TABLE_COUNT; t++) {
        const bool for_lists = t == KV_LATEST && slows_lists(b);
        struct family_rows r = {0};

        count_rows(files, kv_rocksdb_families[t], &r);
        if (for_lists || (measured >> t & 1) != 0 || (t != KV_HISTORY && has_much_garbage(&r)))
            merge(b, t, &r);
        else
            merge_small_files(b, t, files);
        if (for_lists)
            atomic_store_explicit(&b->stale_steps, 0, memory_order_relaxed);
    }
    rocksdb_livefiles_destroy(files);
}

err_t kv_rocksdb_tidy(struct kv_backend *base, uint64_t history_bytes, uint64_t latest_value_bytes)
{
    struct rocksdb_backend *const b = kv_rocksdb_self(base);
    err_t err;

    kv_rocksdb_tend_memory(b); /* a restore does no other maintenance, and would keep the smallest write buffers */
    if (kv_task_runs(&b->garbage.task))
        return OK;
    err = kv_task_end(&b->garbage.task);
    if (err == OK && (atomic_load(&b->garbage.tables) != 0 || slows_lists(b)))
        err = kv_rocksdb_flush_soon(base);
    if (err == OK && is_measurement_due(b, history_bytes, latest_value_bytes))
        err = kv_task_start(&b->garbage.task, b, measure_garbage);
    return err;
}
