/* period -- when periodic work runs next.
 *
 * On an idle machine a wakeup costs more than the work that it does. So periodic timers fire at multiples of their
 * period, where they share one wakeup. */
#ifndef ORLOP_BASE_PERIOD_H
#define ORLOP_BASE_PERIOD_H

#include <stdint.h>

/* The first multiple of the period after `now_ms`. */
static inline uint64_t period_next_ms(uint64_t now_ms, uint64_t period_ms)
{
    return now_ms - now_ms % period_ms + period_ms;
}

#endif
