/* Checks the puts of a write against the quotas by prefix, before it is proposed. */
#include "server/rpc/caller.h"
#include "server/usage/prefix_quotas.h"

/* A caller who may not write the key is denied later, and must not learn here what the prefix holds. */
bool write_quota_allows_put(struct grpc_call *call, struct rpc_server *s, struct bytes key, struct bytes value)
{
    char refusal[QUOTA_REFUSAL_BYTES];
    const struct auth_user *user;
    enum status status;

    if (!prefix_quotas_any(s->o.quotas) || prefix_quotas_allow(s->o.quotas, rpc_view(s), key, value, refusal))
        return true;
    status = rpc_user(call, s, &user);
    if (status != STATUS_OK || (user != NULL && !auth_user_may(user, AUTH_WRITE, key, (struct bytes){0})))
        return true;
    grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED, refusal);
    return false;
}

static bool allows_put(struct grpc_call *call, struct rpc_server *s, const Etcdserverpb__PutRequest *q)
{
    return q->ignore_value || write_quota_allows_put(call, s, pb_bytes(q->key), pb_bytes(q->value));
}

static bool allows_txn(struct grpc_call *call, struct rpc_server *s, const Etcdserverpb__TxnRequest *q)
{
    for (size_t i = 0; i < q->n_success + q->n_failure; i++) {
        const Etcdserverpb__RequestOp *op = i < q->n_success ? q->success[i] : q->failure[i - q->n_success];

        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT && !allows_put(call, s, op->request_put))
            return false;
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN && !allows_txn(call, s, op->request_txn))
            return false;
    }
    return true;
}

bool write_quota_allows(struct grpc_call *call, struct rpc_server *s, const struct key_write *w)
{
    if (!prefix_quotas_any(s->o.quotas) || w->kind == REQUEST_DELETE_RANGE)
        return true;
    return w->kind == REQUEST_PUT ? allows_put(call, s, (const Etcdserverpb__PutRequest *)w->decoded)
                                  : allows_txn(call, s, (const Etcdserverpb__TxnRequest *)w->decoded);
}
