/* forward -- TCP connections handed on, byte for byte, to one of several addresses: what `orlop
 * gateway` does.
 *
 * They take turns. One that takes no connection is left out until `retry_ms` is over, while
 * there are others. What one side does not take is not read from the other: a connection costs
 * one buffer each way, and that only while bytes are on their way. */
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

/* Runs until SIGINT or SIGTERM, whose number is in *signal. On error `report` says why it could
 * not begin. */
MUST_CHECK err_t forward_run(const struct forward_options *o, char *report, size_t report_size, int *signal);

#endif
