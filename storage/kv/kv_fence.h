/* kv_fence -- the persistent tree of counted fences under kv_count (only storage/kv/kv_count.c
 * includes it).
 *
 * A fence is a node of an AVL tree: it stands for the keys [its key, key of the next fence). The
 * first fence has the empty key, so that every key belongs to exactly one. Besides its own live
 * count a node keeps the sum of its subtree and the newest revision at which anything below it
 * changed; with these two a count adds up O(log n) nodes and goes down only where something changed
 * after the revision it wants.
 *
 * Versions. Nodes are counted. A function that *takes* a tree changes its nodes in place while
 * nobody else can see them (the count of references is one, and so were those of all nodes above)
 * and copies them otherwise; so a run of changes copies each node at most once. Only roots are
 * referenced from outside, which is what makes the test for "one" safe against readers on other
 * threads. There is one writer, and it goes on from the newest version only.
 *
 * The journal of a fence: two chunks of signed revisions (+rev: a key came to life at rev, -rev:
 * one died), newest last. When both are full the older one is dropped and the floor rises to its
 * last revision: a count at any rev >= floor is the count of now, less what the journal says
 * happened after rev. Chunks are shared between versions and only ever appended to by the newest
 * version, beyond the length any older one knows. Keys are not kept (8 bytes per entry instead of
 * about 80): a partial fence is counted from rows in any case, and a split lets both halves start
 * with the floor at the split; only counts at revisions before it fall back to rows. */
#ifndef ORLOP_STORAGE_KV_FENCE_H
#define ORLOP_STORAGE_KV_FENCE_H

#include <stdatomic.h>

#include "base/bytes.h"

struct kv_fence_name; /* the key, counted */
struct kv_fence_journal;

struct kv_fence {
    atomic_uint refs;
    _Atomic uint64_t noted; /* kv_fence_note_count() */
    uint8_t height;
    uint8_t older_count, newer_count;
    struct kv_fence *left, *right;
    struct kv_fence_name *name;
    int64_t count;       /* live keys of this fence */
    int64_t sum;         /* of the subtree */
    int64_t changed_rev; /* newest change of this fence */
    int64_t newest_rev;  /* newest change of the subtree */
    int64_t floor;       /* the journal is complete for revisions above it */
    struct kv_fence_journal *older, *newer;
};

/* A single fence with an empty journal, as of `rev`. */
struct kv_fence *kv_fence_new(struct bytes key, int64_t count, int64_t rev);
struct kv_fence *kv_fence_ref(struct kv_fence *n); /* NULL is fine, here and below */
void kv_fence_unref(struct kv_fence *n);           /* any thread */
struct bytes kv_fence_key(const struct kv_fence *n);
int64_t kv_fence_sum(const struct kv_fence *n);

/* Each takes the tree and gives the next version. */
/* takes the fence, whose key is new */
struct kv_fence *kv_fence_insert(struct kv_fence *tree, struct kv_fence *fence);
/* which is there */
struct kv_fence *kv_fence_remove(struct kv_fence *tree, struct bytes key);
/* Calls `edit` on the fence `key` (which is there); it may change count, changed_rev and the
 * journal. */
struct kv_fence *kv_fence_edit(struct kv_fence *tree, struct bytes key, void (*edit)(struct kv_fence *n, void *ctx),
                               void *ctx);

/* Borrowed until the tree changes. */
/* the fence that holds it */
struct kv_fence *kv_fence_find(struct kv_fence *tree, struct bytes key);
/* the first one that begins above it */
struct kv_fence *kv_fence_above(struct kv_fence *tree, struct bytes key);
/* the last one that begins below it */
struct kv_fence *kv_fence_below(struct kv_fence *tree, struct bytes key);
struct bytes kv_fence_first_key(const struct kv_fence *tree);

/* For `edit`. */
void kv_fence_journal_clear(struct kv_fence *n, int64_t floor);
void kv_fence_journal_append(struct kv_fence *n, int64_t entry);
void kv_fence_journal_merge(struct kv_fence *n, const struct kv_fence *other);
/* The live count at `rev` >= floor. */
int64_t kv_fence_count_at(const struct kv_fence *n, int64_t rev);

/* A fence remembers the last count below its floor that was taken from rows, because each page of a list at an old revision
 * counts the rest of the range again. kv_fence_journal_clear() forgets it, as the fence then has other bounds. Any thread. */
void kv_fence_note_count(struct kv_fence *n, int64_t rev, int64_t count);
bool kv_fence_noted_count(const struct kv_fence *n, int64_t rev, int64_t *count);

void kv_fence_check(const struct kv_fence *tree);

#endif
