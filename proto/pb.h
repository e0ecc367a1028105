/* pb -- the generated messages, and how they meet arenas and buffers.
 *
 * Decoding allocates from an arena and trusts nothing; encoding appends to a buf or to an arena.
 * Encoders write zero fields never and known fields in field order, so equal messages give equal
 * bytes. */
#ifndef ORLOP_PROTO_PB_H
#define ORLOP_PROTO_PB_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "proto/pb_read.h"
#include "proto/wire.h"

#include "auth.pb-c.h"
#include "election.pb-c.h"
#include "health.pb-c.h"
#include "internal.pb-c.h"
#include "kv.pb-c.h"
#include "lock.pb-c.h"
#include "raft.pb-c.h"
#include "rpc.pb-c.h"

/* NULL when `in` is not a valid message of that kind, nests deeper than 300 levels, or holds a
 * string that is not UTF-8. The result lives in `arena`. */
ProtobufCMessage *pb_decode(const ProtobufCMessageDescriptor *kind, struct arena *arena, struct bytes in);
/* The same, but keys and values in it may be those in `in`, which must live as long. */
ProtobufCMessage *pb_decode_in_place(const ProtobufCMessageDescriptor *kind, struct arena *arena, struct bytes in);
/* Of what a client has sent. Afterwards *in may go into the log: see pb_plain.h. *bad_utf8, if given: that is why it is NULL. */
ProtobufCMessage *pb_decode_request(const ProtobufCMessageDescriptor *kind, const struct pb_place *place,
                                    struct bytes *in, bool *bad_utf8);
void pb_encode(const ProtobufCMessage *message, struct buf *out);
struct bytes pb_encode_arena(const ProtobufCMessage *message, struct arena *arena);
Etcdserverpb__ResponseHeader pb_of_header(struct wire_header h);
/* False for the fields that etcd 3.7 lacks. Protobuf decoders skip an unknown field, but strict JSON decoders fail. */
bool pb_field_is_in_json(const ProtobufCMessageDescriptor *kind, const ProtobufCFieldDescriptor *field);

static inline struct bytes pb_bytes(ProtobufCBinaryData b)
{
    return (struct bytes){b.data, b.len};
}

/* protobuf-c wants a mutable pointer; nothing writes through it. */
static inline ProtobufCBinaryData pb_binary(struct bytes b)
{
    return (ProtobufCBinaryData){.len = b.len, .data = (uint8_t *)(uintptr_t)b.data};
}

#endif
