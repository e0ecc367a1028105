/* witness -- the contract between a member and the store that casts the third vote for two voters.
 *
 * A witness is a sequence of immutable records, numbered from 0. The newest one is its state. A member changes that state
 * by creating the next record, which fails if it exists. So a call may take effect late, twice or without a response,
 * and a read may be stale. raft_witness.c has the rules. */
#ifndef ORLOP_RAFT_WITNESS_H
#define ORLOP_RAFT_WITNESS_H

#include <stdint.h>

#define WITNESS_CLAIMED UINT64_MAX /* as an index: every entry of the term, present and future */

struct witness_record { /* the first one is all zero */
    uint64_t version;
    uint64_t term, owner; /* the witness has voted for `owner` in `term`, */
    uint64_t index;       /* and counts as having its log up to here */
};

enum witness_op {
    WITNESS_READ,   /* find the newest record; `record` is the newest that the caller knows */
    WITNESS_WRITE,  /* create `record`, unless its version exists */
    WITNESS_CREATE, /* create the first record of a new witness */
    WITNESS_RETIRE, /* delete the first record, which makes the witness lost */
};

struct witness_call {
    enum witness_op op;
    uint64_t witness; /* its ID: random, and never used again */
    struct witness_record record;
};

enum witness_state {
    WITNESS_UNKNOWN, /* there is no result yet */
    WITNESS_READY,
    WITNESS_UNREACHABLE, /* the call may still take effect */
    WITNESS_LOST,        /* the first record is gone, or the newest that the caller knew */
};

struct witness_result {
    enum witness_state state;
    struct witness_record record; /* WITNESS_READY: the one that was written, or else the newest */
};

#endif
