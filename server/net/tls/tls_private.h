/* tls_private -- contexts and sessions inside, shared by the files of tls. */
#ifndef ORLOP_SERVER_NET_TLS_PRIVATE_H
#define ORLOP_SERVER_NET_TLS_PRIVATE_H

#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/arena.h"
#include "base/tls/tls_wire.h"
#include "server/net/tls/tls.h"
#include "server/net/tls/tls_known.h"

enum { TLS_OWN_FILES = 2 /* the first of TLS_FILES: our certificate and key */ };

/* What the files had, until others are loaded and the last session that began with it is over. */
struct tls_loaded {
    atomic_uint refs;
    SSL_CTX *ssl;
    SSL_CTX *dial;          /* for connections we make; NULL: not a peer's context */
    X509_CRL *crl;          /* NULL: none */
    ASN1_TIME *crl_horizon; /* it may lack the certificates that expired earlier; NULL: it has all */
    struct tls_known known;
};

struct tls_context {
    atomic_uint refs;
    struct tls_options options; /* strings in `memory` */
    struct arena memory;
    struct logger *logger;
    pthread_mutex_t lock; /* for the rest */
    struct tls_loaded *loaded;
    uint64_t reloads;         /* of `loaded` */
    struct tls_stamps stamps; /* of the files as they were loaded, or tried */
};

struct tls_session {
    SSL *ssl;
    struct tls_wire wire;
    struct tls_loaded *loaded;         /* a reference to what the handshake began with */
    const struct tls_options *options; /* the context's */
    struct trust_period trusted;       /* of the certificates that led to trust; always, if none were asked for */
    struct buf common_name;            /* of the other side, once it was asked for */
    char *host;                        /* that was dialled; NULL: an accepted connection */
    struct tls_client_certificate client;
    bool began, established, failed;
    bool is_guest;
    bool prefers_http1;
};

/* tls_files.c: settings that both sides of a connection share, behind those of tls_trust.c: versions,
 * ciphers, certificate and key. `report` gets OpenSSL's reason. */
err_t tls_complain(char *report, size_t size, const char *what, const char *which);
err_t tls_set_common(SSL_CTX *ssl, const struct tls_options *o, const char *cert_file, const char *key_file,
                     char *report, size_t size);
/* Needs the context's lock. */
void tls_reload_if_changed(struct tls_context *t);
void tls_loaded_free(struct tls_loaded *l); /* one reference; NULL is fine */

MUST_CHECK bool tls_tickets_on(SSL_CTX *ssl); /* tls_tickets.c */

/* tls_trust.c: whose certificates are taken, by who accepts and by who dials. `o` must outlive
 * `ssl`. */
err_t tls_trust_clients(SSL_CTX *ssl, const struct tls_options *o, char *report, size_t size);
err_t tls_trust_servers(SSL_CTX *ssl, const struct tls_options *o, char *report, size_t size);
/* A verification's error for names that are not among the allowed ones, and the words for it. */
#define TLS_NAME_REFUSED X509_V_ERR_CERT_REJECTED
extern const char tls_name_refused_text[];
/* Of a verified certificate: NULL, or why it is refused nevertheless. */
const char *tls_refused(struct tls_session *s);

/* The context to dial with (tls_peer.c). */
err_t tls_load_dial(const struct tls_options *o, char *report, size_t size, SSL_CTX **out);
/* A session with what the files have now; NULL when OpenSSL refuses. `host` is copied, and is NULL for a listener. */
struct tls_session *tls_session_make(struct tls_context *t, const char *host);
/* Why the handshake of `s` failed, in words that tools know. */
void tls_failure_text(const struct tls_session *s, char *out, size_t size);
void tls_log_rejected(const struct tls_session *s, struct logger *logger, int fd, bool peer, const char *why);

#endif
