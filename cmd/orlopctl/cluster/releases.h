/* releases -- only consecutive releases work in one cluster, and only the previous release reads this one's data. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_RELEASES_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_RELEASES_H

#include "cmd/orlopctl/host/setup.h"

/* Fails if this member may not go on with `next_release`, which is as in struct install_survey. */
void releases_refuse_old(struct setup *s, const char *next_release);

#endif
