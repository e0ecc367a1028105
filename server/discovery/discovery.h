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

#include "base/buf.h"
#include "server/config/config.h"

bool discovery_wanted(const struct config *c);
/* `out` is `c` with the discovered members; release it with config_forget_cluster(). Blocks on DNS, or until the other
 * members have registered. On error `report` has a message for the operator. */
MUST_CHECK err_t discovery_run(const struct config *c, struct logger *logger, char *report, size_t report_size,
                               struct config *out);

struct discovered {
    struct buf cluster; /* "name=url,name=url" */
    size_t member_count;
};
/* The two methods. The caller frees `out`, even after an error. */
MUST_CHECK err_t discovery_srv(const struct config *c, struct logger *logger, char *report, size_t report_size,
                               struct discovered *out);
MUST_CHECK err_t discovery_token(const struct config *c, struct logger *logger, char *report, size_t report_size,
                                 struct discovered *out);

#endif
