/* backup_deleted -- the backup that a versioned bucket still has after its names were deleted. All calls block.
 *
 * Versions that cannot be listed count as none. A target that reads versions already has no further ones. */
#ifndef ORLOP_SERVER_BACKUP_DELETED_H
#define ORLOP_SERVER_BACKUP_DELETED_H

#include "server/backup/route.h"

/* The catalog of all versions. False: they have no base backup, or the target's report says why they are unknown. */
bool backup_deleted_read(struct backup_target *t, const struct backup_catalog *visible, struct backup_catalog *out);
/* Looks for a deleted history with data that the chosen one does not descend from. `report` describes it, or is "".
 * ERR_EXISTS: it ended after `since_unix_ms`, and the chosen one is empty. */
MUST_CHECK err_t backup_deleted_check(struct backup_target *t, const struct backup_catalog *visible,
                                      const struct backup_route *chosen, uint64_t since_unix_ms, char *report,
                                      size_t report_size);
/* Whether deleted objects continue the chosen history. `report` then says how to restore them. */
bool backup_deleted_end(struct backup_target *t, const struct backup_route *chosen, char *report, size_t report_size);

#endif
