/* host -- how a command changes this host: it prepares, commits once, and finishes.
 *
 *   prepare   New files and data are staged under names that no service reads, and services may be stopped. The host
 *             boots as it was. A failure or Ctrl-C discards what is staged, and starts those services again.
 *   commit    The list of changes is stored as the shell script HOST_SCRIPT, in one rename.
 *   finish    The command runs the script, which removes itself. If that is interrupted, a temporary unit runs it
 *             before k3s or orlop start, and so does the next command.
 *
 * The list is a script because the changes may replace or remove orlopctl. It can run again from its first line, since
 * a move is skipped once its target exists. Data is moved aside, and never deleted. Errors end the program. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_HOST_H
#define ORLOP_CMD_ORLOPCTL_HOST_HOST_H

#include "cmd/orlopctl/host/call.h"
#include "cmd/orlopctl/host/local.h"

#define HOST_SCRIPT    "/etc/orlop-unfinished.sh"
#define HOST_STAGED    ".staged" /* ends the name of a new file until the commit */
#define HOST_BACKDATED "@86400"  /* for touch: a time that is in 1970 in every time zone */
#define WORDS(...)     ((const char *const[]){__VA_ARGS__, NULL})

/* --- host.c: these act at once --- */

void host_begin(struct ctl *c);
void host_outlive_terminal(void);
void host_catch_signals(void); /* a signal then ends the command at its next step */
/* Before a step that cannot be discarded. The command and its children ignore signals until host_catch_signals(). */
void host_forbid_cancel(void);
void host_end_if_interrupted(void);

const char *host_stage(const char *path); /* removes it, now and when the command ends; returns it */
bool host_discard_staged(void);           /* before an error that says so itself; false: nothing was staged */
void host_stop(const char *unit);
void host_start_at_end(const char *unit, bool starts); /* however the command ends; host_stop() sets this */
bool host_is_active(struct ctl *c, const char *unit);
bool host_try(struct subprocess *p);
const char *host_run(const char *const *words);                       /* returns the output */
struct orloputl host_orloputl(void);                                  /* for a call that a signal cancels */
void host_require(const struct orloputl *u, enum orloputl_code code); /* its success; prints its warnings */
void host_pause(void);                                                /* in a loop that polls */

/* --- host_changes.c: these take effect at host_commit(), in their order --- */

struct host_changes {
    struct ctl *c;
    struct host_change *first, *last;
    struct variables jobs; /* a unit: "start", "restart" or "stop" */
};

bool host_write(struct host_changes *h, const char *path, const char *text,
                mode_t mode); /* false: it has that content */
const char *host_replace(struct host_changes *h,
                         const char *path); /* returns where the caller must write the new file */
const char *host_replace_directory(struct host_changes *h, const char *path); /* the same; deletes the old one */
void host_install(struct host_changes *h, const char *staged,
                  const char *path);                                      /* a directory; sets an old one aside */
void host_move(struct host_changes *h, const char *from, const char *to); /* likewise, for one that is in use */
const char *host_set_aside(struct host_changes *h, const char *path);     /* to PATH.aside-N; returns that, or NULL */
const char *host_movable_data(struct ctl *c,
                              const char *data_dir);        /* that, or its `member` if it is a mount point or a link */
void host_check_movable(struct ctl *c, const char *path);   /* for a survey; each change above does so too */
void host_remove(struct host_changes *h, const char *path); /* no later change may create it */
void host_backdate(struct host_changes *h, const char *path); /* gives that file a time in 1970 */
void host_enable(struct host_changes *h, const char *unit);
void host_reenable(struct host_changes *h, const char *unit); /* if it is enabled */
void host_disable(struct host_changes *h, const char *unit);  /* and stops it now */
/* For a unit that the caller starts after the commit. If it does not get there, the unit is started all the same. */
void host_will_start(struct host_changes *h, const char *unit, bool restarts);

void host_commit(struct host_changes *h); /* and finishes; `h` is empty afterwards */
void host_finish_interrupted(struct ctl *c);

#endif
