/* json_decode -- a client's JSON as the message it stands for, in the bytes that gRPC would have
 * brought.
 *
 * What is a field, and of which type, is in protobuf-c's descriptors; there is no code for single
 * messages. The rules are protobuf's (docs/etcd/gateway.md 2). It reads tokens (base/json/scan.h) and
 * builds no tree, so a request needs memory only for the message that it becomes.
 *
 * A message in a message begins with its length, which is known at its end. Room for the longest is
 * left there, and what was too much of it is closed in one go at the end of all: nothing is moved
 * twice, however deep it lies. */
#ifndef ORLOP_SERVER_GATEWAY_JSON_DECODE_H
#define ORLOP_SERVER_GATEWAY_JSON_DECODE_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "base/err.h"

/* Skips blanks. False: then nothing follows. */
bool json_more(struct bytes *in);

/* Takes the first value from `in` and appends its message to `out`; nothing but blanks is an empty
 * message. ERR_MALFORMED: `why` has the reference's text. */
MUST_CHECK err_t json_decode(const ProtobufCMessageDescriptor *kind, struct bytes *in, struct buf *out,
                             struct buf *why);

#endif
