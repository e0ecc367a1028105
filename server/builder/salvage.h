/* salvage -- opens a stopped member even if its WAL is corrupt or lost.
 *
 * Such a member is built again in the staging directory (server/dir/replace.h), from hard links to its database and a new
 * WAL with the entries that follow it (storage/wal/raft_log_salvage.h). It keeps its ID and its incarnation, which the
 * database records. The old files stay where they are until salvage_commit(), and are kept afterwards.
 *
 * The new member may lack votes and acknowledged writes. So it must become a cluster of one with a bumped revision, by
 * stored_member_recover(), before it is committed. */
#ifndef ORLOP_SERVER_BUILDER_SALVAGE_H
#define ORLOP_SERVER_BUILDER_SALVAGE_H

#include "server/builder/stored_member.h"

struct salvage {
    struct stored_member member;
    struct data_dir *damaged;  /* NULL: the WAL is intact, `member` is the original, and the rest is zero */
    int64_t database_revision; /* before the entries that were taken */
    uint64_t taken_count;
    uint64_t lost_count; /* of later entries, as far as the WAL shows them */
    bool is_staged;      /* the staging directory is ours to remove */
    bool lacks_ids;      /* the cluster ID is derived from the members, as in a new cluster */
    bool lacks_members;  /* it has met members that the salvaged data does not list */
};

/* As stored_member_open(). ERR_CORRUPT: the database is unusable too. */
MUST_CHECK err_t salvage_open(struct task *task, const char *data_dir, const char *wal_dir, struct salvage *out);
/* Closes `member`, and puts it in place of the damaged one, which gets the name `kept`. */
MUST_CHECK err_t salvage_commit(struct task *task, struct salvage *s, char kept[DIR_PATH_MAX]);
void salvage_close(struct salvage *s); /* removes what was not committed */

#endif
