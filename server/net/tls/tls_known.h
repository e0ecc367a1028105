/* tls_known -- certificates of clients that were found good lately, so that the signatures of their CAs are not
 * calculated again with every connection. That the client has the key is still proven every time, and the CRL asked.
 *
 * Each is known by all that was sent, byte by byte, and for as long as every certificate on the way to a trusted one is
 * valid. What is known belongs to the files that say whom we trust (struct tls_loaded) and goes with them: handshakes
 * that began before they changed remember for the old ones. */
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
    } clients[TLS_KNOWN_MAX]; /* by the first byte of the id; the newest stays */
};

/* Of the certificate that `ctx` is about and all that came with it. False: OpenSSL cannot encode them. */
bool tls_known_id(const X509_STORE_CTX *ctx, uint8_t out[TLS_ID_BYTES]);
bool tls_known_find(struct tls_known *k, const uint8_t id[TLS_ID_BYTES], int64_t now, struct trust_period *good);
void tls_known_add(struct tls_known *k, const uint8_t id[TLS_ID_BYTES], const struct trust_period *good);

#endif
