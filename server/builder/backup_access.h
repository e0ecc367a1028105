/* backup_access -- finds the access (access.h) of the newest readable point of a backup's current history.
 *
 * The current history is that of server/backup/descent.h, if restores connect it with the chosen point. Otherwise it is
 * the chosen history, or the latest of its relatives if a restore has replaced it.
 *
 * Only damage, an unknown key or an unknown format make a point unreadable, because every member of a restore meets those
 * alike. Any other error fails the restore. */
#ifndef ORLOP_SERVER_BUILDER_BACKUP_ACCESS_H
#define ORLOP_SERVER_BUILDER_BACKUP_ACCESS_H

#include "server/builder/backup_member.h"

/* Sets j->choice's access and source for the job's route, unless that leads to the newest point itself. It restores that
 * point into the directory `scratch`, and removes it. *warning, in the task's arena, says what was unreadable; NULL:
 * nothing. */
MUST_CHECK err_t backup_access_find(struct task *task, const struct backup_catalog *c, struct backup_job *j,
                                    const char *scratch, const char **warning);

#endif
