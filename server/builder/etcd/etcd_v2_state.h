/* etcd_v2_state -- rebuilds the v2 store (server/etcd/v2_store.h) of a stopped etcd 3.5 from its files. */
#ifndef ORLOP_SERVER_UTL_ETCD_V2_STATE_H
#define ORLOP_SERVER_UTL_ETCD_V2_STATE_H

#include "server/builder/task.h"
#include "server/etcd/v2_store.h"

struct etcd_v2_source {
    struct disk *disk;
    const char *dir, *wal, *db;
    const struct raft_log_snapshot *snapshot; /* the newest valid one; index 0: none */
    uint64_t applied_index;                   /* of the database */
};

/* The membership is that at applied_index; clients' writes count up to the end of the WAL. `out` is
 * empty before the call, and must be deinitialised after an error too. */
MUST_CHECK err_t etcd_v2_state_read(struct task *task, const struct etcd_v2_source *from, struct v2_store *out);

#endif
