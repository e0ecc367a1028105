/* --force-new-cluster: what is left of a member becomes a cluster of its own, at the first try, with all that it was ever told. */
#include "base/mem.h"
#include "base/revision_raise.h"
#include "base/version.h"
#include "server/apply/conf_change.h"
#include "server/node/catch_up.h"
#include "server/node/health/node_survivor.h"
#include "storage/kv/kv_origin.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/unit/support/boot_place.h"
#include "tests/unit/support/leak_check.h"

TestSuite(forced_cluster, .fini = leak_check);

static struct raft_log *open_log(struct place *p, struct raft_log_recovered *rec)
{
    struct raft_log_options o = {.disk = p->disk, .dir = "member/wal", .segment_bytes = 1 << 20};
    struct raft_log *log;

    boot_close(&p->b, true);
    cr_assert_eq(raft_log_open(&o, 0, rec, &log), OK, "%s", rec->report);
    return log;
}

/* One write behind what is there. */
static void append(struct place *p, const struct raft_log_entry *entries, size_t count, struct raft_hard_state state)
{
    struct raft_log_recovered rec = {0};
    struct raft_log *log = open_log(p, &rec);
    struct raft_log_write w = {
        .entries = entries, .entry_count = count, .state = state, .number = rec.next_write_number, .sync = true};

    cr_assert_eq(raft_log_append(log, &w), OK);
    raft_log_close(log);
    raft_log_recovered_deinit(&rec);
}

static struct bytes change(struct buf *out, Raftpb__ConfChange__Type type, uint64_t id, const char *context)
{
    Raftpb__ConfChange c = RAFTPB__CONF_CHANGE__INIT;

    c.type = type;
    c.node_id = id;
    c.context = pb_binary(bytes_of((const uint8_t *)context, strlen(context)));
    conf_change_encode(&c, out);
    return buf_bytes(out);
}

static struct bytes learner_7(struct buf *out)
{
    return change(out, RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE, 7,
                  "{\"id\":7,\"peerURLs\":[\"http://z:1\"],\"isLearner\":true}");
}

/* This member, alone, a voter, with `index` applied; the log says the same, and so does every
 * further start. */
static void expect_alone(struct place *p, uint64_t id, uint64_t index)
{
    struct raft_log_recovered rec = {0};
    struct raft_log *log;

    for (int start = 0; start < 3; start++) {
        cr_expect_eq(p->b.first->applied_index, index);
        cr_expect_eq(p->b.raft.hard_state.commit, index);
        cr_expect(p->b.first->conf.voter_count == 1 && p->b.first->conf.learner_count == 0);
        cr_expect_eq(p->b.first->conf.voters[0], id);
        cr_expect_eq(p->b.first->cluster->member_count, 1);
        cr_expect(!p->b.untrusted);
        cr_expect_eq(p->b.raft.entries.count, 0, "what is applied is kept for followers only");
        expect_raft_opens(p);
        cr_assert_eq(boot(p, (struct how){3, "m2", NULL, start == 0}), OK, "start %d: %s", start, p->report);
    }
    log = open_log(p, &rec);
    cr_expect_eq(rec.last_index, index);
    raft_log_close(log);
    raft_log_recovered_deinit(&rec);
}

/* As a running member does it: the tables have an entry of which the log does not say that it is
 * committed. */
static void apply_all(struct place *p)
{
    struct stage_work *w = mem_zalloc(sizeof *w);
    struct list items, done;

    list_init(&items);
    list_init(&done);
    w->kind = STAGE_RAFT;
    w->apply = p->b.raft.entries;
    p->b.raft.entries = (struct raft_entries){0};
    list_add_tail(&items, &w->link);
    cr_expect(!stage_run(p->b.stage, &items, &done));
    cr_assert_eq(w->err, OK, "%s", w->report);
    stage_work_free(w);
}

Test(forced_cluster, leaves_this_member_alone_with_all_of_its_log)
{
    struct raft_log_entry tail[] = {
        {.term = 4, .index = 4},
        {.term = 4, .index = 5, .type = RAFT_ENTRY_CONF_CHANGE},
        {.term = 4, .index = 6}, /* perhaps committed, and acknowledged by any member */
        {.term = 4, .index = 7},
    };
    struct buf data = {0};
    struct place p;

    tail[1].data = learner_7(&data);
    place_init(&p);
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, false}), OK, "%s", p.report);
    append(&p, tail, ARRAY_LEN(tail), (struct raft_hard_state){4, id_1, 5});
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, true}), OK, "%s", p.report);
    cr_expect_str_eq(p.b.first->cluster->members[0].name, "m2");
    cr_expect(cluster_info_was_removed(p.b.first->cluster, id_1));
    cr_expect(cluster_info_was_removed(p.b.first->cluster, id_3));
    cr_expect(cluster_info_was_removed(p.b.first->cluster, 7));
    cr_expect_eq(p.b.raft.hard_state.term, 4);
    expect_alone(&p, id_2, 10); /* two voters and a learner went */
    buf_deinit(&data);
    place_deinit(&p);
}

Test(forced_cluster, goes_on_behind_what_was_applied_although_the_log_lags)
{
    const struct raft_log_entry tail[] = {{.term = 2, .index = 4}, {.term = 2, .index = 5}};
    struct place p;

    place_init(&p);
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, false}), OK, "%s", p.report);
    append(&p, tail, ARRAY_LEN(tail), (struct raft_hard_state){2, id_2, 3});
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, false}), OK, "%s", p.report);
    apply_all(&p);
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, true}), OK, "%s", p.report);
    expect_alone(&p, id_2, 7);
    place_deinit(&p);
}

/* The tables lose what was applied; the log has it. */
Test(forced_cluster, a_power_loss_right_after_it_takes_nothing_back)
{
    const struct raft_log_entry tail[] = {{.term = 2, .index = 4}, {.term = 2, .index = 5}};
    struct place p;

    place_init(&p);
    cr_assert_eq(p.disk->ops->sync_dir(p.disk, "."), OK);
    cr_assert_eq(p.disk->ops->sync_dir(p.disk, "member"), OK);
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, false}), OK, "%s", p.report);
    append(&p, tail, ARRAY_LEN(tail), (struct raft_hard_state){2, id_2, 3});
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, true}), OK, "%s", p.report);
    boot_close(&p.b, false);
    disk_memory_crash(p.disk);
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, false}), OK, "%s", p.report);
    cr_expect_eq(p.b.raft.hard_state.commit, 7u);
    apply_all(&p);
    cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, false}), OK, "%s", p.report);
    expect_alone(&p, id_2, 7);
    place_deinit(&p);
}

Test(forced_cluster, a_second_member_that_was_added_and_never_came_is_forgotten)
{
    struct raft_log_entry added = {.term = 2, .index = 2, .type = RAFT_ENTRY_CONF_CHANGE};
    struct buf data = {0};
    struct place p;

    added.data = change(&data, RAFTPB__CONF_CHANGE__TYPE__ADD_NODE, 7, "{\"id\":7,\"peerURLs\":[\"http://z:1\"]}");
    place_init(&p);
    cr_assert_eq(boot(&p, (struct how){1, "m1", NULL, false}), OK, "%s", p.report);
    append(&p, &added, 1, (struct raft_hard_state){2, id_1, 1});
    cr_assert_eq(boot(&p, (struct how){1, "m1", NULL, false}), OK, "%s", p.report);
    apply_all(&p);
    cr_assert_eq(boot(&p, (struct how){1, "m1", NULL, true}), OK, "%s", p.report);
    cr_expect(cluster_info_was_removed(p.b.first->cluster, 7));
    expect_alone(&p, id_1, 3);
    buf_deinit(&data);
    place_deinit(&p);
}

Test(forced_cluster, a_removal_of_this_member_counts_only_when_it_is_known_to_be_committed)
{
    struct raft_log_entry tail[] = {
        {.term = 2, .index = 4}, {.term = 2, .index = 5, .type = RAFT_ENTRY_CONF_CHANGE}, {.term = 2, .index = 6}};
    struct buf data = {0};

    tail[1].data = change(&data, RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE, id_2, "");
    for (uint64_t commit = 4; commit <= 5; commit++) {
        struct place p;

        place_init(&p);
        cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, false}), OK, "%s", p.report);
        append(&p, tail, ARRAY_LEN(tail), (struct raft_hard_state){2, id_1, commit});
        cr_assert_eq(boot(&p, (struct how){3, "m2", NULL, true}), commit == 4 ? OK : ERR_CONFIG, "%s", p.report);
        if (commit == 4)
            expect_alone(&p, id_2, 6);
        else
            cr_expect_not_null(strstr(p.report, "it was removed"), "%s", p.report);
        place_deinit(&p);
    }
    buf_deinit(&data);
}

/* Of a member that joins one other. */
static void join(struct place *p)
{
    Etcdserverpb__Member m[2], *both[] = {&m[0], &m[1]};
    const struct existing_cluster there = {.cluster_id = 99, .members = both, .count = 2};

    for (size_t i = 0; i < 2; i++) {
        etcdserverpb__member__init(&m[i]);
        m[i].id = 5 + i;
        m[i].peerurls = (char **)(uintptr_t)(i == 0 ? url_1 : url_2);
        m[i].n_peerurls = 1;
    }
    cr_assert_eq(boot(p, (struct how){2, "m2", &there, false}), OK, "%s", p->report);
}

Test(forced_cluster, a_learner_votes_from_then_on)
{
    struct raft_log_entry tail[] = {{.term = 1, .index = 1, .type = RAFT_ENTRY_CONF_CHANGE},
                                    {.term = 2, .index = 2, .type = RAFT_ENTRY_CONF_CHANGE}};
    struct buf voter = {0}, learner = {0};
    struct place p;

    tail[0].data = change(&voter, RAFTPB__CONF_CHANGE__TYPE__ADD_NODE, 5, "{\"id\":5,\"peerURLs\":[\"http://x:1\"]}");
    tail[1].data = change(&learner, RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE, 6,
                          "{\"id\":6,\"peerURLs\":[\"http://y:1\"],\"isLearner\":true}");
    place_init(&p);
    join(&p);
    append(&p, tail, ARRAY_LEN(tail), (struct raft_hard_state){2, 5, 1});
    cr_assert_eq(boot(&p, (struct how){2, "m2", NULL, true}), OK, "%s", p.report);
    expect_alone(&p, 6, 4);
    buf_deinit(&voter);
    buf_deinit(&learner);
    place_deinit(&p);
}

Test(forced_cluster, is_refused_for_a_member_that_is_none)
{
    struct place p;

    place_init(&p);
    join(&p);
    cr_expect_eq(boot(&p, (struct how){2, "m2", NULL, true}), ERR_CONFIG);
    cr_expect_not_null(strstr(p.report, "never received the member list"), "%s", p.report);
    place_deinit(&p);
}

/* --- recoveries --- */

struct backup {
    const struct raft_log_entry *entries;
    size_t count;
};

/* One entry at a time, so that a batch ends at every place. */
static err_t fetch(void *ctx, uint64_t last, const struct entry_sink *sink, char *report, size_t size)
{
    const struct backup *b = ctx;
    err_t err = OK;

    (void)report, (void)size;
    for (size_t i = 0; i < b->count && err == OK; i++)
        if (b->entries[i].index >= last)
            err = sink->take(sink->ctx, &b->entries[i], 1);
    return err;
}

/* Of a member whose WAL has entries 4 to 7 of term 2, committed up to 4. */
static err_t recover(struct place *p, uint64_t last_index, struct backup b)
{
    const struct raft_log_entry tail[] = {
        {.term = 2, .index = 4}, {.term = 2, .index = 5}, {.term = 2, .index = 6}, {.term = 2, .index = 7}};
    const struct recovery r = {2, last_index, fetch, .ctx = &b};

    place_init(p);
    cr_assert_eq(boot(p, (struct how){3, "m2", NULL, false}), OK, "%s", p->report);
    append(p, tail, ARRAY_LEN(tail), (struct raft_hard_state){2, id_2, 4});
    p->recovery = &r;
    const err_t err = boot(p, (struct how){3, "m2", NULL, true});
    p->recovery = NULL;
    return err;
}

static void expect_recovered(struct place *p, uint64_t last_kept, uint64_t term)
{
    cr_expect_eq(raft_log_term(stage_log(p->b.stage), last_kept), term);
    cr_expect_eq(p->b.raft.hard_state.term, term);
    expect_alone(p, id_2, last_kept + 3); /* two removals and the bump */
    cr_assert_eq(boot(p, (struct how){3, "m2", NULL, false}), OK, "%s", p->report);
    cr_expect_eq(kv_view_revision(p->b.first->view), 1 + REVISION_BUMP_OF_RESTORE);
    cr_expect_eq(kv_view_compact_rev(p->b.first->view), 1 + REVISION_BUMP_OF_RESTORE);
    place_deinit(p);
}

static void expect_refused(struct place *p, const char *reason)
{
    cr_expect_not_null(strstr(p->report, reason), "%s", p->report);
    cr_assert_eq(boot(p, (struct how){3, "m2", NULL, false}), OK, "%s", p->report);
    cr_expect_eq(p->b.raft.snapshot_index + p->b.raft.entries.count, 7, "its WAL is as before");
    place_deinit(p);
}

Test(forced_cluster, a_recovery_keeps_its_own_entries_beyond_those_of_the_backup)
{
    const struct raft_log_entry backup[] = {{.term = 2, .index = 4}, {.term = 2, .index = 5}};
    struct place p;

    cr_assert_eq(recover(&p, 7, (struct backup){backup, ARRAY_LEN(backup)}), OK, "%s", p.report);
    expect_recovered(&p, 7, 2);
}

Test(forced_cluster, a_recovery_replaces_uncommitted_entries_by_those_of_the_backup)
{
    const struct raft_log_entry backup[] = {{.term = 2, .index = 5}, {.term = 3, .index = 6}};
    struct place p;

    cr_assert_eq(recover(&p, 7, (struct backup){backup, ARRAY_LEN(backup)}), OK, "%s", p.report);
    expect_recovered(&p, 6, 3);
}

Test(forced_cluster, a_recovery_that_cannot_follow_its_plan_leaves_the_member_in_its_cluster)
{
    const struct raft_log_entry gap = {.term = 3, .index = 9}, foreign = {.term = 3, .index = 4};
    struct raft_log_entry removal = {.term = 3, .index = 5, .type = RAFT_ENTRY_CONF_CHANGE};
    struct buf data = {0};
    struct place p;

    removal.data = change(&data, RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE, id_2, "");
    cr_expect_neq(recover(&p, 6, (struct backup){0}), OK);
    expect_refused(&p, "has changed since the plan");
    cr_expect_neq(recover(&p, 7, (struct backup){&gap, 1}), OK);
    expect_refused(&p, "lacks log entry 5");
    cr_expect_neq(recover(&p, 7, (struct backup){&foreign, 1}), OK);
    expect_refused(&p, "another history");
    cr_expect_neq(recover(&p, 7, (struct backup){&removal, 1}), OK);
    expect_refused(&p, "was removed");
    buf_deinit(&data);
}

/* --- the raise at a boot of the machine --- */

static err_t fail_next_sync(void *disk, uint64_t last, const struct entry_sink *sink, char *report, size_t size)
{
    (void)last, (void)sink, (void)report, (void)size;
    disk_memory_faults(disk)->fail_sync = true;
    return OK;
}

/* Then the power fails: with `is_cut`, before the raise is synced. Returns the revision that is left. */
static int64_t raise_at_boot(struct place *p, bool is_cut)
{
    struct arena arena = {0};
    const struct log_end end = booted_survivor(&p->b, &arena).end;
    const struct recovery r = {
        end.term, end.index, is_cut ? fail_next_sync : NULL, p->disk, .is_automatic = true, .is_for_boot = true};

    arena_deinit(&arena);
    p->recovery = &r;
    cr_assert_eq(boot(p, (struct how){1, "m1", NULL, true}), is_cut ? ERR_IO : OK, "%s", p->report);
    p->recovery = NULL;
    boot_close(&p->b, false);
    disk_memory_crash(p->disk);
    cr_assert_eq(boot(p, (struct how){1, "m1", NULL, true}), OK, "%s", p->report);
    return kv_view_revision(p->b.first->view);
}

Test(forced_cluster, a_hundred_boots_with_power_cuts_follow_the_clock_and_are_no_recovery)
{
    struct kv_origin origin;
    struct place p;
    int64_t revision = 1;

    place_init(&p);
    p.unix_ms = UINT64_C(1000) * ORLOP_RELEASE_UNIX_S;
    cr_assert_eq(boot(&p, (struct how){1, "m1", NULL, false}), OK, "%s", p.report);
    cr_assert_eq(boot(&p, (struct how){1, "m1", NULL, true}), OK, "%s", p.report);
    for (uint64_t i = 0; i < 100; i++) {
        const int64_t left = i % 3 == 0 ? raise_at_boot(&p, true) : revision;

        cr_assert_geq(left, revision);
        revision = raise_at_boot(&p, false);
        cr_assert_gt(revision, left);
        cr_assert_geq(revision, (int64_t)p.unix_ms * 10);
        cr_assert_leq(revision, (int64_t)p.unix_ms * 10 + 2 * REVISION_BUMP_OF_BOOT);
        cr_assert_eq(kv_view_compact_rev(p.b.first->view), revision);
        p.unix_ms += (1 + i) * 24 * 3600 * 1000;
    }
    cr_assert_eq(kv_origin_get(p.b.first->view, &origin), OK);
    cr_expect(origin.kind == KV_ORIGIN_NONE && !p.b.first->cluster->recovered);
    place_deinit(&p);
}
