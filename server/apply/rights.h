/* rights -- permission checks for requests that access keys (docs/etcd/raft-wire.md 5.2).
 *
 * Checks the original request, before any rewriting, and every part of it: comparisons, both branches of a transaction
 * whatever the comparisons yield, nested transactions, the keys that prev_kv would return, and the other keys attached
 * to a put's lease. */
#ifndef ORLOP_SERVER_APPLY_RIGHTS_H
#define ORLOP_SERVER_APPLY_RIGHTS_H

#include "server/apply/txn.h"
#include "server/auth/auth_store.h"

struct rights {
    const struct auth_user *user; /* borrowed */
    uint64_t auth_revision;       /* of the state that holds the user */
    struct kv_store *store;       /* with an open run */
};

/* The keys that the user's roles grant; root needs none. Borrows the user. */
struct kv_key_set rights_key_set(const struct auth_user *user, enum auth_right right, uint64_t auth_revision);

bool rights_range(const struct auth_user *user, const Etcdserverpb__RangeRequest *q);
/* For read-only transactions. */
bool rights_read_txn(const struct auth_user *user, const Etcdserverpb__TxnRequest *q);

/* These fail with STATUS_AUTH_DENIED, or with a storage error. */
struct txn_outcome rights_put(const struct rights *r, const Etcdserverpb__PutRequest *q);
struct txn_outcome rights_delete(const struct rights *r, const Etcdserverpb__DeleteRangeRequest *q);
struct txn_outcome rights_txn(const struct rights *r, const Etcdserverpb__TxnRequest *q);
struct txn_outcome rights_lease(const struct rights *r, int64_t lease); /* needs write access to all its keys */

#endif
