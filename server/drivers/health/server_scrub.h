/* server_scrub -- finds bit rot in data that nobody reads: verifies all table files once a week (kv_scrub.h).
 *
 * Soon after each start it verifies up to 64 MiB, whether or not a pass is due. Its position survives restarts:
 *
 *   member/orlop.scrub   format number 1; when the last full pass and the present one began, in Unix time; the three
 *                        numbers of the position. 64-bit big-endian words.
 *
 * A small database needs no such file, because each start verifies all of it. Without a valid one, a pass is due.
 *
 * Damage is handed to the member's repair. A sole voter without a working backup would stop, so it only reports it. */
#ifndef ORLOP_SERVER_DRIVERS_HEALTH_SERVER_SCRUB_H
#define ORLOP_SERVER_DRIVERS_HEALTH_SERVER_SCRUB_H

#include "admin/health/report.h"
#include "server/drivers/backup/server_backup.h"
#include "server/net/loop/runtime.h"
#include "server/node/node.h"

struct server_scrub;

/* Borrows all. `backup` may be NULL. */
struct server_scrub *server_scrub_new(struct runtime *runtime, struct node *node, const struct server_store *store,
                                      const struct server_backup *backup, struct logger *logger);
void server_scrub_free(struct server_scrub *s); /* accepts NULL */

struct scrub_status {
    int64_t verified_unix_s; /* when the last full pass began; 0: none is known */
    bool is_damaged;
    char problem[REPORT_ERROR_BYTES]; /* why the pass cannot continue; may be empty */
};
const struct scrub_status *server_scrub_status(const struct server_scrub *s);

#endif
