/* aside -- an output that grows under another name and gets its own when it is complete.
 *
 *   data directory D   D/orloputl.part/member becomes D/member: D may be a mount point, and keeps its owner
 *   the same in place of the member that is there   D/orlop.part/member and D/member change places, in one step
 *                      where the file system can; then what was D/member becomes D/<keep_as>
 *   WAL directory W    the files of W/orloputl.wal.part move to W (staged_wal.h)
 *   directory or file F   F.part becomes F
 *
 * Missing directories above are made. What an earlier run left there, because it was killed, is
 * removed; while another one is at work there, it is refused. So is a temporary name that holds a path of the command
 * line, or that is a directory where a file is expected, or the reverse. */
#ifndef ORLOP_SERVER_UTL_ASIDE_H
#define ORLOP_SERVER_UTL_ASIDE_H

#include "server/utl/utl.h"

#define ASIDE_PART_IN_DIR   "orloputl.part"
#define ASIDE_PART_OF_WAL   "orloputl.wal.part"
#define ASIDE_PART_IN_PLACE "orlop.part" /* of its own: it may hold the old member for a moment */

struct aside {  /* zeroed: none */
    char *part; /* where to write */
    char *from, *to;
    char *old;   /* what `to` was before gets this name; NULL: there was nothing */
    char *made;  /* an empty directory that goes again with the rest, as do those above it ... */
    size_t kept; /* ... that are longer than this; or NULL */
    int lock;
    bool committed;
    bool is_never_settled; /* see aside_forgo_settling() */
};

/* ERR_EXISTS: the directory has more than the temporary names. A missing one is empty. */
MUST_CHECK err_t aside_check_empty(struct utl *u, const char *path);
/* `path` must not exist, or be a directory with nothing but `wal_dir`, which may be "". With `keep_as` it holds a
 * member, which gets that name, and whoever was killed in between is helped by aside_settle(). */
MUST_CHECK err_t aside_data_dir(struct utl *u, const char *path, const char *wal_dir, const char *keep_as,
                                struct aside *out);
/* Completes the names, or takes them back. `in_old`: a file of the old member that the new one has
 * not. */
MUST_CHECK err_t aside_settle(struct utl *u, const char *path, const char *keep_as, const char *in_old);
/* After staged_wal_check(). It is committed by staged_wal_commit(). */
MUST_CHECK err_t aside_wal_dir(struct utl *u, const char *path, struct aside *out);
/* `path` must not exist, or be an empty directory. */
MUST_CHECK err_t aside_dir(struct utl *u, const char *path, struct aside *out);
/* `path` must not exist. The descriptor is a->lock. */
MUST_CHECK err_t aside_file(struct utl *u, const char *path, struct aside *out);
/* With `keep_as`, where no aside_settle() follows a crash: the commit then keeps the old member out of a->part. */
void aside_forgo_settling(struct aside *a, bool has_old);
/* The contents are synced: gives it its name, durably. */
MUST_CHECK err_t aside_commit(struct utl *u, struct aside *a);
/* Removes what was not committed. */
void aside_deinit(struct aside *a);

#endif
