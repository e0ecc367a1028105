/* coarse_clock -- milliseconds since some time, for who wants to know how often something happens: a few nanoseconds a
 * look, and up to four milliseconds late. */
#ifndef ORLOP_STORAGE_COARSE_CLOCK_H
#define ORLOP_STORAGE_COARSE_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t coarse_clock_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC_COARSE, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

#endif
