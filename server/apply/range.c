#include "server/apply/range.h"

#include <assert.h>
#include <stdlib.h>

enum status range_validate(const Etcdserverpb__RangeRequest *q)
{
    if (q->key.len == 0)
        return STATUS_EMPTY_KEY;
    if ((unsigned)q->sort_order > ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        (unsigned)q->sort_target > ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE)
        return STATUS_INVALID_SORT;
    return STATUS_OK;
}

bool range_has_filter(const Etcdserverpb__RangeRequest *q)
{
    return q->min_mod_revision != 0 || q->max_mod_revision != 0 || q->min_create_revision != 0 ||
           q->max_create_revision != 0;
}

bool range_is_default_order(const Etcdserverpb__RangeRequest *q)
{
    return q->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE ||
           (q->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY &&
            q->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND);
}

bool range_is_plain(const Etcdserverpb__RangeRequest *q)
{
    return q->count_only || (!range_has_filter(q) && q->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY &&
                             q->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND);
}

bool range_reads_values(const Etcdserverpb__RangeRequest *q)
{
    return !q->keys_only || q->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
}

static bool passes(const Etcdserverpb__RangeRequest *q, const struct kv_pair *p)
{
    return (q->max_mod_revision == 0 || p->mod_rev <= q->max_mod_revision) &&
           (q->min_mod_revision == 0 || p->mod_rev >= q->min_mod_revision) &&
           (q->max_create_revision == 0 || p->create_rev <= q->max_create_revision) &&
           (q->min_create_revision == 0 || p->create_rev >= q->min_create_revision);
}

static void filter(const Etcdserverpb__RangeRequest *q, struct kv_pairs *pairs)
{
    size_t kept = 0;

    for (size_t i = 0; i < pairs->count; i++)
        if (passes(q, &pairs->items[i]))
            pairs->items[kept++] = pairs->items[i];
    pairs->count = kept;
}

static int cmp_int(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* Up and down. What is equal stands in the order of keys both ways, as in etcd. */
#define BY(name, expression)                                                                                           \
    static int name(const void *left, const void *right)                                                               \
    {                                                                                                                  \
        const struct kv_pair *a = left, *b = right;                                                                    \
        int c = expression;                                                                                            \
        return c != 0 ? c : bytes_cmp(a->key, b->key);                                                                 \
    }                                                                                                                  \
    static int name##_down(const void *left, const void *right)                                                        \
    {                                                                                                                  \
        const struct kv_pair *a = left, *b = right;                                                                    \
        int c = expression;                                                                                            \
        return c != 0 ? -c : bytes_cmp(a->key, b->key);                                                                \
    }
BY(by_key, bytes_cmp(a->key, b->key))
BY(by_version, cmp_int(a->version, b->version))
BY(by_create, cmp_int(a->create_rev, b->create_rev))
BY(by_mod, cmp_int(a->mod_rev, b->mod_rev))
BY(by_value, bytes_cmp(a->value, b->value))

void range_sort(const Etcdserverpb__RangeRequest *q, struct kv_pairs *pairs)
{
    static int (*const orders[][2])(const void *, const void *) = {{by_key, by_key_down},
                                                                   {by_version, by_version_down},
                                                                   {by_create, by_create_down},
                                                                   {by_mod, by_mod_down},
                                                                   {by_value, by_value_down}};
    bool down = q->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;

    if (pairs->count >= 2)
        qsort(pairs->items, pairs->count, sizeof *pairs->items, orders[q->sort_target][down]);
}

static void strip_values(const Etcdserverpb__RangeRequest *q, struct kv_pairs *pairs)
{
    for (size_t i = 0; i < pairs->count; i++) {
        pairs->items[i].value = (struct bytes){0};
        /* A client could notice: unless sorted by value the answer comes without leases too. */
        if (q->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE)
            pairs->items[i].lease = 0;
    }
}

static err_t count_only(const struct reader *r, const Etcdserverpb__RangeRequest *q, struct arena *arena,
                        struct range_result *out)
{
    struct kv_range range = range_of(q->key, q->range_end);
    struct kv_pairs none;

    *out = (struct range_result){0};
    if (r->view != NULL)
        return kv_view_count(r->view, range, q->revision < 0 ? 0 : q->revision, &out->count);
    return reader_range(r, range, q->revision, 1, false, 0, arena, &none, &out->count);
}

err_t range_select(const struct reader *r, const Etcdserverpb__RangeRequest *q, size_t bytes_max, struct arena *arena,
                   struct range_result *out)
{
    bool values = range_reads_values(q);
    bool cut_early = !range_has_filter(q) && range_is_default_order(q);
    size_t limit = q->limit > 0 ? (size_t)q->limit : 0;
    struct range_result result = {0};
    err_t err;

    if (q->count_only)
        return count_only(r, q, arena, out);
    err = reader_range(r, range_of(q->key, q->range_end), q->revision, cut_early && limit > 0 ? limit + 1 : 0, values,
                       bytes_max, arena, &result.pairs, &result.count);
    if (err != OK)
        return err;
    if (range_has_filter(q))
        filter(q, &result.pairs);
    if (q->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE ||
        q->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY)
        range_sort(q, &result.pairs);
    if (limit > 0 && result.pairs.count > limit) {
        result.pairs.count = limit;
        result.more = true;
    }
    if (q->keys_only)
        strip_values(q, &result.pairs);
    *out = result;
    return OK;
}

/* --- encoded ---------------------------------------------------------------------------------------------------------- */

enum { FIELD_MORE = 3, FIELD_COUNT = 4 };

void range_append_end(struct buf *out, bool more, int64_t count)
{
    wire_append_uint(out, FIELD_MORE, more);
    wire_append_uint(out, FIELD_COUNT, (uint64_t)count);
}

struct wire_kv range_wire_kv(const Etcdserverpb__RangeRequest *q, const struct kv_pair *p)
{
    struct wire_kv kv = wire_of_pair(p);

    if (q->keys_only) { /* comes from the index in etcd: without the lease too */
        kv.value = (struct bytes){0};
        kv.lease = 0;
    }
    return kv;
}

err_t range_get(struct kv_view *view, const struct wire_header *header, const Etcdserverpb__RangeRequest *q,
                struct arena *arena, struct buf *out)
{
    struct kv_pair p;
    err_t err = kv_view_get(view, pb_bytes(q->key), q->revision > 0 ? q->revision : 0, arena, &p);

    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    wire_append_header(out, WIRE_TAG(1), header);
    if (err == OK && !q->count_only) {
        struct wire_kv kv = range_wire_kv(q, &p);
        wire_append_kv(out, RANGE_TAG_KVS, &kv);
    }
    range_append_end(out, false, err == OK);
    return OK;
}
