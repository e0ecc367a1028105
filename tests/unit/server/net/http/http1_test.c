/* The plain HTTP endpoints over HTTP/1.x: parsing, limits, CORS, the host whitelist. */
#include <criterion/criterion.h>

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/net_fixture.h"

TestSuite(http1, .fini = leak_check, .timeout = 60);

#define CORS                                                                                                           \
    "Access-Control-Allow-Methods: POST, GET, OPTIONS, PUT, DELETE\r\nAccess-Control-Allow-Origin: *\r\n"              \
    "Access-Control-Allow-Headers: accept, content-type, authorization\r\n"

enum { PATIENCE_MS = 30000, SURPLUS_MS = 20 };

static void drop_dates(char *text)
{
    char *date;

    while ((date = strstr(text, "Date: ")) != NULL) {
        char *end = strstr(date, "\r\n");
        if (end == NULL)
            return;
        memmove(date, end + 2, strlen(end + 2) + 1);
    }
}

/* A Date line that is there still has not come whole. */
static bool is_short(const struct buf *in, const char *want)
{
    return in->len < strlen(want) || strstr((const char *)in->data, "Date: ") != NULL;
}

/* Everything up to the close, without the Date lines; or at least as much as `want` has, and what comes
 * right behind it. */
static char *talk(struct net_fixture *f, struct bytes request, size_t chunk, const char *want)
{
    struct peer p = {.fd = net_fixture_dial(f)};
    struct buf in = {0};
    struct pollfd pfd = {.fd = p.fd, .events = POLLIN};

    if (chunk == 0)
        peer_send(&p, request);
    else
        peer_send_slowly(&p, request, chunk);
    *buf_reserve(&in, 1) = '\0';
    while (poll(&pfd, 1, is_short(&in, want) ? PATIENCE_MS : SURPLUS_MS) > 0) {
        ssize_t n = recv(p.fd, buf_reserve(&in, 65537), 65536, 0);
        if (n <= 0) {
            buf_append(&in, "[closed]", sizeof "[closed]");
            break;
        }
        in.len += (size_t)n;
        in.data[in.len] = '\0';
        drop_dates((char *)in.data);
        in.len = strlen((char *)in.data);
    }
    close(p.fd);
    return (char *)in.data;
}

static const struct {
    const char *name, *request, *want;
} exchanges[] = {
    {"path and query are decoded", "GET /show%20me?a=1&b=2&b=x%2Fy+z HTTP/1.1\r\nHost: h:1\r\n\r\n",
     "HTTP/1.1 200 OK\r\n" CORS
     "Content-Type: text/plain\r\nContent-Length: 34\r\n\r\nGET host=h:1 body=0 second b=x/y z"},
    {"two slashes are one", "HEAD //show%20me HTTP/1.1\r\nHost: h\r\n\r\n",
     "HTTP/1.1 200 OK\r\n" CORS "Content-Type: text/plain\r\nContent-Length: 34\r\n\r\n"},
    {"a body", "POST /show%20me HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\nabc",
     "HTTP/1.1 200 OK\r\n" CORS
     "Content-Type: text/plain\r\nContent-Length: 34\r\n\r\nPOST host=h body=3 second b=(none)"},
    {"a chunked body",
     "POST /show%20me HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n",
     "HTTP/1.1 200 OK\r\n" CORS
     "Content-Type: text/plain\r\nContent-Length: 34\r\n\r\nPOST host=h body=3 second b=(none)"},
    {"HEAD has no body", "HEAD /x HTTP/1.1\r\nHost: h\r\n\r\n",
     "HTTP/1.1 404 Not Found\r\n" CORS
     "Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\nContent-Length: 19\r\n\r\n"},
    {"OPTIONS", "OPTIONS /x HTTP/1.1\r\nHost: h\r\n\r\n", "HTTP/1.1 200 OK\r\n" CORS "Content-Length: 0\r\n\r\n"},
    {"close", "GET /x HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
     "HTTP/1.1 404 Not Found\r\n" CORS "Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: "
     "nosniff\r\nContent-Length: 19\r\nConnection: close\r\n\r\n"
     "404 page not found\n[closed]"},
    {"HTTP/1.0 closes", "OPTIONS /x HTTP/1.0\r\n\r\n",
     "HTTP/1.0 200 OK\r\n" CORS "Content-Length: 0\r\nConnection: close\r\n\r\n[closed]"},
    {"an upgrade is not taken", "OPTIONS /x HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n",
     "HTTP/1.1 200 OK\r\n" CORS "Content-Length: 0\r\n\r\n"},
    {"no Host", "GET /x HTTP/1.1\r\n\r\n",
     "HTTP/1.1 400 Bad Request: missing required Host header\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: "
     "close\r\n\r\n"
     "400 Bad Request: missing required Host header[closed]"},
    {"two Hosts", "GET /x HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
     "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad "
     "Request[closed]"},
    {"a broken escape", "GET /%zz HTTP/1.1\r\nHost: a\r\n\r\n",
     "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad "
     "Request[closed]"},
    {"a broken header", "GET /x HTTP/1.1\r\nHost h\r\n\r\n",
     "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad "
     "Request[closed]"},
    {"a blank before the colon", "GET /x HTTP/1.1\r\nHost : h\r\n\r\n",
     "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad "
     "Request[closed]"},
    {"a Host that is none", "GET /x HTTP/1.1\r\nHost: h i\r\n\r\n",
     "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad "
     "Request[closed]"},
    {"two requests in one go", "OPTIONS /x HTTP/1.1\r\nHost: h\r\n\r\nOPTIONS /y HTTP/1.1\r\nHost: h\r\n\r\n",
     "HTTP/1.1 200 OK\r\n" CORS "Content-Length: 0\r\n\r\nHTTP/1.1 200 OK\r\n" CORS "Content-Length: 0\r\n\r\n"},
    {"HEAD without a Host", "HEAD /x HTTP/1.1\r\n\r\n",
     "HTTP/1.1 400 Bad Request: missing required Host header\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: "
     "close\r\n\r\n[closed]"},
    {"OPTIONS of the server", "OPTIONS * HTTP/1.1\r\nHost: h\r\n\r\n",
     "HTTP/1.1 200 OK\r\n" CORS "Content-Length: 0\r\n\r\n"},
    {"only OPTIONS asks the server itself", "GET * HTTP/1.1\r\nHost: h\r\n\r\n",
     "HTTP/1.1 400 Bad Request\r\n" CORS "Content-Length: 0\r\n\r\n"},
    {"a method that nobody knows, and the next request",
     "BREW /show%20me HTTP/1.1\r\nHost: h\r\n\r\n\r\nget /show%20me HTTP/1.1\r\nHost: h\r\n\r\n",
     "HTTP/1.1 200 OK\r\n" CORS
     "Content-Type: text/plain\r\nContent-Length: 34\r\n\r\nBREW host=h body=0 second b=(none)HTTP/1.1 200 OK\r\n" CORS
     "Content-Type: text/plain\r\nContent-Length: 33\r\n\r\nget host=h body=0 second b=(none)"},
    {"a method that is none", "G(T /x HTTP/1.1\r\nHost: h\r\n\r\n",
     "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad "
     "Request[closed]"},
    {"letters of header values do not matter",
     "POST /show%20me HTTP/1.1\r\nhOST: h\r\nTransfer-Encoding: Chunked\r\nConnection: "
     "Close\r\n\r\n1\r\nx\r\n0\r\n\r\n",
     "HTTP/1.1 200 OK\r\n" CORS "Content-Type: text/plain\r\nContent-Length: 34\r\nConnection: close\r\n\r\n"
     "POST host=h body=1 second b=(none)[closed]"},
    {"100-Continue", "POST /show%20me HTTP/1.1\r\nHost: h\r\nexpect: 100-Continue\r\nContent-Length: 1\r\n\r\nx",
     "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n" CORS
     "Content-Type: text/plain\r\nContent-Length: 34\r\n\r\nPOST host=h body=1 second b=(none)"},
    {"100-continue in HTTP/1.0 means nothing",
     "POST /show%20me HTTP/1.0\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\nx",
     "HTTP/1.0 200 OK\r\n" CORS "Content-Type: text/plain\r\nContent-Length: 34\r\nConnection: close\r\n\r\n"
     "POST host=h body=1 second b=(none)[closed]"},
    {"an expectation that we do not meet",
     "POST /show%20me HTTP/1.1\r\nHost: h\r\nExpect: tea\r\nContent-Length: 1\r\n\r\n",
     "HTTP/1.1 417 Expectation Failed\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n"
     "417 Expectation Failed[closed]"},
    {"100-continue", "POST /show%20me HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\nx",
     "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n" CORS
     "Content-Type: text/plain\r\nContent-Length: 34\r\n\r\nPOST host=h body=1 second b=(none)"},
};

Test(http1, every_request_is_answered_however_it_is_cut)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});

    for (size_t i = 0; i < ARRAY_LEN(exchanges); i++) {
        for (size_t chunk = 0; chunk <= 3; chunk += 3) {
            char *got = talk(f, bytes_str(exchanges[i].request), chunk, exchanges[i].want);
            cr_expect_str_eq(got, exchanges[i].want, "%s (chunk %zu):\n got %s\nwant %s", exchanges[i].name, chunk, got,
                             exchanges[i].want);
            mem_free(got);
        }
    }
    net_fixture_stop(f);
}

Test(http1, heads_and_bodies_are_bounded)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct buf request = {0};
    char *got;

    buf_append_str(&request, "GET /x HTTP/1.1\r\nHost: h\r\nX-Large: ");
    memset(buf_reserve(&request, 70000), 'a', 70000);
    buf_advance(&request, 70000);
    buf_append_str(&request, "\r\n\r\n");
    got = talk(f, buf_bytes(&request), 0, "HTTP/1.1 431 ");
    cr_expect(strncmp(got, "HTTP/1.1 431 ", 13) == 0, "%s", got);
    mem_free(got);

    buf_clear(&request);
    buf_append_str(&request, "POST /x HTTP/1.1\r\nHost: h\r\nContent-Length: 3000000\r\n\r\n");
    memset(buf_reserve(&request, 3000000), 'a', 3000000);
    buf_advance(&request, 3000000);
    got = talk(f, buf_bytes(&request), 0, "HTTP/1.1 413 ");
    cr_expect(strncmp(got, "HTTP/1.1 413 ", 13) == 0, "%.100s", got);
    mem_free(got);
    buf_deinit(&request);
    net_fixture_stop(f);
}

Test(http1, a_listed_origin_is_allowed_and_another_is_not)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.cors = "http://good:1"});
    static const char plain[] = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
    char *got = talk(f, bytes_str("OPTIONS / HTTP/1.1\r\nHost: h\r\nOrigin: http://good:1\r\n\r\n"), 0, plain);

    cr_expect(strstr(got, "Access-Control-Allow-Origin: http://good:1\r\n") != NULL, "%s", got);
    mem_free(got);
    got = talk(f, bytes_str("OPTIONS / HTTP/1.1\r\nHost: h\r\nOrigin: http://bad:1\r\n\r\n"), 0, plain);
    cr_expect_str_eq(got, plain);
    mem_free(got);
    net_fixture_stop(f);
}

Test(http1, a_host_outside_the_whitelist_is_misdirected)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.host_whitelist = "good"});
    char *got =
        talk(f, bytes_str("GET /x HTTP/1.1\r\nHost: evil:2379\r\n\r\n"), 0, "HTTP/1.1 421 Misdirected Request\r\n");

    cr_expect(strncmp(got, "HTTP/1.1 421 Misdirected Request\r\n", 34) == 0, "%s", got);
    mem_free(got);
    got = talk(f, bytes_str("GET /x HTTP/1.1\r\nHost: Good:2379\r\n\r\n"), 0, "HTTP/1.1 404 ");
    cr_expect(strncmp(got, "HTTP/1.1 404 ", 13) == 0, "%s", got);
    mem_free(got);
    net_fixture_stop(f);
}

Test(http1, a_handler_that_waits_is_told_when_the_server_closes)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){0});
    struct peer p = {.fd = net_fixture_dial(f)};

    peer_send(&p, bytes_str("GET /hold HTTP/1.1\r\nHost: h\r\n\r\n"));
    cr_expect(net_fixture_wait(f, offsetof(struct net_counters, messages), 1));
    net_fixture_close(f, 50);
    cr_expect(net_fixture_wait(f, offsetof(struct net_counters, http_gone), 1));
    close(p.fd);
    net_fixture_stop(f);
}

Test(http1, a_listener_without_http_or_grpc_serves_only_the_other)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.no_http = true});
    struct peer p;
    char *got = talk(f, bytes_str("GET /x HTTP/1.1\r\nHost: h\r\n\r\n"), 0, "[closed]");

    cr_expect_str_eq(got, "[closed]");
    mem_free(got);
    net_fixture_stop(f);

    f = net_fixture_start(&(struct net_fixture_options){.no_grpc = true});
    peer_open(&p, net_fixture_dial(f));
    cr_expect_str_eq(peer_await(&p, "CLOSED"), "CLOSED\n");
    peer_close(&p);
    net_fixture_stop(f);
}
