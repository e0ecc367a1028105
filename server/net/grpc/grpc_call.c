#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/net/codec/grpc_text.h"
#include "server/net/codec/gzip.h"
#include "server/net/grpc/grpc_private.h"
#include "server/net/grpc/h2.h"
#include "server/net/tls/tls.h"

enum {
    CALLS_FREE_MAX = 256,     /* call objects kept for reuse, each with an arena block: 5 KiB */
    REQUEST_END_MS = 10,      /* for the end of a request that was refused by its headers */
    TIMEOUT_PER_DRIFT = 1000, /* NTP slews each of two clocks by up to 500 ppm */
    CLOSE_LIMIT_NS = 10 * 1000 * 1000,
};

static const char *const code_texts[GRPC_CODE_COUNT] = {"0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                                        "9", "10", "11", "12", "13", "14", "15", "16"};
static const double bucket_seconds[] = {.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10};

/* --- life ---------------------------------------------------------------------------------------------------- */

static void on_deadline(struct net_timer *t);

static struct grpc_call *new_call(struct grpc_loop *g, const struct grpc_options *options)
{
    struct grpc_call *call = g->calls_free;

    if (call != NULL) {
        g->calls_free = call->next_free;
        g->calls_free_count--;
        *call = (struct grpc_call){.arena = call->arena, .out.own = call->out.own};
    } else {
        call = mem_zalloc(sizeof *call);
    }
    call->r = g->r;
    call->loop = g;
    call->options = options;
    call->deadline_ms = UINT64_MAX;
    net_timer_init(g->r, &call->deadline, on_deadline);
    list_init(&call->link);
    list_init(&call->writable);
    g->call_count++;
    return call;
}

/* etcd's client resumes a watch after this error code. */
static void evict(struct response_queue *q)
{
    grpc_call_reset(LIST_ENTRY(q, struct grpc_call, out), NGHTTP2_INTERNAL_ERROR);
}

struct grpc_call *grpc_call_new(struct conn *c, int32_t stream_id)
{
    struct grpc_call *call = new_call(c->port->grpc->loop, &c->port->grpc->options);

    call->c = call->out.c = c;
    call->out.evict = evict;
    call->client = c->account;
    call->stream_id = stream_id;
    list_add_tail(&c->h2->calls, &call->link);
    c->h2->call_count++;
    return call;
}

struct grpc_call *grpc_call_new_inside(struct grpc_taker *taker, struct runtime *r, const struct grpc_options *options,
                                       struct client_account *client)
{
    struct grpc_call *call = new_call(grpc_loop_of(r), options);

    if (client == NULL && call->loop->inside == NULL)
        call->loop->inside = client_account_open(
            conn_loop_of(r)->accounts, &(struct client_account_options){.address = "", .name = BYTES_LIT("embedded")});
    call->client = client_account_ref(client != NULL ? client : call->loop->inside);
    call->taker = taker;
    return call;
}

static void count_for_client(const struct grpc_call *call, enum client_counter which, uint64_t amount)
{
    if (!call->is_main_half)
        client_account_add(call->client, which, (int64_t)amount);
}

/* Empties a queue's buffer; a large one goes to the spares, or back to the allocator. */
static void empty_output(struct runtime *r, struct buf *out)
{
    buf_clear(out);
    if (out->cap > KEEP_BUFFER_BYTES)
        runtime_give_spare(r, out);
}

static void free_call(struct grpc_loop *g, struct grpc_call *call)
{
    if (g->calls_free_count >= CALLS_FREE_MAX) {
        arena_deinit(&call->arena);
        buf_deinit(&call->out.own);
        mem_free(call);
        return;
    }
    arena_reset(&call->arena);
    empty_output(g->r, &call->out.own);
    call->next_free = g->calls_free;
    g->calls_free = call;
    g->calls_free_count++;
}

void grpc_calls_free(struct grpc_loop *g)
{
    while (g->calls_free != NULL) {
        struct grpc_call *call = g->calls_free;
        g->calls_free = call->next_free;
        arena_deinit(&call->arena);
        buf_deinit(&call->out.own);
        mem_free(call);
    }
}

static void set_status_bytes(struct grpc_call *call, size_t bytes)
{
    const int64_t more = (int64_t)bytes - (int64_t)call->status_bytes;

    if (more == 0)
        return;
    memory_charge(&call->c->responses, more);
    response_memory_charge(call->r, more);
    call->status_bytes = bytes;
}

/* The response begins, or the call is over: its request needs no memory any more. */
static void end_work(struct grpc_call *call)
{
    grpc_call_set_working(call, false);
    grpc_call_end_waiting(call);
    if (call->reservation.state == RESERVATION_COMPLETE && call->http == NULL)
        reservation_release(&call->reservation);
}

/* The loop's time costs nothing, but goes in steps of its turns and of milliseconds. */
static bool is_timed_closely(const struct grpc_options *o)
{
    return o->histograms || (o->slow_unary_ns != 0 && o->slow_unary_ns < CLOSE_LIMIT_NS);
}

static uint64_t now_ns(const struct grpc_call *call)
{
    return is_timed_closely(call->options) ? runtime_fresh_ns() : runtime_now_ms(call->r) * 1000000;
}

/* Only calls of etcd's own services: a client that waits for a lock is not slow. */
static void report_if_slow(struct grpc_call *call, const uint64_t took_ns)
{
    static const char own[] = "etcdserverpb.";
    const uint64_t limit_ns = call->options->slow_unary_ns;
    char client[CLIENT_NAME_BYTES];

    if (call->method->kind != GRPC_UNARY || limit_ns == 0 || took_ns <= limit_ns ||
        strncmp(call->method->service, own, sizeof own - 1) != 0)
        return;
    call->options->slow(call->options->slow_ctx,
                        &(struct grpc_slow_call){.method = call->method,
                                                 .took_ns = took_ns,
                                                 .request_bytes = call->message_len,
                                                 .response_bytes = call->response_bytes,
                                                 .head = call->head,
                                                 .remote = client_account_address(call->client),
                                                 .client = client_account_name(call->client, client),
                                                 .common_name = grpc_call_tls_common_name(call)});
}

static void count_handled(struct grpc_call *call, enum grpc_code code, const char *text)
{
    struct grpc_method_stats *s = call->stats;
    uint64_t took_ns;
    double seconds;

    if (s == NULL || call->counted)
        return;
    call->counted = true;
    stat_add(&s->handled[code], 1);
    if (code != GRPC_OK && call->method != NULL && call->method->kind == GRPC_UNARY)
        stat_add(&s->sent,
                 1); /* etcd's interceptor counts the answer of every unary call, also one that is only a status */
    took_ns = now_ns(call) - call->started_ns;
    report_if_slow(call, took_ns);
    if (call->options->ended != NULL && call->relayed == NULL)
        call->options->ended(call, code, text == NULL ? "" : text);
    if (call->span != NULL)
        call->options->tracer->end(call->span, code, text == NULL ? "" : text);
    if (!call->options->histograms)
        return;
    seconds = (double)took_ns * 1e-9;
    for (size_t i = 0; i < ARRAY_LEN(bucket_seconds); i++)
        stat_add(&s->seconds_buckets[i], seconds <= bucket_seconds[i]);
    stat_add(&s->seconds_buckets[ARRAY_LEN(bucket_seconds)], 1);
    seconds += s->seconds_sum;
    __atomic_store(&s->seconds_sum, &seconds, __ATOMIC_RELAXED);
}

static void leave_connection(struct grpc_call *call)
{
    struct h2 *h = call->c->h2;

    h->call_count--;
    if (h->head_call == call)
        h->head_call = NULL;
    grpc_call_drop_input(call);
    response_queue_clear(&call->out);
    set_status_bytes(call, 0);
    if (call->http != NULL)
        http_exchange_gone(call->http);
}

void grpc_call_closed(struct grpc_call *call)
{
    struct grpc_loop *g = call->loop;

    call->finished = true; /* whatever the handler still does goes nowhere */
    count_handled(call, GRPC_CANCELLED, "context canceled");
    net_timer_off(g->r, &call->deadline);
    list_remove(&call->link);
    list_remove(&call->writable);
    g->call_count--;
    end_work(call);
    grpc_call_release(call);
    grpc_call_keeps_response(call, 0);
    if (call->c != NULL)
        leave_connection(call);
    if (call->engaged && call->method->closed != NULL)
        call->method->closed(call);
    if (call->c == NULL)
        client_account_unref(call->client);
    kept_token_unref(call->token);
    free_call(g, call);
}

void grpc_call_begin(struct grpc_call *call, const struct grpc_method *method)
{
    const struct grpc_loop *g = call->loop;

    call->method = method;
    call->out.is_unary = method->kind == GRPC_UNARY;
    if (call->stats == NULL)
        call->stats = &g->method_stats[method - g->methods];
    stat_add(&call->stats->started, 1);
    call->started_ns = now_ns(call);
    if (call->options->tracer != NULL)
        call->span = call->options->tracer->begin(call->options->tracer->ctx, call);
    if (!grpc_call_fits(call))
        return;
    grpc_call_keeps(call, 0);
    if (method->kind == GRPC_BIDI && !call->mute) {
        call->engaged = true;
        if (method->start != NULL)
            method->start(call);
    }
}

void grpc_call_hand_over(struct grpc_call *const call, const struct bytes message)
{
    const bool is_request = call->method->kind != GRPC_BIDI;

    count_for_client(call, CLIENT_REQUESTS, 1);
    count_for_client(call, CLIENT_RECEIVED_BYTES, message.len);
    if (is_request && !reservation_is_granted(&call->reservation) && !grpc_call_fits(call))
        return;
    grpc_call_set_working(call, call->c != NULL && call->method->is_prompt);
    if (is_request)
        call->head = arena_copy(&call->arena, bytes_of(message.data, call->options->keeps_requests
                                                                         ? message.len
                                                                         : min_size(message.len, GRPC_HEAD_BYTES)));
    if (call->span != NULL)
        call->options->tracer->message(call->span, call, message);
    call->method->message(call, message);
    if (is_request)
        grpc_call_keeps(
            call, call->finished || call->prepaid || reservation_is_granted(&call->reservation) ? 0 : message.len);
}

void grpc_call_receive(struct grpc_call *call, struct bytes message)
{
    if (call->finished)
        return;
    stat_add(&call->stats->received, 1);
    stat_add(&call->stats->received_bytes, message.len);
    call->message_len = (uint32_t)message.len;
    call->engaged = true;
    grpc_call_hand_over(call, message);
}

void grpc_call_receive_end(struct grpc_call *call)
{
    const struct grpc_method *m = call->method;

    if (!call->finished && m->kind == GRPC_BIDI && m->half_close != NULL)
        m->half_close(call);
}

/* --- the deadline -------------------------------------------------------------------------------------------- */

/* etcd's client repeats any call, even a write, that is cancelled or expires while its own deadline has not passed. So this
 * does not use the loop's cached time, which may be older than the request, and adds a margin for rounding and clock drift. */
void grpc_call_set_deadline(struct grpc_call *call, uint64_t timeout_ms)
{
    const uint64_t start_ms = runtime_fresh_ns() / 1000000 + 2 + timeout_ms / TIMEOUT_PER_DRIFT;

    if (__builtin_add_overflow(start_ms, timeout_ms, &call->deadline_ms))
        call->deadline_ms = UINT64_MAX;
    net_timer_set(call->r, &call->deadline, call->deadline_ms);
}

void grpc_call_await_end(struct grpc_call *call)
{
    call->answered = true;
    net_timer_set(call->r, &call->deadline, uv_now(&call->r->loop) + REQUEST_END_MS);
}

static void on_deadline(struct net_timer *t)
{
    struct grpc_call *call = LIST_ENTRY(t, struct grpc_call, deadline);

    if (call->answered) {
        grpc_call_reset(call, NGHTTP2_NO_ERROR);
        return;
    }
    count_handled(call, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
    if (call->c != NULL && ((call->c->native && !call->mute) || call->finished || call->part_left > 0))
        grpc_call_reset(call, NGHTTP2_CANCEL);
    else
        grpc_call_finish(call, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
}

/* --- output -------------------------------------------------------------------------------------------------- */

static nghttp2_nv header(const char *name, struct bytes value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value.data, strlen(name), value.len,
                        NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

static const nghttp2_data_provider call_output = {.read_callback = grpc_call_read_output};

enum {
    ANSWER_HEADERS_MAX = 8,
    HEADER_BYTES_MAX = 60 * 1024, /* nghttp2's limit is 64 KiB, by an estimate of its own */
    /* What stands beside the text of a status, 32 bytes for each field included; a shared port adds CORS. */
    NATIVE_HEADERS_BYTES = 192 + GRPC_SUBTYPE_BYTES_MAX,
    SHARED_HEADERS_BYTES = 1024,
};

/* Status, content type and what a shared port adds. The values live as long as the stream. */
static size_t answer_headers(const struct grpc_call *call, const char *http_status, nghttp2_nv *out)
{
    size_t n = 0;
    struct http_cors cors;

    out[n++] = header(":status", bytes_str(http_status));
    out[n++] = header("content-type", call->content_type.len > 0 ? call->content_type : BYTES_LIT("application/grpc"));
    if (call->c->native)
        return n;
    http_cors_lines(call->c, call->origin, &cors);
    for (size_t i = 0; i < cors.count; i++)
        out[n++] = header(cors.lines[i].name, cors.lines[i].value);
    return n;
}

static void start_answer(struct grpc_call *call)
{
    nghttp2_nv headers[ANSWER_HEADERS_MAX];
    size_t n = answer_headers(call, "200", headers);
    nghttp2_data_provider output = call_output;

    if (call->gzip_out)
        headers[n++] = header("grpc-encoding", BYTES_LIT("gzip"));
    call->headers_sent = true;
    end_work(call);
    output.source.ptr = call;
    nghttp2_submit_response(call->c->h2->session, call->stream_id, headers, n, &output);
}

static size_t status_headers(const struct grpc_call *call, nghttp2_nv *out)
{
    size_t n = 0;

    out[n++] = header("grpc-status", bytes_str(code_texts[call->code]));
    if (call->c->native || call->status.len > 0)
        out[n++] = header("grpc-message", call->status);
    return n;
}

/* A header block that is larger than the client takes, or nghttp2 sends, would not be sent at all. */
static size_t status_bytes_max(const struct grpc_call *call)
{
    uint32_t taken = nghttp2_session_get_remote_settings(call->c->h2->session, NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE);
    size_t all = taken < HEADER_BYTES_MAX ? taken : HEADER_BYTES_MAX;
    size_t others = call->c->native ? NATIVE_HEADERS_BYTES : SHARED_HEADERS_BYTES;

    return all < others ? 0 : all - others;
}

static void set_status(struct grpc_call *call, enum grpc_code code, const char *text)
{
    struct bytes plain = text == NULL ? (struct bytes){0} : bytes_str(text);
    struct bytes encoded;

    call->finished = true;
    call->code = code;
    end_work(call);
    count_handled(call, code, text);
    if (plain.len == 0)
        return;
    if (call->taker != NULL) {
        call->status = arena_copy(&call->arena, plain);
        return;
    }
    encoded = grpc_percent_encode(&call->arena, plain, status_bytes_max(call));
    call->status = encoded.data == plain.data ? arena_copy(&call->arena, encoded) : encoded;
}

/* HEADERS with END_STREAM and nothing else. */
static void send_trailers_only(struct grpc_call *call, const char *http_status)
{
    nghttp2_nv headers[ANSWER_HEADERS_MAX];
    size_t n = answer_headers(call, http_status, headers);

    n += status_headers(call, headers + n);
    call->headers_sent = call->trailers_submitted = true;
    if (call->arena.bytes > KEEP_BUFFER_BYTES) /* it stays until the client reads, with the headers that it quotes */
        set_status_bytes(call, call->arena.bytes);
    nghttp2_submit_response(call->c->h2->session, call->stream_id, headers, n, NULL);
    conn_mark_dirty(call->c);
}

void grpc_call_refuse(struct grpc_call *call, const char *http_status, enum grpc_code code, const char *text)
{
    if (call->finished)
        return;
    set_status(call, code, text);
    send_trailers_only(call, http_status);
}

static void resume(struct grpc_call *call)
{
    if (call->out.len >= GRPC_QUEUE_LOW)
        call->above_low = true;
    if (call->deferred) {
        call->deferred = false;
        nghttp2_session_resume_data(call->c->h2->session, call->stream_id);
    }
    conn_mark_dirty(call->c);
}

void grpc_call_finish(struct grpc_call *call, enum grpc_code code, const char *text)
{
    if (call->finished || (call->relayed != NULL && call->loop->defer_finish(call, code, text)))
        return;
    if (call->part_left > 0 &&
        call->c != NULL) { /* one the handler could not complete: nothing after it is understood */
        count_handled(call, code, text);
        grpc_call_reset(call, NGHTTP2_INTERNAL_ERROR);
        return;
    }
    set_status(call, code, text);
    if (call->taker != NULL)
        call->taker->ended(call->taker);
    else if (!call->headers_sent)
        send_trailers_only(call, "200");
    else
        resume(call);
}

void grpc_call_fail(struct grpc_call *call, enum grpc_code code, enum status cause)
{
    if (call->finished)
        return;
    call->cause = cause;
    grpc_call_finish(call, code, status_text(cause));
}

enum status grpc_call_cause(const struct grpc_call *call)
{
    return call->cause;
}

void grpc_call_reset(struct grpc_call *call, uint32_t error_code)
{
    call->finished = true;
    if (call->reset)
        return;
    call->reset = true;
    response_queue_clear(&call->out); /* now, because a full socket delays the reset */
    grpc_call_keeps_response(call, 0);
    end_work(call);
    nghttp2_submit_rst_stream(call->c->h2->session, NGHTTP2_FLAG_NONE, call->stream_id, error_code);
    conn_mark_dirty(call->c);
}

static void queue_prefix(struct grpc_call *call, uint8_t flag, size_t len)
{
    uint8_t prefix[GRPC_PREFIX_BYTES] = {flag};

    be32_encode(prefix + 1, (uint32_t)len);
    response_queue_append(&call->out, bytes_of(prefix, sizeof prefix));
}

/* Counts the message. False: the client takes none of this size. */
static bool begin_message(struct grpc_call *call, uint64_t bytes)
{
    const size_t bytes_max =
        call->taker != NULL && call->taker->message_bytes_max != 0 ? call->taker->message_bytes_max : INT32_MAX;

    if (bytes > bytes_max) {
        grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED,
                         grpc_printf(&call->arena, "grpc: trying to send message larger than max (%llu vs. %zu)",
                                     (unsigned long long)bytes, bytes_max));
        return false;
    }
    stat_add(&call->stats->sent, 1);
    stat_add(&call->stats->sent_bytes, bytes);
    count_for_client(call, CLIENT_SENT_BYTES, bytes);
    call->response_bytes += bytes;
    if (call->c != NULL && !call->headers_sent)
        start_answer(call);
    return true;
}

/* Likewise, of one that is queued at once. */
static bool begin_whole_message(struct grpc_call *const call, const size_t bytes)
{
    if (grpc_call_force_response(call, bytes))
        return begin_message(call, bytes);
    grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED,
                     "too many unread answers: the call was carried out, but its answer is dropped");
    return false;
}

/* Inside the process a message is collected whole, and then changes owner. */
static void begin_inside(struct grpc_call *call, size_t message_bytes)
{
    buf_reserve(&call->out.own, GRPC_PREFIX_BYTES + message_bytes);
    buf_advance(&call->out.own, GRPC_PREFIX_BYTES);
}

static void give_inside(struct grpc_call *call)
{
    call->taker->message(call->taker, &call->out.own);
    empty_output(call->r, &call->out.own);
}

void grpc_call_send_shared(struct grpc_call *call, struct bytes message, size_t shared_bytes)
{
    if (call->finished)
        return;
    assert(call->part_left == 0 && shared_bytes <= message.len);
    if (!begin_whole_message(call, message.len))
        return;
    if (call->taker != NULL) {
        begin_inside(call, message.len);
        buf_append_bytes(&call->out.own, message);
        give_inside(call);
        return;
    }
    if (call->gzip_out && message.len > 0) {
        struct buf packed = {0};
        gzip_encode(message, &packed);
        queue_prefix(call, 1, packed.len);
        response_queue_append(&call->out, buf_bytes(&packed));
        buf_deinit(&packed);
    } else if (shared_bytes < SHARED_BLOCK_BYTES_MIN) {
        queue_prefix(call, 0, message.len);
        response_queue_append(&call->out, message);
    } else {
        queue_prefix(call, 0, message.len);
        response_queue_append(&call->out, bytes_of(message.data, message.len - shared_bytes));
        response_queue_append_shared(&call->out, bytes_of(message.data + message.len - shared_bytes, shared_bytes));
    }
    resume(call);
}

void grpc_call_send(struct grpc_call *call, struct bytes message)
{
    grpc_call_send_shared(call, message, 0);
}

struct buf grpc_call_take_buf(struct grpc_call *call)
{
    struct buf b = runtime_take_spare(call->r);

    buf_reserve(&b, GRPC_PREFIX_BYTES);
    buf_advance(&b, GRPC_PREFIX_BYTES);
    return b;
}

void grpc_call_give_buf(struct grpc_call *call, struct buf *b)
{
    runtime_give_spare(call->r, b);
}

void grpc_call_send_buf(struct grpc_call *call, struct buf *b)
{
    struct bytes message = bytes_of(b->data + GRPC_PREFIX_BYTES, b->len - GRPC_PREFIX_BYTES);

    if (call->finished || call->gzip_out || call->out.len > 0 || b->len <= KEEP_BUFFER_BYTES) {
        grpc_call_send(call, message);
    } else if (!begin_whole_message(call, message.len)) {
        /* refused */
    } else if (call->taker != NULL) {
        call->taker->message(call->taker, b);
    } else { /* the buffer is the queue */
        assert(call->part_left == 0);
        b->data[0] = 0;
        be32_encode(b->data + 1, (uint32_t)message.len);
        response_queue_swap(&call->out, b);
        resume(call);
    }
    grpc_call_give_buf(call, b);
}

void grpc_call_send_begin(struct grpc_call *call, uint64_t message_bytes)
{
    if (call->finished)
        return;
    assert(call->part_left == 0);
    if (!begin_message(call, message_bytes))
        return;
    call->part_left = message_bytes;
    if (call->taker != NULL && call->taker->part != NULL) {
        if (call->taker->begin != NULL)
            call->taker->begin(call->taker, message_bytes);
        return;
    }
    if (call->taker != NULL) {
        begin_inside(call, (size_t)message_bytes);
        return;
    }
    queue_prefix(call, 0, (size_t)message_bytes); /* begin_message() has bounded it */
    resume(call);
}

void grpc_call_send_part(struct grpc_call *call, struct bytes part)
{
    if (call->finished)
        return;
    assert(part.len <= call->part_left);
    call->part_left -= part.len;
    if (call->taker != NULL && call->taker->part != NULL) {
        call->taker->part(call->taker, part);
        return;
    }
    if (call->taker != NULL) {
        buf_append_bytes(&call->out.own, part);
        if (call->part_left == 0)
            give_inside(call);
        return;
    }
    response_queue_append(&call->out, part);
    resume(call);
}

void grpc_call_send_raw(struct grpc_call *call, struct bytes body)
{
    if (call->reset)
        return;
    response_queue_append(&call->out, body);
    resume(call);
}

void grpc_call_end_raw(struct grpc_call *call, bool is_complete)
{
    call->finished = true;
    call->http = NULL;
    if (is_complete)
        resume(call);
    else
        grpc_call_reset(call, NGHTTP2_INTERNAL_ERROR);
}

static void submit_trailers(struct grpc_call *call)
{
    nghttp2_nv headers[2];
    size_t n = status_headers(call, headers);

    call->trailers_submitted = true;
    nghttp2_submit_trailer(call->c->h2->session, call->stream_id, headers, n);
}

ssize_t grpc_call_read_output(nghttp2_session *session, int32_t stream_id, uint8_t *buf, size_t length,
                              uint32_t *data_flags, nghttp2_data_source *source, void *user_data)
{
    struct grpc_call *call = source->ptr;
    size_t left = call->out.len;
    size_t n = left < length ? left : length;

    (void)session, (void)stream_id, (void)buf, (void)user_data;
    if (n == 0 && !call->finished) {
        call->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    if (n == left && call->finished) {
        *data_flags |= NGHTTP2_DATA_FLAG_EOF;
        if (!call->is_http) {
            *data_flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
            submit_trailers(call);
        }
    }
    if (n > 0)
        *data_flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    return (ssize_t)n;
}

/* That there is room for more. */
static bool wants_to_know(const struct grpc_call *call)
{
    if (call->http != NULL)
        return call->http->request.writable != NULL;
    return !call->finished && call->method != NULL && call->method->writable != NULL;
}

void grpc_call_write_output(struct grpc_call *call, struct buf *out, const uint8_t *frame_header, size_t length)
{
    enum { FRAME_HEADER_BYTES = 9 };
    const size_t left = call->out.len - length;

    buf_append(out, frame_header, FRAME_HEADER_BYTES);
    response_queue_move(&call->out, length, out);
    /* The next piece of an answer is waited for, however small the last one was. */
    if (call->above_low ? left < GRPC_QUEUE_LOW : left == 0 && call->part_left > 0) {
        call->above_low = false;
        if (wants_to_know(call) && list_empty(&call->writable))
            list_add_tail(&call->c->h2->writable, &call->writable);
    }
}

/* --- small answers ------------------------------------------------------------------------------------------- */

const struct grpc_method *grpc_call_method(const struct grpc_call *call)
{
    return call->method;
}

void *grpc_call_server_ctx(const struct grpc_call *call)
{
    return call->options->ctx;
}

struct arena *grpc_call_arena(struct grpc_call *call)
{
    return &call->arena;
}

void *grpc_call_state(const struct grpc_call *call)
{
    return call->state;
}

void grpc_call_set_state(struct grpc_call *call, void *state)
{
    call->state = state;
}

static const char *const meta_names[META_COUNT] = {
    [META_TOKEN] = "token",
    [META_AUTHORIZATION] = "authorization",
    [META_HASLEADER] = "hasleader",
    [META_CLIENT_API_VERSION] = "client-api-version",
    [META_GATEWAY_ACCEPT] = "grpcgateway-accept",
    [META_TRACEPARENT] = "traceparent",
    [META_TRACESTATE] = "tracestate",
};

struct bytes grpc_call_metadata(const struct grpc_call *call, const char *name)
{
    for (size_t i = 0; i < META_COUNT; i++) {
        if (strcmp(name, meta_names[i]) == 0)
            return call->meta[i];
    }
    return (struct bytes){0};
}

void *grpc_call_token_note(const struct grpc_call *call)
{
    return call->token == NULL ? NULL : call->token->note;
}

bool grpc_call_finished(const struct grpc_call *call)
{
    return call->finished;
}

int grpc_call_fd(const struct grpc_call *call)
{
    return call->c == NULL ? -1 : call->c->fd;
}

struct client_account *grpc_call_client(const struct grpc_call *call)
{
    return call->client;
}

struct bytes grpc_call_user(const struct grpc_call *call)
{
    return call->user;
}

void grpc_call_set_user(struct grpc_call *call, struct bytes name)
{
    if (call->user.len > 0 || name.len == 0)
        return;
    call->user = arena_copy(&call->arena, name);
    client_account_set_user(call->client, name);
}

struct bytes grpc_call_head(const struct grpc_call *call)
{
    return call->head;
}

struct bytes grpc_call_tls_common_name(const struct grpc_call *call)
{
    if (call->c == NULL)
        return call->common_name;
    return call->c->tls == NULL ? (struct bytes){0} : tls_common_name(call->c->tls);
}

size_t grpc_call_queued(const struct grpc_call *call)
{
    if (call->taker != NULL)
        return call->taker->unread(call->taker);
    return call->out.len;
}

bool grpc_call_gzip(const struct grpc_call *call)
{
    return call->gzip_out;
}
