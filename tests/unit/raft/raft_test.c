#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/raft_story.h"

TestSuite(raft, .fini = leak_check);

/* --- stories --- */

Test(raft, a_sole_voter_leads_at_once_and_commits_by_its_own_sync)
{
    struct story *s = begin((struct raft_options){.conf = alone});
    struct raft_status st;

    timeout(s);
    expect_append(s, 1, 1, 1, 1);
    cr_expect(s->ready.hard_state_changed);
    cr_expect_eq(s->ready.hard_state.term, 1u);
    cr_expect_eq(s->ready.hard_state.vote, 7u);
    cr_expect_eq(s->ready.deadline_ms, UINT64_MAX);
    cr_assert_eq(propose(s, 2, RAFT_ENTRY_NORMAL), OK);
    expect_append(s, 2, 2, 3, 3);
    persisted(s, 1);
    cr_assert_eq(propose(s, 1, RAFT_ENTRY_NORMAL), OK);
    expect_append(s, 3, 4, 4, 4);
    cr_expect_eq(s->ready.hard_state.commit, 1u);
    persisted(s, 3);
    cr_expect_eq(s->ready.write_number, 0u, "a commit alone is not written");
    cr_expect_eq(s->ready.apply.count, 0u, "the log stage applied them already");
    applied(s, 4);
    expect_trace(s, "start at term 0, log 0..0, commit 0, applied 0\n"
                    "campaign as the only voter -> leader at term 1, no-op 1\n"
                    "write 1: 1 entries to 1, commits itself\n"
                    "propose 2 -> 2..3\n"
                    "write 2: 2 entries to 3, commits itself\n"
                    "persisted write 1 -> log 1, commit 1\n"
                    "propose 1 -> 4..4\n"
                    "write 3: 1 entries to 4, commits itself\n"
                    "persisted write 3 -> log 4, commit 4\n"
                    "applied 4\n");
    raft_status(s->raft, &st);
    cr_expect_eq(st.role, RAFT_LEADER);
    cr_expect_eq(st.leader, 7u);
    cr_expect_eq(st.commit, 4u);
    cr_expect_eq(st.applied, 4u);
    cr_expect_eq(st.persisted, 4u);
    cr_expect_eq(raft_term_at(s->raft, 4), 1u);
    cr_expect_eq(raft_term_at(s->raft, 3), 0u, "dropped from memory");
    cr_expect_eq(raft_term_at(s->raft, 5), 0u);
    end(s);
}

Test(raft, after_a_restart_the_old_tail_is_applied_once_and_in_order)
{
    static const uint64_t terms[] = {2, 2, 3, 3, 3, 3};
    struct story *s = begin((struct raft_options){.conf = alone,
                                                  .hard_state = {3, 7, 12},
                                                  .snapshot_index = 10,
                                                  .snapshot_term = 2,
                                                  .applied_index = 11,
                                                  .entries = entries_of(11, 6, terms)});

    timeout(s);
    expect_apply(s, 12, 12); /* committed before */
    expect_append(s, 1, 17, 17, 0);
    cr_expect_eq(s->ready.hard_state.term, 4u);
    cr_assert_eq(propose(s, 2, RAFT_ENTRY_NORMAL), OK);
    cr_expect_eq(s->ready.write_number, 0u, "waits for the no-op, which commits the old tail");
    applied(s, 12);
    persisted(s, 0); /* no write of this run is durable: the old tail alone commits nothing */
    cr_expect_eq(s->ready.apply.count, 0u);
    persisted(s, 1);
    expect_apply(s, 13, 17);
    expect_append(s, 2, 18, 19, 19);
    persisted(s, 2);
    applied(s, 19);
    expect_trace(s, "start at term 3, log 10..16, commit 12, applied 11\n"
                    "campaign as the only voter -> leader at term 4, no-op 17\n"
                    "apply 12..12\n"
                    "write 1: 1 entries to 17\n"
                    "propose 2 -> 18..19\n"
                    "applied 12\n"
                    "persisted write 0 -> log 16, commit 12\n"
                    "persisted write 1 -> log 17, commit 17\n"
                    "apply 13..17\n"
                    "write 2: 2 entries to 19, commits itself\n"
                    "persisted write 2 -> log 19, commit 19\n"
                    "applied 19\n");
    end(s);
}

Test(raft, a_new_cluster_applies_its_own_addition_before_it_campaigns)
{
    static const uint64_t terms[] = {1};
    struct raft_entries first = entries_of(1, 1, terms);
    struct story *s;

    first.items[0].type = RAFT_ENTRY_CONF_CHANGE;
    s = begin((struct raft_options){.hard_state = {1, 0, 1}, .entries = first});
    timeout(s);
    expect_apply(s, 1, 1);
    cr_expect_eq(s->ready.write_number, 0u);
    cr_expect_eq(propose(s, 1, RAFT_ENTRY_NORMAL), ERR_STOPPED);
    cr_expect_eq(step(s, (struct raft_event){.type = RAFT_READ, .read_id = 1}), ERR_STOPPED);
    cr_assert_eq(configure(s, alone), OK);
    applied(s, 1);
    expect_append(s, 1, 2, 2, 2);
    expect_trace(s, "start at term 1, log 0..1, commit 1, applied 0\n"
                    "apply 1..1\n"
                    "propose: not the leader -> refuse\n"
                    "read 1: not the leader -> refuse\n"
                    "configure -> voter 7\n"
                    "campaign: a change of the configuration is not applied -> wait\n"
                    "applied 1\n"
                    "campaign as the only voter -> leader at term 2, no-op 2\n"
                    "write 1: 1 entries to 2, commits itself\n");
    end(s);
}

Test(raft, reads_wait_for_the_first_commit_of_the_term)
{
    struct story *s = begin((struct raft_options){
        .conf = alone, .hard_state = {1, 7, 5}, .snapshot_index = 5, .snapshot_term = 1, .applied_index = 5});

    timeout(s);
    for (uint64_t id = 1; id <= 3; id++) {
        cr_assert_eq(step(s, (struct raft_event){.type = RAFT_READ, .read_id = id}), OK);
        cr_expect_eq(s->ready.read_count, 0u);
    }
    persisted(s, 1);
    cr_assert_eq(s->ready.read_count, 3u);
    for (uint64_t id = 1; id <= 3; id++) {
        cr_expect_eq(s->ready.reads[id - 1].id, id);
        cr_expect_eq(s->ready.reads[id - 1].index, 6u);
    }
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_READ, .read_id = 4}), OK);
    cr_assert_eq(s->ready.read_count, 1u);
    cr_expect_eq(s->ready.reads[0].id, 4u);
    timeout(s);
    cr_expect_eq(s->ready.read_count, 0u, "each once");
    end(s);
}

static const struct {
    const char *name;
    struct raft_conf conf;
    err_t want;
} confs[] = {
    {"alone", {.voters = {7}, .voter_count = 1}, OK},
    {"a second voter", {.voters = {7, 8}, .voter_count = 2}, OK},
    {"a learner", {.voters = {7}, .learners = {8}, .voter_count = 1, .learner_count = 1}, OK},
    {"nobody votes", {.learners = {8}, .learner_count = 1}, ERR_CONFIG},
    {"an id twice", {.voters = {7, 7}, .voter_count = 2}, ERR_CONFIG},
    {"not in order", {.voters = {8, 7}, .voter_count = 2}, ERR_CONFIG},
    {"voter and learner", {.voters = {7, 8}, .learners = {8}, .voter_count = 2, .learner_count = 1}, ERR_CONFIG},
    {"nobody's id", {.voters = {0, 7}, .voter_count = 2}, ERR_CONFIG},
    {"a reserved id", {.voters = {7, UINT64_MAX - 1}, .voter_count = 2}, ERR_CONFIG},
    {"more than fit", {.voters = {7}, .voter_count = RAFT_VOTERS_MAX + 1}, ERR_CONFIG},
    {"more learners than fit", {.voters = {7}, .voter_count = 1, .learner_count = RAFT_LEARNERS_MAX + 1}, ERR_CONFIG},
};

Test(raft, a_configuration_that_cannot_be_is_refused_without_effect)
{
    for (size_t i = 0; i < ARRAY_LEN(confs); i++) {
        struct story *s = begin((struct raft_options){.conf = alone});
        struct raft_options o = {.id = 7, .conf = confs[i].conf};
        struct raft *r = NULL;
        err_t want = confs[i].conf.voter_count == 0 && confs[i].conf.learner_count == 0 ? OK : confs[i].want;

        timeout(s);
        cr_expect_eq(configure(s, confs[i].conf), confs[i].want, "%s", confs[i].name);
        cr_assert_eq(propose(s, 1, RAFT_ENTRY_CONF_CHANGE), OK);
        if (confs[i].want != OK) {
            expect_append(s, 2, 2, 2, 2); /* still alone */
            cr_expect_eq(s->ready.append.items[0].type, RAFT_ENTRY_CONF_CHANGE);
        }
        end(s);
        if (confs[i].want == ERR_CONFIG && confs[i].conf.voter_count == 0)
            continue; /* at open nobody may vote yet */
        cr_expect_eq(raft_open(&o, &r), want, "%s", confs[i].name);
        raft_close(r);
    }
}

static const struct {
    const char *name;
    struct raft_hard_state state;
    uint64_t snapshot_index, snapshot_term, applied, first;
    uint64_t terms[3];
    err_t want;
} recoveries[] = {
    {"whole", {3, 7, 12}, 10, 2, 11, 11, {2, 2, 3}, OK},
    {"commit at the end", {3, 7, 13}, 10, 2, 11, 11, {2, 2, 3}, OK},
    {"commit lags behind what is applied", {3, 7, 10}, 10, 2, 12, 11, {2, 2, 3}, OK},
    {"commit beyond the log", {3, 7, 14}, 10, 2, 11, 11, {2, 2, 3}, ERR_CORRUPT},
    {"applied beyond the log", {3, 7, 12}, 10, 2, 14, 11, {2, 2, 3}, ERR_CORRUPT},
    {"applied below the snapshot", {3, 7, 12}, 10, 2, 9, 11, {2, 2, 3}, ERR_CORRUPT},
    {"a gap", {3, 7, 12}, 10, 2, 11, 12, {2, 2, 3}, ERR_CORRUPT},
    {"terms decrease", {3, 7, 12}, 10, 2, 11, 11, {2, 3, 2}, ERR_CORRUPT},
    {"a term below the snapshot's", {3, 7, 12}, 10, 2, 11, 11, {1, 2, 2}, ERR_CORRUPT},
    {"a term above the current", {2, 7, 12}, 10, 2, 11, 11, {2, 2, 3}, ERR_CORRUPT},
};

Test(raft, recovered_parts_must_fit_together)
{
    for (size_t i = 0; i < ARRAY_LEN(recoveries); i++) {
        struct story *s = mem_zalloc(sizeof *s);
        struct raft_options o = {.conf = alone,
                                 .hard_state = recoveries[i].state,
                                 .snapshot_index = recoveries[i].snapshot_index,
                                 .snapshot_term = recoveries[i].snapshot_term,
                                 .applied_index = recoveries[i].applied,
                                 .entries = entries_of(recoveries[i].first, 3, recoveries[i].terms)};

        cr_expect_eq(open_with(s, &o), recoveries[i].want, "%s", recoveries[i].name);
        raft_entries_deinit(&o.entries); /* still ours after an error */
        end(s);
    }
}

/* --- the random driver: a log and an apply stage that answer late, merged, and lose power --- */

enum { WRITES_MAX = 64 };

struct outside {
    struct story s;
    struct prng prng;
    struct {
        struct raft_entries append;
        uint64_t number, commits;
        struct raft_hard_state state;
    } queue[WRITES_MAX]; /* handed to the log, not synced */
    size_t queue_count;
    uint64_t synced_number; /* told by the disk, maybe not yet to raft */
    uint64_t told_number, told_applied;
    struct raft_entries disk;     /* what a restart would read: [0] is index 1 */
    struct raft_hard_state state; /* ditto */
    uint64_t applied, acked;
    uint64_t proposed, read_id, reads_open;
    unsigned restarts;
};

static void apply_one(struct outside *o, uint64_t index)
{
    cr_assert_eq(index, o->applied + 1, "in order, each once");
    cr_assert_leq(index, o->disk.count, "nothing is applied that is not durable");
    o->applied = index;
}

/* The write at the head of the queue is on the disk now. */
static void sync_one(struct outside *o)
{
    struct raft_entries *a = &o->queue[0].append;

    for (size_t i = 0; i < a->count; i++) {
        cr_assert_eq(a->items[i].index, o->disk.count + 1);
        o->disk.items = mem_realloc_array(o->disk.items, o->disk.count + 1, sizeof *o->disk.items);
        o->disk.items[o->disk.count] = a->items[i];
        raft_block_ref(a->items[i].block);
        o->disk.count++;
    }
    o->state = o->queue[0].state;
    o->synced_number = o->queue[0].number;
    if (o->queue[0].commits > 0) {
        cr_assert_eq(o->queue[0].commits, o->disk.count);
        while (o->applied < o->queue[0].commits)
            apply_one(o, o->applied + 1);
    }
    raft_entries_deinit(a);
    memmove(o->queue, o->queue + 1, --o->queue_count * sizeof o->queue[0]);
}

static void take_ready(struct outside *o)
{
    struct raft_ready *r = &o->s.ready;

    for (size_t i = 0; i < r->apply.count; i++)
        apply_one(o, r->apply.items[i].index);
    cr_assert_leq(r->read_count, o->reads_open);
    for (size_t i = 0; i < r->read_count; i++)
        cr_assert_leq(r->reads[i].index, o->disk.count);
    o->reads_open -= r->read_count;
    if (r->write_number > 0) {
        cr_assert_lt(o->queue_count, WRITES_MAX);
        o->queue[o->queue_count].append = r->append;
        o->queue[o->queue_count].number = r->write_number;
        o->queue[o->queue_count].commits = r->commit_on_persist;
        o->queue[o->queue_count++].state = r->hard_state;
        r->append = (struct raft_entries){0};
    }
    drop_ready(&o->s);
}

static void restart(struct outside *o)
{
    struct raft_options options = {.conf = alone};
    struct raft_entries copy = {0};

    while (o->queue_count > 0)
        raft_entries_deinit(&o->queue[--o->queue_count].append);
    raft_close(o->s.raft);
    if (o->applied > 0)
        /* the state machine synced some time ago */
        o->applied -= prng_below(&o->prng, o->applied - o->acked + 1);
    o->acked = o->applied;
    copy.count = o->disk.count;
    copy.items = mem_realloc_array(NULL, copy.count, sizeof *copy.items);
    for (size_t i = 0; i < copy.count; i++) {
        copy.items[i] = o->disk.items[i];
        raft_block_ref(copy.items[i].block);
    }
    options.entries = copy;
    options.hard_state = o->state;
    options.applied_index = o->applied;
    cr_assert_eq(open_with(&o->s, &options), OK);
    o->synced_number = o->told_number = 0;
    o->told_applied = o->applied;
    o->reads_open = 0;
    o->restarts++;
    timeout(&o->s);
    take_ready(o);
}

static void act(struct outside *o)
{
    switch (prng_below(&o->prng, 12)) {
    case 0:
    case 1:
    case 2:
        if (o->queue_count < WRITES_MAX - 2) {
            cr_assert_eq(propose(&o->s, 1 + (size_t)prng_below(&o->prng, 5), RAFT_ENTRY_NORMAL), OK);
            take_ready(o);
        }
        break;
    case 3:
    case 4:
    case 5:
        if (o->queue_count > 0)
            sync_one(o);
        break;
    case 6:
    case 7: /* late, and for several at once */
        if (o->synced_number > o->told_number) {
            o->told_number = o->synced_number;
            persisted(&o->s, o->told_number);
            take_ready(o);
        }
        break;
    case 8:
    case 9: /* may overtake the persisted */
        if (o->applied > o->told_applied) {
            o->told_applied += 1 + prng_below(&o->prng, o->applied - o->told_applied);
            applied(&o->s, o->told_applied);
            take_ready(o);
        }
        break;
    case 10:
        cr_assert_eq(step(&o->s, (struct raft_event){.type = RAFT_READ, .read_id = ++o->read_id}), OK);
        o->reads_open++;
        take_ready(o);
        break;
    default:
        if (prng_below(&o->prng, 20) == 0)
            restart(o);
    }
}

/* Everything that was proposed before the last restart and synced gets applied once the outside
 * answers. */
static void settle(struct outside *o)
{
    while (o->queue_count > 0 || o->synced_number > o->told_number) {
        if (o->queue_count > 0)
            sync_one(o);
        o->told_number = o->synced_number;
        persisted(&o->s, o->told_number);
        take_ready(o);
    }
    cr_assert_eq(o->applied, o->disk.count);
    cr_assert_eq(o->reads_open, 0u);
    applied(&o->s, o->applied);
    cr_assert_eq(raft_term_at(o->s.raft, o->applied - 1), 0u, "all of it is dropped from memory");
}

Test(raft, every_entry_is_applied_once_and_in_order_whatever_the_outside_does)
{
    unsigned restarts = 0;

    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct outside *o = mem_zalloc(sizeof *o);

        prng_init(&o->prng, seed);
        restart(o);
        for (int i = 0; i < 400; i++) {
            act(o);
            buf_clear(&o->s.trace);
        }
        settle(o);
        restarts += o->restarts - 1;
        drop_ready(&o->s);
        raft_close(o->s.raft);
        raft_entries_deinit(&o->disk);
        buf_deinit(&o->s.trace);
        mem_free(o);
    }
    cr_expect_gt(restarts, 100u);
}
