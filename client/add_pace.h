/* add_pace -- spaces one client's swaps of a counter, so that no other client starves.
 *
 * A client that always has a swap in flight beats every other, and never notices them: they read the key while its swap
 * waits for the disk, so theirs is stale. Short rests prevent that:
 *
 *   - A winner leaves a gap: after a conflict, and otherwise after a series of swaps without a pause.
 *   - A loser tries again at once, so that it finds the gap. After several losses it rests, because it may be in step with
 *     the disk, and always read too early.
 *   - In a crowd, a loser rests until it has lost as often as it usually does. So those that have waited longer go first.
 *
 * A rest delays only the adds that wait or arrive before it is over. */
#ifndef ORLOP_CLIENT_ADD_PACE_H
#define ORLOP_CLIENT_ADD_PACE_H

#include <stdbool.h>

#include "base/prng.h"

/* Zeroed: no swap was made. */
struct add_pace {
    unsigned wins;         /* since the last gap */
    unsigned losses;       /* since the last win */
    unsigned usual_losses; /* before a win: a moving average */
    uint64_t owed_us;      /* rest that was too short to take */
    uint64_t ended_us;     /* of the last swap */
    uint64_t next_us;      /* no swap begins earlier */
};

void add_pace_note_swap(struct add_pace *p, struct prng *prng, uint64_t began_us, uint64_t now_us, bool won);

#endif
