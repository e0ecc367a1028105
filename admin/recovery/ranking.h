/* ranking -- decides from the survivors' reports whether quorum is lost, and which member to recover from.
 *
 * The best survivor has the newest log (newest.h). A member that another one knows as removed is not ranked: its log may
 * belong to a history that the cluster has left. */
#ifndef ORLOP_ADMIN_RECOVERY_RANKING_H
#define ORLOP_ADMIN_RECOVERY_RANKING_H

#include "admin/recovery/newest.h"

enum ranking_verdict {
    RANKING_RECOVER,          /* from `best` */
    RANKING_HAS_LEADER,       /* `cause` follows a leader, or is one */
    RANKING_SEVERAL_CLUSTERS, /* `cause` has another cluster ID than `best` */
    RANKING_UNSEEN_MEMBER,    /* `cause` is connected to `unseen`, which has no report */
    RANKING_QUORUM_RUNS,      /* enough voters run to elect a leader, and have not */
    RANKING_NO_DATA,          /* no survivor has usable data */
};

struct ranking {
    enum ranking_verdict verdict;
    const struct survivor *best; /* NULL: none is usable */
    const struct survivor *cause;
    const struct known_member *unseen;
    size_t voters, running_voters; /* by the membership that `best` knows */
};

/* The result borrows from `all`. */
struct ranking ranking_make(const struct survivor *all, size_t count);
bool ranking_is_removed(const struct survivor *all, size_t count, const struct survivor *s);

#endif
