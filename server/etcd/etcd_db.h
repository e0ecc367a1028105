/* etcd_db -- the replicated state as etcd's backend file, and back (server/etcd/bbolt.h is the
 * format).
 *
 *   bucket             here
 *   key                history, byte for byte
 *   lease              KV_META_LEASE
 *   alarm              KV_META_ALARM
 *   members            KV_META_MEMBER, as JSON
 *   members_removed    KV_META_REMOVED
 *   cluster            KV_META_CLUSTER: clusterVersion, downgrade
 *   auth, authUsers,   KV_META_AUTH: "<bucket>/<key>" -> value, as they stand there
 *   authRoles
 *   meta               consistent_index and term: the applied ones; confState; storageVersion; the compact revisions
 *
 * So nothing is lost on the way there or back, and HashKV of both is the same. What only our
 * members know (incarnations) is left out: whoever reads the file is another member.
 *
 * Writing reads one frozen state, twice: it is the caller's choice whether that is a view of the
 * store in use (which holds up the removal of what is compacted) or a store opened on a checkpoint.
 * Reading fills empty tables. Both go in steps that block for as long as the caller likes: a worker
 * thread or a tool drives them, with progress and a way to stop.
 *
 * A file is foreign bytes: it is checked whole while it is read, down to each record, and tables
 * made of a file that turned out to be damaged are of no use: remove them. The SHA-256 behind a
 * snapshot file is the caller's to check (etcd_db_hash.h). */
#ifndef ORLOP_SERVER_ETCD_ETCD_DB_H
#define ORLOP_SERVER_ETCD_ETCD_DB_H

#include "server/apply/bootstrap.h"
#include "storage/kv/kv_store.h"
#include "storage/wal/raft_log.h"

/* --- writing ------------------------------------------------------------------------------------------- */

struct etcd_db_writer;

/* Holds a reference to the view. Pages are appended to `out` (borrowed) as they are complete; the
 * caller takes them away between the calls below. */
struct etcd_db_writer *etcd_db_writer_new(struct kv_view *view, struct buf *out);
/* Before the first step: the file names this cluster version ("3.5.0"; borrowed) instead of the state's, and no
 * downgrade in progress. */
void etcd_db_writer_set_version(struct etcd_db_writer *w, const char *version);
/* Likewise: it is compacted at this later revision, from which its reader goes on. 0: as the state. */
void etcd_db_writer_raise(struct etcd_db_writer *w, int64_t revision);
void etcd_db_writer_disable_auth(struct etcd_db_writer *w); /* likewise; users and roles stay */
void etcd_db_writer_omit_keys(struct etcd_db_writer *w);    /* likewise; the history is not read */
void etcd_db_writer_free(struct etcd_db_writer *w);         /* NULL is fine */
/* Goes over about `bytes_max` bytes of the state, first once to find out the size, when nothing
 * comes out, and then again. *more false: that was the end. (A snapshot file has the SHA-256 of all
 * this behind it: that is the caller's, with base/digest.h.) */
MUST_CHECK err_t etcd_db_write(struct etcd_db_writer *w, size_t bytes_max, bool *more);
/* of the whole file; 0: not known yet */
uint64_t etcd_db_writer_bytes(const struct etcd_db_writer *w);

/* --- reading ------------------------------------------------------------------------------------------- */

struct etcd_db_loader;

struct etcd_membership {
    Etcdserverpb__Member *members;
    size_t member_count;
    uint64_t *removed;
    size_t removed_count;
};

struct etcd_db_load_options {
    struct disk *disk; /* all borrowed */
    const char *path;
    struct kv_backend *tables; /* empty ones */
    struct disk *scratch_disk; /* for what does not fit into memory, */
    const char *scratch;       /* at this path, where nothing stays */
    bool references;           /* the tables may be in storage format 2: kv_load_allow_references() */
    /* NULL: the tables stand where the file does. Otherwise the state is for a new cluster of these
     * members: the old ones and the position in their raft log stay behind, and the tables stand at
     * bootstrap_restored(). */
    const struct bootstrap *new_cluster;
    /* Not NULL: replaces the buckets `members` and `members_removed`, which may be stale (v2_store.h). */
    const struct etcd_membership *membership;
    uint64_t applied_term; /* not 0: replaces the file's, which etcd 3.4 does not update */
    /* > 0: revisions go on this much further, and everything before is compacted (etcdutl's --bump-revision with
     * --mark-compacted): watchers and caches of the old cluster notice that they must begin anew. */
    int64_t bump_revision;
    uint64_t raise_unix_ms;  /* with a bump: the revision then rises to this time (revision_raise.h); 0: it does not */
    bool is_default_bump;    /* that time may then replace the bump */
    bool leader_rises;       /* as in struct kv_origin */
    bool drop_leases;        /* with a bump: the result is as if every lease had been revoked first */
    uint64_t source_cluster; /* with new_cluster: the cluster that the file is of, for kv_origin.h; 0: not known */
};

struct etcd_db_summary {           /* of the file as it stands */
    int64_t revision, compact_rev; /* compact_rev -1: never compacted */
    struct raft_log_snapshot at;   /* index, term and configuration; term 0: written by 3.4 */
    char storage_version[16];      /* "" before 3.6 */
    uint64_t records;              /* of the bucket `key` */
    uint64_t bytes;                /* without what lies behind it */
    bool has_corrupt_alarm;
    int64_t bump;          /* what was added to the revision */
    uint64_t dropped_keys; /* by `drop_leases` */
};

/* ERR_NOT_FOUND: no such file. ERR_CORRUPT: damaged. ERR_VERSION: from a newer etcd than this
 * program knows. `report` says what, for people. */
MUST_CHECK err_t etcd_db_loader_new(const struct etcd_db_load_options *o, char *report, size_t report_size,
                                    struct etcd_db_loader **out);
void etcd_db_loader_free(struct etcd_db_loader *l); /* the tables stay the caller's; NULL is fine */
/* Goes on for about `bytes_max` bytes of the file. *more false: all of it is in the tables,
 * durable, and kv_store_open() takes them. ERR_CORRUPT, ERR_NO_SPACE and others:
 * etcd_db_loader_report(); that was the end of it. */
MUST_CHECK err_t etcd_db_load(struct etcd_db_loader *l, size_t bytes_max, bool *more);
/* in bytes of work */
void etcd_db_loader_progress(const struct etcd_db_loader *l, uint64_t *done, uint64_t *total);
unsigned etcd_db_loader_format(const struct etcd_db_loader *l); /* of the tables, once there is no more */
const char *etcd_db_loader_report(const struct etcd_db_loader *l);
const struct etcd_db_summary *
/* once there is no more; `at` without conf: at once */
etcd_db_loader_summary(const struct etcd_db_loader *l);

#endif
