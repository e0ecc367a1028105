/* What a TLS listener has in files: read at the start, and again when they change. */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/tls/issue.h"
#include "base/tls/pem_file.h"
#include "base/tls/tls_shown.h"
#include "base/tls/trust.h"
#include "server/net/tls/tls_ciphers.h"
#include "server/net/tls/tls_private.h"

/* --- loading ---------------------------------------------------------------------------------- */

err_t tls_complain(char *report, size_t size, const char *what, const char *which)
{
    snprintf(report, size, "tls: %s %s: %s", what, which, trust_take_reason());
    return ERR_CONFIG;
}

/* h2 if it is offered. A client that offers only http/1.1 gets that without ALPN; one that
 * offers neither is refused. */
static int select_alpn(SSL *ssl, const unsigned char **out, unsigned char *out_len, const unsigned char *in,
                       unsigned in_len, void *arg)
{
    static const unsigned char h2[] = {2, 'h', '2'}, http1[] = {8, 'h', 't', 't', 'p', '/', '1', '.', '1'};
    const struct tls_session *session = SSL_get_app_data(ssl);
    unsigned char *chosen;

    if (arg != NULL) /* peers speak HTTP/1.1, whatever else is offered */
        return SSL_select_next_proto(&chosen, out_len, http1, sizeof http1, in, in_len) == OPENSSL_NPN_NEGOTIATED
                   ? (*out = chosen, SSL_TLSEXT_ERR_OK)
                   : SSL_TLSEXT_ERR_NOACK;
    if (session->prefers_http1 &&
        SSL_select_next_proto(&chosen, out_len, http1, sizeof http1, in, in_len) == OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    if (SSL_select_next_proto(&chosen, out_len, h2, sizeof h2, in, in_len) == OPENSSL_NPN_NEGOTIATED) {
        *out = chosen;
        return SSL_TLSEXT_ERR_OK;
    }
    if (SSL_select_next_proto(&chosen, out_len, http1, sizeof http1, in, in_len) == OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

static int version_number(const char *text, int otherwise)
{
    if (text == NULL || text[0] == '\0')
        return otherwise;
    return strcmp(text, "TLS1.3") == 0 ? TLS1_3_VERSION : strcmp(text, "TLS1.2") == 0 ? TLS1_2_VERSION : -1;
}

static err_t set_versions(SSL_CTX *ssl, const struct tls_options *o, char *report, size_t size)
{
    int min = version_number(o->min_version, TLS1_2_VERSION), max = version_number(o->max_version, 0);

    if (min < 0 || max < 0 || (max != 0 && max < min)) {
        snprintf(report, size,
                 "tls: versions must be TLS1.2 or TLS1.3, and the minimum must not exceed the maximum (%s, %s)",
                 o->min_version == NULL ? "" : o->min_version, o->max_version == NULL ? "" : o->max_version);
        return ERR_CONFIG;
    }
    if (SSL_CTX_set_min_proto_version(ssl, min) != 1 || SSL_CTX_set_max_proto_version(ssl, max) != 1)
        return tls_complain(report, size, "cannot set", "the TLS versions");
    return OK;
}

static bool add_revoked(X509_CRL *all, X509_CRL *more)
{
    const STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(more);

    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        X509_REVOKED *entry = X509_REVOKED_dup(sk_X509_REVOKED_value(entries, i));

        if (entry == NULL || X509_CRL_add0_revoked(all, entry) != 1) {
            X509_REVOKED_free(entry);
            return false;
        }
    }
    return true;
}

/* A PEM file may hold several CRLs. Only their serial numbers are used, so they become one list. False: one of them
 * cannot be read, and the certificates that it revokes would be accepted. */
static bool add_further_crls(BIO *file, X509_CRL *all)
{
    X509_CRL *next;
    bool added = true;

    while (added && (next = PEM_read_bio_X509_CRL(file, NULL, trust_no_passphrase, NULL)) != NULL) {
        added = add_revoked(all, next);
        X509_CRL_free(next);
    }
    return added && ERR_GET_LIB(ERR_peek_last_error()) == ERR_LIB_PEM &&
           ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
}

/* PEM or DER. Only its list of serial numbers is used, as in the reference: neither its
 * signature nor its age. */
static err_t load_crl(const struct tls_options *o, char *report, size_t size, X509_CRL **out)
{
    const char *why;
    struct pem_file file;
    X509_CRL *crl;

    *out = NULL;
    if (o->crl_file == NULL || o->crl_file[0] == '\0')
        return OK;
    why = pem_file_read(o->crl_file, &file);
    if (why != NULL) {
        snprintf(report, size, "tls: cannot open CRL %s: %s", o->crl_file, why);
        return ERR_CONFIG;
    }
    if (file.flaw[0] != '\0') {
        snprintf(report, size, "tls: cannot load CRL %s: %s", o->crl_file, file.flaw);
        BIO_free(file.blocks);
        return ERR_CONFIG;
    }
    BIO_set_flags(file.blocks, BIO_FLAGS_NONCLEAR_RST); /* BIO_reset() then rewinds it */
    crl = PEM_read_bio_X509_CRL(file.blocks, NULL, trust_no_passphrase, NULL);
    if (crl == NULL) {
        crl = BIO_reset(file.blocks) == 1 ? d2i_X509_CRL_bio(file.blocks, NULL) : NULL;
    } else if (!add_further_crls(file.blocks, crl)) {
        X509_CRL_free(crl);
        crl = NULL;
    }
    BIO_free(file.blocks);
    if (crl == NULL)
        return tls_complain(report, size, "cannot load CRL", o->crl_file);
    ERR_clear_error(); /* of the form it did not have */
    *out = crl;
    return OK;
}

static ASN1_TIME *horizon_of(const X509_CRL *crl)
{
    ASN1_OBJECT *name = OBJ_txt2obj(ISSUE_CRL_HORIZON_OID, 1);
    X509_EXTENSION *extension = X509_CRL_get_ext(crl, X509_CRL_get_ext_by_OBJ(crl, name, -1));

    ASN1_OBJECT_free(name);
    return extension == NULL
               ? NULL
               : ASN1_item_unpack(X509_EXTENSION_get_data(extension), ASN1_ITEM_rptr(ASN1_GENERALIZEDTIME));
}

struct tls_revoked tls_files_revoked(const struct tls_options *o)
{
    struct tls_revoked all = {0};
    char report[1];
    X509_CRL *crl;

    if (load_crl(o, report, sizeof report, &crl) != OK || crl == NULL)
        return all;
    for (int i = 0; i < sk_X509_REVOKED_num(X509_CRL_get_REVOKED(crl)); i++, all.count++) {
        const ASN1_INTEGER *serial =
            X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(X509_CRL_get_REVOKED(crl), i));

        all.hash += crc32c_update(0, ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial));
    }
    X509_CRL_free(crl);
    return all;
}

err_t tls_set_common(SSL_CTX *ssl, const struct tls_options *o, const char *cert_file, const char *key_file,
                     char *report, size_t size)
{
    err_t err = set_versions(ssl, o, report, size);
    char why[400];

    SSL_CTX_set_security_level(ssl, TRUST_SECURITY_LEVEL);
    if (err == OK)
        err = tls_ciphers_set(ssl, o, report, size);
    if (err != OK)
        return err;
    err = tls_show(ssl, cert_file, key_file, why, sizeof why);
    if (err != OK)
        snprintf(report, size, "tls: %s", why);
    return err;
}

/* Connections between members last, so they get no tickets. */
static bool set_resumption(SSL_CTX *ssl, const struct tls_options *o)
{
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET); /* none that we could not take back */
    return SSL_CTX_set_session_id_context(ssl, (const unsigned char *)"orlop", 5) == 1 &&
           (o->peer ? SSL_CTX_set_num_tickets(ssl, 0) == 1 : tls_tickets_on(ssl));
}

static err_t load_ssl(const struct tls_options *o, char *report, size_t size, SSL_CTX **out)
{
    SSL_CTX *ssl = SSL_CTX_new(TLS_server_method());
    err_t err;

    if (ssl == NULL || !set_resumption(ssl, o)) {
        SSL_CTX_free(ssl);
        return tls_complain(report, size, "cannot set up", "OpenSSL");
    }
    SSL_CTX_set_mode(ssl,
                     SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_alpn_select_cb(ssl, select_alpn, o->peer ? ssl : NULL);
    err = tls_trust_clients(ssl, o, report, size);
    if (err == OK)
        err = tls_set_common(ssl, o, o->cert_file, o->key_file, report, size);
    if (err != OK) {
        SSL_CTX_free(ssl);
        return err;
    }
    *out = ssl;
    return OK;
}

void tls_loaded_free(struct tls_loaded *l)
{
    if (l == NULL || atomic_fetch_sub(&l->refs, 1) != 1)
        return;
    SSL_CTX_free(l->ssl);
    SSL_CTX_free(l->dial);
    X509_CRL_free(l->crl);
    ASN1_TIME_free(l->crl_horizon);
    pthread_mutex_destroy(&l->known.lock);
    mem_free(l);
}

/* All or nothing. `report` is filled with OK, too, when a part of the CA file cannot be read. */
static err_t load(const struct tls_options *o, char *report, size_t size, struct tls_loaded **out)
{
    struct tls_loaded *l = mem_zalloc(sizeof *l);
    err_t err;

    atomic_init(&l->refs, 1);
    pthread_mutex_init(&l->known.lock, NULL);
    report[0] = '\0';
    err = load_crl(o, report, size, &l->crl);
    if (l->crl != NULL)
        l->crl_horizon = horizon_of(l->crl);
    if (err == OK && o->peer)
        err = tls_load_dial(o, report, size, &l->dial);
    if (err == OK)
        err = load_ssl(o, report, size, &l->ssl);
    if (err != OK) {
        tls_loaded_free(l);
        return err;
    }
    *out = l;
    return OK;
}

err_t tls_files_try(const struct tls_options *o, char *report, size_t report_size)
{
    struct tls_loaded *loaded = NULL;
    const err_t err = load(o, report, report_size, &loaded);

    tls_loaded_free(loaded);
    return err;
}

struct tls_stamps tls_files_stamps(const struct tls_options *o)
{
    const char *const files[TLS_FILES] = {o->cert_file, o->key_file,         o->trusted_ca_file,
                                          o->crl_file,  o->client_cert_file, o->client_key_file};
    struct tls_stamps stamps;

    for (size_t i = 0; i < TLS_FILES; i++)
        stamps.of[i] = file_stamp(files[i]);
    return stamps;
}

static const char *copy(struct arena *a, const char *s)
{
    return s == NULL ? NULL : (const char *)arena_copy(a, bytes_of(s, strlen(s) + 1)).data;
}

static const char *const *copy_list(struct arena *a, const char *const *list, size_t count)
{
    const char **out = arena_alloc(a, (count + 1) * sizeof *out);

    for (size_t i = 0; i < count; i++)
        out[i] = copy(a, list[i]);
    return out;
}

static void copy_options(struct tls_context *t, const struct tls_options *o)
{
    t->options = *o;
    t->options.cipher_suites = copy_list(&t->memory, o->cipher_suites, o->cipher_suite_count);
    t->options.allowed_hostnames = copy_list(&t->memory, o->allowed_hostnames, o->allowed_hostname_count);
    t->options.cert_file = copy(&t->memory, o->cert_file);
    t->options.key_file = copy(&t->memory, o->key_file);
    t->options.trusted_ca_file = copy(&t->memory, o->trusted_ca_file);
    t->options.crl_file = copy(&t->memory, o->crl_file);
    t->options.client_cert_file = copy(&t->memory, o->client_cert_file);
    t->options.client_key_file = copy(&t->memory, o->client_key_file);
    t->options.allowed_cns = copy_list(&t->memory, o->allowed_cns, o->allowed_cn_count);
    t->options.min_version = copy(&t->memory, o->min_version);
    t->options.max_version = copy(&t->memory, o->max_version);
}

err_t tls_context_new(const struct tls_options *o, struct logger *logger, char *report, size_t report_size,
                      struct tls_context **out)
{
    struct tls_context *t;
    err_t err;

    if (o->cert_file == NULL || o->key_file == NULL || o->cert_file[0] == '\0' || o->key_file[0] == '\0') {
        snprintf(report, report_size, "tls: a certificate and a key are required");
        return ERR_CONFIG;
    }
    t = mem_zalloc(sizeof *t);
    atomic_init(&t->refs, 1);
    pthread_mutex_init(&t->lock, NULL);
    t->logger = logger;
    copy_options(t, o);
    t->stamps = tls_files_stamps(&t->options);
    err = load(&t->options, report, report_size, &t->loaded);
    if (err != OK) {
        tls_context_free(t);
        return err;
    }
    if (report[0] != '\0') {
        log_warn(logger, "net: ignoring part of a TLS file", F_STR("error", report));
        report[0] = '\0';
    }
    tls_ciphers_log_missing(t->loaded->ssl, o, logger);
    if (o->allowed_cn_count + o->allowed_hostname_count > 0 &&
        SSL_CTX_get_verify_mode(t->loaded->ssl) == SSL_VERIFY_NONE)
        log_warn(logger, "net: the allowed names are not enforced because client certificates are not requested; set a "
                         "trusted CA file");
    *out = t;
    return OK;
}

struct tls_context *tls_context_share(struct tls_context *t)
{
    atomic_fetch_add(&t->refs, 1);
    return t;
}

void tls_context_free(struct tls_context *t)
{
    if (t == NULL || atomic_fetch_sub(&t->refs, 1) != 1)
        return;
    tls_loaded_free(t->loaded);
    pthread_mutex_destroy(&t->lock);
    arena_deinit(&t->memory);
    mem_free(t);
}

/* Only the certificate that we show is another one: the old context shows it from now on, so that tickets stay good.
 * False: it is of another kind, and would stand beside the old one. */
static bool renew(SSL_CTX *ssl, SSL_CTX *fresh)
{
    EVP_PKEY *key = SSL_CTX_get0_privatekey(fresh);
    STACK_OF(X509) * chain;

    return SSL_CTX_get0_chain_certs(fresh, &chain) == 1 &&
           EVP_PKEY_get_base_id(key) == EVP_PKEY_get_base_id(SSL_CTX_get0_privatekey(ssl)) &&
           SSL_CTX_use_cert_and_key(ssl, SSL_CTX_get0_certificate(fresh), key, chain, 1) == 1;
}

/* What is only half good is not taken: it may be half written. */
void tls_reload_if_changed(struct tls_context *t)
{
    const struct tls_stamps now = tls_files_stamps(&t->options);
    struct tls_loaded *fresh = NULL;
    char report[512];
    bool same_trust;

    if (file_stamps_eq(now.of, t->stamps.of, TLS_FILES))
        return;
    same_trust = !t->options.peer &&
                 file_stamps_eq(now.of + TLS_OWN_FILES, t->stamps.of + TLS_OWN_FILES, TLS_FILES - TLS_OWN_FILES);
    t->stamps = now; /* a set that does not load is tried again when it changes again */
    if (load(&t->options, report, sizeof report, &fresh) != OK || report[0] != '\0') {
        log_warn(t->logger, "net: cannot load the changed TLS files; keeping the previous ones",
                 F_STR("error", report));
        tls_loaded_free(fresh);
        return;
    }
    if (!same_trust || !renew(t->loaded->ssl, fresh->ssl)) {
        struct tls_loaded *before = t->loaded;
        t->loaded = fresh;
        t->reloads++;
        fresh = before;
    }
    tls_loaded_free(fresh);
}
