#include "server/node/node_put_ttl.h"

#include <assert.h>

#include "base/mutant.h"
#include "base/prng.h"
#include "server/apply/txn_check.h"
#include "server/node/node_private.h"

#define FIRST_ID ((int64_t)PER_KEY_LEASE_PREFIX << PER_KEY_LEASE_SHIFT)
#define ID_COUNT (INT64_C(1) << PER_KEY_LEASE_SHIFT)

struct put_ttl {
    struct prng prng;
    /* No unapplied entry grants an ID in [next_id, end_id), and while there is such an ID, none changes the members. */
    int64_t next_id, end_id;
};

static struct put_ttl *put_ttl_of(const struct node *n)
{
    return n->parts[PART_PUT_TTL];
}

static void move_elsewhere(struct put_ttl *p)
{
    p->next_id = FIRST_ID + (int64_t)prng_below(&p->prng, ID_COUNT);
    p->end_id = 0;
}

static bool narrow_ids(void *ctx, enum raft_entry_type type, struct bytes entry)
{
    struct put_ttl *p = ctx;
    const int64_t id = type == RAFT_ENTRY_NORMAL ? request_granted_lease(entry) : p->next_id;

    if (id >= p->next_id && id < p->end_id)
        p->end_id = id;
    return true;
}

void node_put_ttl_see_proposal(struct node *n, enum raft_entry_type type, struct bytes entry)
{
    if (!MUTANT(PUT_TTL_MISSES_NEW_GRANT))
        narrow_ids(put_ttl_of(n), type, entry);
}

static bool lease_exists(struct node *n, int64_t id)
{
    int64_t ttl, left_ms;

    return lessor_get(node_lessor(n), id, n->now_ms, &ttl, &left_ms) && !MUTANT(PUT_TTL_MISSES_LEASE);
}

/* 0: the next one is not free. */
static int64_t take_id(struct node *n)
{
    struct put_ttl *p = put_ttl_of(n);

    if (p->next_id >= p->end_id) {
        p->end_id = FIRST_ID + ID_COUNT;
        if (!MUTANT(PUT_TTL_MISSES_OLD_GRANT))
            node_all_pending(n, narrow_ids, p);
    }
    if (p->next_id < p->end_id && !lease_exists(n, p->next_id))
        return p->next_id++;
    move_elsewhere(p);
    return 0;
}

enum status node_propose_put_ttl(struct node *n, struct node_request *r, struct bytes put, int64_t ttl, int64_t cost)
{
    enum { PUT_FIELD_LEASE = 3 };
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct buf leased = {0};
    enum status status;

    if (n->life != LIFE_READY || !node_is_embedded_sole_member(n) || node_leases_are_full(n))
        return STATUS_LEASE_NOT_FOUND;
    grant.ttl = ttl;
    grant.id = take_id(n);
    if (grant.id == 0)
        return STATUS_LEASE_NOT_FOUND;
    buf_append_bytes(&leased, put);
    wire_append_uint(&leased, PUT_FIELD_LEASE, (uint64_t)grant.id);
    status = node_propose_behind_grant(n, r, &grant, buf_bytes(&leased), cost + LEASE_GRANT_COST);
    buf_deinit(&leased);
    if (status == STATUS_OK)
        node_key_leases_share_sync(n);
    return status;
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    prng_init(&put_ttl_of(n)->prng, n->o.seed);
    move_elsewhere(put_ttl_of(n));
}

static void check(const struct node *n)
{
    const struct put_ttl *p = put_ttl_of(n);

    assert(p->next_id >= p->end_id || (lease_id_is_per_key(p->next_id) && lease_id_is_per_key(p->end_id - 1)));
}

const struct node_part node_put_ttl_part = {.bytes = sizeof(struct put_ttl), .init = init, .check = check};
