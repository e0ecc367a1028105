/* coverage -- whether the backup has all that the cluster has done, so that its last deletion is the last one.
 *
 * It does if one of the cluster's ranges ends between the cluster's revisions before and after the listing. A range that
 * ends later is of another history. So is one that a rollback has abandoned, even if it ends at that very revision.
 * The history that remains is the cluster's own, and a restore reads it unless a flag names another.
 *
 * A base backup can be ahead of the log by --backup-delay. It then shows as a range of one revision after a gap, and
 * the wait goes on. A gap that outlasts the wait is real, and the search warns of it. */
#ifndef ORLOP_CMD_ORLOPCTL_PAST_COVERAGE_H
#define ORLOP_CMD_ORLOPCTL_PAST_COVERAGE_H

#include "cmd/orlopctl/ctl.h"

struct coverage {
    const char *others;     /* a sentence about the target's other clusters to append to an error, or "" */
    int64_t first_revision; /* the oldest in the target */
    uint64_t history;       /* to read; 0: orloputl chooses */
};
/* Waits for that, some seconds longer than --backup-delay, and otherwise ends the program. If the flags select another
 * cluster or history, it only says where that ends. */
struct coverage coverage_require(struct ctl *c);
/* The history to read for this time, or for the revision if `time` is NULL. It waits if the cluster has several, or
 * the revision is not uploaded yet.
 * 0: orloputl chooses, as for a point from before the cluster's own history, such as a time before a rollback. */
uint64_t coverage_history_of(struct ctl *c, int64_t revision, const char *time);
void coverage_await(struct ctl *c);       /* only waits */
bool coverage_has_cluster(struct ctl *c); /* whether the target has any range that the flags select */

#endif
