/* tls_known -- a cache of recently verified client certificates, so that their CA signatures are not checked again on
 * every connection. Each handshake still proves that the client has the private key, and checks the CRL.
 *
 * An entry is keyed by the exact bytes of all certificates that the client sent, and is valid as long as every
 * certificate of the verified chain is. The cache belongs to the loaded trust files (struct tls_loaded) and is freed
 * with them. A handshake that began before the files changed adds to the old cache. */
#ifndef ORLOP_SERVER_NET_TLS_KNOWN_H
#define ORLOP_SERVER_NET_TLS_KNOWN_H

#include <pthread.h>

#include "base/tls/trust.h"

enum { TLS_KNOWN_MAX = 256, TLS_ID_BYTES = 32 };

struct tls_known {
    pthread_mutex_t lock;
    struct tls_known_client {
        uint8_t id[TLS_ID_BYTES];
        struct trust_period good;
    } clients[TLS_KNOWN_MAX]; /* indexed by the first byte of the id; the newest entry wins */
};

/* A digest of the certificate in `ctx` and all that were sent with it. False: OpenSSL cannot encode them. */
bool tls_known_id(const X509_STORE_CTX *ctx, uint8_t out[TLS_ID_BYTES]);
bool tls_known_find(struct tls_known *k, const uint8_t id[TLS_ID_BYTES], int64_t now, struct trust_period *good);
void tls_known_add(struct tls_known *k, const uint8_t id[TLS_ID_BYTES], const struct trust_period *good);

#endif
