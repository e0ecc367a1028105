#include "server/apply/range.h"

#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"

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

static bool is_in_key_order(const Etcdserverpb__RangeRequest *q)
{
    return q->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY &&
           q->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
}

bool range_is_default_order(const Etcdserverpb__RangeRequest *q)
{
    return q->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE || is_in_key_order(q);
}

bool range_is_plain(const Etcdserverpb__RangeRequest *q)
{
    return q->count_only || (!range_has_filter(q) && is_in_key_order(q));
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

static int (*order_of(const Etcdserverpb__RangeRequest *q))(const void *, const void *)
{
    static int (*const orders[][2])(const void *, const void *) = {{by_key, by_key_down},
                                                                   {by_version, by_version_down},
                                                                   {by_create, by_create_down},
                                                                   {by_mod, by_mod_down},
                                                                   {by_value, by_value_down}};

    return orders[q->sort_target][q->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND];
}

static void sort_pairs(const Etcdserverpb__RangeRequest *q, struct kv_pairs *pairs)
{
    if (pairs->count >= 2)
        qsort(pairs->items, pairs->count, sizeof *pairs->items, order_of(q));
}

static void strip_values(struct kv_pairs *pairs)
{
    for (size_t i = 0; i < pairs->count; i++) {
        pairs->items[i].value = (struct bytes){0};
        pairs->items[i].omitted_len = 0;
    }
}

/* --- selection -------------------------------------------------------------------------------------------------------- */

/* The pairs of the response so far. Once `limit` is reached they are a heap with the last one of the response on top
 * (top-k), so memory follows the size of the response and not that of the range. Unless the order needs them, only those
 * values are kept that the scan has at hand. */
struct selection {
    const Etcdserverpb__RangeRequest *q;
    struct kv_pairs kept; /* each pair owns one allocation: its key, then its value */
    size_t cap;
    size_t limit; /* 0: none */
    size_t bytes, bytes_max;
    bool more;
};

static size_t pair_bytes(const struct kv_pair *p)
{
    return sizeof *p + p->key.len + p->value.len;
}

static bool sorts_by_value(const Etcdserverpb__RangeRequest *q)
{
    return q->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
}

/* Near the cap, values are read again later. A single key has no place to read it from. */
static bool keeps_value(const struct selection *s)
{
    return sorts_by_value(s->q) || (!s->q->keys_only && (s->bytes < s->bytes_max / 2 || s->q->range_end.len == 0));
}

static void store_pair(struct selection *s, struct kv_pair *to, const struct kv_pair *p)
{
    const size_t value_len = keeps_value(s) ? p->value.len : 0;
    uint8_t *copy = mem_alloc(p->key.len + value_len);

    memcpy(copy, p->key.data, p->key.len);
    if (value_len > 0)
        memcpy(copy + p->key.len, p->value.data, value_len);
    *to = *p;
    to->key = bytes_of(copy, p->key.len);
    to->value = bytes_of(copy + p->key.len, value_len);
    to->omitted_len = (uint32_t)(kv_pair_value_bytes(p) - value_len);
    s->bytes += pair_bytes(to);
}

static void drop_pair(struct selection *s, const struct kv_pair *p)
{
    s->bytes -= pair_bytes(p);
    mem_free((void *)(uintptr_t)p->key.data);
}

static void sift_down(struct selection *s, size_t at)
{
    int (*const order)(const void *, const void *) = order_of(s->q);
    struct kv_pair *const items = s->kept.items;
    const struct kv_pair moved = items[at];

    for (size_t child; (child = 2 * at + 1) < s->kept.count; at = child) {
        if (child + 1 < s->kept.count && order(&items[child + 1], &items[child]) > 0)
            child++;
        if (order(&items[child], &moved) <= 0)
            break;
        items[at] = items[child];
    }
    items[at] = moved;
}

static void replace_last(struct selection *s, const struct kv_pair *p)
{
    for (size_t i = s->more ? 0 : s->kept.count / 2; i > 0; i--) /* the first time: heapify */
        sift_down(s, i - 1);
    s->more = true;
    if (order_of(s->q)(p, &s->kept.items[0]) > 0)
        return;
    drop_pair(s, &s->kept.items[0]);
    store_pair(s, &s->kept.items[0], p);
    sift_down(s, 0);
}

static void append_pair(struct selection *s, const struct kv_pair *p)
{
    if (s->kept.count == s->cap) {
        s->cap = s->cap == 0 ? 4 : 2 * s->cap;
        s->kept.items = mem_realloc_array(s->kept.items, s->cap, sizeof *s->kept.items);
    }
    store_pair(s, &s->kept.items[s->kept.count++], p);
}

static err_t select_pair(void *ctx, const struct kv_pair *p)
{
    struct selection *s = ctx;

    if (!passes(s->q, p))
        return OK;
    if (s->limit > 0 && s->kept.count == s->limit)
        replace_last(s, p);
    else
        append_pair(s, p);
    return s->bytes > s->bytes_max ? ERR_TOO_LARGE : OK;
}

/* Frees the selection. With an arena, its pairs move there. */
static struct kv_pairs end_selection(struct selection *s, struct arena *arena)
{
    struct kv_pairs moved = {0};

    if (arena != NULL && s->kept.count > 0)
        moved = (struct kv_pairs){arena_alloc(arena, s->kept.count * sizeof *moved.items), s->kept.count};
    for (size_t i = 0; i < s->kept.count; i++) {
        const struct kv_pair *p = &s->kept.items[i];

        if (arena != NULL) {
            moved.items[i] = *p;
            moved.items[i].key = arena_copy(arena, p->key);
            moved.items[i].value = arena_copy(arena, p->value);
        }
        drop_pair(s, p);
    }
    mem_free(s->kept.items);
    return moved;
}

static err_t ignore_pair(void *ctx, const struct kv_pair *p)
{
    (void)ctx, (void)p;
    return OK;
}

static err_t count_only(const struct reader *r, const Etcdserverpb__RangeRequest *q, struct range_result *out)
{
    struct kv_range range = range_of(q->key, q->range_end);

    *out = (struct range_result){0};
    if (r->view != NULL)
        return kv_view_count(r->view, range, q->revision < 0 ? 0 : q->revision, &out->count);
    return reader_visit(r, range, q->revision, (struct kv_visit){.limit = 1, .each = ignore_pair}, &out->count);
}

/* In the order of keys, the first pair beyond the limit ends the visit. */
static struct kv_visit visit_for(struct selection *s)
{
    const Etcdserverpb__RangeRequest *q = s->q;
    const bool limited = s->limit > 0 && s->limit < SIZE_MAX;
    const bool by_key = limited && q->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY;

    return (struct kv_visit){
        .limit = limited && range_is_plain(q) ? s->limit + 1 : 0,
        .values = q->range_end.len == 0 ? range_reads_values(q) : sorts_by_value(q),
        .each = select_pair,
        .ctx = s,
        .enough = by_key ? &s->more : NULL,
        .from_end = by_key && q->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND,
    };
}

/* The everyday get of a transaction: read straight into the arena. */
static err_t select_key(const struct reader *r, const Etcdserverpb__RangeRequest *q, size_t bytes_max,
                        struct arena *arena, struct range_result *out)
{
    struct kv_pair *p = arena_alloc(arena, sizeof *p);
    const err_t err = kv_view_find(r->view, pb_bytes(q->key), q->revision, !q->keys_only, arena, p);

    *out = (struct range_result){0};
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (r->scan_budget != NULL && (*r->scan_budget -= (int64_t)pair_bytes(p)) < 0)
        return ERR_BUSY;
    *out = (struct range_result){.pairs = {p, passes(q, p)}, .count = 1};
    if (q->keys_only)
        strip_values(&out->pairs);
    return bytes_max > 0 && arena->bytes > bytes_max ? ERR_TOO_LARGE : OK;
}

err_t range_select(const struct reader *r, const Etcdserverpb__RangeRequest *q, size_t bytes_max, struct arena *arena,
                   struct range_result *out)
{
    struct selection s = {.q = q,
                          .limit = q->limit > 0 ? clamp_size((uint64_t)q->limit) : 0,
                          .bytes = arena->bytes, /* the earlier ranges of a transaction count too */
                          .bytes_max = bytes_max == 0 ? SIZE_MAX : bytes_max};
    struct range_result result = {0};
    err_t err;

    if (q->count_only)
        return count_only(r, q, out);
    if (r->view != NULL && q->range_end.len == 0)
        return select_key(r, q, bytes_max, arena, out);
    err = reader_visit(r, range_of(q->key, q->range_end), q->revision, visit_for(&s), &result.count);
    result.pairs = end_selection(&s, err == OK ? arena : NULL);
    if (err != OK)
        return err;
    result.more = s.more;
    if (s.more || !is_in_key_order(q))
        sort_pairs(q, &result.pairs);
    if (q->keys_only)
        strip_values(&result.pairs);
    *out = result;
    return OK;
}

err_t range_load_values(const struct reader *r, struct kv_pairs *pairs, size_t bytes_max, struct arena *arena)
{
    struct kv_values values = reader_values(r);
    uint64_t omitted = 0;
    err_t err = OK;

    for (size_t i = 0; i < pairs->count; i++)
        omitted += pairs->items[i].omitted_len;
    if (bytes_max > 0 && omitted > 0 && arena->bytes + omitted > bytes_max)
        return ERR_TOO_LARGE;
    if (r->scan_budget != NULL && (*r->scan_budget -= (int64_t)omitted) < 0)
        return ERR_BUSY;
    for (struct kv_pair *p = pairs->items; err == OK && p < pairs->items + pairs->count; p++)
        if (p->omitted_len > 0 && (err = kv_values_load(&values, p)) == OK)
            p->value = arena_copy(arena, p->value);
    kv_values_deinit(&values);
    return err;
}

/* --- encoded ---------------------------------------------------------------------------------------------------------- */

enum { FIELD_MORE = 3, FIELD_COUNT = 4 };

void range_append_end(struct buf *out, bool more, int64_t count)
{
    wire_append_uint(out, FIELD_MORE, more);
    wire_append_uint(out, FIELD_COUNT, (uint64_t)count);
}

size_t range_ends_bytes(const struct wire_header *header, bool more, int64_t count)
{
    struct buf ends = {0};
    size_t bytes;

    wire_append_header(&ends, WIRE_TAG(1), header);
    range_append_end(&ends, more, count);
    bytes = ends.len;
    buf_deinit(&ends);
    return bytes;
}

size_t range_kv_bytes(const struct wire_kv *kv, size_t omitted_len)
{
    struct wire_kv whole = *kv;
    size_t bytes;

    whole.value.len += omitted_len;
    bytes = wire_kv_bytes(&whole);
    return 1 + wire_varint_bytes(bytes) + bytes;
}

struct wire_kv range_wire_kv(const Etcdserverpb__RangeRequest *q, const struct kv_pair *p)
{
    struct wire_kv kv = wire_of_pair(p);

    if (q->keys_only)
        kv.value = (struct bytes){0};
    return kv;
}

err_t range_get(struct kv_view *view, const struct wire_header *header, const Etcdserverpb__RangeRequest *q,
                struct arena *arena, struct buf *out)
{
    struct kv_pair p;
    err_t err = kv_view_find(view, pb_bytes(q->key), q->revision, !q->keys_only && !q->count_only, arena, &p);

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
