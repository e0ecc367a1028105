/* utf8 -- what is text to protobuf and to Go: shortest forms only, no surrogates, nothing above U+10FFFF. */
#ifndef ORLOP_BASE_UTF8_H
#define ORLOP_BASE_UTF8_H

#include "base/bytes.h"

/* Of the character at `p`, of which `left` bytes (at least one) may be read; 0: it is none. */
size_t utf8_length(const uint8_t *p, size_t left);
bool utf8_is_valid(struct bytes text);

#endif
