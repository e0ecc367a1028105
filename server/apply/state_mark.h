/* state_mark -- digests of the replicated state after one log entry, which members compare (node_compare.c).
 *
 * Members that have applied the same entries to the same state have equal marks at equal indexes.
 * The digests of leases and users describe the content, not its encoding or its past, so they also
 * match between members that were imported or restored at different moments. They are part of the
 * peer protocol: a change needs a new route. */
#ifndef ORLOP_SERVER_APPLY_STATE_MARK_H
#define ORLOP_SERVER_APPLY_STATE_MARK_H

#include <stdint.h>

struct auth_state;

/* Runs end at different indexes on different members, so there is also a mark at every multiple of this. */
enum { STATE_MARK_EVERY = 256 };

enum state_digest {
    STATE_REVISIONS, /* the current and the compact revision */
    STATE_RECORDS,   /* kv_view_chain(): comparable only between stores with the same kv_view_chain_from() */
    STATE_LEASES,    /* ids and TTLs */
    STATE_USERS,     /* users, roles, permissions, the auth revision, and whether authentication is on */
    STATE_PASSWORDS, /* apart, because members of etcd 3.4 each salted a password on their own */
    STATE_DIGEST_COUNT,
};

struct state_mark {
    uint64_t index; /* 0: there is no mark */
    uint64_t digests[STATE_DIGEST_COUNT];
};

/* STATE_LEASES is the sum of these. */
uint64_t state_mark_lease(int64_t id, int64_t ttl);
void state_mark_set_keys(struct state_mark *m, int64_t revision, int64_t compact_rev, uint64_t chain);
void state_mark_set_users(struct state_mark *m, const struct auth_state *auth);

#endif
