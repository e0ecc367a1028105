/* watch_index -- which watched ranges hold a key.
 *
 * Equal ranges are one `struct watch_range`, however many watchers want it: it owns the bytes and
 * carries the list of their live watchers. Single keys are found through a hash table, ranges
 * through a treap ordered by (begin, end) in which every node knows the furthest end of its
 * subtree, so that a key finds its ranges in O(log n + found).
 *
 * The order in which ranges are found depends on their bytes only. */
#ifndef ORLOP_WATCH_WATCH_INDEX_H
#define ORLOP_WATCH_WATCH_INDEX_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/prng.h"

struct watch_range {
    struct list live; /* the user's: watchers that want the next event */
    uint32_t refs;
    uint32_t begin_len, end_len;
    uint32_t priority; /* of the treap; low bits of the hash for a single key */
    union {
        struct {
            struct watch_range *left, *right;
            /* of the subtree, itself included: the one with the last end */
            struct watch_range *furthest;
        } tree;
        struct watch_range *next_in_bucket;
    };
    uint8_t bytes[]; /* begin, end */
};

struct watch_index {
    struct prng prng;
    uint64_t hash_seed;
    struct watch_range *tree;
    struct watch_range **buckets;
    size_t bucket_count, key_count; /* of single keys; bucket_count is a power of two or 0 */
    size_t range_count;             /* of all */
};

void watch_index_init(struct watch_index *x, uint64_t seed);
void watch_index_deinit(struct watch_index *x); /* all ranges given back before */

/* A reference to the range, new or shared. end empty: the single key; one zero byte: every key >=
 * begin. Bytes are copied; begin must be below end. */
struct watch_range *watch_index_get(struct watch_index *x, struct bytes begin, struct bytes end);
void watch_index_put(struct watch_index *x, struct watch_range *r);

/* Calls `found` for every range that holds `key`: its single key first, then ranges in order.
 * `found` must not get or put. */
void watch_index_find(const struct watch_index *x, struct bytes key, void (*found)(void *ctx, struct watch_range *r),
                      void *ctx);
/* Whether a range shares a key with this one, whose end is as for watch_index_get(). The index must have no single keys. */
bool watch_index_overlaps(const struct watch_index *x, struct bytes begin, struct bytes end);

static inline struct bytes watch_range_begin(const struct watch_range *r)
{
    return bytes_of(r->bytes, r->begin_len);
}

static inline struct bytes watch_range_end(const struct watch_range *r)
{
    return bytes_of(r->bytes + r->begin_len, r->end_len);
}

static inline bool watch_range_is_key(const struct watch_range *r)
{
    return r->end_len == 0;
}

bool watch_range_holds(const struct watch_range *r, struct bytes key);
void watch_index_check(const struct watch_index *x);

#endif
