/* coverage -- waits until the backup has all that the cluster has done, and tells which history is the cluster's own.
 *
 * server/backup/descent.h chooses that history. A read takes it unless a flag names another.
 *
 * A base backup can be ahead of the log by --backup-delay. It then shows as a range of one revision after a gap, and
 * the wait goes on. A gap that outlasts the wait is real, and the search warns of it. */
#ifndef ORLOP_CMD_ORLOPCTL_PAST_COVERAGE_H
#define ORLOP_CMD_ORLOPCTL_PAST_COVERAGE_H

#include "cmd/orlopctl/past/past.h"

/* All look at the place of p->source. */
struct coverage {
    const char *others;     /* a sentence about the target's other clusters to append to an error, or "" */
    int64_t first_revision; /* the oldest in the target */
};
/* Waits for that, some seconds longer than --backup-delay, and otherwise ends the program. If the flags select another
 * cluster or history, it only says where that ends. Sets the history of p->source. */
struct coverage coverage_require(struct past *p);
/* Only sets that history. It waits if the cluster has several, or p->revision is not uploaded yet. */
void coverage_find_history(struct past *p);
bool coverage_is_current(struct past *p);        /* if so, it sets that history; it never waits */
void coverage_await(struct past *p);             /* only waits */
int64_t coverage_first_revision(struct past *p); /* of the ranges that the flags select; 0: there is none */

#endif
