/* committed -- the entries of one run of the state machine, out of the works that the stage holds. */
#ifndef ORLOP_SERVER_NODE_COMMITTED_H
#define ORLOP_SERVER_NODE_COMMITTED_H

#include "server/node/stage.h"

struct committed {              /* zeroed: empty; used again for each run */
    struct raft_entry *entries; /* their data is the works' */
    size_t count, cap;
    int watch_demand;
    struct stage_work *last; /* gets the run */
    bool cut;                /* the run has ended early, at `count` and `last` */
};

/* Everything behind `applied` that may be applied now: what raft handed out, and what the works' own
 * sync has committed. */
void committed_gather(struct committed *c, struct list *works, uint64_t applied);
/* The run has ended at `applied`, before the last entry. What its work commits beyond that goes to a
 * new one behind it. */
void committed_cut(struct committed *c, struct list *works, uint64_t applied);
void committed_deinit(struct committed *c);

#endif
