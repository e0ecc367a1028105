#include "base/tls/issue.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "base/encoding/text.h"
#include "base/os/clock.h"
#include "base/tls/trust.h"

enum { SERIAL_BYTES = 15 };

static X509 *read_certificate(const char *pem)
{
    BIO *in = BIO_new_mem_buf(pem ?: "", -1);
    X509 *certificate = PEM_read_bio_X509(in, NULL, trust_no_passphrase, NULL);

    BIO_free(in);
    return certificate;
}

static EVP_PKEY *read_key(const char *pem)
{
    BIO *in = BIO_new_mem_buf(pem ?: "", -1);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, trust_no_passphrase, NULL);

    BIO_free(in);
    return key;
}

static const char *take_text(struct arena *a, BIO *out, bool ok)
{
    char *data = NULL;
    const long len = BIO_get_mem_data(out, &data);
    const char *text = ok ? text_printf(a, "%.*s", (int)len, data) : NULL;

    BIO_free(out);
    ERR_clear_error();
    return text;
}

const char *issue_secret(struct arena *a, size_t bytes)
{
    uint8_t *random = arena_alloc(a, bytes);

    if (RAND_bytes(random, (int)bytes) != 1)
        abort();
    return text_hex(a, bytes_of(random, bytes));
}

const char *issue_key(struct arena *a)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    BIO *out = BIO_new(BIO_s_mem());
    const bool ok = key != NULL && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) == 1;

    EVP_PKEY_free(key);
    return take_text(a, out, ok);
}

/* As text, because OpenSSL may have a 32-bit time_t. */
static bool set_time(ASN1_TIME *out, time_t unix_s)
{
    struct tm utc;
    char text[32];

    return gmtime_r(&unix_s, &utc) != NULL && strftime(text, sizeof text, "%Y%m%d%H%M%SZ", &utc) > 0 &&
           ASN1_TIME_set_string_X509(out, text) == 1;
}

static bool set_serial(ASN1_INTEGER *out, const char *hex)
{
    BIGNUM *number = NULL;
    const bool ok = BN_hex2bn(&number, hex) > 0 && BN_to_ASN1_INTEGER(number, out) != NULL;

    BN_free(number);
    return ok;
}

static bool add_name(X509_NAME *name, const char *field, const char *value)
{
    return value == NULL || X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, (const uint8_t *)value, -1, -1, 0);
}

static bool set_subject(X509 *certificate, const struct issue_request *r)
{
    X509_NAME *name = X509_NAME_new();
    const bool ok = add_name(name, "O", r->organization) && add_name(name, "CN", r->common_name) &&
                    X509_set_subject_name(certificate, name) == 1;

    X509_NAME_free(name);
    return ok;
}

static const char *alternative_names(struct arena *a, const char *const *hosts)
{
    struct buf names = {0};
    struct in6_addr raw;

    for (; hosts != NULL && *hosts != NULL; hosts++)
        buf_printf(&names, "%s%s:%s", names.len > 0 ? "," : "",
                   inet_pton(AF_INET, *hosts, &raw) == 1 || inet_pton(AF_INET6, *hosts, &raw) == 1 ? "IP" : "DNS",
                   *hosts);
    return arena_take_text(a, &names);
}

static bool add_extensions(struct arena *a, X509 *certificate, X509 *issuer, const struct issue_request *r)
{
    static const char *const purposes[] = {"clientAuth", "serverAuth,clientAuth", ""};
    const bool is_ca = r->use == ISSUE_CA;
    const struct {
        int nid;
        const char *value;
    } rows[] = {
        {NID_key_usage, is_ca ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature,keyEncipherment"},
        {NID_ext_key_usage, purposes[r->use]},
        {NID_basic_constraints, is_ca ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE"},
        {NID_subject_key_identifier, "hash"},
        {NID_authority_key_identifier, issuer == certificate ? "" : "keyid"},
        {NID_subject_alt_name, alternative_names(a, r->hosts)},
    };
    X509V3_CTX ctx = {0};
    bool ok = true;

    X509V3_set_ctx(&ctx, issuer, certificate, NULL, NULL, 0);
    for (size_t i = 0; ok && i < ARRAY_LEN(rows); i++) {
        X509_EXTENSION *e;

        if (*rows[i].value == '\0')
            continue;
        e = X509V3_EXT_conf_nid(NULL, &ctx, rows[i].nid, rows[i].value);
        ok = e != NULL && X509_add_ext(certificate, e, -1) == 1;
        X509_EXTENSION_free(e);
    }
    return ok;
}

/* A certificate may be valid from long ago, for hosts without a clock. This extension lets trust_lifetime() know its age. */
static bool add_issue_time(X509 *certificate)
{
    ASN1_TIME *now = ASN1_TIME_new();
    PKEY_USAGE_PERIOD period = {.notBefore =
                                    set_time(now, clock_unix_s()) ? ASN1_TIME_to_generalizedtime(now, NULL) : NULL};
    const bool ok = period.notBefore != NULL &&
                    X509_add1_ext_i2d(certificate, NID_private_key_usage_period, &period, 0, X509V3_ADD_DEFAULT) == 1;

    ASN1_TIME_free(now);
    ASN1_GENERALIZEDTIME_free(period.notBefore);
    return ok;
}

const char *issue_certificate(struct arena *a, const struct issue_request *r)
{
    X509 *certificate = X509_new(), *ca = read_certificate(r->ca_certificate);
    X509 *issuer = r->ca_certificate == NULL ? certificate : ca;
    EVP_PKEY *key = read_key(r->key), *signer = read_key(r->ca_key ?: r->key);
    BIO *out = BIO_new(BIO_s_mem());
    const bool ok =
        issuer != NULL && key != NULL && signer != NULL && X509_set_version(certificate, X509_VERSION_3) == 1 &&
        set_serial(X509_get_serialNumber(certificate), text_printf(a, "10%s", issue_secret(a, SERIAL_BYTES))) &&
        set_time(X509_getm_notBefore(certificate), r->from_s) && add_issue_time(certificate) &&
        set_time(X509_getm_notAfter(certificate), r->until_s) && X509_set_pubkey(certificate, key) == 1 &&
        set_subject(certificate, r) && X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
        add_extensions(a, certificate, issuer, r) && X509_sign(certificate, signer, EVP_sha256()) > 0 &&
        PEM_write_bio_X509(out, certificate) == 1;

    X509_free(certificate);
    X509_free(ca);
    EVP_PKEY_free(key);
    EVP_PKEY_free(signer);
    return take_text(a, out, ok);
}

static bool add_revoked(X509_CRL *crl, const char *hex, ASN1_TIME *since)
{
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_INTEGER *serial = ASN1_INTEGER_new();
    const bool ok = set_serial(serial, hex) && X509_REVOKED_set_serialNumber(entry, serial) == 1 &&
                    X509_REVOKED_set_revocationDate(entry, since) == 1 && X509_CRL_add0_revoked(crl, entry) == 1;

    ASN1_INTEGER_free(serial);
    if (!ok)
        X509_REVOKED_free(entry);
    return ok;
}

static bool add_horizon(X509_CRL *crl, int64_t horizon_s)
{
    ASN1_GENERALIZEDTIME *time = ASN1_GENERALIZEDTIME_set(NULL, (time_t)horizon_s);
    ASN1_STRING *value = time == NULL ? NULL : ASN1_item_pack(time, ASN1_ITEM_rptr(ASN1_GENERALIZEDTIME), NULL);
    ASN1_OBJECT *name = OBJ_txt2obj(ISSUE_CRL_HORIZON_OID, 1);
    X509_EXTENSION *extension = value == NULL ? NULL : X509_EXTENSION_create_by_OBJ(NULL, name, 0, value);
    const bool ok = extension != NULL && X509_CRL_add_ext(crl, extension, -1) == 1;

    X509_EXTENSION_free(extension);
    ASN1_OBJECT_free(name);
    ASN1_STRING_free(value);
    ASN1_GENERALIZEDTIME_free(time);
    return ok;
}

const char *issue_crl(struct arena *a, const char *ca_certificate, const char *ca_key, char *const *serials,
                      int64_t horizon_s)
{
    X509 *ca = read_certificate(ca_certificate);
    EVP_PKEY *key = read_key(ca_key);
    X509_CRL *crl = X509_CRL_new();
    BIO *out = BIO_new(BIO_s_mem());
    bool ok = ca != NULL && key != NULL && X509_CRL_set_version(crl, X509_CRL_VERSION_2) == 1 &&
              X509_CRL_set_issuer_name(crl, X509_get_subject_name(ca)) == 1 &&
              X509_CRL_set1_lastUpdate(crl, X509_get0_notBefore(ca)) == 1 &&
              X509_CRL_set1_nextUpdate(crl, X509_get0_notAfter(ca)) == 1;

    for (; ok && *serials != NULL; serials++)
        ok = add_revoked(crl, *serials, X509_getm_notBefore(ca));
    ok = ok && (horizon_s == 0 || add_horizon(crl, horizon_s));
    ok = ok && X509_CRL_sign(crl, key, EVP_sha256()) > 0 && PEM_write_bio_X509_CRL(out, crl) == 1;
    X509_CRL_free(crl);
    X509_free(ca);
    EVP_PKEY_free(key);
    return take_text(a, out, ok);
}

static bool fits(X509 *certificate, const struct issue_request *r)
{
    X509 *ca = read_certificate(r->ca_certificate);
    EVP_PKEY *key = read_key(r->key);
    bool ok = ca != NULL && key != NULL && X509_check_private_key(certificate, key) == 1 &&
              X509_verify(certificate, X509_get0_pubkey(ca)) == 1;

    for (const char *const *host = r->hosts; ok && host != NULL && *host != NULL; host++)
        ok = trust_name_fits(certificate, *host);
    X509_free(ca);
    EVP_PKEY_free(key);
    return ok;
}

struct issue_facts issue_inspect(struct arena *a, const char *certificate, const struct issue_request *r)
{
    X509 *x = read_certificate(certificate);
    struct issue_facts facts = {0};
    uint8_t sum[32];
    struct tm until;

    if (x != NULL && ASN1_TIME_to_tm(X509_get0_notAfter(x), &until) == 1 && X509_digest(x, EVP_sha256(), sum, NULL)) {
        const ASN1_INTEGER *serial = X509_get0_serialNumber(x);

        facts.until_s = timegm(&until);
        facts.serial = text_hex(a, bytes_of(ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial)));
        facts.sha256 = text_hex(a, bytes_of(sum, sizeof sum));
        facts.fits = r != NULL && fits(x, r);
    }
    X509_free(x);
    ERR_clear_error();
    return facts;
}
