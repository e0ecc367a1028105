#include "server/net/grpc/h2.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/net/grpc/grpc_private.h"

enum {
    FRAME_HEADER_BYTES = 9,
    PING_STRIKES_MAX = 2,
    PING_WITHOUT_STREAMS_MS = 2 * 60 * 60 * 1000,
    SHUTDOWN_ACK_MS = 5 * 1000,
    /* Resets: far above what clients that cancel requests do, and still nothing for us. */
    RESET_BURST = 5000,
    RESET_PER_SECOND = 500,
    /* Frames that do no work: as nghttp2's later glitch limit. A SETTINGS costs an answer and counts for more. */
    IDLE_FRAME_BURST = 10000,
    IDLE_FRAME_PER_SECOND = 330,
    SETTINGS_WEIGHT = 50,
    INFLATED_BYTES_PER_TURN = 256 * 1024,
    DEFAULT_FRAME_BYTES = 16384,
};

static void h2_shutdown(struct conn *c);
static void end_notice(struct h2 *h);

static const uint8_t shutdown_ping[8] = {1, 6, 1, 8, 0, 3, 3, 9};
static const uint8_t keepalive_ping[8] = {0};
static const nghttp2_extpri in_turn = {.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};

/* --- policing ------------------------------------------------------------------------------------------------ */

static void bucket_refill(struct bucket *b, uint64_t now_ms, uint32_t burst, uint32_t per_second)
{
    uint64_t refill = (now_ms - b->refilled_ms) * per_second / 1000;

    if (refill == 0)
        return;
    b->tokens = refill + b->tokens > burst ? burst : b->tokens + (uint32_t)refill;
    b->refilled_ms = now_ms;
}

static bool bucket_take(struct bucket *b, uint64_t now_ms, uint32_t burst, uint32_t per_second, uint32_t n)
{
    bucket_refill(b, now_ms, burst, per_second);
    if (b->tokens < n)
        return false;
    b->tokens -= n;
    return true;
}

void h2_terminate(struct h2 *h, uint32_t error_code)
{
    nghttp2_session_terminate_session(h->session, error_code);
    conn_mark_dirty(h->c);
}

static bool h2_suspect(const struct conn *c)
{
    struct h2 *h = c->h2;
    uint64_t now = uv_now(&c->r->loop);

    if (h->resets.tokens == RESET_BURST && h->idle_frames.tokens == IDLE_FRAME_BURST)
        return false;
    bucket_refill(&h->resets, now, RESET_BURST, RESET_PER_SECOND);
    bucket_refill(&h->idle_frames, now, IDLE_FRAME_BURST, IDLE_FRAME_PER_SECOND);
    return h->resets.tokens < RESET_BURST * 3 / 4 || h->idle_frames.tokens < IDLE_FRAME_BURST * 3 / 4;
}

static void charge_reset(struct h2 *h)
{
    if (!bucket_take(&h->resets, uv_now(&h->c->r->loop), RESET_BURST, RESET_PER_SECOND, 1))
        h2_terminate(h, NGHTTP2_ENHANCE_YOUR_CALM);
}

static void charge_idle_frame(struct h2 *h, uint32_t weight)
{
    if (!bucket_take(&h->idle_frames, uv_now(&h->c->r->loop), IDLE_FRAME_BURST, IDLE_FRAME_PER_SECOND, weight))
        h2_terminate(h, NGHTTP2_ENHANCE_YOUR_CALM);
}

/* The client sends later streams again elsewhere. nghttp2 accepts them until the frame is written, so on_begin_headers()
 * must refuse them. */
static void submit_final_goaway(struct h2 *h, uint32_t error_code, struct bytes text)
{
    h->phase = H2_GOING;
    nghttp2_submit_goaway(h->session, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(h->session),
                          error_code, text.data, text.len);
}

/* Counts strikes the way clients' authors tested against: the first PING is free, and any answer of ours forgives. */
static void police_ping(struct h2 *h)
{
    const struct grpc_options *o = &h->c->port->grpc->options;
    uint64_t now = uv_now(&h->c->r->loop);
    uint64_t min = h->call_count == 0 ? PING_WITHOUT_STREAMS_MS : o->keepalive_min_ms;

    if (h->answered)
        h->ping_strikes = 0;
    else if (h->pinged && h->last_ping_ms + min > now)
        h->ping_strikes++;
    h->answered = false;
    h->pinged = true;
    h->last_ping_ms = now;
    if (h->ping_strikes <= PING_STRIKES_MAX)
        return;
    submit_final_goaway(h, NGHTTP2_ENHANCE_YOUR_CALM, BYTES_LIT("too_many_pings"));
    conn_finish(h->c);
}

static bool h2_has_backlog(const struct conn *c)
{
    return memory_is_above(&c->responses, 6) || response_memory_is_crowded(c->r) ||
           nghttp2_session_get_outbound_queue_size(c->h2->session) > H2_BACKLOG_FRAMES;
}

/* --- backpressure -------------------------------------------------------------------------------------------- */

static bool waits_for_its_calls(const struct h2 *h)
{
    const struct memory_account *all = h->c->r->options.memory.clients;

    return h->working_count > 0 && all != NULL && (memory_is_above(&h->c->calls, 6) || memory_is_above(all, 6));
}

static void resume_when_possible(struct h2 *h, uint64_t delay_ms)
{
    if (h->c->input_held && !waits_for_its_calls(h))
        net_timer_set(h->c->r, &h->resume, uv_now(&h->c->r->loop) + delay_ms);
}

void h2_call_stopped_working(struct h2 *h)
{
    h->working_count--;
    resume_when_possible(h, 0);
}

static void parse(struct h2 *h, struct bytes in)
{
    ssize_t n;

    h->last_input_ms = uv_now(&h->c->r->loop);
    h->ping_out = false;
    h->inflated_bytes = 0;
    n = nghttp2_session_mem_recv(h->session, in.data, in.len);
    if (n < 0) {
        conn_fail(h->c); /* no preface, or a callback gave up: there is nothing to say */
    } else if (h->c->input_held) {
        buf_append(&h->unparsed, in.data + n, in.len - (size_t)n);
        resume_when_possible(h, 1); /* not 0: the other sockets are polled first */
        conn_update_poll(h->c);
    }
    conn_mark_dirty(h->c);
}

/* Also without input: nghttp2 has yet to end the frame that it paused in. */
static void resume_input(struct net_timer *t)
{
    struct h2 *h = LIST_ENTRY(t, struct h2, resume);
    struct buf input = buf_take(&h->unparsed);

    h->c->input_held = false;
    if (!h->c->failed && !h->c->draining)
        parse(h, input.len == 0 ? BYTES_LIT("") : buf_bytes(&input));
    buf_deinit(&input);
    conn_update_poll(h->c);
}

/* A smaller initial window shrinks those of open streams, also the ones opened for a reservation. nghttp2 sends no
 * WINDOW_UPDATE then, although a client may have used up more than is left. */
static void refresh_windows(struct h2 *h)
{
    LIST_EACH(it, &h->calls) {
        struct grpc_call *call = LIST_ENTRY(it, struct grpc_call, link);

        grpc_call_fit_window(call);
        nghttp2_session_consume_stream(h->session, call->stream_id, 0);
    }
}

/* --- nghttp2's callbacks ------------------------------------------------------------------------------------- */

static struct grpc_call *find_call(struct h2 *h, int32_t stream_id)
{
    return nghttp2_session_get_stream_user_data(h->session, stream_id);
}

static int on_begin_frame(nghttp2_session *session, const nghttp2_frame_hd *hd, void *user_data)
{
    struct h2 *h = ((struct conn *)user_data)->h2;

    (void)session;
    switch (hd->type) {
    case NGHTTP2_HEADERS:
    case NGHTTP2_WINDOW_UPDATE:
    case NGHTTP2_PING:       /* police_ping() */
    case NGHTTP2_RST_STREAM: /* charge_reset() */
    case NGHTTP2_CONTINUATION:
        break;
    case NGHTTP2_DATA:
        if (hd->length == 0 && (hd->flags & NGHTTP2_FLAG_END_STREAM) == 0)
            charge_idle_frame(h, 1);
        break;
    case NGHTTP2_SETTINGS:
        if ((hd->flags & NGHTTP2_FLAG_ACK) == 0)
            charge_idle_frame(h, SETTINGS_WEIGHT);
        break;
    default:
        charge_idle_frame(h, 1);
        break;
    }
    return 0;
}

static size_t streams_max(const struct h2 *h)
{
    uint32_t configured = h->c->port->grpc->options.concurrent_streams_max;

    return configured != 0 && configured < H2_STREAMS_MAX ? configured : H2_STREAMS_MAX;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct h2 *h = ((struct conn *)user_data)->h2;

    h->head_call = NULL;
    h->head = (struct request_head){0};
    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0; /* trailers: read and forgotten */
    if (h->phase == H2_GOING || h->call_count >= streams_max(h) ||
        h->c->port->grpc->loop->call_count >= h->c->port->grpc->loop->calls_max) {
        nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM);
        return 0;
    }
    h->head_call = grpc_call_new(h->c, frame->hd.stream_id);
    nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, h->head_call);
    /* Answers share the line frame by frame. By the newer priorities one would follow the other, however large the first. */
    nghttp2_session_change_extpri_stream_priority(session, frame->hd.stream_id, &in_turn, 1);
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len,
                     const uint8_t *value, size_t value_len, uint8_t flags, void *user_data)
{
    struct h2 *h = ((struct conn *)user_data)->h2;

    (void)session, (void)frame, (void)flags;
    if (h->head_call == NULL) {
        h->head.list_bytes += name_len + value_len;
        if (h->head.list_bytes > H2_HEADER_LIST_BYTES_MAX)
            conn_fail(h->c);
        return h->c->failed ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
    }
    if (h2_request_header(h, h->head_call, bytes_of(name, name_len), bytes_of(value, value_len)))
        return 0;
    conn_fail(h->c);
    return NGHTTP2_ERR_CALLBACK_FAILURE;
}

static void http_body_ended(struct grpc_call *call)
{
    call->half_closed = true;
    if (call->finished)
        return;
    reservation_complete(&call->reservation, call->body.len);
    call->http->request.body = buf_bytes(&call->body);
    http_exchange_dispatch(call->http);
}

static void input_ended(struct grpc_call *call)
{
    if (call->http != NULL)
        http_body_ended(call);
    else if (call->method != NULL)
        grpc_call_input_ended(call);
    else
        call->half_closed = true;
}

static void on_ping(struct h2 *h, const nghttp2_frame *frame)
{
    if ((frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) {
        if (h->c->native && h->phase == H2_OPEN)
            police_ping(h);
        return;
    }
    if (h->phase == H2_NOTICED && memcmp(frame->ping.opaque_data, shutdown_ping, sizeof shutdown_ping) == 0)
        end_notice(h);
}

/* False: the connection is refused. A gRPC client uses a connection once it has the server's SETTINGS. If it is closed
 * before that, no request fails, and the client backs off. */
static bool take_settings(struct h2 *h, const nghttp2_settings *settings)
{
    for (size_t i = 0; i < settings->niv; i++)
        if (settings->iv[i].settings_id == H2_SETTING_CHANGES_MEMBERS)
            h->c->changes_members = settings->iv[i].value == 1;
    if (h->c->changes_members)
        h->awaits_admission = false;
    return !h->awaits_admission;
}

static int on_frame_recv(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct h2 *h = ((struct conn *)user_data)->h2;
    bool end_stream = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    struct grpc_call *call;

    (void)session;
    switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
        call = h->head_call;
        h->head_call = NULL;
        if (call != NULL)
            h2_request_complete(h, call, end_stream);
        else if (end_stream && (call = find_call(h, frame->hd.stream_id)) != NULL)
            input_ended(call);
        break;
    case NGHTTP2_DATA:
        if (end_stream && (call = find_call(h, frame->hd.stream_id)) != NULL)
            input_ended(call);
        break;
    case NGHTTP2_SETTINGS:
        if ((frame->hd.flags & NGHTTP2_FLAG_ACK) != 0)
            refresh_windows(h);
        else if (!take_settings(h, &frame->settings))
            return NGHTTP2_ERR_CALLBACK_FAILURE;
        break;
    case NGHTTP2_PING:
        on_ping(h, frame);
        break;
    case NGHTTP2_RST_STREAM:
        charge_reset(h);
        break;
    default:
        break;
    }
    return 0;
}

static void http_body(struct grpc_call *call, struct bytes in)
{
    if (call->finished)
        return;
    if (call->body.len + in.len > call->c->port->http->http.body_bytes_max) {
        http_reply(&call->http->request, 413, "text/plain; charset=utf-8", "", BYTES_LIT("request body too large\n"));
        return;
    }
    if (call->body.len + in.len > reservation_threshold(call->r))
        grpc_call_reserve_input(call, call->c->port->http->http.body_bytes_max);
    buf_append_bytes(&call->body, in);
    if (!grpc_call_input_grew(call, in.len))
        http_reply(&call->http->request, 503, "text/plain; charset=utf-8", "",
                   BYTES_LIT("too many incomplete requests\n"));
}

static void return_window(struct grpc_call *call, size_t len)
{
    call->withheld_bytes += len;
    if (call->reservation.state == RESERVATION_WAITING)
        return;
    nghttp2_session_consume_stream(call->c->h2->session, call->stream_id, call->withheld_bytes);
    call->withheld_bytes = 0;
}

static int on_data_chunk(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data, size_t len,
                         void *user_data)
{
    struct h2 *h = ((struct conn *)user_data)->h2;
    struct grpc_call *call = find_call(h, stream_id);

    nghttp2_session_consume_connection(session, len);
    if (call == NULL)
        return 0;
    if (call->http != NULL)
        http_body(call, bytes_of(data, len));
    else if (call->method != NULL)
        grpc_call_input(call, bytes_of(data, len));
    if ((flags & NGHTTP2_FLAG_END_STREAM) == 0)
        return_window(call, len);
    h->c->input_held = h->inflated_bytes > INFLATED_BYTES_PER_TURN || waits_for_its_calls(h);
    return h->c->input_held ? NGHTTP2_ERR_PAUSE : 0;
}

static int on_frame_send(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct h2 *h = ((struct conn *)user_data)->h2;
    struct grpc_call *call;

    switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
    case NGHTTP2_DATA:
        h->answered = true;
        if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0)
            break;
        call = find_call(h, frame->hd.stream_id);
        if (call == NULL || (call->half_closed && !call->refused_early))
            break;
        if (call->method == NULL && !call->is_http && !call->refused_early)
            grpc_call_await_end(call);
        else /* the answer is complete, the rest of the request unwanted */
            nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
        break;
    case NGHTTP2_RST_STREAM:
        if (frame->rst_stream.error_code != NGHTTP2_NO_ERROR && frame->rst_stream.error_code != NGHTTP2_CANCEL)
            charge_reset(h); /* provoked by the client */
        break;
    default:
        break;
    }
    return 0;
}

/* Headers that cannot be sent, for their size: the client must not wait for them. */
static int on_frame_not_send(nghttp2_session *session, const nghttp2_frame *frame, int error, void *user_data)
{
    struct grpc_call *call =
        frame->hd.type == NGHTTP2_HEADERS ? find_call(((struct conn *)user_data)->h2, frame->hd.stream_id) : NULL;

    (void)session, (void)error;
    if (call != NULL)
        grpc_call_reset(call, NGHTTP2_INTERNAL_ERROR);
    return 0;
}

static int on_send_data(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *frame_header, size_t length,
                        nghttp2_data_source *source, void *user_data)
{
    struct conn *c = user_data;
    struct grpc_call *call = source->ptr;

    (void)session;
    assert(frame->data.padlen == 0); /* we never pad */
    if (call->reset)                 /* since the frame was announced; its bytes are freed */
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (c->loop->gather.len >= c->loop->gather_bytes_max)
        return NGHTTP2_ERR_WOULDBLOCK; /* enough for this round; h2_output() sees that there is more */
    grpc_call_write_output(call, &c->loop->gather, frame_header, length);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error_code, void *user_data)
{
    struct h2 *h = ((struct conn *)user_data)->h2;
    struct grpc_call *call = find_call(h, stream_id);

    (void)session, (void)error_code;
    if (call != NULL)
        grpc_call_closed(call);
    return 0;
}

/* Weak, because the library at run time can have these although its headers lacked them. */
/* NOLINTBEGIN(readability-redundant-declaration) */
void nghttp2_option_set_stream_reset_rate_limit(nghttp2_option *, uint64_t burst, uint64_t rate) __attribute__((weak));
void nghttp2_option_set_glitch_rate_limit(nghttp2_option *, uint64_t burst, uint64_t rate) __attribute__((weak));
void nghttp2_option_set_max_continuations(nghttp2_option *, size_t count) __attribute__((weak));
/* NOLINTEND(readability-redundant-declaration) */

/* The limits above decide which connection ends. nghttp2's defaults would end that of a client which cancels 33 requests
 * per second, sends headers within the announced size, or (in 1.67 and 1.68) has data under way when its stream is reset. */
static void relax_library_limits(nghttp2_option *option)
{
    if (nghttp2_option_set_stream_reset_rate_limit != NULL)
        nghttp2_option_set_stream_reset_rate_limit(option, 2 * RESET_BURST, 2 * RESET_PER_SECOND);
    if (nghttp2_option_set_glitch_rate_limit != NULL)
        nghttp2_option_set_glitch_rate_limit(option, UINT32_MAX, UINT32_MAX);
    if (nghttp2_option_set_max_continuations != NULL)
        nghttp2_option_set_max_continuations(option, H2_HEADER_LIST_BYTES_MAX / DEFAULT_FRAME_BYTES);
}

void h2_loop_init(struct grpc_loop *g)
{
    nghttp2_session_callbacks *cb;
    int rc = nghttp2_session_callbacks_new(&g->h2_callbacks);

    rc |= nghttp2_option_new(&g->h2_option);
    assert(rc == 0); /* out of memory is the only reason */
    cb = g->h2_callbacks;
    nghttp2_session_callbacks_set_on_begin_frame_callback(cb, on_begin_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(cb, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(cb, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(cb, on_frame_recv);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(cb, on_data_chunk);
    nghttp2_session_callbacks_set_on_frame_send_callback(cb, on_frame_send);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(cb, on_frame_not_send);
    nghttp2_session_callbacks_set_send_data_callback(cb, on_send_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(cb, on_stream_close);
    nghttp2_option_set_no_closed_streams(g->h2_option, 1);
    nghttp2_option_set_no_http_messaging(g->h2_option, 1);
    nghttp2_option_set_no_auto_window_update(g->h2_option, 1);
    relax_library_limits(g->h2_option);
}

void h2_loop_deinit(struct grpc_loop *g)
{
    nghttp2_session_callbacks_del(g->h2_callbacks);
    nghttp2_option_del(g->h2_option);
}

/* --- the session --------------------------------------------------------------------------------------------- */

/* What the reference announces, plus our stream window. nghttp2 ignores in_turn unless NO_RFC7540_PRIORITIES is announced,
 * and from 1.65 on then sends one response after the other. */
static void submit_settings(struct h2 *h)
{
    uint32_t window = (uint32_t)reservation_threshold(h->c->r);
    uint32_t limit = h->c->port->grpc->options.concurrent_streams_max;
    nghttp2_settings_entry native[] = {
        {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, DEFAULT_FRAME_BYTES},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window},
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1},
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, UINT32_MAX},
    };
    nghttp2_settings_entry shared[] = {
        {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, 1048576},
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, UINT32_MAX},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, H2_HEADER_LIST_BYTES_MAX},
        {NGHTTP2_SETTINGS_HEADER_TABLE_SIZE, 4096},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window},
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1},
    };

    if (h->c->native)
        nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, native,
                                ARRAY_LEN(native) - (limit == 0 || limit == UINT32_MAX));
    else
        nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, shared, ARRAY_LEN(shared));
    nghttp2_session_set_local_window_size(h->session, NGHTTP2_FLAG_NONE, 0, H2_CONNECTION_WINDOW);
}

/* Writes the stream limit into the first frame. nghttp2 would end the connection of a client that goes above what it
 * announced; the reference refuses the stream, and so does on_begin_headers(). So nghttp2 is not told. */
static void patch_settings(struct h2 *h, uint8_t *frame, size_t len)
{
    uint32_t limit = h->c->port->grpc->options.concurrent_streams_max;

    h->settings_sent = true;
    if (limit == 0 || limit == UINT32_MAX || len < FRAME_HEADER_BYTES || frame[3] != NGHTTP2_SETTINGS)
        return;
    for (size_t at = FRAME_HEADER_BYTES; at + 6 <= len; at += 6) {
        if (frame[at] == 0 && frame[at + 1] == NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS)
            be32_encode(frame + at + 2, limit);
    }
}

static void arm_keepalive(struct h2 *h)
{
    const struct grpc_options *o = &h->c->port->grpc->options;

    if (h->c->native)
        net_timer_set(h->c->r, &h->c->timer, h->last_input_ms + o->keepalive_interval_ms);
}

static void *session_malloc(size_t size, void *unused)
{
    (void)unused;
    return malloc(size);
}

static void session_free(void *block, void *unused)
{
    (void)unused;
    free(block);
}

static void *session_calloc(size_t count, size_t size, void *unused)
{
    (void)unused;
    return calloc(count, size);
}

/* nghttp2 allocates a buffer for a whole frame, of which only the start is used, because DATA frames bypass it. After a
 * TLS handshake it would lie in the pages that the handshake has freed, and keep them resident. */
static void *session_realloc(void *old, size_t size, void *unused)
{
    const size_t page = (size_t)getpagesize();
    const bool is_new = old == NULL;
    char *block = realloc(old, size);
    const size_t head = -(uintptr_t)block % page;

    (void)unused;
    if (is_new && block != NULL && size >= head + page)
        (void)madvise(block + head, (size - head) / page * page, MADV_DONTNEED);
    return block;
}

static void h2_start(struct conn *c)
{
    struct h2 *h = mem_zalloc(sizeof *h);
    uint64_t now = uv_now(&c->r->loop);
    nghttp2_mem memory = {NULL, session_malloc, session_free, session_calloc, session_realloc};
    int rc;

    h->c = c;
    h->awaits_admission = client_accounts_are_sent_away(c->loop->accounts);
    list_init(&h->calls);
    list_init(&h->writable);
    net_timer_init(c->r, &h->resume, resume_input);
    h->last_input_ms = h->resets.refilled_ms = h->idle_frames.refilled_ms = now;
    h->resets.tokens = RESET_BURST;
    h->idle_frames.tokens = IDLE_FRAME_BURST;
    c->h2 = h;
    rc = nghttp2_session_server_new3(&h->session, c->port->grpc->loop->h2_callbacks, c, c->port->grpc->loop->h2_option,
                                     c->secure ? &memory : NULL);
    assert(rc == 0); /* out of memory is the only reason */
    submit_settings(h);
    arm_keepalive(h);
    conn_mark_dirty(c);
    if (c->port->closing)
        h2_shutdown(c);
}

static void h2_close(struct conn *c)
{
    struct h2 *h = c->h2;

    while (!list_empty(&h->calls))
        grpc_call_closed(LIST_ENTRY(h->calls.next, struct grpc_call, link));
    net_timer_off(c->r, &h->resume);
    buf_deinit(&h->unparsed);
    nghttp2_session_del(h->session);
    kept_token_unref(h->token);
    buf_deinit(&h->inject);
    mem_free(h);
    c->h2 = NULL;
}

static void h2_input(struct conn *c, struct bytes in)
{
    if (c->input_held) /* further TLS records of the same read */
        buf_append_bytes(&c->h2->unparsed, in);
    else
        parse(c->h2, in);
}

/* The PING must follow the notice: its ACK proves that the client has read the notice and starts no further call. */
static void output_goaway_notice(struct h2 *h, struct buf *out)
{
    buf_append_bytes(out, buf_bytes(&h->inject));
    buf_clear(&h->inject);
    nghttp2_submit_ping(h->session, NGHTTP2_FLAG_NONE, shutdown_ping);
}

static bool h2_output(struct conn *c, struct buf *out, size_t limit)
{
    struct h2 *h = c->h2;

    if (h->awaits_admission)
        return false;
    while (out->len < limit) {
        const uint8_t *frame;
        size_t before = out->len;
        ssize_t n = nghttp2_session_mem_send(h->session, &frame);

        if (n < 0) {
            conn_fail(c);
            return false;
        }
        /* DATA went straight into `out`; then the frame returned is the next one. */
        if (n == 0 && out->len == before) {
            if (h->inject.len == 0)
                return false;
            output_goaway_notice(h, out);
            continue;
        }
        buf_append(out, frame, (size_t)n);
        if (!h->settings_sent)
            patch_settings(h, out->data, out->len);
    }
    return true;
}

static void h2_after_output(struct conn *c)
{
    struct h2 *h = c->h2;

    if (!list_empty(&h->writable))
        runtime_wake(c->r); /* output comes behind turn(), which is what produces more */
    while (!list_empty(&h->writable)) {
        struct grpc_call *call = LIST_ENTRY(h->writable.next, struct grpc_call, writable);
        list_remove(&call->writable);
        if (call->http != NULL)
            call->http->request.writable(&call->http->request);
        else if (!call->finished)
            call->method->writable(call);
    }
}

static bool h2_finished(const struct conn *c)
{
    return !nghttp2_session_want_read(c->h2->session) && !nghttp2_session_want_write(c->h2->session) &&
           c->h2->inject.len == 0;
}

/* --- keepalive and shutdown ---------------------------------------------------------------------------------- */

/* A slow reader comes to the PING late, and to its answer later, but it takes what lies before. */
static bool takes_output(struct h2 *h)
{
    struct conn_progress before = h->progress;

    h->progress = conn_progress(h->c);
    return before.waiting > 0 && h->progress.taken > before.taken;
}

static void h2_timer(struct conn *c)
{
    struct h2 *h = c->h2;
    const struct grpc_options *o = &c->port->grpc->options;
    uint64_t now = uv_now(&c->r->loop);

    if (h->phase == H2_NOTICED) {
        end_notice(h);
        return;
    }
    if (h->phase == H2_GOING)
        return;
    if (h->ping_out && (takes_output(h) || h->c->input_held)) {
        net_timer_set(c->r, &c->timer, now + o->keepalive_timeout_ms);
        return;
    }
    if (h->ping_out) {
        conn_fail(c); /* nothing came since the PING */
        return;
    }
    if (now - h->last_input_ms < o->keepalive_interval_ms) {
        arm_keepalive(h);
        return;
    }
    h->ping_out = true;
    h->progress = conn_progress(c);
    nghttp2_submit_ping(h->session, NGHTTP2_FLAG_NONE, keepalive_ping);
    conn_mark_dirty(c);
    net_timer_set(c->r, &c->timer, now + o->keepalive_timeout_ms);
}

static void inject_goaway_notice(struct h2 *h)
{
    static const char text[] = "graceful_stop";
    uint8_t frame[FRAME_HEADER_BYTES + 8] = {0, 0, 8 + sizeof text - 1, NGHTTP2_GOAWAY};

    be32_encode(frame + FRAME_HEADER_BYTES, INT32_MAX);
    be32_encode(frame + FRAME_HEADER_BYTES + 4, NGHTTP2_NO_ERROR);
    buf_append(&h->inject, frame, sizeof frame);
    buf_append_str(&h->inject, text);
}

/* Watches and lease renewals never end by themselves. Clients resume them on their next connection. */
static void end_endless_calls(struct h2 *h)
{
    LIST_EACH(it, &h->calls) {
        struct grpc_call *call = LIST_ENTRY(it, struct grpc_call, link);

        if (call->method != NULL && call->method->kind == GRPC_BIDI)
            grpc_call_finish(call, GRPC_UNAVAILABLE, "orlop: this connection is being drained; use a new one");
    }
}

/* Only a listener that closes has a grace period, which ends the remaining calls. */
static void end_notice(struct h2 *h)
{
    assert(h->phase == H2_NOTICED);
    net_timer_off(h->c->r, &h->c->timer);
    submit_final_goaway(h, NGHTTP2_NO_ERROR, (struct bytes){0});
    if (!h->c->port->closing)
        end_endless_calls(h);
    conn_mark_dirty(h->c);
}

/* The notice is made by hand because nghttp2 does not put text into it. */
static void h2_shutdown(struct conn *c)
{
    struct h2 *h = c->h2;

    if (h->phase != H2_OPEN)
        return;
    h->phase = H2_NOTICED;
    inject_goaway_notice(h);
    net_timer_set(c->r, &c->timer, uv_now(&c->r->loop) + SHUTDOWN_ACK_MS);
    conn_mark_dirty(c);
}

/* True: there was one. */
static bool refuse_incomplete_requests(struct h2 *h)
{
    bool any = false;

    LIST_EACH(it, &h->calls) {
        struct grpc_call *call = LIST_ENTRY(it, struct grpc_call, link);

        if (call->method != NULL && call->method->kind == GRPC_UNARY && !call->has_message && !call->finished) {
            grpc_call_reset(call, NGHTTP2_REFUSED_STREAM);
            any = true;
        }
    }
    return any;
}

/* A client that has stalled learns which calls it can send again: those after the final GOAWAY, and those refused.
 * A trusted listener serves a shared store, whose owner changes routinely, so it waits for its prompt calls. They
 * have a timeout of their own. */
static bool h2_cut_off(struct conn *c)
{
    struct h2 *h = c->h2;
    const bool owes_goaway = h->phase == H2_NOTICED;
    const bool has_responded = h2_http_cut_off(c);
    const bool has_refused = refuse_incomplete_requests(h);

    if (owes_goaway)
        end_notice(h);
    return owes_goaway || has_responded || has_refused || (c->port->grpc->options.trusted && h->working_count > 0);
}

const struct conn_protocol h2_protocol = {
    .start = h2_start,
    .close = h2_close,
    .input = h2_input,
    .output = h2_output,
    .after_output = h2_after_output,
    .shutdown = h2_shutdown,
    .has_backlog = h2_has_backlog,
    .suspect = h2_suspect,
    .finished = h2_finished,
    .shed = grpc_calls_shed,
    .timer = h2_timer,
    .cut_off = h2_cut_off,
};
