#include "server/net/tls/tls_known.h"

#include "base/digest.h"

/* DER encodes its own length, so the concatenation is unambiguous. */
static bool add(struct digest *d, const X509 *x)
{
    unsigned char *der = NULL;
    int len = i2d_X509(x, &der);

    if (len > 0)
        digest_add(d, bytes_of(der, (size_t)len));
    OPENSSL_free(der);
    return len > 0;
}

bool tls_known_id(const X509_STORE_CTX *ctx, uint8_t out[TLS_ID_BYTES])
{
    const STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(ctx);
    struct digest *d = digest_sha256_new();
    bool whole = add(d, X509_STORE_CTX_get0_cert(ctx));

    for (int i = 0; i < sk_X509_num(sent) && whole; i++)
        whole = add(d, sk_X509_value(sent, i));
    digest_finish(d, out);
    return whole;
}

bool tls_known_find(struct tls_known *k, const uint8_t id[TLS_ID_BYTES], int64_t now, struct trust_period *good)
{
    const struct tls_known_client *c = &k->clients[id[0]];
    bool found;

    pthread_mutex_lock(&k->lock);
    found = memcmp(c->id, id, TLS_ID_BYTES) == 0 && now >= c->good.from && now < c->good.until;
    if (found)
        *good = c->good;
    pthread_mutex_unlock(&k->lock);
    return found;
}

void tls_known_add(struct tls_known *k, const uint8_t id[TLS_ID_BYTES], const struct trust_period *good)
{
    struct tls_known_client *c = &k->clients[id[0]];

    pthread_mutex_lock(&k->lock);
    memcpy(c->id, id, TLS_ID_BYTES);
    c->good = *good;
    pthread_mutex_unlock(&k->lock);
}
