/* client -- a client of an embedded server: reads come from the newest view, everything else goes
 * through the member's loop, or through the socket of a shared store. */
#ifndef ORLOP_CLIENT_EMBEDDED_CLIENT_H
#define ORLOP_CLIENT_EMBEDDED_CLIENT_H

#include "client/embedded/embedded.h"
#include "server/net/grpc/embedded_calls.h"
#include "server/publisher/publisher.h"

struct embedded_client_options {
    const struct embedded_host *host;
    struct embedded_calls *embedded; /* both outlive the client */
    struct publisher *publisher;
    const char *shared_url;     /* NULL: the store is not shared; outlives the client */
    atomic_uint *session_count; /* likewise; NULL: the store is not private */
    struct orlop_options client;
    enum orlop_code (*state)(void *ctx, char *why, size_t why_size); /* as in struct shared_store */
    void (*stopped)(void *ctx);                                      /* the client makes no more calls */
    void (*freed)(void *ctx);                                        /* nor reads from the publisher */
    void *ctx;
};
struct orlop_client *embedded_client(const struct embedded_client_options *o);

#endif
