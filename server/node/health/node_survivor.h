/* node_survivor -- a member's report for a recovery from lost quorum. */
#ifndef ORLOP_SERVER_NODE_HEALTH_NODE_SURVIVOR_H
#define ORLOP_SERVER_NODE_HEALTH_NODE_SURVIVOR_H

#include "admin/recovery/survivor.h"
#include "server/node/boot.h"

/* Both leave the settings and the last attempt empty. The result lives in the arena, and borrows its strings from the
 * member's cluster_info. */
struct survivor node_survivor(const struct node *n, struct arena *arena);
struct survivor booted_survivor(const struct booted *b, struct arena *arena); /* of a member that does not run */

#endif
