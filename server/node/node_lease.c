/* The clocks of the leases. They count on a leader that has applied all that its predecessors
 * left, and only as long as a quorum has confirmed it. */
#include <assert.h>

#include "base/min.h"
#include "base/mutant.h"
#include "server/node/node_clocks.h"
#include "server/node/node_private.h"

/* Of one lease: its clock, its slots in the lessor's and the applier's tables, and its place in a list of all leases. */
enum { LEASE_BYTES = 192 };

struct leases {
    struct lessor lessor;
    bool promoted;            /* the clocks run */
    int64_t charged;          /* to the clients' account */
    struct u64_map unsettled; /* the leases that unapplied entries grant or revoke, */
    uint64_t scanned_index;   /* up to this one */
};

static struct leases *leases_of(const struct node *n)
{
    return n->parts[PART_LEASES];
}

struct lessor *node_lessor(struct node *n)
{
    return &leases_of(n)->lessor;
}

bool node_lease_is_promoted(const struct node *n)
{
    return leases_of(n)->promoted;
}

uint64_t node_lease_next_ms(const struct node *n)
{
    return leases_of(n)->promoted ? lessor_next_ms(&leases_of(n)->lessor) : UINT64_MAX;
}

/* No other leader can have expired a lease yet, because a new one adds an election timeout to each:
 * a quorum has echoed a round that was sent less than that ago, and no transfer runs. The time is read anew: this loop may have
 * been held up since the turn began. */
bool node_lease_leads(struct node *n)
{
    if (!leases_of(n)->promoted)
        return false;
    if (n->alone || MUTANT(LEASE_UNCONFIRMED))
        return true;
    if (cluster_info_member(n->cluster, n->o.member_id) == NULL)
        return false;
    return n->status.transferee == 0 && n->status.confirmed_ms != 0 &&
           node_fresh_ms(n) < n->status.confirmed_ms + n->o.raft.election_ms;
}

/* A follower may apply a grant or a revocation, and acknowledge it, before the leader has applied it. Waiting for all
 * committed entries instead would make every renewal depend on the leader's disk. */
bool node_lease_is_settled(struct node *n, int64_t id)
{
    struct leases *l = leases_of(n);

    assert(l->promoted);
    while (l->scanned_index < n->status.commit && !MUTANT(LEASE_NOT_APPLIED)) {
        const struct bytes entry = raft_unapplied_entry(n->raft, ++l->scanned_index)->data;
        const int64_t granted = request_granted_lease(entry), ended = request_ended_lease(entry);

        if (granted != 0)
            u64_map_set(&l->unsettled, (uint64_t)granted, l);
        if (ended != 0 && !MUTANT(REVOKED_LEASE_RENEWED))
            u64_map_set(&l->unsettled, (uint64_t)ended, l);
    }
    return u64_map_get(&l->unsettled, (uint64_t)id) == NULL;
}

/* --- their memory ----------------------------------------------------------------------------- */

/* Leases beyond the limit came through other members, or under a larger budget. They must not lock all clients out. */
size_t node_lease_bytes(const struct node *n)
{
    return min_size(lessor_count(&leases_of(n)->lessor) * LEASE_BYTES, n->o.lease_bytes_max);
}

bool node_leases_are_full(const struct node *n)
{
    return n->o.lease_bytes_max > 0 && node_lease_bytes(n) == n->o.lease_bytes_max;
}

static void set_charge(struct node *n, size_t lease_bytes)
{
    struct leases *l = leases_of(n);
    const int64_t charge = (int64_t)(lease_bytes / 2);

    if (n->o.clients != NULL && charge != l->charged)
        memory_charge_shared(n->o.clients, charge - l->charged);
    l->charged = charge;
}

/* --- the part --------------------------------------------------------------------------------- */

static void take_grant(struct node *n, const struct lease_change *c)
{
    lessor_grant(node_lessor(n), c->id, c->ttl, n->now_ms);
    lessor_set_row(node_lessor(n), c->id, c->checkpoint_ms, &c->date);
}

static bool count_key(void *lessor, struct bytes row, struct bytes value)
{
    (void)value;
    lessor_keys_attached(lessor, (int64_t)be64_decode(row.data), 1);
    return true;
}

/* A start must not read a row for each of a million Events. So a shared lease stays uncounted until it expires. */
static err_t count_keys(struct node *n, const struct applied_run *first)
{
    uint8_t prefix[sizeof(int64_t)];

    for (size_t i = 0; i < first->lease_count; i++)
        if (!lease_id_is_per_key(first->leases[i].id))
            lessor_keys_attached(node_lessor(n), first->leases[i].id, LEASE_KEYS_UNCOUNTED);
    be64_encode(prefix, (uint64_t)per_key_lease_id(0));
    return kv_view_meta_scan(n->view, KV_META_LEASE_KEY, bytes_of(prefix, PER_KEY_LEASE_PREFIX_BYTES), count_key,
                             node_lessor(n));
}

/* The statistics leave out the grants from before the start. */
static void init(struct node *n, const struct applied_run *first)
{
    err_t err;

    for (size_t i = 0; i < first->lease_count; i++)
        take_grant(n, &first->leases[i]);
    err = first->lease_count > 0 ? count_keys(n, first) : OK;
    if (err != OK) /* the counts only size rounds, and nominate leases for a check */
        log_warn(n->o.logger, "failed to count the keys of the leases, so their expiry may delay writes",
                 F_STR("error", err_text(err)));
    set_charge(n, node_lease_bytes(n));
}

static void take_change(struct node *n, const struct lease_change *c)
{
    if (c->kind == LEASE_CHECKPOINTED) {
        lessor_set_row(node_lessor(n), c->id, c->checkpoint_ms, &c->date);
        lessor_checkpoint_applied(node_lessor(n), c->id, node_fresh_ms(n));
    } else if (c->kind == LEASE_DATE_DROPPED) {
        lessor_set_row(node_lessor(n), c->id, c->checkpoint_ms, &c->date);
    } else if (c->kind == LEASE_GRANTED) {
        n->stats.leases_granted++;
        histogram_observe(&n->times.lease_ttl_seconds, (uint64_t)c->ttl);
        take_grant(n, c);
    } else if (c->kind == LEASE_REVOKED) {
        n->stats.leases_revoked++;
        lessor_revoked(node_lessor(n), c->id);
    } else if (c->kind == LEASE_KEY_ATTACHED) {
        lessor_keys_attached(node_lessor(n), c->id, 1);
    } else if (c->kind == LEASE_KEY_DETACHED) {
        lessor_key_detached(node_lessor(n), c->id);
    }
}

/* Its own term's first entry is applied, and so everything its predecessors left: from here on its timers count. A lone
 * store has no election to make up for, and its frequent takeovers would add more time than passes. */
static void promote(struct node *n)
{
    struct leases *l = leases_of(n);

    if (l->promoted || n->status.role != RAFT_LEADER || node_term(n) != n->status.term)
        return;
    if (!MUTANT(LEASE_NOT_EXTENDED))
        lessor_promote(&l->lessor, n->now_ms, node_is_lone_store(n) ? 0 : n->o.raft.election_ms);
    l->promoted = true;
}

static void applied(struct node *n, const struct applied_run *run)
{
    u64_map_deinit(&leases_of(n)->unsettled);
    leases_of(n)->scanned_index = run->applied_index;
    for (size_t i = 0; i < run->lease_count; i++)
        take_change(n, &run->leases[i]);
    set_charge(n, node_lease_bytes(n));
    promote(n);
}

static void leader_changed(struct node *n)
{
    leases_of(n)->promoted = false; /* until it has applied what came before its own term */
}

static void deinit(struct node *n)
{
    set_charge(n, 0);
    u64_map_deinit(&leases_of(n)->unsettled);
    lessor_deinit(node_lessor(n));
}

static void check(const struct node *n)
{
    const struct leases *l = leases_of(n);

    assert(l->lessor.leases.count == l->lessor.by_expiry.count);
    if (l->promoted)
        assert(n->status.role == RAFT_LEADER);
}

const struct node_part node_leases_part = {
    .bytes = sizeof(struct leases),
    .init = init,
    .applied = applied,
    .leader_changed = leader_changed,
    .deinit = deinit,
    .check = check,
};
