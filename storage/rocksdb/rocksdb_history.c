/* The compactions of `history`, for which RocksDB's automatic ones are off.
 *
 * Records arrive in key order, and the deletions of one MVCC compaction fall on every file. RocksDB would rewrite all
 * files for them, and each new file once more to clear its sequence numbers. Here each level has one purpose instead:
 *
 *   level 0      new files
 *   level 5      deletions, in files that end where those of the last level do
 *   last level   records. A new file without deletions is moved here as it is
 *
 * A group is a file of deletions with the files below it. It is rewritten only if a sample shows that this frees enough.
 * All others stay as they are, so a base backup need not upload them again. Any other layout, as older releases leave
 * it, only makes larger groups at first. A small column family has no level 5, and is rewritten whole.
 *
 * RocksDB cannot move deletions to level 5 without rewriting one group too. While the disk has no room for a group of the
 * usual size, new groups have about one file. */
#include "storage/rocksdb/rocksdb_private.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "storage/disk/dir_files.h"
#include "storage/rocksdb/record_file.h"

enum {
    SMALL_FAMILY_BYTES = 16 << 20,
    LEVEL_RATIO = 1000000, /* so that there is no level 4 */
    GROUP_BYTES_MIN = 16 << 20,
    NARROW_GROUP_BYTES = 1 << 20,
    SAMPLES = 64,
    SAMPLING_ERROR = 8, /* two standard deviations, at worst */
    DEAD_SAMPLES_MIN = SAMPLES * 2 / 5,
    FULL_DISK_DEAD_SAMPLES_MIN = 1,
};

struct history_file {
    const char *name;
    struct bytes first, last;
    uint64_t bytes;
    int level;
};

struct history_files {
    const rocksdb_livefiles_t *live;
    struct history_file *lower; /* below level 0, by first key */
    size_t lower_count, new_count;
    uint64_t upper_bytes;             /* above the last level */
    uint64_t bottom_bytes, largest;   /* of the last level, and of its largest file */
    struct bytes new_first, new_last; /* of level 0 */
    struct bytes bottom_last;         /* of the last level */
};

/* A group has at most so many bytes, and one more file. RocksDB moves no file that is larger, but rewrites it. */
static uint64_t group_limit(size_t write_buffer_bytes, bool is_narrow)
{
    return is_narrow ? NARROW_GROUP_BYTES : max_u64(GROUP_BYTES_MIN, write_buffer_bytes + write_buffer_bytes / 2);
}

void kv_rocksdb_set_history_merging(rocksdb_options_t *o, size_t write_buffer_bytes)
{
    rocksdb_options_set_disable_auto_compactions(o, 1);
    rocksdb_options_set_max_bytes_for_level_base(o, SMALL_FAMILY_BYTES);
    rocksdb_options_set_max_bytes_for_level_multiplier(o, LEVEL_RATIO);
    rocksdb_options_set_max_compaction_bytes(o, group_limit(write_buffer_bytes, false));
}

static struct bytes later_key(struct bytes a, struct bytes b)
{
    return bytes_cmp(a, b) > 0 ? a : b;
}

static struct bytes earlier_key(struct bytes a, struct bytes b)
{
    return bytes_cmp(a, b) < 0 ? a : b;
}

static int by_first_key(const void *a, const void *b)
{
    return bytes_cmp(((const struct history_file *)a)->first, ((const struct history_file *)b)->first);
}

/* RocksDB lists the files by level, and those of a lower level by key. */
static struct history_files files_list(struct rocksdb_backend *b)
{
    struct history_files all = {.live = rocksdb_livefiles(b->db)};

    all.lower = mem_alloc(((size_t)rocksdb_livefiles_count(all.live) + 1) * sizeof *all.lower);
    for (int i = 0; i < rocksdb_livefiles_count(all.live); i++) {
        const struct history_file f = {rocksdb_livefiles_name(all.live, i), kv_rocksdb_first_key(all.live, i),
                                       kv_rocksdb_last_key(all.live, i), rocksdb_livefiles_size(all.live, i),
                                       rocksdb_livefiles_level(all.live, i)};

        if (!kv_rocksdb_is_file_of(all.live, i, KV_HISTORY))
            continue;
        if (f.level < KV_LAST_LEVEL) {
            all.upper_bytes += f.bytes;
        } else {
            all.bottom_bytes += f.bytes;
            all.largest = max_u64(all.largest, f.bytes);
        }
        if (f.level > 0) {
            all.lower[all.lower_count++] = f;
            all.bottom_last = f.last;
        } else {
            all.new_first = all.new_count++ == 0 ? f.first : earlier_key(all.new_first, f.first);
            all.new_last = later_key(all.new_last, f.last);
        }
    }
    qsort(all.lower, all.lower_count, sizeof *all.lower, by_first_key);
    return all;
}

static void files_deinit(struct history_files *all)
{
    rocksdb_livefiles_destroy(all->live);
    mem_free(all->lower);
}

/* --- level 0 ----------------------------------------------------------------------------------------------------- */

static uint64_t new_group_bytes(const struct rocksdb_backend *b, const struct history_files *all, bool is_narrow)
{
    return min_u64(all->bottom_bytes, group_limit(b->buffers.bytes_max, is_narrow) + all->largest);
}

static bool has_room_to_lower(struct rocksdb_backend *b, const struct history_files *all, uint64_t group_bytes)
{
    return kv_rocksdb_has_room(b, kv_rocksdb_surviving_bytes(b, all->upper_bytes + group_bytes));
}

static void fit_groups_to_room(struct rocksdb_backend *b, const struct history_files *all)
{
    const bool is_narrow = !has_room_to_lower(b, all, new_group_bytes(b, all, false));
    char limit[24];

    if (is_narrow == b->merger.has_narrow_groups)
        return;
    snprintf(limit, sizeof limit, "%" PRIu64, group_limit(b->buffers.bytes_max, is_narrow));
    kv_rocksdb_set_option(b, KV_HISTORY, "max_compaction_bytes", limit);
    b->merger.has_narrow_groups = is_narrow;
}

/* Files of level 0 go down as a whole, but only the given range goes on from level 5. It must touch the last level, or
 * RocksDB would stop above that. False: nothing was due, there is no room, or RocksDB has failed. */
static bool lower_new_files(struct rocksdb_backend *b, size_t files_min)
{
    struct history_files all = files_list(b);
    const bool only_appends = bytes_cmp(all.new_first, all.bottom_last) > 0;
    bool is_due = all.new_count >= (only_appends ? min_size(files_min, KV_HISTORY_MOVED_FILES) : files_min);

    fit_groups_to_room(b, &all);
    is_due &= has_room_to_lower(b, &all, only_appends ? 0 : new_group_bytes(b, &all, b->merger.has_narrow_groups));
    b->merger.level0_files = is_due ? 0 : all.new_count;
    if (is_due)
        kv_rocksdb_merge_range(b, KV_HISTORY, earlier_key(all.bottom_last, all.new_last), all.new_last, false);
    files_deinit(&all);
    return is_due && kv_rocksdb_level0_files(b, KV_HISTORY) < all.new_count;
}

void kv_rocksdb_lower_history(struct rocksdb_backend *b, size_t files_min)
{
    while (!b->merger.job.should_stop && lower_new_files(b, files_min))
        ;
}

/* --- garbage ----------------------------------------------------------------------------------------------------- */

/* What cannot be read counts as live. The scrub reports it. */
static bool is_dead(struct rocksdb_backend *b, const struct record_file *file, double where)
{
    rocksdb_readoptions_t *options = kv_rocksdb_read_options_new();
    struct buf key = {0}, value = {0};
    bool dead;

    rocksdb_readoptions_set_fill_cache(options, 0);
    dead = record_file_sample(file, where, &key) &&
           kv_rocksdb_get_with(b, options, KV_HISTORY, buf_bytes(&key), &value) == ERR_NOT_FOUND;
    rocksdb_readoptions_destroy(options);
    buf_deinit(&key);
    buf_deinit(&value);
    return dead;
}

/* `from` and `to`: the file's part of its group, within [0, 1]. Multiples of the golden ratio cover that range evenly,
 * and do not fall into step with a pattern in the data. */
static unsigned count_dead_samples(struct rocksdb_backend *b, const char *name, double from, double to)
{
    char path[DIR_PATH_MAX];
    struct record_file file;
    unsigned dead = 0;

    if (snprintf(path, sizeof path, "%s%s", b->dir.own.path, name) >= DIR_PATH_MAX ||
        !record_file_open(path, SIZE_MAX, &file))
        return 0;
    for (uint64_t i = 1; i <= SAMPLES; i++) {
        const double at = (double)(uint32_t)(i * 0x9e3779b9) / 0x1p32;

        dead += at >= from && at < to && is_dead(b, &file, (at - from) / (to - from));
    }
    record_file_close(&file);
    return dead;
}

static uint64_t bytes_of_files(const struct history_file *files, size_t count)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < count; i++)
        bytes += files[i].bytes;
    return bytes;
}

static unsigned count_dead_in_group(struct rocksdb_backend *b, const struct history_file *group, size_t count)
{
    const double bytes = (double)bytes_of_files(group, count);
    double before = 0;
    unsigned dead = 0;

    for (size_t i = 0; i < count; before += (double)group[i++].bytes)
        dead += count_dead_samples(b, group[i].name, before / bytes, (before + (double)group[i].bytes) / bytes);
    return dead;
}

/* Sets *lacks_room if only that speaks against it. */
static bool should_rewrite(struct rocksdb_backend *b, const struct history_file *group, size_t count, bool *lacks_room)
{
    const unsigned dead = count_dead_in_group(b, group, count);
    const uint64_t live_samples = min_u64(SAMPLES, SAMPLES + SAMPLING_ERROR - dead);

    if (dead < (b->merger.garbage.sizes.disk_is_full ? FULL_DISK_DEAD_SAMPLES_MIN : DEAD_SAMPLES_MIN))
        return false;
    if (kv_rocksdb_has_room(b, kv_rocksdb_surviving_bytes(b, bytes_of_files(group, count) / SAMPLES * live_samples)))
        return true;
    *lacks_room = true;
    return false;
}

/* Such files have garbage if a snapshot pinned it when they were written. Several form a group where RocksDB has put a row
 * and its deletion on either side of a file's end. */
static bool is_at_bottom(const struct history_file *group, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (group[i].level < KV_LAST_LEVEL)
            return false;
    return true;
}

/* Handles the first group after the key in `cursor`, and moves that to its end. */
static bool collect_next_group(struct rocksdb_backend *b, struct buf *cursor, bool *lacks_room)
{
    struct history_files all = files_list(b);
    bool is_rewritten = false;

    for (size_t first = 0, end; first < all.lower_count && !is_rewritten && !b->merger.job.should_stop; first = end) {
        struct bytes last = all.lower[first].last;

        for (end = first + 1; end < all.lower_count && bytes_cmp(all.lower[end].first, last) <= 0; end++)
            last = later_key(last, all.lower[end].last);
        if (bytes_cmp(last, buf_bytes(cursor)) <= 0)
            continue;
        buf_clear(cursor);
        buf_append_bytes(cursor, last);
        b->merger.left_bytes = bytes_of_files(all.lower + first, all.lower_count - first);
        is_rewritten = should_rewrite(b, all.lower + first, end - first, lacks_room);
        if (is_rewritten)
            kv_rocksdb_merge_range(b, KV_HISTORY, all.lower[first].first, last,
                                   is_at_bottom(all.lower + first, end - first));
    }
    files_deinit(&all);
    return is_rewritten;
}

uint64_t kv_rocksdb_failures(struct rocksdb_backend *b)
{
    return kv_rocksdb_sum(b, "rocksdb.background-errors");
}

bool kv_rocksdb_collect_history(struct rocksdb_backend *b)
{
    const uint64_t failed_before = kv_rocksdb_failures(b);
    struct buf cursor = {0};
    bool lacks_room = false;

    kv_rocksdb_lower_history(b, 1);
    if (b->merger.level0_files > 0) /* a group would take those files along, for which there is no room */
        return false;
    while (kv_rocksdb_failures(b) == failed_before && collect_next_group(b, &cursor, &lacks_room))
        kv_rocksdb_lower_history(b, KV_HISTORY_LEVEL0_FILES);
    buf_deinit(&cursor);
    b->merger.left_bytes = 0;
    return !lacks_room && kv_rocksdb_failures(b) == failed_before;
}
