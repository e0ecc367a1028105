/* backup_cipher -- the encrypted form of one object: backup format 2.
 *
 *   header   "orlopenc", format BE32, key ID BE64, 32 random bytes
 *   chunks   AES-256-GCM ciphertext, then its 16-byte tag
 *
 * Every chunk holds 64 KiB of the content, except the last, which holds less and may be empty. The nonce is the chunk's
 * number and whether it is the last. The AES key is derived from the backup key, the header and the object's name. So
 * each object has its own key, and a chunk authenticates only under its name, at its position, and with its end. */
#ifndef ORLOP_SERVER_BACKUP_CIPHER_H
#define ORLOP_SERVER_BACKUP_CIPHER_H

#include "server/backup/keys.h"

enum {
    BACKUP_CIPHER_FORMAT = 2,
    BACKUP_HEADER_BYTES = 52,
    BACKUP_CHUNK_BYTES = 64 << 10,
    BACKUP_TAG_BYTES = 16,
    BACKUP_SEALED_CHUNK_BYTES = BACKUP_CHUNK_BYTES + BACKUP_TAG_BYTES,
};

struct backup_cipher;

/* The stored size of an object with this much content, under the key with this ID. */
uint64_t backup_cipher_stored_bytes(uint64_t key_id, uint64_t bytes);

MUST_CHECK err_t backup_cipher_make_header(const struct backup_key *key, uint8_t out[BACKUP_HEADER_BYTES]);
/* `start` is the first BACKUP_HEADER_BYTES of an object, or all of a shorter one. *key_id 0: it is not encrypted.
 * ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK err_t backup_cipher_read_header(struct bytes start, uint64_t *key_id);

struct backup_cipher *backup_cipher_new(const struct backup_key *key, const uint8_t header[BACKUP_HEADER_BYTES],
                                        const char *name);
void backup_cipher_free(struct backup_cipher *c);
/* Both append to `out`. A chunk that is not full is the last. ERR_CORRUPT: not authentic, and nothing was appended. */
MUST_CHECK err_t backup_cipher_encrypt(struct backup_cipher *c, uint64_t number, struct bytes chunk, struct buf *out);
MUST_CHECK err_t backup_cipher_decrypt(struct backup_cipher *c, uint64_t number, struct bytes sealed, struct buf *out);

#endif
