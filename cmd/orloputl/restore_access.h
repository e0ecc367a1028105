/* restore_access -- --users, and the newest state from which a restore takes users and leases
 * (server/builder/access_choice.h).
 *
 * `backup restore --as-is` reads no newest state, because orlopctl has a newer one. With --serves-k3s, the user k3s
 * keeps its access. */
#ifndef ORLOP_CMD_ORLOPUTL_RESTORE_ACCESS_H
#define ORLOP_CMD_ORLOPUTL_RESTORE_ACCESS_H

#include "cmd/orloputl/backup.h"

MUST_CHECK err_t restore_access_read_users(struct utl *u, struct access_choice *c);
/* Reads the backup's newest state into j->choice, in the directory `scratch`, and prints any warning. */
MUST_CHECK err_t restore_access_from_backup(struct utl *u, struct backup_job *j, const char *scratch);

/* For the plan of `orlopctl init --recover`: `backup restore --preview` prints as JSON what a restore would say about users
 * and leases. It works in $TMPDIR. */
MUST_CHECK err_t restore_access_preview(struct utl *u);

/* For `orlopctl restore --whole-cluster`: `describe DIR --newest FILE` compares a restored member that has not run yet with
 * a snapshot of the running cluster, and prints the lines for the plan as JSON.
 *
 *   --take          also writes the result into DIR
 *   --stopped       FILE is of this host's data instead, for `orlopctl init --recover`
 *   --keep-leases   DIR's leases stay
 *   --source FILE   they also stay if this snapshot, from which DIR was restored, is of another cluster
 *   --tokens LIST   with that: the tokens of the running cluster and of those that it has replaced */
MUST_CHECK err_t restore_access_of_member(struct utl *u);

#endif
