/* data_dir -- the locked data directory of one member, with its WAL directory.
 *
 *   layout.h    every file and its role        state.h    what is there, and what each intent does with it
 *   replace.h   how `member` is replaced       legacy.h   what earlier releases can leave in mid-operation
 *   whereabouts.h   what a member does when its directories are moved
 *
 * Locks. The data directory itself is locked (flock) from open to close, also while `member` is replaced. So are
 * member/LOCK, which earlier releases check, and the incarnation file of a separate WAL, which a copy of the data
 * directory may also name.
 *
 * The disk has `member` and the WAL directory pinned (storage/disk/disk_posix.h), so nothing that takes their paths, or that
 * of the data directory, is touched. All access to files must go through that disk.
 *
 * The incarnation is a random ID of one life of the member. `member` and the WAL directory each have a copy, which ties
 * them together: a member that ran with another WAL would have forgotten its votes. The WAL's copy is written first, and
 * means nothing without a segment beside it. */
#ifndef ORLOP_SERVER_DIR_DATA_DIR_H
#define ORLOP_SERVER_DIR_DATA_DIR_H

#include "base/logger.h"
#include "server/dir/state.h"

struct data_dir;

enum { DIR_KEPT_MAX = 10000 }; /* members that restores have replaced */

/* The directory of which a scratch copy is opened. Messages name it in place of the copy. It is never opened. */
struct dir_original {
    const char *data_dir; /* NULL: this is no copy */
    const char *wal_dir;  /* if the copy has one */
    bool is_member;       /* as below */
};

struct data_dir_options {
    const char *data_dir;
    const char *wal_dir;   /* NULL or "": inside `member`, or where the WAL was at the last start */
    bool create;           /* a missing directory, with mode 0700; it is removed at the close if it is still empty */
    bool read_only;        /* the locks are shared, and an interrupted replacement is not completed */
    bool is_member;        /* with that: the path is a kept member, and `member` below it stands for the path itself */
    bool is_for_tool;      /* a lack of permission is then no reason to change the owner */
    struct logger *logger; /* borrowed; may be NULL */
    struct dir_original original;
    /* Borrowed. In place of the two paths: the member that is staged in this directory. */
    struct data_dir *staged_in;
};

/* On error, every function says in `report` what failed and what to do. */

/* Locks the directory, completes an interrupted replacement, and classifies it. ERR_LOCKED: it is in use. */
MUST_CHECK err_t data_dir_open(const struct data_dir_options *o, char report[DIR_REPORT_MAX], struct data_dir **out);
void data_dir_close(struct data_dir *m); /* accepts NULL */
/* Updates data_dir_state(), after a server has run. The functions below do it themselves. It fails if another store
 * has taken a path. */
MUST_CHECK err_t data_dir_classify(struct data_dir *m, char report[DIR_REPORT_MAX]);
/* After DIR_USE or DIR_CREATE: creates what `member` lacks. A member without a WAL keeps its incarnation unless
 * `incarnation` is another one; 0: any. */
MUST_CHECK err_t data_dir_init_member(struct data_dir *m, uint64_t incarnation, char report[DIR_REPORT_MAX]);
/* For a server, once it has recovered the WAL and again at a clean stop. Records where the WAL is, and marks earlier
 * copies of it as outdated (wal_starts.h). Tools do not call it, because they may be given a copy. */
MUST_CHECK err_t data_dir_record_use(struct data_dir *m, char report[DIR_REPORT_MAX]);
/* While a server has the database open, it must stay in `member` too. No other thread may use the disk during these calls. */
void data_dir_pin_database(struct data_dir *m);
void data_dir_unpin_database(struct data_dir *m);
/* See whereabouts_check_files() and whereabouts_check_paths(). */
MUST_CHECK err_t data_dir_check_present(const struct data_dir *m, char *report, size_t report_size);
MUST_CHECK err_t data_dir_check_paths(const struct data_dir *m, char report[DIR_REPORT_MAX]);
/* Whether the file systems of the member and of its WAL are writable; from any thread. With `syncs`, a temporary file is
 * written and synced on each. A lack of space or of descriptors is no error here. */
MUST_CHECK err_t data_dir_probe(const struct data_dir *m, bool syncs);

/* A name PREFIX1, PREFIX2, ... for the current member, above all that exist, so that the highest is the newest. Fails
 * if there are `count_max` already, or if the member cannot be replaced. */
MUST_CHECK err_t data_dir_name_kept(struct data_dir *m, const char *prefix, unsigned count_max,
                                    char report[DIR_REPORT_MAX], char name[DIR_PATH_MAX]);
/* Begins a new member in the staging directory, which is itself a data directory: `*staged`, to be closed before the
 * next call. `staged` NULL: the new member is empty. `incarnation` is as above. */
MUST_CHECK err_t data_dir_stage(struct data_dir *m, uint64_t incarnation, char report[DIR_REPORT_MAX],
                                struct data_dir **staged);
/* The staged member becomes `member`. `keep_as` "": the old one is deleted, which fails if it holds data. If it
 * holds files that are not its own, it is kept as by a restore. */
MUST_CHECK err_t data_dir_replace(struct data_dir *m, const char *keep_as, char report[DIR_REPORT_MAX]);
/* Deletes a staged member that was not used. A failure leaves it to the next data_dir_stage(). */
void data_dir_unstage(struct data_dir *m);

/* All borrowed. The disk's root is the data directory. */
const struct dir_state *data_dir_state(const struct data_dir *m);
struct disk *data_dir_disk(struct data_dir *m);
const char *data_dir_path(const struct data_dir *m); /* absolute */
const char *data_dir_name(const struct data_dir *m); /* for messages: that path, or that of the original */
const char *data_dir_wal(const struct data_dir *m);  /* DIR_WAL_PATH, or an absolute path */
uint64_t data_dir_incarnation(const struct data_dir *m);

#endif
