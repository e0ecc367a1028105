#include "proto/pb_read.h"

#include "base/encoding/varint.h"
#include "proto/pb_plain.h"

enum {
    READ_BYTES_MAX = 64 << 10, /* if values are copied: a late fallback allocates them twice */
    SHORT_BYTES_MAX = 5,       /* a tag, a length */
};

static bool read_piece(struct bytes *in, struct bytes *piece)
{
    uint64_t len;

    if (!varint_read(in, SHORT_BYTES_MAX, &len) || len > in->len)
        return false;
    *piece = bytes_of(in->data, (size_t)len);
    *in = bytes_of(in->data + len, in->len - (size_t)len);
    return true;
}

/* Most messages have their fields in order. */
static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *kind, unsigned *next, uint64_t id)
{
    const ProtobufCFieldDescriptor *f;

    if (*next < kind->n_fields && kind->fields[*next].id == id) {
        f = &kind->fields[*next];
    } else {
        f = id > UINT32_MAX ? NULL : protobuf_c_message_descriptor_get_field(kind, (unsigned)id);
        if (f == NULL)
            return NULL;
    }
    *next = (unsigned)(f - kind->fields) + 1;
    return f;
}

static bool set_number(const ProtobufCFieldDescriptor *f, char *at, uint64_t v)
{
    const uint32_t low = (uint32_t)v;
    const protobuf_c_boolean truth = v != 0;

    switch (f->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        memcpy(at, &v, sizeof v);
        return true;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_ENUM:
        memcpy(at, &low, sizeof low);
        return true;
    case PROTOBUF_C_TYPE_BOOL:
        memcpy(at, &truth, sizeof truth);
        return true;
    default:
        return false;
    }
}

static void set_bytes(const struct pb_place *place, char *at, struct bytes piece)
{
    ProtobufCBinaryData data = {.len = piece.len};

    if (piece.len > 0 && place->borrows)
        data.data = (uint8_t *)(uintptr_t)piece.data; /* nothing writes through it */
    else if (piece.len > 0)
        data.data = memcpy(arena_alloc(place->arena, piece.len), piece.data, piece.len);
    memcpy(at, &data, sizeof data);
}

/* Declines zero bytes and non-ASCII text, which the full parser validates. */
static bool set_string(struct arena *a, char *at, struct bytes piece)
{
    char *text;

    for (size_t i = 0; i < piece.len; i++)
        if (piece.data[i] == 0 || piece.data[i] >= 0x80)
            return false;
    text = arena_alloc(a, piece.len + 1);
    if (piece.len > 0)
        memcpy(text, piece.data, piece.len);
    text[piece.len] = '\0';
    memcpy(at, &text, sizeof text);
    return true;
}

/* The array doubles at 1, 2, 4, ... elements. */
static void add_message(struct arena *a, const ProtobufCFieldDescriptor *f, char *base, ProtobufCMessage *m)
{
    ProtobufCMessage **items, **grown;
    size_t count;

    memcpy(&count, base + f->quantifier_offset, sizeof count);
    memcpy(&items, base + f->offset, sizeof items);
    if ((count & (count - 1)) == 0) {
        grown = arena_alloc(a, (count == 0 ? 1 : 2 * count) * sizeof *items);
        if (count > 0)
            memcpy(grown, items, count * sizeof *items);
        items = grown;
        memcpy(base + f->offset, &items, sizeof items);
    }
    items[count++] = m;
    memcpy(base + f->quantifier_offset, &count, sizeof count);
}

static ProtobufCMessage *read_message(const ProtobufCMessageDescriptor *kind, const struct pb_place *place,
                                      struct bytes in, int levels);

static bool set_message(const struct pb_place *place, const ProtobufCFieldDescriptor *f, char *base, struct bytes piece,
                        int levels)
{
    ProtobufCMessage *m = NULL;

    if (f->label != PROTOBUF_C_LABEL_REPEATED)
        memcpy(&m, base + f->offset, sizeof m);
    if (m != NULL)
        return false; /* a second occurrence, which would need merging */
    m = read_message(f->descriptor, place, piece, levels - 1);
    if (m == NULL)
        return false;
    if (f->label == PROTOBUF_C_LABEL_REPEATED)
        add_message(place->arena, f, base, m);
    else
        memcpy(base + f->offset, &m, sizeof m);
    return true;
}

/* Records which member of a oneof is set. */
static bool choose(const ProtobufCFieldDescriptor *f, char *base)
{
    uint32_t chosen;

    if ((f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0)
        return true;
    memcpy(&chosen, base + f->quantifier_offset, sizeof chosen);
    memcpy(base + f->quantifier_offset, &f->id, sizeof f->id);
    return chosen == 0;
}

static bool read_field(const ProtobufCFieldDescriptor *f, const struct pb_place *place, char *base, unsigned wire,
                       struct bytes *in, int levels)
{
    bool listed = f->label == PROTOBUF_C_LABEL_REPEATED && f->type == PROTOBUF_C_TYPE_MESSAGE;
    struct bytes piece;
    uint64_t v;

    if ((f->label != PROTOBUF_C_LABEL_NONE && !listed) || !choose(f, base))
        return false;
    if (wire == 0)
        return varint_read(in, VARINT_BYTES_MAX, &v) && (v != 0 || !pb_omits_default(f)) &&
               set_number(f, base + f->offset, v);
    if (wire != 2 || !read_piece(in, &piece) || (piece.len == 0 && pb_omits_default(f)))
        return false;
    switch (f->type) {
    case PROTOBUF_C_TYPE_BYTES:
        set_bytes(place, base + f->offset, piece);
        return true;
    case PROTOBUF_C_TYPE_STRING:
        return set_string(place->arena, base + f->offset, piece);
    case PROTOBUF_C_TYPE_MESSAGE:
        return set_message(place, f, base, piece, levels);
    default:
        return false;
    }
}

static ProtobufCMessage *read_message(const ProtobufCMessageDescriptor *kind, const struct pb_place *place,
                                      struct bytes in, int levels)
{
    ProtobufCMessage *m;
    unsigned next = 0;

    if (levels == 0)
        return NULL;
    m = arena_alloc(place->arena, kind->sizeof_message);
    kind->message_init(m);
    while (in.len > 0) {
        const ProtobufCFieldDescriptor *f;
        uint64_t tag;

        if (!varint_read(&in, SHORT_BYTES_MAX, &tag))
            return NULL;
        f = find_field(kind, &next, tag >> 3);
        if (f == NULL || !read_field(f, place, (char *)m, tag & 7, &in, levels))
            return NULL;
    }
    return m;
}

ProtobufCMessage *pb_read(const ProtobufCMessageDescriptor *kind, const struct pb_place *place, struct bytes in,
                          int levels)
{
    return in.len > READ_BYTES_MAX && !place->borrows ? NULL : read_message(kind, place, in, levels);
}
