/* forward -- the TCP proxy behind `orlop gateway`: forwards each connection unchanged to one of several endpoints.
 *
 * Endpoints are chosen round-robin. One that fails to connect is skipped for `retry_ms`, as long as others are
 * available. While one side does not accept data, nothing is read from the other. So a connection costs one buffer in
 * each direction, and only while bytes are in flight. */
#ifndef ORLOP_SERVER_NET_FORWARD_H
#define ORLOP_SERVER_NET_FORWARD_H

#include "base/err.h"
#include "base/logger.h"

struct forward_options {
    const char *listen;           /* HOST:PORT */
    const char *const *endpoints; /* HOST:PORT; borrowed */
    size_t endpoint_count;        /* at least one */
    uint64_t retry_ms;
    struct logger *logger;
    void (*ready)(void *ctx); /* once it listens */
    void *ctx;
};

/* Runs until SIGINT or SIGTERM, and stores the signal's number in *signal. On error `report` says why it could not
 * start. */
MUST_CHECK err_t forward_run(const struct forward_options *o, char *report, size_t report_size, int *signal);

#endif
