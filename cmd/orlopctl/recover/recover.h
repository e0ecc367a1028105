/* recover -- `orlopctl recover`: takes a report from every source, and follows the plan of admin/recovery/ranking.h.
 *
 *   survey.c    asks the members over their peer ports (admin/recovery/survivor.h)
 *   stored.c    reads this host's files, the given directories and the backups, through orloputl
 *   old_disk.c  finds the data and the settings in a given directory
 *   plan.c      prints the sources and the plan
 *   refusal.c   words the obstacle
 *   new_host.c  names `init --recover` on a host that is no server
 *   order.c     makes a running member a cluster of one
 *   rebuild.c   does the same with this host's damaged member
 *   recover.c   the command
 *
 * `orlopctl init --recover` makes the same survey, and founds the successor for both (cluster/init_recover.h). */
#ifndef ORLOP_CMD_ORLOPCTL_RECOVER_RECOVER_H
#define ORLOP_CMD_ORLOPCTL_RECOVER_RECOVER_H

#include "admin/conditions/condition.h"
#include "admin/recovery/ranking.h"
#include "cmd/orlopctl/past/point.h"

enum {
    SURVEY_PEERS_MAX = 64,
    SURVEY_DIRECTORIES_MAX = 16,
    SURVEY_SOURCES_MAX = SURVEY_PEERS_MAX + 2 * SURVEY_DIRECTORIES_MAX + 3, /* own files, and two backups */
};

struct old_disk;

struct peer {
    const char *url;
    const char *name; /* as the settings or another member know it; else the URL */
    bool is_own;      /* of this host's member */
    bool is_former;   /* only stored data lists it, so a stranger may have its address now */
    enum { PEER_SURVIVOR, PEER_DOWN, PEER_EMPTY, PEER_CORRUPT, PEER_UNKNOWN } state;
    const char *why;        /* of PEER_DOWN and PEER_UNKNOWN */
    struct survivor backup; /* of PEER_EMPTY: its local one; zeroed: it has reported none */
};

struct survey {
    const struct managed *host; /* its settings; NULL: the command knows only peer URLs */
    struct recovery_options options;

    struct peer peers[SURVEY_PEERS_MAX];
    size_t peer_count;
    /* The origin of a member is its struct peer, and that of any other source its struct point. */
    struct recovery_source sources[SURVEY_SOURCES_MAX];
    size_t source_count;

    struct recovery_input input; /* of the last ranking */
    struct ranking ranking;
};

#define SURVEY_EACH(source, s)                                                                                         \
    for (const struct recovery_source *source = (s)->sources; source < (s)->sources + (s)->source_count; source++)

/* --- survey.c --- */

bool survey_has_given_peers(struct ctl *c);
/* The peers to start from. Afterwards the TLS flags are those for the peer ports. */
void survey_add_first_peers(struct ctl *c, struct survey *s);
struct peer *survey_add_own_peer(struct ctl *c, struct survey *s); /* before any other */
/* Of a list such as SHARED_MEMBERS. */
void survey_add_former_peers(struct ctl *c, struct survey *s, const char *members);
/* Asks all peers and every member that one of them knows, in place of their earlier reports. Then it ranks. */
void survey_members(struct ctl *c, struct survey *s);
void survey_rank(struct ctl *c, struct survey *s);
/* Sets the state of `p`. True: `out` is its report, or its claim. */
bool survey_ask(struct ctl *c, struct peer *p, struct survivor *out);
void survey_backup_of_member(struct ctl *c, struct survey *s); /* the best intact one */
bool survey_has_no_data(const struct survey *s, const struct peer *p);
const struct peer *survey_own_peer(const struct survey *s);                                   /* NULL: there is none */
const struct recovery_source *survey_source_of(const struct survey *s, const struct peer *p); /* or NULL */
const struct recovery_source *survey_find(const struct survey *s, enum recovery_kind kind);   /* the first, or NULL */
struct recovery_source *survey_add(struct ctl *c, struct survey *s, struct recovery_source source);
/* The first line of a response, in the arena. */
const char *survey_first_line(struct ctl *c, const struct buf *page);

/* --- stored.c --- */

void stored_refuse_during_heal(struct ctl *c, const struct managed *m);
/* For lists with commas, such as SHARED_MEMBERS. */
bool stored_lists_overlap(struct ctl *c, const char *list, const char *others);
bool stored_has_failed(const struct managed *m);    /* its member, at the last run */
bool stored_has_own_files(const struct managed *m); /* a database or a WAL, readable or not */
/* This host's files, as far as they reach with the backup `given` (may be NULL), or with the one in its settings. */
struct point stored_read_own(struct ctl *c, const struct survey *s, const struct point *given);
void stored_add_own(struct ctl *c, struct survey *s, const struct point *p, enum recovery_kind kind);
struct recovery_source *stored_add_backup(struct ctl *c, struct survey *s, const struct point *p);
enum recovery_backup stored_backup_of(const struct managed *m);
void stored_add_disk(struct ctl *c, struct survey *s, const struct old_disk *given);
void stored_add_given(struct ctl *c, struct survey *s);       /* the command's directories */
void stored_add_files(struct ctl *c, struct survey *s);       /* those, and this host's */
void stored_add_host_backup(struct ctl *c, struct survey *s); /* the one in the settings, unless a member reads it */
/* The point for RANKING_FOUND, with what the other sources know of earlier clusters and revisions. */
struct point stored_chosen_point(struct ctl *c, const struct survey *s);

/* --- plan.c and refusal.c --- */

void plan_print_sources(struct ctl *c, const struct survey *s);
void plan_print(struct ctl *c, const struct survey *s);
void plan_print_next_steps(const struct survey *s, bool is_managed);
const char *plan_name(struct ctl *c, const struct recovery_source *source); /* for a sentence */
int64_t plan_revision(const struct recovery_source *source);                /* the last that it is known to have */
const char *plan_last_write(struct ctl *c, const struct recovery_source *source); /* " (TIME)", or "" */
const char *refusal_message(struct ctl *c, enum condition_id id,
                            struct condition_facts facts); /* for this installation */
struct condition_facts refusal_fork_facts(struct ctl *c, const struct ranking *r);
const char *refusal_of(struct ctl *c, const struct survey *s); /* of its ranking; NULL: that acts */

/* --- new_host.c --- */

_Noreturn void new_host_refuse(struct ctl *c);

/* --- the actions --- */

void order_recovery(struct ctl *c, const struct survey *s);
void rebuild_own_member(struct ctl *c, const struct survey *s);

#endif
