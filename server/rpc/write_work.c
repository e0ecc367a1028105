#include "server/rpc/write_work.h"

#include "base/min.h"
#include "server/apply/range.h"

enum { REQUEST_US = 4, BYTES_PER_US = 200, OP_US = 2, SEEK_US = 20, SCANNED_KEY_US = 1, DELETED_KEY_US = 4 };

uint64_t write_work_of_bytes(size_t request_bytes)
{
    return REQUEST_US + request_bytes / BYTES_PER_US;
}

static uint64_t work_of_range(struct kv_view *view, struct kv_range range, uint64_t keys_max, uint64_t key_us)
{
    if (range.end.len == 0)
        return OP_US;
    return SEEK_US + key_us * min_u64((uint64_t)kv_view_count_at_least(view, range), keys_max);
}

uint64_t write_work_of_delete(struct kv_view *view, const Etcdserverpb__DeleteRangeRequest *q)
{
    return work_of_range(view, range_of(q->key, q->range_end), UINT64_MAX, DELETED_KEY_US);
}

static uint64_t work_of_read(struct kv_view *view, const Etcdserverpb__RangeRequest *q)
{
    const bool ends_early = range_is_plain(q) && (q->count_only || q->limit > 0);

    return work_of_range(view, range_of(q->key, q->range_end),
                         !ends_early     ? UINT64_MAX
                         : q->count_only ? 0
                                         : (uint64_t)q->limit,
                         SCANNED_KEY_US);
}

static uint64_t work_of_ops(struct kv_view *view, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    uint64_t work = 0;

    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            work += work_of_read(view, ops[i]->request_range);
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            work += write_work_of_delete(view, ops[i]->request_delete_range);
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            work += write_work_of_txn(view, ops[i]->request_txn);
        else
            work += OP_US;
    }
    return work;
}

uint64_t write_work_of_txn(struct kv_view *view, const Etcdserverpb__TxnRequest *q)
{
    const uint64_t success = work_of_ops(view, q->success, q->n_success);
    const uint64_t failure = work_of_ops(view, q->failure, q->n_failure);
    uint64_t work = success > failure ? success : failure;

    for (size_t i = 0; i < q->n_compare; i++)
        work += work_of_range(view, range_of(q->compare[i]->key, q->compare[i]->range_end), UINT64_MAX, SCANNED_KEY_US);
    return work;
}
