/* forward -- the TCP proxy behind `orlop gateway`: forwards each connection unchanged to one of several endpoints.
 *
 * A router (cmd/orlop/gateway/) chooses the endpoint, as HOST:PORT. While one side does not accept data, nothing is read from
 * the other. So a connection costs at most one buffer in each direction, and only while its receiver is behind. */
#ifndef ORLOP_CMD_ORLOP_GATEWAY_FORWARD_H
#define ORLOP_CMD_ORLOP_GATEWAY_FORWARD_H

#include "base/err.h"
#include "base/logger.h"

struct forward;

struct forward_choice {
    const char *endpoint; /* copied; NULL: the connection is closed, unless it is held */
    bool holds;           /* the router is asked again after its next step */
};

struct forward_router {
    struct forward_choice (*choose)(struct forward_router *r, size_t failures, uint64_t waited_ms);
    void (*dialled)(struct forward_router *r, const char *endpoint, const char *error); /* NULL: it has accepted */
    /* Runs when `fd` is readable, after a dial, and after the milliseconds that it has returned. May be NULL. */
    uint64_t (*step)(struct forward_router *r, struct forward *f);
    void (*free)(struct forward_router *r);
    int fd;
};

struct forward_counts {
    size_t connections;
    size_t unlisted;   /* by forward_next_ports() */
    size_t handshakes; /* of TLS, that have begun in the last moments and not ended */
};

/* These three are for step(). */
struct forward_counts forward_count(const struct forward *f, const char *endpoint);
/* Lists their source ports, with 0 for one that is being dialled. The next call continues after the last one listed. */
size_t forward_next_ports(struct forward *f, const char *endpoint, uint32_t *ports, size_t ports_max);
size_t forward_cut(struct forward *f, const char *endpoint); /* closes them, and returns their number; a dial fails */

MUST_CHECK err_t forward_check_address(const char *text, char *report, size_t report_size);

struct forward_options {
    const char *listen;            /* HOST:PORT */
    struct forward_router *router; /* borrowed */
    struct logger *logger;
    void (*ready)(void *ctx); /* once it listens */
    void *ctx;
};

/* Runs until SIGINT or SIGTERM, and stores the signal's number in *signal. On error `report` says why it could not
 * start. */
MUST_CHECK err_t forward_run(const struct forward_options *o, char *report, size_t report_size, int *signal);

#endif
