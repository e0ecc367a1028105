/* gateway -- the JSON gateway: gRPC methods over plain HTTP, for clients such as Patroni, etcd3gw and curl
 * (docs/etcd/json-gateway.md).
 *
 *   POST /v3/kv/range ─► json_decode() ─► gRPC handler, on the same loop ─► json_encode() ─► response
 *
 * One table maps paths to methods (routes.h); this module knows nothing about individual RPCs. A stream sends each
 * message at once, as one line of JSON. A client that does not read causes backpressure on the handler, as over
 * gRPC. */
#ifndef ORLOP_SERVER_JSON_GATEWAY_GATEWAY_H
#define ORLOP_SERVER_JSON_GATEWAY_GATEWAY_H

#include "server/net/grpc/grpc.h"
#include "server/net/http/http.h"
#include "server/net/loop/runtime.h"

struct gateway;

struct gateway_options {
    struct runtime *runtime;
    struct grpc_options grpc;
    /* http_caller_name() counts as the certificate of a gRPC call. That is for the dashboard, and for a managed member,
     * all of whose clients have a certificate with a name. */
    bool passes_certificate;
    /* Otherwise, as in etcd, a request whose certificate has a common name is rejected while this returns true. */
    bool (*auth_enabled)(void *ctx);
    void *ctx;
};

struct gateway *gateway_new(const struct gateway_options *o);
void gateway_free(struct gateway *g); /* after the runtime; NULL is fine */
/* For requests to paths below /v3/ and /v3beta/. `ctx` is the gateway. */
void gateway_handle(void *ctx, struct http_request *r);
/* The maximum body size for a request whose message fits into `message_bytes`. */
size_t gateway_body_bytes_max(size_t message_bytes);

#endif
