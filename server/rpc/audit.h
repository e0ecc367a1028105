/* audit -- makes the lines of the audit log: one for each write, denial and administrative call.
 *
 * A line is built from named fields of the request, so it never has a value or a password. */
#ifndef ORLOP_SERVER_RPC_AUDIT_H
#define ORLOP_SERVER_RPC_AUDIT_H

#include "base/status.h"
#include "server/net/grpc/grpc.h"

void audit_call(struct grpc_call *call, enum grpc_code code, const char *text); /* of any call, when it ends */
void audit_denied_watch(struct grpc_call *call, struct bytes key, struct bytes end, enum status status);

#endif
