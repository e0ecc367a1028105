#include "server/apply/rights.h"

static struct txn_outcome decided(bool allowed)
{
    return (struct txn_outcome){OK, allowed ? STATUS_OK : STATUS_AUTH_DENIED};
}

static bool refused(struct txn_outcome o)
{
    return o.err != OK || o.status != STATUS_OK;
}

static bool may(const struct auth_user *user, enum auth_right right, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    return auth_user_may(user, right, pb_bytes(key), pb_bytes(end));
}

bool rights_range(const struct auth_user *user, const Etcdserverpb__RangeRequest *q)
{
    return may(user, AUTH_READ, q->key, q->range_end);
}

static bool may_compare(const struct auth_user *user, const Etcdserverpb__TxnRequest *q)
{
    for (size_t i = 0; i < q->n_compare; i++)
        if (!may(user, AUTH_READ, q->compare[i]->key, q->compare[i]->range_end))
            return false;
    return true;
}

static bool may_read_all(const struct auth_user *user, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN
                ? !rights_read_txn(user, ops[i]->request_txn)
                : !rights_range(user, ops[i]->request_range))
            return false;
    return true;
}

bool rights_read_txn(const struct auth_user *user, const Etcdserverpb__TxnRequest *q)
{
    return may_compare(user, q) && may_read_all(user, q->success, q->n_success) &&
           may_read_all(user, q->failure, q->n_failure);
}

static bool spans_contain(const void *set, struct bytes key, struct bytes *end)
{
    const struct key_spans *spans = set;
    size_t low = 0, high = spans->count;

    while (low < high) { /* finds the position after the last span that starts at or before the key */
        size_t mid = (low + high) / 2;
        if (bytes_cmp(spans->items[mid].from, key) <= 0)
            low = mid + 1;
        else
            high = mid;
    }
    if (low == 0)
        return false;
    *end = spans->items[low - 1].to;
    return end->len == 0 || bytes_cmp(key, *end) < 0;
}

struct kv_key_set rights_key_set(const struct auth_user *user, enum auth_right right, uint64_t auth_revision)
{
    return (struct kv_key_set){spans_contain, &user->keys[right], auth_revision};
}

/* Revoking or renewing a lease deletes its keys or keeps them alive. */
struct txn_outcome rights_lease(const struct rights *r, int64_t lease)
{
    const struct kv_key_set writable = rights_key_set(r->user, AUTH_WRITE, r->auth_revision);
    bool within;
    err_t err;

    if (lease == 0 || r->user->is_root)
        return decided(true);
    err = kv_run_lease_within(r->store, lease, &writable, &within);
    return err == OK ? decided(within) : (struct txn_outcome){err, STATUS_OK};
}

struct txn_outcome rights_put(const struct rights *r, const Etcdserverpb__PutRequest *q)
{
    const ProtobufCBinaryData single = {0};

    if (!may(r->user, AUTH_WRITE, q->key, single) || (q->prev_kv && !may(r->user, AUTH_READ, q->key, single)))
        return decided(false);
    return rights_lease(r, q->lease);
}

struct txn_outcome rights_delete(const struct rights *r, const Etcdserverpb__DeleteRangeRequest *q)
{
    return decided(may(r->user, AUTH_WRITE, q->key, q->range_end) &&
                   (!q->prev_kv || may(r->user, AUTH_READ, q->key, q->range_end)));
}

static struct txn_outcome check_op(const struct rights *r, const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return decided(rights_range(r->user, op->request_range));
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return rights_put(r, op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return rights_delete(r, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return rights_txn(r, op->request_txn);
    default:
        return decided(false);
    }
}

static struct txn_outcome check_ops(const struct rights *r, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct txn_outcome o = check_op(r, ops[i]);
        if (refused(o))
            return o;
    }
    return decided(true);
}

struct txn_outcome rights_txn(const struct rights *r, const Etcdserverpb__TxnRequest *q)
{
    struct txn_outcome o;

    if (!may_compare(r->user, q))
        return decided(false);
    o = check_ops(r, q->success, q->n_success);
    return refused(o) ? o : check_ops(r, q->failure, q->n_failure);
}
