/* etcd_member -- a stopped etcd's data directory becomes one of orlop, for the same member of the
 * same cluster: the tables from its backend file, and its raft log from the newest snapshot on,
 * with the entries that nobody has committed yet. What was committed after the file was written is
 * applied by the code that applies everything else, already here, so that a log that cannot be is
 * refused before the new directory has its name.
 *
 * Data of etcd 3.5 takes its membership from the .snap file and the WAL, as that version does
 * (server/etcd/v2_store.h). So does a directory that etcdctl 3.4 has restored from a newer snapshot file.
 * Requests of the v2 API become empty entries in the new log.
 *
 * The old directory is only read. But the member must not run from both. */
#ifndef ORLOP_SERVER_UTL_ETCD_MEMBER_H
#define ORLOP_SERVER_UTL_ETCD_MEMBER_H

#include "server/builder/task.h"
#include "server/dir/data_dir.h"

struct etcd_member_options {
    const char *from, *from_wal_dir; /* "": inside, as with the next */
    const char *data_dir, *wal_dir;
    struct data_dir *in_place; /* `from` and `data_dir` are this directory, which a server has locked; or NULL */
    bool drop_v2_data;         /* otherwise a source with data of the v2 API is refused */
    /* Applies the whole WAL. etcd acknowledges a write before its WAL records the commit, and in a new
     * cluster no leader will commit it again. The result must not rejoin the old cluster. */
    bool commit_all;
};

struct etcd_member_result {
    uint64_t member_id, cluster_id;
    int64_t revision;
    bool dropped_v2_data;
    bool has_short_wal;
    const char *kept_as; /* in place: the new name of etcd's `member`, in the task's arena */
};

/* No error: etcd itself shortens a segment when it repairs a torn write. */
#define ETCD_SHORT_WAL_WARNING                                                                                         \
    "Warning: etcd's last WAL segment is shorter than usual. If the source is a copy, it may be incomplete and lack "  \
    "the "                                                                                                             \
    "newest writes: compare its file sizes with the original.\n"

MUST_CHECK err_t etcd_member_import(struct task *task, const struct etcd_member_options *o,
                                    struct etcd_member_result *out);

#endif
