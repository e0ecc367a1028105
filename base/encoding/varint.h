/* varint -- a number as protobuf writes it: seven bits in each byte, the low ones first. */
#ifndef ORLOP_BASE_ENCODING_VARINT_H
#define ORLOP_BASE_ENCODING_VARINT_H

#include "base/bytes.h"

enum { VARINT_BYTES_MAX = 10 };

/* Writes at most VARINT_BYTES_MAX bytes, and returns their end. */
static inline uint8_t *varint_put(uint8_t *p, uint64_t v)
{
    for (; v >= 0x80; v >>= 7)
        *p++ = (uint8_t)(v | 0x80);
    *p++ = (uint8_t)v;
    return p;
}

/* False: the varint does not end within `bytes_max`, or has more than 64 bits; *in and *out are unchanged. */
static inline bool varint_read(struct bytes *in, size_t bytes_max, uint64_t *out)
{
    const uint8_t *p = in->data;
    size_t n = in->len < bytes_max ? in->len : bytes_max;
    uint64_t v = 0;

    for (size_t i = 0; i < n; i++) {
        v |= (uint64_t)(p[i] & 0x7f) << 7 * i;
        if (p[i] >= 0x80)
            continue;
        if (i == VARINT_BYTES_MAX - 1 && p[i] > 1)
            return false;
        *in = bytes_of(p + i + 1, in->len - i - 1);
        *out = v;
        return true;
    }
    return false;
}

#endif
