/* staged_wal -- the WAL of a new member with a --wal-dir, which is built inside that directory.
 *
 * The directory itself is never renamed, so it may be a mount point or a symbolic link. At the commit the files move up
 * from <wal-dir>/orloputl.wal.part, the incarnation file first, and then the data directory is committed. After a kill
 * in between, the incarnation shows that those files belong to the unfinished data directory. */
#ifndef ORLOP_SERVER_UTL_STAGED_WAL_H
#define ORLOP_SERVER_UTL_STAGED_WAL_H

#include "server/utl/aside.h"

/* `wal_dir` must be missing or empty. Changes nothing; call it before a leftover in `data_dir` is removed. */
MUST_CHECK err_t staged_wal_check(struct utl *u, const char *data_dir, const char *wal_dir);
/* False for "" and for <data-dir>/member/wal. The data directory exists. */
bool staged_wal_is_separate(const char *data_dir, const char *wal_dir);
/* Commits both or neither. `wal` is from aside_wal_dir(). */
MUST_CHECK err_t staged_wal_commit(struct utl *u, struct aside *wal, struct aside *data);

#endif
