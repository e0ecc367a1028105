/* past -- the one way from a moment to a state: a revision or a time of the cluster's own history, or else of its backup,
 * or the source of --snapshot.
 *
 *   restore             past_choose()
 *   get, ls, du, dump   past_name_by_flags()     then past_read(), past_open() and past_close()
 *   diff                past_name() or past_name_snapshot()
 *
 * The backup is read if a flag selects it, or if this host or the saved cluster has one, and the cluster no longer
 * has the moment. Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_PAST_PAST_H
#define ORLOP_CMD_ORLOPCTL_PAST_PAST_H

#include "cmd/orlopctl/key_range.h"
#include "cmd/orlopctl/leases.h"
#include "cmd/orlopctl/past/backup_flags.h"
#include "cmd/orlopctl/past/point.h"
#include "cmd/orlopctl/past/results.h"
#include "cmd/orlopctl/pieces.h"

struct past {
    struct ctl *c;
    struct key_range range;
    bool omits_values;    /* a value then has no data, and unless it is live, its length */
    const char *contains; /* a backup may leave out the keys that lack this text; NULL: none */
    bool only_reads;      /* the command restores nothing */
    bool is_snapshot;
    const char *snapshot; /* with that: its path */
    int64_t revision;     /* 0: `time` says which state of the backup, or else it is the cluster's newest */
    const char *time;
    const char *history_error; /* why the cluster cannot serve that state; NULL: it can, or it was not asked */
    struct point source;       /* the backup to read; without a place, it is not chosen yet */
    struct results results;    /* of a backup or of --snapshot, after past_read() */
    bool is_short;             /* a warning has said that later writes are left out of those */
    /* Sorted by key, and added to a backup's state (forerunners.h). Each replaces a key of the same create revision. */
    const struct orlop_kv *forerunners;
    size_t forerunner_count, next_forerunner;
    bool holds_kv; /* the current pair of the results is not returned yet */
};
bool past_is_named(const struct ctl *c); /* by --rev, --time or --snapshot */
/* Sets the revision or the time from --rev or --time. A snapshot needs neither. */
void past_choose(struct past *p);
/* The same for a command that only reads, from a revision or a time; "": the newest state. Like past_choose() and
 * past_read(), it says on stderr which revision and date it has chosen for a time. */
void past_name(struct past *p, const char *moment);
void past_name_snapshot(struct past *p, const char *path);
void past_name_by_flags(struct past *p);        /* by --rev or --snapshot */
struct point past_find_on_host(struct past *p); /* after that: see cmd/orlopctl/past/point.h */
/* Fetches the range, if it comes from a backup or a snapshot. That can take minutes. */
void past_read(struct past *p);
/* The same for two states of one range, to compare them. A key that is the same in both may then lack its value. */
void past_read_both(struct past *a, struct past *b);
bool past_is_live(const struct past *p); /* after that: the cluster serves it */
uint64_t past_count(struct past *p);     /* of the keys, unless it is live */
/* After that: starts to go through the range. May be repeated, one at a time. */
void past_open(struct past *p, struct pieces *out);
bool past_is_forerunner(const struct past *p, const struct orlop_kv *kv);     /* the last one of those pieces */
struct old_lease past_lease(const struct past *p, const struct orlop_kv *kv); /* likewise */
/* Saves round trips where leases_look_ahead() cannot: asks about all leases of a backup's or a snapshot's range. */
void past_look_up_leases(struct past *p, struct leases *leases);
const char *past_text(const struct past *p); /* "revision 5" */
void past_print_get(struct past *p);         /* get.c: the response of `get`, unless it is live */
void past_close(struct past *p);

/* Chooses p->source, unless it has a place. The backup must reach p->revision or p->time. */
void past_choose_backup(struct past *p);
void past_choose_log(struct past *p); /* likewise, but the backup may begin after p->revision */
/* The changes in that backup, and then the state at which they end. */
void past_read_changes(struct past *p, Orloputl__Keys keys, Orloputl__Period period, struct results *out);
void past_call(struct past *p, Orloputl__Request q, struct results *out); /* any operation on p->source */

#endif
