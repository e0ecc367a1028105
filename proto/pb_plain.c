#include "proto/pb_plain.h"

#include "base/encoding/varint.h"
#include "base/utf8.h"
#include "proto/wire.h"

enum { GROUP_BEGIN = 3, GROUP_END = 4, GROUPS_DEEP_MAX = 300, FIELD_NUMBER_MAX = (1 << 29) - 1 };

/* --- fields --------------------------------------------------------------------------------------------------------- */

bool pb_field_number_valid(const uint64_t number)
{
    return number > 0 && number <= FIELD_NUMBER_MAX;
}

static bool take_bytes(struct bytes *const in, const uint64_t len, struct bytes *const out)
{
    if (len > in->len)
        return false;
    *out = bytes_of(in->data, (size_t)len);
    *in = bytes_of(in->data + len, in->len - (size_t)len);
    return true;
}

/* The lenient mode ignores bits beyond the 64th. */
static bool take_varint(struct bytes *const in, const enum pb_mode mode, uint64_t *const out)
{
    uint8_t masked[VARINT_BYTES_MAX];
    struct bytes longest;

    if (varint_read(in, VARINT_BYTES_MAX, out))
        return true;
    if (mode == PB_STRICT || !take_bytes(in, sizeof masked, &longest))
        return false;
    memcpy(masked, longest.data, sizeof masked);
    masked[sizeof masked - 1] &= 0x81;
    return varint_read(&(struct bytes){masked, sizeof masked}, VARINT_BYTES_MAX, out);
}

/* Unlike wire_read_field(), it takes a whole group as one field, and sets `bytes` for a varint too. */
static bool take_field(struct bytes *const in, const enum pb_mode mode, struct wire_field *const out, const int groups)
{
    struct wire_field inner;
    uint64_t tag, len;

    if (!take_varint(in, mode, &tag) || (mode == PB_STRICT && !pb_field_number_valid(tag >> 3)))
        return false;
    *out = (struct wire_field){.number = tag >> 3, .kind = tag & 7, .bytes = *in};
    switch (out->kind) {
    case WIRE_VARINT:
        if (!take_varint(in, mode, &out->value))
            return false;
        out->bytes.len -= in->len;
        return true;
    case WIRE_FIXED64:
        return take_bytes(in, 8, &out->bytes);
    case WIRE_FIXED32:
        return take_bytes(in, 4, &out->bytes);
    case WIRE_BYTES:
        return take_varint(in, mode, &len) && take_bytes(in, len, &out->bytes);
    case GROUP_BEGIN:
        do {
            if (groups == GROUPS_DEEP_MAX || !take_field(in, mode, &inner, groups + 1))
                return false;
        } while (inner.kind != GROUP_END);
        return mode == PB_LENIENT || inner.number == out->number;
    case GROUP_END:
        return groups > 0;
    default:
        return false;
    }
}

/* NULL: the field is skipped. These messages have no fixed-width fields. */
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

/* --- validation --------------------------------------------------------------------------------------------------- */

static bool is_default(const ProtobufCFieldDescriptor *const f, const struct wire_field *const w)
{
    return pb_omits_default(f) && (w->kind == WIRE_VARINT ? w->value : w->bytes.len) == 0;
}

/* A plain message is what an encoder writes: known fields in order, each once or as a list, and no default values. */
static enum pb_verdict judge(const ProtobufCMessageDescriptor *const kind, const enum pb_mode mode, struct bytes in,
                             const int levels, bool *const plain)
{
    enum pb_verdict verdict = levels > 0 ? PB_GOOD : PB_MALFORMED;

    for (uint64_t last = 0; verdict == PB_GOOD && in.len > 0;) {
        const ProtobufCFieldDescriptor *f;
        struct wire_field w;

        if (!take_field(&in, mode, &w, 0))
            return PB_MALFORMED;
        f = known_field(kind, &w);
        if (f == NULL || is_default(f, &w) || (w.number <= last && f->label != PROTOBUF_C_LABEL_REPEATED))
            *plain = false;
        last = w.number > last ? w.number : last;
        if (f != NULL && f->type == PROTOBUF_C_TYPE_MESSAGE)
            verdict = judge(f->descriptor, mode, w.bytes, levels - 1, plain);
        else if (mode == PB_STRICT && f != NULL && f->type == PROTOBUF_C_TYPE_STRING && !utf8_is_valid(w.bytes))
            verdict = PB_NOT_UTF8;
    }
    return verdict;
}

bool pb_nests_within(const ProtobufCMessageDescriptor *const kind, const struct bytes message, const int levels)
{
    return judge(kind, PB_LENIENT, message, levels, &(bool){true}) == PB_GOOD;
}

bool pb_has_zero_byte(const ProtobufCMessageDescriptor *const kind, struct bytes message)
{
    struct wire_field w;

    while (message.len > 0 && take_field(&message, PB_STRICT, &w, 0)) {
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
    struct wire_field w = {0}; /* GCC 14 at -O3 does not see that take_field() sets it */

    while (levels > 0 && in.len > 0 && take_field(&in, PB_STRICT, &w, 0)) {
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

/* --- re-encoding -------------------------------------------------------------------------------------------------- */

struct pieces { /* the occurrences of one validated message */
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

        for (struct bytes in = message.items[i].bytes; in.len > 0 && take_field(&in, PB_STRICT, &w, 0);) {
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

        for (struct bytes in = message.items[i].bytes; in.len > 0 && take_field(&in, PB_STRICT, &w, 0);) {
            const ProtobufCFieldDescriptor *const met = known_field(kind, &w);

            if (met == f ? only_last_counts(f) : met != NULL && exclude_each_other(met, f))
                buf_clear(found);
            if (met == f)
                buf_append(found, &w, sizeof w);
        }
    }
}

static void write_message(const ProtobufCMessageDescriptor *kind, struct pieces message, struct buf *out);

/* A nested message is written in place from `at`, then moved up for its tag and length. That is cheaper than a buffer
 * for each level. */
static void insert_head(const ProtobufCFieldDescriptor *const f, const size_t at, struct buf *const out)
{
    const size_t len = out->len - at, head = wire_varint_bytes(WIRE_TAG(f->id)) + wire_varint_bytes(len);

    buf_reserve(out, head);
    buf_advance(out, head);
    memmove(out->data + at + head, out->data + at, len);
    varint_put(varint_put(out->data + at, WIRE_TAG(f->id)), len);
}

/* The occurrences of a submessage are merged; for any other field the last one wins. */
static void write_field(const ProtobufCFieldDescriptor *const f, const struct pieces given, struct buf *const out)
{
    const struct wire_field *const last = &given.items[given.count - 1];

    if (is_default(f, last))
        return;
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        const size_t at = out->len;

        write_message(f->descriptor, given, out);
        insert_head(f, at, out);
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

/* The lenient mode leaves order, repeats and varints as they are: protobuf-c resolves them differently from
 * write_message(), and every version must apply a log entry alike. False: a field number is invalid. */
static bool write_known(const ProtobufCMessageDescriptor *const kind, struct bytes in, struct buf *const out)
{
    while (in.len > 0) {
        const ProtobufCFieldDescriptor *f;
        const size_t at = out->len;
        struct wire_field w;

        if (!take_field(&in, PB_LENIENT, &w, 0) || !pb_field_number_valid(w.number))
            return false;
        f = known_field(kind, &w);
        if (f == NULL)
            continue;
        if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
            if (!write_known(f->descriptor, w.bytes, out))
                return false;
            insert_head(f, at, out);
        } else if (w.kind == WIRE_BYTES) {
            wire_append_bytes(out, WIRE_TAG(f->id), w.bytes);
        } else {
            buf_append_varint(out, (uint64_t)f->id << 3 | WIRE_VARINT);
            buf_append_bytes(out, w.bytes);
        }
    }
    return true;
}

enum pb_verdict pb_make_plain(const ProtobufCMessageDescriptor *const kind, const enum pb_mode mode, const int levels,
                              struct arena *const arena, struct bytes *const message)
{
    bool plain = true;
    enum pb_verdict verdict = judge(kind, mode, *message, levels, &plain);
    struct buf out = {0};

    if (verdict != PB_GOOD || (mode == PB_STRICT && plain))
        return verdict;
    if (mode == PB_STRICT)
        write_message(kind, (struct pieces){&(struct wire_field){.bytes = *message}, 1}, &out);
    else if (!write_known(kind, *message, &out))
        verdict = PB_MALFORMED;
    if (verdict == PB_GOOD)
        *message = arena_copy(arena, buf_bytes(&out));
    buf_deinit(&out);
    return verdict;
}
