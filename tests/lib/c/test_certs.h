/* test_certs -- generates certificates for a test, as files in its directory. */
#ifndef ORLOP_TESTS_TEST_CERTS_H
#define ORLOP_TESTS_TEST_CERTS_H

#include <openssl/ssl.h>
#include <time.h>

struct test_ca {
    EVP_PKEY *key;
    X509 *cert;
};

struct test_ca test_ca_new(const char *name);
struct test_ca test_ca_below(const struct test_ca *above, const char *name, long serial);
void test_ca_free(struct test_ca *ca);
void test_ca_write(const struct test_ca *ca, const char *file);
void test_ca_append(const struct test_ca *ca, const char *file); /* after a certificate that it has signed */
/* A certificate for `cn` and localhost, 127.0.0.1 with its key; `serial` names it in a CRL. */
void test_cert_write(const struct test_ca *ca, const char *cn, long serial, const char *cert_file,
                     const char *key_file);
/* Valid until and including the second `end`. */
void test_cert_write_until(const struct test_ca *ca, const char *cn, long serial, time_t end, const char *cert_file,
                           const char *key_file);
void test_crl_write(const struct test_ca *ca, long revoked_serial, const char *file);

/* A CA, a server certificate, a client certificate for alice (serial 20), and a CRL that revokes none of them, in their
 * own directory. */
struct test_files {
    struct test_ca ca;
    char dir[64], ca_pem[96], cert_pem[96], key_pem[96], crl_pem[96], client_pem[96], client_key[96];
};
void test_files_make(struct test_files *f);
void test_files_remove(struct test_files *f);

#endif
