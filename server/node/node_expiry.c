/* Lease expiry. The leader revokes expired leases through the Raft log, in at most one round every 500 ms, so expiry costs
 * nothing while no lease expires. If more have expired than a round takes, the next one starts as soon as that one is
 * applied. A round takes twice as many as the previous one had, so expiry outruns any load that the store accepts.
 *
 * Writes wait for a round, so it also ends at a number of keys. That number grows with the keys that were attached during
 * the previous round. A lease cannot be split, because all its keys go in one revision.
 *
 * A sole voter revokes the leases that are overdue at its start before it serves. */
#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/period.h"
#include "server/node/node_private.h"

enum {
    ROUND_LEASES_MIN = 64,
    ROUND_LEASES_MAX = 8192,
    ROUND_FURTHER_KEYS = 4096,
    SCAN_KEYS = 4, /* a scan counts as at least so many, because the loop waits for it */
    ROUND_MS = 500,
    FULL_DISK_WAIT_MS = 2000, /* of a start, for a round */
};

struct expiry {          /* zeroed at each change of the leader */
    uint64_t next_ms;    /* the earliest time for the next round */
    uint64_t began_ms;   /* of the last round, */
    size_t count;        /* the leases that it took, */
    uint64_t last_index; /* and its last entry */
    bool was_full;
    uint64_t attached_count; /* the lessor's, at that round */
    uint64_t started_ms;     /* when the start first asked for the overdue leases; 0: it has not */
};

static struct expiry *expiry_of(const struct node *n)
{
    return n->parts[PART_EXPIRY];
}

uint64_t node_revoke_leases(struct node *n, const int64_t *ids, size_t count)
{
    Etcdserverpb__LeaseRevokeRequest q = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;

    for (size_t i = 0; i < count; i++) {
        q.id = ids[i];
        node_queue_own(n, REQUEST_LEASE_REVOKE, &q.base, NULL);
    }
    return count == 0 ? 0 : node_append_queued(n);
}

static bool is_round_in_flight(const struct node *n)
{
    return kv_view_applied_index(n->view) < expiry_of(n)->last_index;
}

struct key_scan {
    uint64_t count, max;
};

static bool count_key(void *ctx, struct bytes row, struct bytes value)
{
    struct key_scan *s = ctx;

    (void)row, (void)value;
    return ++s->count <= s->max;
}

/* A lease whose keys cannot be read ends the round. */
static uint64_t count_further_keys(void *ctx, int64_t id, uint64_t max)
{
    const struct node *n = ctx;
    struct key_scan s = {.max = max};
    uint8_t prefix[sizeof id];

    be64_encode(prefix, (uint64_t)id);
    if (kv_view_meta_scan(n->view, KV_META_LEASE_KEY, bytes_of(prefix, sizeof prefix), count_key, &s) != OK)
        return max;
    return max_u64(sub_or_zero(s.count, 1), SCAN_KEYS);
}

/* No write waits for a member that is not ready. */
static struct expiry_limits round_limits(struct node *n)
{
    const struct expiry *e = expiry_of(n);
    const size_t doubled = MUTANT(EXPIRY_ROUNDS_FIXED) ? 0 : 2 * e->count;
    const uint64_t attached = e->was_full ? node_lessor(n)->attached_count - e->attached_count : 0;
    const size_t leases = min_size(max_u64(doubled, ROUND_LEASES_MIN), ROUND_LEASES_MAX);

    if (n->life < LIFE_READY || MUTANT(EXPIRY_IGNORES_KEYS))
        return (struct expiry_limits){.leases = leases, .further_keys = UINT64_MAX};
    return (struct expiry_limits){leases, ROUND_FURTHER_KEYS + 2 * attached, count_further_keys, n};
}

/* A revocation that fails, as under a CORRUPT alarm, is tried again after LEASE_REVOKE_RETRY_MS. */
static void run_round(struct node *n, uint64_t now_ms)
{
    struct expiry *e = expiry_of(n);
    const struct expiry_limits max = round_limits(n);
    int64_t *ids = mem_realloc_array(NULL, max.leases, sizeof *ids);
    size_t ended = 0;

    e->count = lessor_take_expired(node_lessor(n), now_ms, max, ids);
    e->was_full = e->count == max.leases || lessor_next_ms(node_lessor(n)) <= now_ms;
    e->attached_count = node_lessor(n)->attached_count;
    for (size_t i = 0; i < e->count; i++)
        if (!node_key_lease_is_unused(n, ids[i]))
            ids[ended++] = ids[i];
    n->stats.leases_expired += ended;
    e->began_ms = n->now_ms;
    e->next_ms = n->now_ms + (e->was_full ? 0 : ROUND_MS);
    e->last_index = node_revoke_leases(n, ids, ended);
    mem_free(ids);
}

/* A store that cannot revoke, as on a full disk, must still open. */
bool node_revoke_overdue(struct node *n)
{
    struct expiry *e = expiry_of(n);

    if (!n->alone || MUTANT(OVERDUE_LEASE_SERVED))
        return true;
    if (e->started_ms == 0)
        e->started_ms = node_fresh_ms(n);
    if (is_round_in_flight(n))
        return !disk_takes_writes(node_disk(n)) && n->now_ms >= e->began_ms + FULL_DISK_WAIT_MS;
    return node_lease_next_ms(n) > e->started_ms;
}

static uint64_t round_ms(const struct node *n)
{
    const struct expiry *e = expiry_of(n);
    const uint64_t expiry_ms = node_lease_next_ms(n);

    if (is_round_in_flight(n) || n->life > LIFE_READY)
        return UINT64_MAX;
    if (n->life < LIFE_READY)
        return expiry_ms <= e->started_ms ? e->next_ms : UINT64_MAX;
    return max_u64(expiry_ms, e->next_ms);
}

/* Only a leader that a quorum has recently confirmed may expire leases. */
static void turn(struct node *n)
{
    if (MUTANT(LEASE_DEPOSED) && n->life == LIFE_READY && n->status.role == RAFT_FOLLOWER && n->status.leader != 0)
        run_round(n, n->now_ms);
    if (n->now_ms < round_ms(n))
        return;
    if (node_lease_leads(n) && node_can_append(n))
        run_round(n, max_u64(n->now_ms, expiry_of(n)->started_ms));
    else
        expiry_of(n)->next_ms = n->now_ms + ROUND_MS;
}

/* No event tells a starting member that the disk has refused a round. */
static uint64_t deadline_ms(const struct node *n)
{
    if (n->life < LIFE_READY && is_round_in_flight(n))
        return period_next_ms(n->now_ms, ROUND_MS);
    return max_u64(round_ms(n), n->now_ms + 1); /* a turn follows each timeout */
}

static void leader_changed(struct node *n)
{
    *expiry_of(n) = (struct expiry){0};
}

const struct node_part node_expiry_part = {
    .bytes = sizeof(struct expiry),
    .turn = turn,
    .deadline_ms = deadline_ms,
    .leader_changed = leader_changed,
};
