/* backup_point -- finds the position of a timestamp in the log of one history.
 *
 * Marks (log.h) carry the leader's wall clock, which may jump. So a time is not compared with single marks. It lies at a
 * crossing: a mark at or before it that is followed by a mark after it. A crossing is tight if the two marks are no
 * further apart than a running leader leaves them. The answer is the only tight crossing; or, without one, the only
 * crossing, if no backward step of the clock casts doubt on it. If the revision changes between its two marks,
 * the entries' stamps decide (interval.h). Anything else is an error. */
#ifndef ORLOP_SERVER_BACKUP_POINT_H
#define ORLOP_SERVER_BACKUP_POINT_H

#include "server/backup/route.h"

/* Sets g->point for g->unix_ms in the history of g->writer, or leaves it zero if no mark precedes that time. Reads the
 * few logs whose names are near it. Blocks. ERR_EXISTS: the revision at that time is uncertain. `report` says why on an
 * error. */
MUST_CHECK err_t backup_point_find(struct backup_target *t, const struct backup_catalog *c, uint64_t now_unix_ms,
                                   struct backup_goal *g, char *report, size_t report_size);

/* A history whose clock was once ahead has names that seem to cover times after its end. Returns the only history that
 * covers g->unix_ms without that, or 0. Blocks. */
uint64_t backup_point_history(struct backup_target *t, const struct backup_catalog *c, const struct backup_goal *g);

#endif
