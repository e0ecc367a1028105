/* client_h2 -- calls as HTTP/2 streams. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/huge_pages.h"
#include "base/out_of_memory.h"
#include "client/grpc/client_private.h"

enum { HEADERS_MAX = 24, FRAME_HEADER_BYTES = 9, HTTP_STATUS_LAST = 999, ANNOUNCED_BYTES_MAX = 64 * 1024 * 1024 };

/* --- calls ------------------------------------------------------------------------------------ */

static struct client_call *new_call(struct client_loop *loop)
{
    struct client_call *call = loop->calls_free;

    if (call == NULL)
        return mem_zalloc(sizeof *call);
    loop->calls_free = call->next_free;
    *call = (struct client_call){.text = call->text, .out = call->out, .in = call->in};
    return call;
}

static void reuse_buffer(struct buf *b)
{
    buf_clear(b);
    if (b->cap > CLIENT_KEEP_BUFFER_BYTES)
        buf_deinit(b);
}

static void free_call(struct client_call *call)
{
    struct client_loop *loop = call->loop;

    reuse_buffer(&call->text);
    reuse_buffer(&call->out);
    reuse_buffer(&call->in);
    call->next_free = loop->calls_free;
    loop->calls_free = call;
}

/* The end: one closed(), then the object is free. The stream must be gone or about to be reset. */
void client_end_call(struct client_call *call, uint32_t code, const char *text)
{
    struct client_status status = {.code = code,
                                   .text = text == NULL ? buf_bytes(&call->text) : bytes_str(text),
                                   .unprocessed = call->refused || !call->sent,
                                   .refused = call->refused,
                                   .foreign = call->foreign};
    struct client *c = call->c;

    client_timer_clear(call->loop, &call->deadline);
    list_remove(&call->link);
    if (c != NULL && --c->call_count == 0 && c->retired)
        client_lose(c, "the connection is no longer in use");
    if (c != NULL && call->stream_id > 0 && c->session != NULL)
        nghttp2_session_set_stream_user_data(c->session, call->stream_id, NULL);
    call->ended = true;
    call->loop->called_back = true;
    if (call->o.closed != NULL)
        call->o.closed(call->o.ctx, call, &status);
    free_call(call);
    if (c != NULL)
        client_tell_ready(c);
}

/* A server takes many resets for an attack, and closes the connection with all its calls. orlop allows 5,000 at once,
 * and regains one every 2 ms. The margin is for resets that are delayed, and so arrive together. */
enum { RESETS_MAX = 4000, RESET_REGAINED_MS = 2 };

bool client_could_reset_another(const struct client *c)
{
    const uint64_t now = client_now_ms();
    const uint64_t spent = (max_u64(c->resets_regained_ms, now) - now) / RESET_REGAINED_MS;

    return spent + c->call_count < RESETS_MAX;
}

static void reset(struct client_call *call, uint32_t error_code)
{
    struct client *c = call->c;

    c->resets_regained_ms = max_u64(c->resets_regained_ms, client_now_ms()) + RESET_REGAINED_MS;
    nghttp2_submit_rst_stream(c->session, NGHTTP2_FLAG_NONE, call->stream_id, error_code);
}

static void reset_and_end(struct client_call *call, uint32_t code, const char *text)
{
    if (call->c != NULL && !call->c->lost) {
        reset(call, NGHTTP2_CANCEL);
        client_mark_dirty(call->c);
    }
    client_end_call(call, code, text);
}

/* Their ends may end others, too. */
void client_end_repeatable(struct client *c)
{
    struct list ends;

    list_init(&ends);
    LIST_EACH_SAFE(it, next, &c->calls) {
        if (LIST_ENTRY(it, struct client_call, link)->o.repeatable) {
            list_remove(it);
            list_add_tail(&ends, it);
        }
    }
    while (!list_empty(&ends))
        reset_and_end(LIST_ENTRY(ends.next, struct client_call, link), GRPC_UNAVAILABLE,
                      "the server is not responding");
}

static void expire(struct client_timer *t)
{
    reset_and_end(LIST_ENTRY(t, struct client_call, deadline), GRPC_DEADLINE_EXCEEDED, TEXT_DEADLINE);
}

/* --- output ----------------------------------------------------------------------------------- */

static ssize_t read_output(nghttp2_session *session, int32_t stream_id, uint8_t *buf, size_t length, uint32_t *flags,
                           nghttp2_data_source *source, void *user_data)
{
    struct client_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    size_t left, n;

    (void)buf, (void)source;
    if (call == NULL) /* ended; the RST_STREAM is on its way */
        return NGHTTP2_ERR_DEFERRED;
    if (((struct client *)user_data)->state != CLIENT_UP) {
        call->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    left = call->out.len - call->out_at;
    n = left < length ? left : length;
    if (n == left && call->half_closed)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    else if (n == 0) {
        call->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    if (n > 0)
        *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    return (ssize_t)n;
}

static int on_send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *frame_header, size_t length,
                        nghttp2_data_source *source, void *user_data)
{
    struct client *c = user_data;
    struct client_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    struct buf *out = &c->loop->gather;

    (void)source;
    if (call == NULL)
        /* ended between the promise and now: resets the stream */
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (out->len >= CLIENT_FLUSH_BYTES)
        return NGHTTP2_ERR_WOULDBLOCK;
    buf_append(out, frame_header, FRAME_HEADER_BYTES);
    buf_append(out, call->out.data + call->out_at, length);
    call->out_at += length;
    call->sent = true;
    client_asked(c);
    if (call->out_at == call->out.len) {
        call->out_at = 0;
        reuse_buffer(&call->out);
        call->wants_writable = call->o.writable != NULL && !call->half_closed;
        c->has_writable |= call->wants_writable;
    }
    return 0;
}

bool client_h2_output(struct client *c, struct buf *out)
{
    while (out->len < CLIENT_FLUSH_BYTES) {
        const uint8_t *frame;
        size_t before = out->len;
        ssize_t n = nghttp2_session_mem_send(c->session, &frame);

        if (n < 0) {
            client_lose(c, "HTTP/2 output failed");
            return false;
        }
        if (n == 0 && out->len == before)
            return false;
        buf_append(out, frame, (size_t)n);
    }
    return true;
}

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

static void submit(struct client_call *call, struct client *c)
{
    nghttp2_data_provider output = {.read_callback = read_output};
    nghttp2_nv nv[HEADERS_MAX];
    size_t n = 0;
    char timeout[32];

    assert(call->o.header_count <= HEADERS_MAX - 8);
    nv[n++] = header(":method", "POST");
    nv[n++] = header(":scheme", c->ssl == NULL ? "http" : "https");
    nv[n++] = header(":path", call->o.path);
    nv[n++] = header(":authority", c->authority);
    nv[n++] = header("content-type", "application/grpc");
    nv[n++] = header("te", "trailers");
    if (call->o.timeout_ms > 0) { /* what is left of it */
        uint64_t now = client_now_ms(), ms = call->deadline.entry.key > now ? call->deadline.entry.key - now : 1;
        ms = ms < 99999999 ? ms : 99999999;
        snprintf(timeout, sizeof timeout, "%llum", (unsigned long long)ms);
        nv[n] = header("grpc-timeout", timeout);
        nv[n++].flags = NGHTTP2_NV_FLAG_NO_COPY_NAME; /* the value is copied: it is on our stack */
    }
    for (size_t i = 0; i < call->o.header_count; i++) {
        nv[n] = header(call->o.headers[i].name, call->o.headers[i].value);
        nv[n++].flags = NGHTTP2_NV_FLAG_NO_COPY_NAME;
    }
    call->stream_id = nghttp2_submit_request(c->session, NULL, nv, n, &output, call);
}

struct client_call *client_call_new(struct client_loop *loop, const struct client_call_options *o)
{
    struct client_call *call = new_call(loop);

    call->loop = loop;
    call->o = *o;
    call->deadline.due = expire;
    list_init(&call->link);
    if (o->timeout_ms > 0)
        client_timer_set(loop, &call->deadline, client_now_ms() + o->timeout_ms);
    return call;
}

void client_call_give_up(struct client_call *call, uint32_t code, const char *why)
{
    client_end_call(call, code, why);
}

/* It is closed in the next step: nobody is called back from here. */
static void orphan(struct client_call *call, const struct client *c, const char *why)
{
    buf_append_str(&call->text, why);
    call->code = client_lost_code(c);
    list_add_tail(&call->loop->orphans, &call->link);
}

bool client_call_join(struct client_call *call, struct client *c)
{
    if (c->lost || c->retired) {
        orphan(call, c, c->lost ? c->lost_why : "the server is not accepting new requests");
        return false;
    }
    submit(call, c);
    if (call->stream_id < 0) { /* the connection is used up */
        client_lose(c, "HTTP/2 stream IDs exhausted");
        orphan(call, c, c->lost_why);
        return false;
    }
    call->c = c;
    list_add_tail(&c->calls, &call->link);
    c->call_count++;
    client_mark_dirty(c);
    return true;
}

struct client_call *client_call_start(struct client *c, const struct client_call_options *o)
{
    struct client_call *call = client_call_new(c->loop, o);

    client_call_join(call, c);
    return call;
}

static void resume(struct client_call *call)
{
    if (call->c == NULL || call->c->lost)
        return;
    if (call->deferred) {
        call->deferred = false;
        nghttp2_session_resume_data(call->c->session, call->stream_id);
    }
    client_mark_dirty(call->c);
}

void client_call_send(struct client_call *call, struct bytes message, bool last)
{
    uint8_t prefix[CLIENT_PREFIX_BYTES] = {0};

    if (call->ended || call->half_closed)
        return;
    be32_encode(prefix + 1, (uint32_t)message.len);
    if (call->out_at > 0 && call->out_at == call->out.len)
        call->out.len = call->out_at = 0;
    buf_reserve(&call->out, sizeof prefix + message.len);
    buf_append(&call->out, prefix, sizeof prefix);
    buf_append_bytes(&call->out, message);
    call->half_closed = last;
    resume(call);
}

void client_call_half_close(struct client_call *call)
{
    if (call->ended || call->half_closed)
        return;
    call->half_closed = true;
    resume(call);
}

void client_call_cancel(struct client_call *call)
{
    if (!call->ended)
        reset_and_end(call, GRPC_CANCELLED, "context canceled");
}

void client_call_pause(struct client_call *call, bool on)
{
    call->paused = on;
    if (on || call->unread == 0 || call->c == NULL || call->c->lost)
        return;
    nghttp2_session_consume_stream(call->c->session, call->stream_id, call->unread);
    call->unread = 0;
    client_mark_dirty(call->c);
}

size_t client_call_queued(const struct client_call *call)
{
    return call->out.len - call->out_at;
}

/* --- input ------------------------------------------------------------------------------------ */

/* GRPC_CODE_COUNT: it is no number, or none that has a meaning. */
static uint32_t number(struct bytes b, uint32_t max)
{
    uint32_t n = 0;

    for (size_t i = 0; i < b.len; i++) {
        if (b.data[i] < '0' || b.data[i] > '9' || (n = n * 10 + (b.data[i] - '0')) > max)
            return max + 1;
    }
    return b.len > 0 ? n : max + 1;
}

/* "application/grpc", "application/grpc+proto", "application/grpc;..." */
static bool is_grpc(struct bytes type)
{
    struct bytes want = BYTES_LIT("application/grpc");

    return type.len >= want.len && strncasecmp((const char *)type.data, (const char *)want.data, want.len) == 0 &&
           (type.len == want.len || type.data[want.len] == '+' || type.data[want.len] == ';');
}

static void percent_decode(struct bytes in, struct buf *out)
{
    buf_clear(out);
    buf_advance(out, url_unescape(in, buf_reserve(out, in.len)));
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len,
                     const uint8_t *value, size_t value_len, uint8_t flags, void *user_data)
{
    struct client_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    struct bytes n = bytes_of(name, name_len), v = bytes_of(value, value_len);

    (void)flags, (void)user_data;
    if (call == NULL)
        return 0;
    if (bytes_eq(n, BYTES_LIT(":status")))
        call->http_status = number(v, HTTP_STATUS_LAST);
    else if (bytes_eq(n, BYTES_LIT("content-type")))
        call->is_grpc = is_grpc(v);
    else if (bytes_eq(n, BYTES_LIT("grpc-status"))) {
        call->has_status = true;
        call->code = number(v, GRPC_CODE_COUNT - 1);
        if (call->code >= GRPC_CODE_COUNT)
            call->code = GRPC_UNKNOWN;
    } else if (bytes_eq(n, BYTES_LIT("grpc-message")))
        percent_decode(v, &call->text);
    return 0;
}

/* True: the payload was handed over and the next message may begin. False: the call is over. */
static bool deliver(struct client_call *call, struct bytes payload)
{
    struct client *c = call->c;
    int32_t id = call->stream_id;

    call->prefix_len = 0;
    if (call->prefix[0] != 0) {
        reset_and_end(call, GRPC_INTERNAL, "the server sent a compressed message, but compression was not requested");
        return false;
    }
    if (call->o.message != NULL)
        call->o.message(call->o.ctx, call, payload);
    /* the callback may have cancelled it */
    return nghttp2_session_get_stream_user_data(c->session, id) == call;
}

/* The size is only the server's word, so a huge message grows as it arrives. */
static void begin_assembly(struct client_call *call)
{
    const size_t bytes = min_size(call->message_len, ANNOUNCED_BYTES_MAX);

    buf_deinit(&call->in);
    call->in = (struct buf){.data = huge_pages_advise(mem_alloc(bytes), bytes), .cap = bytes};
}

/* The buffer outlives the call, which the callback may end. */
static bool deliver_assembled(struct client_call *call)
{
    struct buf whole = buf_take(&call->in);
    bool goes_on;

    call->assembled = &whole;
    goes_on = deliver(call, buf_bytes(&whole));
    if (goes_on)
        call->assembled = NULL;
    buf_deinit(&whole);
    return goes_on;
}

struct buf client_call_take_message(struct client_call *call)
{
    return call->assembled != NULL ? buf_take(call->assembled) : (struct buf){0};
}

static void input(struct client_call *call, struct bytes in)
{
    while (in.len > 0 || (call->prefix_len == CLIENT_PREFIX_BYTES && call->message_len == call->in.len)) {
        size_t missing, n;

        if (call->prefix_len < CLIENT_PREFIX_BYTES) {
            call->prefix[call->prefix_len++] = in.data[0];
            in = bytes_of(in.data + 1, in.len - 1);
            if (call->prefix_len < CLIENT_PREFIX_BYTES)
                continue;
            call->message_len = be32_decode(call->prefix + 1);
            if (call->message_len > CLIENT_MESSAGE_BYTES_MAX) {
                reset_and_end(call, GRPC_INTERNAL, "the response exceeds the size limit");
                return;
            }
            if (call->o.message_bytes_max != 0 && call->message_len > call->o.message_bytes_max) {
                reset_and_end(call, GRPC_RESOURCE_EXHAUSTED, TEXT_RESPONSE_TOO_LARGE);
                return;
            }
            continue;
        }
        missing = call->message_len - call->in.len;
        n = in.len < missing ? in.len : missing;
        if (call->in.len == 0 && n == missing) {
            struct bytes payload = bytes_of(in.data, n);
            in = bytes_of(in.data + n, in.len - n);
            if (!deliver(call, payload))
                return;
            continue;
        }
        if (call->in.len == 0)
            begin_assembly(call);
        buf_append(&call->in, in.data, n);
        in = bytes_of(in.data + n, in.len - n);
        if (n == missing && !deliver_assembled(call))
            return;
    }
}

static int on_data_chunk(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data, size_t len,
                         void *user_data)
{
    struct client_call *call = nghttp2_session_get_stream_user_data(session, stream_id);

    (void)flags, (void)user_data;
    nghttp2_session_consume_connection(session, len);
    if (call != NULL && call->paused)
        call->unread += len;
    else
        nghttp2_session_consume_stream(session, stream_id, len);
    if (call != NULL)
        input(call, bytes_of(data, len));
    return 0;
}

/* --- how calls end ---------------------------------------------------------------------------- */

/* Of an answer without a gRPC status: gRPC's http-grpc-status-mapping.md. */
static uint32_t code_of_http(uint32_t status)
{
    switch (status) {
    case 400:
        return GRPC_INTERNAL;
    case 401:
        return GRPC_UNAUTHENTICATED;
    case 403:
        return GRPC_PERMISSION_DENIED;
    case 404:
        return GRPC_UNIMPLEMENTED;
    case 429:
    case 502:
    case 503:
    case 504:
        return GRPC_UNAVAILABLE;
    default:
        return GRPC_UNKNOWN;
    }
}

/* Of a stream that was reset: gRPC's PROTOCOL-HTTP2.md, "Errors". */
static uint32_t code_of_reset(uint32_t error)
{
    switch (error) {
    case NGHTTP2_REFUSED_STREAM:
        return GRPC_UNAVAILABLE;
    case NGHTTP2_CANCEL:
        return GRPC_CANCELLED;
    case NGHTTP2_ENHANCE_YOUR_CALM:
        return GRPC_RESOURCE_EXHAUSTED;
    case NGHTTP2_INADEQUATE_SECURITY:
        return GRPC_PERMISSION_DENIED;
    default:
        return GRPC_INTERNAL;
    }
}

static bool speaks_grpc(const struct client_call *call)
{
    return call->has_status || (call->http_status == 200 && call->is_grpc);
}

/* The server has said all that it will; our side of the stream may still be open. */
static void end_answer(struct client_call *call)
{
    struct client *c = call->c;
    char text[80];

    if (nghttp2_session_get_stream_local_close(c->session, call->stream_id) == 0)
        reset(call, NGHTTP2_NO_ERROR);
    call->foreign = !call->has_status;
    if (call->has_status && call->code == GRPC_OK && call->prefix_len > 0) {
        call->foreign = true;
        client_end_call(call, GRPC_INTERNAL, "the response ended in the middle of a message");
    } else if (call->has_status) {
        client_end_call(call, call->code, NULL);
    } else if (speaks_grpc(call)) {
        client_end_call(call, GRPC_UNKNOWN, "the response ended without a gRPC status");
    } else {
        snprintf(text, sizeof text, "unexpected HTTP status %u%s", call->http_status,
                 call->http_status == 200 ? " (not a gRPC response)" : "");
        client_end_call(call, code_of_http(call->http_status), text);
    }
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error_code, void *user_data)
{
    struct client_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    char text[80];

    (void)user_data;
    if (call == NULL)
        return 0;
    if (call->has_status) {
        client_end_call(call, call->code, NULL);
        return 0;
    }
    if (error_code == NGHTTP2_CANCEL && call->deadline.entry.place != 0 &&
        client_now_ms() + 1 >= call->deadline.entry.key) {
        /* the server's clock was first */
        client_end_call(call, GRPC_DEADLINE_EXCEEDED, TEXT_DEADLINE);
        return 0;
    }
    snprintf(text, sizeof text, "the server reset the stream: %s", nghttp2_http2_strerror(error_code));
    call->refused = error_code == NGHTTP2_REFUSED_STREAM; /* also those a GOAWAY has left out */
    call->foreign = true;
    client_end_call(call, code_of_reset(error_code), text);
    return 0;
}

/* --- frames ----------------------------------------------------------------------------------- */

static void on_goaway(struct client *c, const nghttp2_goaway *frame)
{
    struct bytes why = bytes_of(frame->opaque_data, frame->opaque_data_len);
    size_t n = 0;

    c->retired = true;
    if (frame->error_code == NGHTTP2_NO_ERROR)
        return;
    for (; n < why.len && n < sizeof c->last_words - 1; n++)
        c->last_words[n] = why.data[n] >= ' ' && why.data[n] < 127 ? (char)why.data[n] : '?';
    if (n == 0)
        snprintf(c->last_words, sizeof c->last_words, "%s", nghttp2_http2_strerror(frame->error_code));
    if (frame->error_code == NGHTTP2_ENHANCE_YOUR_CALM && bytes_eq(why, BYTES_LIT("too_many_pings")) &&
        c->on_too_many_pings != NULL)
        c->on_too_many_pings(c->ctx, c);
}

static void on_answer(struct client_call *call, const nghttp2_frame *frame)
{
    bool is_hint = call->http_status / 100 == 1; /* the answer comes behind it */

    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) ||
        (frame->hd.type == NGHTTP2_HEADERS && !is_hint && !speaks_grpc(call)))
        end_answer(call);
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct client *c = user_data;
    uint8_t type = frame->hd.type;
    struct client_call *call;

    if (type == NGHTTP2_GOAWAY)
        on_goaway(c, &frame->goaway);
    if (type == NGHTTP2_HEADERS || type == NGHTTP2_DATA)
        c->early_probes = 0;
    if (c->state == CLIENT_GREETING &&
        nghttp2_session_get_remote_settings(session, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS) > 0) {
        client_up(c);
        LIST_EACH(it, &c->calls)
            resume(LIST_ENTRY(it, struct client_call, link));
    } else if (type == NGHTTP2_SETTINGS) {
        client_tell_ready(c);
    }
    if (type == NGHTTP2_HEADERS || type == NGHTTP2_DATA) {
        call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
        if (call != NULL)
            on_answer(call, frame);
    }
    return 0;
}

void client_h2_input(struct client *c, struct bytes in)
{
    if (nghttp2_session_mem_recv(c->session, in.data, in.len) < 0 || !nghttp2_session_want_read(c->session))
        client_lose(c, "the server terminated the connection");
    else
        client_mark_dirty(c);
}

void client_ping(struct client *c)
{
    nghttp2_submit_ping(c->session, NGHTTP2_FLAG_NONE, NULL);
    client_mark_dirty(c);
}

/* --- life ------------------------------------------------------------------------------------- */

static void *h2_malloc(size_t size, void *ctx)
{
    (void)ctx;
    return mem_alloc(size);
}

static void h2_free(void *p, void *ctx)
{
    (void)ctx;
    mem_free(p);
}

static void *h2_calloc(size_t count, size_t size, void *ctx)
{
    (void)ctx;
    return mem_zalloc(count * size); /* nghttp2 multiplies small numbers only */
}

static void *h2_realloc(void *p, size_t size, void *ctx)
{
    (void)ctx;
    return mem_realloc_array(p, size, 1);
}

/* Weak, because the library at run time can have it although its headers lacked it. */
/* NOLINTBEGIN(readability-redundant-declaration) */
void nghttp2_option_set_glitch_rate_limit(nghttp2_option *, uint64_t burst, uint64_t rate) __attribute__((weak));
/* NOLINTEND(readability-redundant-declaration) */

void client_h2_init(struct client_loop *loop)
{
    int rc = nghttp2_session_callbacks_new(&loop->callbacks);

    rc |= nghttp2_option_new(&loop->option);
    if (rc != 0)
        out_of_memory();
    nghttp2_session_callbacks_set_on_header_callback(loop->callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(loop->callbacks, on_data_chunk);
    nghttp2_session_callbacks_set_on_stream_close_callback(loop->callbacks, on_stream_close);
    nghttp2_session_callbacks_set_send_data_callback(loop->callbacks, on_send_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(loop->callbacks, on_frame);
    nghttp2_option_set_no_closed_streams(loop->option, 1);
    nghttp2_option_set_no_http_messaging(loop->option, 1);
    nghttp2_option_set_no_auto_window_update(loop->option, 1);
    nghttp2_option_set_peer_max_concurrent_streams(loop->option, UINT32_MAX);
    /* nghttp2 1.67 and 1.68 count the data that is under way when a call is cancelled, and then end the connection. */
    if (nghttp2_option_set_glitch_rate_limit != NULL)
        nghttp2_option_set_glitch_rate_limit(loop->option, UINT32_MAX, UINT32_MAX);
}

void client_h2_deinit(struct client_loop *loop)
{
    nghttp2_session_callbacks_del(loop->callbacks);
    nghttp2_option_del(loop->option);
    while (loop->calls_free != NULL) {
        struct client_call *call = loop->calls_free;
        loop->calls_free = call->next_free;
        buf_deinit(&call->text);
        buf_deinit(&call->out);
        buf_deinit(&call->in);
        mem_free(call);
    }
}

void client_h2_start(struct client *c)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, CLIENT_STREAM_WINDOW},
        {H2_SETTING_CHANGES_MEMBERS, 1},
    };

    nghttp2_mem memory = {NULL, h2_malloc, h2_free, h2_calloc, h2_realloc};

    if (nghttp2_session_client_new3(&c->session, c->loop->callbacks, c, c->loop->option, &memory) != 0)
        out_of_memory();
    nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, settings, ARRAY_LEN(settings));
    nghttp2_session_set_local_window_size(c->session, NGHTTP2_FLAG_NONE, 0, CLIENT_CONNECTION_WINDOW);
    client_mark_dirty(c);
}

/* --- the simple way in ------------------------------------------------------------------------ */

struct unary {
    struct buf *reply, *text;
    uint32_t code;
    bool done;
};

static void unary_message(void *ctx, struct client_call *call, struct bytes message)
{
    struct unary *u = ctx;

    (void)call;
    if (u->reply != NULL)
        buf_append_bytes(u->reply, message);
}

static void unary_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct unary *u = ctx;

    (void)call;
    u->code = status->code;
    if (u->text != NULL)
        buf_append_bytes(u->text, status->text);
    u->done = true;
}

uint32_t client_unary(struct client *c, const char *path, struct bytes request, uint64_t timeout_ms, struct buf *reply,
                      struct buf *text)
{
    struct unary u = {.reply = reply, .text = text};
    struct client_call_options o = {
        .path = path, .timeout_ms = timeout_ms, .message = unary_message, .closed = unary_closed, .ctx = &u};

    client_call_send(client_call_start(c, &o), request, true);
    while (!u.done)
        client_loop_step(c->loop, -1);
    return u.code;
}
