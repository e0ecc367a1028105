/* tls_peer -- TLS for connections between members: both roles, without a struct conn
 * (docs/etcd/raft-wire.md 8.9).
 *
 * The one who dials checks the certificate against the CA and the host it dialled; the one who
 * accepts checks it against the CA and, if it has names, that they belong to the address it
 * comes from. Both look at --peer-cert-allowed-*. */
#ifndef ORLOP_SERVER_NET_TLS_PEER_H
#define ORLOP_SERVER_NET_TLS_PEER_H

#include "server/net/tls/tls.h"

/* NULL when OpenSSL refuses. `host`: name or address that was dialled, without port. */
struct tls_session *tls_peer_dial(struct tls_context *t, const char *host);
struct tls_session *tls_peer_accept(struct tls_context *t);

enum tls_progress { TLS_GOES_ON, TLS_ESTABLISHED, TLS_BROKEN };
/* Bytes from the socket (none at the start of a dial), then the handshake as far as it goes.
 * TLS_BROKEN: `why`; what tls_output() has is the alert. Once established it only takes the
 * bytes, for tls_read(). */
enum tls_progress tls_peer_feed(struct tls_session *s, struct bytes in, char *why, size_t size);

/* Accepted, established: does the certificate belong to the address of `fd`? TLS_ADDRESS_ASK:
 * its names must be resolved first, by tls_peer_resolve(), which blocks. */
enum tls_address { TLS_ADDRESS_FITS, TLS_ADDRESS_ASK, TLS_ADDRESS_WRONG };
enum tls_address tls_peer_check_address(const struct tls_session *s, const struct tls_context *t, int fd);
/* The error text for a certificate that does not fit: it names the address and what the certificate has. */
void tls_peer_address_error(const struct tls_session *s, int fd, char *out, size_t size);
struct tls_address_question;
struct tls_address_question *tls_peer_question(const struct tls_session *s, int fd);
bool tls_peer_resolve(struct tls_address_question *q); /* true: it fits; for a pool thread */
void tls_peer_question_free(struct tls_address_question *q);

/* Of an accepted session with a verified certificate: it is valid for `host`; it has the common name that this member
 * dials with, which is not empty. */
bool tls_peer_is_valid_for(const struct tls_session *s, const char *host);
bool tls_peer_is_guest(const struct tls_session *s); /* see tls_options.guest_name; accepts NULL */
bool tls_peer_shares_common_name(struct tls_session *s);

/* Logs `rejected connection on peer endpoint`. */
void tls_peer_log_rejected(const struct tls_session *s, struct logger *logger, int fd, const char *why);

/* --peer-auto-tls and --auto-tls: cert.pem and key.pem in `dir` (made if need be), for these
 * hosts ("127.0.0.1", "name"; a port is ignored), valid for `years`. Files that are there are
 * used. *cert_file and *key_file: free with mem_free(). */
MUST_CHECK err_t tls_self_signed(const char *dir, const char *const *hosts, size_t host_count, uint32_t years,
                                 char *report, size_t report_size, char **cert_file, char **key_file);

#endif
