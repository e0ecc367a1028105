#include "proto/pb.h"

#include "base/utf8.h"
#include "proto/pb_plain.h"

enum {
    PB_DEPTH_MAX = 300, /* a txn in a txn takes two: 128 operations deep must pass */
    FIELD_NUMBER_MAX = (1 << 29) - 1,
};

static void *arena_alloc_cb(void *ctx, size_t size)
{
    return arena_alloc(ctx, size);
}

static void arena_free_cb(void *ctx, void *p)
{
    (void)ctx;
    (void)p; /* goes with the arena */
}

/* --- groups, and fields of another wire type ----------------------------------------------------------------------------
 *
 * A known field that comes with another wire type than its own is an unknown field, to be skipped;
 * so is a group, the oldest form of a nested message. protobuf-c refuses the whole message instead;
 * so a refused message is copied without such fields and tried once more. Requests are made plain
 * before (pb_plain.h), but logs of etcd and of older versions hold them as they came. */

static bool wire_type_fits(const ProtobufCFieldDescriptor *f, unsigned wire_type)
{
    bool lengthy =
        f->type == PROTOBUF_C_TYPE_STRING || f->type == PROTOBUF_C_TYPE_BYTES || f->type == PROTOBUF_C_TYPE_MESSAGE;

    if (wire_type == 2)
        return lengthy || f->label == PROTOBUF_C_LABEL_REPEATED; /* a packed list */
    /* there are no fixed-width fields in these messages */
    return wire_type == 0 && !lengthy;
}

static bool take_varint(struct bytes *in, uint64_t *v)
{
    *v = 0;
    for (int shift = 0; shift < 70 && in->len > 0; shift += 7) {
        uint8_t byte = *in->data;
        *in = bytes_of(in->data + 1, in->len - 1);
        *v |= shift < 64 ? (uint64_t)(byte & 0x7f) << shift : 0;
        if ((byte & 0x80) == 0)
            return true;
    }
    return false;
}

static bool take_field(struct bytes *in, unsigned wire_type, struct bytes *contents);

/* Up to the end of the group; nested ones count. */
static bool take_group(struct bytes *in, struct bytes *contents)
{
    for (int depth = 1; depth > 0;) {
        uint64_t tag;
        if (!take_varint(in, &tag) || depth > PB_DEPTH_MAX)
            return false;
        if ((tag & 7) == 3)
            depth++;
        else if ((tag & 7) == 4)
            depth--;
        else if (!take_field(in, tag & 7, contents))
            return false;
    }
    return true;
}

/* The contents behind a tag; false: malformed. */
static bool take_field(struct bytes *in, unsigned wire_type, struct bytes *contents)
{
    struct bytes before = *in;
    uint64_t n = wire_type == 1 ? 8 : 4;

    switch (wire_type) {
    case 3:
        return take_group(in, contents);
    case 0:
        if (!take_varint(in, &n))
            return false;
        *contents = bytes_of(before.data, before.len - in->len);
        return true;
    case 2:
        if (!take_varint(in, &n))
            return false;
        break;
    case 1:
    case 5:
        break;
    default:
        return false;
    }
    if (n > in->len)
        return false;
    *contents = bytes_of(in->data, (size_t)n);
    *in = bytes_of(in->data + n, in->len - (size_t)n);
    return true;
}

/* protobuf-c and copy_fitting() recurse once per level: count the levels on the raw bytes first. False also for what is
 * malformed, where the count cannot go on. */
static bool depth_ok(const ProtobufCMessageDescriptor *const kind, struct bytes in, const int levels)
{
    while (levels > 0 && in.len > 0) {
        const ProtobufCFieldDescriptor *f;
        struct bytes contents;
        uint64_t tag;

        if (!take_varint(&in, &tag) || !take_field(&in, tag & 7, &contents))
            return false;
        f = (tag & 7) == 2 ? protobuf_c_message_descriptor_get_field(kind, (unsigned)(tag >> 3)) : NULL;
        if (f != NULL && f->type == PROTOBUF_C_TYPE_MESSAGE && !depth_ok(f->descriptor, contents, levels - 1))
            return false;
    }
    return levels > 0;
}

static bool copy_fitting(const ProtobufCMessageDescriptor *kind, struct bytes in, struct buf *out)
{
    while (in.len > 0) {
        const ProtobufCFieldDescriptor *f;
        struct bytes contents;
        uint64_t tag;
        if (!take_varint(&in, &tag) || tag >> 3 == 0 || tag > UINT32_MAX || !take_field(&in, tag & 7, &contents))
            return false;
        f = protobuf_c_message_descriptor_get_field(kind, (unsigned)(tag >> 3));
        if (f == NULL || !wire_type_fits(f, tag & 7))
            continue;
        buf_append_varint(out, tag);
        if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
            struct buf inner = {0};
            bool ok = copy_fitting(f->descriptor, contents, &inner);
            if (ok) {
                buf_append_varint(out, inner.len);
                buf_append_bytes(out, buf_bytes(&inner));
            }
            buf_deinit(&inner);
            if (!ok)
                return false;
            continue;
        }
        if ((tag & 7) == 2)
            buf_append_varint(out, contents.len);
        buf_append_bytes(out, contents);
    }
    return true;
}

static ProtobufCMessage *unpack_fitting(const ProtobufCMessageDescriptor *kind, ProtobufCAllocator *allocator,
                                        struct bytes in)
{
    ProtobufCMessage *m = NULL;
    struct buf copy = {0};

    if (copy_fitting(kind, in, &copy) && copy.len < in.len)
        m = protobuf_c_message_unpack(kind, allocator, copy.len, copy.data);
    buf_deinit(&copy);
    return m;
}

/* Field numbers end at 2^29 - 1 and begin at 1; protobuf-c refuses a 0 only in its shortest
 * form. */
static bool unknown_valid(const ProtobufCMessage *m)
{
    for (unsigned i = 0; i < m->n_unknown_fields; i++)
        if (m->unknown_fields[i].tag == 0 || m->unknown_fields[i].tag > FIELD_NUMBER_MAX)
            return false;
    return true;
}

/* Looks into every set string and at what is unknown, also in nested messages. */
static bool is_valid(const ProtobufCMessage *m)
{
    const ProtobufCMessageDescriptor *kind = m->descriptor;

    if (!unknown_valid(m))
        return false;
    for (unsigned i = 0; i < kind->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &kind->fields[i];
        const char *base = (const char *)m;
        size_t count = 1;
        const void *const *items;
        if (f->type != PROTOBUF_C_TYPE_STRING && f->type != PROTOBUF_C_TYPE_MESSAGE)
            continue;
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            count = *(const size_t *)(const void *)(base + f->quantifier_offset);
            items = *(const void *const *const *)(const void *)(base + f->offset);
        } else {
            if ((f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
                *(const uint32_t *)(const void *)(base + f->quantifier_offset) != f->id)
                continue;
            items = (const void *const *)(const void *)(base + f->offset);
        }
        for (size_t k = 0; k < count; k++) {
            if (items[k] == NULL)
                continue;
            if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
                if (!is_valid(items[k]))
                    return false;
            } else if (!utf8_is_valid(bytes_str(items[k]))) {
                return false;
            }
        }
    }
    return true;
}

/* Only transactions and their answers can nest without end. */
static bool needs_depth_check(const ProtobufCMessageDescriptor *kind)
{
    return kind == &etcdserverpb__txn_request__descriptor || kind == &etcdserverpb__txn_response__descriptor ||
           kind == &internalpb__internal_raft_request__descriptor;
}

/* What pb_read() has not taken, and is not too deep. */
static ProtobufCMessage *unpack(const ProtobufCMessageDescriptor *const kind, struct arena *const arena,
                                const struct bytes in)
{
    ProtobufCAllocator allocator = {arena_alloc_cb, arena_free_cb, arena};
    ProtobufCMessage *m = protobuf_c_message_unpack(kind, &allocator, in.len, in.data);

    if (m == NULL)
        m = unpack_fitting(kind, &allocator, in);
    return m != NULL && is_valid(m) ? m : NULL;
}

static ProtobufCMessage *decode(const ProtobufCMessageDescriptor *kind, const struct pb_place *place, struct bytes in)
{
    /* Whatever was taken from a client must be read again in its envelope. */
    const int levels = PB_DEPTH_MAX + (kind == &internalpb__internal_raft_request__descriptor);
    ProtobufCMessage *const m = pb_read(kind, place, in, levels);

    if (m != NULL || (needs_depth_check(kind) && !depth_ok(kind, in, levels)))
        return m;
    return unpack(kind, place->arena, in);
}

ProtobufCMessage *pb_decode(const ProtobufCMessageDescriptor *kind, struct arena *arena, struct bytes in)
{
    return decode(kind, &(struct pb_place){arena, false}, in);
}

ProtobufCMessage *pb_decode_in_place(const ProtobufCMessageDescriptor *kind, struct arena *arena, struct bytes in)
{
    return decode(kind, &(struct pb_place){arena, true}, in);
}

ProtobufCMessage *pb_decode_request(const ProtobufCMessageDescriptor *const kind, const struct pb_place *const place,
                                    struct bytes *const in, bool *const bad_utf8)
{
    ProtobufCMessage *const m = pb_read(kind, place, *in, PB_DEPTH_MAX);
    const enum pb_verdict verdict = m != NULL ? PB_GOOD : pb_make_plain(kind, PB_DEPTH_MAX, place->arena, in);

    if (bad_utf8 != NULL)
        *bad_utf8 = verdict == PB_NOT_UTF8;
    return m != NULL || verdict != PB_GOOD ? m : unpack(kind, place->arena, *in);
}

void pb_encode(const ProtobufCMessage *message, struct buf *out)
{
    size_t size = protobuf_c_message_get_packed_size(message);

    buf_advance(out, protobuf_c_message_pack(message, buf_reserve(out, size)));
}

struct bytes pb_encode_arena(const ProtobufCMessage *message, struct arena *arena)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *data = arena_alloc(arena, size);

    return bytes_of(data, protobuf_c_message_pack(message, data));
}
