/* client/ against a server in the process. */
#include <criterion/criterion.h>

#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "client/grpc/client.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/net_fixture.h"

TestSuite(client, .fini = leak_check, .timeout = 60);

#define UNARY "/test.Echo/Unary"
#define BIDI  "/test.Echo/Bidi"

/* A server, a loop and a connection. */
struct world {
    struct net_fixture *f;
    struct client_loop *loop;
    struct client *c;
    int lost;
};

static void on_lost(void *ctx, struct client *c, const char *why)
{
    struct world *w = ctx;

    cr_expect(why != NULL && client_is_lost(c));
    w->lost++;
}

static void world_open(struct world *w, const char *scheme)
{
    struct client_options o = {.lost = on_lost, .ctx = w};
    char report[256];
    err_t err;

    *w = (struct world){.f = net_fixture_start(&(struct net_fixture_options){.scheme = scheme}),
                        .loop = client_loop_new()};
    o.url = net_fixture_url(w->f);
    err = client_connect(w->loop, &o, report, sizeof report, &w->c);
    cr_assert_eq(err, OK, "%s", report);
}

static void world_close(struct world *w)
{
    client_loop_free(w->loop);
    if (w->f != NULL)
        net_fixture_stop(w->f);
}

/* A call that writes down what happens to it. */
struct record {
    int messages, closed, writable;
    size_t bytes;
    uint32_t code;
    char text[256];
    bool unprocessed, cancel_at_message;
};

static void on_message(void *ctx, struct client_call *call, struct bytes message)
{
    struct record *r = ctx;

    r->messages++;
    r->bytes += message.len;
    if (r->cancel_at_message)
        client_call_cancel(call);
}

static void on_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct record *r = ctx;

    (void)call;
    r->closed++;
    r->code = status->code;
    r->unprocessed = status->unprocessed;
    snprintf(r->text, sizeof r->text, "%.*s", (int)status->text.len, (const char *)status->text.data);
}

static void on_writable(void *ctx, struct client_call *call)
{
    struct record *r = ctx;

    (void)call;
    r->writable++;
}

static struct client_call *start(struct world *w, struct record *r, const char *path, uint64_t timeout_ms)
{
    *r = (struct record){.cancel_at_message = r->cancel_at_message};
    return client_call_start(w->c, &(struct client_call_options){.path = path,
                                                                 .timeout_ms = timeout_ms,
                                                                 .message = on_message,
                                                                 .closed = on_closed,
                                                                 .writable = on_writable,
                                                                 .ctx = r});
}

static void step_until(struct world *w, const int *n, int want)
{
    UNTIL_BY(client_loop_step(w->loop, 10), *n >= want);
    cr_expect_geq(*n, want);
}

Test(client, unary_calls_give_the_answer_or_the_status)
{
    static const char *const schemes[] = {"unix", "http"};

    for (size_t i = 0; i < ARRAY_LEN(schemes); i++) {
        struct world w;
        struct buf reply = {0}, text = {0};

        world_open(&w, schemes[i]);
        cr_expect_eq(client_unary(w.c, UNARY, BYTES_LIT("hello"), 0, &reply, &text), GRPC_OK);
        cr_expect(bytes_eq(buf_bytes(&reply), BYTES_LIT("hello")));
        cr_expect_eq(client_unary(w.c, UNARY, BYTES_LIT("fail"), 0, &reply, &text), 5);
        cr_expect(bytes_eq(buf_bytes(&text), BYTES_LIT("no \xc3\xa4 100%\n")), "the text is decoded");
        cr_expect_eq(client_unary(w.c, "/no.Such/Thing", (struct bytes){0}, 0, NULL, NULL), 12);
        buf_deinit(&reply);
        buf_deinit(&text);
        world_close(&w);
    }
}

Test(client, messages_larger_than_any_window_pass)
{
    struct world w;
    struct buf reply = {0};
    uint8_t *big = mem_zalloc(99000);

    world_open(&w, NULL);
    for (int i = 0; i < 50; i++)
        cr_expect_eq(client_unary(w.c, UNARY, bytes_of(big, 99000), 0, &reply, NULL), GRPC_OK);
    cr_expect_eq(reply.len, 50 * 99000);
    buf_clear(&reply);
    cr_expect_eq(client_unary(w.c, UNARY, BYTES_LIT("big16384"), 0, &reply, NULL), GRPC_OK);
    cr_expect_eq(reply.len, 16384 * 1024);
    buf_deinit(&reply);
    mem_free(big);
    world_close(&w);
}

Test(client, a_deadline_ends_a_call_that_nobody_answers)
{
    struct world w;
    struct buf text = {0};

    world_open(&w, NULL);
    cr_expect_eq(client_unary(w.c, UNARY, BYTES_LIT("hold"), 200, NULL, &text), GRPC_DEADLINE_EXCEEDED);
    cr_expect(bytes_eq(buf_bytes(&text), BYTES_LIT("context deadline exceeded")));
    cr_expect_eq(client_unary(w.c, UNARY, BYTES_LIT("next"), 30000, NULL, NULL), GRPC_OK);
    cr_expect(net_fixture_wait(w.f, offsetof(struct net_counters, closed), 2));
    buf_deinit(&text);
    world_close(&w);
}

Test(client, a_stream_goes_both_ways_until_it_is_half_closed)
{
    struct world w;
    struct record r = {0};
    struct client_call *call;

    world_open(&w, NULL);
    call = start(&w, &r, BIDI, 0);
    for (int i = 1; i <= 5; i++) {
        client_call_send(call, BYTES_LIT("abc"), false);
        step_until(&w, &r.messages, i);
    }
    cr_expect_eq(client_call_queued(call), 0);
    cr_expect_gt(r.writable, 0);
    client_call_half_close(call);
    step_until(&w, &r.closed, 1);
    cr_expect_eq(r.code, GRPC_OK);
    cr_expect_eq(r.bytes, 15);
    world_close(&w);
}

Test(client, a_cancelled_call_closes_once_here_and_there)
{
    struct world w;
    struct record r = {0};
    struct client_call *call;

    world_open(&w, NULL);
    call = start(&w, &r, BIDI, 0);
    client_loop_step(w.loop, 0);
    client_call_cancel(call);
    cr_expect_eq(r.closed, 1);
    cr_expect_eq(r.code, GRPC_CANCELLED);
    r.cancel_at_message = true; /* and from its own callback */
    call = start(&w, &r, BIDI, 0);
    client_call_send(call, BYTES_LIT("x"), false);
    step_until(&w, &r.closed, 1);
    cr_expect_eq(r.messages, 1);
    client_loop_step(w.loop, 10);
    cr_expect_eq(r.closed, 1);
    cr_expect(net_fixture_wait(w.f, offsetof(struct net_counters, closed), 2));
    world_close(&w);
}

Test(client, a_lost_connection_closes_its_calls_and_refuses_new_ones)
{
    struct world w;
    struct record r = {0};

    world_open(&w, NULL);
    start(&w, &r, BIDI, 0);
    client_loop_step(w.loop, 10);
    net_fixture_stop(w.f);
    w.f = NULL;
    step_until(&w, &r.closed, 1);
    cr_expect_eq(r.code, GRPC_UNAVAILABLE);
    cr_expect_eq(w.lost, 1);
    cr_expect(client_is_lost(w.c));
    cr_expect_eq(client_unary(w.c, UNARY, BYTES_LIT("x"), 0, NULL, NULL), GRPC_UNAVAILABLE);
    world_close(&w);
}

static const struct {
    const char *url, *want;
    err_t err;
} bad_urls[] = {
    {"ftp://x", "nor an http", ERR_CONFIG},
    {"http://127.0.0.1:1", "refused", ERR_IO},
    {"unix:///no/such/socket", "No such file", ERR_IO},
    {"http://127.0.0.1", "nor an http", ERR_CONFIG},
};

Test(client, what_cannot_be_reached_is_said)
{
    struct client_loop *loop = client_loop_new();

    for (size_t i = 0; i < ARRAY_LEN(bad_urls); i++) {
        char report[256] = "";
        struct client *c = NULL;
        cr_expect_eq(client_connect(loop, &(struct client_options){.url = bad_urls[i].url}, report, sizeof report, &c),
                     bad_urls[i].err);
        cr_expect(strstr(report, bad_urls[i].want) != NULL, "%s: %s", bad_urls[i].url, report);
        cr_expect_null(c);
    }
    client_loop_free(loop);
}

Test(client, many_connections_share_a_loop)
{
    struct world w;
    struct record r[20] = {0};
    struct client *more[20];
    char report[256];

    world_open(&w, NULL);
    for (int i = 0; i < 20; i++) {
        struct client_call *call;
        cr_assert_eq(client_connect(w.loop, &(struct client_options){.url = net_fixture_url(w.f)}, report,
                                    sizeof report, &more[i]),
                     OK);
        call = client_call_start(more[i], &(struct client_call_options){
                                              .path = UNARY, .message = on_message, .closed = on_closed, .ctx = &r[i]});
        client_call_send(call, BYTES_LIT("x"), true);
    }
    for (int i = 0; i < 20; i++)
        step_until(&w, &r[i].closed, 1);
    for (int i = 0; i < 20; i += 2)
        client_close(more[i]);
    for (int i = 0; i < 20; i++)
        cr_expect_eq(r[i].code, GRPC_OK);
    cr_expect_eq(client_unary(more[1], UNARY, BYTES_LIT("x"), 0, NULL, NULL), GRPC_OK);
    world_close(&w);
}

Test(client, calls_need_not_wait_for_the_connection)
{
    struct world w = {.f = net_fixture_start(&(struct net_fixture_options){.tls = NULL}), .loop = client_loop_new()};
    struct record r = {0};

    w.c = client_open(w.loop, &(struct client_options){.url = net_fixture_url(w.f), .lost = on_lost, .ctx = &w});
    client_call_send(start(&w, &r, UNARY, 0), BYTES_LIT("x"), true);
    step_until(&w, &r.closed, 1);
    cr_expect_eq(r.code, GRPC_OK);
    cr_expect(client_is_up(w.c));
    world_close(&w);
}

Test(client, an_unknown_name_is_a_lost_connection)
{
    struct world w = {.loop = client_loop_new()};
    struct record r = {0};

    w.c = client_open(
        w.loop, &(struct client_options){
                    .url = "http://no.such.host.invalid:1", .connect_timeout_ms = 500, .lost = on_lost, .ctx = &w});
    start(&w, &r, UNARY, 0);
    step_until(&w, &r.closed, 1);
    cr_expect(r.code == GRPC_UNAVAILABLE && r.unprocessed, "%s", r.text);
    cr_expect_eq(w.lost, 1);
    world_close(&w);
}

/* Closed while threads look names up: nothing of them comes back. */
Test(client, a_connection_may_be_closed_at_any_time)
{
    struct world w = {.loop = client_loop_new()};
    char name[64] = "", url[80];

    gethostname(name, sizeof name - 1);
    snprintf(url, sizeof url, "http://%s:1", name);
    for (int i = 0; i < 200; i++) {
        client_close(client_open(w.loop, &(struct client_options){.url = url}));
        client_loop_step(w.loop, 0);
    }
    for (int i = 0; i < 50; i++)
        client_loop_step(w.loop, 2);
    world_close(&w);
}

/* --- servers that hang --------------------------------------------------------------------------------------------- */

static err_t write_settings(int fd)
{
    static const uint8_t settings[9] = {[3] = 4}; /* an empty frame */

    return write(fd, settings, sizeof settings) == sizeof settings ? OK : ERR_IO;
}

/* Opens a connection to a server that says hello, and nothing after that. Returns its sockets. */
struct silent {
    int listener, connection;
};

static struct silent open_silent(struct world *w, struct client_options o)
{
    struct silent s;
    char url[64];

    s.listener = net_silence(url, sizeof url);
    o.url = url;
    o.lost = on_lost;
    o.ctx = w;
    *w = (struct world){.loop = client_loop_new()};
    w->c = client_open(w->loop, &o);
    UNTIL_BY(client_loop_step(w->loop, 10), poll(&(struct pollfd){s.listener, POLLIN, 0}, 1, 0) != 0);
    s.connection = accept(s.listener, NULL, NULL);
    cr_assert_eq(write_settings(s.connection), OK);
    UNTIL_BY(client_loop_step(w->loop, 10), client_is_up(w->c));
    cr_assert(client_is_up(w->c));
    return s;
}

static void close_silent(struct world *w, struct silent s)
{
    world_close(w);
    close(s.listener);
    close(s.connection);
}

Test(client, a_server_that_does_not_answer_pings_is_lost)
{
    struct world w;
    struct record r = {0};
    struct silent s = open_silent(&w, (struct client_options){.keepalive_ms = 50, .keepalive_timeout_ms = 50});

    client_call_send(start(&w, &r, UNARY, 0), BYTES_LIT("x"), true);
    step_until(&w, &r.closed, 1);
    cr_expect(strstr(r.text, "did not respond to a keepalive ping") != NULL, "%s", r.text);
    cr_expect_not(r.unprocessed, "it may have read the request");
    close_silent(&w, s);
}

Test(client, a_ping_has_its_whole_time_also_after_a_long_quiet)
{
    enum { TIMEOUT_MS = 200 };
    struct world w;
    struct record r = {0};
    const struct silent s =
        open_silent(&w, (struct client_options){.keepalive_ms = 50, .keepalive_timeout_ms = TIMEOUT_MS});
    uint64_t began_ms;

    let_pass_ms((uint64_t)2 * TIMEOUT_MS);
    began_ms = client_now_ms();
    client_call_send(start(&w, &r, UNARY, 0), BYTES_LIT("x"), true);
    step_until(&w, &r.closed, 1);
    cr_expect_geq(client_now_ms() - began_ms, TIMEOUT_MS, "%s", r.text);
    close_silent(&w, s);
}

Test(client, what_may_be_asked_elsewhere_does_not_wait_for_a_server_that_hangs)
{
    struct world w;
    struct record read = {0}, put = {0}, late = {0};
    struct silent s = open_silent(&w, (struct client_options){.silence_ms = 50});
    struct client_call_options o = {
        .path = UNARY, .repeatable = true, .message = on_message, .closed = on_closed, .ctx = &read};

    client_call_send(start(&w, &put, UNARY, 0), BYTES_LIT("x"), true);
    client_call_send(client_call_start(w.c, &o), BYTES_LIT("x"), true);
    client_loop_step(w.loop, 0);
    cr_assert_eq(write_settings(s.connection), OK, "a sign of life is no answer");
    step_until(&w, &read.closed, 1);
    cr_expect(read.code == GRPC_UNAVAILABLE && !read.unprocessed, "%s", read.text);
    cr_expect(client_is_retired(w.c) && !client_is_lost(w.c));
    cr_expect_eq(put.closed, 0, "it may have happened: nobody knows before the server or the deadline says so");
    start(&w, &late, UNARY, 0);
    step_until(&w, &late.closed, 1);
    cr_expect(late.code == GRPC_UNAVAILABLE && late.unprocessed);
    close_silent(&w, s);
}

Test(client, nothing_is_sent_before_the_server_has_said_something)
{
    struct world w = {.loop = client_loop_new()};
    struct record r = {0};
    char url[64];
    int fd = net_silence(url, sizeof url);

    w.c =
        client_open(w.loop, &(struct client_options){.url = url, .connect_timeout_ms = 50, .lost = on_lost, .ctx = &w});
    client_call_send(start(&w, &r, UNARY, 0), BYTES_LIT("x"), true);
    step_until(&w, &r.closed, 1);
    cr_expect(r.code == GRPC_UNAVAILABLE && r.unprocessed, "%s", r.text);
    close(fd);
    world_close(&w);
}

/* Silent for twice the time, but for its answers to pings, which a busy machine may hold up. */
Test(client, a_slow_server_does_not_hang)
{
    struct world w;
    struct record r = {0};
    struct client_options o = {.silence_ms = 1000};
    struct client_call_options call = {
        .path = UNARY, .repeatable = true, .message = on_message, .closed = on_closed, .ctx = &r};
    char report[256];

    w = (struct world){.f = net_fixture_start(&(struct net_fixture_options){.tls = NULL}), .loop = client_loop_new()};
    o.url = net_fixture_url(w.f);
    cr_assert_eq(client_connect(w.loop, &o, report, sizeof report, &w.c), OK, "%s", report);
    client_call_send(client_call_start(w.c, &call), BYTES_LIT("hold"), true);
    for (uint64_t end = client_now_ms() + 2500; client_now_ms() < end;)
        client_loop_step(w.loop, 10);
    cr_expect(r.closed == 0 && !client_is_retired(w.c), "%s", r.text);
    world_close(&w);
}

Test(client, a_server_that_stops_gets_no_new_calls_and_ends_the_old_ones)
{
    struct world w;
    struct record old = {0}, late = {0};
    struct client_call *call;

    world_open(&w, NULL);
    call = start(&w, &old, BIDI, 0);
    client_call_send(call, BYTES_LIT("x"), false);
    step_until(&w, &old.messages, 1);
    net_fixture_close(w.f, 30000);
    UNTIL_BY(client_loop_step(w.loop, 10), client_is_retired(w.c));
    cr_expect(client_is_retired(w.c) && !client_is_lost(w.c));
    start(&w, &late, UNARY, 0);
    step_until(&w, &late.closed, 1);
    cr_expect(late.code == GRPC_UNAVAILABLE && late.unprocessed);
    client_call_half_close(call);
    step_until(&w, &old.closed, 1);
    cr_expect_eq(old.code, GRPC_OK);
    step_until(&w, &w.lost, 1);
    world_close(&w);
}

Test(client, a_paused_call_gets_no_more_than_its_window)
{
    struct world w;
    struct record r = {0}, other = {0};
    struct client_call *call;

    world_open(&w, NULL);
    call = start(&w, &r, "/test.Echo/Parts", 0); /* one message of 8 MiB */
    client_call_pause(call, true);
    client_call_send(call, BYTES_LIT("x"), true);
    for (int i = 0; i < 20; i++)
        client_loop_step(w.loop, 10);
    cr_expect_eq(r.messages, 0);
    client_call_send(start(&w, &other, UNARY, 0), BYTES_LIT("x"), true);
    step_until(&w, &other.closed, 1); /* nobody else waits */
    client_call_pause(call, false);
    step_until(&w, &r.closed, 1);
    cr_expect_eq(r.bytes, 8 * 1024 * 1024);
    world_close(&w);
}

Test(client, the_data_of_cancelled_calls_ends_no_connection)
{
    struct world w;
    struct record r = {0};

    world_open(&w, NULL);
    for (int i = 0; i < 200 && w.lost == 0; i++) {
        const int received = net_fixture_counters(w.f).messages;
        struct client_call *call = start(&w, &r, "/test.Echo/Parts", 0); /* one message of 8 MiB */

        client_call_send(call, BYTES_LIT("x"), true);
        UNTIL_BY(client_loop_step(w.loop, 1), net_fixture_counters(w.f).messages > received || w.lost > 0);
        if (r.closed == 0)
            client_call_cancel(call);
        client_call_send(start(&w, &r, UNARY, 0), BYTES_LIT("x"), true);
        step_until(&w, &r.closed, 1);
    }
    cr_expect_eq(w.lost, 0);
    world_close(&w);
}
