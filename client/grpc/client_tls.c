/* client_tls -- whom a client trusts, what it shows, and the handshake. */
#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "base/tls/tls_shown.h"
#include "client/grpc/client_private.h"

void client_lose_tls(struct client *c, const char *what)
{
    long verified = c->ssl == NULL ? X509_V_OK : SSL_get_verify_result(c->ssl);
    const char *reason = trust_take_reason();
    char why[256];

    snprintf(why, sizeof why, TEXT_TLS_FAILED "%s: %s", what,
             verified == X509_V_OK ? reason : trust_refusal_text(verified));
    client_lose(c, why);
}

/* The last word is the alert that says why: the server's log has it. */
static void refuse(struct client *c)
{
    struct bytes alert = buf_bytes(&c->wire.out);

    if (alert.len > 0)
        (void)!send(c->fd, alert.data, alert.len, MSG_NOSIGNAL | MSG_DONTWAIT);
    client_lose_tls(c, "handshake");
}

void client_shake_hands(struct client *c)
{
    int rc;

    ERR_clear_error(); /* others' errors are no reason to give up */
    rc = SSL_do_handshake(c->ssl);
    if (rc == 1)
        client_secured(c);
    else if (SSL_get_error(c->ssl, rc) != SSL_ERROR_WANT_READ)
        refuse(c);
    client_mark_dirty(c); /* OpenSSL has something to say */
}

static int verify_server(X509_STORE_CTX *ctx, void *unused)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(ctx, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct client *c = SSL_get_app_data(ssl);

    (void)unused;
    return SSL_get_verify_mode(ssl) == SSL_VERIFY_NONE ? trust_verify_server_chain(ctx)
                                                       : trust_verify_server(ctx, c->server_name);
}

static SSL_CTX *make_context(const struct client_options *o, char *why, size_t size)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    X509_STORE *trusted;
    err_t err;

    if (ctx == NULL || SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION) != 1) {
        snprintf(why, size, "cannot set up OpenSSL: %s", trust_take_reason());
        SSL_CTX_free(ctx);
        return NULL;
    }
    SSL_CTX_set_security_level(ctx, TRUST_SECURITY_LEVEL);
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(ctx, o->skip_verify ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(ctx, verify_server, NULL);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(ctx, client_ticket_given);
    err = trust_open_whole(o->ca_file, why, size, &trusted);
    if (err == OK)
        SSL_CTX_set_cert_store(ctx, trusted); /* takes it */
    if (err == OK && o->cert_file != NULL)
        err = tls_show(ctx, o->cert_file, o->key_file != NULL ? o->key_file : o->cert_file, why, size);
    if (err == OK)
        return ctx;
    SSL_CTX_free(ctx);
    return NULL;
}

void client_tls_forget(struct client_loop *loop)
{
    SSL_CTX_free(loop->context.ssl);
    buf_deinit(&loop->context.options);
    loop->context = (struct client_context){.ssl = NULL};
    client_tickets_drop(&loop->tickets);
}

static void add_option(struct buf *out, const char *text)
{
    buf_append_byte(out, text != NULL);
    buf_append_str(out, text == NULL ? "" : text);
    buf_append_byte(out, '\0');
}

/* Where OpenSSL looks for the system's CAs. */
static struct file_stamp system_stamp(const char *variable, const char *otherwise)
{
    const char *path = secure_getenv(variable);

    return file_stamp(path == NULL ? otherwise : path);
}

static struct client_context describe(const struct client_options *o)
{
    struct client_context new = {.stamps = {file_stamp(o->cert_file), file_stamp(o->key_file), file_stamp(o->ca_file)}};

    add_option(&new.options, o->ca_file);
    add_option(&new.options, o->cert_file);
    add_option(&new.options, o->key_file);
    buf_append_byte(&new.options, o->skip_verify);
    if (o->ca_file == NULL) {
        new.stamps[2] = system_stamp(X509_get_default_cert_file_env(), X509_get_default_cert_file());
        new.stamps[3] = system_stamp(X509_get_default_cert_dir_env(), X509_get_default_cert_dir());
    }
    return new;
}

/* That of the connection before, unless something has changed. Files that cannot be loaded again, as in the middle of a
 * rotation, must not end the streams that reconnect: the old context stays in use. */
static SSL_CTX *find_context(struct client_loop *loop, const struct client_options *o, char *why, size_t size)
{
    struct client_context *known = &loop->context, new = describe(o);
    const bool same_options = known->ssl != NULL && bytes_eq(buf_bytes(&known->options), buf_bytes(&new.options));

    if (!same_options || !file_stamps_eq(known->stamps, new.stamps, CLIENT_TLS_FILES))
        new.ssl = make_context(o, why, size);
    if (same_options && new.ssl == NULL) {
        buf_deinit(&new.options);
        return known->ssl;
    }
    client_tls_forget(loop);
    *known = new;
    return new.ssl;
}

static bool configure_session(struct client *c)
{
    static const unsigned char alpn[] = {2, 'h', '2'};
    char name[256];

    return SSL_set_app_data(c->ssl, c) == 1 && SSL_set_alpn_protos(c->ssl, alpn, sizeof alpn) == 0 &&
           (!trust_server_name(c->server_name, name, sizeof name) || SSL_set_tlsext_host_name(c->ssl, name) == 1);
}

void client_tls_setup(struct client *c, const struct client_options *o, const char *host)
{
    const char *name = o->server_name != NULL && *o->server_name != 0 ? o->server_name : host;
    char why[200], text[256];
    SSL_CTX *context;
    BIO *bio;

    c->lost_err = ERR_CONFIG; /* whatever is wrong up to the end of this function */
    context = find_context(c->loop, o, why, sizeof why);
    if (context == NULL) {
        snprintf(text, sizeof text, TEXT_TLS_FAILED "%s", why);
        client_lose(c, text);
        return;
    }
    c->server_name = mem_strdup(name);
    c->ssl = SSL_new(context);
    bio = tls_wire_open(&c->wire);
    if (c->ssl == NULL || bio == NULL || !configure_session(c)) {
        BIO_free(bio);
        client_lose_tls(c, "cannot create a TLS session");
        return;
    }
    SSL_set_bio(c->ssl, bio, bio);
    SSL_set_connect_state(c->ssl);
    client_ticket_show(c);
    c->lost_err = OK;
}
