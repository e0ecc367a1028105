/* utf8 -- valid UTF-8 as protobuf and Go define it: shortest forms only, no surrogates, nothing above U+10FFFF. */
#ifndef ORLOP_BASE_UTF8_H
#define ORLOP_BASE_UTF8_H

#include "base/buf.h"

/* The length of the character at `p`, where `left` bytes (at least one) are readable. 0: invalid. */
size_t utf8_length(const uint8_t *p, size_t left);
bool utf8_is_valid(struct bytes text);
/* The code point of the valid character at `p`, whose length is `len`. */
uint32_t utf8_decode(const uint8_t *p, size_t len);
void utf8_append(struct buf *out, uint32_t point);

#endif
