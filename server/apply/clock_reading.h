/* clock_reading -- a moment by a machine's clocks, from which a later process can tell how much time has passed.
 *
 * The leader adds a reading to the entries that grant or checkpoint leases, and the lease's row keeps it as its date
 * (server/node/lessor.h). Both fields have the three numbers, big-endian. etcd and releases before 0.13.0 skip them, and
 * drop the reading whenever they rewrite the row. */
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

/* The time from one reading to another, which is negative if a clock has gone back. Within one boot, the uptime and the
 * wall clock each give a bound. Otherwise only the wall clock says anything. */
struct clock_progress {
    bool is_known;
    int64_t least_ms, most_ms;
};
struct clock_progress clock_reading_progress(const struct clock_reading *then, const struct clock_reading *now);
bool clock_reading_has_same_boot(const struct clock_reading *a, const struct clock_reading *b);
/* The reading `ms` later, or earlier. Before the boot, it has only the wall clock. */
struct clock_reading clock_reading_moved(const struct clock_reading *r, int64_t ms);
/* For two readings of one boot: the wall clock was set between them. */
bool clock_reading_has_stepped(const struct clock_reading *then, const struct clock_reading *now);

struct bytes clock_reading_encode(const struct clock_reading *r, uint8_t out[CLOCK_READING_BYTES]);
struct clock_reading clock_reading_decode(struct bytes field); /* zeroed if the field is empty or malformed */
/* Replaces *block, in which the encoded InternalRaftRequest `envelope` lies, by a copy that has the reading too. */
void clock_reading_attach(struct raft_block **block, struct bytes envelope, const struct clock_reading *r);

#endif
