/* One RPC over raw HTTP/2: framing, error forms, gzip, deadlines, limits (docs/etcd/http-and-ops.md
 * 3, docs/etcd/errors.md 3). */
#include <criterion/criterion.h>

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "server/net/codec/gzip.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/net_fixture.h"

TestSuite(grpc_call, .fini = leak_check, .timeout = 60);

#define UNARY   "/test.Echo/Unary"
#define STREAM  "/test.Echo/Stream"
#define BIDI    "/test.Echo/Bidi"
#define OK_HEAD "HEADERS 1 :status=200 content-type=application/grpc\n"
#define OK_TAIL "HEADERS 1 grpc-status=0 grpc-message= end\n"
#define REFUSED(status, code, text)                                                                                    \
    "HEADERS 1 :status=" status " content-type=application/grpc grpc-status=" code " grpc-message=" text " end\n"

/* A body given as text in which \1 .. are bytes; NUL needs a length. */
#define BODY(s) {(const uint8_t *)(s), sizeof(s) - 1}

static const struct {
    const char *name, *path;
    struct header extra[3];
    struct bytes body;
    bool end;
    const char *want;
} calls[] = {
    {"unary", UNARY, {{0}}, BODY("\0\0\0\0\3abc"), true, OK_HEAD "DATA 1 5+3 abc\n" OK_TAIL},
    {"unary before its end: the answer, then no more is wanted",
     UNARY,
     {{0}},
     BODY("\0\0\0\0\3abc"),
     false,
     OK_HEAD "DATA 1 5+3 abc\n" OK_TAIL "RST 1 0\n"},
    {"empty message", UNARY, {{0}}, BODY("\0\0\0\0\0"), true, OK_HEAD "DATA 1 5+0 \n" OK_TAIL},
    {"an error is trailers only, percent-encoded",
     UNARY,
     {{0}},
     BODY("\0\0\0\0\4fail"),
     true,
     REFUSED("200", "5", "no %C3%A4 100%25%0A")},
    {"second message of a unary call is ignored",
     UNARY,
     {{0}},
     BODY("\0\0\0\0\1a\0\0\0\0\1b"),
     true,
     OK_HEAD "DATA 1 5+1 a\n" OK_TAIL},
    {"server stream",
     STREAM,
     {{0}},
     BODY("\0\0\0\0\1a"),
     true,
     OK_HEAD "DATA 1 \1" /* two messages in one frame, spelled below */},
    {"server stream without a request",
     STREAM,
     {{0}},
     BODY(""),
     true,
     REFUSED("200", "13", "cardinality violation: received no request message from non-client-streaming RPC")},
    {"server stream with two requests",
     STREAM,
     {{0}},
     BODY("\0\0\0\0\1a\0\0\0\0\1b"),
     true,
     REFUSED("200", "13", "cardinality violation: received multiple request messages for non-client-streaming RPC")},
    {"bidi", BIDI, {{0}}, BODY("\0\0\0\0\1a"), true, OK_HEAD "DATA 1 5+1 a\n" OK_TAIL},
    {"unary, nothing", UNARY, {{0}}, BODY(""), true, REFUSED("200", "2", "EOF")},
    {"unary, cut in the prefix", UNARY, {{0}}, BODY("\0\0"), true, REFUSED("200", "2", "EOF")},
    {"unary, cut in the message", UNARY, {{0}}, BODY("\0\0\0\0\3ab"), true, REFUSED("200", "2", "unexpected EOF")},
    {"bidi, cut in the message", BIDI, {{0}}, BODY("\0\0\0\0\3ab"), true, REFUSED("200", "13", "unexpected EOF")},
    {"bidi, a message and a half",
     BIDI,
     {{0}},
     BODY("\0\0\0\0\1a\0\0\0\0\3ab"),
     true,
     OK_HEAD "DATA 1 5+1 a\nHEADERS 1 grpc-status=13 grpc-message=unexpected EOF end\n"},
    {"too large, seen at the prefix",
     UNARY,
     {{0}},
     BODY("\0\0\1\x86\xa1"),
     false,
     REFUSED("200", "8", "grpc: received message larger than max (100001 vs. 100000)") "RST 1 0\n"},
    {"largest length",
     UNARY,
     {{0}},
     BODY("\0\xff\xff\xff\xff"),
     true,
     REFUSED("200", "8", "grpc: received message larger than max (4294967295 vs. 100000)")},
    {"flag 2",
     UNARY,
     {{0}},
     BODY("\2\0\0\0\1a"),
     true,
     REFUSED("200", "13", "grpc: received unexpected payload format 2")},
    {"flag 1 without an encoding",
     UNARY,
     {{0}},
     BODY("\1\0\0\0\1a"),
     true,
     REFUSED("200", "13", "grpc: compressed flag set with identity or empty encoding")},
    {"unknown encoding",
     UNARY,
     {{"grpc-encoding", "br"}},
     BODY("\0\0\0\0\1a"),
     true,
     REFUSED("200", "12", "grpc: Decompressor is not installed for grpc-encoding \"br\"")},
    {"identity", UNARY, {{"grpc-encoding", "identity"}}, BODY("\0\0\0\0\1a"), true, OK_HEAD "DATA 1 5+1 a\n" OK_TAIL},
    {"not gzip",
     UNARY,
     {{"grpc-encoding", "gzip"}},
     BODY("\1\0\0\0\x0cHello world!"),
     true,
     REFUSED("200", "13", "grpc: failed to decompress the message: gzip: invalid header")},
    {"unknown service",
     "/no.Such/Thing",
     {{0}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("200", "12", "unknown service no.Such")},
    {"unknown method",
     "/test.Echo/Nope",
     {{0}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("200", "12", "unknown method Nope for service test.Echo")},
    {"no second slash",
     "/foo",
     {{0}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("200", "12", "malformed method name: \"/foo\"")},
    {"no first slash",
     "test.Echo/Unary",
     {{0}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("200", "12", "malformed method name: \"test.Echo/Unary\"")},
    {"three slashes", "/a/b/c", {{0}}, BODY("\0\0\0\0\0"), true, REFUSED("200", "12", "unknown service a/b")},
    {"method by percent coding",
     "/test.Echo/Un%61ry",
     {{0}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("200", "12", "unknown method Un%2561ry for service test.Echo")},
    {"GET",
     UNARY,
     {{":method", "GET"}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("405", "13", "Received a HEADERS frame with :method \"GET\" which should be POST")},
    {"no content-type",
     UNARY,
     {{"content-type", NULL}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("415", "3", "invalid gRPC request content-type \"\"")},
    {"json",
     UNARY,
     {{"content-type", "application/json"}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("415", "3", "invalid gRPC request content-type \"application/json\"")},
    {"subtype comes back behind a plus",
     UNARY,
     {{"content-type", "application/grpc;x"}},
     BODY("\0\0\0\0\1a"),
     true,
     "HEADERS 1 :status=200 content-type=application/grpc+x\nDATA 1 5+1 a\n" OK_TAIL},
    {"timeout, unit",
     UNARY,
     {{"grpc-timeout", "5x"}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("400", "13", "malformed grpc-timeout: transport: timeout unit is not recognized: \"5x\"")},
    {"timeout, short",
     UNARY,
     {{"grpc-timeout", "S"}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("400", "13", "malformed grpc-timeout: transport: timeout string is too short: \"S\"")},
    {"timeout, long",
     UNARY,
     {{"grpc-timeout", "123456789S"}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("400", "13", "malformed grpc-timeout: transport: timeout string is too long: \"123456789S\"")},
    {"timeout, sign",
     UNARY,
     {{"grpc-timeout", "-1S"}},
     BODY("\0\0\0\0\0"),
     true,
     REFUSED("400", "13", "malformed grpc-timeout: strconv.ParseUint: parsing \"-1\": invalid syntax")},
    {"timeout, over already",
     UNARY,
     {{"grpc-timeout", "0S"}},
     BODY("\0\0\0\0\1a"),
     true,
     REFUSED("200", "4", "context deadline exceeded")},
    {"timeout, longest",
     UNARY,
     {{"grpc-timeout", "99999999H"}},
     BODY("\0\0\0\0\1a"),
     true,
     OK_HEAD "DATA 1 5+1 a\n" OK_TAIL},
    {"timeout passes while a handler waits",
     UNARY,
     {{"grpc-timeout", "50m"}},
     BODY("\0\0\0\0\4hold"),
     true,
     "RST 1 8\n"},
    {"timeout passes without a message", BIDI, {{"grpc-timeout", "50m"}}, BODY(""), false, "RST 1 8\n"},
    {"binary metadata", UNARY, {{"x-bin", "YWE="}}, BODY("\0\0\0\0\1a"), true, OK_HEAD "DATA 1 5+1 a\n" OK_TAIL},
    {"bad binary metadata",
     UNARY,
     {{"x-bin", "Y!E="}},
     BODY("\0\0\0\0\1a"),
     true,
     REFUSED("400", "13",
             "malformed binary metadata \"Y!E=\" in header \"x-bin\": illegal base64 data at input byte 1")},
    {"connection header", UNARY, {{"connection", "close"}}, BODY("\0\0\0\0\1a"), true, "RST 1 1\n"},
    {"upper case", UNARY, {{"Foo", "x"}}, BODY("\0\0\0\0\1a"), true, "RST 1 1\n"},
    {"control character", UNARY, {{"foo", "a\1b"}}, BODY("\0\0\0\0\1a"), true, "RST 1 1\n"},
    {"pseudo header twice",
     UNARY,
     {{"foo", "x"}, {":path", UNARY}},
     BODY("\0\0\0\0\1a"),
     true,
     OK_HEAD "DATA 1 5+1 a\n" OK_TAIL},
    {"unknown pseudo header", UNARY, {{":foo", "x"}}, BODY("\0\0\0\0\1a"), true, "RST 1 1\n"},
    {"token", UNARY, {{"token", "abc.def"}}, BODY("\0\0\0\0\5token"), true, OK_HEAD "DATA 1 5+7 abc.def\n" OK_TAIL},
    {"token longer than what a call keeps inline",
     UNARY,
     {{"token", "0123456789012345678901234567890123456789012345678901234567890123456789"}},
     BODY("\0\0\0\0\5token"),
     true,
     OK_HEAD "DATA 1 5+70 0123456789012345678901234567890123456789012345678901234567890123456789\n" OK_TAIL},
};

static const char *want_of(size_t i)
{
    /* Two messages of one answer share a frame; the transcript shows the bytes after the first
     * NUL-free run. */
    return strcmp(calls[i].name, "server stream") == 0 ? OK_HEAD "DATA 1 " : calls[i].want;
}

static const char *last_line(const char *want)
{
    const char *p = want + strlen(want) - 1;

    while (p > want && p[-1] != '\n')
        p--;
    return p;
}

static void encode_call(struct peer *p, size_t i, struct buf *out)
{
    peer_encode_request(p, out, 1, calls[i].path, calls[i].extra, false);
    peer_encode_frame(out, NGHTTP2_DATA, calls[i].end ? NGHTTP2_FLAG_END_STREAM : 0, 1, calls[i].body);
}

/* Whether a reset follows the response to a request that has ended depends on nghttp2's version, so no row expects one. */
static void try_every_form(bool relayed)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.relayed = relayed});

    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        struct peer p;
        struct buf out = {0};
        const char *got, *want = want_of(i);

        peer_open(&p, net_fixture_dial(f));
        encode_call(&p, i, &out);
        peer_send(&p, buf_bytes(&out));
        got = peer_await(&p, last_line(want));
        cr_expect(strncmp(got, want, strlen(want)) == 0, "%s:\n got %s\nwant %s", calls[i].name, got, want);
        buf_deinit(&out);
        peer_close(&p);
    }
    net_fixture_stop(f);
}

Test(grpc_call, every_form_of_request_gets_the_answer_of_the_reference)
{
    try_every_form(false);
    try_every_form(true);
}

static void try_cuts(bool relayed)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.relayed = relayed});

    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        const char *want = want_of(i);
        if (strstr(want, "RST") != NULL)
            continue; /* whether a reset follows depends on what the server has seen by then */
        for (size_t chunk = 1; chunk <= 7; chunk += 3) {
            struct peer p;
            struct buf out = {0};
            const char *got;

            peer_open(&p, net_fixture_dial(f));
            encode_call(&p, i, &out);
            peer_send_slowly(&p, buf_bytes(&out), chunk);
            got = peer_await(&p, last_line(want));
            cr_expect(strncmp(got, want, strlen(want)) == 0, "%s by %zu:\n got %s\nwant %s", calls[i].name, chunk, got,
                      want);
            buf_deinit(&out);
            peer_close(&p);
        }
    }
    net_fixture_stop(f);
}

Test(grpc_call, the_answer_does_not_depend_on_how_the_bytes_are_cut)
{
    try_cuts(false);
    try_cuts(true);
}

Test(grpc_call, gzip_comes_back_as_gzip)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct buf packed = {0}, body = {0};
    uint8_t prefix[5] = {1};
    struct peer p;
    const char *got;

    gzip_encode(BYTES_LIT("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"), &packed);
    be32_encode(prefix + 1, (uint32_t)packed.len);
    buf_append(&body, prefix, sizeof prefix);
    buf_append_bytes(&body, buf_bytes(&packed));
    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, UNARY, (struct header[]){{"grpc-encoding", "gzip"}, {0}}, false);
    peer_frame(&p, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1, buf_bytes(&body));
    got = peer_await(&p, "grpc-status");
    cr_expect(
        strncmp(got, "HEADERS 1 :status=200 content-type=application/grpc grpc-encoding=gzip\nDATA 1 gzip+", 82) == 0,
        "%s", got);
    buf_deinit(&packed);
    buf_deinit(&body);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(grpc_call, a_gzip_bomb_stops_at_the_limit)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct buf zeros = {0}, packed = {0}, body = {0};
    uint8_t prefix[5] = {1};
    struct peer p;

    memset(buf_reserve(&zeros, 20000000), 0, 20000000);
    buf_advance(&zeros, 20000000);
    gzip_encode(buf_bytes(&zeros), &packed);
    cr_assert_lt(packed.len, 100000);
    be32_encode(prefix + 1, (uint32_t)packed.len);
    buf_append(&body, prefix, sizeof prefix);
    buf_append_bytes(&body, buf_bytes(&packed));
    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, UNARY, (struct header[]){{"grpc-encoding", "gzip"}, {0}}, false);
    for (size_t at = 0; at < body.len; at += 16384)
        peer_frame(&p, NGHTTP2_DATA, at + 16384 >= body.len ? NGHTTP2_FLAG_END_STREAM : 0, 1,
                   bytes_of(body.data + at, body.len - at < 16384 ? body.len - at : 16384));
    cr_expect(strstr(peer_await(&p, "grpc-status"), "received message after decompression larger than max 100000") !=
              NULL);
    buf_deinit(&zeros);
    buf_deinit(&packed);
    buf_deinit(&body);
    peer_close(&p);
    net_fixture_stop(f);
}

static uint64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

Test(grpc_call, end_stream_on_the_headers_is_answered_at_the_deadline_only)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    uint64_t since_ms = now_ms();
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, UNARY, (struct header[]){{"grpc-timeout", "150m"}, {0}}, true);
    cr_expect_str_eq(peer_await(&p, "grpc-status"), REFUSED("200", "4", "context deadline exceeded"));
    cr_expect_geq(now_ms() - since_ms, 140); /* the server's clock may be a little behind */
    peer_close(&p);
    net_fixture_stop(f);
}

/* SETTINGS with one entry: what the client takes of headers. */
static void limit_headers(struct peer *p, uint32_t bytes)
{
    uint8_t entry[6] = {0, NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE};

    be32_encode(entry + 2, bytes);
    peer_frame(p, NGHTTP2_SETTINGS, 0, 0, bytes_of(entry, sizeof entry));
}

static const struct {
    const char *name, *message;
    uint32_t limit;        /* 0: the client has none */
    size_t least, letters; /* of the text */
} long_texts[] = {
    {"a text that fits", "sad00001", 0, 1000, 1000},
    {"one that is too long for everybody", "sad00030", 0, 9000, 10922},
    {"one that is too long for this client", "sad00002", 8192, 1200, 1365},
    {"a client that takes next to nothing", "sad00001", 10, 0, 0},
};

Test(grpc_call, a_status_is_sent_however_long_its_text_is)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});

    for (size_t i = 0; i < ARRAY_LEN(long_texts); i++) {
        const char *got, *at;
        struct peer p;
        size_t letters = 0;

        peer_open(&p, net_fixture_dial(f));
        if (long_texts[i].limit > 0)
            limit_headers(&p, long_texts[i].limit);
        peer_request(&p, 1, UNARY, NULL, false);
        peer_message(&p, 1, bytes_str(long_texts[i].message), true);
        got = peer_await(&p, " end\n");
        at = strstr(got, "grpc-status=5 grpc-message=");
        cr_assert(at != NULL, "%s: %.100s", long_texts[i].name, got);
        for (at += strlen("grpc-status=5 grpc-message="); strncmp(at, "%C3%A4", 6) == 0; at += 6)
            letters++;
        cr_expect_str_eq(at, " end\n", "%s: no letter is cut", long_texts[i].name);
        cr_expect(letters >= long_texts[i].least && letters <= long_texts[i].letters, "%s: %zu", long_texts[i].name,
                  letters);
        peer_close(&p);
    }
    net_fixture_stop(f);
}

Test(grpc_call, a_subtype_of_any_length_gets_an_answer)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    char type[3000] = "application/grpc+";
    struct header extra[] = {{"content-type", type}, {NULL, NULL}};
    struct peer p;

    memset(type + strlen(type), 'x', sizeof type - strlen(type) - 1);
    peer_open(&p, net_fixture_dial(f));
    limit_headers(&p, 1024);
    peer_request(&p, 1, UNARY, extra, false);
    peer_message(&p, 1, BYTES_LIT("a"), true);
    cr_expect_str_eq(peer_await(&p, " end\n"), "HEADERS 1 :status=200 content-type=application/grpc\nDATA 1 5+1 a\n"
                                               "HEADERS 1 grpc-status=0 grpc-message= end\n");
    peer_close(&p);
    net_fixture_stop(f);
}

static void end_calls(bool relayed)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.relayed = relayed});
    struct peer p;
    uint8_t cancel[4] = {0, 0, 0, 8};

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, UNARY, NULL, false);
    peer_message(&p, 1, BYTES_LIT("a"), true); /* answered */
    peer_request(&p, 3, UNARY, NULL, false);
    peer_message(&p, 3, BYTES_LIT("hold"), true); /* cancelled below */
    peer_request(&p, 5, UNARY, (struct header[]){{"grpc-timeout", "30m"}, {0}}, false);
    peer_message(&p, 5, BYTES_LIT("hold"), true); /* times out */
    peer_request(&p, 7, BIDI, NULL, false);       /* loses its connection */
    peer_frame(&p, NGHTTP2_RST_STREAM, 0, 3, bytes_of(cancel, 4));
    peer_await(&p, "RST 5 8");
    cr_expect(net_fixture_wait(f, offsetof(struct net_counters, closed), 3));
    cr_expect_eq(net_fixture_counters(f).closed, 3);
    peer_close(&p);
    cr_expect(net_fixture_wait(f, offsetof(struct net_counters, closed), 4));
    net_fixture_let_loop_turn(f);
    cr_expect_eq(net_fixture_counters(f).closed, 4);
    {
        struct grpc_method_stats s = net_fixture_method_stats(f, "Unary");
        cr_expect_eq(s.started, 3);
        cr_expect_eq(s.received, 3);
        cr_expect_eq(s.sent, 3); /* a bare status counts as an answer too */
        cr_expect_eq(s.handled[GRPC_OK], 1);
        cr_expect_eq(s.handled[GRPC_CANCELLED], 1);
        cr_expect_eq(s.handled[GRPC_DEADLINE_EXCEEDED], 1);
        cr_expect_eq(s.seconds_buckets[11], 3);
    }
    net_fixture_stop(f);
}

Test(grpc_call, closed_comes_once_for_every_call_however_it_ends)
{
    end_calls(false);
    end_calls(true);
}

static void talk(bool relayed)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.relayed = relayed});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, BIDI, NULL, false);
    cr_expect(net_fixture_wait(f, offsetof(struct net_counters, started), 1));
    for (int i = 0; i < 3; i++) {
        peer_forget(&p);
        peer_message(&p, 1, BYTES_LIT("x"), false);
        cr_expect(strstr(peer_await(&p, "DATA"), "DATA 1 5+1 x\n") != NULL);
    }
    peer_frame(&p, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1, (struct bytes){0});
    cr_expect(strstr(peer_await(&p, "grpc-status"), OK_TAIL) != NULL);
    cr_expect_eq(net_fixture_counters(f).half_closed, 1);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(grpc_call, a_stream_answers_before_it_is_half_closed)
{
    talk(false);
    talk(true);
}

static void send_parts(bool relayed)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.relayed = relayed});
    struct peer p;
    uint8_t window[4];
    struct net_counters n;

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, "/test.Echo/Parts", NULL, false);
    peer_message(&p, 1, BYTES_LIT("x"), true);
    /* the window holds it back */
    cr_expect(strstr(peer_read(&p, "grpc-status", 200), "grpc-status") == NULL);
    n = net_fixture_counters(f);
    cr_expect_lt(n.queued_max, GRPC_QUEUE_HIGH + 128 * 1024);
    be32_encode(window, 64 * 1024 * 1024);
    peer_frame(&p, NGHTTP2_WINDOW_UPDATE, 0, 0, bytes_of(window, 4));
    peer_frame(&p, NGHTTP2_WINDOW_UPDATE, 0, 1, bytes_of(window, 4));
    cr_expect(strstr(peer_await(&p, "grpc-status"), OK_TAIL) != NULL);
    n = net_fixture_counters(f);
    cr_expect_gt(n.writable, 8);
    cr_expect_lt(n.queued_max, GRPC_QUEUE_HIGH + 128 * 1024);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(grpc_call, a_large_answer_in_parts_waits_for_the_window_and_costs_a_bounded_queue)
{
    send_parts(false);
    send_parts(true);
}

static void send_crumbs(bool relayed)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.relayed = relayed});
    struct peer p;

    peer_open(&p, net_fixture_dial(f));
    peer_request(&p, 1, "/test.Echo/Crumbs", NULL, false);
    peer_message(&p, 1, BYTES_LIT("x"), true);
    cr_expect(strstr(peer_await(&p, "grpc-status"), OK_TAIL) != NULL);
    peer_close(&p);
    net_fixture_stop(f);
}

Test(grpc_call, the_next_piece_is_asked_for_however_small_the_last_one_was)
{
    send_crumbs(false);
    send_crumbs(true);
}

Test(grpc_call, a_turn_is_posted_once_and_answered_from_done)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p;
    struct buf out = {0};
    uint8_t message[5] = {0};
    struct net_counters n;

    peer_open(&p, net_fixture_dial(f));
    for (int32_t i = 0; i < 50; i++) {
        peer_encode_request(&p, &out, 1 + 2 * i, "/test.Echo/Staged", NULL, false);
        peer_encode_frame(&out, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1 + 2 * i, bytes_of(message, 5));
    }
    peer_send(&p, buf_bytes(&out)); /* one read of the server */
    peer_await(&p, "HEADERS 99 grpc-status=0");
    cr_expect(strstr((char *)p.text.data, "HEADERS 99 grpc-status=0") != NULL);
    n = net_fixture_counters(f);
    cr_expect_eq(n.worker_items, 50);
    cr_expect_leq(n.stage_runs, 3, "%d runs", n.stage_runs);
    buf_deinit(&out);
    peer_close(&p);
    net_fixture_stop(f);
}
