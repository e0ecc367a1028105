#include "base/tls/tls_shown.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>

#include "base/tls/pem_file.h"
#include "base/tls/trust.h"

/* Builds the chain once. Otherwise OpenSSL would build it in every handshake, check its signatures, and send the root
 * too. */
static void set_chain(SSL_CTX *ssl)
{
    STACK_OF(X509) *given = NULL;

    if (SSL_CTX_get0_chain_certs(ssl, &given) == 1 &&
        (sk_X509_num(given) > 0 ||
         SSL_CTX_build_cert_chain(ssl, SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR) > 0))
        SSL_CTX_set_mode(ssl, SSL_MODE_NO_AUTO_CHAIN);
    ERR_clear_error();
}

/* The first certificate is our own, and the others are its chain. Returns what is wrong, or NULL. */
static const char *use_certificates(SSL_CTX *ssl, BIO *in)
{
    X509 *x = PEM_read_bio_X509_AUX(in, NULL, trust_no_passphrase, NULL);
    bool is_used = x != NULL && SSL_CTX_use_certificate(ssl, x) == 1 && SSL_CTX_clear_chain_certs(ssl) == 1;

    X509_free(x);
    while (is_used && (x = PEM_read_bio_X509(in, NULL, trust_no_passphrase, NULL)) != NULL) {
        is_used = SSL_CTX_add1_chain_cert(ssl, x) == 1;
        X509_free(x);
    }
    if (!is_used || ERR_GET_LIB(ERR_peek_last_error()) != ERR_LIB_PEM ||
        ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
        return trust_take_reason();
    ERR_clear_error();
    return NULL;
}

err_t tls_show(SSL_CTX *ssl, const char *cert_file, const char *key_file, char *report, size_t report_size)
{
    struct pem_file in;
    const char *why = pem_file_read(cert_file, &in);
    EVP_PKEY *key = NULL;
    err_t err;

    ERR_clear_error();
    if (why == NULL) {
        why = in.flaw[0] != '\0' ? in.flaw : use_certificates(ssl, in.blocks);
        BIO_free(in.blocks);
    }
    if (why != NULL) {
        snprintf(report, report_size, "cannot load certificate %s: %s", cert_file, why);
        return ERR_CONFIG;
    }
    err = trust_read_key(key_file, report, report_size, &key);
    if (err == OK && (SSL_CTX_use_PrivateKey(ssl, key) != 1 || SSL_CTX_check_private_key(ssl) != 1)) {
        snprintf(report, report_size, "the key %s does not match the certificate %s", key_file, cert_file);
        err = ERR_CONFIG;
    }
    EVP_PKEY_free(key);
    if (err == OK)
        set_chain(ssl);
    return err;
}
