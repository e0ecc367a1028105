/* gateway -- gRPC's methods for whoever speaks JSON over plain HTTP: Patroni, etcd3gw, curl
 * (docs/etcd/gateway.md).
 *
 *   POST /v3/kv/range ─► json_decode() ─► gRPC's handler, on the same loop ─► json_encode() ─► answer
 *
 * One table says which path is which method (routes.h); nothing here knows what a call does. A
 * stream is one line of JSON for a message, sent at once; what the client does not read holds the
 * handler back as it would over gRPC. */
#ifndef ORLOP_SERVER_GATEWAY_GATEWAY_H
#define ORLOP_SERVER_GATEWAY_GATEWAY_H

#include "server/net/grpc/grpc.h"
#include "server/net/http/http.h"
#include "server/net/loop/runtime.h"

struct gateway;

struct gateway_options {
    struct runtime *runtime;
    struct grpc_options grpc;
    /* With authentication on, a client that shows a certificate with a name must be told that it
     * does not count here. NULL: never. */
    bool (*auth_enabled)(void *ctx);
    void *ctx;
};

struct gateway *gateway_new(const struct gateway_options *o);
void gateway_free(struct gateway *g); /* after the runtime; NULL is fine */
/* For requests to paths below /v3/ and /v3beta/. `ctx` is the gateway. */
void gateway_handle(void *ctx, struct http_request *r);
/* How large a request may be whose message fits into `message_bytes`. */
size_t gateway_body_bytes_max(size_t message_bytes);

#endif
