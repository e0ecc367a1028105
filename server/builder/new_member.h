/* new_member -- a member that is built in the staging directory of a data directory (server/dir/replace.h).
 *
 *   new_member_begin()           the directories
 *   new_member_open_database()   an empty database; or backup_job_fill_member() brings the files of one
 *   new_member_load()            fills the database from a file in etcd's format
 *   new_member_write_wal()       or the caller writes a WAL to `disk` and `wal`
 *   new_member_commit()          it becomes `member` */
#ifndef ORLOP_SERVER_BUILDER_NEW_MEMBER_H
#define ORLOP_SERVER_BUILDER_NEW_MEMBER_H

#include "server/apply/bootstrap.h"
#include "server/builder/task.h"
#include "server/dir/data_dir.h"
#include "server/etcd/etcd_db.h"

struct new_member { /* zeroed: none */
    struct data_dir *target;
    bool owns_target;
    char keep_as[DIR_PATH_MAX];                 /* the new name of the old member; "": there is none to keep */
    char path[DIR_PATH_MAX], wal[DIR_PATH_MAX]; /* of the staging directory, which also takes scratch files */
    struct data_dir *dir;                       /* the same; NULL once it is closed */
    struct disk *disk;                          /* borrowed from `dir` */
    struct kv_backend *tables;                  /* NULL until the database is opened */
};

struct restore_flags { /* as in struct etcd_db_load_options */
    uint64_t raise_unix_ms;
    bool leader_rises, drop_leases;
};

/* For a file with has_corrupt_alarm that founds a new cluster, which starts without the alarm. */
#define NEW_MEMBER_CORRUPT_WARNING                                                                                     \
    "Warning: the source has a CORRUPT alarm: the data of its cluster's members differed, and this copy may be the "   \
    "wrong "                                                                                                           \
    "one. The new cluster starts without the alarm.\n"

/* Locks `data_dir` for DIR_RESTORE or DIR_REPLACE. `wal_dir` may be "". */
MUST_CHECK err_t new_member_open_target(struct task *task, const char *data_dir, const char *wal_dir,
                                        enum dir_intent intent, struct data_dir **out);
/* The same, and begins the member. */
MUST_CHECK err_t new_member_begin(struct task *task, const char *data_dir, const char *wal_dir, enum dir_intent intent,
                                  struct new_member *out);
/* In a server's own directory, which is borrowed. `incarnation` 0: a new one. */
MUST_CHECK err_t new_member_begin_in(struct task *task, struct data_dir *target, const char *keep_as,
                                     uint64_t incarnation, struct new_member *out);
MUST_CHECK err_t new_member_open_database(struct task *task, struct new_member *m);
/* Shows progress. o.disk and o.path name the file; o.tables and the scratch file are set here. */
MUST_CHECK err_t new_member_load(struct task *task, struct new_member *m, struct etcd_db_load_options o,
                                 struct etcd_db_summary *out);
/* The same for a snapshot file, which must end with its SHA-256. */
MUST_CHECK err_t new_member_load_snapshot(struct task *task, struct new_member *m, struct etcd_db_load_options o,
                                          struct etcd_db_summary *out);
/* The WAL of a new cluster, which begins with the loaded database. */
MUST_CHECK err_t new_member_write_wal(struct task *task, const struct new_member *m, const struct bootstrap *b);
/* Closes the member, recovers it as the server will, and reports its state. */
MUST_CHECK err_t new_member_verify(struct task *task, struct new_member *m, struct kv_store_status *out);
MUST_CHECK err_t new_member_commit(struct task *task, struct new_member *m);
void new_member_deinit(struct new_member *m); /* removes what was not committed */

#endif
