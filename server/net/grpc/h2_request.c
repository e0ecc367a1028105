#include "server/net/grpc/h2_request.h"

#include "base/mem.h"
#include "server/net/codec/grpc_text.h"
#include "server/net/codec/http_head.h"
#include "server/net/grpc/grpc_private.h"
#include "server/net/grpc/h2.h"

enum {
    FIELD_OVERHEAD = 32,          /* RFC 9113 6.5.2: what a field counts on top of its bytes */
    KEPT_TOKEN_BYTES_MAX = 4096,  /* by every connection; a JSON web token with an RSA signature takes 500 to 1500 */
    SMALL_HEAD_BYTES = 16 * 1024, /* of the arena, for what is kept of a head */
};

#define IS(b, literal) ((b).len == sizeof(literal) - 1 && memcmp((b).data, literal, sizeof(literal) - 1) == 0)

/* --- validity by HTTP/2's rules -------------------------------------------------------------------------------- */

static bool valid_name(struct bytes name)
{
    if (name.len == 0)
        return false;
    for (size_t i = 0; i < name.len; i++) {
        uint8_t b = name.data[i];
        if (b <= 0x20 || b >= 0x7f || (b >= 'A' && b <= 'Z') || b == ':')
            return false;
    }
    return true;
}

static bool plain_bytes(const uint8_t *p, size_t len)
{
    bool bad = false;

    for (size_t i = 0; i < len; i++)
        bad |= (p[i] < 0x20 && p[i] != '\t') || p[i] == 0x7f;
    return !bad;
}

/* Whether none of these eight is below a space or 0x7f. */
static bool plain_word(const uint8_t *p)
{
    const uint64_t ones = 0x0101010101010101u;
    uint64_t word, deleted;

    memcpy(&word, p, sizeof word);
    deleted = word ^ ones * 0x7f;
    return ((((word - ones * 0x20) & ~word) | ((deleted - ones) & ~deleted)) & ones * 0x80) == 0;
}

static bool valid_eight(const uint8_t *p)
{
    return plain_word(p) || plain_bytes(p, 8); /* a tab is fine, too */
}

static bool valid_value(struct bytes value)
{
    if (value.len < 8)
        return plain_bytes(value.data, value.len);
    for (size_t i = 0; i + 8 < value.len; i += 8)
        if (!valid_eight(value.data + i))
            return false;
    return valid_eight(value.data + value.len - 8);
}

/* RFC 9113 8.2.2 names five; the native server of the reference minds only the first. */
static bool is_connection_header(const struct conn *c, struct bytes name)
{
    return IS(name, "connection") || (!c->native && (IS(name, "transfer-encoding") || IS(name, "upgrade") ||
                                                     IS(name, "proxy-connection") || IS(name, "keep-alive")));
}

/* --- headers one by one -------------------------------------------------------------------------------------- */

/* One byte of HPACK repeats a header of 4 KiB: in a head that is large already the one before stays. */
static struct bytes keep_last(struct grpc_call *const call, struct bytes *const kept, const struct bytes value)
{
    if (kept->len == 0 || call->arena.bytes <= SMALL_HEAD_BYTES)
        *kept = arena_copy(&call->arena, value);
    return *kept;
}

static void pseudo_header(struct h2 *h, struct grpc_call *call, struct bytes name, struct bytes value)
{
    struct request_head *head = &h->head;
    bool *seen = NULL;

    if (IS(name, ":path")) {
        seen = &head->has_path;
        call->method = method_table_find(&h->c->port->grpc->methods, value);
        if (call->method == NULL)
            keep_last(call, &head->path, value);
    } else if (IS(name, ":method")) {
        seen = &head->has_method;
        head->post = IS(value, "POST");
        if (!head->post)
            keep_last(call, &head->method, value);
    } else if (IS(name, ":scheme")) {
        seen = &head->has_scheme;
    } else if (IS(name, ":authority")) {
        seen = &head->has_authority;
        if (!h->c->native)
            keep_last(call, &head->authority, value);
    }
    if (seen == NULL || *seen || head->regular)
        head->malformed = true;
    else
        *seen = true;
}

static void keep_meta(struct grpc_call *call, enum grpc_meta which, struct bytes value)
{
    if (call->meta[which].data != NULL)
        return; /* the first one counts */
    if (value.len > 0 && value.len <= (size_t)(GRPC_INLINE_BYTES - call->inline_used)) {
        uint8_t *to = call->inline_meta + call->inline_used;
        memcpy(to, value.data, value.len);
        call->inline_used = (uint8_t)(call->inline_used + value.len);
        call->meta[which] = bytes_of(to, value.len);
    } else {
        /* An empty value is there too. */
        call->meta[which] = value.len == 0 ? BYTES_LIT("") : arena_copy(&call->arena, value);
    }
}

/* --- the token ------------------------------------------------------------------------------------------------- */

void kept_token_unref(struct kept_token *t)
{
    if (t != NULL && --t->refs == 0)
        mem_free(t);
}

static void bring_token(struct grpc_call *call, struct kept_token *t)
{
    t->refs++;
    call->token = t;
    call->meta[META_TOKEN] = bytes_of(t->text, t->len);
}

/* False: it has to be looked at. memcmp() takes many letters at a time: how long it needs does not give them away one by one. */
static bool same_token(const struct h2 *h, struct grpc_call *call, struct bytes name, struct bytes value)
{
    struct kept_token *t = h->token;

    if (t == NULL || value.len != t->len || !IS(name, "token") || memcmp(value.data, t->text, t->len) != 0 ||
        call->meta[META_TOKEN].data != NULL)
        return false;
    bring_token(call, t);
    return true;
}

static void keep_token(struct h2 *h, struct grpc_call *call, struct bytes value)
{
    struct kept_token *t;

    if (call->meta[META_TOKEN].data != NULL || value.len == 0 || value.len > KEPT_TOKEN_BYTES_MAX) {
        keep_meta(call, META_TOKEN, value);
        return;
    }
    t = mem_alloc(sizeof *t + value.len);
    *t = (struct kept_token){.refs = 1, .len = value.len};
    memcpy(t->text, value.data, value.len);
    kept_token_unref(h->token);
    h->token = t;
    bring_token(call, t);
}

/* --- known headers --------------------------------------------------------------------------------------------- */

static void timeout_header(struct request_head *head, struct grpc_call *call, struct bytes value)
{
    const char *why;

    if (head->bad_timeout || (value.len == 0 && !call->c->native)) /* there an empty header is an absent one */
        return;
    head->bad_timeout = grpc_timeout_decode(&call->arena, value, &head->timeout_ms, &why) != OK;
    if (head->bad_timeout)
        head->error =
            bytes_str(grpc_printf(&call->arena, "malformed grpc-timeout: %s", why)); /* judged before metadata */
    else
        head->has_timeout = true;
}

static void encoding_header(struct request_head *head, struct grpc_call *call, struct bytes value)
{
    if (IS(value, "gzip")) {
        head->encoding = ENCODING_GZIP;
    } else if (IS(value, "identity") || value.len == 0) {
        head->encoding = ENCODING_IDENTITY;
    } else {
        head->encoding = ENCODING_OTHER;
        keep_last(call, &head->encoding_name, value);
    }
}

static void binary_header(struct request_head *head, struct grpc_call *call, struct bytes name, struct bytes value)
{
    const char *why;

    if (head->error.len > 0 || grpc_base64_check(&call->arena, value, &why) == OK)
        return;
    head->error = bytes_str(grpc_printf(&call->arena, "malformed binary metadata %s in header %s: %s",
                                        grpc_quote(&call->arena, value), grpc_quote(&call->arena, name), why));
}

/* A shared port's request may turn out to be no gRPC. */
static void keep_for_http(struct h2 *h, struct grpc_call *call, enum http_header which, struct bytes value)
{
    struct bytes *kept = &h->head.for_http[which];

    if (!h->c->native && kept->data == NULL)
        *kept = value.len == 0 ? BYTES_LIT("") : arena_copy(&call->arena, value);
}

/* What only HTTP handlers read. False: not one of them. */
static bool gateway_header(struct h2 *h, struct grpc_call *call, struct bytes name, struct bytes value)
{
    enum http_header which;

    if (h->c->native || !http_header_find(name, &which))
        return false;
    keep_for_http(h, call, which, value);
    return true;
}

/* The headers whose name we know. False: not one of them. */
static bool known_header(struct h2 *h, struct grpc_call *call, struct bytes name, struct bytes value)
{
    struct request_head *head = &h->head;

    switch (name.len) {
    case 2:
        return IS(name, "te");
    case 4:
        if (!IS(name, "host"))
            return false;
        head->has_host = true;
        if (!h->c->native)
            keep_last(call, &head->host, value);
        return true;
    case 5:
        if (!IS(name, "token"))
            return false;
        keep_token(h, call, value);
        return true;
    case 6:
        if (h->c->native)
            return false;
        if (IS(name, "origin"))
            call->origin = keep_last(call, &head->origin, value);
        else if (IS(name, "expect"))
            head->waits = http_expects_continue(value);
        else
            return false;
        return true;
    case 9:
        if (!IS(name, "hasleader"))
            return gateway_header(h, call, name, value);
        keep_meta(call, META_HASLEADER, value);
        return true;
    case 10:
        if (!IS(name, "tracestate"))
            return IS(name, "user-agent");
        if (call->options->tracer != NULL)
            keep_meta(call, META_TRACESTATE, value);
        return true;
    case 11:
        if (!IS(name, "traceparent"))
            return false;
        if (call->options->tracer != NULL)
            keep_meta(call, META_TRACEPARENT, value);
        return true;
    case 12:
        if (IS(name, "content-type")) {
            head->has_content_type = true;
            head->plain_grpc = IS(value, "application/grpc");
            if (!head->plain_grpc)
                keep_last(call, &head->content_type, value);
            return true;
        }
        if (!IS(name, "grpc-timeout"))
            return false;
        timeout_header(head, call, value);
        keep_for_http(h, call, HTTP_GRPC_TIMEOUT, value);
        return true;
    case 13:
        if (IS(name, "grpc-encoding")) {
            encoding_header(head, call, value);
            return true;
        }
        if (!IS(name, "authorization"))
            return false;
        keep_meta(call, META_AUTHORIZATION, value);
        keep_for_http(h, call, HTTP_AUTHORIZATION, value);
        return true;
    case 18:
        if (IS(name, "client-api-version"))
            keep_meta(call, META_CLIENT_API_VERSION, value);
        else if (IS(name, "grpcgateway-accept"))
            keep_meta(call, META_GATEWAY_ACCEPT, value);
        else
            return false;
        return true;
    case 15:
    case 19:
    case 23:
    case 24:
    case 25:
    case 27:
    case 32:
        return gateway_header(h, call, name, value);
    default:
        return false;
    }
}

bool h2_request_header(struct h2 *h, struct grpc_call *call, struct bytes name, struct bytes value)
{
    struct request_head *head = &h->head;

    head->list_bytes += name.len + value.len + FIELD_OVERHEAD;
    if (head->list_bytes > H2_HEADER_LIST_BYTES_MAX)
        return false;
    if (name.len == 5 && same_token(h, call, name, value)) {
        head->regular = true;
        return true;
    }
    if (!valid_value(value)) {
        head->malformed = true;
        return true;
    }
    if (name.len > 0 && name.data[0] == ':') {
        pseudo_header(h, call, name, value);
        return true;
    }
    head->regular = true;
    if (known_header(h, call, name, value))
        return true;
    if (!valid_name(name) || is_connection_header(h->c, name))
        head->malformed = true;
    else if (name.len > 4 && memcmp(name.data + name.len - 4, "-bin", 4) == 0)
        binary_header(head, call, name, value);
    return true;
}

/* --- the whole block ----------------------------------------------------------------------------------------- */

/* application/grpc, application/grpc+x and application/grpc;x. False: something else. */
static bool is_grpc_content_type(const struct request_head *head)
{
    static const char base[] = "application/grpc";
    struct bytes t = head->content_type;

    if (head->plain_grpc)
        return true;
    if (t.len < sizeof base - 1 || memcmp(t.data, base, sizeof base - 1) != 0)
        return false;
    return t.len == sizeof base - 1 || t.data[sizeof base - 1] == '+' || t.data[sizeof base - 1] == ';';
}

/* The answer carries the request's subtype, always behind a plus. */
static void echo_content_type(struct grpc_call *call, struct bytes request)
{
    static const char base[] = "application/grpc";
    uint8_t *out;

    if (request.len <= sizeof base || request.len > sizeof base + GRPC_SUBTYPE_BYTES_MAX)
        return; /* "application/grpc+" is plain as well, and so is what no codec is called */
    out = arena_alloc(&call->arena, request.len);
    memcpy(out, request.data, request.len);
    out[sizeof base - 1] = '+';
    call->content_type = bytes_of(out, request.len);
}

static struct bytes content_type_text(const struct request_head *head)
{
    return head->plain_grpc ? BYTES_LIT("application/grpc") : head->content_type;
}

static void refuse_unknown(struct grpc_call *call, struct bytes path)
{
    struct bytes whole = path;
    const uint8_t *slash = NULL;
    struct bytes service;

    if (path.len > 1 && path.data[0] == '/') {
        path = bytes_of(path.data + 1, path.len - 1);
        slash = memrchr(path.data, '/', path.len);
    }
    if (slash == NULL) {
        grpc_call_refuse(call, "200", GRPC_UNIMPLEMENTED,
                         grpc_printf(&call->arena, "malformed method name: %s", grpc_quote(&call->arena, whole)));
        return;
    }
    service = bytes_of(path.data, (size_t)(slash - path.data));
    if (method_table_has_service(&call->c->port->grpc->methods, service)) {
        size_t name = path.len - service.len - 1;
        grpc_call_refuse(call, "200", GRPC_UNIMPLEMENTED,
                         grpc_printf(&call->arena, "unknown method %.*s for service %.*s", (int)name, slash + 1,
                                     (int)service.len, service.data));
    } else {
        grpc_call_refuse(call, "200", GRPC_UNIMPLEMENTED,
                         grpc_printf(&call->arena, "unknown service %.*s", (int)service.len, service.data));
    }
}

/* The native server's own checks, which answer as gRPC with an HTTP status. True: refused. */
static bool refuse_native(const struct request_head *head, struct grpc_call *call)
{
    if (!is_grpc_content_type(head)) {
        grpc_call_refuse(call, "415", GRPC_INVALID_ARGUMENT,
                         grpc_printf(&call->arena, "invalid gRPC request content-type %s",
                                     grpc_quote(&call->arena, content_type_text(head))));
        return true;
    }
    if (head->error.len > 0) {
        grpc_call_refuse(call, "400", GRPC_INTERNAL, (const char *)head->error.data);
        return true;
    }
    if (!head->has_authority && !head->has_host) {
        grpc_call_refuse(call, "400", GRPC_INTERNAL, "no host or :authority header present");
        return true;
    }
    if (!head->post) {
        grpc_call_refuse(call, "405", GRPC_INTERNAL,
                         grpc_printf(&call->arena, "Received a HEADERS frame with :method %s which should be POST",
                                     grpc_quote(&call->arena, head->method)));
        return true;
    }
    if (head->has_timeout && head->timeout_ms == 0) {
        grpc_call_refuse(call, "200", GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
        return true;
    }
    return false;
}

/* The same behind a shared port's HTTP server, which answers in plain HTTP. */
static bool refuse_shared(const struct request_head *head, struct grpc_call *call)
{
    const char *text;
    int status;

    if (!head->post) {
        status = 405;
        text = grpc_printf(&call->arena, "invalid gRPC request method %s\n", grpc_quote(&call->arena, head->method));
    } else if (!is_grpc_content_type(head)) {
        status = 415;
        text = grpc_printf(&call->arena, "invalid gRPC request content-type %s\n",
                           grpc_quote(&call->arena, content_type_text(head)));
    } else if (head->error.len > 0) {
        status = 400;
        text = grpc_printf(&call->arena, "%s\n", (const char *)head->error.data);
    } else {
        return false;
    }
    call->http = h2_http_exchange_new(call);
    call->http->request.origin = call->origin;
    call->http->is_head = IS(head->method, "HEAD");
    http_reply(&call->http->request, status, "text/plain; charset=utf-8",
               status == 405 ? "Allow: POST\r\nX-Content-Type-Options: nosniff\r\n"
                             : "X-Content-Type-Options: nosniff\r\n",
               bytes_str(text));
    return true;
}

static void begin_http(const struct request_head *head, struct grpc_call *call, bool end_stream)
{
    struct http_exchange *x = h2_http_exchange_new(call);
    struct arena *a = &x->arena;
    struct bytes path = head->path;

    if (call->method != NULL) { /* a gRPC path without gRPC's content type */
        path = bytes_str(grpc_printf(a, "/%s/%s", call->method->service, call->method->name));
        call->method = NULL;
    }
    call->http = x;
    x->request.method = head->post ? BYTES_LIT("POST") : arena_copy(a, head->method);
    x->request.host = arena_copy(a, head->authority.len > 0 ? head->authority : head->host);
    x->request.origin = arena_copy(a, head->origin);
    for (size_t i = 0; i < HTTP_HEADER_COUNT; i++)
        x->request.headers[i] = head->for_http[i]; /* the call lives as long */
    x->is_head = IS(x->request.method, "HEAD");
    if (!http_exchange_set_target(x, path)) {
        http_reply(&x->request, 400, "text/plain; charset=utf-8", "", BYTES_LIT("400 Bad Request"));
        return;
    }
    if (end_stream)
        http_exchange_dispatch(x);
    else if (head->waits)
        h2_http_continue(call);
}

static bool contains_grpc(const struct request_head *head)
{
    static const char base[] = "application/grpc";

    return head->plain_grpc || (head->content_type.len > 0 &&
                                memmem(head->content_type.data, head->content_type.len, base, sizeof base - 1) != NULL);
}

/* One that became a method is. "*": the server itself is asked. */
static bool is_path(const struct request_head *head, const struct grpc_method *method)
{
    return method != NULL || (head->path.len > 0 && head->path.data[0] == '/') || IS(head->path, "*");
}

/* Calls of gRPC are counted when they begin. Not so plain HTTP, whose body may never end, and refusals that nobody reads. A
 * probe of health is small and whole, and always has room. */
static bool has_room(struct grpc_call *const call, const bool is_open_http)
{
    if (call->c->native || (!is_open_http && call->arena.bytes <= SMALL_HEAD_BYTES))
        return true;
    grpc_call_keeps(call, call->arena.bytes); /* the exchange has copies */
    return grpc_call_may_keep_more(call);
}

void h2_request_complete(struct h2 *h, struct grpc_call *call, bool end_stream)
{
    struct request_head *head = &h->head;
    const struct grpc_method *method = call->method;
    const bool is_http = !h->c->native && (!h->c->port->serve_grpc || !contains_grpc(head));

    call->half_closed = end_stream;
    if (head->malformed || (!h->c->native && !(head->has_method && head->has_scheme && is_path(head, method)))) {
        call->method = NULL;
        grpc_call_reset(call, NGHTTP2_PROTOCOL_ERROR);
        return;
    }
    if (!has_room(call, is_http && !end_stream)) {
        call->method = NULL;
        grpc_call_reset(call, NGHTTP2_REFUSED_STREAM);
        return;
    }
    if (is_http) {
        begin_http(head, call, end_stream);
        return;
    }
    call->method = NULL; /* until it begins */
    if (h->c->native ? refuse_native(head, call) : refuse_shared(head, call)) {
        call->refused_early = !end_stream;
        return;
    }
    echo_content_type(call, head->plain_grpc ? (struct bytes){0} : head->content_type);
    if (head->has_timeout)
        grpc_call_set_deadline(call, head->timeout_ms);
    if (method == NULL) {
        refuse_unknown(call, head->path);
        return;
    }
    if (head->has_timeout && head->timeout_ms == 0) {
        grpc_call_refuse(call, "200", GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
        return;
    }
    if (head->encoding == ENCODING_OTHER) {
        grpc_call_refuse(call, "200", GRPC_UNIMPLEMENTED,
                         grpc_printf(&call->arena, "grpc: Decompressor is not installed for grpc-encoding %s",
                                     grpc_quote(&call->arena, head->encoding_name)));
        return;
    }
    call->gzip_in = call->gzip_out = head->encoding == ENCODING_GZIP;
    call->mute = end_stream;
    grpc_call_begin(call, method);
}
