/* state -- classifies a data directory, and decides what each intent does with it.
 *
 *                    start    form     join     restore  replace  read
 *   EMPTY            create   create   create   create   create   -       no member, or one that has no WAL yet
 *   FOREIGN          create   create   create   -        -        -       EMPTY, beside files that are not orlop's
 *   UNFINISHED       create   -        create   create   create   -       EMPTY or UNWRITTEN, beside a staged member
 *   KEPT             create   -        create   create   create   -       EMPTY, beside an earlier member
 *   UNWRITTEN        use      create   create   create   create   use     a sole member that no client has written to
 *   MEMBER           use      -        keep     -        keep     use
 *   REMOVED          -        -        keep     -        keep     use     a recovered cluster runs without this member
 *   WAL_ONLY         -        -        keep     -        keep     -       a WAL whose member is gone
 *   WAL_MISSING      -        -        keep     -        keep     -       a member that has run, without segments
 *   WAL_FOREIGN      -        -        keep     -        keep     -       the incarnations differ
 *   WAL_OUTDATED     -        -        keep     -        keep     -       an old copy of the WAL (wal_starts.h)
 *   MIXED            -        -        keep     -        keep     -       a copy was unpacked over it (stamp.h)
 *   CORRUPT          -        -        keep     -        keep     -       the format or an incarnation is unreadable
 *   NEWER            -        -        -        -        keep     -       written by a later release
 *   ETCD             import   -        -        -        -        import
 *   ETCD_SPLIT       -        -        -        -        -        import  etcd's, with its WAL or `member` elsewhere
 *   ETCD_RAN         -        -        -        -        keep     -       orlop's, but etcd has applied entries since
 *   INSIDE_MEMBER    -        -        -        -        -        -       the path names a `member` itself
 *
 * Invariants:
 *   1. `create` is the only action that deletes, and only in the first five states, where `member` holds no write.
 *      It deletes no file that layout.h does not know, and none in a WAL directory that has no incarnation.
 *   2. No empty cluster is formed where data is known to exist.
 *   3. Every refusal (-) has a message that says what to do (admin/conditions/entries/directory.inc). */
#ifndef ORLOP_SERVER_DIR_STATE_H
#define ORLOP_SERVER_DIR_STATE_H

#include "admin/conditions/condition.h"
#include "server/dir/layout.h"
#include "storage/disk/dir_files.h"

enum { DIR_REPORT_MAX = 1024 };

enum dir_kind {
    DIR_EMPTY,
    DIR_FOREIGN,
    DIR_UNFINISHED,
    DIR_KEPT,
    DIR_UNWRITTEN,
    DIR_MEMBER,
    DIR_REMOVED,
    DIR_WAL_ONLY,
    DIR_WAL_MISSING,
    DIR_WAL_FOREIGN,
    DIR_WAL_OUTDATED,
    DIR_MIXED,
    DIR_CORRUPT,
    DIR_NEWER,
    DIR_ETCD,
    DIR_ETCD_SPLIT,
    DIR_ETCD_RAN,
    DIR_INSIDE_MEMBER,
    DIR_KIND_COUNT,
};

struct dir_state {
    enum dir_kind kind;
    const char *path;                                /* of the data directory; borrowed */
    char name[DIR_PATH_MAX], wal_name[DIR_PATH_MAX]; /* what messages call it and `wal` (disk_posix_name()) */
    char wal[DIR_PATH_MAX];                          /* DIR_WAL_PATH, or an absolute path */
    char detail[DIR_REPORT_MAX];                     /* the evidence, for the message */
    uint64_t incarnation;                            /* of `member`; 0: none */
    uint64_t cluster_id;                             /* of an unwritten or a removed member */
    uint64_t member_id;                              /* of a removed member */
    bool has_wal;        /* in the first five states: that of an unwritten store, which `create` must delete */
    bool has_wal_inside; /* of DIR_WAL_FOREIGN: the member's WAL is in `member`, although a --wal-dir is given */
    bool has_foreign;    /* in the first five states: `member` holds files that are not its own */
    bool is_wal_used;    /* of DIR_FOREIGN: those files are in a separate WAL directory */
    bool is_pinned;      /* `member` is a symbolic link or a mount point, so it cannot be replaced */
    bool is_kept;        /* it is a kept member, or a copy of one, so a refusal has no step; set by data_dir_open() */
};

enum dir_intent {
    DIR_START,   /* run a server */
    DIR_FORM,    /* begin a new cluster without data */
    DIR_JOIN,    /* become a new member of a cluster that runs */
    DIR_RESTORE, /* restore or import into it */
    DIR_REPLACE, /* the same, in place of any data (--set-aside) */
    DIR_READ,    /* read it offline */
    DIR_INTENT_COUNT,
};

enum dir_action {
    DIR_REFUSE,
    DIR_USE,
    DIR_CREATE, /* a new member takes the place of one without data */
    DIR_KEEP,   /* the member is kept under another name, and a new one takes its place */
    DIR_IMPORT, /* the data is etcd's */
};

/* Changes nothing. The disk's root is `path`. `wal_dir` is as dir_state.wal, or "" for the WAL of the last start.
 * An error means that something could not be read; disk_why() tells what. */
MUST_CHECK err_t dir_classify(struct disk *d, const char *path, const char *wal_dir, struct dir_state *out);
/* Pure. `message` is empty unless the action is DIR_REFUSE. */
enum dir_action dir_decide(const struct dir_state *s, enum dir_intent intent, const struct installation *where,
                           char message[DIR_REPORT_MAX]);

/* Makes a member DIR_REMOVED, durably. Its own log never gets the entries of the recovery, so it could otherwise form a
 * quorum with other old members. */
MUST_CHECK err_t dir_record_removal(struct disk *d, uint64_t member_id, uint64_t cluster_id);
#define DIR_RETIRED UINT64_MAX /* as that member ID: the member has met its successor, which may still list its ID */
bool dir_member_is_pinned(const char *path); /* see struct dir_state */
/* The incarnation in `dir`. *out 0: there is none. ERR_CORRUPT: the file holds no ID. */
MUST_CHECK err_t dir_read_incarnation(struct disk *d, const char *dir, uint64_t *out);
/* The last --wal-dir, from the file `note`; "": none. True: the data directory was then where it is now, so this is no copy. */
bool dir_read_wal_note(struct disk *d, const char *note, char wal[DIR_PATH_MAX]);

#endif
