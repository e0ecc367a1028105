/* restore_access -- --users, and the newest state from which a restore takes users and leases
 * (server/builder/access_choice.h). */
#ifndef ORLOP_CMD_ORLOPUTL_RESTORE_ACCESS_H
#define ORLOP_CMD_ORLOPUTL_RESTORE_ACCESS_H

#include "cmd/orloputl/backup.h"

MUST_CHECK err_t restore_access_read_users(struct utl *u, struct access_choice *c);
/* Lets the job read the backup's newest state, if the flags name a point. */
void restore_access_from_backup(struct utl *u, struct backup_job *j);

/* The operations PREVIEW_ACCESS, which works in $TMPDIR, and COMPARE_ACCESS. */
MUST_CHECK err_t restore_access_preview(struct utl *u);
MUST_CHECK err_t restore_access_of_member(struct utl *u);

#endif
