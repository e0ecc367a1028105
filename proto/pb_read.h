/* pb_read -- a single-pass decoder for messages in the form that clients normally write.
 *
 * protobuf-c's parser makes three passes, and supports features that clients do not use: split fields, packed lists,
 * groups, unknown fields and explicit default values. A message with any of these, or a malformed one, is declined
 * here, and pb_decode() falls back to that parser. */
#ifndef ORLOP_PROTO_PB_READ_H
#define ORLOP_PROTO_PB_READ_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/bytes.h"

struct pb_place {
    struct arena *arena;
    bool borrows; /* bytes fields point into the input, and are not copied */
};

/* The message as protobuf-c would decode it, at most `levels` deep. NULL: declined. */
ProtobufCMessage *pb_read(const ProtobufCMessageDescriptor *kind, const struct pb_place *place, struct bytes in,
                          int levels);

#endif
