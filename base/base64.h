/* base64 -- bytes as text (RFC 4648). */
#ifndef ORLOP_BASE_BASE64_H
#define ORLOP_BASE_BASE64_H

#include "base/bytes.h"

static inline size_t base64_text_bytes(size_t len)
{
    return (len + 2) / 3 * 4;
}

/* Uses the standard alphabet, with padding. Writes base64_text_bytes() bytes to `out`, and returns their end. */
uint8_t *base64_encode(struct bytes in, uint8_t *out);

/* For untrusted input. Accepts the standard or the URL-safe alphabet, but not a mix. Padding is optional, and line
 * breaks may occur anywhere. `out` must hold `text.len` bytes. */
bool base64_decode(struct bytes text, uint8_t *out, size_t *len);

#endif
