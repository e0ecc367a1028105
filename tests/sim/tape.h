/* tape -- every decision of a simulated run, in a form that can be replayed, cut and zeroed.
 *
 * Whoever needs chance asks for a value below a bound, from the stream of his concern, so that one
 * concern's appetite does not shift the others. The value comes from a recorded tape while that
 * lasts, then from a generator seeded by (seed, stream), or is 0 where the tape was cut. 0 is
 * always the benign choice: no fault, no request, the smallest delay. So a failing run becomes a
 * smaller one by writing zeros into its tape. */
#ifndef ORLOP_TESTS_SIM_TAPE_H
#define ORLOP_TESTS_SIM_TAPE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/prng.h"

enum tape_stream {
    TAPE_OPTIONS,
    TAPE_NET,
    TAPE_DISK,
    TAPE_CLOCK,
    TAPE_LOAD,
    TAPE_APPLY,
    TAPE_FAULT,
    TAPE_LOOPS,
    TAPE_STREAMS
};

struct tape_values {
    uint32_t *items;
    size_t count, cap;
};

struct tape {
    struct prng source[TAPE_STREAMS];
    /* TAPE_STREAMS of them; borrowed; NULL: the generator decides everything */
    const struct tape_values *replay;
    size_t position[TAPE_STREAMS];
    bool recording;
    struct tape_values recorded[TAPE_STREAMS];
};

void tape_init(struct tape *t, uint64_t seed, const struct tape_values *replay, bool recording);
void tape_deinit(struct tape *t);

/* In [0, bound); bound 0 gives 0. */
uint32_t tape_draw(struct tape *t, enum tape_stream s, uint32_t bound);
/* True `per_million` times in a million; false where the tape holds 0. */
bool tape_chance(struct tape *t, enum tape_stream s, uint32_t per_million);
/* both included; low at 0 */
uint64_t tape_between(struct tape *t, enum tape_stream s, uint64_t low, uint64_t high);
/* Exponentially distributed, in integers only; 0 at 0. At most 16 * mean / log2(e). */
uint64_t tape_exponential(struct tape *t, enum tape_stream s, uint64_t mean);

void tape_values_copy(struct tape_values *to, const struct tape_values *from);
void tape_values_deinit(struct tape_values *v);

#endif
