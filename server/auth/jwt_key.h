/* jwt_key -- the keys for JSON web tokens: signs and verifies with every algorithm that etcd supports
 * (docs/etcd/behaviour.md 6.1).
 *
 * A key is immutable and reference-counted, so a pool thread may sign with it while the loop reloads the files. */
#ifndef ORLOP_SERVER_AUTH_JWT_KEY_H
#define ORLOP_SERVER_AUTH_JWT_KEY_H

#include "base/buf.h"
#include "base/err.h"

struct jwt_key;

struct jwt_key_options {
    const char *method;                     /* "RS256" and so on, "EdDSA" */
    const char *public_file, *private_file; /* PEM; for HMAC, private_file holds the raw secret. "": none */
};

/* ERR_CONFIG, ERR_IO: `report` says why. */
MUST_CHECK err_t jwt_key_open(const struct jwt_key_options *o, char *report, size_t size, struct jwt_key **out);
struct jwt_key *jwt_key_ref(struct jwt_key *k);
void jwt_key_unref(struct jwt_key *k); /* NULL is fine */
const char *jwt_key_method(const struct jwt_key *k);
bool jwt_key_signs(const struct jwt_key *k); /* false: it can only verify */

/* Any thread. Appends the signature in JWT's binary form, before base64 encoding. */
MUST_CHECK err_t jwt_key_sign(const struct jwt_key *k, struct bytes text, struct buf *signature);
bool jwt_key_verify(const struct jwt_key *k, struct bytes text, struct bytes signature);

#endif
