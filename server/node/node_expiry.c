/* Lease expiry. The leader revokes expired leases through the Raft log, in one round every 500 ms, so expiry costs
 * nothing while no lease expires. If more have expired than one round takes, the next round starts as soon as that one
 * is applied, or after 3 ms if the other members are far away. A million leases are revoked within a minute, and a
 * write waits for one or two rounds of one or two milliseconds each.
 *
 * A member that keeps TTLs (node_checkpoint.h) revokes the overdue leases before it serves, in larger rounds. */
#include <assert.h>

#include "base/encoding/varint.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/period.h"
#include "proto/wire.h"
#include "server/node/node_checkpoint.h"
#include "server/node/node_private.h"

enum {
    ROUND_REVOKES = 64,
    REVOKES_IN_FLIGHT_MAX = 256, /* proposed and not yet applied */
    ROUND_MS = 500,
    NEXT_ROUND_MS = 3,
    OVERDUE_REVOKES = 1024,   /* in one round */
    FULL_DISK_WAIT_MS = 2000, /* for such a round */
};

struct revoke { /* a proposal in flight */
    struct node_request request;
    struct node *node;
};

struct expiry {
    uint64_t round_ms; /* when the next one is due */
    int in_flight;     /* struct revoke */
    bool full;         /* the last round reached its limit */
    struct {
        struct own_request last; /* of the round */
        uint64_t round_ms;       /* when that began; 0: there was none */
        bool is_last_round;
    } overdue;
};

static struct expiry *expiry_of(const struct node *n)
{
    return n->parts[PART_EXPIRY];
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    expiry_of(n)->round_ms = n->now_ms;
    expiry_of(n)->overdue.last.as_leader = true;
    expiry_of(n)->overdue.last.request.by = auth_member;
}

static void revoke_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct revoke *r = LIST_ENTRY(request, struct revoke, request);
    struct expiry *e = expiry_of(r->node);

    (void)status; /* a revocation that was lost is tried again after LEASE_REVOKE_RETRY_MS */
    (void)reply;
    if (--e->in_flight == 0 && e->full)
        e->round_ms = r->node->now_ms;
    mem_free(r);
}

static bool propose_revoke(struct node *n, int64_t id)
{
    struct revoke *r = mem_zalloc(sizeof *r);
    uint8_t encoded[11] = {1 << 3 | WIRE_VARINT}; /* LeaseRevokeRequest { ID = 1 } */
    struct bytes body = bytes_of(encoded, (size_t)(varint_put(encoded + 1, (uint64_t)id) - encoded));
    enum status s;

    r->node = n;
    r->request.done = revoke_done;
    r->request.by = auth_member;
    s = MUTANT(LEASE_DEPOSED) ? node_propose(n, &r->request, REQUEST_LEASE_REVOKE, body, 0, true)
                              : node_propose_as_leader(n, &r->request, REQUEST_LEASE_REVOKE, body);
    if (s != STATUS_OK) {
        mem_free(r);
        return false;
    }
    expiry_of(n)->in_flight++;
    n->stats.leases_expired++;
    return true;
}

static size_t round_max(const struct node *n)
{
    int room = (n->alone ? ROUND_REVOKES : REVOKES_IN_FLIGHT_MAX) - expiry_of(n)->in_flight;

    return room <= 0 ? 0 : room < ROUND_REVOKES ? (size_t)room : ROUND_REVOKES;
}

/* Only a leader that a quorum has recently confirmed may expire leases. */
static void timeout(struct node *n)
{
    struct expiry *e = expiry_of(n);
    int64_t ids[ROUND_REVOKES];
    size_t max = round_max(n), count;

    if (n->now_ms < e->round_ms || n->life != LIFE_READY)
        return;
    if (node_keeps_ttls(n) && n->now_ms < node_lease_next_ms(n))
        return; /* an empty round would delay the next one, perhaps past every takeover */
    e->round_ms = n->now_ms + ROUND_MS;
    if (!node_lease_leads(n) && !MUTANT(LEASE_DEPOSED))
        return;
    count = lessor_take_expired(node_lessor(n), n->now_ms, ids, max);
    e->full = count == max;
    if (e->full && !n->alone)
        e->round_ms = n->now_ms + NEXT_ROUND_MS;
    for (size_t i = 0; i < count; i++)
        if (!node_key_lease_is_unused(n, ids[i]) && !propose_revoke(n, ids[i]))
            return;
}

static void run_overdue_round(struct node *n)
{
    struct expiry *e = expiry_of(n);
    Etcdserverpb__LeaseRevokeRequest q = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    int64_t ids[OVERDUE_REVOKES];
    const size_t count = lessor_take_expired(node_lessor(n), node_fresh_ms(n), ids, OVERDUE_REVOKES);

    e->overdue.round_ms = n->now_ms;
    e->overdue.is_last_round = count < OVERDUE_REVOKES;
    n->stats.leases_expired += count;
    for (size_t i = 0; i < count; i++) {
        q.id = ids[i];
        if (i + 1 < count)
            node_propose_unawaited(n, REQUEST_LEASE_REVOKE, &q.base);
        else
            node_propose_own(n, &e->overdue.last, REQUEST_LEASE_REVOKE, &q.base);
    }
}

/* A store that cannot revoke, as on a full disk or under a CORRUPT alarm, must still open. */
bool node_revoke_overdue(struct node *n)
{
    const struct expiry *e = expiry_of(n);

    if (!node_keeps_ttls(n) || MUTANT(OVERDUE_LEASE_SERVED))
        return true;
    if (e->overdue.last.in_flight)
        return !disk_takes_writes(node_disk(n)) && n->now_ms >= e->overdue.round_ms + FULL_DISK_WAIT_MS;
    if (e->overdue.round_ms == 0 || (e->overdue.last.done && !e->overdue.is_last_round))
        run_overdue_round(n);
    return !e->overdue.last.in_flight;
}

/* No event tells the loop that the disk has refused a write. */
static uint64_t overdue_deadline_ms(const struct node *n)
{
    return expiry_of(n)->overdue.last.in_flight ? period_next_ms(n->now_ms, ROUND_MS) : UINT64_MAX;
}

static uint64_t deadline_ms(const struct node *n)
{
    uint64_t next = node_lease_next_ms(n), round = expiry_of(n)->round_ms;

    if (n->life != LIFE_READY)
        return overdue_deadline_ms(n);
    return next > round ? next : round;
}

static void check(const struct node *n)
{
    assert(expiry_of(n)->in_flight >= 0 && expiry_of(n)->in_flight <= REVOKES_IN_FLIGHT_MAX);
}

const struct node_part node_expiry_part = {
    .bytes = sizeof(struct expiry),
    .init = init,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .check = check,
};
