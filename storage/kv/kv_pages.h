/* kv_pages -- a cache of scans: the pairs that a short stretch of keys had at one revision.
 *
 * A count steps over the rows of the fences at both ends of its range, and a scan at an old revision over all that has changed
 * since. The pages of a list repeat both. What a revision held never changes, so nothing is ever invalidated: the least
 * recently used page is evicted.
 *
 * Any thread. */
#ifndef ORLOP_STORAGE_KV_PAGES_H
#define ORLOP_STORAGE_KV_PAGES_H

#include "storage/kv/kv_pair_queue.h"

struct kv_pages;

struct kv_page { /* immutable once it is added */
    atomic_uint refs;
    int64_t rev;
    bool has_values;     /* those that cost no lookup */
    struct buf from, to; /* to empty: the end */
    struct kv_pair_queue pairs;
};

struct kv_page_wish {
    struct bytes key;
    int64_t rev_min, rev_max;
    bool has_values;
};

struct kv_pages *kv_pages_new(size_t bytes_max);
void kv_pages_free(struct kv_pages *c); /* NULL is fine */

struct kv_page *kv_page_new(void);
void kv_page_unref(struct kv_page *p);                    /* NULL is fine */
void kv_pages_add(struct kv_pages *c, struct kv_page *p); /* takes its own reference, if the page fits */
struct kv_page *kv_pages_find(struct kv_pages *c, const struct kv_page_wish *w); /* a new reference, or NULL */

#endif
