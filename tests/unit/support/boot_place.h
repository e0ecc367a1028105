/* A place for the data of one member, and how it is booted there. */
#ifndef ORLOP_TESTS_BOOT_PLACE_H
#define ORLOP_TESTS_BOOT_PLACE_H

#include <criterion/criterion.h>
#include <stdio.h>

#include "server/node/boot.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/lib/fake/memory_backend.h"

static const char *const url_1[] = {"http://127.0.0.1:23801"}, *const url_2[] = {"http://127.0.0.1:23802"},
                         *const url_3[] = {"http://127.0.0.1:23803"};
static const struct initial_member three[] = {{"m1", url_1, 1}, {"m2", url_2, 1}, {"m3", url_3, 1}};

static const uint64_t id_1 = 0xf7875276d5273a18, id_2 = 0x40b1daa36080f4f0, id_3 = 0xaf92976edcf7c038,
                      cluster_of_1 = 0xdcb73ccb4154c224, cluster_of_2 = 0xd944486be663d8d7,
                      cluster_of_3 = 0x200f01cae6db7146;

static inline struct initial_cluster cluster_of(size_t count)
{
    return (struct initial_cluster){three, count, "tok-1", NULL};
}

struct place {
    struct disk *disk;
    struct kv_place tables;
    struct booted b;
    const struct recovery *recovery; /* of a forced boot */
    uint64_t unix_ms;
    uint64_t (*now_ns)(void); /* NULL: syncs take no time */
    char report[512];
};

static inline err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t size,
                                struct kv_backend **out)
{
    struct place *p = ctx;
    char dir[64];

    snprintf(dir, sizeof dir, "member/%s", name);
    return memory_backend_open(p->disk, dir, 1, read_only, report, size, out);
}

static inline void place_init(struct place *p)
{
    static const char *const dirs[] = {"member", "member/snap", "member/kv", "member/wal"};

    *p = (struct place){.disk = disk_memory_new(1)};
    p->tables = (struct kv_place){p->disk, "member", open_tables, p};
    for (size_t i = 0; i < ARRAY_LEN(dirs); i++)
        cr_assert_eq(p->disk->ops->mkdir(p->disk, dirs[i]), OK);
}

static inline void place_deinit(struct place *p)
{
    boot_close(&p->b, false);
    disk_destroy(p->disk);
}

struct how {
    size_t initial_count;
    const char *name;
    const struct existing_cluster *join;
    bool force;
};

static inline err_t boot(struct place *p, struct how how)
{
    static const char *const relaxed[] = {"/relaxed/"};
    struct initial_cluster initial = cluster_of(how.initial_count);
    struct boot_options o = {.disk = p->disk,
                             .place = &p->tables,
                             .wal_dir = "member/wal",
                             .snap_dir = "member/snap",
                             .segment_bytes = 1 << 20,
                             .peers_path = "member/peers",
                             .name = how.name,
                             .initial = &initial,
                             .join = how.join,
                             .force_new_cluster = how.force,
                             .recovery = p->recovery,
                             .unix_ms = p->unix_ms,
                             .now_ns = p->now_ns,
                             .raft = {.heartbeat_ms = 100, .election_ms = 1000, .pre_vote = true},
                             .quota_bytes = INT64_MAX,
                             .max_learners = 1,
                             .limits = {.snapshot_count = 100,
                                        .trim_bytes = 2 << 20,
                                        .catchup_entries = 100,
                                        .flush_entries = 100,
                                        .relaxed = {relaxed, 1}}};

    boot_close(&p->b, true);
    return boot_open(&o, p->report, sizeof p->report, &p->b);
}

/* What was booted is what raft can start from. */
static inline void expect_raft_opens(struct place *p)
{
    struct raft *raft;

    cr_assert_eq(raft_open(&p->b.raft, &raft), OK);
    p->b.raft.entries = (struct raft_entries){0};
    raft_close(raft);
}

#endif
