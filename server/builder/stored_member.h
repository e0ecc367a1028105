/* stored_member -- the member of a stopped data directory, recovered as by a start, with all committed entries applied.
 *
 * Like a start it truncates a torn end of the WAL, and keeps the directory locked. It never takes part in a cluster. */
#ifndef ORLOP_SERVER_BUILDER_STORED_MEMBER_H
#define ORLOP_SERVER_BUILDER_STORED_MEMBER_H

#include "server/builder/task.h"
#include "server/dir/data_dir.h"
#include "server/node/boot.h"

struct stored_member { /* zeroed: none */
    struct data_dir *dir;
    struct kv_place *place;
    struct booted booted; /* booted.first is the state */
    bool is_copy;
    size_t memory_share; /* task_memory_share() */
};

/* owner_assume(), for a command that is about to write in `data_dir`. */
MUST_CHECK err_t task_assume_owner(struct task *task, const char *data_dir);
/* Fails unless `dir` holds a member that orlop can read. */
MUST_CHECK err_t stored_member_check(struct task *task, const struct data_dir *dir);
/* These wait for the lock as --timeout says. `wal_dir` may be "". */
MUST_CHECK err_t task_dir_open_as(struct task *task, struct data_dir_options o, struct data_dir **out);
MUST_CHECK err_t task_dir_open(struct task *task, const char *data_dir, const char *wal_dir, struct data_dir **out);
/* A copy (`o.original`) will be deleted: its close writes nothing, and no error advises a recovery of it. */
MUST_CHECK err_t stored_member_open(struct task *task, struct data_dir_options o, struct stored_member *out);
/* The member that is staged in `target`. */
MUST_CHECK err_t stored_member_open_staged(struct task *task, struct data_dir *target, struct stored_member *out);
/* Opens it again as a cluster of one, with its whole WAL applied (server/node/catch_up.h). `recovery` may be NULL. Close
 * it also after an error. */
MUST_CHECK err_t stored_member_recover(struct task *task, struct stored_member *s, const struct recovery *recovery);
void stored_member_close(struct stored_member *s);

/* For the database in `path` on that disk. Unless `read_only`, a missing one is created. */
struct rocksdb_backend_options task_tables_options(const struct task *task, struct disk *disk, const char *path,
                                                   bool read_only);
MUST_CHECK err_t task_tables_open(struct task *task, struct disk *disk, const char *path, bool read_only,
                                  struct kv_backend **out);

#endif
