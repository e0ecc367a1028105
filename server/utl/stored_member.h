/* stored_member -- the member of a stopped data directory, recovered as a start would, with
 * everything committed applied.
 *
 * Like a start it settles the end of the log and keeps the directory locked; it never takes part in
 * a cluster. */
#ifndef ORLOP_SERVER_UTL_STORED_MEMBER_H
#define ORLOP_SERVER_UTL_STORED_MEMBER_H

#include "server/node/boot.h"
#include "server/utl/utl.h"
#include "storage/data_dir.h"

struct stored_member { /* zeroed: none */
    struct data_dir *dir;
    struct kv_place *place;
    struct booted booted; /* booted.first is the state */
};

/* Is there a member of ours? */
MUST_CHECK err_t stored_member_check(struct utl *u, const char *data_dir);
/* Refuses a directory of orlop in which etcd has applied entries since. etcd can start there as long as the WAL goes
 * back to the first entry. */
MUST_CHECK err_t stored_member_check_current(struct utl *u, const char *data_dir);
/* owner_assume(), for a command that is about to write in `data_dir`. */
MUST_CHECK err_t utl_assume_owner(struct utl *u, const char *data_dir);
/* Waits for the lock as --timeout says. `wal_dir` "" : inside. */
MUST_CHECK err_t stored_member_open(struct utl *u, const char *data_dir, const char *wal_dir,
                                    struct stored_member *out);
/* Opens it again as a cluster of one (server/node/catch_up.h). Close it also after an error. */
MUST_CHECK err_t stored_member_recover(struct utl *u, struct stored_member *s, const struct recovery *recovery);
void stored_member_close(struct stored_member *s);

/* The tables in the directory `path`, which are made when there are none, unless it is
 * read_only. */
MUST_CHECK err_t utl_tables_open(struct utl *u, const char *path, bool read_only, struct kv_backend **out);

#endif
