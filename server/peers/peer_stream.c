#include "server/peers/peer_stream.h"

#include "base/mem.h"
#include "raft/raft_codec.h"
#include "server/peers/peers.h"

enum {
    FRAME_KEEP_ALIVE = 0,
    FRAME_ENTRIES = 1,
    FRAME_MESSAGE = 2,
    /* a block of this size is made on a length's word alone; beyond, it doubles as bytes come */
    EAGER_BYTES = 1024 * 1024,
};

/* --- scanning: where does the frame end? ------------------------------------------------------------------------- */

static err_t check_length(uint64_t len, const char **why)
{
    if (len <= PEER_MESSAGE_BYTES_MAX)
        return OK;
    *why = "a frame is longer than 64 MiB";
    return ERR_TOO_LARGE;
}

/* A length of 8 bytes at `at`, then as many bytes. */
static err_t scan_sized(struct peer_stream_decoder *d, struct bytes frame, size_t at, const char **why)
{
    uint64_t len;
    err_t err;

    d->need = at + 8;
    if (frame.len < d->need)
        return OK;
    len = be64_decode(frame.data + at);
    err = check_length(len, why);
    if (err == OK)
        d->need += (size_t)len;
    return err;
}

static err_t scan_entries(struct peer_stream_decoder *d, struct bytes frame, const char **why)
{
    if (!d->in_entries) {
        d->need = 1 + 8;
        if (frame.len < d->need)
            return OK;
        d->entries_left = be64_decode(frame.data + 1);
        if (d->entries_left > RAFT_CODEC_ENTRIES_MAX) {
            *why = "a frame has too many entries";
            return ERR_TOO_LARGE;
        }
        d->in_entries = true;
        d->scanned = d->need;
    }
    while (d->entries_left > 0) {
        err_t err = scan_sized(d, frame, d->scanned, why);

        if (err != OK)
            return err;
        if (frame.len < d->scanned + 8 || frame.len < d->need)
            return check_length(d->need, why);
        d->scanned = d->need;
        d->entries_left--;
    }
    d->need = d->scanned + 8; /* commit */
    return check_length(d->need, why);
}

/* Sets `need`; the frame is whole when it has that many bytes. More input may show that more is
 * needed. */
static err_t scan(struct peer_stream_decoder *d, struct bytes frame, const char **why)
{
    if (d->kind == PEER_STREAM_MESSAGE)
        return scan_sized(d, frame, 0, why);
    d->need = 1;
    if (frame.len == 0)
        return OK;
    switch (frame.data[0]) {
    case FRAME_KEEP_ALIVE:
        return OK;
    case FRAME_ENTRIES:
        return scan_entries(d, frame, why);
    case FRAME_MESSAGE:
        return scan_sized(d, frame, 1, why);
    default:
        *why = "unknown frame type";
        return ERR_MALFORMED;
    }
}

/* --- whole frames ------------------------------------------------------------------------------------------------ */

static err_t hand_over(struct peer_stream_decoder *d, struct raft_message *m)
{
    bool go_on = d->message(d->ctx, m);

    raft_message_deinit(m);
    return go_on ? OK : ERR_STOPPED;
}

static err_t decode_message(struct peer_stream_decoder *d, struct bytes in, struct raft_block *block, const char **why)
{
    struct raft_message m;
    err_t err = raft_message_decode(in, block, &m, why);

    if (err != OK)
        return err;
    if (d->kind == PEER_STREAM_MESSAGE && raft_message_is_keep_alive(&m)) {
        raft_message_deinit(&m);
        return OK;
    }
    if (d->kind == PEER_STREAM_APPEND) {
        if (m.type != RAFT_MSG_APP) {
            raft_message_deinit(&m);
            *why = "unexpected message type on the append stream";
            return ERR_MALFORMED;
        }
        d->at.term = m.term;
        d->at.index = m.entries.count > 0 ? m.entries.items[m.entries.count - 1].index : m.index;
    }
    return hand_over(d, &m);
}

static err_t decode_entries(struct peer_stream_decoder *d, struct bytes in, struct raft_block *block, const char **why)
{
    struct raft_message m = {.type = RAFT_MSG_APP,
                             .from = d->from,
                             .to = d->to,
                             .term = d->at.term,
                             .log_term = d->at.term,
                             .index = d->at.index};
    uint64_t count = be64_decode(in.data + 1);
    struct raft_block *own = NULL;
    size_t at = 1 + 8;
    err_t err = OK;

    if (block == NULL && count > 0) {
        block = own = raft_block_new(in.len);
        memcpy(own->data, in.data, in.len);
        in.data = own->data;
    }
    if (count > 0)
        m.entries.items = mem_realloc_array(NULL, (size_t)count, sizeof *m.entries.items);
    for (uint64_t i = 0; i < count && err == OK; i++) {
        size_t len = (size_t)be64_decode(in.data + at);
        struct raft_entry *e = &m.entries.items[i];
        err = raft_entry_decode(bytes_of(in.data + at + 8, len), e, why);
        if (err != OK)
            break;
        e->block = e->data.len > 0 ? raft_block_ref(block) : NULL;
        m.entries.count++;
        at += 8 + len;
    }
    if (err == OK)
        m.commit = be64_decode(in.data + at);
    raft_block_unref(own);
    if (err != OK) {
        raft_message_deinit(&m);
        return err;
    }
    d->at.index += count;
    return hand_over(d, &m);
}

static err_t decode_frame(struct peer_stream_decoder *d, struct bytes frame, struct raft_block *block, const char **why)
{
    if (d->kind == PEER_STREAM_MESSAGE)
        return decode_message(d, bytes_of(frame.data + 8, frame.len - 8), block, why);
    if (frame.data[0] == FRAME_KEEP_ALIVE)
        return OK;
    if (frame.data[0] == FRAME_ENTRIES)
        return decode_entries(d, frame, block, why);
    return decode_message(d, bytes_of(frame.data + 9, frame.len - 9), block, why);
}

static void next_frame(struct peer_stream_decoder *d)
{
    raft_block_unref(d->part);
    d->part = NULL;
    d->part_len = d->scanned = d->need = 0;
    d->in_entries = false;
    d->entries_left = 0;
}

/* --- feeding ------------------------------------------------------------------------------------------------------ */

/* Room for what the frame needs, or for twice what came when that is a lot. */
static void grow_part(struct peer_stream_decoder *d)
{
    size_t eager = d->part_len * 2 > EAGER_BYTES ? d->part_len * 2 : EAGER_BYTES;
    size_t cap = d->need < eager ? d->need : eager;
    struct raft_block *bigger;

    if (d->part != NULL && d->part->len >= cap)
        return;
    /* What entries need is learnt one entry at a time: growing by each would copy the frame once
     * per entry. */
    if (d->in_entries && d->part != NULL && cap < 2 * d->part->len)
        cap = 2 * d->part->len;
    bigger = raft_block_new(cap);
    if (d->part != NULL)
        memcpy(bigger->data, d->part->data, d->part_len);
    raft_block_unref(d->part);
    d->part = bigger;
}

/* Adds to the part what it needs and there is room for; returns how much. */
static size_t collect(struct peer_stream_decoder *d, struct bytes in)
{
    size_t n;

    if (d->part == NULL || d->part_len == d->part->len || d->part->len < d->need)
        grow_part(d);
    n = (d->need < d->part->len ? d->need : d->part->len) - d->part_len;
    if (n > in.len)
        n = in.len;
    memcpy(d->part->data + d->part_len, in.data, n);
    d->part_len += n;
    return n;
}

/* One frame, or the rest of the input; *used: how much of it. */
static err_t decode_some(struct peer_stream_decoder *d, struct bytes in, size_t *used, const char **why)
{
    struct bytes frame = in;
    struct raft_block *block = NULL;
    size_t before;
    err_t err;

    if (d->part == NULL) {
        err = scan(d, in, why);
        if (err != OK)
            return err;
        *used = d->need;
        if (d->need > in.len) {
            *used = collect(d, in);
            return OK;
        }
    } else {
        *used = collect(d, in);
        before = d->need;
        err = scan(d, bytes_of(d->part->data, d->part_len), why);
        if (err != OK)
            return err;
        if (d->part_len < before || d->part_len < d->need)
            return OK;
        frame = bytes_of(d->part->data, d->part_len);
        /* Without a block the entries get one of their own, of the right size: it lives as long as
         * they do. */
        block = d->part->len - d->need > d->need / 4 ? NULL : d->part;
    }
    frame.len = d->need;
    err = decode_frame(d, frame, block, why);
    next_frame(d);
    return err;
}

err_t peer_stream_decode(struct peer_stream_decoder *d, struct bytes in, const char **why)
{
    while (in.len > 0) {
        size_t used = 0;
        err_t err = decode_some(d, in, &used, why);

        if (err != OK)
            return err;
        in = bytes_of(in.data + used, in.len - used);
    }
    return OK;
}

void peer_stream_decoder_deinit(struct peer_stream_decoder *d)
{
    next_frame(d);
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

/* Not with printf, whose code has left the CPU's cache by the next heartbeat. */
static void put_chunk_size(struct buf *text, size_t size)
{
    char digits[2 * sizeof size];
    size_t at = sizeof digits;

    do {
        digits[--at] = "0123456789abcdef"[size % 16];
        size /= 16;
    } while (size != 0);
    buf_append(text, digits + at, sizeof digits - at);
    buf_append_str(text, "\r\n");
}

static void put_be64(struct buf *b, uint64_t v)
{
    uint8_t be[8];

    be64_encode(be, v);
    buf_append(b, be, sizeof be);
}

static void end_chunk(struct buf *text, struct peer_out *out)
{
    buf_append_str(text, "\r\n");
    peer_out_end_text(out);
    peer_out_end_message(out);
}

/* The data of an entry; returns where the text goes on. */
static struct buf *put_data(struct buf *text, const struct raft_entry *e, struct peer_out *out)
{
    if (e->data.len < PEER_OUT_REFER_BYTES) {
        buf_append_bytes(text, e->data);
        return text;
    }
    peer_out_end_text(out);
    peer_out_refer(out, e->block, e->data);
    return peer_out_begin_text(out);
}

static size_t encode_message(const uint8_t *kind, const struct raft_message *m, struct peer_out *out)
{
    size_t len = raft_message_bytes(m), size = (kind != NULL) + 8 + len;
    struct buf *text = peer_out_begin_text(out);

    put_chunk_size(text, size);
    if (kind != NULL)
        buf_append_byte(text, *kind);
    put_be64(text, len);
    raft_message_encode_head(m, text);
    for (size_t i = 0; i < m->entries.count; i++) {
        raft_entry_encode_field(&m->entries.items[i], text);
        text = put_data(text, &m->entries.items[i], out);
    }
    raft_message_encode_tail(m, text);
    end_chunk(text, out);
    return size;
}

static size_t encode_entries(const struct raft_message *m, struct peer_out *out)
{
    size_t size = 1 + 8 + 8;
    struct buf *text = peer_out_begin_text(out);

    for (size_t i = 0; i < m->entries.count; i++)
        size += 8 + raft_entry_bytes(&m->entries.items[i]);
    put_chunk_size(text, size);
    buf_append_byte(text, FRAME_ENTRIES);
    put_be64(text, m->entries.count);
    for (size_t i = 0; i < m->entries.count; i++) {
        const struct raft_entry *e = &m->entries.items[i];
        put_be64(text, raft_entry_bytes(e));
        raft_entry_encode_head(e, text);
        text = put_data(text, e, out);
    }
    put_be64(text, m->commit);
    end_chunk(text, out);
    return size;
}

size_t peer_stream_encode(enum peer_stream_kind kind, struct peer_stream_position *at, const struct raft_message *m,
                          struct peer_out *out)
{
    static const uint8_t frame = FRAME_MESSAGE;

    if (kind == PEER_STREAM_MESSAGE)
        return encode_message(NULL, m, out);
    if (at->index == m->index && at->term == m->log_term && m->log_term == m->term && m->context_len == 0) {
        at->index += m->entries.count;
        return encode_entries(m, out);
    }
    at->term = m->term;
    at->index = m->entries.count > 0 ? m->entries.items[m->entries.count - 1].index : m->index;
    return encode_message(&frame, m, out);
}

void peer_stream_encode_keep_alive(enum peer_stream_kind kind, struct peer_out *out)
{
    static const uint8_t message[] = {0, 0, 0, 0, 0, 0, 0, 2, 8, 8}, append[] = {FRAME_KEEP_ALIVE};
    struct bytes b = kind == PEER_STREAM_MESSAGE ? bytes_of(message, sizeof message) : bytes_of(append, sizeof append);
    struct buf *text = peer_out_begin_text(out);

    put_chunk_size(text, b.len);
    buf_append_bytes(text, b);
    end_chunk(text, out);
}
