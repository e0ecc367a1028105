/* fitness -- tests that a store creates an object only once, on which the witness's vote depends. Calls block.
 *
 *   witness/test/exclusive   is created again: some stores ignore the condition
 *   witness/test/<random>    is created by several writers at once, and deleted: others check first and write later
 *
 * The second test can miss a short gap between check and write, so it is repeated for as long as the member runs. */
#ifndef ORLOP_SERVER_WITNESS_FITNESS_H
#define ORLOP_SERVER_WITNESS_FITNESS_H

#include "base/prng.h"
#include "server/backup/target.h"

#define FITNESS_NOT_ATOMIC                                                                                             \
    "the store let two writers create the same object in spite of If-None-Match, so it could vote for both servers; "  \
    "use a store with atomic conditional writes, and restart this member"

enum { FITNESS_RIVALS = 2 };

struct fitness {
    struct backup_target *rivals[FITNESS_RIVALS]; /* the same store; the owner opens and closes them */
    struct prng names;                            /* the owner seeds it */
    unsigned races;
    uint64_t tested_until_ms, pause_ms;
    bool unfit; /* two writers have won once */
};

/* ERR_CONFIG: the store ignores the condition. The target's report explains every error. */
MUST_CHECK err_t fitness_test_condition(struct backup_target *t);
/* Runs both tests until they have passed. Unless the caller is `urgent`, it repeats them after a minute, and then less
 * often. ERR_CONFIG: the store is unfit. */
MUST_CHECK err_t fitness_check(struct fitness *f, struct backup_target *t, uint64_t now_ms, bool urgent);

#endif
