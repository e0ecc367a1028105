/* tls -- OpenSSL over buffers (base/tls/tls_wire.h), and the rules of a TLS listener
 * (docs/etcd/http-and-ops.md 3.1).
 *
 * Certificates are looked at (stat) before each handshake and read again when they changed;
 * while a changed set cannot be loaded the old one stays and one line is logged. Sessions keep
 * the SSL_CTX they began with. */
#ifndef ORLOP_SERVER_NET_TLS_H
#define ORLOP_SERVER_NET_TLS_H

#include "base/buf.h"
#include "base/err.h"
#include "server/net/loop/runtime.h"

struct conn;
struct tls_context;
struct tls_session;

/* Loads everything once. Copies `o`. On error `report` says why. */
MUST_CHECK err_t tls_context_new(const struct tls_options *o, struct logger *logger, char *report, size_t report_size,
                                 struct tls_context **out);
/* For one more listener, which may be on another thread: tickets of one are good for all. */
struct tls_context *tls_context_share(struct tls_context *t);
void tls_context_free(struct tls_context *t); /* for one of them; NULL is fine */

/* Starts the handshake of an accepted connection; NULL when OpenSSL refuses. */
struct tls_session *tls_session_new(struct tls_context *t);
void tls_session_free(struct tls_session *s); /* NULL is fine */

/* Bytes from the socket: continues the handshake, then hands decrypted bytes to conn_input().
 * Fails or finishes `c`. */
void tls_input(struct conn *c, struct bytes in);
/* Appends what the session has to say itself, then `plain` (may be empty), encrypted. */
void tls_output(struct tls_session *s, struct bytes plain, struct buf *wire);
/* The close_notify goes into the output. */
void tls_shutdown(struct tls_session *s);
/* CN of the verified client certificate, in UTF-8, or {NULL, 0}. It lives as long as the session. */
struct bytes tls_common_name(struct tls_session *s);

#endif
