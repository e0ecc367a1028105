/* replace -- the crash protocol that replaces `member`: for every import, restore, salvage, retirement and rejoin.
 *
 * The new member is built in orloputl.part/member, and its WAL, if that has its own directory, in
 * <wal-dir>/orloputl.wal.part. The data directory and the WAL directory are never renamed, so they may be mount points.
 * Each step is durable before the next:
 *
 *   1. Write the record orlop.retiring: the name for the old member, and the WAL directory.
 *   2. Rename `member`, if there is one. This is the commit point.
 *   3. Move the old files of the WAL directory into a subdirectory, or delete them.
 *   4. Rename the record to orlop.installing, because new WAL files can have the same names as the old ones.
 *   5. Move the new WAL files up.
 *   6. Rename the new member to `member`.
 *   7. Delete the staging directories, and then the record.
 *
 * Recovery has one rule: a record without `member` continues at step 3 or 5. If `member` exists, the replacement has
 * either not begun or is complete. So a member is never replaced on the word of an old record, even if an earlier
 * release, which ignores the record, has run in between.
 *
 * The disk's root is the data directory, which the caller has locked. `wal` is "" if the WAL lies inside `member`. */
#ifndef ORLOP_SERVER_DIR_REPLACE_H
#define ORLOP_SERVER_DIR_REPLACE_H

#include "storage/disk/disk.h"

/* Creates empty staging directories, in place of any that were left. */
MUST_CHECK err_t replace_stage(struct disk *d, const char *wal);
/* Deletes them, unless the replacement is past its commit point. */
MUST_CHECK err_t replace_unstage(struct disk *d, const char *wal);
/* What is staged must be durable; if nothing is, the new member is an empty directory. `keep_as` is "member.SUFFIX", and
 * the old WAL goes to <wal>/SUFFIX; with "" both are deleted. */
MUST_CHECK err_t replace_commit(struct disk *d, const char *wal, const char *keep_as);
/* Recovery. *completed: it has put a new member in place. */
MUST_CHECK err_t replace_recover(struct disk *d, bool *completed);
/* Writes the record at `path`, durably. */
MUST_CHECK err_t replace_record(struct disk *d, const char *path, const char *wal, const char *keep_as);

#endif
