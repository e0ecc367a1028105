/* digest -- SHA-1, SHA-256 and HMAC from libcrypto, for ids, snapshot checksums and S3 signatures. */
#ifndef ORLOP_BASE_DIGEST_H
#define ORLOP_BASE_DIGEST_H

#include "base/bytes.h"

void digest_sha1(struct bytes in, uint8_t out[20]);
void digest_sha256(struct bytes in, uint8_t out[32]);
void digest_hmac_sha256(struct bytes key, struct bytes in, uint8_t out[32]); /* `out` may be the key */

/* A SHA-256 in steps. */
struct digest;
struct digest *digest_sha256_new(void);
void digest_add(struct digest *d, struct bytes in);
void digest_finish(struct digest *d, uint8_t out[32]); /* frees it, too */
void digest_free(struct digest *d);                    /* without a result; NULL is fine */

#endif
