/* tls_shown -- what a side of TLS shows the other: its certificate, and the CAs between that and a root. Server and
 * client library share it. */
#ifndef ORLOP_BASE_TLS_SHOWN_H
#define ORLOP_BASE_TLS_SHOWN_H

#include <openssl/ssl.h>

#include "base/err.h"

/* `ssl` has its trusted CAs already: they complete the chain if the file has nothing behind the certificate. `report`
 * names the file and what is wrong with it. */
MUST_CHECK err_t tls_show(SSL_CTX *ssl, const char *cert_file, const char *key_file, char *report, size_t report_size);

#endif
