/* grpc_message -- from DATA frames to whole messages.
 *
 * A message is 1 byte flag, 4 bytes big-endian length, payload; it may span or share DATA frames. One that is whole in the
 * input is handed over where it lies; only a split one is collected. One that is larger than the stream's window needs a
 * reservation (reservation.h) before the window opens further. */
#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/net/codec/grpc_text.h"
#include "server/net/codec/gzip.h"
#include "server/net/grpc/grpc_private.h"
#include "server/net/grpc/h2.h"

/* A bidirectional stream keeps its small window: each of its messages needs a reservation of its own. No window is reduced:
 * until the client acknowledges our SETTINGS it has HTTP/2's default size, and nghttp2 would withhold the difference for good. */
void grpc_call_fit_window(struct grpc_call *call)
{
    nghttp2_session *session = call->c->h2->session;
    const int32_t bytes = (int32_t)min_u64(call->reservation.bytes + reservation_threshold(call->r), INT32_MAX / 2);

    if (call->reservation.state != RESERVATION_RECEIVING || (call->method != NULL && call->method->kind == GRPC_BIDI))
        return;
    if (bytes > nghttp2_session_get_stream_effective_local_window_size(session, call->stream_id))
        nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, call->stream_id, bytes);
}

static void open_window(struct reservation *v)
{
    struct grpc_call *call = LIST_ENTRY(v, struct grpc_call, reservation);

    grpc_call_fit_window(call);
    nghttp2_session_consume_stream(call->c->h2->session, call->stream_id, call->withheld_bytes);
    call->withheld_bytes = 0;
    grpc_call_recharge(call);
    conn_mark_dirty(call->c);
}

static void end_stalled(struct reservation *v)
{
    struct grpc_call *call = LIST_ENTRY(v, struct grpc_call, reservation);

    if (call->http != NULL)
        grpc_call_reset(call, NGHTTP2_CANCEL);
    else
        grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED,
                         "orlop: the client stopped sending this request while other requests waited for its memory");
    grpc_call_drop_input(call);
}

void grpc_call_reserve_input(struct grpc_call *call, size_t bytes)
{
    static const struct reservation_ops ops = {open_window, end_stalled};

    if (call->reservation.state == RESERVATION_NONE && reservation_request(&call->reservation, call->c, bytes, &ops))
        open_window(&call->reservation);
}

bool grpc_call_input_grew(struct grpc_call *call, size_t bytes)
{
    call->reservation.received += bytes;
    if (call->reservation.state == RESERVATION_RECEIVING)
        return true;
    grpc_call_recharge(call);
    return grpc_call_may_keep_more(call);
}

void grpc_call_drop_input(struct grpc_call *call)
{
    reservation_release(&call->reservation);
    buf_deinit(&call->in);
    buf_deinit(&call->body);
}

/* The payload is whole. */
static void deliver(struct grpc_call *call, struct bytes message)
{
    const struct grpc_method *m = call->method;

    stat_add(&call->stats->received, 1);
    stat_add(&call->stats->received_bytes, message.len);
    if (m->kind == GRPC_BIDI) {
        grpc_call_hand_over(call, message);
        return;
    }
    if (call->has_message) {
        if (m->kind == GRPC_SERVER_STREAM)
            grpc_call_finish(call, GRPC_INTERNAL,
                             "cardinality violation: received multiple request messages for non-client-streaming RPC");
        return; /* unary: a second message is ignored */
    }
    call->has_message = true;
    if (m->kind == GRPC_SERVER_STREAM) { /* waits for the half-close */
        call->first = arena_copy(&call->arena, message);
        return;
    }
    call->engaged = true;
    grpc_call_hand_over(call, message);
}

static void deliver_compressed(struct grpc_call *call, struct bytes payload)
{
    size_t max = call->c->port->grpc->options.receive_bytes_max;
    struct buf plain = {0};
    const char *why = "";
    err_t err = gzip_decode(payload, max, &plain, &why);

    call->c->h2->inflated_bytes += plain.len;
    if (err == OK)
        deliver(call, buf_bytes(&plain));
    else if (err == ERR_TOO_LARGE)
        grpc_call_finish(
            call, GRPC_RESOURCE_EXHAUSTED,
            grpc_printf(&call->arena, "grpc: received message after decompression larger than max %zu", max));
    else
        grpc_call_finish(call, GRPC_INTERNAL, grpc_printf(&call->arena, "grpc: failed to %s", why));
    buf_deinit(&plain);
}

/* The five bytes are here. False: the call is refused. */
static bool check_prefix(struct grpc_call *call)
{
    size_t max = call->c->port->grpc->options.receive_bytes_max;

    call->message_len = be32_decode(call->prefix + 1);
    if (call->message_len > max) {
        grpc_call_finish(
            call, GRPC_RESOURCE_EXHAUSTED,
            grpc_printf(&call->arena, "grpc: received message larger than max (%u vs. %zu)", call->message_len, max));
        return false;
    }
    if (call->prefix[0] > 1) {
        grpc_call_finish(call, GRPC_INTERNAL,
                         grpc_printf(&call->arena, "grpc: received unexpected payload format %u", call->prefix[0]));
        return false;
    }
    if (call->prefix[0] == 1 && !call->gzip_in) {
        grpc_call_finish(call, GRPC_INTERNAL, "grpc: compressed flag set with identity or empty encoding");
        return false;
    }
    return true;
}

static void deliver_payload(struct grpc_call *call, struct bytes payload)
{
    call->prefix_len = 0;
    reservation_complete(&call->reservation, payload.len);
    if (call->prefix[0] == 1)
        deliver_compressed(call, payload);
    else
        deliver(call, payload);
    if (!call->method->is_prompt) /* it may stay open for ever */
        reservation_release(&call->reservation);
    grpc_call_recharge(call);
}

/* Takes from `in` what belongs to the message begun. False: the call is over. */
static bool collect(struct grpc_call *call, struct bytes *in)
{
    size_t missing = call->message_len - call->in.len;
    size_t n = in->len < missing ? in->len : missing;

    if (call->in.len == 0 && n == missing) { /* whole in the input: no copy */
        struct bytes payload = bytes_of(in->data, n);
        *in = bytes_of(in->data + n, in->len - n);
        deliver_payload(call, payload);
        return !call->finished;
    }
    if (call->message_len > reservation_threshold(call->r) - GRPC_PREFIX_BYTES)
        grpc_call_reserve_input(call, call->message_len);
    if (call->reservation.state == RESERVATION_RECEIVING)
        buf_reserve(&call->in, missing);
    buf_append(&call->in, in->data, n);
    *in = bytes_of(in->data + n, in->len - n);
    if (n == missing) {
        struct buf whole = buf_take(&call->in);
        deliver_payload(call, buf_bytes(&whole));
        mem_free(whole.data);
    } else if (!grpc_call_input_grew(call, n)) {
        grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED, "grpc: too many incomplete requests");
    }
    return !call->finished;
}

void grpc_call_input(struct grpc_call *call, struct bytes in)
{
    while (in.len > 0 && !call->finished && !call->mute) {
        if (call->prefix_len < GRPC_PREFIX_BYTES) {
            size_t n = (size_t)(GRPC_PREFIX_BYTES - call->prefix_len);
            if (n > in.len)
                n = in.len;
            memcpy(call->prefix + call->prefix_len, in.data, n);
            call->prefix_len = (uint8_t)(call->prefix_len + n);
            in = bytes_of(in.data + n, in.len - n);
            if (call->prefix_len < GRPC_PREFIX_BYTES)
                return;
            if (!check_prefix(call))
                break;
            if (call->message_len > 0)
                continue;
            deliver_payload(call, (struct bytes){0});
        } else {
            collect(call, &in);
        }
    }
    if (call->finished)
        grpc_call_drop_input(call);
}

void grpc_call_input_ended(struct grpc_call *call)
{
    const struct grpc_method *m = call->method;
    bool inside = call->prefix_len == GRPC_PREFIX_BYTES; /* a cut prefix counts as nothing */

    call->half_closed = true;
    if (call->finished || call->mute)
        return;
    if (inside && m->kind != GRPC_UNARY)
        grpc_call_finish(call, GRPC_INTERNAL, "unexpected EOF");
    else if (m->kind == GRPC_UNARY && !call->has_message)
        grpc_call_finish(call, GRPC_UNKNOWN, inside ? "unexpected EOF" : "EOF");
    else if (m->kind == GRPC_SERVER_STREAM && !call->has_message)
        grpc_call_finish(call, GRPC_INTERNAL,
                         "cardinality violation: received no request message from non-client-streaming RPC");
    else if (m->kind == GRPC_SERVER_STREAM) {
        call->engaged = true;
        grpc_call_hand_over(call, call->first);
    } else if (m->kind == GRPC_BIDI && m->half_close != NULL)
        m->half_close(call);
    if (call->finished)
        grpc_call_drop_input(call);
}
