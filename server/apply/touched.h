/* touched -- a growing set of the keys and key ranges that a transaction writes.
 *
 * They are kept in sorted runs, each more than twice as large as the next (the logarithmic method), so n additions and
 * lookups cost O(n log^2 n) in any order. Keys are borrowed. Runs own their arrays: an arena would keep every step of
 * the merging. */
#ifndef ORLOP_SERVER_APPLY_TOUCHED_H
#define ORLOP_SERVER_APPLY_TOUCHED_H

#include "base/bytes.h"

struct key_set {
    struct bytes *items;
    size_t count;
};

struct span {
    struct bytes from, to; /* [from, to) */
};

struct span_set {
    struct span *items;
    size_t count;
};

struct touched_run {
    struct key_set keys;
    struct span_set spans; /* disjoint */
};

enum { TOUCHED_RUNS_MAX = 32 }; /* a request has fewer than 2^31 ops */

struct touched { /* empty if `count` is 0; `runs` needs no initialisation */
    struct touched_run runs[TOUCHED_RUNS_MAX];
    size_t count;
};

void touched_deinit(struct touched *t);
void touched_add_key(struct touched *t, struct bytes key);
void touched_add_span(struct touched *t, struct span s); /* may be empty */
void touched_add_all(struct touched *t, const struct touched *other);
bool touched_has(const struct touched *t, struct bytes key);
/* Looks at the single keys of `other`, not at its spans. */
bool touched_has_any_key(const struct touched *t, const struct touched *other);

#endif
