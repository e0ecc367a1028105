/* auto_restore -- --auto-restore: the data that an empty member proposes for a new cluster (server/auto_join.h).
 *
 * It works in rounds, on a thread of its own, because a target may hang while the member finds a cluster to join:
 *
 *     list the target ──► choose the point ──► wait until nobody writes ──► restore it aside ──► propose it
 *           │               (backup/choice.h)                                (staged_restore.h)
 *           └── no data, and marked as new (backup/first_start.h) ──► propose an empty cluster
 *
 * Invariants:
 *   1. A proposal is made only for a point that this member has restored in full, and that a later round chose again.
 *      So the agreement is followed by a rename, and a corrupt backup means waiting.
 *   2. The proposal names the point, the revision bump and the new cluster ID.
 *   3. Every voter of that point is an initial member, so the agreement shows that none of them has data.
 *   4. Every round that makes no proposal gives the reason. */
#ifndef ORLOP_SERVER_UTL_AUTO_RESTORE_H
#define ORLOP_SERVER_UTL_AUTO_RESTORE_H

#include "base/logger.h"
#include "server/auto_join.h"
#include "server/config/config.h"

struct auto_restore;

/* Cleans up after a restore that was interrupted, with or without the flag. *out NULL: the flag is off. */
MUST_CHECK err_t auto_restore_open(const struct config *config, struct logger *logger, char *report, size_t report_size,
                                   struct auto_restore **out);
/* Both accept NULL. */
const struct auto_join_source *auto_restore_source(const struct auto_restore *a);
void auto_restore_close(struct auto_restore *a);

#endif
