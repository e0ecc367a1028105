/* Streams are independent: what a client that takes a large answer slowly can do meanwhile, and how
 * much it may ask for. */
#include <criterion/criterion.h>

#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/lib/c/test_certs.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/net_fixture.h"

TestSuite(h2_flow, .fini = leak_check, .timeout = 120);

#define UNARY             "/test.Echo/Unary"
#define PARTS             "/test.Echo/Parts"
#define WAIT(f, field, n) net_fixture_wait(f, offsetof(struct net_counters, field), n)

enum {
    LARGE_BYTES = 8 * 1024 * 1024,
    /* what may lie in front of an urgent frame: buffers, here and in the kernel */
    IN_BETWEEN_BYTES = 2 * 1024 * 1024,
};

static const uint8_t cancel[4] = {0, 0, 0, NGHTTP2_CANCEL};

/* Without the limits of HTTP/2's windows: only the socket holds the server back. */
static void open_windows(struct peer *p)
{
    uint8_t window[4];

    be32_encode(window, 1 << 30);
    peer_frame(p, NGHTTP2_WINDOW_UPDATE, 0, 0, bytes_of(window, 4));
    peer_frame(p, NGHTTP2_SETTINGS, 0, 0, BYTES_LIT("\0\4\x3f\xff\xff\xff"));
}

static void call(struct peer *p, int32_t stream, const char *path, struct bytes message)
{
    peer_request(p, stream, path, NULL, false);
    peer_message(p, stream, message, true);
}

/* Bytes of a stream's answer in the transcript, before the first place that says `until`. */
static size_t received(const struct peer *p, int stream, const char *until)
{
    const char *text = (const char *)p->text.data, *end = strstr(text, until);
    char line[32];
    size_t sum = 0;

    snprintf(line, sizeof line, "DATA %d ", stream);
    for (const char *at = text; (at = strstr(at, line)) != NULL && (end == NULL || at < end); at++)
        sum += (size_t)atoi(at + strlen(line));
    return sum;
}

static const struct {
    const char *name, *path;
    struct bytes message;
    bool tls;
} large_answers[] = {
    {"an answer that is held", UNARY, {(const uint8_t *)"big08192", 8}, false},
    {"an answer in parts", PARTS, {(const uint8_t *)"", 0}, false},
    {"an answer that is held, over TLS", UNARY, {(const uint8_t *)"big08192", 8}, true},
    {"an answer in parts, over TLS", PARTS, {(const uint8_t *)"", 0}, true},
};

static char cert_file[64], key_file[64];

static struct net_fixture *start(bool tls, struct net_fixture_options o)
{
    static struct tls_options files = {.cert_file = cert_file, .key_file = key_file};
    struct test_ca ca;

    if (!tls)
        return net_fixture_start(&o);
    snprintf(cert_file, sizeof cert_file, "/tmp/orlop-flow-%d.crt", (int)getpid());
    snprintf(key_file, sizeof key_file, "/tmp/orlop-flow-%d.key", (int)getpid());
    ca = test_ca_new("CA");
    test_cert_write(&ca, "server", 1, cert_file, key_file);
    test_ca_free(&ca);
    o.scheme = "unixs";
    o.tls = &files;
    return net_fixture_start(&o);
}

static void stop(struct net_fixture *f)
{
    net_fixture_stop(f);
    unlink(cert_file);
    unlink(key_file);
}

/* Asks for a large answer and does not read it: the server's output stands still. */
static void ask_and_wait(struct net_fixture *f, struct peer *p, size_t i)
{
    if (large_answers[i].tls)
        peer_open_tls(p, net_fixture_dial(f));
    else
        peer_open(p, net_fixture_dial(f));
    open_windows(p);
    call(p, 1, large_answers[i].path, large_answers[i].message);
    cr_assert(WAIT(f, messages, 1));
    net_fixture_let_loop_turn(f);
}

/* Clients take CANCEL for their deadline, and INTERNAL_ERROR for a fault of the server. */
Test(h2_flow, a_deadline_in_the_midst_of_an_answer_cancels_it)
{
    for (int relayed = 0; relayed < 2; relayed++) {
        struct net_fixture *f = start(true, (struct net_fixture_options){.relayed = relayed});
        struct peer p;
        const char *seen;

        peer_open_tls(&p, net_fixture_dial(f));
        peer_request(&p, 1, PARTS, (struct header[]){{"grpc-timeout", "300m"}, {0}}, false);
        peer_message(&p, 1, BYTES_LIT("x"), true);
        seen = peer_await(&p, "RST 1"); /* on a busy machine the answer may not have begun */
        cr_expect(strstr(seen, "RST 1 8") != NULL || strstr(seen, "grpc-status=4") != NULL, "%s", seen);
        peer_close(&p);
        stop(f);
    }
}

Test(h2_flow, small_calls_and_pings_are_answered_in_the_midst_of_a_large_answer)
{
    for (size_t i = 0; i < ARRAY_LEN(large_answers); i++) {
        struct net_fixture *f = start(large_answers[i].tls, (struct net_fixture_options){0});
        int before;
        struct peer p;

        ask_and_wait(f, &p, i);
        before = net_fixture_counters(f).messages;
        call(&p, 3, UNARY, BYTES_LIT("small"));
        peer_frame(&p, NGHTTP2_PING, 0, 0, BYTES_LIT("12345678"));
        cr_expect(WAIT(f, messages, before + 1), "%s: the call is read at once", large_answers[i].name);
        p.show_all = true;
        peer_await(&p, "HEADERS 1 grpc-status");
        cr_expect(strstr((char *)p.text.data, "DATA 3 5+5 small") != NULL);
        cr_expect_lt(received(&p, 1, "DATA 3 "), IN_BETWEEN_BYTES, "%s", large_answers[i].name);
        cr_expect_lt(received(&p, 1, "PING ack"), IN_BETWEEN_BYTES, "%s", large_answers[i].name);
        cr_expect_geq(received(&p, 1, "HEADERS 1 grpc-status"), LARGE_BYTES, "%s", large_answers[i].name);
        peer_close(&p);
        stop(f);
    }
}

Test(h2_flow, a_cancelled_answer_stops)
{
    for (size_t i = 0; i < ARRAY_LEN(large_answers); i++) {
        struct net_fixture *f = start(large_answers[i].tls, (struct net_fixture_options){0});
        struct peer p;

        ask_and_wait(f, &p, i);
        peer_frame(&p, NGHTTP2_RST_STREAM, 0, 1, bytes_of(cancel, sizeof cancel));
        cr_expect(WAIT(f, closed, 1), "%s: it is over before anything is read", large_answers[i].name);
        call(&p, 3, UNARY, BYTES_LIT("next"));
        peer_await(&p, "HEADERS 3 grpc-status");
        cr_expect_lt(received(&p, 1, "HEADERS 3 grpc-status"), IN_BETWEEN_BYTES, "%s", large_answers[i].name);
        peer_close(&p);
        stop(f);
    }
}

Test(h2_flow, large_answers_share_the_line)
{
    for (int tls = 0; tls < 2; tls++) {
        struct net_fixture *f = start(tls, (struct net_fixture_options){0});
        size_t first, second;
        struct peer p;

        ask_and_wait(f, &p, tls ? 2 : 0);
        call(&p, 3, UNARY, large_answers[0].message);
        call(&p, 5, PARTS, (struct bytes){0});
        cr_expect(WAIT(f, messages, 3));
        peer_await(&p, "grpc-status"); /* of the first one to end */
        first = received(&p, 3, "grpc-status");
        second = received(&p, 5, "grpc-status");
        cr_expect_gt(first, LARGE_BYTES / 2, "%zu", first);
        cr_expect_gt(second, LARGE_BYTES / 2, "%zu", second);
        peer_close(&p);
        stop(f);
    }
}

/* Sends calls until the server reads no more of them. Returns how many it might have read. */
static int ask_without_reading(struct peer *p, const char *message)
{
    enum { AT_ONCE = 50, CALLS = 200000 };
    struct timeval patience = {.tv_usec = 300000};
    int calls = 0;

    setsockopt(p->fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    for (ssize_t n = 1; n > 0 && calls < CALLS; calls += AT_ONCE) {
        struct buf out = {0};
        uint8_t prefix[5] = {0, 0, 0, 0, (uint8_t)strlen(message)};
        struct buf body = {0};
        buf_append(&body, prefix, sizeof prefix);
        buf_append_str(&body, message);
        for (int i = 0; i < AT_ONCE; i++) {
            peer_encode_request(p, &out, 1 + 2 * (calls + i), UNARY, NULL, false);
            peer_encode_frame(&out, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1 + 2 * (calls + i), buf_bytes(&body));
        }
        n = send(p->fd, out.data, out.len, MSG_NOSIGNAL);
        buf_deinit(&out);
        buf_deinit(&body);
    }
    return calls;
}

static const struct {
    const char *name, *message;
    /* begun: what the budget holds, what the socket's buffer took, and one more read */
    int calls_max;
} endless[] = {
    {"large answers", "read", 80},
    {"small answers", "small", 20000},
};

Test(h2_flow, a_client_that_asks_and_never_reads_is_not_read_for_ever)
{
    for (size_t i = 0; i < ARRAY_LEN(endless); i++) {
        struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
        struct peer p;
        int sent;

        peer_open(&p, net_fixture_dial(f));
        open_windows(&p);
        sent = ask_without_reading(&p, endless[i].message);
        cr_expect_lt(sent, 200000, "%s", endless[i].name);
        cr_expect_lt(net_fixture_counters(f).messages, endless[i].calls_max, "%s: %d calls", endless[i].name,
                     (int)net_fixture_counters(f).messages);
        peer_close(&p);
        stop(f);
    }
}

Test(h2_flow, a_slow_reader_that_answers_pings_keeps_its_connection)
{
    for (size_t i = 1; i <= 2; i++) { /* in parts; held, over TLS */
        struct net_fixture *f = start(large_answers[i].tls, (struct net_fixture_options){.keepalive_interval_ms = 50,
                                                                                         .keepalive_timeout_ms = 1000});
        struct peer p;

        ask_and_wait(f, &p, i);
        p.pause_us = 8000; /* it takes longer than the timeout */
        cr_expect(strstr(peer_read(&p, "grpc-status=0", 60000), "grpc-status=0") != NULL, "%s", large_answers[i].name);
        peer_close(&p);
        stop(f);
    }
}

Test(h2_flow, a_reader_that_has_died_loses_its_connection)
{
    struct net_fixture *f =
        net_fixture_start(&(struct net_fixture_options){.keepalive_interval_ms = 50, .keepalive_timeout_ms = 50});
    struct peer p;

    ask_and_wait(f, &p, 0);
    cr_expect(WAIT(f, closed, 1));
    peer_close(&p);
    net_fixture_stop(f);
}

/* Until it has read the server's SETTINGS, a client assumes a stream window of 65,535 bytes. */
Test(h2_flow, a_request_that_began_before_the_settings_gets_the_window_to_finish)
{
    enum { WINDOW_BYTES = 16384, PREFIX_BYTES = 5 };
    static const uint32_t sizes[] = {17000, 25000, 40000, 49000, 60000, 70000, 90000};
    static uint8_t first_frame[WINDOW_BYTES];

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.memory.request_bytes = 1 << 20});
        struct peer p;

        peer_open(&p, net_fixture_dial(f));
        p.show_all = true;
        be32_encode(first_frame + 1, sizes[i]);
        peer_request(&p, 1, UNARY, NULL, false);
        peer_frame(&p, NGHTTP2_DATA, 0, 1, bytes_of(first_frame, sizeof first_frame));
        cr_assert(strstr(peer_await(&p, "SETTING 4="), "SETTING 4=16384\n") != NULL);
        peer_frame(&p, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, (struct bytes){0});
        for (int round = 0; round < 2; round++) { /* the first PING may overtake a WINDOW_UPDATE */
            peer_forget(&p);
            peer_frame(&p, NGHTTP2_PING, 0, 0, BYTES_LIT("12345678"));
            peer_await(&p, "PING ack");
        }
        cr_expect_geq(WINDOW_BYTES + p.granted_bytes, PREFIX_BYTES + sizes[i], "%u bytes: %zu granted", sizes[i],
                      p.granted_bytes);
        peer_close(&p);
        net_fixture_stop(f);
    }
}

/* A client sends every stream above the GOAWAY's ID again, on another connection. */
Test(h2_flow, a_call_that_a_goaway_leaves_out_is_not_carried_out)
{
    for (int shutdown = 0; shutdown < 2; shutdown++) {
        struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
        struct buf out = {0};
        struct peer p;

        peer_open(&p, net_fixture_dial(f));
        p.show_all = true;
        peer_await(&p, "SETTING");
        if (shutdown) {
            net_fixture_close(f, 30000);
            peer_await(&p, "PING");
            peer_encode_frame(&out, NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, BYTES_LIT("\1\6\1\10\0\3\3\11"));
        }
        for (int i = 0; i < 4 && !shutdown; i++)
            peer_encode_frame(&out, NGHTTP2_PING, 0, 0, BYTES_LIT("12345678"));
        peer_encode_request(&p, &out, 1, UNARY, NULL, false);
        peer_encode_frame(&out, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1, BYTES_LIT("\0\0\0\0\1x"));
        peer_send(&p, buf_bytes(&out));
        cr_expect(strstr(peer_await(&p, "CLOSED"), "GOAWAY 0 ") != NULL, "%s", p.text.data);
        cr_expect_eq(net_fixture_counters(f).messages, 0, "%s", shutdown ? "shutdown" : "too many pings");
        buf_deinit(&out);
        peer_close(&p);
        net_fixture_stop(f);
    }
}

/* The loop's cached time is older than a request that it reads late. */
Test(h2_flow, a_deadline_counts_from_when_the_call_was_read)
{
    enum { NAP_MS = 100, TIMEOUT_MS = 200 };
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct buf out = {0};
    struct peer p;
    uint64_t sent_ns;

    peer_open(&p, net_fixture_dial(f));
    peer_encode_request(&p, &out, 1, UNARY, NULL, false);
    peer_encode_frame(&out, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1, BYTES_LIT("\0\0\0\0\10nap00100"));
    peer_encode_request(&p, &out, 3, UNARY, (struct header[]){{"grpc-timeout", "200m"}, {0}}, false);
    sent_ns = runtime_fresh_ns();
    peer_send(&p, buf_bytes(&out));
    cr_expect(strstr(peer_await(&p, "RST 3"), "RST 3 8") != NULL);
    cr_expect_geq((runtime_fresh_ns() - sent_ns) / 1000000, NAP_MS + TIMEOUT_MS);
    buf_deinit(&out);
    peer_close(&p);
    net_fixture_stop(f);
}
