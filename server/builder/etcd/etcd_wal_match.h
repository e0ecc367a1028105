/* etcd_wal_match -- checks that a WAL and a database of etcd belong together.
 *
 * The database holds no cluster ID, and a cluster that is created again with the same flags gets the same IDs. So the
 * contents are compared: the database must list a member that the WAL knows, and its last put must be in the WAL, unless
 * the WAL may start after it. */
#ifndef ORLOP_SERVER_UTL_ETCD_WAL_MATCH_H
#define ORLOP_SERVER_UTL_ETCD_WAL_MATCH_H

#include "server/builder/task.h"
#include "server/etcd/etcd_db.h"

struct etcd_wal_match {
    struct disk *disk;
    const char *wal, *db;
    struct kv_backend *tables; /* loaded from `db` */
    const struct etcd_db_summary *summary;
    const struct raft_log_snapshot *snapshot; /* the newest valid one in the WAL; index 0: none */
    bool is_named;       /* by the user, not found beside the database: a probable mismatch is refused too */
    bool trusts_members; /* the bucket `members` of etcd 3.5 may be stale */
};

/* ERR_CONFIG: they are not of one cluster. */
MUST_CHECK err_t etcd_wal_match_check(struct task *task, const struct etcd_wal_match *m);

#endif
