/* utl -- orloputl: works on backup files and on the data directories of stopped members, without a server.
 *
 *   main.c          the table of commands and their flags; turns an error into a message and an exit status
 *   report.c        error messages
 *   output.c        results in the format of --write-out
 *   progress.c      progress of long operations, and their cancellation
 *   output_file.c   a file that appears only when it is complete
 *   new_member.c    builds a member: a database from a file in etcd's format, and a WAL
 *   etcd/           builds one from the data directory of a stopped etcd
 *   k3s/            reads the datastores of k3s for import.c
 *   status.c, restore.c, ...    one file per command
 *
 * The server links the files that build a member. Only the static server has the commands too.
 *
 * A command trusts none of its input. Its output appears whole or not at all. */
#ifndef ORLOP_SERVER_UTL_UTL_H
#define ORLOP_SERVER_UTL_UTL_H

#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/cli/line.h"
#include "base/cli/progress.h"
#include "base/err.h"
#include "base/logger.h"

struct utl {
    struct line line;
    struct arena arena;       /* of the line */
    char report[1024];        /* of utl_fail() */
    bool misused;             /* it was the command line that was wrong */
    sigset_t signals;         /* held back while a command runs; asked for by utl_progress() */
    atomic_int signal;        /* the one that came, or 0 */
    const atomic_int *told;   /* who else takes signals notes them here; NULL: nobody */
    int64_t lock_timeout_ms;  /* for a directory in use; 0: for ever */
    const char *etcd_version; /* the cluster version that files for etcd name, as "3.5.0"; NULL: that of the data */
    struct progress progress;
    struct logger *logger; /* of a server, which hears of the progress in place of the terminal, or NULL */
    int64_t told_s;        /* when it last did */
};

int utl_main(int argc, char **argv); /* returns the exit status */

/* Notes what went wrong, for people, and returns `err`. */
err_t utl_fail(struct utl *u, err_t err, const char *format, ...) __attribute__((format(printf, 3, 4)));
err_t utl_misused(struct utl *u, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* --- output.c --- */

struct utl_field {
    const char *title, *field, *json; /* its name in a table, in `fields` and in JSON */
    char shown[96];                   /* simple and table */
    char exact[96];                   /* fields and JSON */
    bool text;                        /* quoted in JSON: nothing in it needs an escape */
};
/* One row of results. ERR_CONFIG: no such format, nothing was printed. */
MUST_CHECK err_t utl_check_format(struct utl *u);
void utl_print(const struct utl *u, const struct utl_field *fields, size_t count);
void utl_number(struct utl_field *f, int64_t n); /* shown and exact */

/* --- progress.c --- */

void utl_progress_begin(struct utl *u, const char *what); /* "restoring" */
/* ERR_STOPPED: a signal came; clean up and return it. Call it some ten times a second or more. */
MUST_CHECK err_t utl_progress(struct utl *u, uint64_t done, uint64_t total);
void utl_progress_end(struct utl *u);
/* Somebody holds a lock: waits a little. ERR_LOCKED: --timeout is over. *waited_ms begins at 0. */
MUST_CHECK err_t utl_wait_for_lock(struct utl *u, int64_t *waited_ms);

/* --- commands --- */

enum { UTL_OLDEST_MINOR = 5 }; /* etcd 3.5 */

/* Reads a flag such as "3.6": an etcd version that orloputl can write for. */
MUST_CHECK err_t utl_version_flag(struct utl *u, const char *flag, unsigned *minor);

err_t utl_status(struct utl *u);
err_t utl_restore(struct utl *u);
err_t utl_import(struct utl *u);
err_t utl_export(struct utl *u);
err_t utl_hashkv(struct utl *u);
err_t utl_check(struct utl *u);
err_t utl_recover(struct utl *u);
err_t utl_backup_list(struct utl *u);
err_t utl_backup_verify(struct utl *u);
err_t utl_backup_restore(struct utl *u);
err_t utl_backup_init(struct utl *u);
err_t utl_backup_keygen(struct utl *u);
err_t utl_backup_keys(struct utl *u);
err_t utl_defrag(struct utl *u);
err_t utl_migrate(struct utl *u);

#endif
