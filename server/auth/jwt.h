/* jwt -- JSON web tokens as in etcd: a signed user name, auth revision and expiry time.
 *
 *   --auth-token=jwt,priv-key=<file>,pub-key=<file>,sign-method=<algorithm>,ttl=<duration>
 *
 * The only state per token is a cache of recently verified ones, which saves checking their signatures again. Key files
 * are reloaded when they change; if the new keys are invalid, the old ones stay in use. Everything except jwt_sign()
 * runs on the loop's thread. */
#ifndef ORLOP_SERVER_AUTH_JWT_H
#define ORLOP_SERVER_AUTH_JWT_H

#include "base/buf.h"
#include "base/err.h"
#include "base/logger.h"
#include "server/auth/jwt_key.h"

struct jwt;

/* `options`: what follows "jwt" in the flag. ERR_CONFIG: `report` says why. */
MUST_CHECK err_t jwt_open(const char *options, struct logger *logger, char *report, size_t size, struct jwt **out);
void jwt_free(struct jwt *j); /* NULL is fine */
/* Checks the key files for changes, at most once a second. */
void jwt_refresh(struct jwt *j, uint64_t now_ms);
const char *jwt_problem(const struct jwt *j); /* why the changed files cannot be loaded; NULL: they can */

/* Changes whenever the key is replaced, after which a verified token may no longer be valid. */
uint64_t jwt_generation(const struct jwt *j);

struct jwt_life {
    int64_t begins_s, expires_s; /* Unix time */
};
static inline bool jwt_lives(struct jwt_life l, int64_t unix_s)
{
    return unix_s >= l.begins_s && unix_s < l.expires_s;
}

struct jwt_claims {
    struct bytes user;
    uint64_t revision; /* the auth revision */
    struct jwt_life life;
};
/* False: the token is invalid or has expired. `user` is borrowed until the next call. */
bool jwt_verify(struct jwt *j, struct bytes token, int64_t unix_s, struct jwt_claims *out);

/* What a pool thread needs to sign a token. Holds a reference to the key. */
struct jwt_signer {
    struct jwt_key *key;
    int64_t ttl_s;
};
bool jwt_signs(const struct jwt *j); /* false: it has only a public key */
struct jwt_signer jwt_signer(const struct jwt *j);
MUST_CHECK err_t jwt_sign(const struct jwt_signer *by, const char *user, uint64_t revision, int64_t unix_s,
                          struct buf *token);

#endif
