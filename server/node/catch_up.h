/* catch_up -- applies what the log has beyond the tables before a member runs.
 *
 *   for a tool       catch_up(): what is committed. The log may not say so of its last entries: a member of several notes a commit
 *                    some milliseconds later, and one alone commits by its own sync, which counts as far as the next change of
 *                    the members
 *   for good, alone  catch_up_alone(): --force-new-cluster. The others are lost, and nobody can say any more which of the last
 *                    entries were committed. What this member, or a client of it, was ever told is in its log; so all of the log
 *                    counts. Of a request that was never answered nobody knows whether it was applied: it may be, as after any
 *                    other lost answer. Only an entry that removes this member ends the log, unless it is known to be committed.
 *                    Then the others are removed, in one synced write, so that they cannot come back.
 *
 * Both leave the applier to be opened anew. `rec` is what recovery found, and afterwards what it
 * would find. */
#ifndef ORLOP_SERVER_NODE_CATCH_UP_H
#define ORLOP_SERVER_NODE_CATCH_UP_H

#include "server/apply/applier.h"
#include "storage/wal/raft_log.h"

struct catch_up {
    struct raft_log *log;
    struct raft_log_recovered *rec;
    struct applier *applier;
    uint64_t member_id, applied_index;
};

/* On error `report` says what happened; ERR_CONFIG: this member is none of its own cluster. */
MUST_CHECK err_t catch_up(const struct catch_up *c, char *report, size_t size);
MUST_CHECK err_t catch_up_alone(const struct catch_up *c, char *report, size_t size);

#endif
