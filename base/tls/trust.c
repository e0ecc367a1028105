#include "base/tls/trust.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "base/tls/pem_file.h"

enum {
    /* for one certificate: who connects may send as many CAs of one name as he likes */
    STEPS_MAX = 100,
    RSA_BITS_MAX = 8192,
    ADDRESS_BYTES = 16,
};

/* --- what is trusted ----------------------------------------------------------------------------------------------- */

static bool is_issued_by(const X509 *x, const X509 *ca)
{
    const unsigned char *want, *have;
    size_t want_len, have_len;

    return X509_NAME_get0_der(X509_get_issuer_name(x), &want, &want_len) == 1 &&
           X509_NAME_get0_der(X509_get_subject_name(ca), &have, &have_len) == 1 &&
           bytes_eq(bytes_of(want, want_len), bytes_of(have, have_len));
}

/* Instead of OpenSSL's rule, which also wants the number and the key's name that the certificate
 * gives of its issuer: a CA that was renewed with its key has others. Its signature is looked at in
 * any case. */
#if OPENSSL_VERSION_MAJOR >= 4
static int check_issued(X509_STORE_CTX *ctx, const X509 *x, const X509 *issuer)
#else
static int check_issued(X509_STORE_CTX *ctx, X509 *x, X509 *issuer)
#endif
{
    (void)ctx;
    return is_issued_by(x, issuer);
}

static err_t complain(char *report, size_t size, const char *file, const char *why)
{
    snprintf(report, size, "cannot load CA %s: %s", file, why);
    return ERR_CONFIG;
}

/* Adds what is in one block of the file. */
static err_t add_block(X509_STORE *store, const char *file, const char *kind, const unsigned char *data, long len,
                       char *report, size_t size)
{
    const unsigned char *end = data;
    X509 *x = d2i_X509(NULL, &end, len);
    bool whole = x != NULL && end == data + len, added = whole && X509_STORE_add_cert(store, x) == 1;
    char why[128];

    X509_free(x);
    ERR_clear_error();
    if (added)
        return OK;
    snprintf(why, sizeof why, "its PEM block \"%.60s\" is not a certificate", kind);
    return complain(report, size, file, why);
}

/* A block that cannot be decoded does not hide those after it. */
static err_t add_blocks(X509_STORE *store, const char *file, struct pem_file *in, char *report, size_t size)
{
    size_t count = 0;
    err_t err = OK;

    for (size_t number = 1; err == OK && !BIO_eof(in->blocks); number++) {
        char *kind, *header;
        unsigned char *data;
        long len;

        if (PEM_read_bio(in->blocks, &kind, &header, &data, &len) != 1) {
            if (in->flaw[0] == '\0' && ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
                snprintf(in->flaw, sizeof in->flaw, "PEM block %zu is corrupt: %s", number, trust_take_reason());
            ERR_clear_error();
            continue;
        }
        if (strstr(kind, "CERTIFICATE") != NULL) { /* a key may stand beside it */
            err = add_block(store, file, kind, data, len, report, size);
            count++;
        }
        OPENSSL_free(kind);
        OPENSSL_free(header);
        OPENSSL_free(data);
    }
    if (err == OK && count == 0)
        return complain(report, size, file, in->flaw[0] != '\0' ? in->flaw : "the file contains no certificate");
    if (err == OK && in->flaw[0] != '\0')
        (void)complain(report, size, file, in->flaw);
    return err;
}

static err_t add_file(X509_STORE *store, const char *file, char *report, size_t size)
{
    struct pem_file in;
    const char *why = pem_file_read(file, &in);
    err_t err;

    if (why != NULL)
        return complain(report, size, file, why);
    err = add_blocks(store, file, &in, report, size);
    BIO_free(in.blocks);
    return err;
}

const char *trust_system_bundle(void)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Alpine, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",   /* Red Hat */
        "/etc/ssl/ca-bundle.pem",             /* SUSE */
        "/etc/ssl/cert.pem",
    };

    for (size_t i = 0; i < ARRAY_LEN(bundles); i++) {
        if (access(bundles[i], R_OK) == 0)
            return bundles[i];
    }
    return NULL;
}

/* A bundled OpenSSL, as in the wheel, has the default paths of another distribution. */
static err_t add_system(X509_STORE *store, char *report, size_t size)
{
    const char *bundle = trust_system_bundle();

    if (X509_STORE_set_default_paths(store) != 1)
        return complain(report, size, X509_get_default_cert_dir(), trust_take_reason());
    if (bundle != NULL && getenv("SSL_CERT_FILE") == NULL && access(X509_get_default_cert_file(), R_OK) != 0 &&
        X509_STORE_load_file(store, bundle) != 1)
        return complain(report, size, bundle, trust_take_reason());
    return OK;
}

err_t trust_open(const char *ca_file, char *report, size_t report_size, X509_STORE **out)
{
    X509_STORE *store = X509_STORE_new();
    err_t err;

    if (report_size > 0)
        report[0] = '\0';
    ERR_clear_error();
    if (store == NULL)
        err = complain(report, report_size, ca_file ?: "of the system", trust_take_reason());
    else if (ca_file != NULL)
        err = add_file(store, ca_file, report, report_size);
    else
        err = add_system(store, report, report_size);
    ERR_clear_error();
    if (err != OK) {
        X509_STORE_free(store);
        return err;
    }
    X509_STORE_set_check_issued(store, check_issued);
    *out = store;
    return OK;
}

err_t trust_open_whole(const char *ca_file, char *report, size_t report_size, X509_STORE **out)
{
    X509_STORE *store = NULL;

    if (trust_open(ca_file, report, report_size, &store) != OK || report[0] != '\0') {
        X509_STORE_free(store);
        return ERR_CONFIG;
    }
    *out = store;
    return OK;
}

static bool vouches_for(const X509 *ca, X509 *other)
{
    EVP_PKEY *key = X509_get0_pubkey(ca);

    return EVP_PKEY_eq(key, X509_get0_pubkey(other)) == 1 || (is_issued_by(other, ca) && X509_verify(other, key) == 1);
}

static bool stores_overlap(X509_STORE *store, X509_STORE *other_store)
{
    STACK_OF(X509) *cas = X509_STORE_get1_all_certs(store), *others = X509_STORE_get1_all_certs(other_store);
    bool found = false;

    for (int i = 0; i < sk_X509_num(cas); i++)
        for (int k = 0; k < sk_X509_num(others) && !found; k++)
            found = vouches_for(sk_X509_value(cas, i), sk_X509_value(others, k));
    sk_X509_pop_free(cas, X509_free);
    sk_X509_pop_free(others, X509_free);
    ERR_clear_error();
    return found;
}

err_t trust_files_overlap(const char *ca_file, const char *other_file, bool *out)
{
    X509_STORE *store = NULL, *other = NULL;
    char report[1];
    err_t err = trust_open(ca_file, report, sizeof report, &store);

    if (err == OK)
        err = trust_open(other_file, report, sizeof report, &other);
    if (err == OK)
        *out = stores_overlap(store, other);
    X509_STORE_free(store);
    X509_STORE_free(other);
    return err;
}

/* --- the way to it --------------------------------------------------------------------------------------------------- */

struct search {
    X509_STORE_CTX *ctx;  /* the question */
    uint32_t usage;       /* XKU_SSL_CLIENT or XKU_SSL_SERVER */
    STACK_OF(X509) * way; /* from the certificate upwards; borrowed */
    int steps, error;
};

static X509 *last(const STACK_OF(X509) * list)
{
    return sk_X509_value(list, sk_X509_num(list) - 1);
}

static bool contains(const STACK_OF(X509) * list, const X509 *x)
{
    for (int i = 0; i < sk_X509_num(list); i++) {
        if (X509_cmp(sk_X509_value(list, i), x) == 0)
            return true;
    }
    return false;
}

/* Kinds that Go's TLS can do; OpenSSL can do more. */
static bool is_key_known(const X509 *x)
{
    const EVP_PKEY *key = X509_get0_pubkey(x);
    char curve[32];

    switch (EVP_PKEY_get_base_id(key)) {
    case EVP_PKEY_ED25519:
        return true;
    case EVP_PKEY_RSA:
        return EVP_PKEY_get_bits(key) <= RSA_BITS_MAX;
    case EVP_PKEY_EC:
        return EVP_PKEY_get_group_name(key, curve, sizeof curve, NULL) == 1 &&
               (strcmp(curve, "prime256v1") == 0 || strcmp(curve, "secp384r1") == 0 || strcmp(curve, "secp521r1") == 0);
    default:
        return false;
    }
}

/* What Go refuses beyond OpenSSL. */
static int judge_chain(const struct search *s, const STACK_OF(X509) * chain)
{
    if (!is_key_known(sk_X509_value(chain, 0)))
        return X509_V_ERR_APPLICATION_VERIFICATION;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *x = sk_X509_value(chain, i);
        uint32_t usage = X509_get_extended_key_usage(x); /* all bits: it has none */
        /* 1: said by basicConstraints, 3: older than these */
        int ca = i == 0 ? 1 : X509_check_ca(x);

        if ((usage & (s->usage | XKU_ANYEKU)) == 0)
            return X509_V_ERR_INVALID_PURPOSE;
        if (ca != 1 && ca != 3)
            return X509_V_ERR_INVALID_CA;
        if (ASN1_STRING_type(X509_get0_serialNumber(x)) == V_ASN1_NEG_INTEGER)
            return X509_V_ERR_APPLICATION_VERIFICATION;
    }
    return X509_V_OK;
}

/* X509_V_OK only after a success: OpenSSL can fail without setting an error. */
static int verify_partial_chain(X509_STORE_CTX *ctx)
{
    if (X509_VERIFY_PARAM_set_flags(X509_STORE_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
        X509_verify_cert(ctx) == 1)
        return X509_V_OK;
    return X509_STORE_CTX_get_error(ctx) ?: X509_V_ERR_UNSPECIFIED;
}

/* The way found, up to the trusted `root`, in the eyes of OpenSSL. */
static bool judge(struct search *s, X509 *root)
{
    X509_STORE_CTX *one = X509_STORE_CTX_new();
    STACK_OF(X509) *trusted = sk_X509_new_null();
    X509_VERIFY_PARAM *param;
    int error = X509_V_ERR_OUT_OF_MEM;

    if (one != NULL && trusted != NULL && sk_X509_push(trusted, root) > 0 &&
        X509_STORE_CTX_init(one, X509_STORE_CTX_get0_store(s->ctx), sk_X509_value(s->way, 0), s->way) == 1) {
        param = X509_STORE_CTX_get0_param(one);
        X509_STORE_CTX_set0_trusted_stack(one, trusted);
        X509_VERIFY_PARAM_set_auth_level(param, TRUST_SECURITY_LEVEL);
        /* under name constraints */
        X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
        error = verify_partial_chain(one);
        X509_STORE_CTX_set_error_depth(s->ctx, X509_STORE_CTX_get_error_depth(one));
        if (error == X509_V_OK)
            error = judge_chain(s, X509_STORE_CTX_get0_chain(one));
        if (error == X509_V_OK) {
            /* Without the chain, a ticket would outlive its certificates. */
            X509_STORE_CTX_set0_verified_chain(s->ctx, X509_STORE_CTX_get1_chain(one));
            error = X509_STORE_CTX_get0_chain(s->ctx) != NULL ? X509_V_OK : X509_V_ERR_OUT_OF_MEM;
        }
    }
    s->error = error;
    X509_STORE_CTX_free(one);
    sk_X509_free(trusted);
    return error == X509_V_OK;
}

static bool may_step(struct search *s, const X509 *x, const X509 *ca)
{
    return is_issued_by(x, ca) && s->steps++ < STEPS_MAX;
}

/* Trusted issuers first, then what was sent. By names alone: signatures are looked at from the
 * trusted end, so that nobody can make us calculate with keys of his own. */
static bool climb(struct search *s)
{
    X509 *top = last(s->way);
    STACK_OF(X509) *roots = X509_STORE_CTX_get1_certs(s->ctx, X509_get_issuer_name(top));
    STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(s->ctx);
    bool found = false;

    for (int i = 0; i < sk_X509_num(roots) && !found; i++)
        found = may_step(s, top, sk_X509_value(roots, i)) && judge(s, sk_X509_value(roots, i));
    sk_X509_pop_free(roots, X509_free);
    for (int i = 0; i < sk_X509_num(sent) && !found; i++) {
        X509 *next = sk_X509_value(sent, i);

        if (!contains(s->way, next) && may_step(s, top, next) && sk_X509_push(s->way, next) > 0) {
            found = climb(s);
            (void)sk_X509_pop(s->way);
        }
    }
    return found;
}

/* It may be in the CA file itself. */
static bool is_trusted_itself(struct search *s, X509 *x)
{
    STACK_OF(X509) *same = X509_STORE_CTX_get1_certs(s->ctx, X509_get_subject_name(x));
    bool found = contains(same, x);

    sk_X509_pop_free(same, X509_free);
    return found;
}

static int verify(X509_STORE_CTX *ctx, uint32_t usage)
{
    X509 *x = X509_STORE_CTX_get0_cert(ctx);
    struct search s = {
        .ctx = ctx, .usage = usage, .way = sk_X509_new_null(), .error = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY};
    bool found = false;

    if (x != NULL && s.way != NULL && sk_X509_push(s.way, x) > 0)
        found = is_trusted_itself(&s, x) ? judge(&s, x) : climb(&s);
    sk_X509_free(s.way);
    ERR_clear_error(); /* of signatures that others had made */
    X509_STORE_CTX_set_error(ctx, found ? X509_V_OK : s.error);
    return found;
}

int trust_verify_client(X509_STORE_CTX *ctx)
{
    return verify(ctx, XKU_SSL_CLIENT);
}

int trust_verify_server_chain(X509_STORE_CTX *ctx)
{
    return verify(ctx, XKU_SSL_SERVER);
}

/* The name does not pass through X509_VERIFY_PARAM, because OpenSSL 4 stores only well-formed DNS names there. */
int trust_verify_server(X509_STORE_CTX *ctx, const char *name)
{
    if (trust_verify_server_chain(ctx) != 1)
        return 0;
    if (name != NULL && trust_name_fits(X509_STORE_CTX_get0_cert(ctx), name))
        return 1;
    X509_STORE_CTX_set_error(ctx, X509_V_ERR_HOSTNAME_MISMATCH);
    return 0;
}

/* --- names ------------------------------------------------------------------------------------------------------------- */

/* The bytes of an address; 0: it is none. One of IPv4 within IPv6 is of IPv4. */
static size_t parse_address(const char *text, uint8_t out[ADDRESS_BYTES])
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};

    if (inet_pton(AF_INET, text, out) == 1)
        return 4;
    if (inet_pton(AF_INET6, text, out) != 1)
        return 0;
    if (memcmp(out, mapped, sizeof mapped) != 0)
        return ADDRESS_BYTES;
    memmove(out, out + sizeof mapped, 4);
    return 4;
}

bool trust_server_name(const char *host, char *out, size_t size)
{
    uint8_t raw[ADDRESS_BYTES];
    size_t len = strlen(host);

    while (len > 0 && host[len - 1] == '.')
        len--;
    return len > 0 && strchr(host, ':') == NULL && parse_address(host, raw) == 0 &&
           bytes_to_str(bytes_of(host, len), out, size);
}

static bool same_text(struct bytes a, struct bytes b)
{
    return a.len == b.len && strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0 &&
           memchr(a.data, '\0', a.len) == NULL;
}

/* Letters, digits, - and _, in labels that do not begin with a dash. */
static bool is_host_name(struct bytes host)
{
    uint8_t before = '.';

    for (size_t i = 0; i < host.len; before = host.data[i++]) {
        uint8_t c = host.data[i];
        bool plain = (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_';

        if (!plain && (before == '.' || (c != '-' && c != '.')))
            return false;
    }
    return before != '.';
}

static bool host_fits(struct bytes pattern, struct bytes host)
{
    const uint8_t *dot = memchr(host.data, '.', host.len);
    size_t label;

    if (pattern.len < 2 || memcmp(pattern.data, "*.", 2) != 0)
        return host.len > 0 && same_text(pattern, host);
    if (dot == NULL || !is_host_name(host))
        return false;
    label = (size_t)(dot - host.data);
    return same_text(bytes_of(pattern.data + 1, pattern.len - 1), bytes_of(host.data + label, host.len - label));
}

/* One address of several forms: [::1], too. */
static size_t parse_host(const char *name, uint8_t out[ADDRESS_BYTES])
{
    char inner[INET6_ADDRSTRLEN];
    size_t len = strlen(name);

    if (len > 2 && name[0] == '[' && name[len - 1] == ']' &&
        bytes_to_str(bytes_of(name + 1, len - 2), inner, sizeof inner))
        return parse_address(inner, out);
    return parse_address(name, out);
}

bool trust_name_fits(const X509 *certificate, const char *name)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    uint8_t address[ADDRESS_BYTES];
    size_t address_len = parse_host(name, address);
    struct bytes host = bytes_str(name);
    bool fits = false;

    if (host.len > 1 && host.data[host.len - 1] == '.')
        host.len--;
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !fits; i++) {
        int kind;
        const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &kind);

        if (kind == (address_len > 0 ? GEN_IPADD : GEN_DNS)) {
            struct bytes text = bytes_of(ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value));
            fits = address_len > 0 ? bytes_eq(text, bytes_of(address, address_len)) : host_fits(text, host);
        }
    }
    GENERAL_NAMES_free(names);
    return fits;
}

void trust_common_name(const X509 *const certificate, struct buf *const out)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    unsigned char *text = NULL;
    int at = -1, len;

    for (int next = -1; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) >= 0;)
        at = next;
    if (at < 0)
        return;
    len = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (len > 0)
        buf_append(out, text, (size_t)len);
    OPENSSL_free(text);
}

/* --- dates --------------------------------------------------------------------------------------------------------------- */

/* 1970: it has no date that could be read. */
static int64_t seconds_of(const ASN1_TIME *date)
{
    struct tm parts;

    return ASN1_TIME_to_tm(date, &parts) == 1 ? timegm(&parts) : 0;
}

struct trust_period trust_lifetime(const X509 *certificate)
{
    PKEY_USAGE_PERIOD *issued = X509_get_ext_d2i(certificate, NID_private_key_usage_period, NULL, NULL);
    const ASN1_TIME *from =
        issued != NULL && issued->notBefore != NULL ? issued->notBefore : X509_get0_notBefore(certificate);
    const struct trust_period lifetime = {seconds_of(from), seconds_of(X509_get0_notAfter(certificate))};

    PKEY_USAGE_PERIOD_free(issued);
    ERR_clear_error();
    return lifetime;
}

struct trust_period trust_period(const STACK_OF(X509) * way)
{
    struct trust_period p = {INT64_MIN, INT64_MAX};

    for (int i = 0; i < sk_X509_num(way); i++) {
        const X509 *x = sk_X509_value(way, i);
        int64_t from = seconds_of(X509_get0_notBefore(x)), until = seconds_of(X509_get0_notAfter(x));

        p.from = from > p.from ? from : p.from;
        p.until = until < p.until ? until : p.until;
    }
    return p;
}

static bool is_renewed(X509 *x, const STACK_OF(X509) * all)
{
    for (int i = 0; i < sk_X509_num(all) && X509_check_ca(x) != 0; i++) {
        const X509 *other = sk_X509_value(all, i);

        if (X509_subject_name_cmp(x, other) == 0 &&
            seconds_of(X509_get0_notAfter(other)) > seconds_of(X509_get0_notAfter(x)))
            return true;
    }
    return false;
}

struct trust_period trust_file_period(const char *file)
{
    X509_STORE *store;
    STACK_OF(X509) * all;
    struct trust_period first = {0};
    char report[1];

    if (trust_open(file, report, sizeof report, &store) != OK)
        return first;
    all = X509_STORE_get1_all_certs(store);
    for (int i = 0; i < sk_X509_num(all); i++) {
        const struct trust_period one = trust_lifetime(sk_X509_value(all, i));

        if ((first.until == 0 || one.until < first.until) && !is_renewed(sk_X509_value(all, i), all))
            first = one;
    }
    sk_X509_pop_free(all, X509_free);
    X509_STORE_free(store);
    return first;
}

/* --- keys ---------------------------------------------------------------------------------------------------------------- */

int trust_no_passphrase(char *buf, int size, int writing, void *asked)
{
    (void)buf, (void)size, (void)writing;
    if (asked != NULL)
        *(bool *)asked = true;
    return -1;
}

err_t trust_read_key(const char *file, char *report, size_t report_size, EVP_PKEY **out)
{
    struct pem_file in;
    EVP_PKEY *key = NULL;
    bool asked = false;
    const char *why = pem_file_read(file, &in);

    if (why == NULL) {
        key = PEM_read_bio_PrivateKey(in.blocks, NULL, trust_no_passphrase, &asked);
        why = in.flaw[0] != '\0' ? in.flaw : "the file contains no private key, or the key is corrupt";
        BIO_free(in.blocks);
    }
    ERR_clear_error();
    if (asked)
        why = "the key is protected by a passphrase, which is not supported: store the key without one";
    if (key == NULL) {
        snprintf(report, report_size, "cannot load key %s: %s", file, why);
        return ERR_CONFIG;
    }
    *out = key;
    return OK;
}

/* --- words --------------------------------------------------------------------------------------------------------------- */

const char *trust_take_reason(void)
{
    unsigned long e = ERR_peek_error();
    const char *text = ERR_SYSTEM_ERROR(e) ? strerror(ERR_GET_REASON(e)) : ERR_reason_error_string(e);

    if (ERR_GET_LIB(e) == ERR_LIB_PEM && ERR_GET_REASON(e) == PEM_R_NO_START_LINE)
        text = "the file contains no PEM block of the expected type";
    ERR_clear_error();
    return text == NULL ? "unknown reason" : text;
}

const char *trust_refusal_text(long verify_result)
{
    return verify_result == X509_V_ERR_APPLICATION_VERIFICATION ? "its key type or serial number is not supported"
                                                                : X509_verify_cert_error_string(verify_result);
}
