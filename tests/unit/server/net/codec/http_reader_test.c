/* The HTTP/1.x reader. tests/lint/headers.py also runs this against llhttp, so every row holds for both libraries. */
#include <criterion/criterion.h>

#include "server/net/codec/http_reader.h"
#include "tests/unit/support/leak_check.h"

TestSuite(http_reader, .fini = leak_check, .timeout = 60);

static bool on_head(struct http_reader *r)
{
    return http_reader_header(r, "stop").data == NULL;
}

static bool on_body(struct http_reader *r, struct bytes part)
{
    buf_append_bytes(r->owner, part);
    return part.len == 0 || memchr(part.data, '!', part.len) == NULL;
}

static void describe_message(const struct http_reader *r, struct bytes body, struct buf *out)
{
    struct bytes name, value;

    if (r->is_response)
        buf_printf(out, "%d", r->message.status);
    buf_append_bytes(out, http_reader_method(r));
    buf_append_str(out, " ");
    buf_append_bytes(out, http_reader_target(r));
    buf_printf(out, " %d.%d ", r->message.major, r->message.minor);
    for (size_t at = 0; http_reader_next_header(r, &at, &name, &value);)
        buf_printf(out, "%.*s=%.*s,", (int)name.len, name.data, (int)value.len, value.data);
    buf_append_str(out, "[");
    buf_append_bytes(out, body);
    buf_append_str(out, r->message.keep_alive ? "];" : "] close;");
}

/* Feeds `text` in pieces, and describes each message and how the input ends. */
static void expect_read(const char *name, bool is_response, struct bytes text, size_t piece, const char *want)
{
    static const struct http_reader_ops ops = {on_head, on_body};
    static const char *const ends[] = {"", "", "stopped", "malformed", "too large"};
    struct buf body = {0}, got = {0};
    enum http_read state = HTTP_READ_MORE;
    struct http_reader r;

    http_reader_init(&r, is_response, &ops, &body);
    while (text.len > 0 && state <= HTTP_READ_COMPLETE) {
        const size_t len = piece < text.len ? piece : text.len;
        struct bytes in = bytes_of(text.data, len);

        state = http_reader_feed(&r, &in);
        text = bytes_of(in.data, text.len - len + in.len);
        if (state == HTTP_READ_COMPLETE) {
            describe_message(&r, buf_bytes(&body), &got);
            buf_clear(&body);
            http_reader_next(&r);
        }
    }
    buf_append(&got, ends[state], strlen(ends[state]) + 1);
    cr_expect(strcmp((char *)got.data, want) == 0, "%s, in pieces of %zu: got \"%.200s\"", name, piece, got.data);
    http_reader_deinit(&r);
    buf_deinit(&body);
    buf_deinit(&got);
}

struct row {
    const char *name, *text, *want;
};

static void expect_rows(bool is_response, const struct row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        expect_read(rows[i].name, is_response, bytes_str(rows[i].text), 1, rows[i].want);
        expect_read(rows[i].name, is_response, bytes_str(rows[i].text), 4096, rows[i].want);
    }
}

#define GET         "GET / HTTP/1.1\r\n"
#define CHUNKED     GET "Transfer-Encoding: chunked\r\n\r\n"
#define GOT_CHUNKED "GET / 1.1 transfer-encoding=chunked,"

Test(http_reader, valid_requests_are_read)
{
    static const struct row rows[] = {
        {"headers", "GET /a?b=c HTTP/1.1\r\nHost: h:1\r\nX-Y:\t z \r\n\r\n", "GET /a?b=c 1.1 host=h:1,x-y=z ,[];"},
        {"empty values", GET "A:\r\nB: \r\nC: c\r\nD:\r\n\r\n", "GET / 1.1 a=,b=,c=c,d=,[];"},
        {"two requests", GET "Content-Length: 2\r\n\r\nab\r\n" GET "\r\n",
         "GET / 1.1 content-length=2,[ab];GET / 1.1 [];"},
        {"an incomplete body", GET "Content-Length: 2\r\n\r\na", ""},
        {"chunks", CHUNKED "2;x=y\r\nab\r\n1 \r\nc\r\n0\r\n\r\n", GOT_CHUNKED "[abc];"},
        {"a trailer", CHUNKED "1\r\na\r\n0\r\nT: t\r\n\r\n", GOT_CHUNKED "t=t,[a];"},
        {"an unknown method", "brew / HTTP/1.1\r\n\r\n", "brew / 1.1 [];"},
        {"PRI", "PRI * HTTP/2.0\r\n\r\n", "PRI * 2.0 [] close;"},
        {"CONNECT", "CONNECT h:1 HTTP/1.1\r\n\r\n" GET "\r\n", "CONNECT h:1 1.1 [];GET / 1.1 [];"},
        {"an absolute target", "GET http://h/a HTTP/1.1\r\n\r\n", "GET http://h/a 1.1 [];"},
        {"UTF-8 in the target", "GET /\xc3\xa4?\xc3\xb6 HTTP/1.1\r\n\r\n", "GET /\xc3\xa4?\xc3\xb6 1.1 [];"},
        {"UTF-8 in a value", GET "A: \xc3\xa4\r\n\r\n", "GET / 1.1 a=\xc3\xa4,[];"},
        {"an upgrade", GET "Connection: upgrade\r\nUpgrade: h2c\r\n\r\n" GET "\r\n",
         "GET / 1.1 connection=upgrade,upgrade=h2c,[];GET / 1.1 [];"},
        {"close", GET "Connection: Close\r\n\r\n", "GET / 1.1 connection=Close,[] close;"},
        {"HTTP/1.0", "GET / HTTP/1.0\r\n\r\n", "GET / 1.0 [] close;"},
        {"HTTP/1.0 with keep-alive", "GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
         "GET / 1.0 connection=keep-alive,[];"},
        {"a later minor version", "GET / HTTP/1.2\r\n\r\n", "GET / 1.2 [];"},
        {"bare line feeds", "GET / HTTP/1.1\nA: a\nB:\n\n", "GET / 1.1 a=a,b=,[];"},
        {"a length before a bare line feed", "GET / HTTP/1.1\nContent-Length: 1\n\na",
         "GET / 1.1 content-length=1,[a];"},
        {"chunks after a bare line feed", "GET / HTTP/1.1\nTransfer-Encoding: chunked\n\n1\r\na\r\n0\r\n\r\n",
         GOT_CHUNKED "[a];"},
        {"one bare line feed", GET "A: a\n\r\n", "GET / 1.1 a=a,[];"},
        {"a bare line feed at the end", GET "A: a\r\n\n", "GET / 1.1 a=a,[];"},
        {"a bare line feed after the version", "GET / HTTP/1.1\n\r\n", "GET / 1.1 [];"},
        {"a folded line", GET "A: a\r\n b\r\n\r\n", "GET / 1.1 a=a b,[];"},
        {"stopped at the head", GET "Stop: 1\r\n\r\n", "stopped"},
        {"stopped in the body", GET "Content-Length: 2\r\n\r\n!a", "stopped"},
    };

    expect_rows(false, rows, ARRAY_LEN(rows));
}

Test(http_reader, malformed_requests_are_rejected)
{
    static const char *const texts[] = {
        "G(T / HTTP/1.1\r\n\r\n",
        " / HTTP/1.1\r\n\r\n",
        "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA / HTTP/1.1\r\n\r\n",
        "GET \xc3 HTTP/1.1\r\n\r\n",
        "GET / HTTP/1.1\xc3\r\n\r\n",
        "GET a HTTP/1.1\r\n\r\n",
        "GET /\x01 HTTP/1.1\r\n\r\n",
        "GET / RTSP/1.0\r\n\r\n",
        "GET / HTTP/1.11\r\n\r\n",
        GET "Host : h\r\n\r\n",
        GET "Content-Length : 1\r\n\r\na",
        GET "Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n",
        GET " A: a\r\n\r\n",
        GET "A\r\n\r\n",
        GET ": a\r\n\r\n",
        GET "A(: a\r\n\r\n",
        GET "A: a\x01\r\n\r\n",
        GET "A: a\rb\r\n\r\n",
        GET "Content-Length: -1\r\n\r\n",
        GET "Content-Length: 1 1\r\n\r\n",
        GET "Content-Length: 1\r\n 1\r\n\r\naaaaaaaaaaa",
        GET "Content-Length:\r\n\r\n",
        GET "Content-Length: 99999999999999999999\r\n\r\n",
        GET "Content-Length: 1\r\nContent-Length: 1\r\n\r\na",
        GET "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        GET "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n0\r\n\r\n",
        GET "Transfer-Encoding: gzip\r\n\r\na",
        GET "Transfer-Encoding: chunked, gzip\r\n\r\n0\r\n\r\n",
        CHUNKED "x\r\n",
        CHUNKED "1\na\r\n0\r\n\r\n",
        CHUNKED "11111111111111111\r\n",
    };

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        expect_rows(false, &(struct row){texts[i], texts[i], "malformed"}, 1);
}

Test(http_reader, responses_are_read)
{
    static const struct row rows[] = {
        {"a length", "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\na", "200  1.1 content-length=1,[a];"},
        {"no content, twice", "HTTP/1.1 204 No Content\r\n\r\nHTTP/1.1 204\r\n\r\n", "204  1.1 [];204  1.1 [];"},
        {"chunks", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
         "200  1.1 transfer-encoding=chunked,[a];"},
        {"a body up to the end of the connection", "HTTP/1.1 200 OK\r\n\r\nabc!", "stopped"},
        {"not HTTP", "SSH-2.0\r\n", "malformed"},
    };

    expect_rows(true, rows, ARRAY_LEN(rows));
}

Test(http_reader, everything_but_the_body_is_limited)
{
    static const struct {
        const char *name, *before;
        char fill;
        size_t count;
        const char *want;
    } rows[] = {
        {"a target at the limit", "GET /", 'a', HTTP_HEAD_BYTES_MAX - 1, ""},
        {"a target", "GET /", 'a', HTTP_HEAD_BYTES_MAX, "too large"},
        {"a name", GET, 'a', HTTP_HEAD_BYTES_MAX, "too large"},
        {"a value", GET "A: ", 'a', HTTP_HEAD_BYTES_MAX, "too large"},
        {"blanks", GET "A:", ' ', 90000, "too large"},
        {"a chunk extension", CHUNKED "1;", 'a', 200000, "too large"},
        {"a body", GET "Content-Length: 300000\r\n\r\n", 'a', 200000, ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buf text = {0};

        buf_append_str(&text, rows[i].before);
        memset(buf_reserve(&text, rows[i].count), rows[i].fill, rows[i].count);
        buf_advance(&text, rows[i].count);
        expect_read(rows[i].name, false, buf_bytes(&text), 1000, rows[i].want);
        expect_read(rows[i].name, false, buf_bytes(&text), text.len, rows[i].want);
        buf_deinit(&text);
    }
}
