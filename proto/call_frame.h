/* call_frame -- the messages of orloputl.proto in a file or a pipe: each follows its length, in the machine's byte order.
 *
 * `orloputl call FD` reads one Request from that descriptor, and writes Results to the one that the request names. Its
 * exit status is an enum orloputl_code. What it prints is only for people. */
#ifndef ORLOP_PROTO_CALL_FRAME_H
#define ORLOP_PROTO_CALL_FRAME_H

#include <stdio.h>

#include "proto/pb.h"

#include "orloputl.pb-c.h"

enum { CALL_FIRST_MOMENT = 1, CALL_LATER_MOMENT = 2 }; /* bits of `moments` */

/* It sets the `base` of the message and of those in it, so they can be written as compound literals. */
void call_frame_append(struct buf *out, const ProtobufCMessageDescriptor *kind, void *message);
/* The next message, in `arena`. NULL: there is no whole and valid one; at the end of the file, feof() is true. */
void *call_frame_read(FILE *in, const ProtobufCMessageDescriptor *kind, struct arena *arena);

#endif
