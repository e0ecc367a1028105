#include "proto/pb.h"

#include "base/utf8.h"
#include "proto/pb_plain.h"

enum { PB_DEPTH_MAX = 300 }; /* a txn in a txn takes two: 128 operations deep must pass */

static void *arena_alloc_cb(void *ctx, size_t size)
{
    return arena_alloc(ctx, size);
}

static void arena_free_cb(void *ctx, void *p)
{
    (void)ctx;
    (void)p; /* goes with the arena */
}

/* protobuf-c refuses a field number of 0 only in its shortest form. */
static bool unknown_valid(const ProtobufCMessage *m)
{
    for (unsigned i = 0; i < m->n_unknown_fields; i++)
        if (!pb_field_number_valid(m->unknown_fields[i].tag))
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

/* For what pb_read() has not taken, and is not too deep. protobuf-c refuses a message with a group or with a field of
 * the wrong wire type, where etcd skips the field, so a refused message is tried again without such fields. */
static ProtobufCMessage *unpack(const ProtobufCMessageDescriptor *const kind, const int levels,
                                struct arena *const arena, struct bytes in)
{
    ProtobufCAllocator allocator = {arena_alloc_cb, arena_free_cb, arena};
    ProtobufCMessage *m = protobuf_c_message_unpack(kind, &allocator, in.len, in.data);

    if (m == NULL && pb_make_plain(kind, PB_LENIENT, levels, arena, &in) == PB_GOOD)
        m = protobuf_c_message_unpack(kind, &allocator, in.len, in.data);
    return m != NULL && is_valid(m) ? m : NULL;
}

static ProtobufCMessage *decode(const ProtobufCMessageDescriptor *kind, const struct pb_place *place, struct bytes in)
{
    /* Whatever was taken from a client must be read again in its envelope. */
    const int levels = PB_DEPTH_MAX + (kind == &internalpb__internal_raft_request__descriptor);
    ProtobufCMessage *const m = pb_read(kind, place, in, levels);

    if (m != NULL || (needs_depth_check(kind) && !pb_nests_within(kind, in, levels)))
        return m;
    return unpack(kind, levels, place->arena, in);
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
    const enum pb_verdict verdict =
        m != NULL ? PB_GOOD : pb_make_plain(kind, PB_STRICT, PB_DEPTH_MAX, place->arena, in);

    if (bad_utf8 != NULL)
        *bad_utf8 = verdict == PB_NOT_UTF8;
    return m != NULL || verdict != PB_GOOD ? m : unpack(kind, PB_DEPTH_MAX, place->arena, *in);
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

Etcdserverpb__ResponseHeader pb_of_header(const struct wire_header h)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;

    header.cluster_id = h.cluster_id;
    header.member_id = h.member_id;
    header.revision = h.revision;
    header.raft_term = h.raft_term;
    header.leader_id = h.leader_id;
    return header;
}

bool pb_field_is_in_json(const ProtobufCMessageDescriptor *const kind, const ProtobufCFieldDescriptor *const field)
{
    return kind != &etcdserverpb__response_header__descriptor ||
           field->offset != offsetof(Etcdserverpb__ResponseHeader, leader_id);
}
