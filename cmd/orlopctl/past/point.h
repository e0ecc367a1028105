/* point -- a state that a managed cluster can be restored to: in a backup, a data directory or a snapshot file.
 *
 * Every restore on a host finds its point here. orloputl chooses within one place
 * (server/backup/choice.h), and builds the data. */
#ifndef ORLOP_CMD_ORLOPCTL_PAST_POINT_H
#define ORLOP_CMD_ORLOPCTL_PAST_POINT_H

#include "cmd/orlopctl/host/call.h"
#include "cmd/orlopctl/host/local.h"

struct setup;

struct point {
    const char *error;       /* NULL: the rest is set */
    enum orloputl_code code; /* of that error */
    enum { POINT_BACKUP, POINT_DIRECTORY, POINT_SNAPSHOT } kind;
    const char *place;            /* a URL or a path */
    const char *wal_dir;          /* of a directory; NULL: the directory knows it */
    const char *reason;           /* why that place of the backup was read */
    struct managed_backup backup; /* with which it was read; both also with an error */
    const char *completed_from;   /* of a directory: the backup for damaged files, read with `backup`; NULL: its own */
    bool is_in_use;               /* of a directory: its damaged member may hold the lock */
    Orloputl__Moment goal;
    Orloputl__Running running; /* of a backup that is read for the endpoints */
    Orloputl__Facts facts;     /* the time of a file is that of its last change */
    const char *warnings;
    bool is_as_is;              /* of a backup: its newest point does not give the users */
    const struct point *newest; /* with that: the directory that gives them; may be NULL */
    bool serves_k3s;            /* of a backup: its cluster does */
    const char *fallback;       /* of a backup: what to do if its restore fails; may be NULL */
};

/* A time as orloputl's --time. A whole second means its first instant, so that a time never includes a later write. */
const char *point_time(struct ctl *c, const char *text);
struct point_places {
    const char *first, *reason;
    const char *earlier; /* this host's local backup, for a past point that the first lacks; NULL: it is not read */
};
struct point_places point_places(struct ctl *c, const struct managed *m); /* of the backup, in the order of a search */
/* The cluster with the ID `running` is searched first, and then those that it was restored from; 0: any. */
struct point point_in_backup(struct ctl *c, const struct managed *m, Orloputl__Moment goal, uint64_t running);
struct point point_again(struct ctl *c, const struct point *p); /* repeats that search, in its place */
/* A backup that is not searched for. One of this host's is read with its keys and credentials. */
struct point point_at_place(struct ctl *c, const char *place, uint64_t running);
Orloputl__Backup *point_source(struct ctl *c, const struct point *p);                         /* for a request */
struct point point_in_copied_backup(struct ctl *c, const struct managed *m, const char *dir); /* its newest */
/* `wanted` has the place, and the fields that are only of a directory. No quorum will continue that log, so all of the
 * WAL counts, committed or not. It is read on a copy. */
struct point point_in_directory(struct ctl *c, struct point wanted);
struct point point_at_path(struct ctl *c, const char *path);  /* any of admin/managed/data_source.h */
const char *point_text(struct ctl *c, const struct point *p); /* for a plan, with its age */
const char *point_users(const struct ctl *c);                 /* --users, checked; NULL: it was not given */
void point_note_access(struct setup *s, const char *lines); /* adds orloputl's lines, or "", to the notes of the plan */
/* Notes how the users and leases of a point in the backup differ from the newest. That restores the point into $TMPDIR. */
void point_preview_access(struct setup *s, const struct point *p);
/* Builds the founder's data in SETUP_SCRATCH, with a revision above `seen` and above any earlier restore. Of a backup,
 * which may have grown since the plan, it returns "Restored revision N, as of TIME"; otherwise NULL. */
const char *point_stage(struct setup *s, struct point p, int64_t seen);
/* Compares the users and leases of the data in SETUP_SCRATCH with `newest`. Returns the lines for the plan. */
const char *point_compare_access(struct setup *s, Orloputl__Newest *newest);
/* Gives the data in SETUP_SCRATCH the users and leases of p->newest. Returns the lines that say what differed. */
const char *point_take_newest_access(struct setup *s, const struct point *p);
struct point point_of_staged(struct setup *s); /* the data in SETUP_SCRATCH; ends the program on an error */
/* Records in s->m.shared where that data comes from (admin/managed/succession.h). `p` NULL: from another cluster. */
void point_record_restore(struct setup *s, const struct point *p);

#endif
