/* init_sources -- chooses the data for `orlopctl init --recover`: the backup, this host's files, or a given directory. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_INIT_SOURCES_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_INIT_SOURCES_H

#include "cmd/orlopctl/cluster/member_setup.h"
#include "cmd/orlopctl/past/point.h"

/* `backup` is the backup's newest point, or the one that the command names. A named point gives up all that is newer, so
 * only the guards against a split apply to it. Ends the program on an obstacle. */
struct point init_choose_point(struct member_setup *ms, const struct point *backup, bool is_named);
struct point init_require_point(struct point p); /* ends the program if that has an error */

#endif
