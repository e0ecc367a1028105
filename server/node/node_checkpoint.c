/* Lease checkpoints: the remaining TTL of long leases is replicated periodically, so that a leader change does not
 * restart them (docs/etcd/behaviour.md 3). The leader writes checkpoints only if it is configured to. Any leader clears
 * a lease's checkpoint before it renews the lease. */
#include "server/node/node_checkpoint.h"

#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/node/node_private.h"

enum {
    DRIFT_MS = 300 * 1000, /* a leader change may extend a lease by this much; less is not worth an entry */
    ROUND_MS = 60 * 1000,
    /* The first pause between rounds for takeovers. A round rewrites every lease, so it grows with their number. */
    TAKEOVER_FIRST_MS_MIN = 4,
    TAKEOVER_LEASES_PER_MS = 50,
    PER_ENTRY = 1000,
    STALE_IN_FLIGHT_MAX = 16, /* entries */
    HELD_UP_MS = 400,         /* a session with the shortest TTL, 2 s, must get its response well within a second */
};

struct checkpoints {
    uint64_t round_ms;
    int in_flight;              /* struct clearing */
    uint64_t clearing_since_ms; /* when the first of those was proposed, or the last one ended */
    size_t told_in_flight;
    struct clock_reading clocks;          /* at the start, or at the last step of the wall clock */
    uint64_t began_ms, takeover_round_ms; /* the first and the next round for takeovers; 0: there was none */
};

struct clearing { /* a proposal in flight */
    struct node_request request;
    struct node *node;
    size_t count;
    int64_t ids[PER_ENTRY];
};

struct told { /* likewise; a lost checkpoint is proposed again in the next round */
    struct node_request request;
    struct node *node;
};

static struct checkpoints *checkpoints_of(const struct node *n)
{
    return n->parts[PART_CHECKPOINTS];
}

static enum status propose(struct node *n, struct node_request *r, const struct lease_left *leases, size_t count)
{
    Etcdserverpb__LeaseCheckpointRequest q = ETCDSERVERPB__LEASE_CHECKPOINT_REQUEST__INIT;
    Etcdserverpb__LeaseCheckpoint all[PER_ENTRY], *items[PER_ENTRY];
    struct buf body = {0};
    enum status status;

    for (size_t i = 0; i < count; i++) {
        etcdserverpb__lease_checkpoint__init(&all[i]);
        all[i].id = leases[i].id;
        all[i].remaining_ttl = (int64_t)((leases[i].left_ms + 999) / 1000);
        if (node_keeps_ttls(n))
            all[i].rounding_ms = (uint32_t)((uint64_t)all[i].remaining_ttl * 1000 - leases[i].left_ms);
        all[i].undated = node_keeps_ttls(n) && leases[i].expects_renewals && !MUTANT(RENEWED_LEASE_DATED);
        items[i] = &all[i];
    }
    q.n_checkpoints = count;
    q.checkpoints = items;
    pb_encode(&q.base, &body);
    status = node_propose_as_leader(n, r, REQUEST_LEASE_CHECKPOINT, buf_bytes(&body));
    buf_deinit(&body);
    return status;
}

/* --- clearing --------------------------------------------------------------------------------- */

static void cleared(struct node_request *request, enum status status, struct bytes reply)
{
    struct clearing *c = LIST_ENTRY(request, struct clearing, request);

    (void)reply;
    checkpoints_of(c->node)->in_flight--;
    checkpoints_of(c->node)->clearing_since_ms = c->node->now_ms;
    if (status != STATUS_OK)
        lessor_give_stale(node_lessor(c->node), c->ids, c->count);
    mem_free(c);
}

/* Every member that has such a checkpoint supports this kind of entry. */
static void clear_stale(struct node *n)
{
    struct lease_left none[PER_ENTRY];

    while (checkpoints_of(n)->in_flight < STALE_IN_FLIGHT_MAX) {
        struct clearing *c = mem_zalloc(sizeof *c);

        c->node = n;
        c->request.done = cleared;
        c->count = lessor_take_stale(node_lessor(n), c->ids, PER_ENTRY);
        for (size_t i = 0; i < c->count; i++)
            none[i] = (struct lease_left){.id = c->ids[i]};
        if (c->count == 0 || propose(n, &c->request, none, c->count) != STATUS_OK) {
            lessor_give_stale(node_lessor(n), c->ids, c->count);
            mem_free(c);
            return;
        }
        if (checkpoints_of(n)->in_flight++ == 0)
            checkpoints_of(n)->clearing_since_ms = n->now_ms;
    }
}

bool node_is_clearing_held_up(const struct node *n)
{
    const struct checkpoints *c = checkpoints_of(n);

    return node_keeps_ttls(n) && c->in_flight > 0 && n->now_ms >= c->clearing_since_ms + HELD_UP_MS &&
           stage_applying(n->o.stage).bytes > 0;
}

static void turn(struct node *n)
{
    if (lessor_has_stale(node_lessor(n)) && n->life == LIFE_READY && node_lease_leads(n))
        clear_stale(n);
}

/* --- checkpointing ---------------------------------------------------------------------------- */

static void was_told(struct node_request *request, enum status status, struct bytes reply)
{
    struct told *t = LIST_ENTRY(request, struct told, request);

    (void)status, (void)reply;
    checkpoints_of(t->node)->told_in_flight--;
    mem_free(t);
}

/* A renewal must not overtake a checkpoint that is in flight, or the next leader would expire the lease too early. A
 * checkpoint of the full TTL shortens nothing, but a renewal has to clear it, behind the proposed one in the log. */
static void hold_renewals(struct node *n, const struct lease_left *leases, size_t count)
{
    int64_t ttl, remaining_ms;

    for (size_t i = 0; i < count; i++)
        if (lessor_get(node_lessor(n), leases[i].id, n->now_ms, &ttl, &remaining_ms))
            lessor_checkpoint(node_lessor(n), leases[i].id, (uint64_t)ttl * 1000);
}

static bool tell_some(struct node *n, const struct lease_left *leases, size_t count)
{
    struct told *t = mem_zalloc(sizeof *t);

    t->node = n;
    t->request.done = was_told;
    if (propose(n, &t->request, leases, count) != STATUS_OK) {
        mem_free(t);
        return false;
    }
    checkpoints_of(n)->told_in_flight++;
    hold_renewals(n, leases, count);
    return true;
}

static void tell(struct node *n, uint64_t drift_ms)
{
    struct lease_left left[PER_ENTRY];
    size_t at = 0, count;

    if (!node_lease_leads(n))
        return;
    do
        count = lessor_drifted(node_lessor(n), node_fresh_ms(n), drift_ms, &at, left, PER_ENTRY);
    while (count > 0 && tell_some(n, left, count));
}

bool node_keeps_ttls(const struct node *n)
{
    return n->o.read_clocks != NULL && n->alone;
}

/* On a full disk, a renewal could not clear its checkpoint. */
static bool can_keep_ttls(const struct node *n)
{
    return node_keeps_ttls(n) && n->life == LIFE_READY && disk_takes_writes(node_disk(n));
}

void node_checkpoint_ttls(struct node *n)
{
    if (!can_keep_ttls(n))
        return;
    if (!MUTANT(STOP_LEAVES_UNDATED))
        lessor_expect_no_renewals(node_lessor(n));
    tell(n, 0);
}

bool node_has_pending_checkpoints(const struct node *n)
{
    return checkpoints_of(n)->told_in_flight > 0;
}

/* No time has passed at the first round. With very many leases, the previous round may still be applied. */
static void takeover_round(struct node *n)
{
    struct checkpoints *c = checkpoints_of(n);
    const uint64_t first_ms = TAKEOVER_FIRST_MS_MIN + lessor_count(node_lessor(n)) / TAKEOVER_LEASES_PER_MS;
    const bool is_first = c->takeover_round_ms == 0;

    if (is_first)
        c->began_ms = n->now_ms;
    c->takeover_round_ms = n->now_ms + max_u64(first_ms, n->now_ms - c->began_ms);
    if (!is_first && !node_has_pending_checkpoints(n) && can_keep_ttls(n))
        tell(n, 0);
}

/* --- dates ------------------------------------------------------------------------------------ */

/* A session is renewed from the start, and the next run revokes it anyway. */
static bool needs_date(enum request_kind kind, struct bytes envelope)
{
    if (kind == REQUEST_LEASE_GRANT)
        return !lease_id_is_session(request_granted_lease(envelope)) && !MUTANT(GRANT_UNDATED);
    return kind == REQUEST_LEASE_CHECKPOINT;
}

struct raft_block *node_date_proposal(struct node *n, enum request_kind kind, struct raft_block *envelope)
{
    const struct bytes data = bytes_of(envelope->data, envelope->len);
    struct clock_reading now;
    struct raft_block *dated;

    if (!node_keeps_ttls(n) || !needs_date(kind, data))
        return envelope;
    now = n->o.read_clocks(n->o.ctx);
    dated = clock_reading_attach(data, &now);
    raft_block_unref(envelope);
    return dated;
}

uint64_t node_date_lag_ms(const struct node *n, const struct clock_reading *date)
{
    struct clock_reading now;

    if (n->o.read_clocks == NULL || date->uptime_ms == 0)
        return 0;
    now = n->o.read_clocks(n->o.ctx);
    return clock_reading_has_stepped(date, &now) ? UINT64_MAX : clock_reading_elapsed_ms(date, &now);
}

void node_date_again(struct node *n, int64_t id)
{
    struct lease_left left;

    if (can_keep_ttls(n) && node_lease_leads(n) && lessor_left(node_lessor(n), id, node_fresh_ms(n), &left))
        tell_some(n, &left, 1);
}

/* The next boot would take a step of the wall clock for closed time. node_stamps.c wakes an idle member for this. */
static void follow_wall_clock(struct node *n)
{
    struct checkpoints *c = checkpoints_of(n);
    const struct clock_reading now = n->o.read_clocks(n->o.ctx);

    if (!clock_reading_has_stepped(&c->clocks, &now) || MUTANT(CLOCK_STEP_IGNORED))
        return;
    c->clocks = now;
    tell(n, 0);
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    if (n->o.read_clocks != NULL)
        checkpoints_of(n)->clocks = n->o.read_clocks(n->o.ctx);
}

static bool has_running_leases(const struct node *n)
{
    return n->life == LIFE_READY && node_lease_next_ms(n) != UINT64_MAX;
}

static void timeout(struct node *n)
{
    struct checkpoints *c = checkpoints_of(n);

    if (can_keep_ttls(n))
        follow_wall_clock(n);
    if (node_keeps_ttls(n) && has_running_leases(n) && n->now_ms >= c->takeover_round_ms)
        takeover_round(n);
    if (!n->o.lease_checkpoints || n->now_ms < c->round_ms || n->life != LIFE_READY)
        return;
    c->round_ms = n->now_ms + ROUND_MS;
    tell(n, DRIFT_MS);
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct checkpoints *c = checkpoints_of(n);

    if (!has_running_leases(n))
        return UINT64_MAX;
    return min_u64(n->o.lease_checkpoints ? c->round_ms : UINT64_MAX,
                   node_keeps_ttls(n) ? c->takeover_round_ms : UINT64_MAX);
}

static void check(const struct node *n)
{
    assert(checkpoints_of(n)->in_flight >= 0 && checkpoints_of(n)->in_flight <= STALE_IN_FLIGHT_MAX);
}

const struct node_part node_checkpoints_part = {
    .bytes = sizeof(struct checkpoints),
    .init = init,
    .turn = turn,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .check = check,
};
