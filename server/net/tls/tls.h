/* tls -- OpenSSL over buffers (base/tls/tls_wire.h), and the rules of a TLS listener (docs/etcd/http-and-ops.md 3.1).
 *
 * Certificate files are checked with stat() before each handshake, and reloaded when they have changed. If the new
 * files cannot be loaded, the old certificates stay in use and one line is logged. A session keeps the SSL_CTX that it
 * started with. */
#ifndef ORLOP_SERVER_NET_TLS_H
#define ORLOP_SERVER_NET_TLS_H

#include "base/buf.h"
#include "base/err.h"
#include "base/logger.h"
#include "base/os/file_stamp.h"
#include "base/tls/period.h"
#include "server/net/tls/tls_options.h"

struct tls_context;
struct tls_session;

/* Loads everything once. Copies `o`. On error `report` says why. */
MUST_CHECK err_t tls_context_new(const struct tls_options *o, struct logger *logger, char *report, size_t report_size,
                                 struct tls_context **out);
/* A reference for another listener, which may run on another thread. Session tickets are valid on all of them. */
struct tls_context *tls_context_share(struct tls_context *t);
void tls_context_free(struct tls_context *t); /* releases one reference; NULL is fine */

enum { TLS_FILES = 6 };
struct tls_stamps {
    struct file_stamp of[TLS_FILES];
};
struct tls_stamps tls_files_stamps(const struct tls_options *o);
/* Whether tls_context_new() could load the files now. */
MUST_CHECK err_t tls_files_try(const struct tls_options *o, char *report, size_t report_size);

struct tls_revoked {
    uint32_t count, hash; /* of the serial numbers, in any order */
};
struct tls_revoked tls_files_revoked(const struct tls_options *o); /* zero: there is no readable CRL */

bool tls_has_crl(const struct tls_context *t);
/* Reloads the files if they have changed. Returns a number that changes whenever the CRL may have. */
uint64_t tls_refresh(struct tls_context *t);
/* Whether the newest CRL lists a certificate of this established session. */
bool tls_is_revoked(struct tls_context *t, const struct tls_session *s);

/* Starts the handshake of an accepted connection. NULL: OpenSSL failed. */
struct tls_session *tls_session_new(struct tls_context *t);
void tls_session_prefer_http1(
    struct tls_session *s);                   /* before the handshake: h2 only if the client offers nothing else */
void tls_session_free(struct tls_session *s); /* NULL is fine */

enum tls_event {
    TLS_HANDSHAKE_CONTINUES,
    TLS_HANDSHAKE_FAILED, /* tls_output() has the alert, if there is one */
    TLS_CLIENT_REJECTED,  /* close without a response */
    TLS_STARTS_HTTP1,     /* the handshake is complete, and tls_read() may have data */
    TLS_STARTS_H2,
    TLS_RECORDS_RECEIVED, /* for tls_read() */
};
/* Takes bytes from the socket `fd`, and continues the handshake. Logs why a client is rejected. */
enum tls_event tls_input(struct tls_session *s, struct bytes in, struct logger *logger, int fd);
/* Returns the number of decrypted bytes; 0: none for now; -1: the other side has closed the session, or it is broken. */
int tls_read(struct tls_session *s, uint8_t *out, size_t cap);
bool tls_is_broken(const struct tls_session *s);
bool tls_has_output(const struct tls_session *s);
/* Appends the session's own pending records, then `plain` (may be empty), encrypted. */
void tls_output(struct tls_session *s, struct bytes plain, struct buf *wire);
/* Queues a close_notify alert. */
void tls_shutdown(struct tls_session *s);
/* CN of the verified client certificate, in UTF-8, or {NULL, 0}. It lives as long as the session. */
struct bytes tls_common_name(struct tls_session *s);

struct tls_client_certificate {
    struct buf name; /* the common name */
    struct trust_period period;
};
/* After the handshake: the certificate that was accepted, or refused only because it has expired. NULL: there is no such
 * certificate, or the session was resumed. It lives as long as the session. */
const struct tls_client_certificate *tls_client_certificate(const struct tls_session *s);

#endif
