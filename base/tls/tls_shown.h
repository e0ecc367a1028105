/* tls_shown -- loads the certificate chain that one side of a TLS connection presents: its certificate and the
 * intermediate CAs. The server and the client library share it. */
#ifndef ORLOP_BASE_TLS_SHOWN_H
#define ORLOP_BASE_TLS_SHOWN_H

#include <openssl/ssl.h>

#include "base/err.h"

/* Load the trusted CAs into `ssl` first: they complete the chain if the file holds only the leaf certificate. On error
 * `report` names the file and what is wrong with it. */
MUST_CHECK err_t tls_show(SSL_CTX *ssl, const char *cert_file, const char *key_file, char *report, size_t report_size);

#endif
