/* init_from -- `orlopctl init --k3s --from SOURCE`: founds a cluster with the data of the orlop or etcd that k3s has used
 * as its datastore-endpoint. The source is only read.
 *
 * The directory of a member with other voters is refused, because it may lack acknowledged writes. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_INIT_FROM_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_INIT_FROM_H

#include "cmd/orlopctl/host/setup.h"

struct init_source {
    enum { INIT_SOURCE_SNAPSHOT, INIT_SOURCE_ORLOP, INIT_SOURCE_ETCD } kind; /* the last two are directories */
    const char *path;
    const char *text;      /* for the plan */
    const char *bootstrap; /* its keys below /bootstrap */
};

/* These end the program on an error. */
void init_from_check_flags(struct ctl *c);
struct init_source init_from_survey(struct setup *s);
void init_from_stage(struct setup *s, const struct init_source *source); /* builds the first data in SETUP_SCRATCH */

#endif
