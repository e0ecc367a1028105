#include "client/add_pace.h"

#include "base/min.h"

enum {
    SERIES_WINS = 16,
    SERIES_REST_SWAPS = 2, /* which is enough for a client that is farther from the leader */
    SERIES_LOSSES = 4,
    TIMER_US = 1000,      /* the resolution of the client's timers */
    SWAP_US_MAX = 500000, /* a longer one has met an election or a stall, and says nothing about the next */
};

static uint64_t about(struct prng *prng, uint64_t us)
{
    return us / 2 + prng_below(prng, us + 1);
}

static uint64_t rest_after_win(struct add_pace *p, struct prng *prng, uint64_t swap_us)
{
    const bool had_conflict = p->losses > 0;

    p->usual_losses = (3 * p->usual_losses + p->losses) / 4;
    p->losses = 0;
    if (!had_conflict && ++p->wins < SERIES_WINS)
        return 0;
    p->wins = 0;
    return about(prng, had_conflict ? swap_us : SERIES_REST_SWAPS * swap_us);
}

static uint64_t rest_after_loss(struct add_pace *p, struct prng *prng, uint64_t swap_us)
{
    if (++p->losses < p->usual_losses)
        return about(prng, swap_us);
    return p->losses % SERIES_LOSSES == 0 ? prng_below(prng, swap_us + 1) : 0;
}

void add_pace_note_swap(struct add_pace *p, struct prng *prng, uint64_t began_us, uint64_t now_us, bool won)
{
    const uint64_t swap_us = min_u64(now_us - began_us, SWAP_US_MAX);

    if (began_us - p->ended_us > SERIES_REST_SWAPS * swap_us + TIMER_US) /* the program has left a gap */
        p->wins = 0;
    p->ended_us = now_us;
    p->owed_us += won ? rest_after_win(p, prng, swap_us) : rest_after_loss(p, prng, swap_us);
    if (p->owed_us < TIMER_US)
        return;
    p->next_us = now_us + p->owed_us;
    p->owed_us = 0;
}
