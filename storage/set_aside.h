/* set_aside -- moves a member's data out of the way, so that the data directory is empty again. Nothing is deleted.
 *
 *   <data-dir>/member          becomes  <data-dir>/member.aside-N
 *   the files of a --wal-dir   go to    <wal-dir>/aside-N/
 *
 * Both directories themselves stay, so they may be mount points. The marker member/orlop.aside-N is written first, so
 * the next start completes the move after a crash. Every function takes "" for the default WAL directory, and
 * sets `report` on error. */
#ifndef ORLOP_STORAGE_SET_ASIDE_H
#define ORLOP_STORAGE_SET_ASIDE_H

#include "storage/data_dir.h"

enum { SET_ASIDE_MAX = 3 }; /* copies in one data directory; bounds the disk space */

/* Whether set_aside() is possible. Changes nothing. */
MUST_CHECK err_t set_aside_check(const char *data_dir, const char *wal_dir, char *report, size_t size);
/* The data directory must not be open. `kept` gets the new path of `member`. */
MUST_CHECK err_t set_aside(const char *data_dir, const char *wal_dir, char *report, size_t size,
                           char kept[DATA_DIR_PATH_MAX]);
/* Completes an interrupted set_aside(), if there is one. */
MUST_CHECK err_t set_aside_resume(const char *data_dir, const char *wal_dir, char *report, size_t size);

#endif
