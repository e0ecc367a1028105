/* request_log -- logs slow, refused and administrative requests with their client and their first key, and never with a
 * value. Refusals are rate-limited. */
#ifndef ORLOP_SERVER_RPC_REQUEST_LOG_H
#define ORLOP_SERVER_RPC_REQUEST_LOG_H

#include "base/logger.h"
#include "base/status.h"
#include "server/net/grpc/grpc.h"

struct request_part { /* of a message whose end may be missing */
    struct bytes bytes;
    bool is_cut;
};

/* The first key of a request, borrowed from `head`; empty: it has none. */
struct request_part request_log_key(const struct grpc_method *method, struct bytes head);
void request_log_slow(struct logger *logger, const struct grpc_slow_call *call);       /* any thread */
void request_log_ended(struct grpc_call *call, enum grpc_code code, const char *text); /* for grpc_options.ended */
/* A request to create a watcher. `status`: of its permission check, or STATUS_TOO_MUCH_HELD. */
void request_log_watch(struct grpc_call *call, struct bytes key, struct bytes end, enum status status);
/* Gives the client's account an example of its requests, if it wants one. `key` empty: the request's first key. */
void request_log_example(struct grpc_call *call, struct bytes key);

#endif
