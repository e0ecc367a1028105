#include "server/auth/password.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <sys/random.h>

#include "base/mem.h"

enum { SALT_BYTES = 16, PREFIX_BYTES = 4 };

/* $2b$ gives the same hashes as Go's $2a$. For $2a$, libxcrypt guards against an old bug in other implementations, and
 * so differs for some non-ASCII passwords. */
static const char prefix[] = "$2b$";

/* `setting`: a hash, or its prefix with cost and salt. False: it is neither. */
static bool run(const char *password, const char *setting, char out[PASSWORD_HASH_SIZE])
{
    struct crypt_data *data = mem_zalloc(sizeof *data);
    const char *text = crypt_rn(password, setting, data, sizeof *data);
    bool done = text != NULL && strlen(text) == PASSWORD_HASH_SIZE - 1;

    if (done)
        memcpy(out, text, PASSWORD_HASH_SIZE);
    OPENSSL_cleanse(data, sizeof *data);
    mem_free(data);
    return done;
}

err_t password_hash(const char *password, unsigned cost, char out[PASSWORD_HASH_SIZE])
{
    char salt[SALT_BYTES], setting[CRYPT_GENSALT_OUTPUT_SIZE];

    if (getrandom(salt, sizeof salt, 0) != sizeof salt ||
        crypt_gensalt_rn(prefix, cost, salt, sizeof salt, setting, sizeof setting) == NULL ||
        !run(password, setting, out))
        return ERR_IO;
    out[2] = 'a';
    return OK;
}

static bool is_hash(struct bytes hash)
{
    return hash.len == PASSWORD_HASH_SIZE - 1 && hash.data[0] == '$' && hash.data[1] == '2' && hash.data[3] == '$';
}

bool password_fits(const char *password, struct bytes hash, unsigned cost)
{
    char setting[PASSWORD_HASH_SIZE], made[PASSWORD_HASH_SIZE];
    bool known = is_hash(hash);

    if (known)
        memcpy(setting, hash.data, hash.len);
    else
        snprintf(setting, sizeof setting, "$2b$%02u$%.53s", cost,
                 "......................................................");
    memcpy(setting, prefix, PREFIX_BYTES);
    setting[sizeof setting - 1] = '\0';
    return run(password, setting, made) && known &&
           CRYPTO_memcmp(made + PREFIX_BYTES, setting + PREFIX_BYTES, sizeof made - 1 - PREFIX_BYTES) == 0;
}

void password_forget(char *password)
{
    OPENSSL_cleanse(password, strlen(password));
    mem_free(password);
}
