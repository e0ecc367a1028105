/* jwt -- JSON web tokens as etcd's: who somebody is, as of which revision of the users, until when,
 * and a signature.
 *
 *   --auth-token=jwt,priv-key=<file>,pub-key=<file>,sign-method=<algorithm>,ttl=<duration>
 *
 * Nothing is kept of a token but that it was good lately, which saves its next signature from being
 * computed. Key files are read again when they change; while the new ones are no good, the old ones
 * stay. For the loop's thread, but for jwt_sign(). */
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
/* Looks at the key files, once a second at most. */
void jwt_refresh(struct jwt *j, uint64_t now_ms);

/* Another one whenever the key was exchanged: what was good before may be so no more. */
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
    uint64_t revision; /* of authentication */
    struct jwt_life life;
};
/* False: it is none of ours, or its time is over. `user` is borrowed until the next call. */
bool jwt_verify(struct jwt *j, struct bytes token, int64_t unix_s, struct jwt_claims *out);

/* What a pool thread needs for a token. Takes a reference to the key. */
struct jwt_signer {
    struct jwt_key *key;
    int64_t ttl_s;
};
bool jwt_signs(const struct jwt *j); /* false: it has a public key alone */
struct jwt_signer jwt_signer(const struct jwt *j);
MUST_CHECK err_t jwt_sign(const struct jwt_signer *by, const char *user, uint64_t revision, int64_t unix_s,
                          struct buf *token);

#endif
