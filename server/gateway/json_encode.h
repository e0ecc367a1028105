/* json_encode -- a message as JSON, straight from its bytes: names as in the .proto, 64-bit numbers
 * and bytes as strings, and nothing about a field that is zero (docs/etcd/gateway.md 2). */
#ifndef ORLOP_SERVER_GATEWAY_JSON_ENCODE_H
#define ORLOP_SERVER_GATEWAY_JSON_ENCODE_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"

/* `message` is one of ours: its fields are in order. */
void json_encode(const ProtobufCMessageDescriptor *kind, struct bytes message, struct buf *out);

#endif
