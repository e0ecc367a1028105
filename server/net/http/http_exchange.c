#include "server/net/http/http_private.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>
#include <strings.h>

#include "base/mem.h"
#include "base/url.h"
#include "server/net/codec/http_head.h"
#include "server/net/conn/conn.h"
#include "server/net/http/http1.h"
#include "server/net/tls/tls.h"

static struct bytes skip(struct bytes b, size_t n)
{
    return bytes_of(b.data + n, b.len - n);
}

static bool equal_ignoring_case(struct bytes a, struct bytes b)
{
    return a.len == b.len && (a.len == 0 || strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0);
}

/* Whatever their case. */
static bool same_letters(struct bytes a, const char *b)
{
    return equal_ignoring_case(a, bytes_str(b));
}

/* --- life ---------------------------------------------------------------------------------------------------- */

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
        [HTTP_FORWARDED] = BYTES_LIT("forwarded"),
        [HTTP_FORWARDED_FOR] = BYTES_LIT("x-forwarded-for"),
        [HTTP_ACCEPT_LANGUAGE] = BYTES_LIT("accept-language"),
    };

    for (size_t i = 0; i < HTTP_HEADER_COUNT; i++) {
        if (bytes_eq(names[i], name)) {
            *out = (enum http_header)i;
            return true;
        }
    }
    return false;
}

struct http_exchange *http_exchange_new(struct conn *c)
{
    struct http_exchange *x = mem_zalloc(sizeof *x);

    x->c = c;
    x->account = c == NULL ? NULL : client_account_ref(c->account);
    x->request.arena = &x->arena;
    return x;
}

static void free_exchange(struct http_exchange *x)
{
    client_account_unref(x->account);
    arena_deinit(&x->arena);
    mem_free(x);
}

void http_exchange_gone(struct http_exchange *x)
{
    x->c = NULL;
    x->call = NULL;
    x->taker = NULL;
    if (x->dispatched && x->request.gone == NULL)
        return; /* the handler knows nothing and will answer; that frees it */
    if (x->dispatched)
        x->request.gone(&x->request);
    free_exchange(x);
}

bool http_exchange_cut_off(struct http_exchange *x)
{
    const struct bytes body = BYTES_LIT("{\"code\":14,\"message\":\"etcdserver: server stopped\"}");

    if (!x->dispatched || x->streams)
        return false;
    if (x->call != NULL)
        x->stream->reply(x, 503, "application/json", "", body);
    else
        http1_reply(x, 503, "application/json", "", body);
    http_exchange_gone(x);
    return true;
}

void http_reply(struct http_request *r, int status, const char *content_type, const char *headers, struct bytes body)
{
    struct http_exchange *x = LIST_ENTRY(r, struct http_exchange, request);

    if (x->taker != NULL)
        x->taker->reply(x->taker, status, content_type, headers, body);
    else if (x->c != NULL && x->call != NULL)
        x->stream->reply(x, status, content_type, headers, body);
    else if (x->c != NULL)
        http1_reply(x, status, content_type, headers, body);
    free_exchange(x);
}

void http_stream_begin(struct http_request *r, int status, const char *content_type, const char *headers)
{
    struct http_exchange *x = LIST_ENTRY(r, struct http_exchange, request);

    assert(r->gone != NULL); /* so there is a connection */
    x->streams = true;
    if (x->taker != NULL)
        x->taker->begin(x->taker, status, content_type, headers);
    else if (x->call != NULL)
        x->stream->begin(x, status, content_type, headers);
    else
        http1_stream_begin(x, status, content_type, headers);
}

struct bytes http_websocket_token(const struct http_request *r)
{
    static const char scheme[] = "Bearer,";
    struct bytes list = r->headers[HTTP_WEBSOCKET_PROTOCOL];

    if (list.len < sizeof scheme || memcmp(list.data, scheme, sizeof scheme - 1) != 0)
        return (struct bytes){0};
    list = skip(list, sizeof scheme - 1);
    while (list.len > 0 && list.data[0] == ' ')
        list = skip(list, 1);
    return list;
}

bool http_websocket_accept(struct http_request *r)
{
    struct http_exchange *x = LIST_ENTRY(r, struct http_exchange, request);

    if (x->taker != NULL || x->call != NULL || !same_letters(r->headers[HTTP_UPGRADE], "websocket") ||
        r->headers[HTTP_WEBSOCKET_KEY].len == 0 || !bytes_eq(r->method, BYTES_LIT("GET")))
        return false;
    x->streams = true;
    http1_websocket_accept(x);
    return true;
}

void http_stream_send(struct http_request *r, struct bytes part)
{
    struct http_exchange *x = LIST_ENTRY(r, struct http_exchange, request);

    if (part.len == 0 || x->is_head)
        return;
    if (x->taker != NULL)
        x->taker->part(x->taker, part);
    else if (x->call != NULL)
        x->stream->send(x->call, part);
    else
        http1_stream_send(x, part);
}

static void end_stream(struct http_request *r, bool is_complete)
{
    struct http_exchange *x = LIST_ENTRY(r, struct http_exchange, request);

    if (x->taker != NULL)
        x->taker->end(x->taker, is_complete);
    else if (x->call != NULL)
        x->stream->end(x->call, is_complete);
    else
        http1_stream_end(x, is_complete);
    free_exchange(x);
}

void http_stream_end(struct http_request *r)
{
    end_stream(r, true);
}

void http_stream_abort(struct http_request *r)
{
    end_stream(r, false);
}

size_t http_stream_queued(const struct http_request *r)
{
    const struct http_exchange *x = LIST_ENTRY(r, const struct http_exchange, request);

    if (x->taker != NULL)
        return x->taker->unread(x->taker);
    return x->call != NULL ? x->stream->queued(x->call) : http1_queued(x->c);
}

struct client_account *http_client_account(const struct http_request *r)
{
    return LIST_ENTRY(r, const struct http_exchange, request)->account;
}

struct bytes http_tls_common_name(const struct http_request *r)
{
    const struct http_exchange *x = LIST_ENTRY(r, const struct http_exchange, request);

    if (x->taker != NULL)
        return x->taker->common_name;
    return x->c == NULL || x->c->tls == NULL ? (struct bytes){0} : tls_common_name(x->c->tls);
}

struct bytes http_caller_name(const struct http_request *r)
{
    const struct bytes scheme = BYTES_LIT("https://");
    const bool is_own_page = bytes_start_with(r->origin, scheme) && bytes_eq(skip(r->origin, scheme.len), r->host);
    const bool is_forwarded = r->headers[HTTP_FORWARDED].data != NULL || r->headers[HTTP_FORWARDED_FOR].data != NULL;

    return (r->origin.len == 0 || is_own_page) && !is_forwarded ? http_tls_common_name(r) : (struct bytes){0};
}

/* --- targets and queries --------------------------------------------------------------------------------------- */

/* False: a broken escape. */
static bool percent_decode(struct arena *a, struct bytes in, bool plus_is_space, struct bytes *out)
{
    uint8_t *to = arena_alloc(a, in.len + 1);

    if (url_has_broken_escape(in))
        return false;
    *out = bytes_of(to, plus_is_space ? url_unescape_query(in, to) : url_unescape(in, to));
    return true;
}

/* http://host/ and /health, joined, have two slashes; the reference sends who asks so to the path
 * with one. */
static struct bytes single_slashes(struct arena *a, struct bytes path)
{
    uint8_t *to = arena_alloc(a, path.len);
    size_t n = 0;

    for (size_t i = 0; i < path.len; i++) {
        if (path.data[i] != '/' || n == 0 || to[n - 1] != '/')
            to[n++] = path.data[i];
    }
    return bytes_of(to, n);
}

bool http_exchange_set_target(struct http_exchange *x, struct bytes target)
{
    const uint8_t *at;

    target = http_target_path(target);
    if (target.len == 1 && target.data[0] == '*') { /* OPTIONS * */
        x->request.path = BYTES_LIT("*");
        return true;
    }
    if (target.len == 0 || target.data[0] != '/')
        return false;
    at = memchr(target.data, '?', target.len);
    if (at != NULL) {
        x->request.query = arena_copy(&x->arena, skip(target, (size_t)(at - target.data) + 1));
        target.len = (size_t)(at - target.data);
    }
    return percent_decode(&x->arena, single_slashes(&x->arena, target), false, &x->request.path);
}

struct bytes http_query_next(struct arena *const arena, struct bytes *const query, const char *const name,
                             bool *const found)
{
    *found = false;
    while (query->len > 0) {
        const uint8_t *amp = memchr(query->data, '&', query->len), *eq;
        struct bytes pair = {query->data, amp == NULL ? query->len : (size_t)(amp - query->data)};
        struct bytes key = pair, value = {0};

        *query = skip(*query, pair.len + (amp != NULL));
        eq = pair.len == 0 ? NULL : memchr(pair.data, '=', pair.len);
        if (eq != NULL) {
            key.len = (size_t)(eq - pair.data);
            value = skip(pair, key.len + 1);
        }
        if (key.len < strlen(name) || !percent_decode(arena, key, true, &key) || !bytes_eq(key, bytes_str(name)))
            continue;
        if (!percent_decode(arena, value, true, &value))
            continue;
        *found = true;
        return value;
    }
    return (struct bytes){0};
}

/* --- what every listener does before its handler ------------------------------------------------------------------ */

/* --cors requires a port, and a browser leaves out the scheme's default. */
static bool is_same_origin(const char *listed, struct bytes origin)
{
    const struct bytes url = bytes_str(listed);

    return bytes_eq(url, origin) ||
           (bytes_start_with(url, origin) && strcmp(listed + origin.len, url_is_secure(listed) ? ":443" : ":80") == 0);
}

static bool cors_lists(const struct http_site *o, struct bytes origin)
{
    for (size_t i = 0; i < o->cors_count; i++) {
        if (strcmp(o->cors[i], "*") == 0 || is_same_origin(o->cors[i], origin))
            return true;
    }
    return false;
}

void http_cors_lines(const struct conn *c, struct bytes origin, struct http_cors *out)
{
    const struct http_site *o = c->port->http;
    struct bytes allowed = {0};

    out->count = 0;
    for (size_t i = 0; i < o->cors_count && allowed.len == 0; i++) {
        if (strcmp(o->cors[i], "*") == 0)
            allowed = BYTES_LIT("*");
    }
    if (allowed.len == 0 && cors_lists(o, origin))
        allowed = origin;
    if (allowed.len == 0)
        return;
    out->count = 3;
    out->lines[0].name = "access-control-allow-methods";
    out->lines[0].value = BYTES_LIT("POST, GET, OPTIONS, PUT, DELETE");
    out->lines[1].name = "access-control-allow-origin";
    out->lines[1].value = allowed;
    out->lines[2].name = "access-control-allow-headers";
    out->lines[2].value = BYTES_LIT("accept, content-type, authorization");
}

/* Without the port; "[::1]:80" is ::1. */
static struct bytes host_name(struct bytes host)
{
    const uint8_t *colon;

    if (host.len > 0 && host.data[0] == '[') {
        const uint8_t *end = memchr(host.data, ']', host.len);
        return end == NULL ? host : bytes_of(host.data + 1, (size_t)(end - host.data) - 1);
    }
    colon = host.len == 0 ? NULL : memchr(host.data, ':', host.len);
    return colon == NULL ? host : bytes_of(host.data, (size_t)(colon - host.data));
}

static bool host_allowed(const struct conn *c, struct bytes host)
{
    const struct http_site *o = c->port->http;

    host = host_name(host);
    for (size_t i = 0; i < o->host_whitelist_count; i++) {
        if (strcmp(o->host_whitelist[i], "*") == 0 || same_letters(host, o->host_whitelist[i]))
            return true;
    }
    return c->secure;
}

static bool is_ip_address(struct bytes name)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;

    return bytes_to_str(name, text, sizeof text) &&
           (inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1);
}

static bool is_host_of(const char *const *urls, size_t count, struct bytes name)
{
    for (size_t i = 0; i < count; i++) {
        struct url url;

        if (url_parse(urls[i], &url) && !url.is_unix && equal_ignoring_case(host_name(bytes_str(url.rest)), name))
            return true;
    }
    return false;
}

/* A "*" in the whitelist is the default, and vouches for no name. */
static bool is_whitelisted(const struct http_site *o, struct bytes name)
{
    for (size_t i = 0; i < o->host_whitelist_count; i++) {
        if (strcmp(o->host_whitelist[i], "*") != 0 && same_letters(name, o->host_whitelist[i]))
            return true;
    }
    return false;
}

bool http_host_is_own(const struct http_request *r)
{
    const struct http_exchange *x = LIST_ENTRY(r, const struct http_exchange, request);
    const struct bytes name = host_name(r->host);
    const struct http_site *o;

    if (x->taker != NULL)
        return x->taker->host_is_own;
    o = x->c->port->http;
    return x->c->secure || name.len == 0 || is_ip_address(name) || same_letters(name, "localhost") ||
           is_host_of(o->advertised_urls, o->advertised_url_count, name) || is_whitelisted(o, name);
}

/* An origin that equals the Host header is not enough: the page's own name may have been rebound to this member. */
bool http_origin_allowed(const struct http_request *r)
{
    const struct http_exchange *x = LIST_ENTRY(r, const struct http_exchange, request);
    const uint8_t *scheme_end;

    if (r->origin.len == 0)
        return true;
    if (x->taker != NULL)
        return x->taker->origin_allowed;
    if (cors_lists(x->c->port->http, r->origin))
        return true;
    scheme_end = memmem(r->origin.data, r->origin.len, "://", 3);
    return scheme_end != NULL && r->host.len > 0 &&
           equal_ignoring_case(skip(r->origin, (size_t)(scheme_end - r->origin.data) + 3), r->host) &&
           http_host_is_own(r);
}

/* With --cors, a foreign page learns from the missing headers that it is refused, as on etcd. */
static bool responds_to_options(const struct http_exchange *x)
{
    const struct http_site *o = x->c->port->http;

    return !o->passes_options && (o->cors_count > 0 || http_origin_allowed(&x->request));
}

void http_exchange_dispatch(struct http_exchange *x)
{
    const struct http_site *o = x->c->port->http;
    static const char not_allowed[] = "the Host header of this request is not allowed\n"
                                      "(see --host-whitelist, which protects against DNS rebinding)\n";

    bool is_options = bytes_eq(x->request.method, BYTES_LIT("OPTIONS"));
    bool is_server = bytes_eq(x->request.path, BYTES_LIT("*"));

    x->dispatched = true;
    if (!host_allowed(x->c, x->request.host))
        http_reply(&x->request, 421, "text/plain; charset=utf-8", "X-Content-Type-Options: nosniff\r\n",
                   BYTES_LIT(not_allowed));
    else if (is_options && (is_server || responds_to_options(x)))
        http_reply(&x->request, 200, NULL, "", (struct bytes){0});
    else if (is_server)
        http_reply(&x->request, 400, NULL, "", (struct bytes){0});
    else
        o->http.handle(o->http.ctx, &x->request);
}

static const struct {
    int status;
    const char *text;
} status_texts[] = {
    {200, "OK"},
    {204, "No Content"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {408, "Request Timeout"},
    {409, "Conflict"},
    {410, "Gone"},
    {412, "Precondition Failed"},
    {413, "Request Entity Too Large"},
    {415, "Unsupported Media Type"},
    {417, "Expectation Failed"},
    {421, "Misdirected Request"},
    {429, "Too Many Requests"},
    {499, "status code 499"}, /* has no name: the client gave up */
    {431, "Request Header Fields Too Large"},
    {500, "Internal Server Error"},
    {501, "Not Implemented"},
    {503, "Service Unavailable"},
    {504, "Gateway Timeout"},
};

const char *http_status_text(int status)
{
    for (size_t i = 0; i < ARRAY_LEN(status_texts); i++) {
        if (status_texts[i].status == status)
            return status_texts[i].text;
    }
    return "Status";
}
