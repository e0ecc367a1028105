/* backup_access -- finds the access (access.h) that a point of a backup gets from the later states in that backup.
 *
 * The users are those of the current history. That is the one of server/backup/descent.h, if restores connect it with the
 * chosen point. Otherwise it is the chosen history, or the latest of its relatives if a restore has replaced it.
 *
 * The leases are those of the newest history that descends from the point (server/backup/descendant.h). Any other may lack
 * a lease because it has never had it.
 *
 * Each history counts as far as it can be read (keyless_replay.h). */
#ifndef ORLOP_SERVER_BUILDER_BACKUP_ACCESS_H
#define ORLOP_SERVER_BUILDER_BACKUP_ACCESS_H

#include "server/builder/backup_member.h"

/* Sets the access, the source and the warning of j->choice, for the point that the job has just restored. It works in a
 * directory below r->place. */
err_t backup_access_find(struct task *task, struct backup_job *j, const struct backup_restore *r);

#endif
