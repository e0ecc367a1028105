#include "server/rpc/locks/inner.h"

#include <assert.h>

#include "server/apply/txn_check.h"
#include "server/rpc/caller.h"

enum { OPS_MAX = 2, LEASE_SECONDS = 60 };

void inner_refuse(struct grpc_call *call, enum status status)
{
    grpc_call_fail(call, status == STATUS_DEADLINE ? GRPC_DEADLINE_EXCEEDED : GRPC_UNKNOWN, status);
}

/* --- transactions ----------------------------------------------------------------------------- */

Etcdserverpb__TxnRequest *inner_if_created(struct arena *arena, struct bytes key, int64_t revision)
{
    Etcdserverpb__TxnRequest *q = arena_alloc(arena, sizeof *q);
    Etcdserverpb__Compare *c = arena_alloc(arena, sizeof *c);

    etcdserverpb__txn_request__init(q);
    etcdserverpb__compare__init(c);
    c->key = pb_binary(key);
    c->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    c->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    c->create_revision = revision;
    q->compare = arena_alloc(arena, sizeof *q->compare);
    q->compare[q->n_compare++] = c;
    q->success = arena_alloc(arena, OPS_MAX * sizeof *q->success);
    q->failure = arena_alloc(arena, OPS_MAX * sizeof *q->failure);
    return q;
}

void inner_then(Etcdserverpb__TxnRequest *q, Etcdserverpb__RequestOp *op)
{
    assert(q->n_success < OPS_MAX);
    q->success[q->n_success++] = op;
}

void inner_else(Etcdserverpb__TxnRequest *q, Etcdserverpb__RequestOp *op)
{
    assert(q->n_failure < OPS_MAX);
    q->failure[q->n_failure++] = op;
}

static Etcdserverpb__RequestOp *op_new(struct arena *arena, Etcdserverpb__RequestOp__RequestCase kind)
{
    Etcdserverpb__RequestOp *op = arena_alloc(arena, sizeof *op);

    etcdserverpb__request_op__init(op);
    op->request_case = kind;
    return op;
}

Etcdserverpb__RequestOp *inner_put(struct arena *arena, struct bytes key, struct bytes value, int64_t lease)
{
    Etcdserverpb__RequestOp *op = op_new(arena, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT);

    op->request_put = arena_alloc(arena, sizeof *op->request_put);
    etcdserverpb__put_request__init(op->request_put);
    op->request_put->key = pb_binary(key);
    op->request_put->value = pb_binary(value);
    op->request_put->lease = lease;
    return op;
}

Etcdserverpb__RequestOp *inner_delete(struct arena *arena, struct bytes key)
{
    Etcdserverpb__RequestOp *op = op_new(arena, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE);

    op->request_delete_range = arena_alloc(arena, sizeof *op->request_delete_range);
    etcdserverpb__delete_range_request__init(op->request_delete_range);
    op->request_delete_range->key = pb_binary(key);
    return op;
}

Etcdserverpb__RequestOp *inner_get(struct arena *arena, struct bytes key)
{
    Etcdserverpb__RequestOp *op = op_new(arena, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE);

    op->request_range = arena_alloc(arena, sizeof *op->request_range);
    etcdserverpb__range_request__init(op->request_range);
    op->request_range->key = pb_binary(key);
    return op;
}

Etcdserverpb__RequestOp *inner_txn(struct arena *arena, Etcdserverpb__TxnRequest *nested)
{
    Etcdserverpb__RequestOp *op = op_new(arena, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN);

    op->request_txn = nested;
    return op;
}

Etcdserverpb__RequestOp *inner_count(struct arena *arena, struct kv_range range)
{
    Etcdserverpb__RequestOp *op = inner_get(arena, range.key);

    op->request_range->range_end = pb_binary(range.end);
    op->request_range->count_only = true;
    return op;
}

/* --- proposals -------------------------------------------------------------------------------- */

void inner_act_for(struct grpc_call *call, struct rpc_server *s, struct node_request *r)
{
    enum status status = rpc_caller(call, s, &r->by);

    (void)status; /* an expired token leaves an anonymous caller, which is rejected */
}

enum status inner_propose_txn(struct rpc_server *s, struct node_request *r, const Etcdserverpb__TxnRequest *q,
                              bool reserve)
{
    struct arena arena = {0};
    enum status status = txn_validate(q, s->o.txn_ops_max, &arena);

    if (status == STATUS_OK)
        status = node_propose(s->node, r, REQUEST_TXN, pb_encode_arena(&q->base, &arena), txn_cost(q), reserve);
    arena_deinit(&arena);
    return status;
}

enum status inner_propose_delete(struct rpc_server *s, struct node_request *r, struct bytes key)
{
    Etcdserverpb__DeleteRangeRequest q = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    struct buf body = {0};
    enum status status;

    if (key.len == 0)
        return STATUS_EMPTY_KEY;
    q.key = pb_binary(key);
    pb_encode(&q.base, &body);
    status = node_propose(s->node, r, REQUEST_DELETE_RANGE, buf_bytes(&body), 0, false);
    buf_deinit(&body);
    return status;
}

enum status inner_propose_lease(struct rpc_server *s, struct node_request *r, int64_t *id)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct buf body = {0};
    enum status status;

    q.ttl = LEASE_SECONDS;
    q.id = *id = node_next_lease_id(s->node);
    pb_encode(&q.base, &body);
    status = node_propose(s->node, r, REQUEST_LEASE_GRANT, buf_bytes(&body), LEASE_GRANT_COST, false);
    buf_deinit(&body);
    return status;
}

/* --- one write of a call ---------------------------------------------------------------------- */

static void write_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct inner_write *w = LIST_ENTRY(request, struct inner_write, request);

    w->request.done = NULL;
    if (status == STATUS_OK)
        w->then(w->job.call, w->server, reply, w->ctx);
    else
        w->refuse(w->job.call, status);
}

static enum status identify(struct node_request *request)
{
    const struct inner_write *w = LIST_ENTRY(request, struct inner_write, request);

    return rpc_caller(w->job.call, w->server, &request->by);
}

static void write_deinit(struct rpc_job *job)
{
    struct inner_write *w = LIST_ENTRY(job, struct inner_write, job);

    if (w->request.done != NULL)
        node_forget(w->server->node, &w->request);
}

struct inner_write *inner_write_new(struct grpc_call *call, struct rpc_server *s,
                                    void (*then)(struct grpc_call *, struct rpc_server *, struct bytes, void *),
                                    void *ctx)
{
    struct inner_write *w = arena_zalloc(grpc_call_arena(call), sizeof *w);

    w->job.deinit = write_deinit;
    w->request.done = write_done;
    w->request.identify = identify;
    w->server = s;
    w->then = then;
    w->refuse = inner_refuse;
    w->ctx = ctx;
    w->job.call = call;
    inner_act_for(call, s, &w->request);
    return w;
}

void inner_write_start(struct inner_write *w, enum status status)
{
    if (status != STATUS_OK) {
        w->refuse(w->job.call, status);
        return;
    }
    rpc_job_start(w->server, w->job.call, &w->job);
    list_remove(&w->job.link); /* the reply arrives by callback */
}
