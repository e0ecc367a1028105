#include "server/node/node.h"

#include <assert.h>
#include <stdalign.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "server/node/node_private.h"
#include "server/node/witness/node_witness.h"

const struct node_part *const node_parts[PART_COUNT] = {
#define PART_ROW(id, name) &node_##name##_part,
    NODE_PARTS(PART_ROW)
#undef PART_ROW
};

/* --- time, and the loop's turns --------------------------------------------------------------- */

void node_turn(struct node *n, uint64_t now_ms)
{
    n->now_ms = now_ms;
    for (size_t i = 0; n->turns[i] != NULL; i++)
        n->turns[i](n);
}

void node_timeout(struct node *n, uint64_t now_ms)
{
    n->now_ms = now_ms;
    if (n->life == LIFE_UNTRUSTED && n->raft_started) {
        node_step(n, &(struct raft_event){.type = RAFT_TICK, .now_ms = now_ms});
        n->raft_deadline_ms = now_ms + n->o.raft.heartbeat_ms;
    } else if (now_ms >= n->raft_deadline_ms) {
        node_step(n, &(struct raft_event){.type = RAFT_TIMEOUT, .now_ms = now_ms});
    }
    /* what is committed is applied, also by an untrusted one: it says who the others are */
    n->raft_started = true;
    TELL_PARTS(timeout, n);
}

uint64_t node_deadline_ms(const struct node *n)
{
    uint64_t at = life_has_raft(n->life) ? n->raft_deadline_ms : UINT64_MAX;

    for (size_t i = 0; n->deadlines[i] != NULL; i++) {
        uint64_t next = n->deadlines[i](n);
        at = next < at ? next : at;
    }
    return at;
}

bool node_idle(struct node *n, uint64_t now_ms)
{
    n->now_ms = now_ms;
    return node_watch_serve(n);
}

/* --- finished work ---------------------------------------------------------------------------- */

/* Order matters: the view before any event or answer of it; and raft, which may have more to
 * apply. */
static void take_run(struct node *n, struct applied_run *run)
{
    if (MUTANT(ANSWER_BEFORE_VIEW))
        node_requests_part.applied(n, run);
    kv_view_unref(n->view);
    n->view = run->view;
    run->view = NULL;
    if (run->cluster != NULL) {
        cluster_info_unref(n->cluster);
        n->cluster = cluster_info_ref(run->cluster);
    }
    node_tell_raft(n, run);
    n->stats.proposals_applied += run->entry_count;
    n->stats.puts += run->put_count;
    n->stats.put_bytes += run->put_bytes;
    n->stats.deletes += run->delete_count;
    n->stats.txns += run->txn_count;
    TELL_PARTS(applied, n, run);
}

/* The same state without the rows that a compaction removed. An idle member would otherwise pin them on disk. */
static void take_compacted_view(struct node *n, struct stage_work *w)
{
    struct kv_view *const old = n->view;

    if (kv_view_applied_index(w->compacted) != kv_view_applied_index(old))
        return;
    n->view = w->compacted;
    w->compacted = old;
}

static void take_results(struct node *n, struct stage_work *w)
{
    if (w->write_number != 0) {
        node_stall_written(n, w);
        node_written(n, w);
    }
    if (w->run != NULL)
        take_run(n, w->run);
    if (w->compacted != NULL)
        take_compacted_view(n, w);
    if (w->kind == STAGE_COMPACT)
        node_compact_done(n, w);
    if (w->kind == STAGE_CALL)
        w->called(w->call_ctx);
}

void node_done(struct node *n, uint64_t now_ms, struct stage_work *w)
{
    n->now_ms = now_ms;
    node_work_back(n, w);
    if (w->err != OK) {
        if (!node_tables_failed(n, w))
            node_fail(n, w->err, w->report);
    } else if (n->life < LIFE_FAILED) {
        if (w->restore)
            node_snapshot_restored(n);
        else
            take_results(n, w);
    }
    node_start_works(n);
    if (w->kind == STAGE_MAINTAIN || w->kind == STAGE_TRIM)
        node_upkeep_done(n, w);
    stage_work_free(w);
}

/* --- other members ---------------------------------------------------------------------------- */

static void stamp_forwarded(struct node *n, struct raft_entries *entries)
{
    bool done = MUTANT(FORWARDED_NOT_STAMPED);

    for (struct raft_entry *e = entries->items; e < entries->items + entries->count; e++) {
        node_date_grant(n, e->type, &e->data, &e->block);
        done = done || node_stamp(n, e->type, &e->data, &e->block);
    }
}

/* A sole voter has added every member itself. Any other sender has another log, with the same terms and indexes.
 * A member that has booted alone may have no configuration until it has replayed its WAL. */
static bool is_of_another_history(const struct node *n, uint64_t sender)
{
    const bool replays_alone = !n->o.untrusted && n->status.applied < n->o.raft.hard_state.commit;

    return (n->alone || replays_alone) && cluster_info_member(n->cluster, sender) == NULL;
}

void node_receive(struct node *n, uint64_t now_ms, struct raft_message *m)
{
    n->now_ms = now_ms;
    if (is_of_another_history(n, m->from) && !MUTANT(STRANGER_FOLLOWED)) {
        raft_message_deinit(m);
        return;
    }
    if (m->type == RAFT_MSG_PROP || m->type == RAFT_MSG_TERM_PROP) {
        node_take_proposals(n, m);
        stamp_forwarded(n, &m->entries);
    }
    if (n->life != LIFE_UNTRUSTED)
        node_step(n, &(struct raft_event){.type = RAFT_RECEIVE, .now_ms = now_ms, .message = m});
    node_stamp_settle(n);
    raft_message_deinit(m);
}

uint64_t node_next_ask(struct node *n)
{
    return ++n->last_ask_id;
}

bool node_may_be_replaced(const struct node *n)
{
    return n->o.may_be_replaced != NULL && n->o.may_be_replaced(n->o.ctx);
}

bool node_trust(struct node *n)
{
    if ((n->o.may_be_copy != NULL && n->o.may_be_copy(n->o.ctx)) || node_may_be_replaced(n))
        return false;
    node_set_life(n, LIFE_STARTING);
    return true;
}

void node_unreachable(struct node *n, uint64_t now_ms, uint64_t peer)
{
    n->now_ms = now_ms;
    node_step(n, &(struct raft_event){.type = RAFT_UNREACHABLE, .now_ms = now_ms, .peer = peer});
}

/* Other leaders renew leases for a whole election timeout without asking, so they keep that time. */
void node_peer_applied(struct node *n, uint64_t now_ms, struct log_position applied)
{
    n->now_ms = now_ms;
    if (n->raft_started)
        node_step(n, &(struct raft_event){.type = RAFT_PEER_APPLIED, .now_ms = now_ms, .position = applied});
}

void node_peer_down(struct node *n, uint64_t now_ms, uint64_t peer)
{
    n->now_ms = now_ms;
    if (peer != n->status.leader || node_member_announces(n, peer, CAPABILITY_FAILOVER))
        node_step(n, &(struct raft_event){.type = RAFT_PEER_DOWN, .now_ms = now_ms, .peer = peer});
}

void node_witnessed(struct node *n, uint64_t now_ms, const struct witness_result *result, const char *error)
{
    n->now_ms = now_ms;
    node_witness_done(n, result, error);
}

/* --- life ------------------------------------------------------------------------------------- */

void node_set_life(struct node *n, enum node_life next)
{
    n->life = life_after(n->life, next);
}

void node_end(struct node *n, struct node_end end)
{
    if (n->life >= LIFE_FAILED)
        return;
    if (end.kind == NODE_DAMAGED)
        node_set_life(n, LIFE_DAMAGED);
    else if (end.kind != NODE_RESTORED && end.kind != NODE_REMOVED)
        node_set_life(n, LIFE_FAILED);
    n->o.ended(n->o.ctx, &end);
}

void node_fail(struct node *n, err_t cause, const char *report)
{
    node_end(n, (struct node_end){NODE_FAILED, cause, report});
}

static size_t aligned(size_t bytes)
{
    return (bytes + alignof(max_align_t) - 1) / alignof(max_align_t) * alignof(max_align_t);
}

struct node *node_alloc(void)
{
    size_t at = aligned(sizeof(struct node)), bytes = at, turns = 0, deadlines = 0;
    struct node *n;

    for (size_t i = 0; i < PART_COUNT; i++)
        bytes += aligned(node_parts[i]->bytes);
    n = mem_zalloc(bytes);
    for (size_t i = 0; i < PART_COUNT; i++) {
        n->parts[i] = (char *)n + at;
        at += aligned(node_parts[i]->bytes);
        if (node_parts[i]->turn != NULL)
            n->turns[turns++] = node_parts[i]->turn;
        if (node_parts[i]->deadline_ms != NULL)
            n->deadlines[deadlines++] = node_parts[i]->deadline_ms;
    }
    return n;
}

err_t node_new(const struct node_options *o, struct applied_run *first, struct node **out)
{
    struct node *n = node_alloc();
    err_t err;

    n->o = *o;
    n->o.raft.uses_witness = o->call_witness != NULL;
    err = raft_open(&n->o.raft, &n->raft);
    if (err != OK) {
        mem_free(n);
        return err;
    }
    n->life = o->untrusted ? LIFE_UNTRUSTED : LIFE_STARTING;
    n->now_ms = n->leader_lost_ms = o->now_ms;
    node_times_init(n);
    node_set_conf(n, &o->raft.conf);
    id_source_init(&n->ids, o->member_id, MUTANT(IDS_BEGIN_ANEW) ? 1 : o->seed);
    raft_status(n->raft, &n->status);
    n->view = first->view;
    n->cluster = first->cluster;
    first->view = NULL;
    first->cluster = NULL;
    TELL_PARTS(init, n, first);
    applied_run_free(first);
    *out = n;
    return OK;
}

void node_stop(struct node *n)
{
    node_set_life(n, LIFE_STOPPED);
    TELL_PARTS(stop, n);
}

void node_free(struct node *n)
{
    if (n == NULL)
        return;
    node_stop(n);
    TELL_PARTS(deinit, n);
    kv_view_unref(n->view);
    cluster_info_unref(n->cluster);
    raft_close(n->raft);
    mem_free(n);
}

/* What is remembered of raft is what it says. */
static void check_raft(const struct node *n)
{
    struct raft_status now;

    raft_check(n->raft);
    raft_status(n->raft, &now);
    assert(now.role == n->status.role && now.term == n->status.term && now.leader == n->status.leader);
    assert(now.commit == n->status.commit && now.applied == n->status.applied);
}

void node_check(const struct node *n)
{
    check_raft(n);
    assert(n->alone == (n->conf.voter_count == 1 && n->conf.voters[0] == n->o.member_id));
    assert((n->leader_lost_ms == 0) == (n->status.leader != 0));
    assert(kv_view_applied_index(n->view) <= n->status.commit || node_sync_due(n));
    if (n->o.repairing)
        assert(n->life != LIFE_READY);
    TELL_PARTS(check, n);
}
