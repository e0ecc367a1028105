#include "server/net/codec/websocket.h"

#include "base/base64.h"
#include "base/digest.h"

enum opcode { GOES_ON = 0, TEXT = 1, BINARY = 2, CLOSE = 8, PING = 9, PONG = 10 };

enum {
    LAST = 0x80,
    MASKED = 0x80,
    CONTROL_BYTES_MAX = 125,
    MASK_BYTES = 4,
    KEEP_BYTES = 4096,
    SHA1_BYTES = 20,
    STATUS_PROTOCOL = 1002,
    STATUS_TOO_LARGE = 1009,
};

struct frame {
    bool last;
    enum opcode opcode;
    uint64_t len;
    size_t head; /* bytes before the payload */
};

void websocket_accept(struct bytes key, char out[WEBSOCKET_ACCEPT_BYTES])
{
    struct buf all = {0};
    uint8_t sum[SHA1_BYTES];

    buf_append_bytes(&all, key);
    buf_append_str(&all, "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"); /* RFC 6455 1.3 */
    digest_sha1(buf_bytes(&all), sum);
    buf_deinit(&all);
    *base64_encode(bytes_of(sum, sizeof sum), (uint8_t *)out) = '\0';
}

static void append_frame(struct buf *out, enum opcode opcode, struct bytes payload)
{
    uint8_t length[8];

    buf_append_byte(out, (uint8_t)(LAST | opcode));
    be64_encode(length, payload.len);
    if (payload.len <= CONTROL_BYTES_MAX) {
        buf_append_byte(out, length[7]);
    } else if (payload.len <= UINT16_MAX) {
        buf_append_byte(out, 126);
        buf_append(out, length + 6, 2);
    } else {
        buf_append_byte(out, 127);
        buf_append(out, length, 8);
    }
    buf_append_bytes(out, payload);
}

void websocket_append_text(struct buf *out, struct bytes text)
{
    append_frame(out, TEXT, text);
}

void websocket_append_close(struct buf *out, unsigned status)
{
    const uint8_t bytes[2] = {(uint8_t)(status >> 8), (uint8_t)status};

    append_frame(out, CLOSE, bytes_of(bytes, sizeof bytes));
}

void websocket_deinit(struct websocket *w)
{
    buf_deinit(&w->in);
    buf_deinit(&w->message);
}

void websocket_input(struct websocket *w, struct bytes in)
{
    buf_append_bytes(&w->in, in);
}

/* False: the frame header is incomplete. */
static bool read_head(struct bytes in, struct frame *f)
{
    uint8_t length[8] = {0};
    size_t more;

    if (in.len < 2)
        return false;
    f->last = (in.data[0] & LAST) != 0;
    f->opcode = (enum opcode)(in.data[0] & 0x7f); /* includes the reserved bits: no extension is negotiated */
    f->len = in.data[1] & 0x7f;
    more = f->len == 126 ? 2 : f->len == 127 ? 8 : 0;
    f->head = 2 + more + MASK_BYTES;
    if (in.len < f->head)
        return false;
    if (more > 0) {
        memcpy(length + 8 - more, in.data + 2, more);
        f->len = be64_decode(length);
    }
    return true;
}

/* Returns 0 if the frame is valid, else a close status. */
static unsigned judge(const struct websocket *w, struct bytes in, const struct frame *f)
{
    bool control = f->opcode >= CLOSE;

    if ((in.data[1] & MASKED) == 0 || f->opcode > PONG || (f->opcode > BINARY && !control))
        return STATUS_PROTOCOL;
    if (control)
        return f->last && f->len <= CONTROL_BYTES_MAX ? 0 : STATUS_PROTOCOL;
    if ((f->opcode == GOES_ON) != w->begun)
        return STATUS_PROTOCOL;
    return f->len > w->message_bytes_max - w->message.len ? STATUS_TOO_LARGE : 0;
}

static void append_payload(struct buf *out, struct bytes in, const struct frame *f)
{
    const uint8_t *mask = in.data + f->head - MASK_BYTES, *from = in.data + f->head;
    uint8_t *to = buf_reserve(out, (size_t)f->len);

    for (size_t i = 0; i < f->len; i++)
        to[i] = from[i] ^ mask[i % MASK_BYTES];
    buf_advance(out, (size_t)f->len);
}

/* Processes a complete frame. */
static enum websocket_event take(struct websocket *w, struct bytes in, const struct frame *f, struct buf *out)
{
    struct buf payload = {0};

    if (f->opcode <= BINARY) {
        append_payload(&w->message, in, f);
        w->begun = !f->last;
        w->told = f->last;
        return f->last ? WEBSOCKET_MESSAGE : WEBSOCKET_WAITS;
    }
    append_payload(&payload, in, f);
    if (f->opcode != PONG)
        append_frame(out, f->opcode == PING ? PONG : CLOSE, buf_bytes(&payload));
    buf_deinit(&payload);
    return f->opcode == CLOSE ? WEBSOCKET_ENDS : WEBSOCKET_WAITS;
}

/* Only the content of the buffers is charged, so they must not keep the capacity of the largest message. */
static void drop_front(struct buf *const b, const size_t bytes)
{
    struct buf rest = {0};

    if (bytes == 0)
        return;
    b->len -= bytes;
    memmove(b->data, b->data + bytes, b->len);
    if (b->cap <= KEEP_BYTES || b->len >= b->cap / 4)
        return;
    buf_append_bytes(&rest, buf_bytes(b));
    buf_deinit(b);
    *b = rest;
}

enum websocket_event websocket_next(struct websocket *w, struct buf *out)
{
    enum websocket_event event = WEBSOCKET_WAITS;
    struct frame f;
    size_t at = 0;

    if (w->told)
        drop_front(&w->message, w->message.len);
    w->told = false;
    while (event == WEBSOCKET_WAITS) {
        struct bytes in = bytes_of(w->in.data + at, w->in.len - at);
        unsigned wrong;

        if (!read_head(in, &f))
            break;
        wrong = judge(w, in, &f);
        if (wrong != 0) {
            websocket_append_close(out, wrong);
            return WEBSOCKET_ENDS;
        }
        if (in.len - f.head < f.len)
            break;
        event = take(w, in, &f, out);
        at += f.head + (size_t)f.len;
    }
    drop_front(&w->in, at);
    return event;
}
