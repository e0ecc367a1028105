/* discovery -- finds the initial members of a new cluster when --initial-cluster is not given
 * (docs/etcd/raft-wire.md 9.4).
 *
 *   --discovery-srv      the SRV records of a domain         discovery_srv.c
 *   --discovery-token    an existing etcd cluster            discovery_token.c
 *
 * Only a member without data runs discovery. The result is untrusted input: unless all of it forms a valid initial
 * cluster for this member, it is an error. */
#ifndef ORLOP_SERVER_DISCOVERY_H
#define ORLOP_SERVER_DISCOVERY_H

#include <stdatomic.h>

#include "base/buf.h"
#include "server/config/config.h"

struct discovery_host {
    struct logger *logger;
    const atomic_int *stop; /* not 0: discovery by token ends with ERR_STOPPED */
    /* Called repeatedly during a wait that has no timeout, and with NULL once that wait has succeeded. */
    void (*waiting)(void *ctx, const char *reason);
    void *ctx;
};

bool discovery_wanted(const struct config *c);
/* `out` is `c` with the discovered members; release it with config_forget_cluster(). Blocks on DNS, or until the other
 * members have registered. On error `report` has a message for the operator. */
MUST_CHECK err_t discovery_run(const struct config *c, const struct discovery_host *host, char *report,
                               size_t report_size, struct config *out);

struct discovered {
    struct buf cluster; /* "name=url,name=url" */
    size_t member_count;
};
/* The two methods. The caller frees `out`, even after an error. */
MUST_CHECK err_t discovery_srv(const struct config *c, struct logger *logger, char *report, size_t report_size,
                               struct discovered *out);
MUST_CHECK err_t discovery_token(const struct config *c, const struct discovery_host *host, char *report,
                                 size_t report_size, struct discovered *out);

#endif
