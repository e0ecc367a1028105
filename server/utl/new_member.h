/* new_member -- a data directory that is being made, aside (aside.h).
 *
 *   new_member_begin     directories, empty tables
 *   new_member_load      the tables are filled from a file of etcd's
 *   (the raft log is written to disk and wal)
 *   new_member_commit    it gets its name */
#ifndef ORLOP_SERVER_UTL_NEW_MEMBER_H
#define ORLOP_SERVER_UTL_NEW_MEMBER_H

#include "server/etcd/etcd_db.h"
#include "server/utl/aside.h"
#include "storage/data_dir.h"

struct new_member { /* zeroed: none */
    struct aside data, log;
    struct data_dir *dir;
    struct disk *disk; /* borrowed from dir, as is the next one */
    const char *wal;
    struct kv_backend *tables;
};

/* For a file with has_corrupt_alarm that founds a new cluster, which starts without the alarm. */
#define NEW_MEMBER_CORRUPT_WARNING                                                                                     \
    "Warning: the source has a CORRUPT alarm: the data of its cluster's members differed, and this copy may be the "   \
    "wrong "                                                                                                           \
    "one. The new cluster starts without the alarm.\n"

/* `wal_dir` "": inside. `keep_as`: see aside_data_dir(). */
MUST_CHECK err_t new_member_begin(struct utl *u, const char *data_dir, const char *wal_dir, const char *keep_as,
                                  struct new_member *out);
/* With progress. o->disk and o->path name the file; its tables and scratch are set here. */
MUST_CHECK err_t new_member_load(struct utl *u, struct new_member *m, struct etcd_db_load_options o,
                                 struct etcd_db_summary *out);
/* The same for a snapshot file, which must end with its SHA-256. */
MUST_CHECK err_t new_member_load_snapshot(struct utl *u, struct new_member *m, struct etcd_db_load_options o,
                                          struct etcd_db_summary *out);
/* Lets go of everything that is open inside. */
void new_member_close(struct new_member *m);
/* Closes the member, recovers it as the server will, and reports its state. */
MUST_CHECK err_t new_member_verify(struct utl *u, struct new_member *m, struct kv_store_status *out);
MUST_CHECK err_t new_member_commit(struct utl *u, struct new_member *m);
void new_member_deinit(struct new_member *m); /* removes what was not committed */

#endif
