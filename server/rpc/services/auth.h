/* What auth.c (users and roles) and login.c (passwords) share. */
#ifndef ORLOP_SERVER_RPC_AUTH_H
#define ORLOP_SERVER_RPC_AUTH_H

#include "server/rpc/rpc_private.h"

/* As rpc_decode_write(), for messages whose texts are names and passwords. */
ProtobufCMessage *auth_decode(struct grpc_call *call, const ProtobufCMessageDescriptor *kind, struct bytes *message);

#endif
