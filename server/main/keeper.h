/* keeper -- the process's side of --managed-dir (admin/managed/managed_dir.h).
 *
 * At the start it renews the certificates, and turns the directory's settings into environment variables. Then its
 * thread keeps the derived files current. When the shared settings or the host's address change, it stops the member,
 * and the process executes itself again. Members take turns for that, in the order of the member list. */
#ifndef ORLOP_SERVER_MAIN_KEEPER_H
#define ORLOP_SERVER_MAIN_KEEPER_H

#include "server/config/config.h"
#include "server/start/start.h"

struct keeper;

/* `given` has the flags and variables of the process, which override member.env. NULL: `report` says why. */
struct keeper *keeper_new(const struct config *given, char *report, size_t report_size);
/* The rest accept NULL. */
MUST_CHECK err_t keeper_start(struct keeper *k, struct start *member, struct logger *logger);
void keeper_stop(struct keeper *k);
/* After the member has stopped. If the keeper has stopped it, this returns only on failure, with false. */
bool keeper_restart(struct keeper *k, char **argv);
void keeper_free(struct keeper *k);

#endif
