/* client -- a client without a socket: reads come from the newest view, everything else goes
 * through the member's loop. */
#ifndef ORLOP_CLIENT_EMBEDDED_CLIENT_H
#define ORLOP_CLIENT_EMBEDDED_CLIENT_H

#include "client/embedded/embedded.h"
#include "server/net/grpc/embedded_calls.h"
#include "server/publisher/publisher.h"

struct embedded_client_options {
    const struct embedded_host *host;
    struct embedded_calls *embedded; /* both outlive the client */
    struct publisher *publisher;
    struct orlop_options client;
    void (*stopped)(void *ctx); /* the client makes no more calls */
    void (*freed)(void *ctx);   /* nor reads from the publisher */
    void *ctx;
};
struct orlop_client *embedded_client(const struct embedded_client_options *o);

#endif
