/* whereabouts -- whether the directories that a member has pinned are still where it opened them.
 *
 * The member keeps working in its own files wherever they go (storage/disk/disk_posix.h). But its next start follows the
 * paths, so it must notice when they part:
 *
 *   its files were deleted, or moved out of the locked directory    it stops: a restart would lose its next writes
 *   a path leads to the files of another store                      it stops, so that a restart serves that store
 *   a path is missing, empty or unreadable                          it serves: a restart would found an empty store
 *
 * A `member` that is renamed within the locked directory has lost only its path.
 * Directories are compared by inode, because a copy has the same IDs. The disk's root is the data directory, and `wal` is as
 * in struct dir_state. Directories that are not pinned count as in place. Any thread. */
#ifndef ORLOP_SERVER_DIR_WHEREABOUTS_H
#define ORLOP_SERVER_DIR_WHEREABOUTS_H

#include "server/dir/state.h"
#include "storage/disk/disk.h"

/* The first row. It looks only inside the locked directories. ERR_NOT_FOUND: `report` says why the member stops. */
MUST_CHECK err_t whereabouts_check_files(struct disk *d, const struct dir_state *s, char *report, size_t report_size);
/* The other rows: ERR_EXISTS and ERR_NOT_FOUND, each with a report. It blocks if a hung file system has taken a path. */
MUST_CHECK err_t whereabouts_check_paths(struct disk *d, const char *wal, char *report, size_t report_size);
/* Whether the pinned directory `path`, which is relative, was renamed or deleted. */
bool whereabouts_has_left(struct disk *d, const char *path);

#endif
