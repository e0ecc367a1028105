/* min -- the smaller of two, for indexes, times and sizes. */
#ifndef ORLOP_BASE_MIN_H
#define ORLOP_BASE_MIN_H

#include <stddef.h>
#include <stdint.h>

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline uint64_t sub_or_zero(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* For sizes in memory. Either may exceed SIZE_MAX on a 32-bit machine; the result never wraps. */
static inline size_t min_size(uint64_t a, uint64_t b)
{
    return (size_t)min_u64(min_u64(a, b), SIZE_MAX);
}

/* For a limit that is given as a 64-bit number: beyond the address space it means no limit. */
static inline size_t clamp_size(uint64_t n)
{
    return min_size(n, SIZE_MAX);
}

#endif
