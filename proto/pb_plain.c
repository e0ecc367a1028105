#include "proto/pb_plain.h"

#include "base/utf8.h"
#include "proto/varint.h"
#include "proto/wire.h"

enum { GROUP_BEGIN = 3, GROUP_END = 4, GROUPS_DEEP_MAX = 300, FIELD_NUMBER_MAX = (1 << 29) - 1 };

/* --- fields --------------------------------------------------------------------------------------------------------- */

/* As wire_read_field(), and groups: one is taken as a whole, up to the end that has its number. */
static bool take_field(struct bytes *const in, struct wire_field *const out, const int groups)
{
    struct bytes behind = *in;
    struct wire_field inner;
    const char *why;
    uint64_t tag;

    if (!varint_read(&behind, VARINT_BYTES_MAX, &tag) || tag >> 3 == 0 || tag >> 3 > FIELD_NUMBER_MAX)
        return false;
    if ((tag & 7) != GROUP_BEGIN && (tag & 7) != GROUP_END)
        return wire_read_field(in, out, &why) == OK;
    *in = behind;
    *out = (struct wire_field){.number = tag >> 3, .kind = tag & 7};
    if (out->kind == GROUP_END)
        return groups > 0;
    do {
        if (groups == GROUPS_DEEP_MAX || !take_field(in, &inner, groups + 1))
            return false;
    } while (inner.kind != GROUP_END);
    return inner.number == out->number;
}

/* NULL: it is to be skipped. There are no fields of fixed width in these messages. */
static const ProtobufCFieldDescriptor *known_field(const ProtobufCMessageDescriptor *const kind,
                                                   const struct wire_field *const w)
{
    const ProtobufCFieldDescriptor *const f = protobuf_c_message_descriptor_get_field(kind, (unsigned)w->number);
    bool lengthy;

    if (f == NULL)
        return NULL;
    lengthy =
        f->type == PROTOBUF_C_TYPE_STRING || f->type == PROTOBUF_C_TYPE_BYTES || f->type == PROTOBUF_C_TYPE_MESSAGE;
    if (w->kind == WIRE_BYTES)
        return lengthy || f->label == PROTOBUF_C_LABEL_REPEATED ? f : NULL; /* a packed list */
    return w->kind == WIRE_VARINT && !lengthy ? f : NULL;
}

/* --- judging -------------------------------------------------------------------------------------------------------- */

/* Plain is what an encoder writes: known fields in their order, each once or as a list. */
static enum pb_verdict judge(const ProtobufCMessageDescriptor *const kind, struct bytes in, const int levels,
                             bool *const plain)
{
    enum pb_verdict verdict = levels > 0 ? PB_GOOD : PB_MALFORMED;

    for (uint64_t last = 0; verdict == PB_GOOD && in.len > 0;) {
        const ProtobufCFieldDescriptor *f;
        struct wire_field w;

        if (!take_field(&in, &w, 0))
            return PB_MALFORMED;
        f = known_field(kind, &w);
        if (f == NULL || (w.number <= last && f->label != PROTOBUF_C_LABEL_REPEATED))
            *plain = false;
        last = w.number > last ? w.number : last;
        if (f != NULL && f->type == PROTOBUF_C_TYPE_MESSAGE)
            verdict = judge(f->descriptor, w.bytes, levels - 1, plain);
        else if (f != NULL && f->type == PROTOBUF_C_TYPE_STRING && !utf8_is_valid(w.bytes))
            verdict = PB_NOT_UTF8;
    }
    return verdict;
}

bool pb_has_zero_byte(const ProtobufCMessageDescriptor *const kind, struct bytes message)
{
    struct wire_field w;

    while (message.len > 0 && take_field(&message, &w, 0)) {
        const ProtobufCFieldDescriptor *const f = known_field(kind, &w);

        if (f != NULL && f->type == PROTOBUF_C_TYPE_STRING && memchr(w.bytes.data, '\0', w.bytes.len) != NULL)
            return true;
    }
    return false;
}

static size_t decoded_bytes(const ProtobufCMessageDescriptor *const kind, struct bytes in, const int levels)
{
    enum { ELEMENT_BYTES = 80, PACKED_BYTES = 8 }; /* a slot in its list, and the parser's own record of it */
    size_t bytes = kind->sizeof_message;
    struct wire_field w;

    while (levels > 0 && in.len > 0 && take_field(&in, &w, 0)) {
        const ProtobufCFieldDescriptor *const f = known_field(kind, &w);

        if (f != NULL && f->type == PROTOBUF_C_TYPE_MESSAGE)
            bytes += ELEMENT_BYTES + decoded_bytes(f->descriptor, w.bytes, levels - 1);
        else if (f != NULL && f->label == PROTOBUF_C_LABEL_REPEATED)
            bytes += ELEMENT_BYTES + (w.kind == WIRE_BYTES ? PACKED_BYTES * w.bytes.len : 0);
    }
    return bytes;
}

bool pb_decodes_within(const ProtobufCMessageDescriptor *const kind, const struct bytes message, const size_t bytes_max)
{
    enum { EXPANSION_MAX = 128 }; /* two bytes on the wire are an empty message */

    return message.len <= bytes_max / EXPANSION_MAX || decoded_bytes(kind, message, GROUPS_DEEP_MAX) <= bytes_max;
}

/* --- writing it again ----------------------------------------------------------------------------------------------- */

struct pieces { /* of one message, which was judged */
    const struct wire_field *items;
    size_t count;
};

static bool exclude_each_other(const ProtobufCFieldDescriptor *const a, const ProtobufCFieldDescriptor *const b)
{
    return (a->flags & b->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 && a->quantifier_offset == b->quantifier_offset;
}

static bool only_last_counts(const ProtobufCFieldDescriptor *const f)
{
    return f->label != PROTOBUF_C_LABEL_REPEATED && f->type != PROTOBUF_C_TYPE_MESSAGE;
}

/* A bit for each field that occurs, by its index modulo 64: the others need no pass over the message. */
static uint64_t present_fields(const ProtobufCMessageDescriptor *const kind, const struct pieces message)
{
    uint64_t present = 0;

    for (size_t i = 0; i < message.count; i++) {
        struct wire_field w;

        for (struct bytes in = message.items[i].bytes; in.len > 0 && take_field(&in, &w, 0);) {
            const ProtobufCFieldDescriptor *const met = known_field(kind, &w);

            if (met != NULL)
                present |= (uint64_t)1 << (met - kind->fields) % 64;
        }
    }
    return present;
}

/* Appends to `found` every struct wire_field that counts for `f`. */
static void collect(const ProtobufCMessageDescriptor *const kind, const ProtobufCFieldDescriptor *const f,
                    const struct pieces message, struct buf *const found)
{
    for (size_t i = 0; i < message.count; i++) {
        struct wire_field w;

        for (struct bytes in = message.items[i].bytes; in.len > 0 && take_field(&in, &w, 0);) {
            const ProtobufCFieldDescriptor *const met = known_field(kind, &w);

            if (met == f ? only_last_counts(f) : met != NULL && exclude_each_other(met, f))
                buf_clear(found);
            if (met == f)
                buf_append(found, &w, sizeof w);
        }
    }
}

static void write_message(const ProtobufCMessageDescriptor *kind, struct pieces message, struct buf *out);

/* In place, and moved up for its tag and length, which is cheaper than a buffer for each level. */
static void write_inner(const ProtobufCFieldDescriptor *const f, const struct pieces given, struct buf *const out)
{
    const size_t at = out->len;
    size_t len, head;

    write_message(f->descriptor, given, out);
    len = out->len - at;
    head = wire_varint_bytes(WIRE_TAG(f->id)) + wire_varint_bytes(len);
    buf_reserve(out, head);
    buf_advance(out, head);
    memmove(out->data + at + head, out->data + at, len);
    wire_put_varint(wire_put_varint(out->data + at, WIRE_TAG(f->id)), len);
}

/* The pieces of a message are merged; of anything else the last one counts. */
static void write_field(const ProtobufCFieldDescriptor *const f, const struct pieces given, struct buf *const out)
{
    const struct wire_field *const last = &given.items[given.count - 1];

    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        write_inner(f, given, out);
    } else if (last->kind == WIRE_BYTES) {
        wire_append_bytes(out, WIRE_TAG(f->id), last->bytes);
    } else {
        buf_append_varint(out, (uint64_t)f->id << 3 | WIRE_VARINT);
        buf_append_varint(out, last->value);
    }
}

static void write_message(const ProtobufCMessageDescriptor *const kind, const struct pieces message,
                          struct buf *const out)
{
    const uint64_t present = present_fields(kind, message);

    for (const ProtobufCFieldDescriptor *f = kind->fields; f < kind->fields + kind->n_fields; f++) {
        struct buf found = {0};
        struct pieces all;

        if ((present >> (f - kind->fields) % 64 & 1) == 0)
            continue;
        collect(kind, f, message, &found);
        all = (struct pieces){(const void *)found.data, found.len / sizeof *all.items};
        if (f->label != PROTOBUF_C_LABEL_REPEATED && all.count > 0)
            write_field(f, all, out);
        for (size_t i = 0; f->label == PROTOBUF_C_LABEL_REPEATED && i < all.count; i++)
            write_field(f, (struct pieces){&all.items[i], 1}, out);
        buf_deinit(&found);
    }
}

enum pb_verdict pb_make_plain(const ProtobufCMessageDescriptor *const kind, const int levels, struct arena *const arena,
                              struct bytes *const message)
{
    bool plain = true;
    const enum pb_verdict verdict = judge(kind, *message, levels, &plain);
    struct buf out = {0};

    if (verdict != PB_GOOD || plain)
        return verdict;
    write_message(kind, (struct pieces){&(struct wire_field){.bytes = *message}, 1}, &out);
    *message = arena_copy(arena, buf_bytes(&out));
    buf_deinit(&out);
    return PB_GOOD;
}
