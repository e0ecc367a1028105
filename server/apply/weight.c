#include "server/apply/weight.h"

#include "base/min.h"
#include "server/apply/range.h"

enum {
    READ_BYTES = 384,     /* of a key that is read: its place in lists and in the answer */
    DELETED_BYTES = 1024, /* of one that is deleted: also the overlay, and three rows in batch and tables */
    DELETED_KEY_COPIES = 8,
    SENT_COPIES = 3,       /* of what goes into an answer, and as many for an event */
    RECORD_BYTES_MIN = 24, /* what the least of keys adds to the size of the store */
};

/* --- the parts of a request ------------------------------------------------------------------------------------ */

static void tell(const struct weight_walk *w, const enum auth_right right, const struct weight_part *p)
{
    if (w->user == NULL || auth_user_may(w->user, right, p->range.key, p->range.end))
        w->each(w->ctx, p);
}

/* Of the pair that a change replaces. */
static uint32_t prev_copies(const struct weight_walk *w, const bool prev_kv)
{
    const uint32_t sent = (uint32_t)prev_kv + (uint32_t)w->prev_events;

    return sent == 0 ? 0 : 1 + sent * SENT_COPIES;
}

void weight_walk_delete(const struct weight_walk *w, const Etcdserverpb__DeleteRangeRequest *q)
{
    const uint32_t copies = prev_copies(w, q->prev_kv);

    tell(w, AUTH_WRITE,
         &(struct weight_part){.range = range_of(q->key, q->range_end),
                               .each_bytes = DELETED_BYTES,
                               .key_copies = DELETED_KEY_COPIES + copies,
                               .value_copies = copies});
}

static void walk_put(const struct weight_walk *w, const Etcdserverpb__PutRequest *q)
{
    const uint32_t copies = prev_copies(w, q->prev_kv || q->ignore_value);

    if (copies > 0)
        tell(w, AUTH_WRITE, &(struct weight_part){.range.key = pb_bytes(q->key), .value_copies = copies});
}

static void walk_range(const struct weight_walk *w, const Etcdserverpb__RangeRequest *q)
{
    const bool plain = range_is_plain(q);
    const bool sent_whole = plain || q->limit <= 0; /* else all are read, and a few sent */
    const uint32_t copies = sent_whole ? 1 + SENT_COPIES : 1;

    if (q->count_only)
        return;
    tell(w, AUTH_READ,
         &(struct weight_part){.range = range_of(q->key, q->range_end),
                               .rev = q->revision,
                               .limit = plain && q->limit > 0 ? (uint64_t)q->limit : 0,
                               .each_bytes = READ_BYTES,
                               .key_copies = copies,
                               .value_copies = range_reads_values(q) ? copies : 0});
}

static void walk_compare(const struct weight_walk *w, const Etcdserverpb__Compare *c)
{
    const struct weight_part p = {
        .range = range_of(c->key, c->range_end), .each_bytes = READ_BYTES, .key_copies = 1, .value_copies = 1};

    if (c->range_end.len > 0 || c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE)
        tell(w, AUTH_READ, &p);
}

static void walk_ops(const struct weight_walk *w, Etcdserverpb__RequestOp *const *ops, const size_t count)
{
    for (size_t i = 0; i < count; i++) {
        switch (ops[i]->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            walk_range(w, ops[i]->request_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            walk_put(w, ops[i]->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            weight_walk_delete(w, ops[i]->request_delete_range);
            break;
        default: /* txn_validate() has seen that it is something */
            weight_walk_txn(w, ops[i]->request_txn);
        }
    }
}

void weight_walk_txn(const struct weight_walk *w, const Etcdserverpb__TxnRequest *q)
{
    for (size_t i = 0; i < q->n_compare; i++)
        walk_compare(w, q->compare[i]);
    walk_ops(w, q->success, q->n_success);
    walk_ops(w, q->failure, q->n_failure);
}

/* --- what one weighs ------------------------------------------------------------------------------------------- */

static uint64_t keys_max(const struct weight_part *p, const uint64_t store_bytes)
{
    const uint64_t all = store_bytes / RECORD_BYTES_MIN;

    return p->range.end.len == 0 ? 1 : p->limit > 0 ? min_u64(p->limit, all) : all;
}

uint64_t weight_bound(struct kv_view *view, const struct weight_part *p, const uint64_t pair_bytes_max)
{
    const uint64_t store_bytes = (uint64_t)(p->rev > 0 ? kv_view_db_bytes(view) : kv_view_db_bytes_in_use(view));
    const uint64_t keys = keys_max(p, store_bytes);
    uint64_t bytes;

    if (__builtin_mul_overflow(keys, pair_bytes_max, &bytes) || bytes > store_bytes)
        bytes = store_bytes;
    return keys * p->each_bytes + bytes * (p->key_copies > p->value_copies ? p->key_copies : p->value_copies);
}

err_t weight_add(struct kv_view *view, const struct weight_part *p, const uint64_t sum_max, uint64_t *sum)
{
    /* Of any other revision the write will be refused; or that is the newest by then. */
    const bool is_there = p->rev >= kv_view_compact_rev(view) && p->rev > 0 && p->rev <= kv_view_revision(view);
    struct kv_scan *scan;
    struct kv_pair pair;
    err_t err = kv_scan_open(view, p->range, is_there ? p->rev : 0, p->value_copies > 0, &scan);

    if (err != OK)
        return err;
    for (uint64_t count = 0; *sum <= sum_max && (p->limit == 0 || count < p->limit); count++) {
        err = kv_scan_next(scan, &pair);
        if (err != OK)
            break;
        *sum += p->each_bytes + p->key_copies * pair.key.len + p->value_copies * pair.value.len;
    }
    kv_scan_close(scan);
    return err == ERR_NOT_FOUND ? OK : err;
}
