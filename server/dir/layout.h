/* layout -- every name that orlop may leave in a data directory or a WAL directory. layout.c has the table.
 *
 * It includes nothing, so that any layer can take the names from here. */
#ifndef ORLOP_SERVER_DIR_LAYOUT_H
#define ORLOP_SERVER_DIR_LAYOUT_H

/* Paths are relative to the data directory; names are entries of more than one directory. */
#define DIR_KV_PATH           "member/kv"
#define DIR_KV_CURRENT_PATH   DIR_KV_PATH "/CURRENT" /* exists once there is a database */
#define DIR_WAL_PATH          "member/" DIR_WAL_NAME
#define DIR_SNAP_PATH         "member/" DIR_SNAP_NAME
#define DIR_LOCK_PATH         "member/LOCK"
#define DIR_PEERS_PATH        "member/peers"
#define DIR_PEERS_STORED_PATH "member/peers.stored"  /* peer_records.h */
#define DIR_REFUSED_PATH      "member/peers.refused" /* empty: this directory was refused as a copy */
#define DIR_REMOVED_PATH      "member/orlop.removed"
#define DIR_RESERVE_PATH      "member/orlop.reserve"
#define DIR_TEST_RESTORE_PATH "member/backup-trial"
#define DIR_WAL_NOTE_PATH     "member/" DIR_WAL_NOTE_NAME
#define DIR_INCARNATION_PATH  "member/" DIR_INCARNATION_NAME
#define DIR_SCRUB_PATH        "member/orlop.scrub"
#define DIR_BACKUP_PATH       "member/orlop.backup"
#define DIR_BACKUP_PLACE_PATH "member/orlop.backup-place"
#define DIR_ACTIVITY_PATH     "member/orlop.starts-activity" /* older releases accept names with this prefix */
#define DIR_ORIGIN_PATH       "member/orlop.starts-origin"   /* likewise; see admin/kept/kept.h */
#define DIR_JOINED_PATH       "member/orlop.joined"
#define DIR_FORCED_PATH       "member/orlop.forced"
#define DIR_ROWS_PATH         "member/rows" /* this and the next: for sorting, while a new member is built */
#define DIR_RECORDS_PATH      "member/records"
#define DIR_ETCD_DB_PATH      "member/snap/db"
#define DIR_ETCD_BAR_PATH     "member/.touch"
#define DIR_STAGING_PATH      "orloputl.part"
#define DIR_RETIRING_PATH     "orlop.retiring"
#define DIR_INSTALLING_PATH   "orlop.installing"
#define DIR_WAL_STAGING_NAME  "orloputl.wal.part"
#define DIR_INCARNATION_NAME  "orlop.incarnation"
#define DIR_SNAP_NAME         "snap"
#define DIR_WAL_NAME          "wal"
#define DIR_WAL_NOTE_NAME     "orlop.log-dir"
#define DIR_FORMAT_NAME       "orlop.format"

/* The names of kept members. All but the first are followed by a number. */
#define DIR_KEPT_BY_IMPORT       "member.etcd"
#define DIR_KEPT_BY_LATER_IMPORT "member.etcd-"
#define DIR_KEPT_BY_RESTORE      "member.before-restore-"
#define DIR_KEPT_BY_SALVAGE      "member.damaged-"
#define DIR_KEPT_BY_AUTO_JOIN    "member.aside-"
#define DIR_KEPT_AS_DIVERGED     DIR_KEPT_BY_AUTO_JOIN "diverged-" /* older releases know it by that prefix */

/* The staging directories of 0.3.0 and earlier (legacy.h). */
#define DIR_OLD_IMPORT_PATH  "orlop.part"
#define DIR_OLD_RESTORE_PATH "auto-restore"

enum dir_place { DIR_IN_DATA_DIR, DIR_IN_MEMBER, DIR_IN_SNAP, DIR_IN_WAL };

enum dir_role {
    DIR_ROLE_FOREIGN, /* not in the table */
    DIR_ROLE_MEMBER,  /* part of the current member, and replaced with it */
    DIR_ROLE_KEPT,    /* an earlier member; only an operator deletes it */
    DIR_ROLE_STAGING, /* a new member that is not complete */
    DIR_ROLE_NEUTRAL, /* holds no data, and outlasts the member */
};

enum dir_role dir_role_of(enum dir_place place, const char *name);

#endif
