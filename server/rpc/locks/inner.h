/* inner -- what Lock and Election do in their caller's name: the same writes that a client of his
 * own could send, with the same limits, as if the services were clients themselves
 * (docs/etcd/behaviour.md 7). */
#ifndef ORLOP_SERVER_RPC_INNER_H
#define ORLOP_SERVER_RPC_INNER_H

#include "server/rpc/rpc_private.h"

/* Ends the call. Whatever an inner request is refused with comes out as UNKNOWN, with its text; but
 * a deadline keeps its code. */
void inner_refuse(struct grpc_call *call, enum status status);

/* A transaction that does one thing if `key` was created at that revision (0: if it is not there),
 * and else another; two operations each at most. Everything lives in `arena`, and borrows what it
 * is given. */
Etcdserverpb__TxnRequest *inner_if_created(struct arena *arena, struct bytes key, int64_t revision);
void inner_then(Etcdserverpb__TxnRequest *q, Etcdserverpb__RequestOp *op);
void inner_else(Etcdserverpb__TxnRequest *q, Etcdserverpb__RequestOp *op);
Etcdserverpb__RequestOp *inner_put(struct arena *arena, struct bytes key, struct bytes value, int64_t lease);
Etcdserverpb__RequestOp *inner_delete(struct arena *arena, struct bytes key);
Etcdserverpb__RequestOp *inner_get(struct arena *arena, struct bytes key);
Etcdserverpb__RequestOp *inner_txn(struct arena *arena, Etcdserverpb__TxnRequest *nested);
Etcdserverpb__RequestOp *inner_count(struct arena *arena, struct kv_range range);

/* What is proposed next with `r`, in this turn, is judged by the caller's rights. */
void inner_act_for(struct grpc_call *call, struct rpc_server *s, struct node_request *r);
/* As node_propose(); `reserve` for what gives space back. */
enum status inner_propose_txn(struct rpc_server *s, struct node_request *r, const Etcdserverpb__TxnRequest *q,
                              bool reserve);
enum status inner_propose_delete(struct rpc_server *s, struct node_request *r, struct bytes key);
/* The lease of one who brings none: a minute, and nobody renews it. */
enum status inner_propose_lease(struct rpc_server *s, struct node_request *r, int64_t *id);

/* One write of a unary call. `then` gets the reply of one that was done; any other ends the call by
 * `refuse`, which is inner_refuse() if nobody sets another. */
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
void inner_write_start(struct inner_write *w, enum status status); /* of the proposal of w->request */

#endif
