#include "server/net/http/http_head.h"

#include <limits.h>
#include <strings.h>
#include <time.h>

/* RFC 9110 5.6.2: what a token is made of. */
static bool is_token_byte(uint8_t b)
{
    return (b >= '0' && b <= '9') || (b >= 'a' && b <= 'z') || (b >= 'A' && b <= 'Z') ||
           (b != 0 && strchr("!#$%&'*+-.^_`|~", b) != NULL);
}

bool http_method_take(struct http_method_word *w, struct bytes *in)
{
    size_t at = 0;

    while (w->len == 0 && at < in->len && (in->data[at] == '\r' || in->data[at] == '\n'))
        at++;
    for (; at < in->len && is_token_byte(in->data[at]); at++) {
        if (w->len == HTTP_METHOD_BYTES_MAX)
            return false;
        w->text[w->len++] = (char)in->data[at];
    }
    *in = bytes_of(in->data + at, in->len - at);
    w->whole = in->len > 0;
    return !w->whole || (w->len > 0 && in->data[0] == ' ');
}

struct bytes http_method_known(const struct http_method_word *w)
{
#define METHOD(number, name, string) BYTES_LIT(#string),
    static const struct bytes known[] = {HTTP_METHOD_MAP(METHOD)};
#undef METHOD

    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        if (bytes_eq(known[i], http_method_text(w)))
            return known[i];
    }
    return BYTES_LIT("PATCH");
}

bool http_header_find(struct bytes name, enum http_header *out)
{
    static const struct bytes names[HTTP_HEADER_COUNT] = {
        [HTTP_AUTHORIZATION] = BYTES_LIT("authorization"),
        [HTTP_GRPC_TIMEOUT] = BYTES_LIT("grpc-timeout"),
        [HTTP_METADATA_TOKEN] = BYTES_LIT("grpc-metadata-token"),
        [HTTP_METADATA_AUTHORIZATION] = BYTES_LIT("grpc-metadata-authorization"),
        [HTTP_METADATA_HASLEADER] = BYTES_LIT("grpc-metadata-hasleader"),
        [HTTP_METADATA_CLIENT_API_VERSION] = BYTES_LIT("grpc-metadata-client-api-version"),
        [HTTP_METADATA_TRACEPARENT] = BYTES_LIT("grpc-metadata-traceparent"),
        [HTTP_METADATA_TRACESTATE] = BYTES_LIT("grpc-metadata-tracestate"),
        [HTTP_UPGRADE] = BYTES_LIT("upgrade"),
        [HTTP_WEBSOCKET_KEY] = BYTES_LIT("sec-websocket-key"),
        [HTTP_WEBSOCKET_PROTOCOL] = BYTES_LIT("sec-websocket-protocol"),
    };

    for (size_t i = 0; i < HTTP_HEADER_COUNT; i++) {
        if (bytes_eq(names[i], name)) {
            *out = (enum http_header)i;
            return true;
        }
    }
    return false;
}

bool http_is_host(struct bytes host)
{
    for (size_t i = 0; i < host.len; i++) {
        if (!is_token_byte(host.data[i]) && strchr("()*,:;=[]@/", host.data[i]) == NULL)
            return false;
    }
    return true;
}

struct bytes http_target_path(struct bytes target)
{
    const uint8_t *host = target.len == 0 || target.data[0] == '/' ? NULL : memmem(target.data, target.len, "://", 3);
    const uint8_t *end = target.data + target.len, *path;

    if (host == NULL)
        return target;
    path = memchr(host + 3, '/', (size_t)(end - host) - 3);
    return path == NULL ? BYTES_LIT("/") : bytes_of(path, (size_t)(end - path));
}

bool http_expects_continue(struct bytes expect)
{
    static const char word[] = "100-continue";

    return expect.len == sizeof word - 1 && strncasecmp((const char *)expect.data, word, expect.len) == 0;
}

enum http_expectation http_expectation(const http_parser *p, struct bytes expect)
{
    bool has_body = (p->flags & F_CHUNKED) != 0 || (p->content_length != 0 && p->content_length != ULLONG_MAX);

    while (expect.len > 0 && (expect.data[expect.len - 1] == ' ' || expect.data[expect.len - 1] == '\t'))
        expect.len--;
    if (expect.len == 0 || p->http_minor == 0)
        return HTTP_EXPECTS_NOTHING;
    if (!http_expects_continue(expect))
        return HTTP_EXPECTS_TOO_MUCH;
    return has_body ? HTTP_EXPECTS_CONTINUE : HTTP_EXPECTS_NOTHING;
}

void http_date(char out[HTTP_DATE_BYTES])
{
    time_t now = time(NULL);
    struct tm utc;

    gmtime_r(&now, &utc);
    strftime(out, HTTP_DATE_BYTES, "%a, %d %b %Y %H:%M:%S GMT", &utc);
}
