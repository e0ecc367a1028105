/* pb_plain -- a client's message as every parser reads it alike.
 *
 * A request goes into the log as bytes, and members of etcd stop for good at one that their parser refuses. So it is
 * judged as strictly as there, and what parsers differ in is taken out: fields that are unknown or of another wire type,
 * and messages that come in pieces. */
#ifndef ORLOP_PROTO_PB_PLAIN_H
#define ORLOP_PROTO_PB_PLAIN_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/bytes.h"

enum pb_verdict { PB_GOOD, PB_MALFORMED, PB_NOT_UTF8 };

/* *message stays as it is if it is plain, or bad; else it is a copy in `arena`. Deeper than `levels` is malformed. */
enum pb_verdict pb_make_plain(const ProtobufCMessageDescriptor *kind, int levels, struct arena *arena,
                              struct bytes *message);
/* Whether the structs and lists that decoding allocates, keys and values aside, fit into `bytes_max`. Allocates nothing. */
bool pb_decodes_within(const ProtobufCMessageDescriptor *kind, struct bytes message, size_t bytes_max);
/* In a string of `message` itself, which is good. C would take what stands before it for all: another name. */
bool pb_has_zero_byte(const ProtobufCMessageDescriptor *kind, struct bytes message);

#endif
