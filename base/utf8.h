/* utf8 -- valid UTF-8 as protobuf and Go define it: shortest forms only, no surrogates, nothing above U+10FFFF. */
#ifndef ORLOP_BASE_UTF8_H
#define ORLOP_BASE_UTF8_H

#include "base/buf.h"

/* The length of the character at `p`, where `left` bytes (at least one) are readable. 0: invalid. */
static inline size_t utf8_length(const uint8_t *const p, const size_t left)
{
    const size_t n = p[0] < 0x80                   ? 1
                     : p[0] >= 0xc2 && p[0] < 0xe0 ? 2
                     : p[0] >= 0xe0 && p[0] < 0xf0 ? 3
                     : p[0] >= 0xf0 && p[0] < 0xf5 ? 4
                                                   : 0;

    if (n == 0 || n > left)
        return 0;
    for (size_t i = 1; i < n; i++) {
        if ((p[i] & 0xc0) != 0x80)
            return 0;
    }
    if ((p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xed && p[1] >= 0xa0) || (p[0] == 0xf0 && p[1] < 0x90) ||
        (p[0] == 0xf4 && p[1] >= 0x90))
        return 0;
    return n;
}

/* The code point of the valid character at `p`, whose length is `len`. */
static inline uint32_t utf8_decode(const uint8_t *p, size_t len)
{
    uint32_t point = len == 1 ? p[0] : p[0] & 0x7fU >> len;

    for (size_t i = 1; i < len; i++)
        point = point << 6 | (p[i] & 0x3fU);
    return point;
}

bool utf8_is_valid(struct bytes text);
void utf8_append(struct buf *out, uint32_t point);

#endif
