/* Session tickets admit exactly the clients that a full handshake would admit. Both sides are in memory. */
#include <criterion/criterion.h>

#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "server/net/tls/tls_peer.h"
#include "server/net/tls/tls_private.h"
#include "tests/lib/c/test_certs.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

TestSuite(tls_tickets, .fini = leak_check, .timeout = 120);

static struct test_files made;
static const struct tls_options options = {.cert_file = made.cert_pem,
                                           .key_file = made.key_pem,
                                           .trusted_ca_file = made.ca_pem,
                                           .crl_file = made.crl_pem,
                                           .client_cert_auth = true};

static struct tls_context *open_server(void)
{
    struct tls_context *t;
    char report[512];

    cr_assert_eq(tls_context_new(&options, NULL, report, sizeof report, &t), OK, "%s", report);
    return t;
}

/* --- a client ------------------------------------------------------------------------------------------------------- */

struct client {
    SSL_CTX *ctx;
    SSL_SESSION *ticket; /* the last one that it received */
    int given;
};

static int take_ticket(SSL *ssl, SSL_SESSION *session)
{
    struct client *c = SSL_get_app_data(ssl);

    SSL_SESSION_free(c->ticket);
    c->ticket = session;
    c->given++;
    return 1;
}

static struct client new_client(int version)
{
    struct client c = {.ctx = SSL_CTX_new(TLS_client_method())};

    SSL_CTX_set_max_proto_version(c.ctx, version);
    SSL_CTX_use_certificate_chain_file(c.ctx, made.client_pem);
    SSL_CTX_use_PrivateKey_file(c.ctx, made.client_key, SSL_FILETYPE_PEM);
    SSL_CTX_set_session_cache_mode(c.ctx, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_sess_set_new_cb(c.ctx, take_ticket);
    return c;
}

static void free_client(struct client *c)
{
    SSL_SESSION_free(c->ticket);
    SSL_CTX_free(c->ctx);
}

/* Passes the client's output to the server, and the server's back. */
static enum tls_progress pass(SSL *ssl, struct tls_session *s)
{
    BIO *from = SSL_get_wbio(ssl);
    char *data, why[256];
    long len = BIO_get_mem_data(from, &data);
    enum tls_progress progress = tls_peer_feed(s, bytes_of(data, (size_t)len), why, sizeof why);
    struct buf answer = {0};

    (void)BIO_reset(from);
    tls_output(s, progress == TLS_ESTABLISHED ? BYTES_LIT("welcome") : (struct bytes){0}, &answer);
    BIO_write(SSL_get_rbio(ssl), answer.data, (int)answer.len);
    buf_deinit(&answer);
    return progress;
}

/* Connects. Returns "in" after a full handshake, "in again" after resumption, or "out" if rejected. */
static const char *come(struct client *c, struct tls_context *t)
{
    struct tls_session *s = tls_peer_accept(t);
    enum tls_progress progress = TLS_GOES_ON;
    SSL *ssl = SSL_new(c->ctx);
    char text[16];
    const char *result = "out";
    int len;

    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_app_data(ssl, c);
    if (c->ticket != NULL)
        SSL_set_session(ssl, c->ticket);
    SSL_set_connect_state(ssl);
    for (int i = 0; i < 10 && progress == TLS_GOES_ON; i++) {
        SSL_do_handshake(ssl);
        progress = pass(ssl, s);
    }
    len = SSL_read(ssl, text, sizeof text); /* a rejected client may have received a ticket first */
    if (progress == TLS_ESTABLISHED && len == 7) {
        cr_expect(bytes_eq(tls_common_name(s), BYTES_LIT("alice")));
        result = SSL_session_reused(ssl) ? "in again" : "in";
    }
    tls_session_free(s);
    SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN); /* else OpenSSL invalidates the ticket */
    SSL_free(ssl);
    return result;
}

/* --- scenarios ---------------------------------------------------------------------------------------------------- */

Test(tls_tickets, who_comes_again_is_known_by_his_name)
{
    struct tls_context *t;
    struct client c;

    test_files_make(&made);
    t = open_server();
    c = new_client(0);
    cr_expect_str_eq(come(&c, t), "in");
    cr_expect_str_eq(come(&c, t), "in again");
    cr_expect_str_eq(come(&c, t), "in again", "by the ticket of the second time");
    cr_expect_eq(c.given, 3);
    free_client(&c);
    tls_context_free(t);
    test_files_remove(&made);
}

Test(tls_tickets, none_are_given_before_TLS_13)
{
    struct tls_context *t;
    struct client c;

    test_files_make(&made);
    t = open_server();
    c = new_client(TLS1_2_VERSION);
    cr_expect_str_eq(come(&c, t), "in");
    cr_expect_str_eq(come(&c, t), "in");
    free_client(&c);
    tls_context_free(t);
    test_files_remove(&made);
}

Test(tls_tickets, none_outlives_the_trust_it_stands_for)
{
    struct test_ca other = test_ca_new("another CA");
    struct tls_context *t;
    struct client c;

    test_files_make(&made);
    t = open_server();
    c = new_client(0);
    cr_expect_str_eq(come(&c, t), "in");
    until_next_file_time();
    test_crl_write(&made.ca, 20, made.crl_pem);
    cr_expect_str_eq(come(&c, t), "out", "revoked");
    cr_expect_str_eq(come(&c, t), "out", "whatever ticket he was given then");
    until_next_file_time();
    test_crl_write(&made.ca, 99, made.crl_pem);
    cr_expect_str_eq(come(&c, t), "in", "and back, but not by a ticket");
    cr_expect_str_eq(come(&c, t), "in again");
    until_next_file_time();
    test_ca_write(&other, made.ca_pem);
    cr_expect_str_eq(come(&c, t), "out", "his CA is gone");
    free_client(&c);
    tls_context_free(t);
    test_ca_free(&other);
    test_files_remove(&made);
}

Test(tls_tickets, a_revoked_CA_on_the_way_gives_none_that_is_good)
{
    struct test_ca middle;
    struct tls_context *t;
    struct client c;

    test_files_make(&made);
    middle = test_ca_below(&made.ca, "middle", 21);
    test_cert_write(&middle, "alice", 22, made.client_pem, made.client_key);
    test_ca_append(&middle, made.client_pem);
    t = open_server();
    c = new_client(0);
    cr_expect_str_eq(come(&c, t), "in");
    until_next_file_time();
    test_crl_write(&made.ca, 21, made.crl_pem);
    for (int i = 0; i < 3; i++) /* the ticket itself does not include that CA */
        cr_expect_str_eq(come(&c, t), "out");
    free_client(&c);
    tls_context_free(t);
    test_ca_free(&middle);
    test_files_remove(&made);
}

static void renew_server(EVP_PKEY *key)
{
    FILE *f = fopen(made.cert_pem, "r");
    X509 *x = PEM_read_X509(f, NULL, NULL, NULL);

    fclose(f);
    X509_set_pubkey(x, key);
    X509_sign(x, made.ca.key, EVP_sha256());
    until_next_file_time();
    f = fopen(made.cert_pem, "w");
    PEM_write_X509(f, x);
    fclose(f);
    f = fopen(made.key_pem, "w");
    PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL);
    fclose(f);
    X509_free(x);
    EVP_PKEY_free(key);
}

static int kind_shown(const struct tls_context *t)
{
    return EVP_PKEY_get_base_id(X509_get0_pubkey(SSL_CTX_get0_certificate(t->loaded->ssl)));
}

Test(tls_tickets, outlive_the_certificate_of_the_server)
{
    struct tls_context *t;
    const X509 *before;
    struct client c;

    test_files_make(&made);
    t = open_server();
    c = new_client(0);
    cr_expect_str_eq(come(&c, t), "in");
    before = SSL_CTX_get0_certificate(t->loaded->ssl);
    renew_server(EVP_EC_gen("P-256"));
    cr_expect_str_eq(come(&c, t), "in again");
    cr_expect_neq(SSL_CTX_get0_certificate(t->loaded->ssl), before, "a new one is shown");
    renew_server(EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
    cr_expect_str_eq(come(&c, t), "in", "with a key of another kind it begins anew");
    cr_expect_eq(kind_shown(t), EVP_PKEY_ED25519);
    free_client(&c);
    tls_context_free(t);
    test_files_remove(&made);
}

/* --- the cache of verified certificates --------------------------------------------------------------------------- */

/* Always with a full handshake. */
static const char *come_anew(struct client *c, struct tls_context *t)
{
    SSL_SESSION_free(c->ticket);
    c->ticket = NULL;
    return come(c, t);
}

Test(tls_tickets, a_known_certificate_is_forgotten_with_the_trust_in_it)
{
    struct test_ca other = test_ca_new("another CA");
    struct tls_context *t;
    struct client c;

    test_files_make(&made);
    t = open_server();
    c = new_client(0);
    cr_expect_str_eq(come_anew(&c, t), "in");
    cr_expect_str_eq(come_anew(&c, t), "in");
    until_next_file_time();
    test_crl_write(&made.ca, 20, made.crl_pem);
    cr_expect_str_eq(come_anew(&c, t), "out", "revoked");
    until_next_file_time();
    test_crl_write(&made.ca, 99, made.crl_pem);
    cr_expect_str_eq(come_anew(&c, t), "in");
    until_next_file_time();
    test_ca_write(&other, made.ca_pem);
    cr_expect_str_eq(come_anew(&c, t), "out", "its CA is gone");
    free_client(&c);
    tls_context_free(t);
    test_ca_free(&other);
    test_files_remove(&made);
}

Test(tls_tickets, a_certificate_is_known_with_what_was_sent_beside_it)
{
    struct test_ca middle;
    struct tls_context *t;
    struct client with, without;

    test_files_make(&made);
    middle = test_ca_below(&made.ca, "middle", 21);
    test_cert_write(&middle, "alice", 22, made.client_pem, made.client_key);
    without = new_client(0);
    test_ca_append(&middle, made.client_pem);
    with = new_client(0);
    t = open_server();
    cr_expect_str_eq(come_anew(&with, t), "in");
    cr_expect_str_eq(come_anew(&without, t), "out", "nothing leads to the root");
    cr_expect_str_eq(come_anew(&with, t), "in");
    free_client(&with);
    free_client(&without);
    tls_context_free(t);
    test_ca_free(&middle);
    test_files_remove(&made);
}

Test(tls_tickets, a_known_certificate_ends_in_its_last_second)
{
    struct tls_known *k = calloc(1, sizeof *k);
    const struct trust_period good = {100, 200};
    struct trust_period found = {0};
    uint8_t id[TLS_ID_BYTES] = {7}, other[TLS_ID_BYTES] = {7, 1};

    pthread_mutex_init(&k->lock, NULL);
    cr_expect_not(tls_known_find(k, (uint8_t[TLS_ID_BYTES]){0}, 0, &found), "nobody is known at first");
    tls_known_add(k, id, &good);
    cr_expect_not(tls_known_find(k, id, 99, &found));
    cr_expect(tls_known_find(k, id, 100, &found) && found.until == 200);
    cr_expect(tls_known_find(k, id, 199, &found));
    cr_expect_not(tls_known_find(k, id, 200, &found));
    cr_expect_not(tls_known_find(k, other, 150, &found));
    tls_known_add(k, other, &good);
    cr_expect(tls_known_find(k, other, 150, &found));
    cr_expect_not(tls_known_find(k, id, 150, &found), "the newest stays");
    pthread_mutex_destroy(&k->lock);
    free(k);
}

Test(tls_tickets, end_with_the_certificate)
{
    const char *first = "out";
    struct tls_context *t;
    struct client c = {0};
    time_t end = 0;

    test_files_make(&made);
    t = open_server();
    for (int seconds = 2; strcmp(first, "in") != 0 && seconds < UNTIL_MS / 1000;
         seconds *= 2) { /* a slow machine needs more */
        free_client(&c);
        end = time(NULL) + seconds;
        test_cert_write_until(&made.ca, "alice", 20, end, made.client_pem, made.client_key);
        c = new_client(0);
        first = come(&c, t);
    }
    cr_expect_str_eq(first, "in");
    UNTIL(time(NULL) > end);
    cr_expect_str_eq(come(&c, t), "out");
    free_client(&c);
    tls_context_free(t);
    test_files_remove(&made);
}
