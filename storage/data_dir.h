/* data_dir -- the directories of one member: created, locked, and known to be ours.
 *
 *   <data-dir>/member/LOCK                 held exclusively (flock) while the member lives
 *                     orlop.format         version and feature bits (format_file.h)
 *                     orlop.incarnation    random 64-bit id of this life of the member ...
 *                     orlop.reserve        blocks kept for a full disk (disk_space.h)
 *                     orlop.log-dir        where the raft log lies, if not here
 *                     orlop.starts         the last start or clean stop (wal_starts.h)
 *                     snap/ kv/ wal/       snapshot files, key space, raft log
 *                     kv-*                 only while a snapshot travels (kv_snapshot.h)
 *   <log dir>/orlop.incarnation            ... and the same again, beside the raft log
 *
 * The log directory is <data-dir>/member/wal unless the operator names another, once: who forgets
 * it the next time gets the same, but for a copy of the data directory. The two copies of the
 * incarnation id tie it to its data directory: a log under another member's data (or none) must not
 * start, because a member that forgot its votes could vote twice. At creation the copy in the log
 * directory is written first; without a log beside it, it stands for nothing and is replaced. */
#ifndef ORLOP_STORAGE_DATA_DIR_H
#define ORLOP_STORAGE_DATA_DIR_H

#include "base/logger.h"
#include "storage/disk/disk.h"

struct data_dir;

struct data_dir_options {
    const char *data_dir; /* created with mode 0700 if it is missing, with those above it */
    /* NULL or "": <data-dir>/member/wal, or where the log was the last time */
    const char *wal_dir;
    struct logger *logger; /* borrowed; warns about a data directory that others may enter */
    /* ERR_CORRUPT instead of ERR_CONFIG if the data directory and the WAL do not belong together. */
    bool half_is_corrupt;
};

#define INCARNATION_NAME "orlop.incarnation"
#define DATA_DIR_RESERVE "member/orlop.reserve" /* for the disk, below */
enum { DATA_DIR_REPORT_MAX = 1024, DATA_DIR_PATH_MAX = 4096 };

/* ERR_LOCKED, ERR_VERSION, ERR_CONFIG (not a directory of ours, or two that do not belong
 * together), ERR_CORRUPT, and what the system says no with (ERR_DENIED, ERR_NO_SPACE, ...):
 * `report` says what, where, and the way out. */
MUST_CHECK err_t data_dir_open(const struct data_dir_options *o, char report[DATA_DIR_REPORT_MAX],
                               struct data_dir **out);
/* Before both are renamed: who names only the data directory then is to find its log. */
MUST_CHECK err_t data_dir_will_be(struct data_dir *m, const char *data_dir, const char *wal_dir,
                                  char report[DATA_DIR_REPORT_MAX]);
/* Where the raft log lies when nobody names its directory, for one who only reads. */
MUST_CHECK err_t data_dir_find_log(const char *data_dir, char report[DATA_DIR_REPORT_MAX], char out[DATA_DIR_PATH_MAX]);
/* ERR_CONFIG: the WAL is another member's, or an outdated copy. Changes nothing. */
MUST_CHECK err_t data_dir_check_wal(const char *data_dir, const char *wal_dir, char report[DATA_DIR_REPORT_MAX]);
/* For a server, once it has recovered the WAL and again at a clean stop. Records where the WAL is, and marks earlier
 * copies of it as outdated (wal_starts.h). Tools do not call it, because they may be given a copy. */
MUST_CHECK err_t data_dir_record_use(struct data_dir *m, char report[DATA_DIR_REPORT_MAX]);
/* For a directory without a WAL: the next data_dir_open() gives it a new incarnation. */
MUST_CHECK err_t data_dir_drop_incarnation(struct data_dir *m, char report[DATA_DIR_REPORT_MAX]);
void data_dir_close(struct data_dir *m); /* gives up the lock; NULL is fine */

/* Borrowed from the data_dir. The disk's root is the data directory; the paths are good for
 * it. */
struct disk *data_dir_disk(struct data_dir *m);
const char *data_dir_wal(const struct data_dir *m);  /* "member/wal", or the absolute --wal-dir */
const char *data_dir_snap(const struct data_dir *m); /* "member/snap" */
const char *data_dir_kv(const struct data_dir *m);   /* <data-dir>/member/kv, for RocksDB */
uint64_t data_dir_incarnation(const struct data_dir *m);

#endif
