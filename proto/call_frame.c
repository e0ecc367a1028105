#include "proto/call_frame.h"

static void set_kinds(const ProtobufCMessageDescriptor *kind, ProtobufCMessage *m)
{
    *m = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(kind);
    for (const ProtobufCFieldDescriptor *f = kind->fields; f < kind->fields + kind->n_fields; f++) {
        ProtobufCMessage *const *inner = (void *)((char *)m + f->offset);

        if (f->type == PROTOBUF_C_TYPE_MESSAGE && *inner != NULL)
            set_kinds(f->descriptor, *inner);
    }
}

void call_frame_append(struct buf *out, const ProtobufCMessageDescriptor *kind, void *message)
{
    const size_t at = out->len;
    uint32_t len = 0;

    set_kinds(kind, message);
    buf_append(out, &len, sizeof len);
    pb_encode(message, out);
    len = (uint32_t)(out->len - at - sizeof len);
    memcpy(out->data + at, &len, sizeof len);
}

static void *allocate(void *arena, size_t size)
{
    return arena_alloc(arena, size);
}

static void keep(void *, void *)
{
}

/* pb_decode() would refuse a path that is not UTF-8. */
void *call_frame_read(FILE *in, const ProtobufCMessageDescriptor *kind, struct arena *arena)
{
    ProtobufCAllocator allocator = {allocate, keep, arena};
    uint32_t len;
    uint8_t *data;

    if (fread(&len, sizeof len, 1, in) != 1)
        return NULL;
    data = arena_alloc(arena, (size_t)len + 1);
    return fread(data, 1, len, in) == len ? protobuf_c_message_unpack(kind, &allocator, len, data) : NULL;
}
