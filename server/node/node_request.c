/* Proposals, and the requests that wait for their results.
 *
 * Proposals are queued here until the end of the loop iteration, and for as long as no leader is reachable. Waiting
 * requests are indexed by ID. They share one timeout, except membership changes, which have a longer one. A proposal
 * whose request has ended is never submitted.
 *
 * Raft takes a membership change only when the one before it is applied. Until then the leader keeps it queued, also
 * one from another member, and the proposals behind it wait too.
 *
 * Terms in the log never decrease. So a proposal that only the leader of term T can append is lost
 * for good if it has no result when an entry of a later term is applied. Then it is resubmitted.
 *
 * An entry names its author as of the proposal. If the auth state has changed since, the entry is refused and changes
 * nothing, so it can be submitted again with the author as of now. */
#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/utf8.h"
#include "server/apply/conf_change.h"
#include "server/node/node_pacer.h"
#include "server/node/node_private.h"

enum {
    TAKEN_MAX = 1000, /* the queue's limit for forwarded proposals: a leader transfer is short */
    /* Unapplied entries may take this multiple of the budget, awaited or not: each of seven members may use up its
     * own. */
    BACKLOG_FACTOR = 8,
    SENT_BYTES_MAX = 60 << 20, /* members reject a message above 64 MiB, and would be cut off permanently */
    CHANGE_TIMEOUTS = 4,       /* a membership change takes two fsyncs, and may wait for another change */
    RESERVE_BYTES_MAX = 1024,  /* of a proposal that passes a full backlog */
};

struct queued {           /* one for each proposal */
    uint64_t until_ms;    /* for one without a request */
    uint64_t request_id;  /* 0: forwarded by another member, or not awaited */
    uint64_t leader_term; /* dropped unless this member leads in that term; 0: may be forwarded */
};

struct requests {
    struct u64_map by_id;   /* struct node_request */
    struct list by_arrival; /* those of them with a timeout, oldest first */
    struct list changes;    /* likewise, membership changes */
    struct list patient;    /* those that wait for a late result */
    size_t bytes;           /* charged for them */
    struct raft_proposal *proposals;
    struct queued *queued;
    size_t proposal_count, proposal_cap, proposal_bytes;
    uint64_t applied_term;
    uint64_t gathers_until_ms; /* as the pacer has asked */
    struct log_limit dropped_log;
};

static struct requests *requests_of(const struct node *n)
{
    return n->parts[PART_REQUESTS];
}

static struct node_request *request_of(struct list *link)
{
    return LIST_ENTRY(link, struct node_request, link);
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    list_init(&requests_of(n)->by_arrival);
    list_init(&requests_of(n)->changes);
    list_init(&requests_of(n)->patient);
}

size_t node_request_count(const struct node *n)
{
    return requests_of(n)->by_id.count;
}

/* --- waiting requests ------------------------------------------------------------------------- */

static uint64_t deadline_for(const struct node *n, enum raft_entry_type type)
{
    return node_request_deadline_ms(n) +
           (type == RAFT_ENTRY_NORMAL ? 0 : (CHANGE_TIMEOUTS - 1) * n->o.request_timeout_ms);
}

static void await(struct node *n, struct node_request *r, uint64_t id, size_t bytes, enum raft_entry_type type)
{
    struct requests *q = requests_of(n);

    r->id = id;
    r->charged = bytes + sizeof *r;
    r->held_reply = (struct buf){0};
    memset(&r->submitted, 0, sizeof r->submitted);
    memset(&r->quota, 0, sizeof r->quota);
    r->arrived_ms = n->now_ms;
    r->timeout_ms = MUTANT(CONF_NEVER_TIMES_OUT) && type != RAFT_ENTRY_NORMAL ? UINT64_MAX : deadline_for(n, type);
    q->bytes += r->charged;
    u64_map_set(&q->by_id, id, r);
    list_add_tail(type == RAFT_ENTRY_NORMAL ? &q->by_arrival : &q->changes, &r->link);
}

static void unlink_request(struct node *n, struct node_request *r)
{
    struct requests *q = requests_of(n);

    node_proofs_note_wait(n, r->arrived_ms);
    u64_map_remove(&q->by_id, r->id);
    list_remove(&r->link);
    q->bytes -= MUTANT(CHARGED_FOR_EVER) ? 0 : r->charged;
    r->charged = 0;
    node_quota_forget(n, r);
    raft_block_unref(r->submitted.entry);
    memset(&r->submitted, 0, sizeof r->submitted);
}

static void answer(struct node *n, struct node_request *r, enum status status, struct bytes reply)
{
    unlink_request(n, r);
    node_request_note(n, r, status != STATUS_TIMEOUT && status != STATUS_STOPPED);
    r->done(r, status, reply);
}

/* No member could read an entry with another name, which a token signed elsewhere may hold. */
static bool has_valid_author(const struct node_request *r)
{
    return utf8_is_valid(r->by.name);
}

static bool may_renew_author(const struct node_request *r, enum status status)
{
    return (status == STATUS_AUTH_USER_EMPTY || status == STATUS_AUTH_OLD_REVISION) && r->identify != NULL &&
           r->submitted.entry != NULL;
}

static void renew_author(struct node *n, struct node_request *r, enum status refusal)
{
    const uint64_t refused_revision = r->by.revision;
    const enum status status = r->identify(r);
    struct raft_block *const refused = r->submitted.entry;

    if (status != STATUS_OK || r->by.revision == refused_revision || !has_valid_author(r)) {
        answer(n, r, status != STATUS_OK ? status : refusal, (struct bytes){0});
        return;
    }
    r->submitted.entry = request_encode_again(&(struct request_header){r->id, r->by, r->by_quota},
                                              bytes_of(refused->data, refused->len));
    raft_block_unref(refused);
    r->submitted.term = 0;
    node_request_submit(n, r);
}

static void complete(struct node *n, const struct applied_run *run)
{
    for (size_t i = 0; i < run->result_count; i++) {
        const struct applied_result *result = &run->results[i];
        struct node_request *r = u64_map_get(&requests_of(n)->by_id, result->request_id);
        struct bytes reply;
        if (r == NULL)
            continue; /* timed out, or from before a restart */
        reply = bytes_of(run->replies.data + result->reply_at, result->reply_len);
        if (r->op == REQUEST_OP_COMPACTION && node_compact_holds(n, run, result)) {
            unlink_request(n, r);
            node_request_note(n, r, true);
            node_compact_wait(n, r, result, reply);
            continue;
        }
        if (may_renew_author(r, result->status))
            renew_author(n, r, result->status);
        else
            answer(n, r, result->status, reply);
    }
}

void node_await_late(struct node *n, struct node_request *r)
{
    r->charged = 0;
    r->held_reply = (struct buf){0};
    u64_map_set(&requests_of(n)->by_id, r->id, r);
    list_add_tail(&requests_of(n)->patient, &r->link);
}

void node_forget(struct node *n, struct node_request *r)
{
    if (u64_map_get(&requests_of(n)->by_id, r->id) == r)
        unlink_request(n, r);
    else
        list_remove(&r->link); /* waits for a compaction */
    buf_deinit(&r->held_reply);
}

bool node_abandon(struct node *n, struct node_request *r)
{
    if (r->submitted.term == 0) {
        node_forget(n, r);
        return false;
    }
    if (!MUTANT(ABANDONED_RESUBMITTED)) {
        raft_block_unref(r->submitted.entry);
        r->submitted.entry = NULL;
    }
    return true;
}

/* As in etcd, the error depends on what is known about the leader: docs/etcd/errors.md 2. etcd's client retries a write
 * after STATUS_DEADLINE, so that is only for a proposal that Raft never took, and that timeout() has dropped. */
static enum status timeout_status(const struct node *n, const struct node_request *r)
{
    uint64_t elections_ms = 2 * (uint64_t)n->o.raft.election_ms;
    uint64_t leader = n->status.leader;

    if (leader == 0)
        return r->submitted.leader == 0 && n->leader_lost_ms <= r->arrived_ms ? STATUS_DEADLINE : STATUS_TIMEOUT;
    if (r->arrived_ms < n->leader_since_ms && r->arrived_ms + elections_ms > n->leader_since_ms)
        return STATUS_TIMEOUT_LEADER_LOST;
    if (leader == n->o.member_id ? !n->alone && n->status.confirmed_ms < r->arrived_ms
                                 : node_connected_ms(n, leader) == 0)
        return STATUS_TIMEOUT_CONNECTION;
    return STATUS_TIMEOUT;
}

static void time_out_requests(struct node *n, struct list *waiting)
{
    while (!list_empty(waiting)) {
        struct node_request *r = request_of(waiting->next);
        if (node_postponed_ms(n, r->timeout_ms) > n->now_ms)
            return;
        n->stats.proposals_failed++;
        answer(n, r, timeout_status(n, r), (struct bytes){0});
    }
}

static bool is_gathering(const struct node *n)
{
    const struct requests *q = requests_of(n);

    return n->now_ms < q->gathers_until_ms && q->proposal_count > 0 &&
           (q->proposal_count < PACER_GATHERED_PER_MS * pacer_gather_ms(node_pacer(n)) || MUTANT(REVOCATION_OVERTAKEN));
}

static uint64_t first_timeout_ms(const struct list *waiting)
{
    return list_empty(waiting) ? UINT64_MAX : request_of(waiting->next)->timeout_ms;
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct requests *q = requests_of(n);

    if (is_gathering(n))
        return q->gathers_until_ms;
    return node_postponed_ms(n, min_u64(first_timeout_ms(&q->by_arrival), first_timeout_ms(&q->changes)));
}

static void stop(struct node *n)
{
    struct requests *q = requests_of(n);
    struct list *const lists[] = {&q->by_arrival, &q->changes, &q->patient};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        while (!list_empty(lists[i]))
            answer(n, request_of(lists[i]->next), STATUS_STOPPED, (struct bytes){0});
}

/* --- admission -------------------------------------------------------------------------------- */

/* A request releases its budget when it is canceled or times out, but its entry remains. */
static bool has_backlog(const struct node *const n)
{
    const size_t in_log = n->status.role == RAFT_LEADER ? n->status.pending_bytes : 0;

    return requests_of(n)->proposal_bytes + in_log > BACKLOG_FACTOR * n->o.inflight_bytes_max;
}

static enum status admit(struct node *n, size_t bytes, int64_t cost, bool reserve)
{
    enum status status;

    if (!life_takes_requests(n->life))
        return STATUS_STOPPED;
    if (bytes > n->o.request_bytes_max || (bytes > SENT_BYTES_MAX && n->cluster->member_count > 1))
        return STATUS_REQUEST_TOO_LARGE;
    if (!reserve && bytes > n->o.inflight_bytes_max) /* unlike an overload, this does not pass */
        return STATUS_WRITE_TOO_LARGE;
    if (has_backlog(n) && (!reserve || bytes > RESERVE_BYTES_MAX))
        return STATUS_TOO_MANY_REQUESTS;
    if (reserve)
        return STATUS_OK;
    status = node_disk_verdict(n, (struct disk_write){cost != 0, bytes, requests_of(n)->bytes}).status;
    if (status != STATUS_OK)
        return status;
    if (node_is_stalled(n))
        return node_stall_status(n);
    if (requests_of(n)->bytes + bytes > n->o.inflight_bytes_max)
        return STATUS_TOO_MANY_REQUESTS;
    return node_quota_admit(n, cost);
}

static void enqueue(struct node *n, enum raft_entry_type type, struct bytes data, struct raft_block *block,
                    uint64_t request_id, uint64_t leader_term)
{
    struct requests *q = requests_of(n);

    if (q->proposal_count == q->proposal_cap) {
        q->proposal_cap = q->proposal_cap == 0 ? 64 : 2 * q->proposal_cap;
        q->proposals = mem_realloc_array(q->proposals, q->proposal_cap, sizeof *q->proposals);
        q->queued = mem_realloc_array(q->queued, q->proposal_cap, sizeof *q->queued);
    }
    node_alarms_see_proposal(n, data);
    node_put_ttl_see_proposal(n, type, data);
    q->queued[q->proposal_count] = (struct queued){
        .until_ms = request_id == 0 ? deadline_for(n, type) : 0, .request_id = request_id, .leader_term = leader_term};
    q->proposals[q->proposal_count++] = (struct raft_proposal){type, data, block};
    q->proposal_bytes += data.len;
    node_pacer_note_proposal(n);
}

static bool has_conf_change(const struct raft_entries *entries)
{
    for (size_t i = 0; i < entries->count; i++)
        if (entries->items[i].type != RAFT_ENTRY_NORMAL)
            return true;
    return false;
}

/* During a leader transfer Raft would drop a follower's proposal, and its client would wait in vain. So the proposal is
 * queued here, and goes to the next leader. With a full backlog it is dropped, as the network might do. A proposal that
 * is bound to this term is kept only in case the transfer is aborted, because its member resubmits it to the next
 * leader. A membership change is always queued, and so is everything before a restored cluster's rise. */
void node_take_proposals(struct node *n, struct raft_message *m)
{
    struct requests *q = requests_of(n);
    const uint64_t leader_term = m->type == RAFT_MSG_TERM_PROP ? m->term : 0;

    if (has_backlog(n))
        log_warn_limited(n->o.logger, &q->dropped_log, n->now_ms,
                         "dropped writes from another member because too many wait to be applied; they will time out",
                         F_ID("remote-peer-id", m->from),
                         F_STR("remedy", "give all members the same --memory-budget, and check their disks"));
    if (has_backlog(n) || (m->type == RAFT_MSG_TERM_PROP && m->term == 0))
        raft_entries_deinit(&m->entries);
    for (size_t i = 0; i < m->entries.count; i++)
        node_alarms_see_proposal(n, m->entries.items[i].data);
    if (!life_takes_requests(n->life) || (n->status.transferee == 0 && !node_rise_holds_proposals(n) &&
                                          !(n->status.role == RAFT_LEADER && has_conf_change(&m->entries))))
        return;
    for (size_t i = 0; i < m->entries.count && q->proposal_count < TAKEN_MAX; i++) {
        const struct raft_entry *e = &m->entries.items[i];
        if (e->block != NULL)
            enqueue(n, e->type, e->data, raft_block_ref(e->block), 0, leader_term);
    }
    raft_entries_deinit(&m->entries);
}

enum status node_propose_conf(struct node *n, struct node_request *r, Raftpb__ConfChange *change)
{
    struct buf data = {0};
    struct raft_block *block;
    enum status s;

    change->id = id_source_next(&n->ids);
    conf_change_encode(change, &data);
    s = admit(n, data.len, 0, true);
    if (s == STATUS_OK) {
        await(n, r, change->id, data.len, RAFT_ENTRY_CONF_CHANGE);
        block = raft_block_new(data.len);
        memcpy(block->data, data.data, data.len);
        enqueue(n, RAFT_ENTRY_CONF_CHANGE, bytes_of(block->data, block->len), block, change->id, 0);
    }
    buf_deinit(&data);
    return s;
}

static enum status admit_request(struct node *n, const struct node_request *r, enum request_kind kind, size_t bytes,
                                 int64_t cost, bool reserve)
{
    if (!has_valid_author(r))
        return STATUS_AUTH_DENIED;
    if (kind == REQUEST_LEASE_GRANT && node_leases_are_full(n))
        return STATUS_TOO_MANY_LEASES;
    return admit(n, bytes, cost, reserve);
}

void node_request_submit(struct node *n, struct node_request *r)
{
    struct raft_block *block = raft_block_ref(r->submitted.entry);

    enqueue(n, RAFT_ENTRY_NORMAL, bytes_of(block->data, block->len), block, r->id, 0);
}

/* Admits the request, which then waits for its result. The caller queues `*entry`. */
static enum status accept_request(struct node *n, struct node_request *r, enum request_kind kind, struct bytes body,
                                  int64_t cost, bool reserve, struct raft_block **entry)
{
    const struct request_header header = {id_source_next(&n->ids), r->by, r->by_quota};
    size_t bytes = request_bytes(&header, kind, body);
    const enum status s = admit_request(n, r, kind, bytes, cost, reserve);

    r->op = request_op_of(kind);
    r->started_ns = node_clock_ns(n);
    if (s != STATUS_OK) {
        node_request_note(n, r, false);
        return s;
    }
    await(n, r, header.id, bytes, RAFT_ENTRY_NORMAL);
    *entry = request_encode(&header, kind, body);
    return STATUS_OK;
}

static enum status propose(struct node *n, struct node_request *r, enum request_kind kind, struct bytes body,
                           int64_t cost, bool reserve, bool leader_only)
{
    struct raft_block *block;
    const enum status s = accept_request(n, r, kind, body, cost, reserve, &block);

    if (s != STATUS_OK)
        return s;
    node_key_leases_see_proposal(n, bytes_of(block->data, block->len));
    if (!reserve && node_quota_holds(n, r, cost)) {
        r->submitted.entry = block;
        return STATUS_OK;
    }
    if (!leader_only && (!n->alone || r->identify != NULL))
        r->submitted.entry = raft_block_ref(block);
    enqueue(n, RAFT_ENTRY_NORMAL, bytes_of(block->data, block->len), block, r->id, leader_only ? n->status.term : 0);
    return STATUS_OK;
}

enum status node_propose_behind_grant(struct node *n, struct node_request *r,
                                      const Etcdserverpb__LeaseGrantRequest *grant, struct bytes put, int64_t cost)
{
    struct raft_block *block;
    const enum status s = accept_request(n, r, REQUEST_PUT, put, cost, false, &block);

    if (s != STATUS_OK)
        return s;
    if (node_quota_holds(n, r, cost)) {
        raft_block_unref(block);
        unlink_request(n, r);
        return STATUS_LEASE_NOT_FOUND;
    }
    node_queue_own(n, REQUEST_LEASE_GRANT, &grant->base, NULL);
    enqueue(n, RAFT_ENTRY_NORMAL, bytes_of(block->data, block->len), block, r->id, 0);
    return STATUS_OK;
}

enum status node_propose(struct node *n, struct node_request *r, enum request_kind kind, struct bytes body,
                         int64_t cost, bool reserve)
{
    return propose(n, r, kind, body, cost, reserve, false);
}

enum status node_propose_as_leader(struct node *n, struct node_request *r, enum request_kind kind, struct bytes body)
{
    return propose(n, r, kind, body, 0, true, true);
}

/* --- the member's own proposals --------------------------------------------------------------- */

static void own_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct own_request *r = LIST_ENTRY(request, struct own_request, request);

    (void)reply;
    r->in_flight = false;
    r->done = status == STATUS_OK;
}

void node_propose_own(struct node *n, struct own_request *r, enum request_kind kind, const ProtobufCMessage *body)
{
    struct buf encoded = {0};

    if (r->in_flight)
        return;
    r->request.done = own_done;
    pb_encode(body, &encoded);
    r->done = false;
    r->in_flight = propose(n, &r->request, kind, buf_bytes(&encoded), 0, true, r->as_leader) == STATUS_OK;
    buf_deinit(&encoded);
}

void node_queue_own(struct node *n, enum request_kind kind, const ProtobufCMessage *body,
                    const struct clock_reading *date)
{
    const struct request_header header = {.id = id_source_next(&n->ids), .by = auth_member};
    struct buf encoded = {0};
    struct raft_block *block;

    pb_encode(body, &encoded);
    block = request_encode(&header, kind, buf_bytes(&encoded));
    buf_deinit(&encoded);
    if (date != NULL)
        clock_reading_attach(&block, bytes_of(block->data, block->len), date);
    enqueue(n, RAFT_ENTRY_NORMAL, bytes_of(block->data, block->len), block, 0,
            MUTANT(LEASE_DEPOSED) ? 0 : n->status.term);
}

bool node_all_pending(const struct node *n, bool (*test)(void *ctx, enum raft_entry_type type, struct bytes entry),
                      void *ctx)
{
    const struct requests *q = requests_of(n);

    for (uint64_t index = kv_view_applied_index(n->view) + 1; index <= n->status.last_index; index++) {
        const struct raft_entry *e = raft_unapplied_entry(n->raft, index);

        if (!MUTANT(KEY_LEASE_LOG_IGNORED) && !test(ctx, e->type, e->data))
            return false;
    }
    for (size_t i = 0; i < q->proposal_count; i++)
        if (!MUTANT(KEY_LEASE_QUEUE_IGNORED) && !test(ctx, q->proposals[i].type, q->proposals[i].data))
            return false;
    return true;
}

/* --- submitting to Raft ----------------------------------------------------------------------- */

/* Drops the proposals that `keep` rejects. The rest keep their order. */
static void sieve_proposals(struct node *n, bool (*keep)(const struct node *n, const struct queued *q))
{
    struct requests *q = requests_of(n);
    size_t kept = 0;

    for (size_t i = 0; i < q->proposal_count; i++) {
        if (keep != NULL && keep(n, &q->queued[i])) {
            q->proposals[kept] = q->proposals[i];
            q->queued[kept++] = q->queued[i];
        } else {
            q->proposal_bytes -= q->proposals[i].data.len;
            raft_block_unref(q->proposals[i].block);
        }
    }
    q->proposal_count = kept;
}

/* NULL: it is another member's, or has ended. */
static struct node_request *request_of_queued(const struct node *n, const struct queued *q)
{
    return q->request_id == 0 ? NULL : u64_map_get(&requests_of(n)->by_id, q->request_id);
}

static bool is_wanted(const struct node *n, const struct queued *q)
{
    const struct node_request *r = request_of_queued(n, q);

    if (q->leader_term != 0 && (n->status.role != RAFT_LEADER || n->status.term != q->leader_term))
        return false;
    return r != NULL ? n->now_ms < node_postponed_ms(n, r->timeout_ms)
                     : n->now_ms < q->until_ms || MUTANT(FORGOTTEN_SUBMITTED);
}

/* A proposal that is sent to an unreachable leader is lost, and its client would wait in vain. */
static bool leader_can_be_reached(const struct node *n)
{
    return n->status.role == RAFT_LEADER || (n->status.leader != 0 && node_connected_ms(n, n->status.leader) > 0);
}

static void stamp_proposals(struct node *n, size_t count)
{
    struct requests *q = requests_of(n);
    bool done = false;

    for (size_t i = 0; i < count; i++) {
        struct raft_proposal *p = &q->proposals[i];

        q->proposal_bytes -= p->data.len;
        node_date_grant(n, p->type, &p->data, &p->block);
        done = done || node_stamp(n, p->type, &p->data, &p->block);
        q->proposal_bytes += p->data.len;
    }
}

static void note_submitted(struct node *n, size_t count, bool bound)
{
    for (size_t i = 0; i < count; i++) {
        struct node_request *r = request_of_queued(n, &requests_of(n)->queued[i]);

        if (r == NULL)
            continue;
        r->submitted.term = n->status.term;
        r->submitted.leader = n->status.leader;
        r->submitted.bound = bound;
    }
}

/* Raft has taken their references. */
static void dequeue(struct requests *q, size_t count)
{
    for (size_t i = 0; i < count; i++)
        q->proposal_bytes -= q->proposals[i].data.len;
    q->proposal_count -= count;
    memmove(q->proposals, q->proposals + count, q->proposal_count * sizeof *q->proposals);
    memmove(q->queued, q->queued + count, q->proposal_count * sizeof *q->queued);
}

/* The proposals before the first membership change that Raft would drop. */
static size_t count_acceptable(const struct node *n)
{
    const struct requests *q = requests_of(n);
    bool pending = n->status.conf_pending;

    for (size_t i = 0; i < q->proposal_count && n->status.role == RAFT_LEADER && !MUTANT(CONF_NOT_HELD); i++) {
        if (q->proposals[i].type == RAFT_ENTRY_NORMAL)
            continue;
        if (pending)
            return i;
        pending = true;
    }
    return q->proposal_count;
}

static void submit(struct node *n, size_t count)
{
    struct requests *q = requests_of(n);
    const bool bound = n->status.role == RAFT_LEADER || node_member_announces(n, n->status.leader, CAPABILITY_FAILOVER);
    const struct raft_event event = {
        .type = RAFT_PROPOSE, .now_ms = n->now_ms, .propose = {q->proposals, count, bound}};
    err_t err;

    q->gathers_until_ms = n->now_ms + pacer_gather_ms(node_pacer(n));
    stamp_proposals(n, count);
    for (size_t i = 0; MUTANT(PROPOSED_TWICE) && i < count; i++)
        raft_block_ref(q->proposals[i].block);
    err = node_try_step(n, &event);
    node_stamp_settle(n);
    if (err == OK)
        note_submitted(n, count, bound);
    if (err == OK && (!MUTANT(PROPOSED_TWICE) || n->now_ms % 64 != 0))
        dequeue(q, count);
    else if (err != OK && err != ERR_STOPPED)
        node_raft_failed(n, err);
}

/* Proposals stay queued for the next iteration without a leader, and during a leader transfer. */
static void submit_proposals(struct node *n)
{
    size_t count;

    if (requests_of(n)->proposal_count == 0 || is_gathering(n) || !leader_can_be_reached(n) ||
        node_rise_holds_proposals(n))
        return;
    sieve_proposals(n, n->life == LIFE_FAILED ? NULL : is_wanted);
    count = count_acceptable(n);
    if (count > 0)
        submit(n, count);
}

bool node_can_append(const struct node *n)
{
    return n->status.role == RAFT_LEADER && n->status.transferee == 0 && n->life <= LIFE_READY &&
           !node_rise_holds_proposals(n) && cluster_info_member(n->cluster, n->o.member_id) != NULL &&
           count_acceptable(n) == requests_of(n)->proposal_count;
}

uint64_t node_append_queued(struct node *n)
{
    sieve_proposals(n, is_wanted);
    if (MUTANT(REVOCATION_OVERTAKEN))
        requests_of(n)->gathers_until_ms = n->now_ms + 50; /* as under a load */
    else
        submit(n, requests_of(n)->proposal_count);
    return n->status.last_index;
}

/* Two changes that are safe alone can cost the quorum together. One of another member times out there. */
static void check_changes_again(struct node *n)
{
    struct requests *q = requests_of(n);

    for (size_t i = 0; i < q->proposal_count; i++) {
        const bool is_change = q->proposals[i].type == RAFT_ENTRY_CONF_CHANGE;
        const enum status status = is_change ? node_member_check_again(n, q->proposals[i].data) : STATUS_OK;
        struct node_request *r = request_of_queued(n, &q->queued[i]);

        if (status == STATUS_OK)
            continue;
        q->queued[i].until_ms = 0;
        if (r != NULL)
            answer(n, r, status, (struct bytes){0});
    }
}

/* --- after a leader change -------------------------------------------------------------------- */

static void resubmit(struct node *n, struct node_request *r)
{
    r->submitted.term = 0;
    n->stats.proposals_resubmitted++;
    node_request_submit(n, r);
}

/* An unbound proposal may still be forwarded to the new leader, so it is never resubmitted. If its
 * leader is gone that is unlikely, and it fails with a status that leaves the outcome open.
 * Membership changes and expiries fail too, because they were checked against an older state. */
static void settle_request(struct node *n, struct node_request *r)
{
    const bool bound = r->submitted.bound || MUTANT(RESUBMITTED_UNBOUND);

    if (bound && r->submitted.entry != NULL) {
        resubmit(n, r);
    } else if (bound || node_connected_ms(n, r->submitted.leader) == 0) {
        n->stats.proposals_failed++;
        answer(n, r, STATUS_TIMEOUT_LEADER_LOST, (struct bytes){0});
    }
}

/* By ID, because the callback of one request may remove others. */
static void settle_before(struct node *n, uint64_t term)
{
    struct requests *q = requests_of(n);
    struct list *const lists[] = {&q->by_arrival, &q->changes};
    uint64_t *ids = mem_realloc_array(NULL, q->by_id.count + 1, sizeof *ids);
    size_t count = 0;

    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        LIST_EACH(it, lists[i])
            if (request_of(it)->submitted.term != 0 && request_of(it)->submitted.term < term)
                ids[count++] = request_of(it)->id;
    for (size_t i = 0; i < count; i++) {
        struct node_request *r = u64_map_get(&q->by_id, ids[i]);

        if (r != NULL)
            settle_request(n, r);
    }
    mem_free(ids);
}

/* --- the part --------------------------------------------------------------------------------- */

static void applied(struct node *n, const struct applied_run *run)
{
    const uint64_t term = MUTANT(RESUBMITTED_EARLY) ? n->status.term : node_term(n);

    if (run->conf_changed && !MUTANT(CONF_NOT_RECHECKED))
        check_changes_again(n);
    complete(n, run);
    if (term > requests_of(n)->applied_term)
        settle_before(n, term);
    requests_of(n)->applied_term = term;
}

static void timeout(struct node *n)
{
    sieve_proposals(n, is_wanted); /* first: it looks up the requests */
    time_out_requests(n, &requests_of(n)->by_arrival);
    time_out_requests(n, &requests_of(n)->changes);
}

static void deinit(struct node *n)
{
    struct requests *q = requests_of(n);

    sieve_proposals(n, NULL);
    mem_free(q->proposals);
    mem_free(q->queued);
    u64_map_deinit(&q->by_id);
}

static size_t check_list(const struct requests *q, const struct list *waiting, size_t *bytes)
{
    size_t count = 0;

    LIST_EACH(it, waiting) {
        const struct node_request *r = request_of(it);
        assert(it->next->prev == it);
        assert(u64_map_get(&q->by_id, r->id) == r);
        *bytes += r->charged;
        count++;
    }
    return count;
}

static void check(const struct node *n)
{
    const struct requests *q = requests_of(n);
    size_t bytes = 0, count = check_list(q, &q->by_arrival, &bytes) + check_list(q, &q->changes, &bytes) +
                              check_list(q, &q->patient, &bytes);

    assert(count == q->by_id.count);
    assert(bytes == q->bytes);
    assert(q->proposal_count <= q->proposal_cap);
}

const struct node_part node_requests_part = {
    .bytes = sizeof(struct requests),
    .init = init,
    .applied = applied,
    .turn = submit_proposals,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .stop = stop,
    .deinit = deinit,
    .check = check,
};
