#include "storage/kv/kv_fence.h"

#include <assert.h>
#include <stddef.h>

#include "base/mem.h"

enum { JOURNAL_CHUNK = 22 };    /* entries; a chunk fills malloc's 192-byte class */
enum { NOTED_COUNT_BITS = 20 }; /* the revision has the others */

struct kv_fence_name {
    atomic_uint refs;
    uint32_t len;
    uint8_t data[];
};

struct kv_fence_journal {
    atomic_uint refs;
    int64_t entries[JOURNAL_CHUNK];
};

/* --- counted parts ------------------------------------------------------------------------------------- */

static bool drop_ref(atomic_uint *refs)
{
    return atomic_fetch_sub_explicit(refs, 1, memory_order_acq_rel) == 1;
}

static void add_ref(atomic_uint *refs)
{
    atomic_fetch_add_explicit(refs, 1, memory_order_relaxed);
}

static struct kv_fence_name *name_new(struct bytes b)
{
    struct kv_fence_name *k = mem_alloc(sizeof *k + b.len);

    atomic_init(&k->refs, 1);
    k->len = (uint32_t)b.len;
    if (b.len > 0)
        memcpy(k->data, b.data, b.len);
    return k;
}

struct bytes kv_fence_key(const struct kv_fence *n)
{
    return bytes_of(n->name->data, n->name->len);
}

static void journal_unref(struct kv_fence_journal *j)
{
    if (j != NULL && drop_ref(&j->refs))
        mem_free(j);
}

struct kv_fence *kv_fence_ref(struct kv_fence *n)
{
    if (n != NULL)
        add_ref(&n->refs);
    return n;
}

void kv_fence_unref(struct kv_fence *n)
{
    if (n == NULL || !drop_ref(&n->refs))
        return;
    kv_fence_unref(n->left);
    kv_fence_unref(n->right);
    if (drop_ref(&n->name->refs))
        mem_free(n->name);
    journal_unref(n->older);
    journal_unref(n->newer);
    mem_free(n);
}

/* Takes a node and gives one with the same contents that nobody else can see. The caller owns the
 * path above it. */
static struct kv_fence *node_own(struct kv_fence *n)
{
    const size_t after_refs = offsetof(struct kv_fence, height); /* other threads may be changing what lies before */
    struct kv_fence *copy;

    if (atomic_load_explicit(&n->refs, memory_order_acquire) == 1)
        return n;
    copy = mem_alloc(sizeof *copy);
    memcpy((char *)copy + after_refs, (const char *)n + after_refs, sizeof *copy - after_refs);
    atomic_init(&copy->refs, 1);
    atomic_init(&copy->noted, n->noted);
    kv_fence_ref(copy->left);
    kv_fence_ref(copy->right);
    add_ref(&copy->name->refs);
    if (copy->older != NULL)
        add_ref(&copy->older->refs);
    if (copy->newer != NULL)
        add_ref(&copy->newer->refs);
    kv_fence_unref(n);
    return copy;
}

/* --- journal --------------------------------------------------------------------------------------------- */

static int64_t entry_rev(int64_t entry)
{
    return entry < 0 ? -entry : entry;
}

void kv_fence_journal_clear(struct kv_fence *n, int64_t floor)
{
    journal_unref(n->older);
    journal_unref(n->newer);
    n->older = n->newer = NULL;
    n->older_count = n->newer_count = 0;
    n->floor = floor;
    n->noted = 0;
}

void kv_fence_note_count(struct kv_fence *n, int64_t rev, int64_t count)
{
    if (count >> NOTED_COUNT_BITS == 0 && rev >> (64 - NOTED_COUNT_BITS) == 0)
        n->noted = (uint64_t)rev << NOTED_COUNT_BITS | (uint64_t)count;
}

bool kv_fence_noted_count(const struct kv_fence *n, int64_t rev, int64_t *count)
{
    const uint64_t noted = n->noted;

    *count = (int64_t)(noted & ((1u << NOTED_COUNT_BITS) - 1));
    return noted != 0 && noted >> NOTED_COUNT_BITS == (uint64_t)rev;
}

/* `n` is owned, so its journal is the newest version: appending behind newer_count disturbs no reader. */
void kv_fence_journal_append(struct kv_fence *n, int64_t entry)
{
    if (n->newer == NULL || n->newer_count == JOURNAL_CHUNK) {
        if (n->older != NULL) {
            n->floor = entry_rev(n->older->entries[n->older_count - 1]);
            journal_unref(n->older);
        }
        n->older = n->newer;
        n->older_count = n->newer_count;
        n->newer = mem_alloc(sizeof *n->newer);
        atomic_init(&n->newer->refs, 1);
        n->newer_count = 0;
    }
    n->newer->entries[n->newer_count++] = entry;
}

static int64_t journal_entry(const struct kv_fence *n, size_t i)
{
    return i < n->older_count ? n->older->entries[i] : n->newer->entries[i - n->older_count];
}

static size_t journal_count(const struct kv_fence *n)
{
    return (size_t)n->older_count + n->newer_count;
}

/* The live count at `rev` >= floor. */
int64_t kv_fence_count_at(const struct kv_fence *n, int64_t rev)
{
    int64_t count = n->count;

    for (size_t i = journal_count(n); i > 0; i--) {
        int64_t entry = journal_entry(n, i - 1);
        if (entry_rev(entry) <= rev)
            break;
        count -= entry < 0 ? -1 : 1;
    }
    return count;
}

/* Gives `to` the entries of both, in order of revision. */
void kv_fence_journal_merge(struct kv_fence *to, const struct kv_fence *other)
{
    struct kv_fence joined = {.floor = to->floor > other->floor ? to->floor : other->floor};
    size_t i = 0, k = 0;

    while (i < journal_count(to) || k < journal_count(other)) {
        bool first = k == journal_count(other) ||
                     (i < journal_count(to) && entry_rev(journal_entry(to, i)) <= entry_rev(journal_entry(other, k)));
        int64_t entry = first ? journal_entry(to, i++) : journal_entry(other, k++);
        if (entry_rev(entry) > joined.floor)
            kv_fence_journal_append(&joined, entry);
    }
    kv_fence_journal_clear(to, joined.floor);
    to->older = joined.older;
    to->newer = joined.newer;
    to->older_count = joined.older_count;
    to->newer_count = joined.newer_count;
}

/* --- the tree -------------------------------------------------------------------------------------------- */

static int height(const struct kv_fence *n)
{
    return n == NULL ? 0 : n->height;
}

int64_t kv_fence_sum(const struct kv_fence *n)
{
    return n == NULL ? 0 : n->sum;
}

static int64_t newest_rev(const struct kv_fence *n)
{
    return n == NULL ? 0 : n->newest_rev;
}

static void node_update(struct kv_fence *n)
{
    int l = height(n->left), r = height(n->right);
    int64_t newest = n->changed_rev;

    n->height = (uint8_t)((l > r ? l : r) + 1);
    n->sum = n->count + kv_fence_sum(n->left) + kv_fence_sum(n->right);
    if (newest_rev(n->left) > newest)
        newest = newest_rev(n->left);
    if (newest_rev(n->right) > newest)
        newest = newest_rev(n->right);
    n->newest_rev = newest;
}

static struct kv_fence *rotate_right(struct kv_fence *n)
{
    struct kv_fence *top = n->left = node_own(n->left);

    n->left = top->right;
    top->right = n;
    node_update(n);
    node_update(top);
    return top;
}

static struct kv_fence *rotate_left(struct kv_fence *n)
{
    struct kv_fence *top = n->right = node_own(n->right);

    n->right = top->left;
    top->left = n;
    node_update(n);
    node_update(top);
    return top;
}

/* Takes an owned node whose subtrees differ by at most two. */
static struct kv_fence *balance(struct kv_fence *n)
{
    int skew = height(n->left) - height(n->right);

    if (skew > 1) {
        n->left = node_own(n->left);
        if (height(n->left->left) < height(n->left->right))
            n->left = rotate_left(n->left);
        return rotate_right(n);
    }
    if (skew < -1) {
        n->right = node_own(n->right);
        if (height(n->right->right) < height(n->right->left))
            n->right = rotate_right(n->right);
        return rotate_left(n);
    }
    node_update(n);
    return n;
}

/* Takes both; `fence` is a single owned node whose key is not in the tree. */
struct kv_fence *kv_fence_insert(struct kv_fence *n, struct kv_fence *fence)
{
    if (n == NULL) {
        node_update(fence);
        return fence;
    }
    n = node_own(n);
    if (bytes_cmp(kv_fence_key(fence), kv_fence_key(n)) < 0)
        n->left = kv_fence_insert(n->left, fence);
    else
        n->right = kv_fence_insert(n->right, fence);
    return balance(n);
}

/* Unlinks the smallest node of a non-empty tree: *least is owned and has no children. */
static struct kv_fence *tree_take_least(struct kv_fence *n, struct kv_fence **least)
{
    struct kv_fence *rest;

    n = node_own(n);
    if (n->left != NULL) {
        n->left = tree_take_least(n->left, least);
        return balance(n);
    }
    rest = n->right;
    n->right = NULL;
    *least = n;
    return rest;
}

/* `key` is in the tree. */
struct kv_fence *kv_fence_remove(struct kv_fence *n, struct bytes key)
{
    struct kv_fence *left, *right, *least;
    int c = bytes_cmp(key, kv_fence_key(n));

    n = node_own(n);
    if (c < 0) {
        n->left = kv_fence_remove(n->left, key);
        return balance(n);
    }
    if (c > 0) {
        n->right = kv_fence_remove(n->right, key);
        return balance(n);
    }
    left = n->left;
    right = n->right;
    n->left = n->right = NULL;
    kv_fence_unref(n);
    if (right == NULL)
        return left;
    right = tree_take_least(right, &least);
    least->left = left;
    least->right = right;
    return balance(least);
}

/* Owns the path to the fence `key` (in the tree), edits it there and brings the sums up to date. */
struct kv_fence *kv_fence_edit(struct kv_fence *n, struct bytes key, void (*edit)(struct kv_fence *n, void *ctx),
                               void *ctx)
{
    int c = bytes_cmp(key, kv_fence_key(n));

    n = node_own(n);
    if (c < 0)
        n->left = kv_fence_edit(n->left, key, edit, ctx);
    else if (c > 0)
        n->right = kv_fence_edit(n->right, key, edit, ctx);
    else
        edit(n, ctx);
    node_update(n);
    return n;
}

/* The fence that holds `key`: the last one at or below it. */
struct kv_fence *kv_fence_find(struct kv_fence *n, struct bytes key)
{
    struct kv_fence *best = NULL;

    while (n != NULL) {
        if (bytes_cmp(kv_fence_key(n), key) <= 0) {
            best = n;
            n = n->right;
        } else {
            n = n->left;
        }
    }
    return best;
}

struct kv_fence *kv_fence_above(struct kv_fence *n, struct bytes key)
{
    struct kv_fence *best = NULL;

    while (n != NULL) {
        if (bytes_cmp(kv_fence_key(n), key) > 0) {
            best = n;
            n = n->left;
        } else {
            n = n->right;
        }
    }
    return best;
}

struct kv_fence *kv_fence_below(struct kv_fence *n, struct bytes key)
{
    struct kv_fence *best = NULL;

    while (n != NULL) {
        if (bytes_cmp(kv_fence_key(n), key) < 0) {
            best = n;
            n = n->right;
        } else {
            n = n->left;
        }
    }
    return best;
}

struct kv_fence *kv_fence_new(struct bytes key, int64_t count, int64_t rev)
{
    struct kv_fence *n = mem_zalloc(sizeof *n);

    atomic_init(&n->refs, 1);
    n->name = name_new(key);
    n->count = count;
    n->changed_rev = n->floor = rev;
    return n;
}

struct bytes kv_fence_first_key(const struct kv_fence *n)
{
    while (n->left != NULL)
        n = n->left;
    return kv_fence_key(n);
}

/* --- check ----------------------------------------------------------------------------------------------- */

static void check_journal(const struct kv_fence *n)
{
    int64_t last = n->floor;

    assert((n->older == NULL) == (n->older_count == 0));
    assert((n->newer == NULL) == (n->newer_count == 0));
    for (size_t i = 0; i < journal_count(n); i++) {
        assert(entry_rev(journal_entry(n, i)) >= last);
        last = entry_rev(journal_entry(n, i));
    }
    assert(last <= n->changed_rev);
}

static void check_node(const struct kv_fence *n, struct bytes low, struct bytes end)
{
    int64_t newest = n->changed_rev;

    assert(atomic_load_explicit(&n->refs, memory_order_relaxed) > 0);
    assert(bytes_cmp(low, kv_fence_key(n)) <= 0 && (end.len == 0 || bytes_cmp(kv_fence_key(n), end) < 0));
    assert(n->count >= 0);
    check_journal(n);
    assert(n->sum == n->count + kv_fence_sum(n->left) + kv_fence_sum(n->right));
    assert(height(n->left) - height(n->right) <= 1 && height(n->right) - height(n->left) <= 1);
    if (n->left != NULL) {
        check_node(n->left, low, kv_fence_key(n));
        assert(bytes_cmp(kv_fence_key(n->left), kv_fence_key(n)) < 0);
    }
    if (n->right != NULL) {
        check_node(n->right, kv_fence_key(n), end);
        assert(bytes_cmp(kv_fence_key(n), kv_fence_key(n->right)) < 0);
    }
    if (newest_rev(n->left) > newest)
        newest = newest_rev(n->left);
    if (newest_rev(n->right) > newest)
        newest = newest_rev(n->right);
    assert(n->newest_rev == newest);
}

void kv_fence_check(const struct kv_fence *tree)
{
    if (tree == NULL)
        return;
    assert(kv_fence_first_key(tree).len == 0);
    check_node(tree, (struct bytes){0}, (struct bytes){0});
}
