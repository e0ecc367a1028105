/* staged_restore -- a backup that is restored beside an empty member, and can then become its data in two steps.
 *
 *   <data-dir>/auto-restore/             the restored member, of which only the database is used
 *   <data-dir>/auto-restore/installing   exists while member/kv may hold that database and the WAL may be missing
 *
 * The WAL is written last. After a crash the member therefore has all of the data, or is empty again once
 * staged_restore_recover() has run. All calls block. */
#ifndef ORLOP_SERVER_UTL_STAGED_RESTORE_H
#define ORLOP_SERVER_UTL_STAGED_RESTORE_H

#include "server/utl/backup_member.h"

/* Replaces what was staged before. On error nothing is staged. */
MUST_CHECK err_t staged_restore_make(struct utl *u, struct backup_job *j, const struct config *config);
/* `dir` is the member's, and has no WAL. `j` is the job that was staged. */
MUST_CHECK err_t staged_restore_install(struct utl *u, const struct backup_job *j, const struct config *config,
                                        struct data_dir *dir);
/* Removes what is staged, and undoes an installation that did not reach the WAL. `dir` is the member's. */
MUST_CHECK err_t staged_restore_discard(struct utl *u, struct data_dir *dir);
/* The same before the directory is opened. It leaves a directory alone that it cannot open. */
MUST_CHECK err_t staged_restore_recover(struct utl *u, const struct config *config);

#endif
