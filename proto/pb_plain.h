/* pb_plain -- normalizes a client's message, so that every protobuf parser reads it the same way.
 *
 * A request enters the Raft log as bytes, and an etcd member stops permanently at an entry that its parser rejects. So
 * the request is validated as strictly as in etcd, and everything that parsers disagree on is removed: unknown fields,
 * fields with the wrong wire type, submessages that are split into several occurrences, and fields with their default
 * value. etcd 3.6 tells an empty range_end from a missing one, and takes it for "all keys from this one on".
 *
 * Logs of etcd and of older versions hold requests as they came, and must still be read. The lenient mode is for them:
 * it accepts varints of more than 64 bits and groups that end with another number, does not check UTF-8, and removes
 * only the fields that are unknown or of another wire type. */
#ifndef ORLOP_PROTO_PB_PLAIN_H
#define ORLOP_PROTO_PB_PLAIN_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/bytes.h"

enum pb_mode { PB_STRICT, PB_LENIENT };
enum pb_verdict { PB_GOOD, PB_MALFORMED, PB_NOT_UTF8 };

/* *message becomes a normalized copy in `arena`, unless it is invalid, or already plain in the strict mode. Nesting
 * deeper than `levels` is malformed. */
enum pb_verdict pb_make_plain(const ProtobufCMessageDescriptor *kind, enum pb_mode mode, int levels,
                              struct arena *arena, struct bytes *message);
/* Guards protobuf-c, which recurses once per level. Also false if `message` is malformed in the lenient mode. */
bool pb_nests_within(const ProtobufCMessageDescriptor *kind, struct bytes message, int levels);
bool pb_field_number_valid(uint64_t number);
/* Whether an encoder leaves the field out if it is 0 or empty. In a list, a oneof or a submessage, presence counts. */
static inline bool pb_omits_default(const ProtobufCFieldDescriptor *f)
{
    return f->label == PROTOBUF_C_LABEL_NONE && f->type != PROTOBUF_C_TYPE_MESSAGE &&
           (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0;
}
/* Whether the structs and lists that decoding allocates, keys and values aside, fit into `bytes_max`. Allocates nothing. */
bool pb_decodes_within(const ProtobufCMessageDescriptor *kind, struct bytes message, size_t bytes_max);
/* Looks at the top-level strings of `message`, which must be valid. C code would cut a name at a zero byte, and so read
 * a different name. */
bool pb_has_zero_byte(const ProtobufCMessageDescriptor *kind, struct bytes message);

#endif
