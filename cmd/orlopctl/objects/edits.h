/* edits -- the shortest edit script between two sequences, by Myers' greedy algorithm.
 *
 * For N items and D insertions and deletions, it takes O(N D) time at worst, and O(D²) memory. So the limit is on D,
 * however far the differences are apart. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_EDITS_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_EDITS_H

#include "base/arena.h"

enum { EDITS_DISTANCE_MAX = 2000 }; /* insertions and deletions; the search then holds 16 MB */

#define EDITS_TOO_MANY "too many differences to list" /* what users are told at that limit */

struct sequences {
    size_t a_count, b_count;
    bool (*are_equal)(const void *ctx, size_t a_index, size_t b_index);
    const void *ctx;
};

/* The items of b from `b_from` to before `b_to` replace those of a. One of the two runs may be empty. */
struct edit {
    size_t a_from, a_to, b_from, b_to;
};

struct edits { /* in order, with at least one equal item between two */
    struct edit *at;
    size_t count;
    bool are_too_many; /* the one edit then spans from the first difference to the last */
};

struct edit edits_span(const struct sequences *s); /* from the first difference to the last, in linear time */
struct edits edits_find(struct arena *arena, const struct sequences *s);

#endif
