/* Revokes the per-key leases (proto/per_key_lease.h) that have no key. A program that rewrites a key with a TTL would otherwise
 * leave one lease behind for each write, until the leases are full. A lone store revokes them at once. Any other leader
 * keeps them until the leases take half of their memory, because an undo of the rewrite needs the earlier lease.
 *
 *   granted --> waiting --WAIT_MS--> due --a round--> revoked, or forgotten if it has a key after all
 *                                     ^
 *     a key is detached, or the member starts and finds it without one
 *
 * A lease leaves both lists when a key is attached. The wait is for the put that follows a grant, which may have been refused.
 * That put can wait behind a long write, so the TTL starts with the first key, and the lease does not expire while it waits.
 * Every member keeps the lists, because it may become the leader.
 *
 * A revocation is an ordinary log entry, so a replay, a backup and an older release all reach the same state. It would delete
 * any key that the lease has by then. So the lists only nominate leases, and a round checks each of them:
 *
 *   1. It has no key in the view.
 *   2. No entry between the view and the revocation names it. The check and the append are one step of the node, so no
 *      forwarded put comes between them. A later put finds no lease, and fails. */
#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/node/node_clocks.h"
#include "server/node/node_private.h"

enum {
    WAIT_MS = 10000,
    WAIT_PER_LEASE_MS = 2,
    /* A round costs an fsync, so it waits until this many leases are due, or until one has been due for LINGER_MS.
     * A put with a TTL takes it along for free when half of either is reached. */
    ROUND_LEASES = 64,
    LINGER_MS = 1000,
    ROUND_LEASES_MAX = 8192, /* tens of milliseconds of the loop */
};

struct candidates { /* oldest first */
    struct list all;
    size_t count;
};

struct candidate {
    struct list link;
    struct candidates *in;
    int64_t id;
    uint64_t since_ms;
};

struct key_leases {
    struct u64_map by_id; /* struct candidate */
    struct candidates waiting, due;
    struct u64_map unused; /* the candidates that never had a key: ID -> 1 + the time of its date */
    size_t grant_count;    /* since the last round */
    uint64_t last_index;   /* of that round; the next one waits until it is applied */
    bool shares_sync;      /* a put with a TTL is queued */
};

static struct key_leases *key_leases_of(const struct node *n)
{
    return n->parts[PART_KEY_LEASES];
}

/* --- candidates ------------------------------------------------------------------------------- */

static struct candidate *oldest(const struct candidates *list)
{
    return list->count == 0 ? NULL : LIST_ENTRY(list->all.next, struct candidate, link);
}

static uint64_t oldest_plus_ms(const struct candidates *list, uint64_t ms)
{
    return list->count == 0 ? UINT64_MAX : oldest(list)->since_ms + ms;
}

/* A large transaction is sent only when each of its puts has a lease, so the first must wait for the grants of the others.
 * But their client may be gone, so they must not make other grants fail. Those begin to at 7/8 (lease_reserve.c). */
static uint64_t wait_end_ms(const struct node *n)
{
    const struct candidates *waiting = &key_leases_of(n)->waiting;
    const bool are_scarce = n->o.lease_bytes_max > 0 && node_lease_bytes(n) > n->o.lease_bytes_max / 4 * 3;

    return oldest_plus_ms(waiting, are_scarce ? WAIT_MS : max_u64(WAIT_MS, waiting->count * WAIT_PER_LEASE_MS));
}

static void forget(struct key_leases *k, int64_t id)
{
    struct candidate *c = u64_map_remove(&k->by_id, (uint64_t)id);

    if (c == NULL)
        return;
    list_remove(&c->link);
    c->in->count--;
    mem_free(c);
}

static void nominate(struct node *n, int64_t id, struct candidates *list)
{
    struct candidate *c = mem_alloc(sizeof *c);

    forget(key_leases_of(n), id);
    *c = (struct candidate){.in = list, .id = id, .since_ms = n->now_ms};
    list_add_tail(&list->all, &c->link);
    list->count++;
    u64_map_set(&key_leases_of(n)->by_id, (uint64_t)id, c);
}

static void forget_all(struct key_leases *k, struct candidates *list)
{
    while (list->count > 0)
        forget(k, oldest(list)->id);
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void note_named(void *ctx, int64_t lease)
{
    if (lease_id_is_per_key(lease))
        u64_map_set_number(ctx, (uint64_t)lease, 1);
}

/* False: no lease is safe to revoke behind this entry. */
static bool collect_named(void *ctx, enum raft_entry_type type, struct bytes entry)
{
    if (type != RAFT_ENTRY_NORMAL)
        return true;
    note_named(ctx, request_granted_lease(entry)); /* another lease may be about to take the ID */
    return request_each_put_lease(entry, note_named, ctx);
}

static bool contains_no_key(const void *set, struct bytes key, struct bytes *end)
{
    (void)set, (void)key, (void)end;
    return false;
}

/* A lease whose keys cannot be read stays until it expires. */
static bool has_no_key(const struct node *n, int64_t id)
{
    bool is_empty;

    if (MUTANT(KEY_LEASE_KEYS_IGNORED))
        return true;
    return kv_view_lease_within(n->view, id, &(struct kv_key_set){.contains = contains_no_key}, &is_empty) == OK &&
           is_empty;
}

/* Takes `count` leases off the due list. Returns how many of them may be revoked now; those are in `ids`. */
static size_t take_revocable(struct node *n, size_t count, int64_t *ids)
{
    struct key_leases *k = key_leases_of(n);
    struct u64_map named = {0};
    const bool knows_all = node_all_pending(n, collect_named, &named);
    size_t found = 0;

    for (size_t i = 0; i < count; i++) {
        const int64_t id = oldest(&k->due)->id;

        forget(k, id);
        if (!knows_all || u64_map_get_number(&named, (uint64_t)id) != 0) {
            nominate(n, id, &k->waiting);
            continue;
        }
        u64_map_remove_number(&k->unused, (uint64_t)id);
        if (has_no_key(n, id))
            ids[found++] = id;
    }
    u64_map_deinit(&named);
    return found;
}

/* A round is small, because writes wait for it. It grows with the grants, so that the revocations outrun any load. */
static void run_round(struct node *n)
{
    struct key_leases *k = key_leases_of(n);
    const size_t count = min_size(k->due.count, min_size(ROUND_LEASES + 2 * k->grant_count, ROUND_LEASES_MAX));
    int64_t *ids = mem_realloc_array(NULL, count, sizeof *ids);
    const size_t found = take_revocable(n, count, ids);

    k->grant_count = 0;
    k->last_index = node_revoke_leases(n, ids, found);
    mem_free(ids);
}

static bool may_run_round(const struct node *n)
{
    const bool is_needed =
        node_is_lone_store(n) || (n->o.lease_bytes_max > 0 && node_lease_bytes(n) > n->o.lease_bytes_max / 2);

    return is_needed && n->life == LIFE_READY && node_lease_is_promoted(n) &&
           kv_view_applied_index(n->view) >= key_leases_of(n)->last_index && disk_takes_writes(node_disk(n)) &&
           node_can_append(n);
}

static uint64_t round_ms(const struct node *n)
{
    const struct key_leases *k = key_leases_of(n);
    const unsigned part = k->shares_sync ? 2 : 1;

    if (k->due.count == 0 || !may_run_round(n))
        return UINT64_MAX;
    return oldest_plus_ms(&k->due, k->due.count >= ROUND_LEASES / part ? 0 : LINGER_MS / part);
}

void node_key_leases_share_sync(struct node *n)
{
    key_leases_of(n)->shares_sync = true;
}

/* --- the start of a TTL ----------------------------------------------------------------------- */

static void note_unused(struct node *n, int64_t id, uint64_t dated_ms)
{
    u64_map_set_number(&key_leases_of(n)->unused, (uint64_t)id, dated_ms + 1);
}

/* When its date was read, on the timers' clock. */
static uint64_t dated_ms(const struct node *n, const struct lease_change *grant)
{
    struct lease_time t;
    struct clock_progress age;

    if (grant->date.uptime_ms == 0 || !node_lease_is_promoted(n))
        return n->now_ms;
    t = node_lease_time(n);
    age = clock_reading_progress(&grant->date, &t.clocks);
    return age.is_known ? sub_or_zero(t.now_ms, (uint64_t)llabs(age.most_ms) + (uint64_t)(age.most_ms - age.least_ms))
                        : 0;
}

static void start_ttl(struct node *n, int64_t id)
{
    const uint64_t noted = u64_map_get_number(&key_leases_of(n)->unused, (uint64_t)id);

    if (noted == 0 || !node_lease_is_promoted(n))
        return;
    lessor_restart(node_lessor(n), id, node_fresh_ms(n));
    if (node_fresh_ms(n) >= noted + LEASE_DATE_LAG_MS && !MUTANT(LATE_KEY_KEEPS_DATE)) {
        const struct lease_time t = node_lease_time(n);

        lessor_review_one(node_lessor(n), id, REVIEW_ALL, &t);
        note_unused(n, id, t.now_ms);
    }
}

static void start_named_ttl(void *ctx, int64_t lease)
{
    if (lease_id_is_per_key(lease))
        start_ttl(ctx, lease);
}

/* The checkpoint is appended with the put, so it also holds if the program exits right after the response. */
void node_key_leases_see_proposal(struct node *n, struct bytes envelope)
{
    if (key_leases_of(n)->unused.count > 0 && request_writes_keys(envelope) && !MUTANT(PUT_OVERTAKES_DATE))
        request_each_put_lease(envelope, start_named_ttl, n);
}

/* --- the part --------------------------------------------------------------------------------- */

/* These leases do not wait, because a program may run for only a moment each time. A client whose put follows its grant
 * across a takeover finds no lease, and grants another. */
static void nominate_at_start(struct node *n, const struct applied_run *first)
{
    for (const struct lease_change *c = first->leases; c < first->leases + first->lease_count; c++)
        if (lease_id_is_per_key(c->id) && lessor_key_count(node_lessor(n), c->id) == 0)
            nominate(n, c->id, &key_leases_of(n)->due);
}

static void init(struct node *n, const struct applied_run *first)
{
    struct key_leases *k = key_leases_of(n);

    list_init(&k->waiting.all);
    list_init(&k->due.all);
    if (first->lease_count > 0 && !MUTANT(KEY_LEASE_KEPT_AT_START))
        nominate_at_start(n, first);
}

bool node_key_lease_is_unused(const struct node *n, int64_t id)
{
    return u64_map_get_number(&key_leases_of(n)->unused, (uint64_t)id) != 0;
}

static void take_change(struct node *n, const struct lease_change *c)
{
    struct key_leases *k = key_leases_of(n);

    switch (c->kind) {
    case LEASE_GRANTED:
        k->grant_count++;
        /* Before the member is ready, the grant is replayed, and its date says when the TTL started. */
        if ((n->life >= LIFE_READY || MUTANT(REPLAYED_PUT_STARTS_TTL)) && !MUTANT(KEY_LEASE_RUNS_UNUSED))
            note_unused(n, c->id, dated_ms(n, c));
        nominate(n, c->id, MUTANT(KEY_LEASE_NOT_AWAITED) ? &k->due : &k->waiting);
        break;
    case LEASE_KEY_DETACHED:
        nominate(n, c->id, &k->due);
        break;
    case LEASE_KEY_ATTACHED:
    case LEASE_REVOKED:
        start_ttl(n, c->id);
        u64_map_remove_number(&k->unused, (uint64_t)c->id);
        forget(k, c->id);
        break;
    case LEASE_CHECKPOINTED:
    case LEASE_DATE_DROPPED:
        break;
    }
}

static void applied(struct node *n, const struct applied_run *run)
{
    for (size_t i = 0; i < run->lease_count; i++)
        if (lease_id_is_per_key(run->leases[i].id))
            take_change(n, &run->leases[i]);
}

static void turn(struct node *n)
{
    struct key_leases *k = key_leases_of(n);

    while (n->now_ms >= wait_end_ms(n)) {
        const int64_t id = oldest(&k->waiting)->id;

        /* A lone store's round will find out whether the put is still on its way. */
        if (!node_is_lone_store(n))
            u64_map_remove_number(&k->unused, (uint64_t)id);
        nominate(n, id, &k->due);
    }
    if (n->now_ms >= round_ms(n))
        run_round(n);
    k->shares_sync = false;
}

static void leader_changed(struct node *n)
{
    key_leases_of(n)->last_index = 0;
}

static uint64_t deadline_ms(const struct node *n)
{
    const uint64_t at_ms = min_u64(wait_end_ms(n), round_ms(n));

    return max_u64(at_ms, n->now_ms + 1); /* a round may have proposed nothing, and left more */
}

static void deinit(struct node *n)
{
    struct key_leases *k = key_leases_of(n);

    forget_all(k, &k->waiting);
    forget_all(k, &k->due);
    u64_map_deinit(&k->by_id);
    u64_map_deinit(&k->unused);
}

static void check(const struct node *n)
{
    const struct key_leases *k = key_leases_of(n);

    assert(k->by_id.count == k->waiting.count + k->due.count);
}

const struct node_part node_key_leases_part = {
    .bytes = sizeof(struct key_leases),
    .init = init,
    .applied = applied,
    .turn = turn,
    .deadline_ms = deadline_ms,
    .leader_changed = leader_changed,
    .deinit = deinit,
    .check = check,
};
