/* recover -- `orlopctl recover`: finds the survivors of a lost quorum, and turns the best one into a cluster of one.
 *
 *   survey.c    asks the members over their peer ports (admin/recovery/survivor.h)
 *   plan.c      prints the survivors, the plan, and the reasons to refuse
 *   recover.c   the command */
#ifndef ORLOP_CMD_ORLOPCTL_RECOVER_RECOVER_H
#define ORLOP_CMD_ORLOPCTL_RECOVER_RECOVER_H

#include "admin/conditions/condition.h"
#include "admin/recovery/ranking.h"
#include "cmd/orlopctl/ctl.h"

enum { SURVEY_PEERS_MAX = 64 };

struct peer {
    const char *url;
    const char *name; /* as another member knows it; else the URL */
    enum { PEER_SURVIVOR, PEER_DOWN, PEER_EMPTY, PEER_CORRUPT, PEER_UNKNOWN } state;
    const char *why; /* of PEER_DOWN and PEER_UNKNOWN */
    const struct survivor *report;
};

struct survey {
    struct peer peers[SURVEY_PEERS_MAX];
    size_t peer_count;
    struct survivor survivors[SURVEY_PEERS_MAX];
    size_t survivor_count;
    struct ranking ranking;
    struct {
        enum { BACKUP_NONE, BACKUP_FOUND, BACKUP_UNREADABLE, BACKUP_IGNORED } state;
        struct log_end end;
        const char *why; /* of BACKUP_UNREADABLE */
    } backup;
};

/* The peer URLs to start from, ending with NULL. Afterwards the TLS flags are those for the peer ports. */
const char **survey_first_urls(struct ctl *c);
/* Asks these URLs and every member that a survivor knows, and ranks the survivors. */
void survey_members(struct ctl *c, const char *const *urls, struct survey *s);
void survey_backup(struct ctl *c, struct survey *s); /* through the best survivor */
/* Sets the state of `p`; `out` is its report if it is a survivor. */
void survey_ask(struct ctl *c, struct peer *p, struct survivor *out);
const struct peer *survey_peer(const struct survey *s, const struct survivor *report);
bool survey_backup_is_newest(const struct survey *s);
/* The first line of a response, in the arena. */
const char *survey_first_line(struct ctl *c, const struct buf *page);

void plan_print_survivors(struct ctl *c, const struct survey *s);
const char *plan_message(struct ctl *c, enum condition_id id, struct condition_facts facts); /* for this installation */
/* Why there must be no recovery; NULL: there may be one. */
const char *plan_refusal(struct ctl *c, const struct survey *s);
void plan_print(struct ctl *c, const struct survey *s);
void plan_print_next_steps(const struct survey *s, bool is_managed);

bool single_server_is_down(struct ctl *c); /* this host has the only member of a managed cluster, which does not run */
void single_server_recover(struct ctl *c);

#endif
