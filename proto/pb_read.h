/* pb_read -- messages as clients write them, in one pass.
 *
 * protobuf-c's parser walks over a message three times, and knows more than is ever sent: fields in
 * pieces, packed lists, groups, fields of newer versions. What has any of these, or a mistake, is
 * not taken here, and pb_decode() looks at it with that parser. */
#ifndef ORLOP_PROTO_PB_READ_H
#define ORLOP_PROTO_PB_READ_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/bytes.h"

struct pb_place {
    struct arena *arena;
    bool borrows; /* fields of bytes stay where they are, in the message that is read */
};

/* The message as protobuf-c would make it, `levels` deep at most; NULL: not taken. */
ProtobufCMessage *pb_read(const ProtobufCMessageDescriptor *kind, const struct pb_place *place, struct bytes in,
                          int levels);

#endif
