/* past -- the earlier state that `restore` reads: a revision of the cluster's own history, a point of its backup, or the
 * source of --snapshot.
 *
 * A backup comes from orloputl as JSON lines (reader.h). Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_PAST_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_PAST_H

#include <stdio.h>

#include "base/json/read.h"
#include "cmd/orlopctl/leases.h"
#include "cmd/orlopctl/pieces.h"
#include "cmd/orlopctl/snapshot.h"

struct past_lines { /* the output of orloputl */
    FILE *file;
    char *text;
    size_t room;
    struct json_object *line; /* the current one */
    struct arena arena;       /* lasts as long as that */
};
/* Runs `orloputl backup COMMAND` with the backup's flags and these words, which end with NULL. All commands but `list`
 * read one cluster's backup, and this history of it unless that is 0. */
void past_lines_open(struct past_lines *l, struct ctl *c, const char *command, uint64_t history,
                     const char *const *words);
bool past_lines_next(struct past_lines *l);
/* The field NAME or NAME_base64; .data is NULL if there is neither. */
struct bytes past_lines_bytes(struct past_lines *l, const char *name);
int64_t past_lines_int(const struct past_lines *l, const char *name);
void past_lines_close(struct past_lines *l);
bool past_uses_host(const struct ctl *c); /* this host's backups are searched, because no flag names one */
uint64_t past_cluster_id(struct ctl *c);  /* of the endpoints */

struct past {
    struct ctl *c;
    struct key_range range;
    int64_t revision; /* 0: `time` says which state of the backup */
    const char *time;
    uint64_t history;          /* of the backup; 0: the flags or orloputl choose */
    struct past_lines dump;    /* of a backup, after past_read() */
    struct snapshot *snapshot; /* of --snapshot, after past_read() */
    struct orlop_kv kv;
    /* Sorted by key, and added to a backup's state (forerunners.h). Each replaces a key of the same create revision. */
    const struct orlop_kv *forerunners;
    size_t forerunner_count, next_forerunner;
    bool holds_kv; /* `kv` was read from the dump, and is not returned yet */
};
void past_check_flags(struct ctl *c);
bool past_is_named(const struct ctl *c); /* by --rev, --time or --snapshot */
/* Sets the revision or the time from --rev or --time. A snapshot needs neither. */
void past_choose(struct past *p);
struct point past_find_on_host(const struct past *p); /* after that: see cmd/orlopctl/restore/point.h */
/* Fetches the range, if it comes from a backup or a snapshot. That can take minutes. */
void past_read(struct past *p);
/* After that: starts to go through the range. May be repeated, one at a time. */
void past_open(struct past *p, struct pieces *out);
bool past_is_forerunner(const struct past *p, const struct orlop_kv *kv);     /* the last one of those pieces */
struct old_lease past_lease(const struct past *p, const struct orlop_kv *kv); /* likewise */
const char *past_text(const struct past *p);                                  /* "revision 5" */
void past_close(struct past *p);

#endif
