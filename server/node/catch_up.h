/* catch_up -- applies the WAL's entries beyond the database, before a member runs.
 *
 * catch_up() is for tools, and applies what is committed. The WAL may not record that for its last entries: a member of
 * a cluster notes a commit some milliseconds later, and a sole voter commits by its own sync, which counts up to the
 * next membership change.
 *
 * catch_up_alone() is for --force-new-cluster and `recover`. The other members are lost, so nobody can tell which of the
 * last entries were committed. Everything that this member or its clients have seen is in its WAL, so the whole WAL
 * counts. A request without a response may be applied, as after any lost response. Only an entry that removes this member
 * ends the log, unless it is known to be committed. Then one synced write removes the others, so they cannot come back.
 *
 * A recovery adds two steps. Before, it appends committed entries that the member lacks, as a follower would, so a crash
 * or an error there leaves an ordinary member. And the write that removes the others also raises the revision, because
 * clients may have seen revisions that are lost (base/revision_raise.h). An entry adds less than 2^32, so the
 * first rise to the clock takes about 4,200 entries. Only the first, up to the size of the bump, count as a recovery.
 *
 * After either function the applier must be opened again. `rec` is updated to what a new WAL recovery would find. */
#ifndef ORLOP_SERVER_NODE_CATCH_UP_H
#define ORLOP_SERVER_NODE_CATCH_UP_H

#include "server/apply/applier.h"
#include "storage/wal/raft_log.h"

struct entry_sink {
    err_t (*take)(void *ctx, const struct raft_log_entry *entries, size_t count); /* borrows them */
    void *ctx;
};

struct recovery {
    uint64_t last_term, last_index; /* of the WAL, as the operator saw it; any other end is refused */
    /* Passes the committed entries after index `last` to the sink, in order. If it begins with the entry `last`, that is
     * compared with the WAL's. NULL: there are none. */
    err_t (*fetch)(void *ctx, uint64_t last, const struct entry_sink *sink, char *report, size_t size);
    void *ctx;
    uint64_t seen_revision; /* the highest that a backup shows; the bump passes it too */
    bool is_automatic;      /* a cluster's only member just raises its revision, and succeeds no other history */
    bool is_for_boot;       /* with that: no write is known to be lost, so the bump is small */
};

struct catch_up {
    struct raft_log *log;
    struct raft_log_recovered *rec;
    struct applier *applier;
    uint64_t member_id, applied_index;
    struct kv_store *store;
    uint64_t unix_ms;
};

/* On error `report` says what happened. */
MUST_CHECK err_t catch_up(const struct catch_up *c, char *report, size_t size);
/* `recovery` may be NULL. ERR_CONFIG: this member is not in its own cluster, or the WAL is not as `recovery` expects. */
MUST_CHECK err_t catch_up_alone(const struct catch_up *c, const struct recovery *recovery, char *report, size_t size);

#endif
