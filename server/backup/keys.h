/* backup_keys -- the keys of --backup-key-file.
 *
 * The file has one key per line, as 64 hexadecimal digits; '#' starts a comment. The first key encrypts, and every key
 * decrypts. A first line "none" turns encryption off while the keys after it still decrypt.
 *
 * A key's ID and everything else that reaches the target is derived from it with HMAC-SHA-256, under a label for each
 * purpose. The ID 0 stands for "not encrypted". Functions that take `keys` accept NULL for "no key file". */
#ifndef ORLOP_SERVER_BACKUP_KEYS_H
#define ORLOP_SERVER_BACKUP_KEYS_H

#include "base/buf.h"
#include "base/err.h"

enum { BACKUP_KEY_BYTES = 32, BACKUP_KEYS_MAX = 64 };

struct backup_key {
    uint64_t id;
    uint8_t secret[BACKUP_KEY_BYTES];
};

struct backup_keys {
    bool encrypts; /* with all[0] */
    size_t count;
    struct backup_key all[BACKUP_KEYS_MAX];
};

/* ERR_CONFIG: `report` names the line, and never quotes it. */
MUST_CHECK err_t backup_keys_parse(struct bytes text, char *report, size_t report_size, struct backup_keys **out);
/* `path` "": *out is NULL. */
MUST_CHECK err_t backup_keys_load(const char *path, char *report, size_t report_size, struct backup_keys **out);
void backup_keys_free(struct backup_keys *keys);
/* Appends a line with a new random key. */
MUST_CHECK err_t backup_key_generate(struct buf *line, uint64_t *id);

const struct backup_key *backup_keys_find(const struct backup_keys *keys, uint64_t id); /* NULL: no key has this ID */
uint64_t backup_keys_current(const struct backup_keys *keys); /* the ID of the key that encrypts */
void backup_key_derive(const struct backup_key *key, const char *label, struct bytes context, uint8_t out[32]);

/* Names in the target contain hashes of the data. These two hide them, so that nobody can confirm a guessed value. With
 * the ID 0 they change nothing. The key must be among `keys`. */
void backup_keys_hide_file(const struct backup_keys *keys, uint64_t id, const uint8_t sha256[32], uint8_t out[32]);
uint64_t backup_keys_hide_anchor(const struct backup_keys *keys, uint64_t id, uint64_t hash);
/* Whether `named` is `hash`, as it is or hidden by any of the keys. */
bool backup_keys_is_anchor(const struct backup_keys *keys, uint64_t hash, uint64_t named);

#endif
