/* backup_choice -- the point that --auto-restore may take without asking. Pure.
 *
 * It is the end of the current history (descent.h), among all cluster IDs of the target, because every restore makes
 * a new ID. It is chosen only if both of these hold:
 *   1. The history is this cluster's: one of its leaders had this --initial-cluster-token, or it has the cluster ID that
 *      the flags give. The token outlives membership changes and restores. The default token does not count
 *      (server/drivers/backup_owner.h).
 *   2. Its newest logged revision can be restored, from a base backup that no CORRUPT alarm disputes. */
#ifndef ORLOP_SERVER_BACKUP_CHOICE_H
#define ORLOP_SERVER_BACKUP_CHOICE_H

#include "server/backup/route.h"
#include "server/backup/writer.h"

/* A running leader writes to the target at least this often. */
enum { BACKUP_SILENCE_MS = BACKUP_QUIET_MARK_MS + 15000 };

struct backup_owner {
    uint64_t token;   /* as in a token note */
    uint64_t cluster; /* the ID of a new cluster with these flags */
};

/* Rule 1, for the history that ends with this writer. */
bool backup_is_owned(const struct backup_catalog *c, const struct backup_owner *owner, uint64_t cluster,
                     uint64_t writer);
/* A cluster with a base backup in a target that has never had a leader with this token; 0: none. */
uint64_t backup_other_owner(const struct backup_catalog *c, uint64_t token);

/* Sets the goal's cluster and writer, and finds the route; g->copies_before is respected. ERR_NOT_FOUND: the target
 * holds no data. Any other error: there is data, and `report` says why it is not chosen. */
MUST_CHECK err_t backup_choose(const struct backup_catalog *c, const struct backup_owner *owner, struct backup_goal *g,
                               char *report, size_t report_size, struct backup_route *out);

#endif
