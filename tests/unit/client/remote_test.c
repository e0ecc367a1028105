/* liborlop over sockets: to names with several addresses, through proxies, and to servers that
 * allow little. */
#include <criterion/criterion.h>

#include <arpa/inet.h>
#include <dlfcn.h>
#include <netdb.h>
#include <openssl/err.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "client/endpoints.h"
#include "client/grpc/client_private.h"
#include "client/orlop_private.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/test_certs.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/net_fixture.h"

TestSuite(remote, .fini = leak_check, .timeout = 60);

#define UNARY "/test.Echo/Unary"
#define S     orlop_str

/* --- names ------------------------------------------------------------------------------------ */

/* What the names of this test lead to; no name server is asked. */
static const struct {
    const char *name;
    int after_ms;
    const char *addresses[4];
} names[] = {
    {"dead-first.test", 0, {"127.0.0.2", "127.0.0.1"}},
    {"refused-first.test", 0, {"127.0.0.3", "127.0.0.1"}},
    {"slow.test", 2000, {"127.0.0.1"}},
    {"never.test", 20000, {"127.0.0.1"}},
    {"unknown.test", 0, {NULL}},
};

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    __typeof__(&getaddrinfo) real = (__typeof__(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo");
    struct addrinfo numeric = *hints;

    numeric.ai_flags |= AI_NUMERICHOST;
    for (size_t i = 0; i < ARRAY_LEN(names) && !(hints->ai_flags & AI_NUMERICHOST); i++) {
        if (strcmp(names[i].name, host) != 0)
            continue;
        let_pass_ms(names[i].after_ms);
        for (int a = 0; names[i].addresses[a] != NULL; a++) {
            if (real(names[i].addresses[a], port, &numeric, out) != 0)
                return EAI_FAIL;
            out = &(*out)->ai_next;
        }
        return names[i].addresses[0] == NULL ? EAI_NONAME : 0;
    }
    return real(host, port, &numeric, out);
}

/* --- a server by hand ------------------------------------------------------------------------- */

struct says { /* to every call */
    const char *status, *type, *grpc_status;
    struct bytes data;
    bool goes_on; /* the answer is not over with this */
    int reset;    /* with this HTTP/2 error code, +1; 0: not */
};

enum { CONNECTIONS_MAX = 16 };

struct server {
    struct says says;
    uint32_t streams; /* at once, on a connection */
    uint32_t later;   /* the same, after it said 0 for a while */
    bool takes_no_pings;
    const struct server *after; /* greets nobody before that one was called: a client takes whoever greets first */
    int listener;
    char port[8], url[40];
    pthread_t thread;
    atomic_bool stopping;
    atomic_int calls, connections, used;   /* used: connections with a call */
    atomic_int pinged_ms[CONNECTIONS_MAX]; /* from the greeting to the first ping */
};

struct accepted {
    struct server *s;
    int fd;
    struct buf in, out;
    bool greeted, allowed, used;
    int number;
    uint64_t since_ms;
};

static void add_header(struct buf *b, const char *name, const char *value)
{
    if (value == NULL)
        return;
    buf_append_byte(b, 0); /* a literal, not indexed */
    buf_append_byte(b, (uint8_t)strlen(name));
    buf_append_str(b, name);
    buf_append_byte(b, (uint8_t)strlen(value));
    buf_append_str(b, value);
}

static void answer(struct accepted *c, int32_t stream)
{
    const struct says *says = &c->s->says;
    struct buf headers = {0};
    uint8_t code[4];
    bool more = says->goes_on || says->data.len > 0 || says->reset != 0;

    add_header(&headers, ":status", says->status);
    add_header(&headers, "content-type", says->type);
    add_header(&headers, "grpc-status", says->data.len == 0 ? says->grpc_status : NULL);
    if (headers.len > 0)
        peer_encode_frame(&c->out, NGHTTP2_HEADERS, more ? 4 : 5, stream, buf_bytes(&headers));
    if (says->data.len > 0) {
        peer_encode_frame(&c->out, NGHTTP2_DATA, says->grpc_status == NULL && !says->goes_on, stream, says->data);
        buf_clear(&headers);
        add_header(&headers, "grpc-status", says->grpc_status);
        if (headers.len > 0)
            peer_encode_frame(&c->out, NGHTTP2_HEADERS, 5, stream, buf_bytes(&headers));
    }
    be32_encode(code, (uint32_t)says->reset - 1);
    if (says->reset != 0)
        peer_encode_frame(&c->out, NGHTTP2_RST_STREAM, 0, stream, bytes_of(code, sizeof code));
    buf_deinit(&headers);
}

static void allow(struct accepted *c, uint32_t streams)
{
    uint8_t setting[6] = {0, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS};

    be32_encode(setting + 2, streams);
    peer_encode_frame(&c->out, NGHTTP2_SETTINGS, 0, 0, bytes_of(setting, sizeof setting));
}

static void on_ping(struct accepted *c, struct bytes payload)
{
    static const uint8_t calm[] = "\0\0\0\1\0\0\0\013too_many_pings";

    if (c->s->pinged_ms[c->number] == 0)
        c->s->pinged_ms[c->number] = (int)(client_now_ms() - c->since_ms);
    peer_encode_frame(&c->out, NGHTTP2_PING, 1, 0, payload);
    if (c->s->takes_no_pings)
        peer_encode_frame(&c->out, NGHTTP2_GOAWAY, 0, 0, bytes_of(calm, sizeof calm - 1));
}

static void forget_input(struct buf *b, size_t len)
{
    memmove(b->data, b->data + len, b->len - len);
    b->len -= len;
}

/* False: the connection is over. */
static bool talk(struct accepted *c)
{
    enum { GREETING = 24, HEADER = 9 };
    uint8_t part[65536];
    ssize_t n = recv(c->fd, part, sizeof part, 0);

    if (n <= 0)
        return false;
    buf_append(&c->in, part, (size_t)n);
    if (!c->greeted && c->in.len >= GREETING) {
        c->since_ms = client_now_ms();
        c->greeted = true;
        forget_input(&c->in, GREETING);
        allow(c, c->s->later != 0 ? 0 : c->s->streams);
    }
    while (c->greeted && c->in.len >= HEADER) {
        size_t len = (size_t)c->in.data[0] << 16 | (size_t)c->in.data[1] << 8 | c->in.data[2];
        uint8_t type = c->in.data[3], flags = c->in.data[4];
        if (c->in.len < HEADER + len)
            break;
        if (type == NGHTTP2_HEADERS) {
            c->s->used += !c->used;
            c->used = true;
            c->s->calls++;
            answer(c, (int32_t)be32_decode(c->in.data + 5));
        } else if (type == NGHTTP2_PING && !(flags & 1)) {
            on_ping(c, bytes_of(c->in.data + HEADER, len));
        }
        forget_input(&c->in, HEADER + len);
    }
    return true;
}

static void *serve(void *arg)
{
    struct server *s = arg;
    struct accepted all[CONNECTIONS_MAX] = {0};
    struct pollfd fds[CONNECTIONS_MAX + 1] = {{.fd = s->listener, .events = POLLIN}};
    int count = 0;

    UNTIL(s->after == NULL || s->after->calls != 0 || s->stopping);
    while (!s->stopping) {
        poll(fds, (nfds_t)count + 1, 10);
        for (int i = 0; i < count; i++) {
            struct accepted *c = &all[i];
            if (c->fd >= 0 && fds[i + 1].revents != 0 && !talk(c)) {
                close(c->fd);
                c->fd = fds[i + 1].fd = -1;
            }
            if (c->greeted && !c->allowed && s->later != 0 && client_now_ms() > c->since_ms + 1000) {
                c->allowed = true;
                allow(c, s->later);
            }
            if (c->fd >= 0 && c->out.len > 0)
                send(c->fd, c->out.data, c->out.len, MSG_NOSIGNAL);
            buf_clear(&c->out);
        }
        if ((fds[0].revents & POLLIN) && count < CONNECTIONS_MAX) {
            all[count] = (struct accepted){.s = s, .number = count, .fd = accept(s->listener, NULL, NULL)};
            fds[++count] = (struct pollfd){.fd = all[count - 1].fd, .events = POLLIN};
            s->connections = count;
        }
    }
    for (int i = 0; i < count; i++) {
        if (all[i].fd >= 0)
            close(all[i].fd);
        buf_deinit(&all[i].in);
        buf_deinit(&all[i].out);
    }
    return NULL;
}

/* Port 0: any. Backlog 0: connections are refused until somebody listens. Returns the port. */
static int listen_on(const char *address, int port, int backlog, int *fd)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    socklen_t len = sizeof a;

    inet_pton(AF_INET, address, &a.sin_addr);
    *fd = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert(bind(*fd, (struct sockaddr *)&a, len) == 0 && (backlog == 0 || listen(*fd, backlog) == 0));
    getsockname(*fd, (struct sockaddr *)&a, &len);
    return ntohs(a.sin_port);
}

/* It has its port, where nobody listens yet. */
static void server_reserve(struct server *s)
{
    int port = listen_on("127.0.0.1", 0, 0, &s->listener);

    s->streams = s->streams == 0 ? 100 : s->streams;
    snprintf(s->port, sizeof s->port, "%d", port);
    snprintf(s->url, sizeof s->url, "http://127.0.0.1:%d", port);
}

static void server_listen(struct server *s)
{
    cr_assert(listen(s->listener, 64) == 0 && pthread_create(&s->thread, NULL, serve, s) == 0);
}

static void server_start(struct server *s)
{
    server_reserve(s);
    server_listen(s);
}

static void server_stop(struct server *s)
{
    s->stopping = true;
    pthread_join(s->thread, NULL);
    close(s->listener);
}

/* --- asking ----------------------------------------------------------------------------------- */

static struct orlop_client *client_to(const char *endpoints, uint64_t call_timeout_ms)
{
    return orlop_connect(
        &(struct orlop_options){ORLOP_OPTIONS, .endpoints = endpoints, .call_timeout_ms = call_timeout_ms});
}

static void expect(struct orlop_request *r, uint32_t code, const char *text, const char *name)
{
    struct orlop_reply *reply = orlop_call(r);

    cr_expect_eq(orlop_code(reply), code, "%s: %d %s", name, orlop_code(reply), orlop_text(reply));
    cr_expect(strstr(orlop_text(reply), text) != NULL, "%s: %s", name, orlop_text(reply));
    orlop_reply_free(reply);
}

/* A call that nobody may repeat; the fixture answers it. */
static struct orlop_request *echo(struct orlop_client *c)
{
    return orlop_raw(c, UNARY, S(""));
}

#define GRPC(...) {.status = "200", .type = "application/grpc", __VA_ARGS__}
#define HTTP(...) {.status = __VA_ARGS__}
#define RESET(e)  {.reset = NGHTTP2_##e + 1}

/* Every end of a call. `elsewhere`: what only reads is asked of another endpoint. */
static const struct {
    const char *name;
    struct says says;
    uint32_t code;
    bool elsewhere;
} ends[] = {
    {"400", HTTP("400"), ORLOP_INTERNAL, true},
    {"401", HTTP("401"), ORLOP_UNAUTHENTICATED, true},
    {"403", HTTP("403", .type = "text/html"), ORLOP_PERMISSION_DENIED, true},
    {"404", HTTP("404"), ORLOP_UNIMPLEMENTED, true},
    {"429", HTTP("429"), ORLOP_UNAVAILABLE, true},
    {"502", HTTP("502", .type = "text/html", .data = BYTES_LIT("<html>")), ORLOP_UNAVAILABLE, true},
    {"503 and no end", HTTP("503", .goes_on = true), ORLOP_UNAVAILABLE, true},
    {"504", HTTP("504"), ORLOP_UNAVAILABLE, true},
    {"500", HTTP("500"), ORLOP_UNKNOWN, true},
    {"302", HTTP("302"), ORLOP_UNKNOWN, true},
    {"a page", HTTP("200", .type = "text/html", .data = BYTES_LIT("<html>")), ORLOP_UNKNOWN, true},
    {"a type that begins alike", HTTP("200", .type = "application/grpc-web", .goes_on = true), ORLOP_UNKNOWN, true},
    {"no status", GRPC(), ORLOP_UNKNOWN, true},
    {"half a message", GRPC(.grpc_status = "0", .data = BYTES_LIT("\0\0\0\0\5abc")), ORLOP_INTERNAL, true},
    {"no message", GRPC(.grpc_status = "0"), ORLOP_INTERNAL, true},
    {"trailers only", GRPC(.grpc_status = "5"), ORLOP_NOT_FOUND, false},
    {"a proxy that knows gRPC", HTTP("503", .grpc_status = "14"), ORLOP_UNAVAILABLE, true},
    {"a status that is no number", GRPC(.grpc_status = "no"), ORLOP_UNKNOWN, false},
    {"a negative status", GRPC(.grpc_status = "-1"), ORLOP_UNKNOWN, false},
    {"a status without a meaning", GRPC(.grpc_status = "17"), ORLOP_UNKNOWN, false},
    {"PROTOCOL_ERROR", RESET(PROTOCOL_ERROR), ORLOP_INTERNAL, true},
    {"NO_ERROR", RESET(NO_ERROR), ORLOP_INTERNAL, true},
    {"CANCEL", RESET(CANCEL), ORLOP_CANCELLED, true},
    {"ENHANCE_YOUR_CALM", RESET(ENHANCE_YOUR_CALM), ORLOP_RESOURCE_EXHAUSTED, true},
    {"INADEQUATE_SECURITY", RESET(INADEQUATE_SECURITY), ORLOP_PERMISSION_DENIED, true},
    {"HTTP_1_1_REQUIRED", RESET(HTTP_1_1_REQUIRED), ORLOP_INTERNAL, true},
    {"a reset behind headers", GRPC(.reset = NGHTTP2_CANCEL + 1), ORLOP_CANCELLED, true},
};

Test(remote, every_end_of_a_call_has_grpcs_meaning)
{
    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        struct server s = {.says = ends[i].says};
        struct orlop_client *c;

        server_start(&s);
        c = client_to(s.url, 30000);
        expect(echo(c), ends[i].code, "", ends[i].name);
        cr_expect_eq(s.calls, 1, "%s: what may have happened is not repeated", ends[i].name);
        orlop_client_free(c);
        server_stop(&s);
    }
}

Test(remote, what_is_no_member_is_left_for_one)
{
    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        struct server s = {.says = ends[i].says}, member = {.says = GRPC(.grpc_status = "9"), .after = &s};
        struct orlop_client *c;
        char both[200];

        server_start(&s);
        server_start(&member);
        snprintf(both, sizeof both, "%s,%s", s.url, member.url);
        c = client_to(both, 0);
        expect(orlop_get(c, S("k")), ends[i].elsewhere ? ORLOP_FAILED_PRECONDITION : ends[i].code, "", ends[i].name);
        if (ends[i].elsewhere)
            expect(echo(c), ORLOP_FAILED_PRECONDITION, "", ends[i].name);
        cr_expect(s.calls == 1 && member.calls == 2 * ends[i].elsewhere, "%s: %d, then %d", ends[i].name, s.calls,
                  member.calls);
        orlop_client_free(c);
        server_stop(&s);
        server_stop(&member);
    }
}

/* Our side of a watch's stream stays open; the server's end is the end. */
Test(remote, a_stream_that_the_server_ended_is_over)
{
    static const struct says all[] = {HTTP("503"), GRPC(.grpc_status = "0"), GRPC(.grpc_status = "14"), RESET(CANCEL)};

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        struct server s = {.says = all[i]}, member = {.says = GRPC(.goes_on = true), .after = &s};
        struct orlop_client *c;
        struct orlop_stream *watch;
        char both[200];

        server_start(&s);
        server_start(&member);
        snprintf(both, sizeof both, "%s,%s", s.url, member.url);
        c = client_to(both, 0);
        watch = orlop_open(orlop_watch(c, S("k")), NULL, NULL);
        UNTIL(member.calls != 0);
        cr_expect(s.calls == 1 && member.calls == 1, "row %zu: %d, then %d", i, s.calls, member.calls);
        orlop_close(watch);
        orlop_client_free(c);
        server_stop(&s);
        server_stop(&member);
    }
}

/* --- how to get there ------------------------------------------------------------------------- */

Test(remote, every_address_of_a_name_has_its_time)
{
    static const char *const hosts[] = {"dead-first.test", "refused-first.test", "slow.test"};
    struct server s = {.says = GRPC(.grpc_status = "5")};
    int dead;

    server_start(&s);
    listen_on("127.0.0.2", atoi(s.port), 5, &dead); /* takes connections and says nothing */
    for (size_t i = 0; i < ARRAY_LEN(hosts); i++) {
        struct orlop_client *c;
        char url[100];
        snprintf(url, sizeof url, "http://%s:%s", hosts[i], s.port);
        c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = url, .connect_timeout_ms = 1500});
        expect(echo(c), ORLOP_NOT_FOUND, "", hosts[i]);
        orlop_client_free(c);
    }
    close(dead);
    server_stop(&s);
}

Test(remote, an_endpoint_that_hangs_does_not_keep_the_others_waiting)
{
    struct server s = {.says = GRPC(.grpc_status = "5")};
    struct orlop_client *c;
    char all[300], silent[64];
    int fd = net_silence(silent, sizeof silent);
    struct buf many = {0};

    server_start(&s);
    snprintf(all, sizeof all, "http://never.test:1, %s, %s,,%s", silent, silent, s.url);
    c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = all, .connect_timeout_ms = 30000});
    expect(echo(c), ORLOP_NOT_FOUND, "", "the last of four");
    orlop_client_free(c);
    for (int i = 0; i < 100; i++)
        buf_printf(&many, "%s,", silent);
    buf_printf(&many, "%s%c", s.url, 0);
    c = client_to((const char *)many.data, 0);
    expect(orlop_with(echo(c), ORLOP_TIMEOUT_MS, 15000), ORLOP_NOT_FOUND, "", "the last of many");
    orlop_client_free(c);
    buf_deinit(&many);
    c = client_to("http://unknown.test:1", 0);
    expect(echo(c), ORLOP_UNAVAILABLE, "not sent: http://unknown.test:1: Name or service not known", "unknown");
    orlop_client_free(c);
    c = client_to(silent, 0);
    expect(orlop_with(echo(c), ORLOP_TIMEOUT_MS, 50), ORLOP_UNAVAILABLE, silent, "who was waited for is named");
    orlop_client_free(c);
    close(fd);
    server_stop(&s);
}

/* Beginning anew each time would not help it. */
Test(remote, a_server_that_greets_late_is_waited_for)
{
    struct server s = {.says = GRPC(.grpc_status = "5"), .later = 100};
    struct orlop_client *c;

    server_start(&s);
    c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = s.url, .connect_timeout_ms = 20});
    expect(echo(c), ORLOP_UNAVAILABLE, "connection timed out", "without a deadline");
    expect(orlop_with(echo(c), ORLOP_TIMEOUT_MS, 20000), ORLOP_NOT_FOUND, "", "within the time of the call");
    cr_expect_eq(s.connections, 1);
    orlop_client_free(c);
    server_stop(&s);
}

/* --- where nobody listens ----------------------------------------------------------------------- */

static struct orlop_client *client_that_waits(const char *endpoints, uint64_t start_wait_ms)
{
    return orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = endpoints, .call_timeout_ms = 50000,
                                                 .start_wait_ms = start_wait_ms});
}

Test(remote, a_server_that_never_was_is_not_waited_for_to_the_end)
{
    static const char *const nowhere[] = {"unix:///no/such/socket", "http://unknown.test:1", "unix:///a,unix:///b"};
    uint64_t began_ms = client_now_ms();
    struct server s = {0};
    struct orlop_client *c;

    server_reserve(&s);
    c = client_that_waits(s.url, 100);
    expect(echo(c), ORLOP_UNAVAILABLE, "not sent", s.url);
    orlop_client_free(c);
    close(s.listener);
    for (size_t i = 0; i < ARRAY_LEN(nowhere); i++) {
        c = client_that_waits(nowhere[i], 100);
        expect(echo(c), ORLOP_UNAVAILABLE, "not sent", nowhere[i]);
        orlop_client_free(c);
    }
    cr_expect_lt(client_now_ms() - began_ms, 40000, "one of them took all of its time");
}

Test(remote, a_server_that_starts_is_waited_for)
{
    struct server s = {.says = GRPC(.grpc_status = "5")};
    struct orlop_client *c;
    struct orlop_stream *asked;
    struct orlop_reply *reply;

    server_reserve(&s);
    c = client_that_waits(s.url, 40000);
    asked = orlop_open(orlop_with(echo(c), ORLOP_TIMEOUT_MS, 0), NULL, NULL);
    cr_expect_null(orlop_next(asked, 200), "without a time of its own it would be tried once");
    server_listen(&s);
    reply = orlop_next(asked, 50000);
    cr_expect_eq(orlop_code(reply), ORLOP_NOT_FOUND, "%s", orlop_text(reply));
    orlop_reply_free(reply);
    orlop_close(asked);
    orlop_client_free(c);
    server_stop(&s);
}

Test(remote, a_member_that_was_there_comes_back)
{
    struct server s = {.says = GRPC(.grpc_status = "5")};
    struct orlop_client *c;
    struct orlop_reply *reply = NULL;
    uint64_t began_ms;

    server_start(&s);
    c = client_that_waits(s.url, 1);
    expect(echo(c), ORLOP_NOT_FOUND, "", "it is there");
    server_stop(&s);
    /* One that still goes out on the old connection ends at once: it may have arrived. */
    do {
        orlop_reply_free(reply);
        began_ms = client_now_ms();
        reply = orlop_call(orlop_with(echo(c), ORLOP_TIMEOUT_MS, 1000));
        cr_expect_eq(orlop_code(reply), ORLOP_UNAVAILABLE, "%s", orlop_text(reply));
    } while (strstr(orlop_text(reply), "not sent") == NULL);
    cr_expect_gt(client_now_ms() - began_ms, 100, "it was not waited for");
    orlop_reply_free(reply);
    orlop_client_free(c);
}

/* --- what a server allows --------------------------------------------------------------------- */

/* Watches that stay open, and a call beside them. */
Test(remote, a_full_connection_gets_a_second_one)
{
    struct server s = {.says = GRPC(.goes_on = true), .streams = 2};
    struct orlop_client *c;

    server_start(&s);
    c = client_to(s.url, 0);
    for (int i = 0; i < 7; i++)
        orlop_open(orlop_watch(c, S("k")), NULL, NULL);
    UNTIL(s.calls >= 7);
    cr_expect_eq(s.calls, 7);
    cr_expect_eq(s.used, 4);
    s.says = (struct says)GRPC(.grpc_status = "5");
    expect(echo(c), ORLOP_NOT_FOUND, "", "the eighth");
    expect(echo(c), ORLOP_NOT_FOUND, "", "the ninth");
    cr_expect_eq(s.used, 4);
    orlop_client_free(c);
    server_stop(&s);
}

Test(remote, a_server_that_takes_nothing_for_a_moment_is_waited_for)
{
    struct server s = {.says = GRPC(.grpc_status = "5"), .later = 1};
    struct orlop_client *c;

    server_start(&s);
    c = client_to(s.url, 0);
    expect(echo(c), ORLOP_NOT_FOUND, "", "later");
    orlop_client_free(c);
    server_stop(&s);
}

static void nothing(void *ctx)
{
    (void)ctx;
}

static void no_news(void *ctx, const char *why)
{
    (void)ctx, (void)why;
}

static void not_failed(void *ctx, uint32_t code, bool absent, const char *why)
{
    (void)ctx, (void)absent;
    cr_expect_fail("%u %s", code, why);
}

/* Each connection is ended for its first ping; a call is open on each, or there would be none. */
Test(remote, who_pings_too_often_does_it_half_as_often)
{
    enum { KEEPALIVE_MS = 100, ROUNDS = 3 };
    struct server s = {.says = GRPC(.goes_on = true), .takes_no_pings = true};
    char *urls[] = {s.url};
    struct endpoints_options o = {
        .client = {.keepalive_ms = KEEPALIVE_MS, .keepalive_timeout_ms = 5000},
        .urls = urls,
        .count = 1,
        .ready = nothing,
        .failed = not_failed,
        .trouble = no_news,
    };
    struct client_loop *loop = client_loop_new();
    struct endpoints *e;

    server_start(&s);
    e = endpoints_new(loop, &o);
    for (int i = 0; i < ROUNDS; i++) {
        struct client *c;
        while ((c = endpoints_take(e)) == NULL)
            client_loop_step(loop, -1);
        for (int n = 0; n < 30 && i == 0; n++)
            client_loop_step(loop, 10);
        cr_expect_eq(s.pinged_ms[i], 0, "nobody waits for an answer");
        client_call_send(client_call_start(c, &(struct client_call_options){.path = UNARY}), BYTES_LIT("x"), false);
        while (!client_is_retired(c))
            client_loop_step(loop, -1);
        cr_expect_geq(s.pinged_ms[i], (KEEPALIVE_MS << i) - 5, "connection %d: after %d ms", i, s.pinged_ms[i]);
    }
    endpoints_free(e);
    client_loop_free(loop);
    server_stop(&s);
}

/* --- a guest ---------------------------------------------------------------------------------- */

Test(remote, errors_that_others_left_with_openssl_are_theirs)
{
    char dir[] = "/tmp/orlop-remote-XXXXXX", ca_pem[64], cert[64], key[64];
    struct test_ca ca = test_ca_new("test CA");
    struct tls_options tls = {.cert_file = cert, .key_file = key};
    struct net_fixture *f;
    struct orlop_client *c;
    const char *data;
    int flags;

    temp_dir_make(dir);
    snprintf(ca_pem, sizeof ca_pem, "%s/ca", dir);
    snprintf(cert, sizeof cert, "%s/cert", dir);
    snprintf(key, sizeof key, "%s/key", dir);
    test_ca_write(&ca, ca_pem);
    test_cert_write(&ca, "server", 10, cert, key);
    f = net_fixture_start(&(struct net_fixture_options){.scheme = "https", .tls = &tls});
    ERR_clear_error();
    ERR_raise_data(ERR_LIB_USER, 7, "of the program");
    c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = net_fixture_url(f), .ca_file = ca_pem,
                                              .call_timeout_ms = 30000});
    for (int i = 0; i < 3; i++)
        expect(echo(c), ORLOP_OK, "", "with an error in the queue");
    orlop_client_free(c);
    cr_expect_eq(ERR_GET_REASON(ERR_get_error_all(NULL, NULL, NULL, &data, &flags)), 7);
    cr_expect_str_eq(data, "of the program");
    cr_expect_eq(ERR_get_error(), 0, "and nothing else");
    net_fixture_stop(f);
    test_ca_free(&ca);
    temp_dir_remove(dir);
}
