/* txn -- runs put, delete and transaction requests against the open run of the store, and read-only transactions
 * against a view (docs/etcd/behaviour.md 1.3 to 1.5). Equal input gives equal results on every member. */
#ifndef ORLOP_SERVER_APPLY_TXN_H
#define ORLOP_SERVER_APPLY_TXN_H

#include "server/apply/events.h"
#include "server/apply/reader.h"

/* Where a write runs. Everything is borrowed. */
struct txn_env {
    struct kv_txn *txn;
    struct arena *arena; /* replies and copies; lives until the reply is encoded */
    struct event_recorder *events;
    bool (*lease_exists)(void *ctx, int64_t id);
    void *ctx;
    uint64_t put_count, delete_count; /* operations that ran */
    uint64_t put_bytes;               /* keys and values of the puts */
};

/* A status other than OK changed nothing; err is disk trouble only. */
struct txn_outcome {
    err_t err;
    enum status status;
};

/* *prev_out is set when the request asks for prev_kv and there was one (else NULL). */
struct txn_outcome txn_put(struct txn_env *env, const Etcdserverpb__PutRequest *q, const struct kv_pair **prev_out);
/* *deleted has only its count, unless the request asks for prev_kv. */
struct txn_outcome txn_delete_range(struct txn_env *env, const Etcdserverpb__DeleteRangeRequest *q,
                                    struct kv_pairs *deleted);
/* Headers inside hold only revisions; the caller fills in the outermost one. */
struct txn_outcome txn_run(struct txn_env *env, const Etcdserverpb__TxnRequest *q, Etcdserverpb__TxnResponse **out);

/* A transaction of reads. bytes_max caps what it may hold. */
struct txn_outcome txn_read(const struct reader *r, const Etcdserverpb__TxnRequest *q, size_t bytes_max,
                            struct arena *arena, Etcdserverpb__TxnResponse **out);

/* For replies. */
Mvccpb__KeyValue *pb_of_pair(struct arena *arena, const struct kv_pair *p);

#endif
