#include <criterion/criterion.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/prng.h"
#include "storage/disk/dir_files.h"
#include "storage/wal/raft_log.h"
#include "storage/wal/raft_log_walk.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/unit/support/leak_check.h"

TestSuite(raft_log, .fini = leak_check);

/* --- a log on a memory disk, and a model of what is in it --- */

enum { SEGMENT = 8192, DATA_MAX = 6000 };

struct rig {
    struct disk *disk;
    struct raft_log_options options;
    struct raft_log *log;
    uint64_t number, last, commit; /* of the last append */
    uint8_t data[DATA_MAX];
};

static struct rig *rig_new(uint64_t seed)
{
    struct rig *g = mem_zalloc(sizeof *g);

    g->disk = disk_memory_new(seed);
    g->options = (struct raft_log_options){
        .disk = g->disk, .dir = "wal", .segment_bytes = SEGMENT, .member_id = 7, .cluster_id = 9};
    for (size_t i = 0; i < DATA_MAX; i++)
        g->data[i] = (uint8_t)(1 + i % 251); /* no zero: a sector of them is never empty */
    return g;
}

static struct rig *rig_with_log(uint64_t seed)
{
    struct rig *g = rig_new(seed);

    cr_assert_eq(raft_log_create(&g->options, &g->log), OK);
    return g;
}

static void rig_free(struct rig *g)
{
    raft_log_close(g->log);
    disk_destroy(g->disk);
    mem_free(g);
}

static err_t append_at(struct rig *g, uint64_t index, size_t count, size_t bytes, bool sync)
{
    struct raft_log_entry entries[16];
    struct raft_log_write w = {
        .entries = entries, .entry_count = count, .state = {1, 7, g->commit}, .number = g->number + 1, .sync = sync};
    err_t err;

    for (size_t i = 0; i < count; i++)
        entries[i] = (struct raft_log_entry){.term = 1, .index = index + i, .data = {g->data, bytes}};
    err = raft_log_append(g->log, &w);
    if (err == OK) {
        g->number++;
        if (count > 0)
            g->last = index + count - 1;
    }
    return err;
}

static void append(struct rig *g, size_t count, size_t bytes)
{
    cr_assert_eq(append_at(g, g->last + 1, count, bytes, true), OK);
}

static void zero_a_segment(struct rig *g)
{
    bool more = raft_log_needs_prepare(g->log);

    while (more)
        cr_assert_eq(raft_log_prepare(g->log, 3000, &more), OK);
    cr_expect_not(raft_log_needs_prepare(g->log), "nothing is left to wake a thread for");
}

static err_t reopen(struct rig *g, uint64_t applied, struct raft_log_recovered *rec)
{
    raft_log_close(g->log);
    g->log = NULL;
    *rec = (struct raft_log_recovered){0};
    return raft_log_open(&g->options, applied, rec, &g->log);
}

/* Reopens; what was recovered must end at `last`. */
static void expect_reopened(struct rig *g, uint64_t last)
{
    struct raft_log_recovered rec;
    err_t err = reopen(g, 0, &rec);

    cr_assert_eq(err, OK, "%s: %s", err_text(err), rec.report);
    cr_expect_eq(rec.last_index, last, "last index %lu, want %lu", rec.last_index, last);
    cr_expect_eq(rec.entry_count, last);
    for (size_t i = 0; i < rec.entry_count; i++)
        cr_expect_eq(rec.entries[i].index, i + 1);
    g->number = rec.next_write_number - 1;
    g->last = rec.last_index;
    raft_log_recovered_deinit(&rec);
}

static void expect_damage(struct rig *g, uint64_t applied, const char *word)
{
    struct raft_log_recovered rec;
    err_t err = reopen(g, applied, &rec);

    cr_assert_eq(err, ERR_CORRUPT, "%s", err_text(err));
    cr_expect_not_null(strstr(rec.report, "wal/"), "%s", rec.report);
    cr_expect_not_null(strstr(rec.report, ".wal, offset "), "%s", rec.report);
    cr_expect_not_null(strstr(rec.report, word), "report says \"%s\", not \"%s\"", rec.report, word);
}

/* What the allocator has given out. With sanitizers it says nothing. */
static size_t memory_in_use(void)
{
    struct mallinfo2 m = mallinfo2();

    return m.uordblks + m.hblkhd;
}

Test(raft_log, a_large_append_leaves_no_large_buffers)
{
    enum { ENTRIES = 20000, DATA = 100, MEMORY_MAX = 1024 * 1024 };
    char dir[] = "/tmp/orlop-log-XXXXXX";
    struct raft_log_options o = {
        .disk = disk_posix_new(temp_dir_make(dir)), .dir = "wal", .member_id = 7, .cluster_id = 9};
    struct raft_log_entry *entries = mem_zalloc(ENTRIES * sizeof *entries);
    struct raft_log_write w = {.entries = entries, .entry_count = ENTRIES, .state = {1, 7, 0}, .number = 1};
    static const uint8_t data[DATA];
    struct raft_log *log;
    size_t before;

    for (size_t i = 0; i < ENTRIES; i++)
        entries[i] = (struct raft_log_entry){.term = 1, .index = i + 1, .data = {data, DATA}};
    cr_assert_eq(raft_log_create(&o, &log), OK);
    before = memory_in_use();
    cr_expect_eq(raft_log_append(log, &w), OK);
    cr_expect_lt(memory_in_use(), before + MEMORY_MAX);
    raft_log_close(log);
    mem_free(entries);
    cr_expect_eq(dir_remove_all(o.disk, ".", "wal"), OK);
    disk_destroy(o.disk);
    temp_dir_remove(dir);
}

/* --- files by name --- */

/* Segment number `nth` of those in the directory, or the last one. */
static char *segment_path(struct rig *g, size_t nth)
{
    struct buf names = {0};
    char *out = NULL, path[128];

    cr_assert_eq(g->disk->ops->list(g->disk, "wal", &names), OK);
    for (size_t at = 0; at < names.len; at += strlen((char *)names.data + at) + 1) {
        const char *name = (char *)names.data + at;

        if (strstr(name, ".wal") == NULL || (out != NULL && nth == 0))
            continue;
        if (out != NULL)
            nth--;
        mem_free(out);
        snprintf(path, sizeof path, "wal/%s", name);
        out = mem_strdup(path);
    }
    buf_deinit(&names);
    cr_assert_not_null(out);
    return out;
}

static char *newest_segment(struct rig *g)
{
    return segment_path(g, SIZE_MAX);
}

static struct buf file_content(struct rig *g, const char *path)
{
    struct disk_file *f;
    struct buf out = {0};
    uint64_t bytes;
    size_t got;

    cr_assert_eq(g->disk->ops->open(g->disk, path, DISK_READ_ONLY, &f), OK);
    cr_assert_eq(g->disk->ops->size(g->disk, f, &bytes), OK);
    buf_reserve(&out, (size_t)bytes);
    cr_assert_eq(g->disk->ops->read(g->disk, f, 0, out.data, (size_t)bytes, &got), OK);
    out.len = got;
    g->disk->ops->close(g->disk, f);
    return out;
}

static void overwrite(struct rig *g, const char *path, uint64_t at, const void *bytes, size_t len)
{
    struct disk_file *f;
    struct bytes part = bytes_of(bytes, len);

    cr_assert_eq(g->disk->ops->open(g->disk, path, 0, &f), OK);
    cr_assert_eq(g->disk->ops->write(g->disk, f, at, &part, 1), OK);
    cr_assert_eq(g->disk->ops->sync(g->disk, f), OK);
    g->disk->ops->close(g->disk, f);
}

static void cut_file(struct rig *g, const char *path, uint64_t bytes)
{
    struct disk_file *f;

    cr_assert_eq(g->disk->ops->open(g->disk, path, 0, &f), OK);
    cr_assert_eq(g->disk->ops->truncate(g->disk, f, bytes), OK);
    cr_assert_eq(g->disk->ops->sync(g->disk, f), OK);
    g->disk->ops->close(g->disk, f);
}

/* Where the frames end. */
static uint64_t used_bytes(struct rig *g, const char *path)
{
    struct buf all = file_content(g, path);
    size_t n = all.len;

    while (n > 0 && all.data[n - 1] == 0)
        n--;
    buf_deinit(&all);
    return (n + 7) / 8 * 8;
}

/* --- the format --- */

Test(raft_log, a_new_log_has_the_bytes_of_etcds_first_segment)
{
    /* docs/etcd/etcd-files.md 8 */
    static const uint8_t want[] = {
        0x04, 0,    0,    0,    0,    0,    0,    0x84, 0x08, 0x04, 0x10, 0x00, 0,    0,    0,    0,
        0x20, 0,    0,    0,    0,    0,    0,    0,    0x08, 0x01, 0x10, 0xc8, 0xff, 0xcc, 0x80, 0x09,
        0x1a, 0x16, 0x08, 0x98, 0xf4, 0x9c, 0xa9, 0xed, 0xce, 0xd4, 0xc3, 0xf7, 0x01, 0x10, 0xa4, 0x84,
        0xd3, 0x8a, 0xb4, 0x99, 0xcf, 0xdb, 0xdc, 0x01, 0x0e, 0,    0,    0,    0,    0,    0,    0x82,
        0x08, 0x05, 0x10, 0xa3, 0xab, 0xa5, 0xd3, 0x0c, 0x1a, 0x04, 0x08, 0x00, 0x10, 0x00, 0,    0,
    };
    struct rig *g = rig_new(1);
    struct buf got;

    g->options.member_id = 0xf7875276d5273a18;
    g->options.cluster_id = 0xdcb73ccb4154c224;
    cr_assert_eq(raft_log_create(&g->options, &g->log), OK);
    got = file_content(g, "wal/0000000000000000-0000000000000000.wal");
    cr_assert_eq(got.len, sizeof want);
    cr_expect_eq(memcmp(got.data, want, sizeof want), 0);
    buf_deinit(&got);
    rig_free(g);
}

Test(raft_log, a_log_is_created_once)
{
    struct rig *g = rig_new(1);
    struct raft_log_recovered rec = {0};
    struct raft_log *second;

    cr_expect_eq(raft_log_open(&g->options, 0, &rec, &second), ERR_NOT_FOUND);
    cr_assert_eq(raft_log_create(&g->options, &g->log), OK);
    cr_expect_eq(raft_log_create(&g->options, &second), ERR_EXISTS);
    expect_reopened(g, 0);
    rig_free(g);
}

Test(raft_log, what_was_appended_comes_back)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_recovered rec;
    struct raft_log_entry entries[] = {
        {.term = 1, .index = 1, .type = 1, .data = BYTES_LIT("conf")},
        {.term = 2, .index = 2, .data = {0}},
        {.term = 2, .index = 3, .data = {g->data, 5000}}, /* gathered, not copied */
        {.term = 2, .index = 4, .data = {g->data, 4096}},
        {.term = 2, .index = 5, .data = {g->data, 4095}},
        {.term = UINT64_MAX, .index = 6, .type = 2, .data = BYTES_LIT("x")},
    };
    struct raft_log_write w = {
        .entries = entries, .entry_count = 6, .state = {UINT64_MAX, 7, 4}, .number = 1, .sync = true};

    cr_assert_eq(raft_log_append(g->log, &w), OK);
    cr_assert_eq(reopen(g, 1, &rec), OK);
    cr_expect_eq(rec.member_id, 7u);
    cr_expect_eq(rec.cluster_id, 9u);
    cr_expect_eq(rec.state.term, UINT64_MAX);
    cr_expect_eq(rec.state.vote, 7u);
    cr_expect_eq(rec.state.commit, 4u);
    cr_expect_eq(rec.last_index, 6u);
    cr_expect_eq(rec.next_write_number, 2u);
    cr_assert_eq(rec.entry_count, 5u); /* above the applied index */
    for (size_t i = 0; i < rec.entry_count; i++) {
        cr_expect_eq(rec.entries[i].term, entries[i + 1].term);
        cr_expect_eq(rec.entries[i].index, entries[i + 1].index);
        cr_expect_eq(rec.entries[i].type, entries[i + 1].type);
        cr_expect(bytes_eq(rec.entries[i].data, entries[i + 1].data));
    }
    raft_log_recovered_deinit(&rec);
    rig_free(g);
}

Test(raft_log, a_new_log_may_come_with_its_first_write_or_not_at_all)
{
    unsigned whole = 0;

    for (uint64_t seed = 0; seed < 40; seed++) {
        struct rig *g = rig_new(seed);
        struct raft_log_entry e = {.term = 1, .index = 1, .type = 1, .data = BYTES_LIT("me")};
        struct raft_log_write w = {.entries = &e, .entry_count = 1, .state = {1, 0, 1}, .number = 1, .sync = true};
        struct raft_log_recovered rec = {0};
        bool exists, fails = seed % 2 == 0;
        err_t err;

        g->options.first = &w;
        disk_memory_faults(g->disk)->fail_sync = fails;
        err = raft_log_create(&g->options, &g->log);
        cr_assert_eq(err, fails ? ERR_IO : OK);
        disk_memory_crash(g->disk);
        cr_assert_eq(raft_log_exists(g->disk, "wal", &exists), OK);
        cr_expect_eq(exists, !fails);
        if (exists) {
            cr_assert_eq(reopen(g, 0, &rec), OK, "%s", rec.report);
            cr_expect_eq(rec.last_index, 1u);
            cr_expect_eq(rec.state.commit, 1u);
            cr_expect_eq(rec.next_write_number, 2u);
            whole++;
            raft_log_recovered_deinit(&rec);
        }
        rig_free(g);
    }
    cr_expect_eq(whole, 20u);
}

Test(raft_log, a_write_at_an_earlier_index_replaces_what_follows)
{
    struct rig *g = rig_with_log(1);

    append(g, 5, 10);
    cr_assert_eq(append_at(g, 3, 2, 20, true), OK);
    expect_reopened(g, 4);
    append(g, 1, 10);
    expect_reopened(g, 5);
    rig_free(g);
}

Test(raft_log, what_was_replaced_from_an_applied_index_on_does_not_come_back)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_recovered rec;

    append(g, 5, 10);
    cr_assert_eq(append_at(g, 3, 1, 20, true), OK);
    cr_assert_eq(reopen(g, 3, &rec), OK, "%s", rec.report);
    cr_expect_eq(rec.last_index, 3);
    cr_expect_eq(rec.entry_count, 0);
    raft_log_recovered_deinit(&rec);
    rig_free(g);
}

Test(raft_log, another_members_log_is_refused)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_recovered rec;

    append(g, 1, 10);
    g->options.member_id = 8;
    cr_expect_eq(reopen(g, 0, &rec), ERR_CONFIG);
    cr_expect_not_null(strstr(rec.report, "belongs to member 7 of cluster 9, not to member 8"), "%s", rec.report);
    g->options.member_id = g->options.cluster_id = 0;
    expect_reopened(g, 1);
    rig_free(g);
}

/* --- segments --- */

Test(raft_log, a_growing_segment_gives_way_to_a_zeroed_one)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_stats stats;
    char *path;

    append(g, 3, 100);
    zero_a_segment(g);
    append(g, 3, 100);
    raft_log_stats(g->log, &stats);
    cr_expect_eq(stats.segment_count, 2u);
    cr_expect_eq(stats.first_index, 1u);
    cr_expect_eq(stats.last_index, 6u);
    path = newest_segment(g);
    cr_expect_str_eq(path, "wal/0000000000000001-0000000000000004.wal");
    mem_free(path);
    expect_reopened(g, 6);
    append(g, 3, 100);
    expect_reopened(g, 9);
    rig_free(g);
}

static uint64_t file_bytes(struct rig *g, char *path)
{
    struct buf all = file_content(g, path);
    uint64_t bytes = all.len;

    buf_deinit(&all);
    mem_free(path);
    return bytes;
}

Test(raft_log, segments_grow_with_the_log_and_shrink_again)
{
    static const uint64_t sizes[] = {8200, 16392, 32776, 65536}; /* halves, and 8 to be known by */
    struct rig *g = rig_new(1);
    struct raft_log_snapshot record = {.term = 1};
    size_t at = 0;
    bool more;

    g->options.segment_bytes = 65536;
    g->options.halvings = 3;
    cr_assert_eq(raft_log_create(&g->options, &g->log), OK);
    append(g, 1, 10);
    zero_a_segment(g);
    append(g, 1, 10);
    cr_expect_eq(file_bytes(g, newest_segment(g)), sizes[0]);
    cr_assert_eq(raft_log_prepare(g->log, 100000, &more), OK);
    cr_expect_not(more, "one that is nearly empty needs no successor");
    expect_reopened(g, 2);
    cr_assert_eq(raft_log_prepare(g->log, 100000, &more), OK);
    cr_expect_not(more, "also after a start");
    for (int i = 0; i < 200; i++) {
        append(g, 1, 1000);
        zero_a_segment(g);
        while (at + 1 < ARRAY_LEN(sizes) && file_bytes(g, newest_segment(g)) != sizes[at])
            at++;
        cr_expect_eq(file_bytes(g, newest_segment(g)), sizes[at], "they only grow");
    }
    cr_expect_eq(at, ARRAY_LEN(sizes) - 1);
    expect_reopened(g, 202);

    for (int i = 0; i < 200; i++) {
        record.index = g->last;
        cr_assert_eq(raft_log_append(g->log, &(struct raft_log_write){.state = {1, 7, g->last},
                                                                      .snapshot = &record,
                                                                      .number = ++g->number,
                                                                      .sync = true}),
                     OK);
        cr_assert_eq(raft_log_trim(g->log, g->last), OK);
        g->commit = g->last;
        append(g, 1, 1000);
        zero_a_segment(g);
    }
    cr_expect_lt(file_bytes(g, newest_segment(g)), sizes[3], "%lu", file_bytes(g, newest_segment(g)));
    rig_free(g);
}

static uint64_t test_ns;

static uint64_t test_now_ns(void)
{
    return test_ns;
}

/* Returns the size of the newest segment. */
static uint64_t append_every(struct rig *g, uint64_t ms, int count)
{
    for (int i = 0; i < count; i++) {
        test_ns += ms * 1000000;
        append(g, 1, 1000);
        zero_a_segment(g);
    }
    return file_bytes(g, newest_segment(g));
}

Test(raft_log, segments_are_small_unless_they_fill_quickly_or_the_log_is_long)
{
    struct rig *g = rig_new(1);

    g->options.segment_bytes = 65536;
    g->options.halvings = 3;
    g->options.now_ns = test_now_ns;
    cr_assert_eq(raft_log_create(&g->options, &g->log), OK);
    cr_expect_eq(append_every(g, 1000, 100), 8200u);
    cr_expect_eq(append_every(g, 1, 100), 65536u);
    cr_expect_eq(append_every(g, 1000, 200), 32776u, "a sixteenth of the log");
    rig_free(g);
}

/* A model of the page cache for the segment that is written to. */
static struct {
    const struct disk_ops *below;
    uint64_t cached_to; /* the pages from here on are not cached */
    unsigned pages_read;
} cache;

enum { PAGE = 4096 };

static void cache_up_to(uint64_t end)
{
    if (end > cache.cached_to)
        cache.cached_to = (end + PAGE - 1) / PAGE * PAGE;
}

static err_t cache_write(struct disk *d, struct disk_file *f, uint64_t at, const struct bytes *parts, size_t count)
{
    uint64_t end = at;

    for (size_t i = 0; i < count; i++)
        end += parts[i].len;
    cache.pages_read += end > cache.cached_to && end % PAGE != 0;
    cache_up_to(end);
    return cache.below->write(d, f, at, parts, count);
}

static err_t cache_read(struct disk *d, struct disk_file *f, uint64_t at, void *out, size_t len, size_t *got)
{
    cache_up_to(at + len);
    return cache.below->read(d, f, at, out, len, got);
}

static void cache_drop(struct disk *d, struct disk_file *f)
{
    (void)d, (void)f;
    cache.cached_to = 0;
}

Test(raft_log, zeros_stay_out_of_the_page_cache_and_are_not_read_back)
{
    struct rig *g = rig_new(1);
    struct disk_ops ops = *g->disk->ops;
    struct raft_log_stats stats;
    struct raft_log_entry *entries;
    struct buf storage;
    size_t count;

    cache.below = g->disk->ops;
    ops.write = cache_write;
    ops.read = cache_read;
    ops.uncache = cache_drop;
    g->disk->ops = &ops;
    g->options.segment_bytes = 64 * PAGE;
    cr_assert_eq(raft_log_create(&g->options, &g->log), OK);
    zero_a_segment(g);
    cr_expect_eq(cache.cached_to, 0u);
    cache.pages_read = 0;
    for (size_t i = 0; i < 60; i++)
        append(g, 1, i % 10 == 0 ? 5000 : 300);
    cr_expect_eq(cache.pages_read, 0u);
    cr_assert_eq(raft_log_read(g->log, 60, 61, 1000, &storage, &entries, &count), OK);
    raft_log_stats(g->log, &stats);
    cr_expect_lt(cache.cached_to, stats.bytes_written + PAGE);
    expect_reopened(g, 60);
    cr_expect_eq(cache.cached_to, 0u);
    buf_deinit(&storage);
    mem_free(entries);
    rig_free(g);
}

/* What an earlier version, which knows one size only, makes of such a log, and the other way
 * round. */
Test(raft_log, a_log_with_small_segments_opens_without_them)
{
    struct rig *g = rig_new(1);

    g->options.halvings = 2;
    cr_assert_eq(raft_log_create(&g->options, &g->log), OK);
    for (int i = 0; i < 12; i++) {
        append(g, 2, 100);
        zero_a_segment(g);
        g->options.halvings = i % 3 == 0 ? 0 : 2;
        expect_reopened(g, g->last);
    }
    rig_free(g);
}

Test(raft_log, segments_follow_each_other_also_without_zeroed_ones)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_stats stats;

    for (int i = 0; i < 30; i++)
        append(g, 3, 400);
    raft_log_stats(g->log, &stats);
    cr_expect_geq(stats.segment_count, 4u);
    expect_reopened(g, 90);
    append(g, 16, 5000); /* more than a segment: gets a file of its own */
    expect_reopened(g, 106);
    append(g, 1, 10);
    expect_reopened(g, 107);
    rig_free(g);
}

Test(raft_log, a_write_larger_than_a_segment_leaves_no_headless_one_behind)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_recovered rec;
    char *path;

    append(g, 1, 100);
    zero_a_segment(g);
    append(g, 1, 100); /* in the zeroed one; then lose all of it, head included */
    path = newest_segment(g);
    raft_log_close(g->log);
    g->log = NULL;
    overwrite(g, path, 0, (uint8_t[512]){0}, 512);
    mem_free(path);
    cr_assert_eq(reopen(g, 0, &rec), OK, "%s", rec.report);
    raft_log_recovered_deinit(&rec);
    g->number--;
    g->last--;
    append(g, 4, 5000);
    expect_reopened(g, 5);
    rig_free(g);
}

static void snapshot_at(struct rig *g, uint64_t index)
{
    struct raft_log_snapshot s = {.index = index, .term = 1, .conf = {.voters = {7}, .voter_count = 1}};
    struct raft_log_write w = {.state = {1, 7, index}, .number = ++g->number, .snapshot = &s, .sync = true};

    g->commit = index;
    cr_assert_eq(raft_log_append(g->log, &w), OK);
}

Test(raft_log, trimming_keeps_what_a_reader_starts_from_and_recycles_the_rest)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_recovered rec;
    struct raft_log_stats before, after;
    struct buf names = {0};
    bool more = true;

    for (int i = 0; i < 40; i++)
        append(g, 2, 500);
    raft_log_stats(g->log, &before);
    cr_assert_eq(raft_log_trim(g->log, 70), OK);
    raft_log_stats(g->log, &after);
    cr_expect_eq(after.segment_count, before.segment_count, "no snapshot record, nothing may go");
    snapshot_at(g, 60);
    cr_assert_eq(raft_log_trim(g->log, 70), OK);
    raft_log_stats(g->log, &after);
    cr_expect_lt(after.segment_count, before.segment_count);
    cr_expect_gt(after.first_index, 1u);
    cr_expect_leq(after.first_index, 60u, "entries behind the snapshot stay");
    while (more)
        cr_assert_eq(raft_log_prepare(g->log, 100000, &more), OK);
    cr_assert_eq(g->disk->ops->list(g->disk, "wal", &names), OK);
    size_t count = 0;
    for (size_t at = 0; at < names.len; at += strlen((char *)names.data + at) + 1)
        count++;
    cr_expect_eq(count, after.segment_count + 1, "the log and one spare");
    buf_deinit(&names);

    for (int i = 0; i < 40; i++)
        append(g, 2, 500); /* goes on in recycled space */
    cr_assert_eq(reopen(g, 65, &rec), OK, "%s", rec.report);
    cr_expect_eq(rec.last_index, 160u);
    cr_expect_eq(rec.snapshot.index, 60u);
    cr_expect_eq(rec.snapshot.conf.voter_count, 1u);
    cr_assert_eq(rec.entry_count, 95u);
    cr_expect_eq(rec.entries[0].index, 66u);
    raft_log_recovered_deinit(&rec);
    /* Tables that end before the log begins: newer ones are needed, the log itself is whole. */
    cr_assert_eq(reopen(g, 40, &rec), OK, "%s", rec.report);
    cr_expect(rec.restore_pending);
    cr_expect_eq(rec.restore.index, 60u);
    cr_expect_eq(rec.restore.conf.voter_count, 1u);
    cr_expect_eq(rec.entry_count, 0u);
    raft_log_recovered_deinit(&rec);
    rig_free(g);
}

static size_t count_files(struct rig *g)
{
    struct buf names = {0};
    size_t count = 0;

    cr_assert_eq(g->disk->ops->list(g->disk, "wal", &names), OK);
    for (size_t at = 0; at < names.len; at++)
        count += names.data[at] == 0;
    buf_deinit(&names);
    return count;
}

static struct rig *rig_after_large_appends(void)
{
    static uint8_t data[500000];
    struct rig *g = rig_new(1);

    g->options.segment_bytes = 16 << 20;
    g->options.halvings = 4;
    cr_assert_eq(raft_log_create(&g->options, &g->log), OK);
    for (int i = 0; i < 10; i++) {
        const struct raft_log_entry e = {.term = 1, .index = ++g->last, .data = {data, sizeof data}};
        const struct raft_log_write w = {.entries = &e, .entry_count = 1, .state = {1, 7, 0}, .number = ++g->number};

        cr_assert_eq(raft_log_append(g->log, &w), OK);
    }
    return g;
}

Test(raft_log, a_nearly_full_disk_keeps_no_trimmed_segment_for_recycling)
{
    struct rig *g = rig_after_large_appends();

    disk_memory_faults(g->disk)->capacity_bytes = 6 << 20;
    snapshot_at(g, g->last);
    cr_assert_eq(raft_log_trim(g->log, g->last), OK);
    zero_a_segment(g);
    cr_expect_eq(count_files(g), 1u);
    rig_free(g);
}

Test(raft_log, nothing_is_zeroed_for_large_appends_and_trimmed_segments_are_still_removed)
{
    struct rig *g = rig_after_large_appends();
    struct raft_log_stats stats;

    zero_a_segment(g);
    cr_expect_eq(count_files(g), 4u, "short segments, and no spare");
    snapshot_at(g, g->last);
    cr_assert_eq(raft_log_trim(g->log, g->last), OK);
    zero_a_segment(g);
    raft_log_stats(g->log, &stats);
    cr_expect_eq(stats.segment_count, 1u);
    cr_expect_eq(count_files(g), 2u, "one is kept for recycling");
    for (int i = 0; i < 10; i++) {
        append(g, 1, 100);
        zero_a_segment(g);
    }
    cr_expect_eq(file_bytes(g, newest_segment(g)), (1u << 20) + 8, "small appends get a zeroed segment");
    rig_free(g);
}

Test(raft_log, reads_entries_back)
{
    struct rig *g = rig_with_log(1);
    struct buf storage = {0};
    struct raft_log_entry *entries;
    size_t count;

    for (int i = 0; i < 30; i++)
        append(g, 3, 300);
    cr_assert_eq(append_at(g, 85, 3, 50, true), OK); /* 85..87 replace 85..90 */
    for (int pass = 0; pass < 2; pass++) {
        for (uint64_t from = 1; from <= 87; from += 7) {
            cr_assert_eq(raft_log_read(g->log, from, 88, 100000, &storage, &entries, &count), OK);
            cr_assert_eq(count, 88 - from);
            for (size_t i = 0; i < count; i++) {
                cr_expect_eq(entries[i].index, from + i);
                cr_expect_eq(entries[i].data.len, from + i >= 85 ? 50u : 300u);
            }
            mem_free(entries);
            buf_deinit(&storage);
        }
        expect_reopened(g, 87);
    }
    cr_assert_eq(raft_log_read(g->log, 10, 60, 1000, &storage, &entries, &count), OK);
    cr_expect_eq(count, 3u, "within bytes_max");
    mem_free(entries);
    buf_deinit(&storage);
    cr_assert_eq(raft_log_read(g->log, 10, 60, 1, &storage, &entries, &count), OK);
    cr_expect_eq(count, 1u, "but at least one");
    mem_free(entries);
    buf_deinit(&storage);
    cr_expect_eq(raft_log_read(g->log, 80, 89, 1000, &storage, &entries, &count), ERR_NOT_FOUND);
    rig_free(g);
}

/* --- what recovery cuts, and what it refuses --- */

Test(raft_log, a_frame_whose_sectors_are_missing_is_cut)
{
    for (int zeroed = 0; zeroed < 2; zeroed++) {
        struct rig *g = rig_with_log(1);
        uint64_t from, to;
        char *path;

        append(g, 3, 100);
        if (zeroed)
            zero_a_segment(g);
        append(g, 3, 100);
        path = newest_segment(g);
        from = used_bytes(g, path);
        append(g, 2, 1500); /* 3 KB: whole sectors of its own */
        to = used_bytes(g, path);
        for (uint64_t sector = from / 512 + 1; (sector + 1) * 512 <= to; sector++) {
            struct buf all = file_content(g, path);

            overwrite(g, path, sector * 512, (uint8_t[512]){0}, 512);
            expect_reopened(g, 6);
            /* It was cut for good: the rest of the write does not come back either. */
            cr_expect_eq(used_bytes(g, path), from);
            expect_reopened(g, 6);
            overwrite(g, path, 0, all.data, all.len);
            buf_deinit(&all);
        }
        expect_reopened(g, 8); /* the overwrites restored it */
        mem_free(path);
        rig_free(g);
    }
}

Test(raft_log, a_write_without_its_state_record_does_not_count)
{
    unsigned met = 0;

    for (size_t bytes = 1000; bytes < 1600; bytes += 8) {
        struct rig *g = rig_with_log(1);
        uint64_t end;
        char *path;

        append(g, 3, 100);
        zero_a_segment(g);
        append(g, 3, 100);
        append(g, 1, bytes);
        path = newest_segment(g);
        end = used_bytes(g, path);
        if (end % 512 > 0 &&
            end % 512 <= 48) { /* entry 7 is whole, the last sector holds a part of the state record only */
            met++;
            overwrite(g, path, end / 512 * 512, (uint8_t[512]){0}, 512);
            expect_reopened(g, 6);
            append(g, 1, 10);
            expect_reopened(g, 7);
        }
        mem_free(path);
        rig_free(g);
    }
    cr_expect_gt(met, 2u);
}

Test(raft_log, a_missing_sector_before_a_later_write_is_damage)
{
    struct rig *g = rig_with_log(1);
    uint64_t from;
    char *path;

    append(g, 1, 10);
    zero_a_segment(g);
    append(g, 1, 10);
    path = newest_segment(g);
    from = used_bytes(g, path);
    append(g, 1, 2000); /* write 3 */
    append(g, 1, 10);   /* write 4: two above the last good one, 2 */
    overwrite(g, path, (from / 512 + 1) * 512, (uint8_t[512]){0}, 512);
    expect_damage(g, 0, "was issued when write 3 was durable (last good one: 2)");
    mem_free(path);
    rig_free(g);
}

Test(raft_log, unsynced_writes_may_be_lost_in_any_order)
{
    struct rig *g = rig_with_log(1);
    uint64_t from;
    char *path;

    append(g, 1, 10);
    zero_a_segment(g);
    append(g, 1, 10);
    path = newest_segment(g);
    from = used_bytes(g, path);
    cr_assert_eq(append_at(g, 3, 1, 2000, false), OK);
    cr_assert_eq(append_at(g, 4, 1, 10, false), OK);
    cr_assert_eq(append_at(g, 5, 1, 10, false), OK);
    overwrite(g, path, (from / 512 + 1) * 512, (uint8_t[512]){0}, 512);
    expect_reopened(g, 2);
    mem_free(path);
    rig_free(g);
}

Test(raft_log, a_cut_below_the_applied_index_or_the_commit_is_damage)
{
    struct rig *g = rig_with_log(1);
    uint64_t from;
    char *path;

    append(g, 1, 10);
    zero_a_segment(g);
    append(g, 1, 10);
    path = newest_segment(g);
    from = used_bytes(g, path);
    append(g, 1, 2000);
    overwrite(g, path, (from / 512 + 1) * 512, (uint8_t[512]){0}, 512);
    expect_damage(g, 3, "ends at index 2, below the applied index 3");
    expect_reopened(g, 2);

    struct raft_log_entry e = {.term = 1, .index = 3, .data = BYTES_LIT("x")};
    struct raft_log_write w = {
        .entries = &e, .entry_count = 1, .state = {1, 7, 9}, .number = g->number + 1, .sync = true};
    cr_assert_eq(raft_log_append(g->log, &w), OK);
    expect_damage(g, 0, "ends at index 3, below the commit index 9");
    mem_free(path);
    rig_free(g);
}

Test(raft_log, a_frame_past_the_end_is_torn_only_in_a_file_that_grows)
{
    struct rig *g = rig_with_log(1);
    char *path = newest_segment(g);
    uint64_t from, to;

    append(g, 3, 10);
    from = used_bytes(g, path);
    append(g, 1, 1000);
    to = used_bytes(g, path);
    for (uint64_t bytes = to - 1; bytes > from; bytes -= 37) {
        struct buf all = file_content(g, path);

        cut_file(g, path, bytes);
        expect_reopened(g, 3);
        overwrite(g, path, 0, all.data, all.len);
        buf_deinit(&all);
        if (bytes < from + 37)
            break;
    }
    expect_reopened(g, 4);
    zero_a_segment(g);
    append(g, 1, 3000);
    append(g, 1, 3000);
    mem_free(path);
    path = newest_segment(g);
    to = used_bytes(g, path);
    /* A length field that nobody wrote so: in a zeroed segment there is room for every frame. */
    overwrite(g, path, to, (uint8_t[8]){0, 0, 1}, 8);
    expect_damage(g, 0, "a frame extends past the end of the file");
    mem_free(path);
    rig_free(g);
}

/* Flips every bit of a synced log, one after the other. None may be taken for a torn write. */
static void flip_every_bit(struct rig *g, const char *path, uint64_t applied)
{
    uint64_t bits = used_bytes(g, path) * 8;

    raft_log_close(g->log);
    g->log = NULL;
    for (uint64_t bit = 0; bit < bits; bit++) {
        struct raft_log_recovered rec = {0};
        err_t err;

        disk_memory_flip(g->disk, path, bit);
        err = raft_log_open(&g->options, applied, &rec, &g->log);
        cr_assert_eq(err, ERR_CORRUPT, "%s: bit %lu at offset %lu: %s", path, bit % 8, bit / 8, err_text(err));
        cr_assert_not_null(strstr(rec.report, path), "%s", rec.report);
        disk_memory_flip(g->disk, path, bit);
    }
}

Test(raft_log, no_flipped_bit_goes_unnoticed)
{
    struct rig *g = rig_with_log(1);
    char *first = newest_segment(g), *second;

    /* nothing to compare the metadata with but the log itself */
    g->options.member_id = g->options.cluster_id = 0;
    append(g, 2, 30);
    append(g, 1, 0);
    append(g, 1, 600);
    flip_every_bit(g, first, 0);
    expect_reopened(g, 4);
    zero_a_segment(g);
    append(g, 2, 30);
    append(g, 1, 0);
    append(g, 1, 600);
    second = newest_segment(g);
    flip_every_bit(g, second, 0);
    expect_reopened(g, 8);
    mem_free(first);
    mem_free(second);
    rig_free(g);
}

/* No later write proves then that this one was durable. */
Test(raft_log, no_flipped_bit_in_the_only_write_of_a_segment_goes_unnoticed)
{
    struct rig *g = rig_with_log(1);
    char *path;

    g->options.member_id = g->options.cluster_id = 0;
    append(g, 2, 30);
    zero_a_segment(g);
    append(g, 1, 10);
    path = newest_segment(g);
    flip_every_bit(g, path, 0);
    expect_reopened(g, 3);
    mem_free(path);
    rig_free(g);
}

/* What the entry has in its last sector may be all zeros; the state record behind it shows that the
 * sector is there. */
Test(raft_log, no_flipped_bit_before_zeros_goes_unnoticed)
{
    for (size_t bytes = 1; bytes < 440; bytes++) {
        struct rig *g = rig_with_log(1);
        char *path;
        uint64_t at;

        append(g, 1, 10);
        zero_a_segment(g);
        append(g, 1, 10);
        path = newest_segment(g);
        at = used_bytes(g, path);
        memset(g->data, 0, sizeof g->data);
        append(g, 1, bytes);
        raft_log_close(g->log);
        g->log = NULL;
        disk_memory_flip(g->disk, path, (at + 11) * 8); /* in the checksum */
        expect_damage(g, 0, "frame checksum mismatch");
        mem_free(path);
        rig_free(g);
    }
}

Test(raft_log, a_length_that_one_bit_turned_to_zero_is_not_the_end)
{
    unsigned met = 0;

    for (size_t bytes = 0; bytes < 1100; bytes++) {
        struct rig *g = rig_with_log(1);
        char *path;
        struct buf all;
        uint64_t at, length;

        append(g, 1, 10);
        zero_a_segment(g);
        append(g, 1, 10);
        path = newest_segment(g);
        at = used_bytes(g, path);
        append(g, 1, bytes);
        all = file_content(g, path);
        memcpy(&length, all.data + at, sizeof length);
        if (at % 512 != 504 && __builtin_popcountll(length) == 1) {
            met++;
            raft_log_close(g->log);
            g->log = NULL;
            disk_memory_flip(g->disk, path, at * 8 + (uint64_t)__builtin_ctzll(length));
            expect_damage(g, 0, "a frame without its length");
        }
        buf_deinit(&all);
        mem_free(path);
        rig_free(g);
    }
    cr_expect_gt(met, 2u);
}

Test(raft_log, a_torn_inner_segment_is_damage)
{
    struct rig *g = rig_with_log(1);
    char *first = newest_segment(g);
    uint64_t bytes;

    append(g, 3, 700);
    bytes = used_bytes(g, first);
    zero_a_segment(g);
    append(g, 3, 100);
    cut_file(g, first, bytes - 8);
    expect_damage(g, 0, "a torn frame in a segment that is not the last");
    mem_free(first);
    rig_free(g);
}

Test(raft_log, a_missing_inner_segment_is_damage)
{
    struct rig *g = rig_with_log(1);
    char *second;

    for (int i = 0; i < 20; i++)
        append(g, 3, 400);
    second = segment_path(g, 1);
    cr_assert_eq(g->disk->ops->unlink(g->disk, second), OK);
    mem_free(second);
    expect_damage(g, 0, "no snapshot record leads up to it");
    rig_free(g);
}

/* --- trouble while writing --- */

Test(raft_log, a_full_disk_leaves_the_log_as_it_was)
{
    for (int zeroing = 0; zeroing < 2; zeroing++) {
        struct rig *g = rig_with_log(1);
        struct disk_memory_faults *faults = disk_memory_faults(g->disk);
        uint64_t appended = 0;
        bool more;

        faults->capacity_bytes = 25000;
        if (zeroing) { /* the spare takes 8 KB */
            zero_a_segment(g);
            append(g, 1, 5000); /* more than half of it: the next one is wanted */
            appended = 1;
            err_t err = OK;
            for (; err == OK; faults->capacity_bytes -= 1500)
                err = raft_log_prepare(g->log, 1000, &more);
            cr_expect_eq(err, ERR_NO_SPACE);
            cr_expect_eq(raft_log_prepare(g->log, 1000, &more), ERR_NO_SPACE, "does not even begin");
            faults->capacity_bytes = 25000;
        }
        while (append_at(g, g->last + 1, 1, 900, true) == OK)
            appended++;
        for (int i = 0; i < 3; i++)
            cr_expect_eq(append_at(g, g->last + 1, 2, 900, true), ERR_NO_SPACE);
        expect_reopened(g, appended);
        cr_expect_eq(append_at(g, g->last + 1, 1, 900, true), ERR_NO_SPACE);
        faults->capacity_bytes = 0;
        append(g, 1, 900);
        append(g, 1, 900);
        disk_memory_crash(g->disk);
        expect_reopened(g, appended + 2);
        rig_free(g);
    }
}

Test(raft_log, what_a_full_disk_undid_stays_undone_in_a_segment_left_behind)
{
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct rig *g = rig_with_log(seed);
        struct disk_memory_faults *faults = disk_memory_faults(g->disk);

        append(g, 1, 900);
        faults->capacity_bytes = 3000;
        cr_assert_eq(append_at(g, 2, 1, 4000, true), ERR_NO_SPACE);
        faults->capacity_bytes = 0;
        append(g, 2, 4000); /* does not fit: begins the next segment */
        disk_memory_crash(g->disk);
        expect_reopened(g, 3);
        rig_free(g);
    }
}

Test(raft_log, what_a_full_disk_undid_does_not_look_like_damage_after_a_power_loss)
{
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct rig *g = rig_with_log(seed);
        struct disk_memory_faults *faults = disk_memory_faults(g->disk);
        struct raft_log_recovered rec;

        append(g, 1, 900);
        faults->capacity_bytes = 3000;
        cr_assert_eq(append_at(g, 2, 1, 4000, true), ERR_NO_SPACE);
        faults->capacity_bytes = 0;
        cr_assert_eq(append_at(g, 2, 2, 1500, false), OK);
        disk_memory_crash(g->disk);
        cr_assert_eq(reopen(g, 0, &rec), OK, "seed %lu: %s", seed, rec.report);
        cr_expect(rec.last_index == 1 || rec.last_index == 3, "%lu", rec.last_index);
        raft_log_recovered_deinit(&rec);
        rig_free(g);
    }
}

Test(raft_log, nothing_is_trimmed_before_the_snapshot_record_is_durable)
{
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct rig *g = rig_with_log(seed);
        struct raft_log_snapshot s = {.index = 40, .term = 1, .conf = {.voters = {7}, .voter_count = 1}};
        struct raft_log_write w = {.state = {1, 7, 40}, .snapshot = &s};
        struct raft_log_recovered rec;
        bool more = true;

        for (int i = 0; i < 30; i++)
            append(g, 2, 500);
        w.number = ++g->number;
        cr_assert_eq(raft_log_append(g->log, &w), OK);
        cr_assert_eq(raft_log_trim(g->log, 40), OK);
        while (more)
            cr_assert_eq(raft_log_prepare(g->log, 8192, &more), OK);
        disk_memory_crash(g->disk);
        cr_assert_eq(reopen(g, 45, &rec), OK, "%s", rec.report);
        cr_expect_eq(rec.snapshot.index, 40u);
        raft_log_recovered_deinit(&rec);
        rig_free(g);
    }
}

Test(raft_log, a_cut_that_did_not_reach_the_disk_is_made_again)
{
    unsigned met = 0;

    for (uint64_t seed = 0; seed < 100; seed++) {
        struct rig *g = rig_with_log(seed);
        struct raft_log_recovered rec;
        err_t err;

        append(g, 1, 100);
        zero_a_segment(g);
        append(g, 1, 100);
        cr_assert_eq(append_at(g, 3, 3, 1500, false), OK);
        disk_memory_crash(g->disk);
        disk_memory_faults(g->disk)->fail_sync = true;
        err = reopen(g, 0, &rec);
        cr_assert_eq(err, ERR_IO);
        err = reopen(g, 0, &rec); /* the cache shows the cut */
        cr_assert_eq(err, OK, "%s", rec.report);
        g->number = rec.next_write_number - 1;
        g->last = rec.last_index;
        met += rec.last_index == 2;
        raft_log_recovered_deinit(&rec);
        append(g, 1, 300);
        append(g, 2, 5000); /* a segment of its own */
        disk_memory_crash(g->disk);
        expect_reopened(g, g->last);
        rig_free(g);
    }
    cr_expect_gt(met, 50u);
}

Test(raft_log, after_a_failed_sync_nothing_is_appended_any_more)
{
    struct rig *g = rig_with_log(1);

    append(g, 1, 100);
    disk_memory_faults(g->disk)->fail_sync = true;
    cr_expect_eq(append_at(g, 2, 1, 100, true), ERR_IO);
    cr_expect_eq(append_at(g, 2, 1, 100, true), ERR_IO);
    cr_expect_eq(raft_log_trim(g->log, 1), ERR_IO);
    rig_free(g);
}

Test(raft_log, what_a_failed_sync_left_in_the_page_cache_is_made_durable_before_it_is_believed)
{
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct rig *g = rig_with_log(seed);
        struct raft_log_recovered rec;

        append(g, 1, 100);
        if (seed % 2 == 0)
            zero_a_segment(g);
        append(g, 1, 100);
        disk_memory_faults(g->disk)->fail_sync = true;
        cr_assert_eq(append_at(g, 3, 3, 1000, true), ERR_IO);
        /* the process restarts: the cache shows entries 3..5 */
        cr_assert_eq(reopen(g, 0, &rec), OK, "%s", rec.report);
        cr_assert_eq(rec.last_index, 5u);
        raft_log_recovered_deinit(&rec);
        disk_memory_crash(g->disk); /* now the power fails */
        expect_reopened(g, 5);
        rig_free(g);
    }
}

/* --- received snapshots --- */

/* Entries of term 1 in the log; a received snapshot of term 2 at `index`; then an entry behind
 * it. */
static void restore_at(struct rig *g, uint64_t index)
{
    struct raft_log_snapshot snapshot = {.index = index, .term = 2, .conf = {.voters = {3, 7}, .voter_count = 2}};
    struct raft_log_write w = {
        .snapshot = &snapshot, .restore = true, .state = {2, 0, index}, .number = ++g->number, .sync = true};

    cr_assert_eq(raft_log_append(g->log, &w), OK);
    g->last = g->commit = index;
}

Test(raft_log, a_received_snapshot_empties_the_log_and_waits_for_its_tables)
{
    static const struct {
        const char *name;
        uint64_t index;
    } rows[] = {{"beyond the end", 30}, {"at the end", 10}, {"inside the tail", 7}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct rig *g = rig_with_log(i);
        struct raft_log_recovered rec;
        struct raft_log_entry e = {.term = 2, .index = rows[i].index + 1, .data = {g->data, 9}};
        struct raft_log_write w = {.entries = &e, .entry_count = 1, .state = {2, 0, rows[i].index}, .sync = true};
        struct raft_log_stats stats;

        g->commit = 4;
        append(g, 10, 100);
        restore_at(g, rows[i].index);
        raft_log_stats(g->log, &stats);
        cr_expect_eq(stats.first_index, rows[i].index + 1, "%s", rows[i].name);
        cr_expect_eq(stats.last_index, rows[i].index, "%s", rows[i].name);
        w.number = ++g->number;
        cr_assert_eq(raft_log_append(g->log, &w), OK);

        cr_assert_eq(reopen(g, 4, &rec), OK, "%s: %s", rows[i].name, rec.report);
        cr_expect(rec.restore_pending, "%s", rows[i].name);
        cr_expect_eq(rec.restore.index, rows[i].index);
        cr_expect_eq(rec.restore.term, 2u);
        cr_expect_eq(rec.restore.conf.voter_count, 2u);
        cr_expect_eq(rec.restore.conf.voters[0], 3u);
        cr_expect_eq(rec.entry_count, 0u);
        raft_log_recovered_deinit(&rec);

        cr_assert_eq(reopen(g, rows[i].index, &rec), OK, "%s: %s", rows[i].name, rec.report);
        cr_expect_not(rec.restore_pending, "%s", rows[i].name);
        cr_expect_eq(rec.snapshot.index, rows[i].index);
        cr_expect_eq(rec.before_index, rows[i].index);
        cr_expect_eq(rec.before_term, 2u);
        cr_assert_eq(rec.entry_count, 1u, "%s: nothing of the old tail comes back", rows[i].name);
        cr_expect_eq(rec.entries[0].term, 2u);
        raft_log_recovered_deinit(&rec);
        rig_free(g);
    }
}

/* The same record at an entry that is there marks a place to read from, and no more. */
Test(raft_log, a_local_snapshot_record_keeps_the_tail)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_recovered rec;

    g->commit = 7;
    append(g, 10, 100);
    snapshot_at(g, 7);
    cr_assert_eq(reopen(g, 5, &rec), OK, "%s", rec.report);
    cr_expect_not(rec.restore_pending);
    cr_expect_eq(rec.entry_count, 5u);
    raft_log_recovered_deinit(&rec);
    rig_free(g);
}

/* --- entries at or below the applied index --- */

Test(raft_log, gives_back_as_much_of_what_was_applied_as_is_wanted)
{
    static const struct {
        const char *name;
        uint64_t entries, bytes, before;
    } rows[] = {
        {"none", 0, 1000000, 40},     {"no bytes", 1000, 0, 40}, {"three", 3, 1000000, 37},
        {"by bytes", 1000, 1050, 30}, {"all", 1000, 1000000, 0}, {"as many as there are", 40, 1000000, 0},
        {"all but one", 39, 4000, 1},
    };
    struct rig *g = rig_with_log(1);

    for (int i = 0; i < 5; i++)
        append(g, 10, 100);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct raft_log_recovered rec;

        g->options.keep_entries = rows[i].entries;
        g->options.keep_bytes = rows[i].bytes;
        cr_assert_eq(reopen(g, 40, &rec), OK, "%s", rec.report);
        cr_expect_eq(rec.before_index, rows[i].before, "%s: %lu", rows[i].name, rec.before_index);
        cr_expect_eq(rec.before_term, rows[i].before == 0 ? 0u : 1u, "%s", rows[i].name);
        cr_assert_eq(rec.entry_count, 50 - rows[i].before, "%s", rows[i].name);
        for (size_t k = 0; k < rec.entry_count; k++) {
            cr_expect_eq(rec.entries[k].index, rows[i].before + 1 + k);
            cr_expect(bytes_eq(rec.entries[k].data, bytes_of(g->data, 100)));
        }
        raft_log_recovered_deinit(&rec);
    }
    rig_free(g);
}

/* Ten megabytes of log, one kept: what is read meanwhile is bounded, too. */
/* Over all segments; gives the last entry's index, and how often one replaced another. */
static err_t walk(struct rig *g, uint64_t *last, size_t *replaced, char report[512])
{
    struct raft_log_walk *w;
    struct raft_log_item i;
    uint64_t member, cluster, done, total;
    err_t err;

    *last = *replaced = 0;
    cr_assert_eq(raft_log_walk_new(g->disk, "wal", &w), OK);
    while ((err = raft_log_walk_next(w, &i)) == OK) {
        if (i.kind != LOG_ITEM_ENTRY)
            continue;
        *replaced += i.entry.index <= *last;
        *last = i.entry.index;
        cr_expect_eq(memcmp(i.entry.data.data, g->data, i.entry.data.len), 0);
    }
    raft_log_walk_ids(w, &member, &cluster);
    raft_log_walk_progress(w, &done, &total);
    cr_expect(done <= total);
    if (err == ERR_NOT_FOUND)
        cr_expect(member == 7 && cluster == 9);
    snprintf(report, 512, "%s", raft_log_walk_report(w));
    raft_log_walk_free(w);
    return err;
}

Test(raft_log, a_walk_sees_all_that_was_written_and_names_the_place_of_damage)
{
    struct rig *g = rig_with_log(1);
    uint64_t last;
    size_t replaced;
    char report[512], *path;

    for (int i = 0; i < 20; i++)
        append(g, 3, 500);
    cr_assert_eq(append_at(g, g->last - 4, 2, 100, true), OK);
    cr_expect_eq(walk(g, &last, &replaced, report), ERR_NOT_FOUND, "%s", report);
    cr_expect_eq(last, g->last);
    cr_expect_eq(replaced, 1);
    path = segment_path(g, 1);
    disk_memory_flip(g->disk, path, 8 * 1000);
    cr_expect_eq(walk(g, &last, &replaced, report), ERR_CORRUPT);
    cr_expect(strncmp(report, path, strlen(path)) == 0 && strstr(report, ", offset ") != NULL, "%s", report);
    mem_free(path);
    rig_free(g);
}

Test(raft_log, what_is_kept_of_a_long_log_is_bounded)
{
    struct rig *g = rig_with_log(1);
    struct raft_log_recovered rec;

    g->options.segment_bytes = 1 << 20;
    g->options.keep_entries = 1000000;
    g->options.keep_bytes = 1 << 20;
    for (int i = 0; i < 200; i++)
        append(g, 10, 5000);
    cr_assert_eq(reopen(g, 1990, &rec), OK, "%s", rec.report);
    cr_expect_eq(rec.before_index, 1990u - (1 << 20) / 5000);
    cr_expect_eq(rec.entry_count, 2000 - rec.before_index);
    cr_expect_leq(rec.storage.len, 2u * ((1 << 20) + 65536) + 10 * 5000);
    raft_log_recovered_deinit(&rec);
    rig_free(g);
}

/* --- the crash machine: random writes, random trouble, compared with a model --- */

enum { MODEL_MAX = 4096 };

struct model {
    /* What each index holds after each write that may have survived: a small tag stands for term
     * and data. */
    uint32_t *logs[512]; /* by write number - base_number; [0] is durable */
    uint64_t last[512], commit[512];
    uint64_t restore
        /* the log begins behind a received snapshot of this index; 0: it does not. The tag there is
         * its term */
        [512];
    size_t count;
    uint64_t base_number;
    uint64_t applied; /* as a state machine that syncs now and then would know it */
};

static size_t tag_bytes(uint32_t tag)
{
    return tag % 5 == 0 ? 4096 + tag % 1500 : tag % 700;
}

static void fill_tag(uint8_t *out, uint32_t tag)
{
    for (size_t i = 0; i < tag_bytes(tag); i++)
        out[i] = (uint8_t)((tag >> (i % 4 * 8)) ^ i);
}

/* Tags only grow, so terms along a log do, too. */
static uint64_t term_of_tag(uint32_t tag)
{
    return 1 + tag / 64;
}

static bool matches(const struct model *m, size_t k, const struct raft_log_recovered *rec)
{
    uint8_t want[DATA_MAX];

    if (rec->last_index != m->last[k] || rec->state.commit != m->commit[k])
        return false;
    if (rec->restore_pending != (m->restore[k] > m->applied))
        return false;
    if (rec->restore_pending)
        return rec->restore.index == m->restore[k] && rec->entry_count == 0 &&
               rec->restore.term == term_of_tag(m->logs[k][m->restore[k]]);
    if (rec->before_index > m->applied || rec->before_index < m->restore[k])
        return false;
    if (rec->before_term != (rec->before_index == 0 ? 0 : term_of_tag(m->logs[k][rec->before_index])) &&
        (rec->before_term != 0 || rec->before_index != m->applied))
        return false;
    for (size_t i = 0; i < rec->entry_count; i++) {
        uint32_t tag = m->logs[k][rec->entries[i].index];

        fill_tag(want, tag);
        if (rec->entries[i].index != rec->before_index + 1 + i || rec->entries[i].term != term_of_tag(tag) ||
            !bytes_eq(rec->entries[i].data, bytes_of(want, tag_bytes(tag))))
            return false;
    }
    return true;
}

static void check_kept(const struct rig *g, const struct model *m, const struct raft_log_recovered *rec)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < rec->entry_count; i++)
        if (rec->entries[i].index <= m->applied)
            bytes += rec->entries[i].data.len;
    cr_assert_leq(bytes, g->options.keep_bytes);
    cr_assert_geq(rec->before_index + g->options.keep_entries, m->applied);
    cr_assert_eq(rec->entry_count, rec->last_index - rec->before_index);
}

static void model_forget(struct model *m, size_t keep)
{
    for (size_t i = 0; i < m->count; i++)
        if (i != keep)
            mem_free(m->logs[i]);
    m->logs[0] = m->logs[keep];
    m->last[0] = m->last[keep];
    m->commit[0] = m->commit[keep];
    m->restore[0] = m->restore[keep];
    m->base_number += keep;
    m->count = 1;
}

struct machine {
    struct rig *g;
    struct model m;
    struct prng prng;
    uint32_t next_tag;
    uint64_t snapshot;
    unsigned crashes, restarts, lost, cuts, full, failed_syncs, spares, trims, restores, pending, kept;
};

static uint64_t pick(struct machine *x, uint64_t bound)
{
    return prng_below(&x->prng, bound);
}

/* Reopens after a crash or a restart and finds out which write it is at. */
static void machine_reopen(struct machine *x, uint64_t seed)
{
    struct raft_log_recovered rec;
    size_t k;
    bool sync_fails = disk_memory_faults(x->g->disk)->fail_sync;
    err_t err = reopen(x->g, x->m.applied, &rec);

    disk_memory_faults(x->g->disk)->shortage = OK;
    if (err_passes(err))
        err = reopen(x->g, x->m.applied, &rec);
    if (err == ERR_IO && sync_fails) {
        if (pick(x, 2) == 0)
            disk_memory_crash(x->g->disk);
        err = reopen(x->g, x->m.applied, &rec);
    }
    cr_assert_eq(err, OK, "seed %lu: %s: %s", seed, err_text(err), rec.report);
    k = (size_t)(rec.next_write_number - 1 - x->m.base_number);
    cr_assert_lt(k, x->m.count, "seed %lu: write %lu was lost or never made", seed, rec.next_write_number - 1);
    cr_assert(matches(&x->m, k, &rec), "seed %lu: not the log as of write %lu", seed, rec.next_write_number - 1);
    if (!rec.restore_pending)
        check_kept(x->g, &x->m, &rec);
    x->kept += rec.before_index < x->m.applied && !rec.restore_pending;
    if (k + 1 < x->m.count)
        x->lost++;
    model_forget(&x->m, k);
    x->g->number = x->m.base_number;
    raft_log_recovered_deinit(&rec);
    if (rec.restore_pending) { /* the tables are swapped in, and all is as usual */
        x->pending++;
        x->m.applied = rec.restore.index;
        machine_reopen(x, seed);
    }
}

/* A received snapshot: of a newer term, above the commit, beyond the end of the log or inside its
 * tail. */
static err_t machine_restore(struct machine *x, uint32_t *log, struct raft_log_write *w, uint64_t *last)
{
    struct model *m = &x->m;
    struct raft_log_snapshot snapshot = {.conf = {.voters = {7, 8}, .voter_count = 2}};

    x->next_tag += 64;
    snapshot.index = m->commit[m->count - 1] + 1 + pick(x, 10);
    snapshot.term = term_of_tag(x->next_tag);
    log[snapshot.index] = x->next_tag;
    *last = snapshot.index;
    w->snapshot = &snapshot;
    w->restore = true;
    w->entry_count = 0;
    w->state = (struct raft_hard_state){snapshot.term, 7, snapshot.index};
    w->sync = true;
    return raft_log_append(x->g->log, w);
}

static void machine_append(struct machine *x, uint64_t seed)
{
    static uint8_t data[16][DATA_MAX];
    struct model *m = &x->m;
    size_t top = m->count - 1, count = (size_t)pick(x, 6);
    uint64_t last = m->last[top], commit = m->commit[top], from = last + 1, restore = m->restore[top];
    struct raft_log_entry entries[16];
    struct raft_log_snapshot snapshot = {.conf = {.voters = {7}, .voter_count = 1}};
    bool sync = m->count > 400 || pick(x, 10) < 7;
    uint32_t *log = mem_realloc_array(NULL, MODEL_MAX, sizeof *log);
    struct raft_log_write w = {.entries = entries, .number = x->g->number + 1, .sync = sync};
    err_t err;

    memcpy(log, m->logs[top], MODEL_MAX * sizeof *log);
    if (pick(x, 25) == 0) {
        err = machine_restore(x, log, &w, &last);
        commit = restore = last;
        snapshot.index = last;
        sync = true;
        goto written;
    }
    if (count > 0 && last > commit && pick(x, 5) == 0)
        from = commit + 1 + pick(x, last - commit);
    for (size_t i = 0; i < count; i++) {
        log[from + i] = x->next_tag++;
        fill_tag(data[i], log[from + i]);
        entries[i] = (struct raft_log_entry){
            .term = term_of_tag(log[from + i]), .index = from + i, .data = {data[i], tag_bytes(log[from + i])}};
    }
    if (count > 0)
        last = from + count - 1;
    if (m->last[0] > commit && pick(x, 2) == 0) /* commit only what is durable */
        commit += pick(x, (m->last[0] < last ? m->last[0] : commit) - commit + 1);
    w.entry_count = count;
    w.state = (struct raft_hard_state){term_of_tag(x->next_tag), 7, commit};
    if (m->applied > x->snapshot && pick(x, 8) == 0) {
        snapshot.index = m->applied;
        snapshot.term = term_of_tag(log[m->applied]);
        w.snapshot = &snapshot;
    }
    err = raft_log_append(x->g->log, &w);
written:
    if (err_passes(err)) {
        x->full++;
        mem_free(log);
        return;
    }
    m->logs[m->count] = log;
    m->last[m->count] = last;
    m->restore[m->count] = restore;
    m->commit[m->count++] = commit;
    x->g->number++;
    if (err == OK && w.snapshot != NULL)
        x->snapshot = snapshot.index;
    if (err == OK && sync)
        model_forget(m, m->count - 1);
    if (err == OK && m->restore[m->count - 1] > m->applied) {
        x->restores++;
        if (pick(x, 2) == 0)
            machine_reopen(x, seed); /* which swaps the tables in */
        else
            m->applied = m->restore[0];
    }
    if (err == OK && sync && m->commit[0] > m->applied && pick(x, 3) == 0)
        m->applied += pick(x, m->commit[0] - m->applied + 1);
    if (err != OK) {
        cr_assert_eq(err, ERR_IO, "seed %lu: %s", seed, err_text(err));
        x->failed_syncs++;
        if (pick(x, 2) == 0)
            disk_memory_crash(x->g->disk);
        machine_reopen(x, seed);
    }
}

static void machine_step(struct machine *x, uint64_t seed)
{
    struct disk_memory_faults *faults = disk_memory_faults(x->g->disk);
    bool more = false;
    err_t err;

    switch (pick(x, 30)) {
    case 0:
        x->crashes++;
        disk_memory_crash(x->g->disk);
        machine_reopen(x, seed);
        break;
    case 1:
        x->restarts++;
        machine_reopen(x, seed);
        break;
    case 2:
        faults->fail_sync = pick(x, 3) == 0;
        break;
    case 3:
        faults->capacity_bytes = pick(x, 4) != 0 ? 0 : 10000 + pick(x, 60000);
        break;
    case 9:
        faults->shortage = pick(x, 2) == 0 ? OK : ERR_TOO_MANY_FILES;
        break;
    case 4:
    case 5:
    case 6:
    case 7:
        err = raft_log_prepare(x->g->log, 1 + (size_t)pick(x, 5000), &more);
        x->spares += err == OK && !more;
        break;
    case 8:
        if (raft_log_trim(x->g->log, pick(x, x->m.applied + 1)) == OK)
            x->trims++;
        else {
            disk_memory_crash(x->g->disk);
            machine_reopen(x, seed);
        }
        break;
    default:
        machine_append(x, seed);
    }
}

static void machine_run(uint64_t seed, struct machine *sum)
{
    struct machine x = {.g = rig_with_log(seed), .next_tag = 1};

    if (seed % 2 == 0) {
        x.g->options.keep_entries = seed % 50;
        x.g->options.keep_bytes = seed * 977 % 60000;
    }
    x.g->options.halvings = seed % 3;
    prng_init(&x.prng, seed);
    x.m.logs[0] = mem_zalloc(MODEL_MAX * sizeof(uint32_t));
    x.m.count = 1;
    for (int i = 0; i < 300 && x.m.last[x.m.count - 1] < MODEL_MAX - 20; i++)
        machine_step(&x, seed);
    disk_memory_crash(x.g->disk);
    machine_reopen(&x, seed);
    machine_reopen(&x, seed); /* and what it made of it is stable */
    mem_free(x.m.logs[0]);
    rig_free(x.g);
    sum->crashes += x.crashes;
    sum->restarts += x.restarts;
    sum->lost += x.lost;
    sum->full += x.full;
    sum->failed_syncs += x.failed_syncs;
    sum->spares += x.spares;
    sum->trims += x.trims;
    sum->restores += x.restores;
    sum->pending += x.pending;
    sum->kept += x.kept;
}

/* ORLOP_SEEDS=n runs more, ORLOP_SEED=s one. */
Test(raft_log, keeps_every_synced_write_and_no_half_of_another_through_crashes)
{
    const char *one = getenv("ORLOP_SEED"), *many = getenv("ORLOP_SEEDS");
    uint64_t from = one != NULL ? strtoull(one, NULL, 10) : 1;
    uint64_t count = one != NULL ? 1 : many != NULL ? strtoull(many, NULL, 10) : 60;
    struct machine sum = {0};

    for (uint64_t seed = from; seed < from + count; seed++)
        machine_run(seed, &sum);
    fprintf(stderr,
            "%lu seeds: %u crashes, %u restarts, %u times writes were lost, %u times full, %u failed syncs, "
            "%u spares, %u trims, %u restores (%u found at start), %u times entries kept\n",
            count, sum.crashes, sum.restarts, sum.lost, sum.full, sum.failed_syncs, sum.spares, sum.trims, sum.restores,
            sum.pending, sum.kept);
    if (one == NULL) { /* the machine met what it is for */
        cr_expect_gt(sum.lost, 0u);
        cr_expect_gt(sum.full, 0u);
        cr_expect_gt(sum.failed_syncs, 0u);
        cr_expect_gt(sum.spares, 0u);
        cr_expect_gt(sum.trims, 0u);
        cr_expect_gt(sum.restores, 0u);
        cr_expect_gt(sum.pending, 0u);
        cr_expect_gt(sum.kept, 0u);
    }
}
