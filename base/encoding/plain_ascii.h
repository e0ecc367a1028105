/* plain_ascii -- finds the bytes that stand for themselves between double quotes, in JSON and in Go: printable ASCII
 * other than the quote and the backslash. Most text consists of them, so they are tested eight at a time. */
#ifndef ORLOP_BASE_ENCODING_PLAIN_ASCII_H
#define ORLOP_BASE_ENCODING_PLAIN_ASCII_H

#include <stdint.h>
#include <string.h>

/* How many of the `left` bytes at `p` can be skipped as plain. It may stop early within the last seven. */
static inline size_t plain_ascii_skip(const uint8_t *p, size_t left)
{
    const uint64_t ones = UINT64_MAX / 255;
    size_t at = 0;

    for (uint64_t w; left - at >= sizeof w; at += sizeof w) {
        memcpy(&w, p + at, sizeof w);
        /* The top bit is set in the first byte that is above 0x7e, below 0x20, a quote or a backslash. */
        w = (w | (w + ones) | (w - ones * 0x20) | ((w ^ ones * '"') - ones) | ((w ^ ones * '\\') - ones)) & ones * 0x80;
        if (w != 0)
            return at + (size_t)__builtin_ctzll(w) / 8;
    }
    return at;
}

#endif
