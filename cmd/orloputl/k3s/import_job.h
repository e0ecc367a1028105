/* import_job -- an import that starts a new cluster: what the readers of k3s's datastores share.
 *
 *   kine_sqlite.c     state.db, through sqlite_*.c and kine_indexes.c  \  kine_keys.c
 *   kine_endpoint.c   a running kine                                   /
 *   embedded_etcd.c   db/etcd, a snapshot, or a snapshot in zip.c
 *
 * Each fills the empty tables of `member`. The result is compacted at the source's revision plus
 * `bump_revision`, so a client of the old cluster lists again, even if the source was an old copy.
 * Only orloputl links this directory. */
#ifndef ORLOP_CMD_ORLOPUTL_K3S_IMPORT_JOB_H
#define ORLOP_CMD_ORLOPUTL_K3S_IMPORT_JOB_H

#include "cmd/orloputl/first_rule.h"
#include "server/builder/new_member.h"

struct import_job {
    struct utl *u;
    const char *source; /* a path or a URL */
    const struct bootstrap *cluster;
    int64_t bump_revision;      /* above 0 */
    uint64_t max_request_bytes; /* the server's default */
    struct new_member member;
    Orloputl__Import result;                         /* for a request, which gets facts in place of advice */
    struct variables source_members, rule_obstacles; /* for that */
    struct buf warnings;                             /* lines, printed if the import succeeds */
};

MUST_CHECK err_t import_kine_sqlite(struct import_job *job);
MUST_CHECK err_t import_kine_endpoint(struct import_job *job);
MUST_CHECK err_t import_etcd_directory(struct import_job *job);
MUST_CHECK err_t import_etcd_snapshot(struct import_job *job);
MUST_CHECK err_t import_zipped_snapshot(struct import_job *job);

#endif
