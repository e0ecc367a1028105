/* Certificates that a member makes for itself: --auto-tls and --peer-auto-tls. They encrypt;
 * they prove nothing. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/os/folders.h"
#include "server/net/tls/tls_peer.h"

enum { SERIAL_BYTES = 16 };

static bool add_extension(X509 *cert, int nid, const char *value)
{
    X509V3_CTX ctx;
    X509_EXTENSION *e;
    int rc;

    X509V3_set_ctx(&ctx, cert, cert, NULL, NULL, 0);
    e = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
    if (e == NULL)
        return false;
    rc = X509_add_ext(cert, e, -1);
    X509_EXTENSION_free(e);
    return rc == 1;
}

/* "[::1]:2380" is ::1. */
static void append_host(struct buf *names, const char *host)
{
    char name[256];
    const char *end = host[0] == '[' ? strchr(host, ']') : strrchr(host, ':');
    const char *from = host[0] == '[' ? host + 1 : host;
    uint8_t raw[16];
    size_t len;

    if (host[0] != '[' && strchr(host, ':') != end) /* an address of IPv6 alone */
        end = NULL;
    len = end == NULL ? strlen(from) : (size_t)(end - from);
    if (len == 0 || len >= sizeof name || memchr(from, ',', len) != NULL)
        return;
    memcpy(name, from, len);
    name[len] = '\0';
    buf_printf(names, "%s%s:%s", names->len > 0 ? "," : "",
               inet_pton(AF_INET, name, raw) == 1 || inet_pton(AF_INET6, name, raw) == 1 ? "IP" : "DNS", name);
}

static bool set_serial(X509 *cert)
{
    uint8_t random[SERIAL_BYTES];
    BIGNUM *number;
    bool ok;

    if (RAND_bytes(random, sizeof random) != 1)
        return false;
    random[0] &= 0x7f;
    number = BN_bin2bn(random, sizeof random, NULL);
    ok = number != NULL && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) != NULL;
    BN_free(number);
    return ok;
}

static bool fill(X509 *cert, EVP_PKEY *key, const char *const *hosts, size_t host_count, uint32_t years)
{
    X509_NAME *name = X509_NAME_new();
    struct buf names = {0};
    bool ok = name != NULL && X509_set_version(cert, X509_VERSION_3) == 1 && set_serial(cert) &&
              X509_gmtime_adj(X509_getm_notBefore(cert), 0) != NULL &&
              X509_time_adj_ex(X509_getm_notAfter(cert), (int)years * 365, 0, NULL) != NULL &&
              X509_set_pubkey(cert, key) == 1 &&
              X509_NAME_add_entry_by_txt(name, "O", MBSTRING_UTF8, (const unsigned char *)"etcd", -1, -1, 0) == 1 &&
              X509_set_subject_name(cert, name) == 1 && X509_set_issuer_name(cert, name) == 1 &&
              add_extension(cert, NID_key_usage, "critical,digitalSignature,keyEncipherment") &&
              add_extension(cert, NID_ext_key_usage, "serverAuth,clientAuth") &&
              add_extension(cert, NID_basic_constraints, "critical,CA:FALSE");

    X509_NAME_free(name);
    for (size_t i = 0; i < host_count; i++)
        append_host(&names, hosts[i]);
    if (names.len > 0) {
        buf_append_byte(&names, '\0');
        ok = ok && add_extension(cert, NID_subject_alt_name, (const char *)names.data);
    }
    buf_deinit(&names);
    return ok && X509_sign(cert, key, EVP_sha256()) > 0;
}

/* A new file that only we may read. */
static FILE *create(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    FILE *f = fd < 0 ? NULL : fdopen(fd, "w");

    if (f == NULL && fd >= 0)
        close(fd);
    return f;
}

static bool finish(FILE *f, bool ok)
{
    ok = ok && fflush(f) == 0 && fsync(fileno(f)) == 0;
    return fclose(f) == 0 && ok;
}

static bool write_files(X509 *cert, EVP_PKEY *key, const char *cert_file, const char *key_file)
{
    FILE *f = create(key_file);

    if (f == NULL || !finish(f, PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL) == 1))
        return false;
    f = create(cert_file);
    return f != NULL && finish(f, PEM_write_X509(f, cert) == 1);
}

static char *join(const char *dir, const char *name)
{
    struct buf path = {0};

    buf_printf(&path, "%s/%s", dir, name);
    buf_append_byte(&path, '\0');
    return (char *)path.data;
}

static err_t make_pair(const char *dir, const char *const *hosts, size_t host_count, uint32_t years,
                       const char *cert_file, const char *key_file, char *report, size_t report_size)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = X509_new();
    err_t err = OK;

    if (key == NULL || cert == NULL || !fill(cert, key, hosts, host_count, years)) {
        snprintf(report, report_size, "tls: cannot generate a certificate");
        err = ERR_CONFIG;
    } else if (folders_make(dir, 0700) != OK || !write_files(cert, key, cert_file, key_file)) {
        snprintf(report, report_size, "tls: cannot write a certificate to %s: %s", dir, strerror(errno));
        err = ERR_IO;
    }
    X509_free(cert);
    EVP_PKEY_free(key);
    return err;
}

err_t tls_self_signed(const char *dir, const char *const *hosts, size_t host_count, uint32_t years, char *report,
                      size_t report_size, char **cert_file, char **key_file)
{
    char *cert = join(dir, "cert.pem"), *key = join(dir, "key.pem");
    err_t err = OK;

    if (years == 0 || years > 100) {
        snprintf(report, report_size, "tls: certificate validity must be 1 to 100 years, not %u", years);
        err = ERR_CONFIG;
    } else if (access(cert, F_OK) != 0 || access(key, F_OK) != 0) {
        err = make_pair(dir, hosts, host_count, years, cert, key, report, report_size);
    }
    if (err != OK) {
        mem_free(cert);
        mem_free(key);
        return err;
    }
    *cert_file = cert;
    *key_file = key;
    return OK;
}
