#include "server/apply/relaxed.h"

#include "server/apply/request.h"

/* Whether `end` is the smallest key after all keys with `prefix`. */
static bool is_end_of(struct bytes end, struct bytes prefix)
{
    size_t same = prefix.len;

    while (same > 0 && prefix.data[same - 1] == 0xff)
        same--;
    return same > 0 && end.len == same && memcmp(end.data, prefix.data, same - 1) == 0 &&
           end.data[same - 1] == prefix.data[same - 1] + 1;
}

/* `end` empty: the single key. */
static bool are_below(const struct relaxed_prefixes *p, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    for (size_t i = 0; i < p->count; i++) {
        struct bytes prefix = bytes_str(p->items[i]);
        if (prefix.len > 0 && bytes_start_with(pb_bytes(key), prefix) &&
            (end.len == 0 || bytes_start_with(pb_bytes(end), prefix) || is_end_of(pb_bytes(end), prefix)))
            return true;
    }
    return false;
}

static bool txn_is_relaxed(const struct relaxed_prefixes *p, const Etcdserverpb__TxnRequest *q);

static bool ops_are_relaxed(const struct relaxed_prefixes *p, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    bool relaxed = true;

    for (size_t i = 0; i < count && relaxed; i++) {
        const Etcdserverpb__RequestOp *op = ops[i];
        switch (op->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            relaxed = are_below(p, op->request_put->key, (ProtobufCBinaryData){0});
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            relaxed = are_below(p, op->request_delete_range->key, op->request_delete_range->range_end);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            relaxed = txn_is_relaxed(p, op->request_txn);
            break;
        default:
            relaxed = false;
        }
    }
    return relaxed;
}

static bool txn_is_relaxed(const struct relaxed_prefixes *p, const Etcdserverpb__TxnRequest *q)
{
    return ops_are_relaxed(p, q->success, q->n_success) && ops_are_relaxed(p, q->failure, q->n_failure);
}

bool request_is_relaxed(const struct relaxed_prefixes *p, struct bytes envelope, struct arena *arena)
{
    const Internalpb__InternalRaftRequest *q;

    if (p->count == 0 || envelope.len == 0)
        return false;
    q = (const Internalpb__InternalRaftRequest *)pb_decode_in_place(&internalpb__internal_raft_request__descriptor,
                                                                    arena, envelope);
    if (q == NULL)
        return false;
    switch ((int)request_kind_of(q)) {
    case REQUEST_PUT:
        return are_below(p, q->put->key, (ProtobufCBinaryData){0});
    case REQUEST_DELETE_RANGE:
        return are_below(p, q->delete_range->key, q->delete_range->range_end);
    case REQUEST_TXN:
        return txn_is_relaxed(p, q->txn);
    default:
        return false;
    }
}
