/* Counting keys by fences (kv_fence.h holds the tree): the writer, which keeps fences at a useful
 * size, and the readers, who add up whole fences and ask for rows of partial ones. */
#include "storage/kv/kv_count.h"

#include <assert.h>

#include "base/mem.h"
#include "storage/kv/kv_fence.h"

enum {
    FENCE_SPLIT = 2 * KV_FENCE_KEYS, /* a fence that reaches it becomes two halves */
    FENCE_MERGE = 128,               /* one that falls to it joins a neighbour ... */
    FENCE_MERGED_MAX = 384,          /* ... if both together are not near the next split */
};

struct kv_count_root {
    atomic_uint refs;
    struct kv_fence *tree;
};

struct kv_count {
    struct kv_count_io io;
    struct kv_fence *tree;
    struct kv_count_root *published; /* of `tree` as it is now, or NULL */
    struct buf scratch;
};

/* --- the writer ------------------------------------------------------------------------------------------ */

struct kv_count *kv_count_new(const struct kv_count_io *io)
{
    struct kv_count *c = mem_zalloc(sizeof *c);

    c->io = *io;
    return c;
}

/* The tree is about to change: the last published root is no longer its version. */
static void forget_published(struct kv_count *c)
{
    kv_count_root_unref(c->published);
    c->published = NULL;
}

void kv_count_free(struct kv_count *c)
{
    if (c == NULL)
        return;
    forget_published(c);
    kv_fence_unref(c->tree);
    buf_deinit(&c->scratch);
    mem_free(c);
}

static bool decode_count(struct bytes in, int64_t *count)
{
    uint64_t v = 0;
    size_t at = 0;

    for (int shift = 0; at < in.len && shift < 63; shift += 7) {
        uint8_t byte = in.data[at++];
        v |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0) {
            *count = (int64_t)v;
            return at == in.len;
        }
    }
    return false;
}

err_t kv_count_load_row(struct kv_count *c, struct bytes first_key, struct bytes value)
{
    int64_t count;

    if (!decode_count(value, &count) || count >= FENCE_SPLIT)
        return ERR_CORRUPT;
    if (c->tree == NULL ? first_key.len != 0 : kv_fence_above(c->tree, first_key) != NULL)
        return ERR_CORRUPT;
    if (c->tree != NULL && bytes_eq(kv_fence_key(kv_fence_find(c->tree, first_key)), first_key))
        return ERR_CORRUPT;
    forget_published(c);
    c->tree = kv_fence_insert(c->tree, kv_fence_new(first_key, count, 0));
    return OK;
}

static void set_loaded(struct kv_fence *n, int64_t revision)
{
    if (n == NULL)
        return;
    n->changed_rev = n->newest_rev = n->floor = revision;
    set_loaded(n->left, revision);
    set_loaded(n->right, revision);
}

void kv_count_load_done(struct kv_count *c, int64_t revision)
{
    /* nobody reads while it is loaded, so the nodes may be changed in place */
    assert(c->published == NULL);
    set_loaded(c->tree, revision);
}

void kv_count_row_encode(int64_t count, struct buf *out)
{
    buf_append_varint(out, (uint64_t)count);
}

static void store_fence(struct kv_count *c, void *source, struct bytes key, int64_t count)
{
    struct bytes value;

    buf_clear(&c->scratch);
    kv_count_row_encode(count, &c->scratch);
    value = buf_bytes(&c->scratch);
    c->io.store_row(source, key, &value);
}

struct change {
    int delta;
    int64_t rev;
};

static void edit_count(struct kv_fence *n, void *ctx)
{
    const struct change *change = ctx;

    n->count += change->delta;
    n->changed_rev = change->rev;
    kv_fence_journal_append(n, change->delta < 0 ? -change->rev : change->rev);
}

static void edit_halve(struct kv_fence *n, void *ctx)
{
    const struct change *change = ctx;

    n->count += change->delta - KV_FENCE_KEYS;
    n->changed_rev = change->rev;
    kv_fence_journal_clear(n, change->rev);
}

/* The fence `holder` reaches FENCE_SPLIT with this change: its upper half becomes a fence of its
 * own. */
static err_t split(struct kv_count *c, void *source, const struct kv_fence *holder, struct change *change)
{
    const struct kv_fence *above = kv_fence_above(c->tree, kv_fence_key(holder));
    struct bytes first = kv_fence_key(holder), middle;
    struct bytes end = above == NULL ? (struct bytes){0} : kv_fence_key(above);
    struct buf key = {0};
    err_t err = c->io.key_at(source, first, end, KV_FENCE_KEYS, &key);

    middle = buf_bytes(&key);
    if (err == ERR_NOT_FOUND)
        err = ERR_CORRUPT;
    if (err == OK && (bytes_cmp(middle, first) <= 0 || (above != NULL && bytes_cmp(middle, end) >= 0)))
        err = ERR_CORRUPT;
    if (err == OK) {
        c->tree = kv_fence_edit(c->tree, first, edit_halve, change);
        c->tree = kv_fence_insert(c->tree, kv_fence_new(middle, KV_FENCE_KEYS, change->rev));
        store_fence(c, source, first, KV_FENCE_KEYS);
        store_fence(c, source, middle, KV_FENCE_KEYS);
    }
    buf_deinit(&key);
    return err;
}

static void edit_merge(struct kv_fence *left, void *ctx)
{
    const struct kv_fence *right = ctx;

    kv_fence_journal_merge(left, right);
    left->count += right->count;
    if (right->changed_rev > left->changed_rev)
        left->changed_rev = right->changed_rev;
}

/* Joins the small fence `n` with its smaller neighbour (equal: the one above), if that leaves room
 * to grow. */
static void merge_if_small(struct kv_count *c, void *source, struct kv_fence *n)
{
    struct kv_fence *below = kv_fence_below(c->tree, kv_fence_key(n)),
                    *above = kv_fence_above(c->tree, kv_fence_key(n));
    bool use_below = above == NULL || (below != NULL && below->count < above->count);
    struct kv_fence *left = use_below ? below : n, *right = use_below ? n : above;

    if (left == NULL || right == NULL || left->count + right->count > FENCE_MERGED_MAX)
        return;
    kv_fence_ref(left);
    kv_fence_ref(right);
    c->tree = kv_fence_edit(c->tree, kv_fence_key(left), edit_merge, right);
    c->tree = kv_fence_remove(c->tree, kv_fence_key(right));
    store_fence(c, source, kv_fence_key(left), kv_fence_find(c->tree, kv_fence_key(left))->count);
    c->io.store_row(source, kv_fence_key(right), NULL);
    kv_fence_unref(left);
    kv_fence_unref(right);
}

err_t kv_count_change(struct kv_count *c, void *source, struct bytes key, int delta, int64_t rev)
{
    struct change change = {delta, rev};
    struct kv_fence *holder;
    struct bytes first;

    assert((delta == 1 || delta == -1) && rev > 0);
    forget_published(c);
    if (c->tree == NULL)
        c->tree = kv_fence_insert(NULL, kv_fence_new((struct bytes){0}, 0, rev));
    holder = kv_fence_find(c->tree, key);
    if (holder->count + delta < 0)
        return ERR_CORRUPT; /* the stored counts said there was nothing left to delete */
    if (holder->count + delta == FENCE_SPLIT)
        return split(c, source, holder, &change);
    first = kv_fence_key(holder);
    c->tree = kv_fence_edit(c->tree, first, edit_count, &change);
    holder = kv_fence_find(c->tree, key);
    store_fence(c, source, kv_fence_key(holder), holder->count);
    if (delta < 0 && holder->count <= FENCE_MERGE)
        merge_if_small(c, source, holder);
    return OK;
}

/* --- roots ----------------------------------------------------------------------------------------------- */

struct kv_count_root *kv_count_publish(struct kv_count *c)
{
    if (c->published == NULL) {
        c->published = mem_alloc(sizeof *c->published);
        atomic_init(&c->published->refs, 1);
        c->published->tree = kv_fence_ref(c->tree);
    }
    return kv_count_root_ref(c->published);
}

struct kv_count_root *kv_count_root_ref(struct kv_count_root *r)
{
    atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);
    return r;
}

void kv_count_root_unref(struct kv_count_root *r)
{
    if (r == NULL || atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) != 1)
        return;
    kv_fence_unref(r->tree);
    mem_free(r);
}

/* --- counting -------------------------------------------------------------------------------------------- */

struct query {
    const struct kv_count_io *io;
    void *source;
    struct bytes from, to; /* to empty: the end */
    int64_t rev;
    int64_t count;
    /* Neighbouring stretches that only rows can answer are counted in one call. */
    bool scan_open;
    struct bytes scan_from, scan_to;
    bool scan_changed; /* keys came or went there since `rev`; else the newest rows tell, and cost less */
};

/* An empty range end is after every key; an empty key is before every other. */
static int end_cmp(struct bytes end_a, struct bytes end_b)
{
    if (end_a.len == 0 || end_b.len == 0)
        return (end_a.len == 0) - (end_b.len == 0);
    return bytes_cmp(end_a, end_b);
}

static bool below_end(struct bytes key, struct bytes end)
{
    return end.len == 0 || bytes_cmp(key, end) < 0;
}

/* The first possible key is one zero byte, and as the end of a range that would mean something
 * else. */
static bool is_first_key(struct bytes key)
{
    return key.len == 0 || (key.len == 1 && key.data[0] == 0);
}

/* Whoever asks for all keys names the first possible one, and the first fence begins below it. */
static bool begins_by(struct bytes from, struct bytes key)
{
    return is_first_key(from) || bytes_cmp(from, key) <= 0;
}

static err_t scan_flush(struct query *q)
{
    int64_t count = 0;
    err_t err;

    if (!q->scan_open)
        return OK;
    q->scan_open = false;
    err = q->io->count_rows(q->source, q->scan_from, q->scan_to, q->scan_changed ? q->rev : INT64_MAX, &count);
    q->count += count;
    return err;
}

static err_t scan_add(struct query *q, struct bytes from, struct bytes to, const bool changed)
{
    err_t err = OK;

    if (q->scan_open && bytes_eq(q->scan_to, from)) {
        q->scan_to = to;
        q->scan_changed |= changed;
        return OK;
    }
    err = scan_flush(q);
    q->scan_open = true;
    q->scan_from = from;
    q->scan_to = to;
    q->scan_changed = changed;
    return err;
}

/* A whole fence, [key, end), at a revision below its floor. */
static err_t count_old_fence(struct query *q, struct kv_fence *n, struct bytes end)
{
    int64_t count;

    if (!kv_fence_noted_count(n, q->rev, &count)) {
        const err_t err = q->io->count_rows(q->source, kv_fence_key(n), end, q->rev, &count);

        if (err != OK)
            return err;
        kv_fence_note_count(n, q->rev, count);
    }
    q->count += count;
    return OK;
}

/* One fence, [key, end). */
static err_t count_fence(struct query *q, struct kv_fence *n, struct bytes end)
{
    struct bytes key = kv_fence_key(n);
    bool whole = begins_by(q->from, key) && end_cmp(end, q->to) <= 0;
    bool known = q->rev >= n->floor;

    if (known && kv_fence_count_at(n, q->rev) == 0)
        return OK;
    if (!whole)
        return scan_add(q, bytes_cmp(q->from, key) > 0 ? q->from : key, end_cmp(end, q->to) < 0 ? end : q->to,
                        n->changed_rev > q->rev);
    if (!known)
        return count_old_fence(q, n, end);
    q->count += kv_fence_count_at(n, q->rev);
    return OK;
}

/* The subtree `n`: its first fence begins at or above `low`, the last one ends at `end`. */
static err_t count_subtree(struct query *q, struct kv_fence *n, struct bytes low, struct bytes end)
{
    struct bytes key, key_end;
    err_t err = OK;

    if (n == NULL || !below_end(low, q->to) || !below_end(q->from, end))
        return OK;
    if (n->newest_rev <= q->rev && begins_by(q->from, low) && end_cmp(end, q->to) <= 0) {
        q->count += n->sum;
        return OK;
    }
    key = kv_fence_key(n);
    key_end = n->right == NULL ? end : kv_fence_first_key(n->right);
    if (bytes_cmp(q->from, key) < 0)
        err = count_subtree(q, n->left, low, key);
    if (err == OK && below_end(q->from, key_end) && below_end(key, q->to))
        err = count_fence(q, n, key_end);
    if (err == OK)
        err = count_subtree(q, n->right, key_end, end);
    return err;
}

err_t kv_count_range(const struct kv_count_root *r, const struct kv_count_io *io, void *source, struct bytes from,
                     struct bytes to, int64_t rev, int64_t *count)
{
    struct query q = {.io = io, .source = source, .from = from, .to = to, .rev = rev};
    err_t err;

    if (to.len != 0 && bytes_cmp(from, to) >= 0) {
        *count = 0;
        return OK;
    }
    err = count_subtree(&q, r->tree, (struct bytes){0}, (struct bytes){0});
    if (err == OK)
        err = scan_flush(&q);
    if (err == OK)
        *count = q.count;
    return err;
}

/* In the fences that begin below `key`; an empty one is the end. */
static int64_t sum_below(const struct kv_fence *n, struct bytes key)
{
    int64_t sum = 0;

    while (n != NULL && key.len > 0) {
        if (bytes_cmp(kv_fence_key(n), key) < 0) {
            sum += kv_fence_sum(n->left) + n->count;
            n = n->right;
        } else {
            n = n->left;
        }
    }
    return key.len > 0 ? sum : kv_fence_sum(n);
}

err_t kv_count_expect(const struct kv_count_root *r, const struct kv_count_io *io, void *source, struct bytes from,
                      struct bytes to, int64_t rev, int64_t count)
{
    const struct kv_fence *first = kv_fence_find(r->tree, from), *above;
    struct bytes low, high = {0};
    int64_t all, outside = 0, n;
    err_t err = OK;

    if (first == NULL)
        return count == 0 ? OK : ERR_CORRUPT;
    low = kv_fence_key(first);
    above = to.len == 0 ? NULL : kv_fence_above(r->tree, kv_fence_key(kv_fence_below(r->tree, to)));
    if (above != NULL)
        high = kv_fence_key(above);
    all = sum_below(r->tree, high) - (low.len == 0 ? 0 : sum_below(r->tree, low));
    if (count == all)
        return OK;
    if (!is_first_key(from) && !bytes_eq(low, from)) {
        err = io->count_rows(source, low, from, rev, &n);
        outside += n;
    }
    if (err == OK && to.len > 0 && !bytes_eq(to, high)) {
        err = io->count_rows(source, to, high, rev, &n);
        outside += n;
    }
    return err != OK || count == all - outside ? err : ERR_CORRUPT;
}

int64_t kv_count_at_least(const struct kv_count_root *r, struct bytes from, struct bytes to)
{
    const struct kv_fence *last = to.len == 0 ? NULL : kv_fence_below(r->tree, to);
    const int64_t count = sum_below(r->tree, to) - sum_below(r->tree, from) - (last == NULL ? 0 : last->count);

    return count > 0 ? count : 0;
}

struct bytes kv_count_fence_before(const struct kv_count_root *r, struct bytes to, int64_t keys)
{
    int64_t rank = sum_below(r->tree, to) - keys; /* of the wanted key */

    for (const struct kv_fence *n = r->tree; n != NULL && rank >= 0;) {
        const int64_t left = kv_fence_sum(n->left);

        if (rank >= left && rank < left + n->count)
            return kv_fence_key(n);
        if (rank < left) {
            n = n->left;
        } else {
            rank -= left + n->count;
            n = n->right;
        }
    }
    return (struct bytes){0};
}

struct kv_fence_span kv_count_span(const struct kv_count_root *r, struct bytes key)
{
    const struct kv_fence *n = kv_fence_find(r->tree, key), *above = kv_fence_above(r->tree, key);

    if (n == NULL)
        return (struct kv_fence_span){.changed_rev = INT64_MAX};
    return (struct kv_fence_span){kv_fence_key(n), above == NULL ? (struct bytes){0} : kv_fence_key(above), n->count,
                                  n->changed_rev};
}

int64_t kv_count_total(const struct kv_count_root *r)
{
    return kv_fence_sum(r->tree);
}

static void check_counts(const struct kv_fence *n)
{
    if (n == NULL)
        return;
    assert(n->count < FENCE_SPLIT);
    check_counts(n->left);
    check_counts(n->right);
}

void kv_count_check(const struct kv_count_root *r)
{
    kv_fence_check(r->tree);
    check_counts(r->tree);
}
