/* size -- a number of bytes for people. */
#ifndef ORLOP_BASE_ENCODING_SIZE_H
#define ORLOP_BASE_ENCODING_SIZE_H

#include <stdint.h>

enum { SIZE_TEXT_BYTES = 16 };
void size_text(uint64_t bytes, char out[SIZE_TEXT_BYTES]); /* in powers of 1000, such as "1.5 MB" and "25 kB" */

#endif
