/* password -- bcrypt hashes as etcd stores them: "$2a$<cost>$", 22 characters of salt, 31 of hash.
 *
 * Hashing is deliberately slow, so call it on a pool thread. A password has no zero byte and at most PASSWORD_BYTES_MAX
 * bytes, because bcrypt would ignore the rest. */
#ifndef ORLOP_SERVER_AUTH_PASSWORD_H
#define ORLOP_SERVER_AUTH_PASSWORD_H

#include "base/bytes.h"
#include "base/err.h"

enum {
    PASSWORD_BYTES_MAX = 72,
    PASSWORD_HASH_SIZE = 61,
    PASSWORD_COST_MIN = 4,
    PASSWORD_COST_MAX = 31,
    PASSWORD_COST = 10
};

/* ERR_IO: the system provides no random numbers. */
MUST_CHECK err_t password_hash(const char *password, unsigned cost, char out[PASSWORD_HASH_SIZE]);
/* An invalid hash takes as long as a valid one of this cost, so timing does not reveal which users have a password. */
bool password_fits(const char *password, struct bytes hash, unsigned cost);

/* Wipes the password and frees it. */
void password_forget(char *password);

#endif
