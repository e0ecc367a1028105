#include "watch/watch_index.h"

#include <assert.h>

#include "base/encoding/wide.h"
#include "base/mem.h"

enum { BUCKETS_MIN = 16 };

void watch_index_init(struct watch_index *x, uint64_t seed)
{
    *x = (struct watch_index){0};
    prng_init(&x->prng, seed);
    x->hash_seed = prng_next(&x->prng);
}

void watch_index_deinit(struct watch_index *x)
{
    assert(x->range_count == 0);
    mem_free(x->buckets);
    *x = (struct watch_index){0};
}

/* --- ends ------------------------------------------------------------------------------------------------ */

static bool is_open_end(struct bytes end)
{
    return end.len == 1 && end.data[0] == 0;
}

/* Orders the ends of ranges: one zero byte is behind every key. */
static int end_cmp(struct bytes a, struct bytes b)
{
    bool open_a = is_open_end(a), open_b = is_open_end(b);

    if (open_a || open_b)
        return open_a - open_b;
    return bytes_cmp(a, b);
}

static bool before_end(struct bytes key, struct bytes end)
{
    return is_open_end(end) || bytes_cmp(key, end) < 0;
}

bool watch_range_holds(const struct watch_range *r, struct bytes key)
{
    if (watch_range_is_key(r))
        return bytes_eq(watch_range_begin(r), key);
    return bytes_cmp(watch_range_begin(r), key) <= 0 && before_end(key, watch_range_end(r));
}

static struct watch_range *range_new(struct bytes begin, struct bytes end, uint32_t priority)
{
    struct watch_range *r = mem_zalloc(sizeof *r + begin.len + end.len);

    list_init(&r->live);
    r->begin_len = (uint32_t)begin.len;
    r->end_len = (uint32_t)end.len;
    r->priority = priority;
    if (begin.len > 0)
        memcpy(r->bytes, begin.data, begin.len);
    if (end.len > 0)
        memcpy(r->bytes + begin.len, end.data, end.len);
    return r;
}

/* --- single keys ----------------------------------------------------------------------------------------- */

/* Seeded, so that a client cannot choose keys that fall into one bucket. */
static uint64_t hash_key(const struct watch_index *x, struct bytes key)
{
    const uint64_t k0 = 0x9e3779b97f4a7c15u, k1 = 0xd6e8feb86659fd93u;
    uint64_t h = x->hash_seed ^ key.len * k0;

    while (key.len > 0) {
        uint64_t word = 0;
        size_t n = key.len < 8 ? key.len : 8;
        struct wide product;
        memcpy(&word, key.data, n);
        product = wide_multiply(h ^ word ^ k0, k1 ^ x->hash_seed << 1);
        h = product.low ^ product.high;
        key.data += n;
        key.len -= n;
    }
    return (h ^ h >> 32) * k1 >> 16;
}

static struct watch_range **bucket_of(const struct watch_index *x, uint32_t hash)
{
    return &x->buckets[hash & (x->bucket_count - 1)];
}

static void resize_buckets(struct watch_index *x, size_t count)
{
    struct watch_range **old = x->buckets;
    size_t old_count = x->bucket_count;

    x->buckets = mem_zalloc(count * sizeof(struct watch_range *));
    x->bucket_count = count;
    for (size_t i = 0; i < old_count; i++) {
        struct watch_range *r = old[i];
        while (r != NULL) {
            struct watch_range *next = r->next_in_bucket, **bucket = bucket_of(x, r->priority);
            r->next_in_bucket = *bucket;
            *bucket = r;
            r = next;
        }
    }
    mem_free(old);
}

static struct watch_range *find_key(const struct watch_index *x, struct bytes key, uint32_t hash)
{
    struct watch_range *r = x->bucket_count == 0 ? NULL : *bucket_of(x, hash);

    while (r != NULL && !(r->priority == hash && bytes_eq(watch_range_begin(r), key)))
        r = r->next_in_bucket;
    return r;
}

static struct watch_range *get_key(struct watch_index *x, struct bytes key)
{
    uint32_t hash = (uint32_t)hash_key(x, key);
    struct watch_range *r = find_key(x, key, hash), **bucket;

    if (r != NULL)
        return r;
    if (x->key_count >= x->bucket_count)
        resize_buckets(x, x->bucket_count == 0 ? BUCKETS_MIN : x->bucket_count * 2);
    r = range_new(key, (struct bytes){0}, hash);
    bucket = bucket_of(x, hash);
    r->next_in_bucket = *bucket;
    *bucket = r;
    x->key_count++;
    x->range_count++;
    return r;
}

static void remove_key(struct watch_index *x, struct watch_range *r)
{
    struct watch_range **at = bucket_of(x, r->priority);

    while (*at != r)
        at = &(*at)->next_in_bucket;
    *at = r->next_in_bucket;
    x->key_count--;
    if (x->bucket_count > BUCKETS_MIN && x->key_count < x->bucket_count / 8)
        resize_buckets(x, x->bucket_count / 4 < BUCKETS_MIN ? BUCKETS_MIN : x->bucket_count / 4);
}

/* --- ranges ---------------------------------------------------------------------------------------------- */

static int range_cmp(struct bytes begin, struct bytes end, const struct watch_range *r)
{
    int c = bytes_cmp(begin, watch_range_begin(r));

    return c != 0 ? c : bytes_cmp(end, watch_range_end(r));
}

static void tree_update(struct watch_range *n)
{
    struct watch_range *sides[] = {n->tree.left, n->tree.right};

    n->tree.furthest = n;
    for (int i = 0; i < 2; i++) {
        if (sides[i] != NULL &&
            end_cmp(watch_range_end(sides[i]->tree.furthest), watch_range_end(n->tree.furthest)) > 0)
            n->tree.furthest = sides[i]->tree.furthest;
    }
}

/* Everything of `n` below (begin, end) goes to *low, the rest to *high. */
static void tree_split(struct watch_range *n, struct bytes begin, struct bytes end, struct watch_range **low,
                       struct watch_range **high)
{
    if (n == NULL) {
        *low = *high = NULL;
        return;
    }
    if (range_cmp(begin, end, n) > 0) {
        tree_split(n->tree.right, begin, end, &n->tree.right, high);
        *low = n;
    } else {
        tree_split(n->tree.left, begin, end, low, &n->tree.left);
        *high = n;
    }
    tree_update(n);
}

static struct watch_range *tree_join(struct watch_range *low, struct watch_range *high)
{
    if (low == NULL)
        return high;
    if (high == NULL)
        return low;
    if (low->priority >= high->priority) {
        low->tree.right = tree_join(low->tree.right, high);
        tree_update(low);
        return low;
    }
    high->tree.left = tree_join(low, high->tree.left);
    tree_update(high);
    return high;
}

static struct watch_range *tree_insert(struct watch_range *n, struct watch_range *r)
{
    if (n == NULL || r->priority > n->priority) {
        tree_split(n, watch_range_begin(r), watch_range_end(r), &r->tree.left, &r->tree.right);
        tree_update(r);
        return r;
    }
    if (range_cmp(watch_range_begin(r), watch_range_end(r), n) < 0)
        n->tree.left = tree_insert(n->tree.left, r);
    else
        n->tree.right = tree_insert(n->tree.right, r);
    tree_update(n);
    return n;
}

static struct watch_range *tree_remove(struct watch_range *n, const struct watch_range *r)
{
    if (n == r)
        return tree_join(n->tree.left, n->tree.right);
    if (range_cmp(watch_range_begin(r), watch_range_end(r), n) < 0)
        n->tree.left = tree_remove(n->tree.left, r);
    else
        n->tree.right = tree_remove(n->tree.right, r);
    tree_update(n);
    return n;
}

static struct watch_range *get_range(struct watch_index *x, struct bytes begin, struct bytes end)
{
    struct watch_range *n = x->tree;

    while (n != NULL) {
        int c = range_cmp(begin, end, n);
        if (c == 0)
            return n;
        n = c < 0 ? n->tree.left : n->tree.right;
    }
    n = range_new(begin, end, (uint32_t)prng_next(&x->prng));
    x->tree = tree_insert(x->tree, n);
    x->range_count++;
    return n;
}

static void tree_find(struct watch_range *n, struct bytes key, void (*found)(void *ctx, struct watch_range *r),
                      void *ctx)
{
    while (n != NULL && before_end(key, watch_range_end(n->tree.furthest))) {
        tree_find(n->tree.left, key, found, ctx);
        if (bytes_cmp(watch_range_begin(n), key) > 0)
            return; /* so do all to the right */
        if (before_end(key, watch_range_end(n)))
            found(ctx, n);
        n = n->tree.right;
    }
}

/* Of the ranges that end after `key`, the one that begins first; or NULL. */
static const struct watch_range *tree_first_ending_after(const struct watch_range *n, struct bytes key)
{
    while (n != NULL) {
        if (n->tree.left != NULL && before_end(key, watch_range_end(n->tree.left->tree.furthest)))
            n = n->tree.left;
        else if (before_end(key, watch_range_end(n)))
            break;
        else
            n = n->tree.right;
    }
    return n;
}

bool watch_index_overlaps(const struct watch_index *x, struct bytes begin, struct bytes end)
{
    const struct watch_range *first = tree_first_ending_after(x->tree, begin);

    assert(x->key_count == 0);
    if (first == NULL)
        return false;
    return end.len == 0 ? watch_range_holds(first, begin) : before_end(watch_range_begin(first), end);
}

/* --- both ------------------------------------------------------------------------------------------------ */

struct watch_range *watch_index_get(struct watch_index *x, struct bytes begin, struct bytes end)
{
    struct watch_range *r;

    assert(end.len == 0 || before_end(begin, end));
    r = end.len == 0 ? get_key(x, begin) : get_range(x, begin, end);
    r->refs++;
    return r;
}

void watch_index_put(struct watch_index *x, struct watch_range *r)
{
    assert(r->refs > 0);
    if (--r->refs > 0)
        return;
    assert(list_empty(&r->live));
    if (watch_range_is_key(r))
        remove_key(x, r);
    else
        x->tree = tree_remove(x->tree, r);
    x->range_count--;
    mem_free(r);
}

void watch_index_find(const struct watch_index *x, struct bytes key, void (*found)(void *ctx, struct watch_range *r),
                      void *ctx)
{
    struct watch_range *r = x->key_count == 0 ? NULL : find_key(x, key, (uint32_t)hash_key(x, key));

    if (r != NULL)
        found(ctx, r);
    tree_find(x->tree, key, found, ctx);
}

static size_t check_tree(const struct watch_range *n, const struct watch_range **last)
{
    const struct watch_range *children[2];
    size_t count;

    if (n == NULL)
        return 0;
    count = check_tree(n->tree.left, last);
    if (*last != NULL)
        assert(range_cmp(watch_range_begin(n), watch_range_end(n), *last) > 0);
    *last = n;
    count += 1 + check_tree(n->tree.right, last);
    assert(n->refs > 0 && n->end_len > 0);
    children[0] = n->tree.left;
    children[1] = n->tree.right;
    for (int i = 0; i < 2; i++) {
        if (children[i] == NULL)
            continue;
        assert(children[i]->priority <= n->priority);
        assert(end_cmp(watch_range_end(children[i]->tree.furthest), watch_range_end(n->tree.furthest)) <= 0);
    }
    assert(end_cmp(watch_range_end(n), watch_range_end(n->tree.furthest)) <= 0);
    return count;
}

void watch_index_check(const struct watch_index *x)
{
    const struct watch_range *last = NULL;
    size_t keys = 0;

    for (size_t i = 0; i < x->bucket_count; i++) {
        for (const struct watch_range *r = x->buckets[i]; r != NULL; r = r->next_in_bucket) {
            assert(r->refs > 0 && watch_range_is_key(r));
            keys++;
        }
    }
    assert(keys == x->key_count);
    assert(keys + check_tree(x->tree, &last) == x->range_count);
}
