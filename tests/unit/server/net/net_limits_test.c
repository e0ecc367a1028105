/* What one client may do to a server: stream limits, PING policing, floods, slow readers,
 * shutdown. */
#include <criterion/criterion.h>

#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/net_fixture.h"

TestSuite(net_limits, .fini = leak_check, .timeout = 120);

#define UNARY "/test.Echo/Unary"
#define BIDI  "/test.Echo/Bidi"

static void ping(struct peer *p)
{
    peer_frame(p, NGHTTP2_PING, 0, 0, BYTES_LIT("12345678"));
}

/* Returns when the server has read it, so that it cannot find two of them at once. */
static void ping_and_wait(struct peer *p)
{
    peer_forget(p);
    ping(p);
    peer_await(p, "PING ack");
}

/* The server reads them at once. */
static void ping_at_once(struct peer *p, int count)
{
    struct buf out = {0};

    for (int i = 0; i < count; i++)
        peer_encode_frame(&out, NGHTTP2_PING, 0, 0, BYTES_LIT("12345678"));
    peer_send(p, buf_bytes(&out));
    buf_deinit(&out);
}

/* The server is well when another connection gets its answer. */
static void expect_well(struct net_fixture *f)
{
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, UNARY, NULL, false);
    peer_message(&p, 1, BYTES_LIT("a"), true);
    cr_expect(strstr(peer_await(&p, "grpc-status"), "grpc-status=0") != NULL);
    peer_close(&p);
}

Test(net_limits, the_stream_limit_is_announced_and_excess_streams_are_refused)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.streams_max = 2});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    p.show_all = true;
    cr_expect(strstr(peer_await(&p, "SETTING 3=2"), "SETTING 3=2\n") != NULL);
    peer_frame(&p, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, (struct bytes){0});
    peer_request(&p, 1, BIDI, NULL, false);
    peer_request(&p, 3, BIDI, NULL, false);
    peer_request(&p, 5, BIDI, NULL, false);
    cr_expect(strstr(peer_await(&p, "RST 5 7"), "RST 5 7\n") != NULL);
    peer_forget(&p);
    peer_message(&p, 1, BYTES_LIT("still"), true);
    cr_expect(strstr(peer_await(&p, "grpc-status"), "DATA 1 5+5 still") != NULL);
    peer_request(&p, 7, BIDI, NULL, false); /* there is room again */
    peer_message(&p, 7, BYTES_LIT("x"), true);
    cr_expect(strstr(peer_await(&p, "HEADERS 7 grpc-status=0"), "HEADERS 7 grpc-status=0") != NULL);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, the_fourth_ping_without_a_stream_ends_the_connection)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    for (int i = 0; i < 3; i++)
        ping(&p);
    peer_read(&p, "GOAWAY", 100);
    cr_expect(!p.closed);
    ping(&p);
    cr_expect_str_eq(peer_await(&p, "CLOSED"), "GOAWAY 0 11 too_many_pings\nCLOSED\n");
    peer_close(&p);
    expect_well(f);
    net_fixture_stop(f);
}

Test(net_limits, pings_beside_answers_are_forgiven_and_slow_ones_allowed)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.keepalive_min_ms = 20});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, BIDI, NULL, false);
    for (int i = 0; i < 10; i++) { /* as fast as you like, because data flows */
        peer_forget(&p);
        peer_message(&p, 1, BYTES_LIT("x"), false);
        peer_await(&p, "DATA");
        ping(&p);
    }
    p.show_all = true;
    for (int i = 0; i < 8; i++) { /* slower than the minimum */
        let_pass_ms(30);
        ping_and_wait(&p);
        cr_expect(strstr((char *)p.text.data, "GOAWAY") == NULL);
    }
    ping_at_once(&p, 6);
    cr_expect(strstr(peer_await(&p, "CLOSED"), "GOAWAY 1 11 too_many_pings") != NULL);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, a_silent_client_is_pinged_and_then_dropped)
{
    struct net_fixture *f =
        net_fixture_start(&(struct net_fixture_options){.keepalive_interval_ms = 60, .keepalive_timeout_ms = 1500});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    p.show_all = true; /* shows the PING and does not answer it */
    cr_expect(strstr(peer_await(&p, "PING\n"), "PING\n") != NULL);
    cr_expect(strstr(peer_await(&p, "CLOSED"), "CLOSED") != NULL);
    peer_close(&p);

    peer_open(&p, net_fixture_dial(f)); /* this one answers and stays */
    peer_read(&p, "CLOSED", 2000);
    cr_expect(!p.closed);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, a_loop_that_stood_still_does_not_take_that_for_the_clients_silence)
{
    struct net_fixture *const f =
        net_fixture_start(&(struct net_fixture_options){.keepalive_interval_ms = 60, .keepalive_timeout_ms = 3000});
    struct peer pinged, other;

    peer_open(&pinged, net_fixture_dial(f));
    pinged.show_all = true;
    peer_await(&pinged, "PING\n");
    peer_open(&other, net_fixture_dial(f));
    peer_request(&other, 1, UNARY, NULL, false);
    peer_message(&other, 1, BYTES_LIT("nap03100"), true);
    cr_assert(net_fixture_wait(f, offsetof(struct net_counters, messages), 1));
    ping(&pinged);
    cr_expect(strstr(peer_await(&pinged, "PING ack"), "PING ack") != NULL);
    peer_close(&other);
    peer_close(&pinged);
    net_fixture_stop(f);
}

Test(net_limits, shutdown_says_goaway_twice_and_lets_calls_finish)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, BIDI, NULL, false);
    peer_message(&p, 1, BYTES_LIT("x"), false);
    peer_await(&p, "DATA");
    peer_forget(&p);
    net_fixture_close(f, 30000);
    cr_expect_str_eq(peer_await(&p, "GOAWAY 1 0"), "GOAWAY 2147483647 0 graceful_stop\nGOAWAY 1 0 \n");
    peer_forget(&p);
    peer_message(&p, 1, BYTES_LIT("y"), true);
    cr_expect_str_eq(peer_await(&p, "CLOSED"), "DATA 1 5+1 y\nHEADERS 1 grpc-status=0 grpc-message= end\nCLOSED\n");
    cr_expect(net_fixture_is_closed(f));
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, shutdown_ends_what_outlasts_the_grace)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, BIDI, NULL, false);
    cr_expect(net_fixture_wait(f, offsetof(struct net_counters, started), 1));
    net_fixture_close(f, 100);
    cr_expect(strstr(peer_await(&p, "CLOSED"), "CLOSED") != NULL);
    cr_expect(net_fixture_wait(f, offsetof(struct net_counters, closed), 1));
    cr_expect(net_fixture_is_closed(f));
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, an_idle_server_is_closed_at_once)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;

    peer_open(&p, net_fixture_dial(f)); /* idle, answers PINGs */
    peer_read(&p, "nothing", 30);
    net_fixture_close(f, 7000);
    peer_await(&p, "CLOSED");
    cr_expect(net_fixture_is_closed(f));
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, rapid_resets_end_the_connection_and_no_other)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;
    struct buf out = {0};
    uint8_t cancel[4] = {0, 0, 0, 8};
    struct net_counters n;

    peer_open(&p, net_fixture_dial(f));
    for (int32_t i = 0; i < 30000; i++) {
        peer_encode_request(&p, &out, 1 + 2 * i, BIDI, NULL, false);
        peer_encode_frame(&out, NGHTTP2_RST_STREAM, 0, 1 + 2 * i, bytes_of(cancel, 4));
    }
    peer_send(&p, buf_bytes(&out));
    cr_expect(strstr(peer_await(&p, "CLOSED"), " 11 ") != NULL, "%s", (char *)p.text.data);
    cr_expect(p.closed);
    n = net_fixture_counters(f);
    cr_expect_eq(n.started, n.closed); /* calls close before their connection */
    expect_well(f);
    buf_deinit(&out);
    peer_close(&p);
    net_fixture_stop(f);
}

static const struct {
    const char *name;
    uint8_t type, flags;
    int32_t stream;
    struct bytes payload;
    int count;
} floods[] = {
    {"SETTINGS", NGHTTP2_SETTINGS, 0, 0, {(const uint8_t *)"\0\4\0\1\0\0", 6}, 2000},
    {"PRIORITY", NGHTTP2_PRIORITY, 0, 3, {(const uint8_t *)"\0\0\0\1\7", 5}, 20000},
    {"empty DATA", NGHTTP2_DATA, 0, 1, {(const uint8_t *)"", 0}, 20000},
    {"CONTINUATION", NGHTTP2_CONTINUATION, 0, 3, {(const uint8_t *)"", 0}, 100},
};

Test(net_limits, floods_of_frames_that_do_no_work_end_the_connection)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});

    for (size_t i = 0; i < ARRAY_LEN(floods); i++) {
        struct peer p;
        struct buf out = {0};

        peer_open(&p, net_fixture_dial(f));
        peer_request(&p, 1, BIDI, NULL, false);
        if (floods[i].type == NGHTTP2_CONTINUATION) /* HEADERS that do not end */
            peer_frame(&p, NGHTTP2_HEADERS, 0, 3, (struct bytes){0});
        for (int n = 0; n < floods[i].count; n++)
            peer_encode_frame(&out, floods[i].type, floods[i].flags, floods[i].stream, floods[i].payload);
        peer_send(&p, buf_bytes(&out));
        peer_await(&p, "CLOSED");
        cr_expect(p.closed, "%s", floods[i].name);
        buf_deinit(&out);
        peer_close(&p);
        expect_well(f);
    }
    net_fixture_stop(f);
}

Test(net_limits, data_for_a_stream_that_was_reset_ends_no_connection)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;
    struct buf out = {0};

    peer_open(&p, net_fixture_dial(f));
    peer_encode_request(&p, &out, 1, BIDI, NULL, false);
    peer_encode_frame(&out, NGHTTP2_RST_STREAM, 0, 1, BYTES_LIT("\0\0\0\10"));
    for (int n = 0; n < 20000; n++)
        peer_encode_frame(&out, NGHTTP2_DATA, 0, 1, BYTES_LIT("x"));
    peer_send(&p, buf_bytes(&out));
    peer_request(&p, 3, UNARY, NULL, false);
    peer_message(&p, 3, BYTES_LIT("a"), true);
    cr_expect(strstr(peer_await(&p, "grpc-status"), "grpc-status=0") != NULL);
    buf_deinit(&out);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, headers_within_the_limit_may_take_many_frames)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    peer_frame(&p, NGHTTP2_HEADERS, 0, 1, (struct bytes){0});
    for (int n = 1; n <= 60; n++) /* each has the field x: y */
        peer_frame(&p, NGHTTP2_CONTINUATION, n == 60 ? NGHTTP2_FLAG_END_HEADERS : 0, 1, BYTES_LIT("\0\1x\1y"));
    peer_request(&p, 3, UNARY, NULL, false);
    peer_message(&p, 3, BYTES_LIT("a"), true);
    cr_expect(strstr(peer_await(&p, "grpc-status=0"), "grpc-status=0") != NULL);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, unknown_frame_types_are_skipped)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    for (int type = 0x0a; type <= 0xff; type++)
        peer_frame(&p, (uint8_t)type, 0xff, 0, BYTES_LIT("whatever"));
    peer_request(&p, 1, UNARY, NULL, false);
    peer_message(&p, 1, BYTES_LIT("a"), true);
    cr_expect(strstr(peer_await(&p, "grpc-status"), "grpc-status=0") != NULL);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, a_header_list_above_the_limit_ends_the_connection)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;
    struct buf block = {0};
    uint8_t big[4000];

    /* One large entry in the dynamic table, then referenced one byte each: 4 KB of headers per byte
     * on the wire. */
    memset(big, 'a', sizeof big);
    /* literal, indexed, name "x", value of 127+32+15*128+... bytes */
    buf_append(&block, "\x40\x01x\x7f\xa1\x1e", 6);
    block.len -= 3;
    buf_append_byte(&block, 0x7f);
    for (size_t left = sizeof big - 127;; left >>= 7) {
        buf_append_byte(&block, (uint8_t)(left >= 128 ? (left & 127) | 128 : left));
        if (left < 128)
            break;
    }
    buf_append(&block, big, sizeof big);
    for (int i = 0; i < 400; i++)
        buf_append_byte(&block, 0x80 | 62);
    peer_open(&p, net_fixture_dial(f));
    peer_frame(&p, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 1, buf_bytes(&block));
    peer_await(&p, "CLOSED");
    cr_expect(p.closed);
    expect_well(f);
    buf_deinit(&block);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(net_limits, a_slow_reader_costs_only_itself)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;
    uint8_t window[4];

    peer_open(&p, net_fixture_dial(f)); /* opens its windows wide and never reads */
    be32_encode(window, 1 << 30);
    peer_frame(&p, NGHTTP2_WINDOW_UPDATE, 0, 0, bytes_of(window, 4));
    peer_frame(&p, NGHTTP2_SETTINGS, 0, 0, BYTES_LIT("\0\4\x3f\xff\xff\xff"));
    for (int32_t i = 0; i < 8; i++) {
        peer_request(&p, 1 + 2 * i, UNARY, NULL, false);
        peer_message(&p, 1 + 2 * i, BYTES_LIT("big01024"), true);
    }
    for (int i = 0; i < 20; i++)
        expect_well(f);
    peer_close(&p);
    /* Requests behind the unread answers may not have been read; those that began are closed. */
    cr_expect(net_fixture_wait(f, offsetof(struct net_counters, closed), net_fixture_counters(f).messages));
    cr_expect_gt(net_fixture_counters(f).closed, 20);
    net_fixture_stop(f);
}

Test(net_limits, a_handler_that_does_not_wait_cannot_exceed_the_response_share)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.memory.response_bytes = 64 << 20});
    struct peer p;

    /* its stream windows stay at 64 KB: the answers pile up in the server */
    peer_open(&p, net_fixture_dial(f));
    for (int32_t i = 0; i < 12; i++) {
        peer_request(&p, 1 + 2 * i, UNARY, NULL, false);
        peer_message(&p, 1 + 2 * i, BYTES_LIT("big08192"), true);
    }
    cr_expect(strstr(peer_await(&p, "too many unread answers"), "grpc-status=8") != NULL);
    peer_close(&p);
    expect_well(f);
    net_fixture_stop(f);
}

Test(net_limits, messages_begun_and_not_finished_are_bounded)
{
    struct memory_account clients = {.limit = 64 << 20};
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.memory.clients = &clients});
    struct peer p;
    uint8_t chunk[16384] = {0};

    /* 99 KB announced, 98 KB sent, 400 times: more than a connection may hold */
    be32_encode(chunk + 1, 99000);
    peer_open(&p, net_fixture_dial(f));
    for (int32_t i = 0; i < 400; i++) {
        peer_request(&p, 1 + 2 * i, UNARY, NULL, false);
        for (int n = 0; n < 6; n++) {
            peer_frame(&p, NGHTTP2_DATA, 0, 1 + 2 * i, bytes_of(n == 0 ? chunk : chunk + 5, sizeof chunk - 5));
        }
        peer_read(&p, "incomplete", 1); /* a client that does not read is not read either */
    }
    cr_expect(strstr(peer_await(&p, "grpc-status"), "grpc-status=8") != NULL);
    peer_close(&p);
    expect_well(f);
    net_fixture_stop(f);
}

static const struct {
    const char *name;
    struct bytes bytes;
    bool closes;
} first_bytes[] = {
    {"garbage with a line end", {(const uint8_t *)"hello world\r\n", sizeof("hello world\r\n") - 1}, true},
    {"garbage without one waits", {(const uint8_t *)"hello world", sizeof("hello world") - 1}, false},
    {"a TLS hello waits", {(const uint8_t *)"\x16\x03\x01\x02\x00\x01", sizeof("\x16\x03\x01\x02\x00\x01") - 1}, false},
    {"a broken preface",
     {(const uint8_t *)"PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n", sizeof("PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n") - 1},
     true},
    {"HTTP/0.9", {(const uint8_t *)"GET /\r\n", sizeof("GET /\r\n") - 1}, true},
    {"HTTP/2.0 on a request line",
     {(const uint8_t *)"GET / HTTP/2.0\r\n\r\n", sizeof("GET / HTTP/2.0\r\n\r\n") - 1},
     true},
    {"a preface in need of the rest",
     {(const uint8_t *)"PRI * HTTP/2.0\r\n\r\nSM", sizeof("PRI * HTTP/2.0\r\n\r\nSM") - 1},
     false},
};

Test(net_limits, the_first_bytes_decide)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    uint8_t long_line[5000];

    for (size_t i = 0; i < ARRAY_LEN(first_bytes); i++) {
        struct peer p = {.fd = net_fixture_dial(f)};
        const char *got;
        peer_send(&p, first_bytes[i].bytes);
        got = first_bytes[i].closes ? peer_await(&p, "CLOSED") : peer_read(&p, "CLOSED", 50);
        cr_expect_str_eq(got, first_bytes[i].closes ? "CLOSED\n" : "", "%s: %s", first_bytes[i].name, got);
        peer_close(&p);
    }
    memset(long_line, 'a', sizeof long_line);
    {
        struct peer p = {.fd = net_fixture_dial(f)};
        peer_send(&p, bytes_of(long_line, sizeof long_line));
        cr_expect_str_eq(peer_await(&p, "CLOSED"), "CLOSED\n", "4 KiB without a line end");
        peer_close(&p);
    }
    expect_well(f);
    net_fixture_stop(f);
}
