/* clock_reading -- a moment by a machine's clocks, from which a later process can tell how much time has passed.
 *
 * A member that keeps TTLs over a restart (server/node/node_checkpoint.h) adds a reading to the entries that grant or
 * checkpoint leases, and the lease's row keeps it. Both fields have the three numbers, big-endian. etcd and releases
 * before 0.13.0 skip them, and drop the reading whenever they rewrite the row. */
#ifndef ORLOP_SERVER_APPLY_CLOCK_READING_H
#define ORLOP_SERVER_APPLY_CLOCK_READING_H

#include "raft/raft.h"

enum {
    CLOCK_READING_BYTES = 24,
    CLOCK_READING_SKEW_MS = 1000, /* wall clocks that differ by no more than this count as the same clock */
};

struct clock_reading {
    uint64_t boot;      /* a hash of the boot ID; 0: unknown */
    uint64_t uptime_ms; /* since that boot, including suspension; 0: there is no reading */
    uint64_t unix_ms;   /* 0: the wall clock is not set */
};

/* How much time has certainly passed from `then` to `now`, if the wall clocks are right or unknown. */
uint64_t clock_reading_elapsed_ms(const struct clock_reading *then, const struct clock_reading *now);
/* For two readings of one boot: the wall clock was set between them. */
bool clock_reading_has_stepped(const struct clock_reading *then, const struct clock_reading *now);

struct bytes clock_reading_encode(const struct clock_reading *r, uint8_t out[CLOCK_READING_BYTES]);
struct clock_reading clock_reading_decode(struct bytes field); /* zeroed if the field is empty or malformed */
/* A new block with one reference: the encoded InternalRaftRequest `envelope` with the reading added. */
struct raft_block *clock_reading_attach(struct bytes envelope, const struct clock_reading *r);

#endif
