#include "base/digest.h"

#include <assert.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

static void digest(const EVP_MD *kind, struct bytes in, uint8_t *out)
{
    int ok = EVP_Digest(in.data, in.len, out, NULL, kind, NULL);
    assert(ok == 1);
    (void)ok;
}

void digest_sha1(struct bytes in, uint8_t out[20])
{
    digest(EVP_sha1(), in, out);
}

void digest_sha256(struct bytes in, uint8_t out[32])
{
    digest(EVP_sha256(), in, out);
}

void digest_hmac_sha256(struct bytes key, struct bytes in, uint8_t out[32])
{
    const uint8_t *sum = HMAC(EVP_sha256(), key.data, (int)key.len, in.data, in.len, out, NULL);

    assert(sum != NULL);
    (void)sum;
}

/* A struct digest is libcrypto's context under a name of ours. */
static EVP_MD_CTX *context(struct digest *d)
{
    return (EVP_MD_CTX *)d;
}

struct digest *digest_sha256_new(void)
{
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    int ok;

    assert(c != NULL);
    ok = EVP_DigestInit_ex(c, EVP_sha256(), NULL);
    assert(ok == 1);
    (void)ok;
    return (struct digest *)c;
}

void digest_add(struct digest *d, struct bytes in)
{
    int ok = EVP_DigestUpdate(context(d), in.data, in.len);

    assert(ok == 1);
    (void)ok;
}

void digest_finish(struct digest *d, uint8_t out[32])
{
    int ok = EVP_DigestFinal_ex(context(d), out, NULL);

    assert(ok == 1);
    (void)ok;
    digest_free(d);
}

void digest_free(struct digest *d)
{
    EVP_MD_CTX_free(context(d));
}
