/* tls_ciphers -- the list of cipher suites as etcd's flag takes it, with IANA's names.
 *
 * It holds for each version of TLS: of the versions that it has names for, these suites and no
 * others are used. Without names of TLS 1.2 that version is off; without names of TLS 1.3, whose
 * suites etcd does not choose, that one has all of its own, in Go's order. Without a list TLS 1.2
 * has the suites that Go's TLS has by default: with forward secrecy, and none of CBC with SHA-256. */
#ifndef ORLOP_SERVER_NET_TLS_CIPHERS_H
#define ORLOP_SERVER_NET_TLS_CIPHERS_H

#include <openssl/ssl.h>

#include "base/err.h"
#include "base/logger.h"
#include "server/net/tls/tls_options.h"

/* After the versions. An unknown name is an error, and so is a list of which nothing is left. */
MUST_CHECK err_t tls_ciphers_set(SSL_CTX *ssl, const struct tls_options *o, char *report, size_t report_size);
/* Says which suites of the list are left out because this OpenSSL does not have them: old ones,
 * like those with RC4. */
void tls_ciphers_log_missing(const SSL_CTX *ssl, const struct tls_options *o, struct logger *logger);

#endif
