/* inner -- the requests that Lock and Election make on behalf of their caller. They are the same writes that the
 * caller's own client could send, with the same limits, as if the services were clients (docs/etcd/behaviour.md 7). */
#ifndef ORLOP_SERVER_RPC_INNER_H
#define ORLOP_SERVER_RPC_INNER_H

#include "server/rpc/rpc_private.h"

/* Ends the call. An inner request's error is returned as UNKNOWN with its text, except that an expired deadline keeps
 * its code. */
void inner_refuse(struct grpc_call *call, enum status status);

/* A transaction that compares the create revision of `key` (0: the key does not exist), with at most two operations in
 * each branch. Everything is allocated in `arena`, and borrows its arguments. */
Etcdserverpb__TxnRequest *inner_if_created(struct arena *arena, struct bytes key, int64_t revision);
void inner_then(Etcdserverpb__TxnRequest *q, Etcdserverpb__RequestOp *op);
void inner_else(Etcdserverpb__TxnRequest *q, Etcdserverpb__RequestOp *op);
Etcdserverpb__RequestOp *inner_put(struct arena *arena, struct bytes key, struct bytes value, int64_t lease);
Etcdserverpb__RequestOp *inner_delete(struct arena *arena, struct bytes key);
Etcdserverpb__RequestOp *inner_get(struct arena *arena, struct bytes key);
Etcdserverpb__RequestOp *inner_txn(struct arena *arena, Etcdserverpb__TxnRequest *nested);
Etcdserverpb__RequestOp *inner_count(struct arena *arena, struct kv_range range);

/* The next proposal with `r` in this loop iteration runs with the caller's permissions. */
void inner_act_for(struct grpc_call *call, struct rpc_server *s, struct node_request *r);
/* As node_propose(). Set `reserve` for a write that frees space. */
enum status inner_propose_txn(struct rpc_server *s, struct node_request *r, const Etcdserverpb__TxnRequest *q,
                              bool reserve);
enum status inner_propose_delete(struct rpc_server *s, struct node_request *r, struct bytes key);
/* The lease for a caller that supplies none. Its TTL is one minute, and it is never renewed. */
enum status inner_propose_lease(struct rpc_server *s, struct node_request *r, int64_t *id);

/* One write of a unary call. On success `then` gets the reply. On failure `refuse` ends the call; its default is
 * inner_refuse(). */
struct inner_write {
    struct rpc_job job;
    struct node_request request;
    struct rpc_server *server;
    void (*then)(struct grpc_call *call, struct rpc_server *s, struct bytes reply, void *ctx);
    void (*refuse)(struct grpc_call *call, enum status status);
    void *ctx;
};
struct inner_write *
inner_write_new(struct grpc_call *call, struct rpc_server *s,
                void (*then)(struct grpc_call *call, struct rpc_server *s, struct bytes reply, void *ctx), void *ctx);
void inner_write_start(struct inner_write *w, enum status status); /* `status`: of proposing w->request */

#endif
