/* kv_gaps -- stretches of the key space in which every key is deleted, so that a scan can seek past their tombstones.
 *
 * A queue leaves one tombstone for each item until the next compaction, all of them before its first key. One fence
 * of the count tree may hold any number of them. So scans record the long runs of tombstones that they have found
 * (kv_skip.c), and the writer splits a gap when it creates a key there. This is a cache: the least recently used gap is evicted,
 * and a restart forgets all.
 *
 * Invariants:
 *   1. Gaps do not overlap.
 *   2. No key of a gap is alive at any revision from its `since` on.
 *
 * Any thread. */
#ifndef ORLOP_STORAGE_KV_GAPS_H
#define ORLOP_STORAGE_KV_GAPS_H

#include "base/buf.h"

struct kv_gaps;

struct kv_gap {
    struct bytes from, to; /* [from, to) */
    int64_t since;
};

struct kv_gaps *kv_gaps_new(void);
void kv_gaps_free(struct kv_gaps *g); /* NULL is fine */

/* The key was created in a run that ends with `rev`. In the order of runs, and before a view shows it. */
void kv_gaps_created(struct kv_gaps *g, struct bytes key, int64_t rev);
/* A view of revision `seen` has this gap. It is dropped if a key may have been created there since. */
void kv_gaps_add(struct kv_gaps *g, struct kv_gap gap, int64_t seen);
/* Whether `key` is in a gap at `rev`. If so, `to` is replaced by the gap's end, and *since is set. */
bool kv_gaps_find(struct kv_gaps *g, struct bytes key, int64_t rev, struct buf *to, int64_t *since);

#endif
