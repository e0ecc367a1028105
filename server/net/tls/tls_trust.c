/* Decides which certificates a listener, or a member that dials, accepts (base/tls/trust.h has the rules). */
#include <openssl/x509v3.h>

#include "base/os/clock.h"
#include "base/tls/trust.h"
#include "server/net/tls/tls_private.h"

static bool is_ca_given(const struct tls_options *o)
{
    return o->trusted_ca_file != NULL && o->trusted_ca_file[0] != '\0';
}

/* Without a CA file, the system's CAs are trusted. */
static err_t set_store(SSL_CTX *ssl, const struct tls_options *o, char *report, size_t size)
{
    X509_STORE *store;
    char why[400];
    err_t err = trust_open(is_ca_given(o) ? o->trusted_ca_file : NULL, why, sizeof why, &store);

    if (why[0] != '\0')
        snprintf(report, size, "tls: %s", why);
    if (err != OK)
        return err;
    SSL_CTX_set_cert_store(ssl, store); /* takes ownership */
    return OK;
}

/* Clients with several certificates choose by these names. */
static bool name_authorities(SSL_CTX *ssl)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(ssl));
    bool named = all != NULL;

    for (int i = 0; named && i < sk_X509_num(all); i++)
        named = SSL_CTX_add_client_CA(ssl, sk_X509_value(all, i)) == 1;
    sk_X509_pop_free(all, X509_free);
    return named;
}

static bool is_hostname_allowed(const X509 *leaf, const struct tls_options *o)
{
    for (size_t i = 0; i < o->allowed_hostname_count; i++) {
        if (trust_name_fits(leaf, o->allowed_hostnames[i]))
            return true;
    }
    return o->allowed_hostname_count == 0;
}

static bool is_common_name_allowed(struct bytes name, const struct tls_options *o)
{
    for (size_t i = 0; i < o->allowed_cn_count; i++) {
        if (bytes_eq(name, bytes_str(o->allowed_cns[i])))
            return true;
    }
    return o->allowed_cn_count == 0;
}

static bool has_allowed_common_name(const X509 *const leaf, const struct tls_options *const o)
{
    struct buf name = {0};
    bool allowed;

    trust_common_name(leaf, &name);
    allowed = is_common_name_allowed(buf_bytes(&name), o);
    buf_deinit(&name);
    return allowed;
}

/* Any one of the allowed names is enough. A rejection here sends an alert, so the other side can report the reason. */
static int check_allowed(X509_STORE_CTX *ctx, const struct tls_options *o, int good)
{
    X509 *leaf = X509_STORE_CTX_get0_cert(ctx);

    if (good != 1 || (is_hostname_allowed(leaf, o) && has_allowed_common_name(leaf, o)))
        return good;
    X509_STORE_CTX_set_error(ctx, TLS_NAME_REFUSED);
    return 0;
}

static bool is_listed(X509_CRL *crl, const X509 *x)
{
    X509_REVOKED *entry;

    return X509_CRL_get0_by_serial(crl, &entry, X509_get0_serialNumber(x)) == 1;
}

static int verify_chain(X509_STORE_CTX *ctx, const struct tls_options *options, struct tls_session *s)
{
    uint8_t id[TLS_ID_BYTES];
    bool has_id = tls_known_id(ctx, id);

    if (has_id && tls_known_find(&s->loaded->known, id, clock_unix_s(), &s->trusted)) {
        X509_STORE_CTX_set_error(ctx, X509_V_OK);
        return 1;
    }
    if (check_allowed(ctx, options, trust_verify_client(ctx)) != 1)
        return 0;
    s->trusted = trust_period(X509_STORE_CTX_get0_chain(ctx));
    if (has_id)
        tls_known_add(&s->loaded->known, id, &s->trusted);
    return 1;
}

/* OpenSSL checks a certificate's dates after its signature, and goes down from the trusted CA. So an error at depth 0
 * proves that the certificate is no stranger's. */
static bool has_only_expired(X509_STORE_CTX *ctx, const struct tls_session *s)
{
    const X509 *leaf = X509_STORE_CTX_get0_cert(ctx);

    return X509_STORE_CTX_get_error(ctx) == X509_V_ERR_CERT_HAS_EXPIRED && X509_STORE_CTX_get_error_depth(ctx) == 0 &&
           is_hostname_allowed(leaf, s->options) && has_allowed_common_name(leaf, s->options) &&
           (s->loaded->crl == NULL || !is_listed(s->loaded->crl, leaf));
}

static struct tls_session *session_of(X509_STORE_CTX *ctx)
{
    return SSL_get_app_data(X509_STORE_CTX_get_ex_data(ctx, SSL_get_ex_data_X509_STORE_CTX_idx()));
}

static int verify_client(X509_STORE_CTX *ctx, void *options)
{
    struct tls_session *s = session_of(ctx);
    const int good = verify_chain(ctx, options, s);

    if (good == 1 || has_only_expired(ctx, s)) {
        trust_common_name(X509_STORE_CTX_get0_cert(ctx), &s->client.name);
        s->client.period = trust_lifetime(X509_STORE_CTX_get0_cert(ctx));
    }
    return good;
}

const struct tls_client_certificate *tls_client_certificate(const struct tls_session *s)
{
    const bool counts = s->established || SSL_get_verify_result(s->ssl) == X509_V_ERR_CERT_HAS_EXPIRED;

    return counts && s->client.period.until != 0 ? &s->client : NULL;
}

/* The dialed peer's certificate must have both the dialed name and an allowed name, as in etcd. */
static int verify_server(X509_STORE_CTX *ctx, void *options)
{
    const struct tls_options *o = options;

    return check_allowed(
        ctx, o, o->skip_verify ? trust_verify_server_chain(ctx) : trust_verify_server(ctx, session_of(ctx)->host));
}

const char tls_name_refused_text[] = "client certificate authentication failed";

/* A session stays a guest's, whatever a second ClientHello asks for. */
static int admit_guest(SSL *ssl, int *alert, void *unused)
{
    const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    struct tls_session *s = SSL_get_app_data(ssl);

    (void)alert, (void)unused;
    if (name != NULL && strcmp(name, s->options->guest_name) == 0) {
        s->is_guest = true;
        SSL_set_verify(ssl, SSL_VERIFY_NONE, NULL);
    }
    return SSL_TLSEXT_ERR_NOACK;
}

err_t tls_trust_clients(SSL_CTX *ssl, const struct tls_options *o, char *report, size_t size)
{
    bool own = is_ca_given(o);
    err_t err;

    if (!own && !o->client_cert_auth)
        return OK;
    err = set_store(ssl, o, report, size);
    if (err != OK)
        return err;
    if ((own && !name_authorities(ssl)) ||
        (o->guest_name != NULL && SSL_CTX_set_tlsext_servername_callback(ssl, admit_guest) != 1))
        return tls_complain(report, size, "cannot set up", "OpenSSL");
    SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_cert_verify_callback(ssl, verify_client, (void *)o);
    return OK;
}

err_t tls_trust_servers(SSL_CTX *ssl, const struct tls_options *o, char *report, size_t size)
{
    SSL_CTX_set_verify(ssl, o->skip_verify ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(ssl, verify_server, (void *)o);
    /* Loading the system's CAs takes OpenSSL a quarter of a second. */
    if (o->skip_verify && !is_ca_given(o))
        return OK;
    return set_store(ssl, o, report, size);
}

/* It may have been revoked, and only a clock that is behind lets it get this far. */
static bool is_beyond_list(const struct tls_loaded *loaded, const X509 *x)
{
    return loaded->crl_horizon != NULL && ASN1_TIME_compare(X509_get0_notAfter(x), loaded->crl_horizon) < 0;
}

/* Checks every certificate that was sent, by serial number. The trusted CA itself is not checked: a CA's serial number
 * often equals that of a certificate from another issuer. */
static bool is_revoked(const struct tls_session *s, const struct tls_loaded *loaded)
{
    X509_CRL *crl = loaded->crl;
    const STACK_OF(X509) *sent = SSL_get_peer_cert_chain(s->ssl); /* a client's chain excludes the leaf */
    const X509 *first = SSL_get0_peer_certificate(s->ssl);
    bool revoked = crl != NULL && first != NULL && (is_listed(crl, first) || is_beyond_list(loaded, first));

    for (int i = 0; crl != NULL && i < sk_X509_num(sent); i++)
        revoked |= is_listed(crl, sk_X509_value(sent, i));
    return revoked;
}

bool tls_has_crl(const struct tls_context *const t)
{
    return t->options.crl_file != NULL && t->options.crl_file[0] != '\0';
}

uint64_t tls_refresh(struct tls_context *const t)
{
    uint64_t reloads;

    pthread_mutex_lock(&t->lock);
    tls_reload_if_changed(t);
    reloads = t->reloads;
    pthread_mutex_unlock(&t->lock);
    return reloads;
}

bool tls_is_revoked(struct tls_context *const t, const struct tls_session *const s)
{
    bool revoked;

    pthread_mutex_lock(&t->lock);
    revoked = is_revoked(s, t->loaded);
    pthread_mutex_unlock(&t->lock);
    return revoked;
}

const char *tls_refused(struct tls_session *const s)
{
    if (is_revoked(s, s->loaded))
        return "tls: the remote certificate has been revoked";
    /* The common name is checked even if the dial verifies nothing else. */
    return s->host == NULL || is_common_name_allowed(tls_common_name(s), s->options) ? NULL : tls_name_refused_text;
}

struct bytes tls_common_name(struct tls_session *const s)
{
    const X509 *const leaf = SSL_get0_peer_certificate(s->ssl);

    if (s->common_name.len == 0 && leaf != NULL && SSL_get_verify_result(s->ssl) == X509_V_OK)
        trust_common_name(leaf, &s->common_name);
    return buf_bytes(&s->common_name);
}
