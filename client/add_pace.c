#include "client/add_pace.h"

#include "base/min.h"

/* Shares are in parts of WHOLE. */
enum {
    WHOLE = 256,
    SHARE_MAX = 232,
    SHARE_AFTER_CONFLICT_MAX = 32, /* so that a crowd that begins together spreads out in a few steps */
    SHARE_MIN = 2,
    TIMER_US = 1000,     /* the resolution of the client's timers */
    FORGET_US = 1000000, /* of idleness, after which the other clients may be gone */
    REST_MAX_US = 1000000,
};

void add_pace_note_swap(struct add_pace *p, struct prng *prng, uint64_t began_us, uint64_t now_us, bool won)
{
    const uint64_t swap_us = now_us - began_us, idle_us = sub_or_zero(began_us, max_u64(p->ended_us, p->next_us));
    uint64_t share = idle_us >= FORGET_US ? SHARE_MAX : SHARE_MAX - p->yielded;

    share = won ? min_u64(share + 1, SHARE_MAX) : max_u64(min_u64(share / 2, SHARE_AFTER_CONFLICT_MAX), SHARE_MIN);
    p->yielded = (unsigned)(SHARE_MAX - share);
    p->ended_us = now_us;
    p->owed_us = sub_or_zero(p->owed_us, idle_us) +
                 prng_below(prng, min_u64(2 * swap_us * (WHOLE - share) / share, REST_MAX_US) + 1);
    if (p->owed_us < max_u64(TIMER_US, swap_us)) /* another client's swap would not fit into the gap */
        return;
    p->next_us = now_us + p->owed_us;
    p->owed_us = 0;
}
