/* new_cluster -- the identity and the WAL of a member that starts a new cluster with existing data. */
#ifndef ORLOP_CMD_ORLOPUTL_NEW_CLUSTER_H
#define ORLOP_CMD_ORLOPUTL_NEW_CLUSTER_H

#include "cmd/orloputl/utl.h"
#include "server/builder/new_member.h"
#include "server/config/config.h"

struct new_cluster { /* zeroed: none */
    struct config *config;
    struct arena arena;
    struct bootstrap bootstrap;
};

/* From u->options. Call new_cluster_deinit() also after an error. */
MUST_CHECK err_t new_cluster_init(struct utl *u, struct new_cluster *c);
void new_cluster_deinit(struct new_cluster *c);

#endif
