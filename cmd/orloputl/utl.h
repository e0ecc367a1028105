/* utl -- orloputl: works on backup files and on the data directories of stopped members, without a server.
 *
 *   main.c          the table of commands and their flags; turns an error into a message and an exit status
 *   call.c          the typed call of orlopctl
 *   options.c       the options of a command, from its flags or from that call
 *   output.c        results in the format of --write-out
 *   output_file.c   a file that appears only when it is complete
 *   member_source.c a stopped or kept member that a command only reads
 *   member_copy.c   a scratch copy of it, so that the command changes nothing
 *   k3s/            reads the datastores of k3s for import.c
 *   status.c, restore.c, ...    one file per command
 *
 * The commands build members with server/builder/, as the server does. Only the static server has the commands too.
 *
 * A command trusts none of its input. Its output appears whole or not at all. */
#ifndef ORLOP_CMD_ORLOPUTL_UTL_H
#define ORLOP_CMD_ORLOPUTL_UTL_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "admin/managed/data_source.h"
#include "admin/managed/orloputl.h"
#include "base/cli/line.h"
#include "cmd/orloputl/options.h"
#include "cmd/orloputl/output_file.h"
#include "proto/call_frame.h"
#include "server/builder/task.h"

struct utl {
    struct line line;                 /* in task.arena; empty for a request */
    err_t (*run)(struct utl *u);      /* the command, or the operation of the request */
    bool misused;                     /* it was the command line that was wrong */
    const Orloputl__Request *request; /* NULL: a person has run a command */
    FILE *results;                    /* of the request */
    enum orloputl_code failure;       /* the exit status of an error; ORLOPUTL_OK: no particular kind */
    Orloputl__Backup backup;          /* of the request, or else of the flags */
    struct options options;           /* likewise */
    struct task task;
    const char *managed_dir;   /* whose backup is the target; NULL: a flag has named it */
    uint64_t founding;         /* as in struct backup_catalog */
    const char *other_backups; /* a note on where else a managed cluster has backups; NULL: nowhere */
};

int utl_main(int argc, char **argv); /* returns the exit status */

#define utl_fail(u, ...)    task_fail(&(u)->task, __VA_ARGS__)
#define utl_misused(u, ...) ((u)->misused = true, utl_fail(u, ERR_CONFIG, __VA_ARGS__))

MUST_CHECK err_t utl_find_source(struct utl *u, const char *given, struct data_source *out); /* data_source_find() */

/* --- call.c --- */

err_t utl_call_read(struct utl *u, const char *descriptor); /* sets all that the request says */
err_t utl_send(struct utl *u, Orloputl__Result result);
err_t utl_send_facts(struct utl *u, Orloputl__Facts f); /* fills in those that follow from others */
struct kv_pair;
Orloputl__Pair utl_pair(const struct kv_pair *p, bool has_value); /* borrows */

/* --- output.c --- */

struct utl_field {
    const char *title, *field, *json; /* its name in a table, in `fields` and in JSON */
    char shown[96];                   /* simple and table */
    char exact[96];                   /* fields and JSON */
    bool text;                        /* quoted in JSON: nothing in it needs an escape */
};
MUST_CHECK err_t utl_check_format(struct utl *u); /* refuses one that the command does not print */
bool utl_is_for_people(const struct utl *u);
bool utl_wants_json(const struct utl *u);
void utl_print_json(struct buf *json); /* ends its object, prints it as a line, and releases it */
void utl_print(const struct utl *u, const struct utl_field *fields, size_t count); /* one row of results */
void utl_number(struct utl_field *f, int64_t n);                                   /* shown and exact */

/* False unless the data directory is that of a managed member. Exports its S3 variables. */
struct backup_place;
bool utl_backup_place_on_host(struct arena *a, const char *data_dir, struct backup_place *out);
struct installation utl_installation_of(struct arena *a, const char *data_dir);

/* --- commands --- */

enum { UTL_OLDEST_MINOR = 5 }; /* etcd 3.5 */

/* Sets task.etcd_version, if --etcd-version is given. */
MUST_CHECK err_t utl_read_etcd_version(struct utl *u);

err_t utl_status(struct utl *u);
err_t utl_restore(struct utl *u);
err_t utl_read_source(struct utl *u);
err_t utl_import(struct utl *u);
err_t utl_export(struct utl *u);
err_t utl_describe(struct utl *u);
err_t utl_hashkv(struct utl *u);
err_t utl_check(struct utl *u);
err_t utl_recover(struct utl *u);
err_t utl_backup_list(struct utl *u);
err_t utl_backup_cover(struct utl *u);
err_t utl_backup_find(struct utl *u);
err_t utl_backup_verify(struct utl *u);
err_t utl_backup_restore(struct utl *u);
err_t utl_backup_dump(struct utl *u);
err_t utl_backup_log(struct utl *u);
err_t utl_backup_init(struct utl *u);
err_t utl_backup_test(struct utl *u);
err_t utl_backup_members(struct utl *u);
err_t utl_create(struct utl *u);
err_t utl_backup_keygen(struct utl *u);
err_t utl_backup_keys(struct utl *u);
err_t utl_defrag(struct utl *u);
err_t utl_migrate(struct utl *u);

#endif
