/* utf8 -- valid UTF-8 as protobuf and Go define it: shortest forms only, no surrogates, nothing above U+10FFFF. */
#ifndef ORLOP_BASE_UTF8_H
#define ORLOP_BASE_UTF8_H

#include "base/bytes.h"

/* The length of the character at `p`, where `left` bytes (at least one) are readable. 0: invalid. */
size_t utf8_length(const uint8_t *p, size_t left);
bool utf8_is_valid(struct bytes text);

#endif
