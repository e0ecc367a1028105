/* xxh3 -- a 128-bit non-cryptographic checksum. It runs at memory speed, while SHA-256 takes seconds per GiB on CPUs
 * without SHA instructions. */
#ifndef ORLOP_BASE_XXH3_H
#define ORLOP_BASE_XXH3_H

#include "base/bytes.h"

struct xxh3;

struct xxh3 *xxh3_new(void);
void xxh3_add(struct xxh3 *x, struct bytes in);
void xxh3_finish(struct xxh3 *x, uint8_t out[16]); /* also frees `x` */
void xxh3_free(struct xxh3 *x);                    /* without a result; NULL is fine */

#endif
