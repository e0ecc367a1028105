/* backup_choice -- the point that a restore takes. Pure. Every command, --auto-restore and the leader's test use it.
 *
 * The newest point is the end of the current history (descent.h), among all cluster IDs of the target, because every
 * restore makes a new ID. For the same reason, a running cluster's past may be in a cluster that it was restored from.
 * Clusters that nothing connects need a flag. --auto-restore can neither ask nor warn, so it
 * gives an owner instead, and gets the point only if all of these hold:
 *   1. The history is this cluster's: one of its leaders had this --initial-cluster-token, or it has the cluster ID that
 *      the flags give. The token outlives membership changes and restores. The default token does not count
 *      (server/drivers/backup/backup_owner.h).
 *   2. Its newest logged revision can be restored, from a base backup that no CORRUPT alarm disputes.
 *   3. It is the current history even if those that it has outlived still compete. */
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

bool backup_has_other_cluster(const struct backup_catalog *c, uint64_t cluster);

/* Sets the goal's cluster, unless it has one, and finds the route. ERR_EXISTS: a flag must choose. `report` says why on
 * any error. With an owner it also sets the writer, and ERR_NOT_FOUND means that the target holds no data. */
MUST_CHECK err_t backup_choose(const struct backup_catalog *c, const struct backup_owner *owner, struct backup_goal *g,
                               char *report, size_t report_size, struct backup_route *out);

#endif
