/* revision_times -- maps a timestamp to the revision that the cluster had at that time, or to an error.
 *
 * Stamps. Time is divided into slots of REVISION_TIMES_SLOT_MS. The leader adds a stamp with its wall clock to the
 * first entry that it appends in each slot (node_stamps.c). A stamp is a field of InternalRaftRequest that etcd and
 * older releases skip, so it needs no entry and no fsync of its own, and it is durable together with the write.
 *
 * Rows. Applying a stamp stores a row {time, revision before the entry} in the batch of that entry. Rows travel with
 * snapshots and base backups, and a compaction removes them with the history. They are in KV_META_LOCAL, outside every
 * hash, because etcd and older releases have none.
 *
 *   "times/head"             struct revision_times, without `store` and the flags
 *   "times/row/" + index     time, revision, step, flags
 *
 * A timestamp between two rows maps to the revision of the later row. It maps to an error if:
 *   1. writes without a stamp lie between the two: etcd or an older release led or ran on this directory, or the data
 *      was imported or restored; or a new cluster was forced, and the old one may have had writes that this one lacks;
 *   2. the clock skipped that time, or showed it twice;
 *   3. the clock was stepped afterwards and not stepped back, so either that clock or today's is wrong;
 *   4. it lies in a restart or a leader change that may have hidden a clock step. No monotonic clock spans those, so the
 *      evidence is a backward step, before or after, that would fit into the pause. */
#ifndef ORLOP_SERVER_APPLY_REVISION_TIMES_H
#define ORLOP_SERVER_APPLY_REVISION_TIMES_H

#include "raft/raft.h"
#include "storage/kv/kv_store.h"

enum {
    REVISION_TIMES_SLOT_MS = 250,  /* the resolution; it divides a second, so whole seconds are exact */
    REVISION_TIMES_STEP_MS = 1000, /* clocks that differ by no more than this count as the same clock */
};

struct time_stamp {
    uint64_t term; /* of the leader that made it; a stamp in an entry of another term is ignored */
    uint64_t unix_ms;
    bool measured;   /* this clock was compared with the clock of the previous stamp */
    int64_t step_ms; /* if so: how far this clock is ahead of that one; 0 if it is the same clock */
};

/* A new block with one reference: the encoded InternalRaftRequest `envelope` with the stamp added. */
struct raft_block *time_stamp_attach(struct bytes envelope, const struct time_stamp *stamp);
/* Decodes the value of the field. */
MUST_CHECK bool time_stamp_decode(struct bytes field, struct time_stamp *out);

/* --- recording, on the apply stage ---------------------------------------------------------------------------- */

struct revision_times {
    struct kv_store *store;
    uint64_t term;          /* of the newest stamp */
    int64_t revision;       /* every write from the newest row up to this revision is covered by its stamp */
    uint64_t row_index;     /* of the newest row; 0: there is none */
    uint64_t row_unix_ms;   /* its time */
    int64_t plain_revision; /* its revision if the next row may replace it, else 0 */
    int64_t net_step_ms;    /* the sum of the steps since the last restart that may have undone them */
    bool changed;           /* the head row must be written */
    bool pruning;           /* rows of compacted history are left */
};

MUST_CHECK err_t revision_times_open(struct revision_times *t, struct kv_store *store, struct kv_view *view);
/* The rest is called inside a run. This one comes before the stamped entry is applied. */
MUST_CHECK err_t revision_times_stamp(struct revision_times *t, uint64_t index, const struct time_stamp *stamp);
/* After each entry. */
void revision_times_applied(struct revision_times *t, uint64_t term, int64_t revision_before);
/* Makes the time from the newest stamp to the next one unknown (rule 1). */
void revision_times_interrupt(struct revision_times *t);
/* After a compaction. Removes a bounded number of rows; the following stamps remove the rest. */
MUST_CHECK err_t revision_times_prune(struct revision_times *t);
/* Before the commit. */
void revision_times_seal(struct revision_times *t);

/* --- lookup, on any thread ------------------------------------------------------------------------------------ */

enum time_verdict {
    TIME_KNOWN,
    TIME_BEFORE_CLUSTER, /* the cluster was created later, and empty: `revision` is 1 */
    TIME_NOT_RECORDED,   /* rule 1 */
    TIME_CLOCK_STEP,     /* rules 2 and 4 */
    TIME_OTHER_CLOCK,    /* rule 3: `revision` is the answer by the clock of that time */
    TIME_COMPACTED,
    TIME_FUTURE,
};

struct time_answer {
    enum time_verdict verdict;
    int64_t revision;
};

/* The revision at the start of the slot of `unix_ms`. `now` is the stamp that this member would make now, and `view`
 * holds every write acknowledged before `unix_ms`. Reads every row: call it from a worker. */
MUST_CHECK err_t revision_times_find(struct kv_view *view, const struct time_stamp *now, uint64_t unix_ms,
                                     struct time_answer *out);
/* The most that the clock may have jumped ahead at once since `unix_ms`: by a step, or unseen in a restart. A jump that has
 * been undone does not count. The rest is as above. */
MUST_CHECK err_t revision_times_longest_jump(struct kv_view *view, const struct time_stamp *now, uint64_t unix_ms,
                                             uint64_t *jump_ms);

#endif
