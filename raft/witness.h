/* witness -- the contract between a member and the store that casts the third vote for two voters.
 *
 * A witness is a sequence of immutable records, numbered from 0. The newest one is its state. A member changes that state
 * by creating the next record, which fails if it exists. So a call may take effect late, twice or without a response,
 * and a read may be stale.
 *
 * Beside the records, each voter overwrites a pulse of its own while its cluster works. A pulse only ever makes a member
 * refuse something, so it needs no atomic write, and outlives the witness. raft_witness.c has the rules. */
#ifndef ORLOP_RAFT_WITNESS_H
#define ORLOP_RAFT_WITNESS_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/crc32c.h"

#define WITNESS_CLAIMED UINT64_MAX /* as an index: every entry of the term, present and future */

struct witness_record { /* the first one is all zero */
    uint64_t version;
    uint64_t term, owner; /* the witness has voted for `owner` in `term`, */
    uint64_t index;       /* and counts as having its log up to here */
};

struct witness_pulse {    /* all zero: none */
    uint64_t term, index; /* of a committed entry of the member's current term */
    uint64_t beat;        /* differs from that of its last pulse */
};

/* What the other voter's pulse says while that voter holds the claim. The numbers are sent to `orlopctl recover`. */
enum witness_partner {
    WITNESS_PARTNER_STILL,
    WITNESS_PARTNER_UNKNOWN, /* it was not watched for long enough */
    WITNESS_PARTNER_SERVES,
};

enum witness_op {
    WITNESS_NO_CALL,
    WITNESS_READ,   /* find the newest record; `record` is the newest that the caller knows */
    WITNESS_WRITE,  /* create `record`, unless its version exists */
    WITNESS_CREATE, /* create the first record of a new witness */
    WITNESS_RETIRE, /* delete the first record, which makes the witness lost */
};

struct witness_call {
    enum witness_op op;
    /* Its ID: random, and never used again. 0: the caller's cluster works and has none. The call then retires the witness
     * that last served `address`, because the cluster of that witness has been replaced. */
    uint64_t witness;
    uint32_t address; /* witness_address() of the caller's first peer URL */
    struct witness_record record;
    uint64_t voters[2];         /* WITNESS_READ and WITNESS_WRITE: the caller, and the other one */
    struct witness_pulse pulse; /* WITNESS_READ: the caller's, to be stored; or none */
};

static inline uint32_t witness_address(const char *peer_url)
{
    return crc32c_update(0, peer_url, strlen(peer_url));
}

enum witness_state {
    WITNESS_UNKNOWN, /* there is no result yet */
    WITNESS_READY,
    WITNESS_UNREACHABLE, /* the call may still take effect */
    WITNESS_LOST,        /* the first record is gone, or the newest that the caller knew */
};

struct witness_result {
    enum witness_state state;
    struct witness_record record; /* WITNESS_READY: the one that was written, or else the newest */
    /* The store is not just away or empty. It shows that the witness was retired, or that the record that the caller
     * knew was overwritten. */
    bool revoked;
    struct witness_pulse pulses[2]; /* of call.voters, unless WITNESS_UNREACHABLE */
};

#endif
