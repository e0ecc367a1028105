/* wide -- the 128-bit product of two 64-bit numbers. 32-bit ARM has no 128-bit type. */
#ifndef ORLOP_BASE_ENCODING_WIDE_H
#define ORLOP_BASE_ENCODING_WIDE_H

#include <stdint.h>

struct wide {
    uint64_t high, low;
};

static inline struct wide wide_multiply(uint64_t a, uint64_t b)
{
#ifdef __SIZEOF_INT128__
    const unsigned __int128 product = (unsigned __int128)a * b;

    return (struct wide){(uint64_t)(product >> 64), (uint64_t)product};
#else
    const uint64_t a_low = (uint32_t)a, a_high = a >> 32, b_low = (uint32_t)b, b_high = b >> 32;
    const uint64_t first = a_high * b_low + (a_low * b_low >> 32), second = a_low * b_high + (uint32_t)first;

    return (struct wide){a_high * b_high + (first >> 32) + (second >> 32), a * b};
#endif
}

#endif
