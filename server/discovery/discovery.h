/* discovery -- with whom a new cluster begins, when --initial-cluster does not say it
 * (docs/etcd/raft-wire.md 9.4).
 *
 *   --discovery-srv      the SRV records of a domain         discovery_srv.c
 *   --discovery-token    an etcd that is there already       discovery_token.c
 *
 * Only a member without data asks. What is found is as hostile as anything from the network: all
 * of it is a cluster that this member can begin with, or it is an error. */
#ifndef ORLOP_SERVER_DISCOVERY_H
#define ORLOP_SERVER_DISCOVERY_H

#include "base/buf.h"
#include "server/config/config.h"

bool discovery_wanted(const struct config *c);
/* `out` is `c` with the members that were found: config_forget_cluster(). Waits for DNS, or
 * until the other members have come. `report` is for people. */
MUST_CHECK err_t discovery_run(const struct config *c, struct logger *logger, char *report, size_t report_size,
                               struct config *out);

struct discovered {
    struct buf cluster; /* "name=url,name=url" */
    size_t member_count;
};
/* The two ways. `out` is the caller's, also after an error. */
MUST_CHECK err_t discovery_srv(const struct config *c, struct logger *logger, char *report, size_t report_size,
                               struct discovered *out);
MUST_CHECK err_t discovery_token(const struct config *c, struct logger *logger, char *report, size_t report_size,
                                 struct discovered *out);

#endif
