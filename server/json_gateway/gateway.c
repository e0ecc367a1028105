#include "server/json_gateway/gateway.h"

#include <assert.h>
#include <stdio.h>

#include "base/json/write.h"
#include "base/mem.h"
#include "server/json_gateway/json_decode.h"
#include "server/json_gateway/json_encode.h"
#include "server/json_gateway/routes.h"
#include "server/net/codec/grpc_text.h"
#include "server/net/grpc/local_calls.h"

enum {
    BODY_SLACK_BYTES = 64 * 1024, /* for names and white space around one large value */
    LINE_KEEP_BYTES = 256 * 1024,
};

struct gateway {
    struct gateway_options o;
    struct local_calls *calls;
    const struct route *routes;
    size_t route_count;
    const struct grpc_method **methods; /* of each route */
    /* Caches the last message of any stream with its type and its JSON line, because all watchers of a key get the same
     * one. */
    struct buf message, line;
    const ProtobufCMessageDescriptor *kind;
};

struct exchange { /* one request, in its arena */
    struct gateway *g;
    struct http_request *request;
    const struct route *route;
    struct local_call *call;
    struct buf answer;           /* of a unary call: what is not sent yet */
    struct json_encoder encoder; /* of a response that arrives in parts */
    bool stream, begun;
};

static const char json_type[] = "application/json";
static const char grpc_type_header[] = "Grpc-Metadata-Content-Type: application/grpc\r\n";

/* --- errors ---------------------------------------------------------------------------------------------------------- */

static int http_status_of(enum grpc_code code)
{
    static const int statuses[GRPC_CODE_COUNT] = {
        [GRPC_OK] = 200,
        [GRPC_CANCELLED] = 499,
        [GRPC_UNKNOWN] = 500,
        [GRPC_INVALID_ARGUMENT] = 400,
        [GRPC_DEADLINE_EXCEEDED] = 504,
        [GRPC_NOT_FOUND] = 404,
        [GRPC_ALREADY_EXISTS] = 409,
        [GRPC_PERMISSION_DENIED] = 403,
        [GRPC_RESOURCE_EXHAUSTED] = 429,
        [GRPC_FAILED_PRECONDITION] = 400,
        [GRPC_ABORTED] = 409,
        [GRPC_OUT_OF_RANGE] = 400,
        [GRPC_UNIMPLEMENTED] = 501,
        [GRPC_INTERNAL] = 500,
        [GRPC_UNAVAILABLE] = 503,
        [GRPC_DATA_LOSS] = 500,
        [GRPC_UNAUTHENTICATED] = 401,
    };

    return statuses[code];
}

static void append_error(struct buf *out, const char *name, enum grpc_code code, struct bytes text)
{
    json_begin_object(out, name);
    json_write_int(out, "code", code);
    json_write_styled(out, "message", text, JSON_STYLE_PLAIN);
    json_end_object(out);
}

static void reply_error(struct http_request *r, enum grpc_code code, struct bytes text)
{
    struct buf body = {0};
    const char *headers = "";

    append_error(&body, NULL, code, text);
    if (code == GRPC_UNAUTHENTICATED)
        headers = grpc_printf(r->arena, "Www-Authenticate: %.*s\r\n", (int)text.len, text.data);
    http_reply(r, http_status_of(code), json_type, headers, buf_bytes(&body));
    buf_deinit(&body);
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

static void begin_stream(struct exchange *x, int status, const char *type, const char *headers)
{
    x->begun = true;
    http_stream_begin(x->request, status, type, headers);
}

static void make_line(struct gateway *g, const ProtobufCMessageDescriptor *kind, struct bytes message)
{
    g->kind = kind;
    buf_clear(&g->message);
    buf_append_bytes(&g->message, message);
    buf_clear(&g->line);
    json_begin_object(&g->line, NULL);
    json_write_name(&g->line, "result");
    json_encode(kind, message, &g->line);
    json_end_object(&g->line);
    buf_append_byte(&g->line, '\n');
}

static void send_line(struct exchange *x, struct bytes message)
{
    struct gateway *g = x->g;

    if (g->kind != x->route->answer || !bytes_eq(buf_bytes(&g->message), message))
        make_line(g, x->route->answer, message);
    http_stream_send(x->request, buf_bytes(&g->line));
    if (g->line.cap <= LINE_KEEP_BYTES)
        return;
    buf_deinit(&g->line);
    buf_deinit(&g->message);
    g->kind = NULL;
}

static void on_message(void *ctx, struct bytes message)
{
    struct exchange *x = ctx;

    if (!x->stream) {
        json_encode(x->route->answer, message, &x->answer);
        return;
    }
    if (!x->begun)
        begin_stream(x, 200, json_type, grpc_type_header);
    send_line(x, message);
}

/* The last part waits for the call's status, so a response of one part has a length, and a failed one is never closed. */
static void on_part(void *ctx, struct bytes fields, bool is_last)
{
    struct exchange *x = ctx;
    struct buf text;

    if (x->encoder.kind == NULL)
        x->encoder = json_encode_begin(x->route->answer, &x->answer);
    json_encode_fields(&x->encoder, fields, &x->answer);
    if (is_last) {
        json_encode_end(&x->encoder, &x->answer);
        return;
    }
    if (!x->begun)
        begin_stream(x, 200, json_type, grpc_type_header);
    text = buf_take(&x->answer);
    http_stream_send(x->request, bytes_of(text.data, text.len - 1));
    buf_append_byte(&x->answer, text.data[text.len - 1]); /* it tells the writer whether a comma is due */
    buf_deinit(&text);
}

static void end_parts(struct http_request *r, enum grpc_code code, struct bytes rest)
{
    if (code != GRPC_OK) {
        http_stream_abort(r);
        return;
    }
    http_stream_send(r, rest);
    http_stream_end(r);
}

static void end_stream(struct exchange *x, enum grpc_code code, struct bytes text)
{
    struct buf line = {0};

    if (!x->begun)
        begin_stream(x, http_status_of(code), code == GRPC_OK ? "" : json_type, "");
    if (code != GRPC_OK) {
        json_begin_object(&line, NULL);
        append_error(&line, "error", code, text);
        json_end_object(&line);
        buf_append_byte(&line, '\n');
        http_stream_send(x->request, buf_bytes(&line));
        buf_deinit(&line);
    }
    http_stream_end(x->request);
}

static void on_closed(void *ctx, enum grpc_code code, struct bytes text)
{
    struct exchange *x = ctx;
    struct buf answer = buf_take(&x->answer); /* x is freed with the request */

    if (x->stream)
        end_stream(x, code, text);
    else if (x->begun)
        end_parts(x->request, code, buf_bytes(&answer));
    else if (code != GRPC_OK)
        reply_error(x->request, code, text);
    else
        http_reply(x->request, 200, json_type, grpc_type_header, buf_bytes(&answer));
    buf_deinit(&answer);
}

/* A short queue counts as empty, because client_reads() is not called when it drains. */
static size_t on_unread(void *ctx)
{
    const struct exchange *x = ctx;
    size_t queued;

    if (!x->begun)
        return x->answer.len;
    queued = http_stream_queued(x->request);
    return queued < GRPC_QUEUE_LOW ? 0 : queued;
}

/* --- requests -------------------------------------------------------------------------------------------------------- */

static void client_gone(struct http_request *r)
{
    struct exchange *x = r->handler_state;

    local_call_drop(x->call);
    buf_deinit(&x->answer);
}

/* A client that only half-closes also cancels the call, as in etcd. */
static void client_hung_up(struct http_request *r)
{
    const struct exchange *x = r->handler_state;

    local_call_finish(x->call, GRPC_CANCELLED, "context canceled");
}

static void client_reads(struct http_request *r)
{
    const struct exchange *x = r->handler_state;

    local_call_writable(x->call);
}

/* UINT64_MAX: no timeout, which is also what 0 means. False: an error response was sent. */
static bool read_timeout(struct http_request *r, uint64_t *ms)
{
    struct bytes value = r->headers[HTTP_GRPC_TIMEOUT];
    const char *why;

    *ms = UINT64_MAX;
    if (value.len == 0)
        return true;
    if (grpc_timeout_decode(r->arena, value, ms, &why) != OK) {
        reply_error(r, GRPC_INVALID_ARGUMENT,
                    bytes_str(grpc_printf(r->arena, "invalid grpc-timeout: %.*s", (int)value.len, value.data)));
        return false;
    }
    if (*ms == 0)
        *ms = UINT64_MAX;
    return true;
}

static void start_call(struct exchange *x, const struct grpc_method *method, uint64_t timeout_ms)
{
    struct http_request *r = x->request;
    const struct bytes *headers = r->headers;
    struct local_call_options o = {
        .method = method,
        .timeout_ms = timeout_ms,
        .token = headers[HTTP_METADATA_TOKEN],
        .authorization =
            headers[headers[HTTP_AUTHORIZATION].data != NULL ? HTTP_AUTHORIZATION : HTTP_METADATA_AUTHORIZATION],
        .hasleader = headers[HTTP_METADATA_HASLEADER],
        .client_api_version = headers[HTTP_METADATA_CLIENT_API_VERSION],
        .common_name = x->g->o.passes_certificate ? http_caller_name(r) : (struct bytes){0},
        .traceparent = headers[HTTP_METADATA_TRACEPARENT],
        .tracestate = headers[HTTP_METADATA_TRACESTATE],
        .account = http_client_account(r),
        .message = on_message,
        .part = on_part,
        .closed = on_closed,
        .unread = on_unread,
        .ctx = x,
    };

    if (o.authorization.data == NULL && x->begun)
        o.authorization = http_websocket_token(r);
    r->handler_state = x;
    r->gone = client_gone;
    r->hung_up = client_hung_up;
    r->writable = client_reads;
    x->call = local_call_start(x->g->calls, &o);
}

/* Sends each JSON value as a message. One that cannot be decoded silently ends the input, as in etcd. */
static void send_values(const struct exchange *x, struct bytes body)
{
    struct buf message = {0}, why = {0};

    while (json_more(&body) && json_decode(x->route->request, &body, &message, &why) == OK) {
        local_call_send(x->call, buf_bytes(&message));
        buf_clear(&message);
    }
    buf_deinit(&message);
    buf_deinit(&why);
}

/* A WebSocket message is a part of the request body, with one or more values. */
static void socket_message(struct http_request *r, struct bytes text)
{
    const struct exchange *x = r->handler_state;

    send_values(x, text);
}

/* Only for bidirectional streams: etcd leaves other calls waiting for an end of input that never comes. */
static bool run_socket(struct gateway *g, struct http_request *r, size_t route)
{
    struct exchange *x;

    if (g->methods[route]->kind != GRPC_BIDI || !http_websocket_accept(r))
        return false;
    x = arena_zalloc(r->arena, sizeof *x);
    *x = (struct exchange){.g = g, .request = r, .route = &g->routes[route], .stream = true, .begun = true};
    r->message = socket_message;
    start_call(x, g->methods[route], UINT64_MAX);
    return true;
}

static void run(struct gateway *g, struct http_request *r, size_t route)
{
    const struct grpc_method *method = g->methods[route];
    struct exchange *x = arena_zalloc(r->arena, sizeof *x);
    struct buf message = {0}, why = {0};
    struct bytes body = r->body;
    uint64_t timeout_ms;

    *x = (struct exchange){.g = g, .request = r, .route = &g->routes[route], .stream = method->kind != GRPC_UNARY};
    if (!read_timeout(r, &timeout_ms))
        return;
    if (method->kind == GRPC_BIDI) {
        start_call(x, method, timeout_ms);
        send_values(x, body);
        local_call_half_close(x->call);
    } else if (json_decode(x->route->request, &body, &message, &why) == OK) {
        start_call(x, method, timeout_ms);
        local_call_send(x->call, buf_bytes(&message));
    } else {
        reply_error(r, GRPC_INVALID_ARGUMENT, buf_bytes(&why));
    }
    buf_deinit(&message);
    buf_deinit(&why);
}

/* --- paths ----------------------------------------------------------------------------------------------------------- */

static const char root[] = "/v3/", old_root[] = "/v3beta/";

/* The path after the root is the same under /v3/ and /v3beta/. */
static bool path_is(struct bytes path, const char *route)
{
    size_t skip = strlen(bytes_start_with(path, bytes_str(root)) ? root : old_root);

    return bytes_eq(bytes_of(path.data + skip, path.len - skip), bytes_str(route + sizeof root - 1));
}

static size_t find_route(const struct gateway *g, struct bytes path)
{
    size_t i = 0;

    while (i < g->route_count && !path_is(path, g->routes[i].path))
        i++;
    return i;
}

static bool shows_a_name(const struct gateway *g, const struct http_request *r)
{
    return !g->o.passes_certificate && http_tls_common_name(r).len > 0 && g->o.auth_enabled(g->o.ctx);
}

void gateway_handle(void *ctx, struct http_request *r)
{
    struct gateway *g = ctx;
    size_t route = find_route(g, r->path);

    if (shows_a_name(g, r))
        http_reply(r, 400, "text/plain; charset=utf-8", "X-Content-Type-Options: nosniff\r\n",
                   BYTES_LIT("CommonName of client sending a request against gateway will be ignored and not used as "
                             "expected\n"));
    else if (route == g->route_count)
        reply_error(r, GRPC_NOT_FOUND, BYTES_LIT("Not Found"));
    else if (bytes_eq(r->method, BYTES_LIT("POST")))
        run(g, r, route);
    else if (!run_socket(g, r, route))
        reply_error(r, GRPC_UNIMPLEMENTED, BYTES_LIT("Method Not Allowed"));
}

/* --- creation and destruction ------------------------------------------------------------------------------------- */

size_t gateway_body_bytes_max(size_t message_bytes)
{
    return message_bytes + message_bytes / 2 + BODY_SLACK_BYTES; /* base64 takes a third more */
}

struct gateway *gateway_new(const struct gateway_options *o)
{
    struct gateway *g = mem_zalloc(sizeof *g);

    g->o = *o;
    g->calls = local_calls_new(o->runtime, &o->grpc);
    g->routes = gateway_routes(&g->route_count);
    g->methods = mem_zalloc(g->route_count * sizeof(struct grpc_method *));
    for (size_t i = 0; i < g->route_count; i++) {
        g->methods[i] = local_calls_method(g->calls, g->routes[i].method);
        assert(g->methods[i] != NULL);
    }
    return g;
}

void gateway_free(struct gateway *g)
{
    if (g == NULL)
        return;
    local_calls_free(g->calls);
    buf_deinit(&g->message);
    buf_deinit(&g->line);
    mem_free(g->methods);
    mem_free(g);
}
