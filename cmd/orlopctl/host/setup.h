/* setup -- this host while a command changes it: the member that it is, and the one that it will be.
 *
 * A command surveys the host, computes a plan from the survey (host_plan.h), and runs it. The steps before
 * host_commit() only prepare, and those after it start the services and wait for them. So a repeated command either
 * starts over, or finds the host as it should be, and then never builds data again.
 *
 * Invariants, once the plan runs:
 *   1. Only a new member founds a cluster.
 *   2. No change is listed before the first step, and none remains uncommitted after the last. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_SETUP_H
#define ORLOP_CMD_ORLOPCTL_HOST_SETUP_H

#include "cmd/orlopctl/host/host.h"
#include "cmd/orlopctl/host/host_plan.h"

#define SETUP_SCRATCH MANAGED_RESTORING "/part" /* below the state directory: new data, until the commit */

struct setup {
    struct ctl *c;
    bool has_systemd; /* false with --root */

    struct managed *old;    /* what this host is; NULL: no member */
    const char *member_env; /* the text of that member's file */

    struct managed m; /* what it will be */
    bool is_new;      /* it gets another identity than `old` */
    bool founds;      /* as the first member of a cluster */
    bool has_given_address;
    enum { SETUP_METRICS_DEFAULT, SETUP_METRICS_OPEN, SETUP_METRICS_CLOSED } metrics;

    struct host_changes changes;
    bool needs_restart; /* a file of the service has changed */
    const char *notes;  /* lines that follow the plan */
};

/* Which orlopctl runs the command, if the host has a later release than this one. */
enum setup_release { SETUP_NEWEST_RELEASE, SETUP_THIS_RELEASE };
/* Finishes an interrupted command, and locks the host. */
struct setup *setup_begin(struct ctl *c, enum setup_release release);
void setup_note(struct setup *s, const char *text);
/* Shows the plan, and passes each step to `run`. Ends the program with --dry-run, or if the user declines. */
void setup_run(struct setup *s, const struct host_plan *plan, void (*run)(void *ctx, int step), void *ctx);
/* Polls until `why_not` returns NULL, and prints each new reason. Returns the last one when --wait has passed. */
const char *setup_await(struct setup *s, const char *(*why_not)(void *ctx), void *ctx);
const char *setup_peer_url(const struct setup *s);

const char *setup_staged_dir(const struct setup *s);                    /* becomes s->m.dir at the commit */
const char *setup_staged_path(const struct setup *s, const char *name); /* in that directory */
/* Creates the directory in SETUP_SCRATCH in which orloputl builds this member. */
Orloputl__Member setup_stage_member(struct setup *s);

#endif
