/* request_log -- logs slow and denied requests with their client and their first key, and never with a value. */
#ifndef ORLOP_SERVER_RPC_REQUEST_LOG_H
#define ORLOP_SERVER_RPC_REQUEST_LOG_H

#include "base/logger.h"
#include "server/net/grpc/grpc.h"

struct rpc_server;

struct request_part { /* of a message whose end may be missing */
    struct bytes bytes;
    bool is_cut;
};

/* The first key of a request, borrowed from `head`; empty: it has none. */
struct request_part request_log_key(const struct grpc_method *method, struct bytes head);
void request_log_slow(struct logger *logger, const struct grpc_slow_call *call); /* any thread */
void request_log_denial(struct grpc_call *call, struct rpc_server *s);           /* rate-limited */

#endif
