/* task -- one long operation on stored data, such as an import or a restore: its error message, progress and
 * cancellation. A command of orloputl is a task, and so is an import or a restore at a server's start. */
#ifndef ORLOP_SERVER_BUILDER_TASK_H
#define ORLOP_SERVER_BUILDER_TASK_H

#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "admin/conditions/condition.h"
#include "base/arena.h"
#include "base/cli/progress.h"
#include "base/err.h"
#include "base/logger.h"

struct task {
    struct arena arena;        /* the owner releases it */
    char report[1024];         /* of task_fail() */
    const char *const *inputs; /* words of the user that may be paths; each may be NULL */
    size_t input_count;
    sigset_t signals;          /* held back while it runs; asked for by task_progress() */
    atomic_int signal;         /* the one that came, or 0 */
    const atomic_int *told;    /* who else takes signals notes them here; NULL: nobody */
    int64_t lock_timeout_ms;   /* for a directory in use; 0: for ever */
    const char *etcd_version;  /* the cluster version that files for etcd name, as "3.5.0"; NULL: that of the data */
    int64_t etcd_revision;     /* not 0: files for etcd go on from this revision, and are compacted at it */
    bool disables_auth;        /* in files for etcd */
    struct installation where; /* of the member, for advice */
    uint64_t memory_bytes;     /* the budget of a server; 0: the default on this machine */
    struct progress progress;
    struct logger *logger; /* of a server, which hears of the progress in place of the terminal, or NULL */
    int64_t told_s;        /* when it last did */
    void (*advanced)(void *ctx, uint64_t done, uint64_t total); /* also hears of it; may be NULL */
    void *ctx;
};

/* Notes what went wrong, for people, and returns `err`. */
err_t task_fail(struct task *task, err_t err, const char *format, ...) __attribute__((format(printf, 3, 4)));
MUST_CHECK err_t task_refuse(struct task *task, struct condition why); /* ERR_CONFIG, in the catalogue's words */

/* The size of each cache and write buffer. All of them together take about half of the budget. */
size_t task_memory_share(const struct task *task);

void task_progress_begin(struct task *task, const char *what); /* "restoring" */
/* ERR_STOPPED: a signal came; clean up and return it. Call it some ten times a second or more. */
MUST_CHECK err_t task_progress(struct task *task, uint64_t done, uint64_t total);
void task_progress_end(struct task *task);
/* Somebody holds a lock: waits a little. ERR_LOCKED: --timeout is over. *waited_ms begins at 0. */
MUST_CHECK err_t task_wait_for_lock(struct task *task, int64_t *waited_ms);

/* Before a leftover `part` is deleted: refuses if one of the inputs lies in it. */
MUST_CHECK err_t task_check_inputs(struct task *task, const char *part);

#endif
