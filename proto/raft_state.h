/* raft_state -- what a member must find again after a crash, as raft, the log and snapshots know
 * it: raftpb.HardState, and raftpb.ConfState without joint consensus. */
#ifndef ORLOP_PROTO_RAFT_STATE_H
#define ORLOP_PROTO_RAFT_STATE_H

#include <stdint.h>

struct raft_hard_state {
    uint64_t term, vote, commit;
};

/* Member ids, sorted ascending. */
enum { RAFT_VOTERS_MAX = 16, RAFT_LEARNERS_MAX = 16 };
struct raft_conf {
    uint64_t voters[RAFT_VOTERS_MAX], learners[RAFT_LEARNERS_MAX];
    uint32_t voter_count, learner_count;
    uint64_t witness; /* its ID, with two voters only; 0: none. Not part of raftpb.ConfState */
};

#endif
