/* add_pace -- spaces one client's swaps of a counter, so that many clients neither flood the log nor starve.
 *
 * A swap that loses still costs a log entry. So each client takes only a share of the counter's time, which follows
 * AIMD (additive increase, multiplicative decrease), and rests at random for the remainder. Even the largest share
 * leaves gaps: a client that always had a swap in flight would beat every other, and never notice them. */
#ifndef ORLOP_CLIENT_ADD_PACE_H
#define ORLOP_CLIENT_ADD_PACE_H

#include <stdbool.h>

#include "base/prng.h"

/* Zeroed: no conflict was seen. */
struct add_pace {
    unsigned yielded;  /* how far the share is below the largest */
    uint64_t owed_us;  /* rest that was too short to take */
    uint64_t ended_us; /* of the last swap */
    uint64_t next_us;  /* no swap begins earlier */
};

void add_pace_note_swap(struct add_pace *p, struct prng *prng, uint64_t began_us, uint64_t now_us, bool won);

#endif
