/* backup_owner -- what a member's flags say about the backup that --auto-restore may take for its own. */
#ifndef ORLOP_SERVER_BACKUP_OWNER_H
#define ORLOP_SERVER_BACKUP_OWNER_H

#include "server/apply/applier.h"
#include "server/backup/choice.h"
#include "server/config/config.h"

/* The default token identifies nothing, so the initial members stand in for it. */
struct backup_owner backup_owner_of(const struct config *c);
/* A voter that --initial-cluster lists neither by name nor by peer URL; NULL: none. The agreement of the initial
 * members says nothing about such a voter, which may still have its data. */
const struct member_info *backup_owner_unlisted_voter(const struct config *c, const struct cluster_info *cluster);

#endif
