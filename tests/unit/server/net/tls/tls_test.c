/* A TLS listener (docs/etcd/http-and-ops.md 3.1): ALPN, client certificates, revocation, files that
 * change. The client is client/. */
#include <criterion/criterion.h>

#include <openssl/ssl.h>
#include <stdio.h>
#include <unistd.h>

#include "client/grpc/client_private.h"
#include "server/net/tls/tls.h"
#include "tests/lib/c/test_certs.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/net_fixture.h"

TestSuite(tls, .fini = leak_check, .timeout = 60);

#define UNARY "/test.Echo/Unary"

static struct test_files made;

static struct net_fixture *start(struct tls_options *o)
{
    o->cert_file = made.cert_pem;
    o->key_file = made.key_pem;
    return net_fixture_start(&(struct net_fixture_options){.scheme = "unixs", .tls = o});
}

/* Asks the server `request`; the answer's text, or "!" and why there is none. */
static const char *ask(struct net_fixture *f, const char *cert, const char *key, const char *request)
{
    static char answer[512];
    struct client_loop *loop = client_loop_new();
    struct client_options o = {.url = net_fixture_url(f), .ca_file = made.ca_pem, .cert_file = cert, .key_file = key};
    struct client *c;
    struct buf reply = {0}, text = {0};
    char report[256];
    uint32_t code;

    if (client_connect(loop, &o, report, sizeof report, &c) != OK) {
        snprintf(answer, sizeof answer, "!%s", report);
        client_loop_free(loop);
        return answer;
    }
    code = client_unary(c, UNARY, bytes_str(request), 30000, &reply, &text);
    if (code == GRPC_OK)
        snprintf(answer, sizeof answer, "%.*s", (int)reply.len, reply.data);
    else
        snprintf(answer, sizeof answer, "!%u %.*s", code, (int)text.len, text.data);
    buf_deinit(&reply);
    buf_deinit(&text);
    client_loop_free(loop);
    return answer;
}

Test(tls, gRPC_over_TLS_with_the_certificate_checked)
{
    struct tls_options o = {0};
    struct net_fixture *f;

    test_files_make(&made);
    f = start(&o);
    cr_expect_str_eq(ask(f, NULL, NULL, "hello"), "hello");
    cr_expect_str_eq(ask(f, NULL, NULL, "cn"), "");
    cr_expect_str_eq(ask(f, made.client_pem, made.client_key, "cn"), "", "a certificate nobody asked for is not sent");
    net_fixture_stop(f);
    test_files_remove(&made);
}

Test(tls, a_client_certificate_is_asked_for_verified_and_named)
{
    struct tls_options o = {.trusted_ca_file = made.ca_pem, .client_cert_auth = true};
    struct net_fixture *f;
    struct test_ca other = test_ca_new("another CA");

    test_files_make(&made);
    f = start(&o);
    cr_expect_str_eq(ask(f, made.client_pem, made.client_key, "cn"), "alice");
    cr_expect_eq(ask(f, NULL, NULL, "hello")[0], '!');
    cr_expect(strstr(net_fixture_log(f), "rejected connection on client endpoint") != NULL, "%s", net_fixture_log(f));
    cr_expect(strstr(net_fixture_log(f), "tls: client didn't provide a certificate") != NULL, "%s", net_fixture_log(f));
    test_cert_write(&other, "mallory", 21, made.client_pem, made.client_key);
    cr_expect_eq(ask(f, made.client_pem, made.client_key, "hello")[0], '!');
    cr_expect(strstr(net_fixture_log(f), "failed to verify certificate") != NULL, "%s", net_fixture_log(f));
    net_fixture_stop(f);
    test_ca_free(&other);
    test_files_remove(&made);
}

Test(tls, a_revoked_certificate_is_refused_from_the_moment_the_list_changes)
{
    struct tls_options o = {.trusted_ca_file = made.ca_pem, .crl_file = made.crl_pem, .client_cert_auth = true};
    struct net_fixture *f;

    test_files_make(&made);
    test_crl_write(&made.ca, 99, made.crl_pem);
    f = start(&o);
    cr_expect_str_eq(ask(f, made.client_pem, made.client_key, "hello"), "hello");
    until_next_file_time();
    test_crl_write(&made.ca, 20, made.crl_pem);
    cr_expect_eq(ask(f, made.client_pem, made.client_key, "hello")[0], '!');
    cr_expect(strstr(net_fixture_log(f), "revoked") != NULL);
    net_fixture_stop(f);
    test_files_remove(&made);
}

Test(tls, only_allowed_host_names_get_in)
{
    static const char *const good[] = {"nobody", "localhost"}, *const bad[] = {"elsewhere"};
    struct tls_options o = {.trusted_ca_file = made.ca_pem,
                            .client_cert_auth = true,
                            .allowed_hostnames = good,
                            .allowed_hostname_count = 2};
    struct net_fixture *f;

    test_files_make(&made);
    f = start(&o);
    cr_expect_str_eq(ask(f, made.client_pem, made.client_key, "hello"), "hello");
    net_fixture_stop(f);
    o.allowed_hostnames = bad;
    o.allowed_hostname_count = 1;
    f = start(&o);
    cr_expect_eq(ask(f, made.client_pem, made.client_key, "hello")[0], '!');
    net_fixture_stop(f);
    test_files_remove(&made);
}

Test(tls, changed_files_are_picked_up_and_broken_ones_are_not)
{
    struct tls_options o = {0};
    struct net_fixture *f;
    struct test_ca next = test_ca_new("next CA");
    FILE *broken;

    test_files_make(&made);
    f = start(&o);
    cr_expect_str_eq(ask(f, NULL, NULL, "hello"), "hello");
    until_next_file_time();
    broken = fopen(made.cert_pem, "w");
    fputs("not a certificate", broken);
    fclose(broken);
    cr_expect_str_eq(ask(f, NULL, NULL, "hello"), "hello", "the old certificate goes on");
    cr_expect(strstr(net_fixture_log(f), "keeping the previous ones") != NULL);
    until_next_file_time();
    test_cert_write(&next, "server", 11, made.cert_pem, made.key_pem);
    cr_expect_eq(ask(f, NULL, NULL, "hello")[0], '!', "the client does not know the next CA");
    test_ca_write(&next, made.ca_pem);
    cr_expect_str_eq(ask(f, NULL, NULL, "hello"), "hello");
    net_fixture_stop(f);
    test_ca_free(&next);
    test_files_remove(&made);
}

/* One more connection of that loop: "again NAME" by a ticket, "new NAME", or "out". `expected`: the server's name. */
static const char *connect_as(struct client_loop *loop, struct net_fixture *f, const char *expected)
{
    static char answer[64];
    struct client_options o = {.url = net_fixture_url(f),
                               .ca_file = made.ca_pem,
                               .cert_file = made.client_pem,
                               .key_file = made.client_key,
                               .server_name = expected};
    struct client *c;
    struct buf name = {0};
    char report[256];

    if (client_connect(loop, &o, report, sizeof report, &c) != OK)
        return "out";
    cr_expect_eq(client_unary(c, UNARY, BYTES_LIT("cn"), 30000, &name, NULL), GRPC_OK);
    snprintf(answer, sizeof answer, "%s %.*s", SSL_session_reused(c->ssl) ? "again" : "new", (int)name.len, name.data);
    client_close(c);
    buf_deinit(&name);
    return answer;
}

Test(tls, a_second_connection_shows_the_ticket_of_the_first)
{
    char servers_ca[96];
    struct tls_options o = {.trusted_ca_file = servers_ca, .client_cert_auth = true};
    struct client_loop *loop = client_loop_new();
    struct test_ca other = test_ca_new("another CA");
    struct net_fixture *f;

    test_files_make(&made);
    snprintf(servers_ca, sizeof servers_ca, "%s/servers-ca", made.dir);
    test_ca_write(&made.ca, servers_ca);
    f = start(&o);
    cr_expect_str_eq(connect_as(loop, f, "localhost"), "new alice");
    cr_expect_str_eq(connect_as(loop, f, "localhost"), "again alice");
    cr_expect_str_eq(connect_as(loop, f, "127.0.0.1"), "new alice", "the certificate was judged for another name");
    cr_expect_str_eq(connect_as(loop, f, "elsewhere"), "out");
    cr_expect_str_eq(connect_as(loop, f, "elsewhere."), "out", "OpenSSL 4 takes this for no host name");
    cr_expect_str_eq(connect_as(loop, f, "::1"), "out", "nor this");
    until_next_file_time();
    test_cert_write(&made.ca, "bob", 21, made.client_pem, made.client_key);
    cr_expect_str_eq(connect_as(loop, f, "localhost"), "new bob", "he has a new certificate");
    cr_expect_str_eq(connect_as(loop, f, "localhost"), "again bob");
    until_next_file_time();
    test_ca_write(&other, made.ca_pem);
    cr_expect_str_eq(connect_as(loop, f, "localhost"), "out", "the client does not trust that CA any more");
    client_loop_free(loop);
    net_fixture_stop(f);
    unlink(servers_ca);
    test_ca_free(&other);
    test_files_remove(&made);
}

Test(tls, large_messages_leave_no_memory_behind)
{
    struct tls_wire w = {0};
    BIO *bio = tls_wire_open(&w);
    static char large[100000], back[sizeof large];

    memset(large, 'x', sizeof large);
    cr_expect_eq(BIO_write(bio, large, sizeof large), sizeof large);
    cr_expect_eq(w.out.len, sizeof large);
    tls_wire_sent(&w);
    cr_expect_eq(w.out.cap, 0);
    cr_expect_eq(BIO_read(bio, back, 5), -1);
    cr_expect(BIO_should_retry(bio));
    tls_wire_receive(&w, bytes_of(large, 10));
    tls_wire_receive(&w, bytes_of(large, sizeof large - 10));
    cr_expect_eq(BIO_read(bio, back, 5), 5);
    cr_expect_eq(BIO_read(bio, back + 5, sizeof back), sizeof back - 5);
    cr_expect_arr_eq(back, large, sizeof large);
    cr_expect_eq(w.in.cap, 0);
    BIO_free(bio);
    tls_wire_deinit(&w);
}

/* --- by hand: versions and ALPN ---------------------------------------------------------------------------------- */

struct raw {
    SSL_CTX *ctx;
    SSL *ssl;
    int fd;
};

/* Shakes hands; true on success. */
static bool raw_open(struct raw *r, struct net_fixture *f, const char *alpn, int max_version)
{
    unsigned char list[64];
    size_t n = 0;

    r->fd = net_fixture_dial(f);
    r->ctx = SSL_CTX_new(TLS_client_method());
    if (max_version != 0)
        SSL_CTX_set_max_proto_version(r->ctx, max_version);
    r->ssl = SSL_new(r->ctx);
    if (alpn != NULL) {
        list[n++] = (unsigned char)strlen(alpn);
        memcpy(list + n, alpn, strlen(alpn));
        SSL_set_alpn_protos(r->ssl, list, (unsigned)(n + strlen(alpn)));
    }
    SSL_set_fd(r->ssl, r->fd);
    return SSL_connect(r->ssl) == 1;
}

static void raw_close(struct raw *r)
{
    SSL_free(r->ssl);
    SSL_CTX_free(r->ctx);
    close(r->fd);
}

Test(tls, alpn_and_versions)
{
    struct tls_options o = {0};
    struct net_fixture *f;
    struct raw r;
    const unsigned char *chosen;
    unsigned len;
    char answer[4096] = "";

    test_files_make(&made);
    f = start(&o);
    cr_expect(raw_open(&r, f, "h2", 0));
    SSL_get0_alpn_selected(r.ssl, &chosen, &len);
    cr_expect_eq(len, 2);
    raw_close(&r);
    for (int i = 0; i < 2; i++) { /* http/1.1, or no ALPN at all: HTTP/1.1 without ALPN */
        cr_expect(raw_open(&r, f, i == 0 ? "http/1.1" : NULL, 0));
        SSL_get0_alpn_selected(r.ssl, &chosen, &len);
        cr_expect_eq(len, 0);
        SSL_write(r.ssl, "GET /x HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", 47);
        for (int n, at = 0; (n = SSL_read(r.ssl, answer + at, (int)sizeof answer - 1 - at)) > 0; at += n)
            answer[at + n] = '\0';
        cr_expect(strstr(answer, "404 page not found") != NULL, "%s", answer);
        raw_close(&r);
    }
    cr_expect(!raw_open(&r, f, "spdy/3", 0));
    raw_close(&r);
    cr_expect(!raw_open(&r, f, "h2", TLS1_1_VERSION));
    raw_close(&r);
    cr_expect(raw_open(&r, f, "h2", TLS1_2_VERSION));
    raw_close(&r);
    net_fixture_stop(f);

    o.min_version = "TLS1.3";
    f = start(&o);
    cr_expect(!raw_open(&r, f, "h2", TLS1_2_VERSION));
    raw_close(&r);
    net_fixture_stop(f);
    test_files_remove(&made);
}

Test(tls, cleartext_on_a_TLS_port_is_closed_without_an_answer)
{
    struct tls_options o = {0};
    struct net_fixture *f;
    struct peer p;

    test_files_make(&made);
    f = start(&o);
    p = (struct peer){.fd = net_fixture_dial(f)};
    peer_send(&p, BYTES_LIT("GET / HTTP/1.1\r\n\r\n"));
    cr_expect_str_eq(peer_await(&p, "CLOSED"), "CLOSED\n");
    peer_close(&p);
    net_fixture_stop(f);
    test_files_remove(&made);
}

Test(tls, a_silent_client_is_cut_off_after_ten_seconds_and_a_slow_handshake_is_not)
{
    struct tls_options o = {0};
    struct net_fixture *f;
    struct peer p, slow;

    test_files_make(&made);
    f = start(&o);
    slow = (struct peer){.fd = net_fixture_dial(f)};
    peer_send(&slow, BYTES_LIT("\x16\x03\x01"));
    p = (struct peer){.fd = net_fixture_dial(f)};
    peer_read(&p, "CLOSED", 8000);
    cr_expect(!p.closed);
    peer_await(&p, "CLOSED");
    cr_expect(p.closed);
    peer_read(&slow, "CLOSED", 100);
    cr_expect(!slow.closed);
    peer_close(&p);
    peer_close(&slow);
    net_fixture_stop(f);
    test_files_remove(&made);
}

static size_t make_client_hello(uint8_t *out, int size)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = SSL_new(context);
    int len;

    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_connect(ssl);
    len = BIO_read(SSL_get_wbio(ssl), out, size);
    cr_assert(len > 0 && len < size);
    SSL_free(ssl);
    SSL_CTX_free(context);
    return (size_t)len;
}

Test(tls, a_burst_of_handshakes_leaves_the_loop_its_turns)
{
    enum { CLIENTS = 200, STEPS_PER_TURN = 4 };
    struct tls_options o = {0};
    struct net_fixture *f;
    uint8_t hello[4096], byte;
    const size_t len = make_client_hello(hello, sizeof hello);
    int fds[CLIENTS], turns;

    test_files_make(&made);
    f = start(&o);
    for (int i = 0; i < CLIENTS; i++)
        fds[i] = net_fixture_dial(f);
    net_fixture_let_loop_turn(f);
    turns = net_fixture_counters(f).turns;
    for (int i = 0; i < CLIENTS; i++)
        cr_assert_eq(write(fds[i], hello, len), (ssize_t)len);
    for (int i = 0; i < CLIENTS; i++)
        cr_assert(read(fds[i], &byte, 1) == 1 && byte == 0x16, "client %d has no ServerHello", i);
    cr_expect_geq(net_fixture_counters(f).turns - turns, CLIENTS / STEPS_PER_TURN - 1);
    for (int i = 0; i < CLIENTS; i++)
        close(fds[i]);
    net_fixture_stop(f);
    test_files_remove(&made);
}

Test(tls, plain_http_over_h2_shares_the_port)
{
    struct tls_options o = {0};
    struct net_fixture *f;
    struct client_loop *loop = client_loop_new();
    struct client *c;
    struct buf text = {0};
    char report[256];

    test_files_make(&made);
    f = start(&o);
    cr_assert_eq(client_connect(loop, &(struct client_options){.url = net_fixture_url(f), .ca_file = made.ca_pem},
                                report, sizeof report, &c),
                 OK);
    cr_expect_eq(client_unary(c, "/no.Such/Thing", (struct bytes){0}, 30000, NULL, &text), 12);
    cr_expect(bytes_eq(buf_bytes(&text), BYTES_LIT("unknown service no.Such")));
    buf_deinit(&text);
    client_loop_free(loop);
    net_fixture_stop(f);
    test_files_remove(&made);
}

Test(tls, http_over_h2_has_the_manners_of_http)
{
    static const struct header waits[] = {{"content-type", "text/plain"}, {"expect", "100-Continue"}, {NULL, NULL}};
    static const struct header asks[] = {{":method", "OPTIONS"}, {"content-type", NULL}, {NULL, NULL}};
    struct tls_options o = {0};
    struct net_fixture *f;
    struct peer p = {0};

    test_files_make(&made);
    f = start(&o);
    peer_open_tls(&p, net_fixture_dial(f));
    peer_request(&p, 1, "/show%20me", waits, false);
    cr_expect(strstr(peer_await(&p, ":status=100"), ":status=100") != NULL, "who waits is told to go on");
    peer_frame(&p, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1, BYTES_LIT("x"));
    cr_expect(strstr(peer_await(&p, ":status=200"), ":status=200") != NULL);
    peer_forget(&p);
    peer_request(&p, 3, "*", asks, true);
    cr_expect(strstr(peer_await(&p, ":status=200"), ":status=200") != NULL, "the server itself is asked");
    peer_close(&p);
    net_fixture_stop(f);
    test_files_remove(&made);
}

Test(tls, what_cannot_be_used_is_refused_at_the_start_with_words)
{
    static const char *const suites[] = {"TLS_NO_SUCH_SUITE"}, *const good[] = {
                                                                   "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"};
    struct {
        const char *name, *want;
        struct tls_options o;
    } cases[] = {
        {"no certificate", "/nowhere", {.cert_file = "/nowhere", .key_file = made.key_pem}},
        {"key of another", "key", {.cert_file = made.cert_pem, .key_file = made.client_key}},
        {"no CA", "/nowhere", {.cert_file = made.cert_pem, .key_file = made.key_pem, .trusted_ca_file = "/nowhere"}},
        {"no CRL", "/nowhere", {.cert_file = made.cert_pem, .key_file = made.key_pem, .crl_file = "/nowhere"}},
        {"cipher",
         "TLS_NO_SUCH_SUITE",
         {.cert_file = made.cert_pem, .key_file = made.key_pem, .cipher_suites = suites, .cipher_suite_count = 1}},
        {"versions",
         "TLS1.2",
         {.cert_file = made.cert_pem, .key_file = made.key_pem, .min_version = "TLS1.3", .max_version = "TLS1.2"}},
        {"fine",
         NULL,
         {.cert_file = made.cert_pem, .key_file = made.key_pem, .cipher_suites = good, .cipher_suite_count = 1}},
    };

    test_files_make(&made);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char report[512] = "";
        struct tls_context *t = NULL;
        err_t err = tls_context_new(&cases[i].o, NULL, report, sizeof report, &t);
        cr_expect_eq(err, cases[i].want == NULL ? OK : ERR_CONFIG, "%s", cases[i].name);
        if (cases[i].want != NULL)
            cr_expect(strstr(report, cases[i].want) != NULL, "%s: %s", cases[i].name, report);
        tls_context_free(t);
    }
    test_files_remove(&made);
}
