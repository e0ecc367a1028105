/* trust -- whose certificates are taken, as the TLS library of Go and so etcd decide it. Server and
 * client library share it.
 *
 *   CA files        every certificate in the file is trusted by itself, self-signed or not, and nothing else is
 *   the way there   any that leads from a certificate over what was sent with it to a trusted one: CAs may share a name, be
 *                   signed by several others and be renewed with the same key
 *   purposes        extendedKeyUsage decides, of every certificate on the way that has one; keyUsage does for CAs only
 *   names           subjectAltName alone, never the common name; `*` stands for one whole label, the first
 *   keys            a passphrase is never asked for
 *
 * Each way is judged by OpenSSL's X509_verify_cert(): dates, signatures, constraints. What is here
 * chooses the ways, and adds what Go refuses beyond that. For libcrypto alone; a callback of
 * SSL_CTX_set_cert_verify_callback() calls trust_verify_client() or trust_verify_server(). */
#ifndef ORLOP_BASE_TRUST_H
#define ORLOP_BASE_TRUST_H

#include <openssl/x509_vfy.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/tls/period.h"

/* OpenSSL's security level with the same limits: RSA keys from 1024 bits on, no SHA-1. */
enum { TRUST_SECURITY_LEVEL = 1 };

/* What is trusted: the certificates of `ca_file`, or the system's if it is NULL. `report` names the
 * file and what is wrong with it. It is filled with OK, too, when a part of the file cannot be read
 * and was left out; else it is empty. */
MUST_CHECK err_t trust_open(const char *ca_file, char *report, size_t report_size, X509_STORE **out);
/* The same for a client, which has no log for a warning: a part that cannot be read is an error. */
MUST_CHECK err_t trust_open_whole(const char *ca_file, char *report, size_t report_size, X509_STORE **out);
/* The file with the CA certificates of this Linux distribution; NULL: there is none. */
const char *trust_system_bundle(void);

/* *out: `ca_file` trusts the certificates that a CA of `other_file` issues, because it has that CA or its issuer. */
MUST_CHECK err_t trust_files_overlap(const char *ca_file, const char *other_file, bool *out);

/* Each returns 1 or 0, with the error and its depth in `ctx`. */
MUST_CHECK int trust_verify_client(X509_STORE_CTX *ctx);
/* The certificate must also be for `name`, a host name or an address without a port. NULL and "" fit no certificate. */
MUST_CHECK int trust_verify_server(X509_STORE_CTX *ctx, const char *name);
/* Checks no name, so it is only for a connection that was told to skip the verification. */
MUST_CHECK int trust_verify_server_chain(X509_STORE_CTX *ctx);

/* What a client calls the server in its first message (RFC 6066, 3): the name without a last dot.
 * False: `host` is an address, and nothing is said. */
bool trust_server_name(const char *host, char *out, size_t size);
bool trust_name_fits(const X509 *certificate, const char *name);
/* Appends the last one of the subject, as etcd reads it: in UTF-8, however it is written. Nothing: it has none. */
void trust_common_name(const X509 *certificate, struct buf *out);

/* From its issue to its end. The start of its validity stands in for the issue time, unless issue.h has recorded that. */
struct trust_period trust_lifetime(const X509 *certificate);
struct trust_period trust_period(const STACK_OF(X509) * way); /* when all are valid; of none: always */
/* The lifetime of the certificate in a PEM file that expires first; a CA that the file also has renewed does not count.
 * Zero: the file cannot be read. */
struct trust_period trust_file_period(const char *file);
static inline bool trust_period_has(const struct trust_period *p, int64_t now)
{
    return now >= p->from && now <= p->until;
}

/* The key of a PEM file, to be freed with EVP_PKEY_free(). A passphrase is never asked for: a key
 * that has one is an error. */
MUST_CHECK err_t trust_read_key(const char *file, char *report, size_t report_size, EVP_PKEY **out);
/* The same for whatever else reads a PEM file: a callback that gives none. `asked`: a bool that
 * becomes true, or NULL. */
int trust_no_passphrase(char *buf, int size, int writing, void *asked);

/* What went wrong in OpenSSL, of the oldest error in its queue, which is emptied. Valid until the
 * next call in this thread. */
const char *trust_take_reason(void);
/* The same for the result of a verification. */
const char *trust_refusal_text(long verify_result);

#endif
