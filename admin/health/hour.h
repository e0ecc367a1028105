/* hour -- a member's load and latencies during the last hour: a ring with one sample for every ten seconds.
 *
 * The caller passes cumulative counters and histograms. A sample is their difference from the previous call. */
#ifndef ORLOP_ADMIN_HEALTH_HOUR_H
#define ORLOP_ADMIN_HEALTH_HOUR_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/histogram.h"

enum { HOUR_EVERY_MS = 10000, HOUR_SAMPLES = 360, HOUR_SYNC_WINDOW = 30 /* samples */, HOUR_SYNCS_MIN = 100 };

#define HOUR_COUNTER_LIST(X)                                                                                           \
    X(WRITES, "writes")                                                                                                \
    X(READS, "reads")                                                                                                  \
    X(EVENTS, "events")
#define HOUR_TIME_LIST(X)                                                                                              \
    X(WRITE, "write")                                                                                                  \
    X(READ, "read")                                                                                                    \
    X(SYNC, "sync")

#define HOUR_ENUM(id, word) HOUR_##id,
enum hour_counter { HOUR_COUNTER_LIST(HOUR_ENUM) HOUR_COUNTERS };
enum hour_time { HOUR_TIME_LIST(HOUR_ENUM) HOUR_TIMES };
#undef HOUR_ENUM

struct hour_buckets { /* the sum of histograms with equal bucket bounds */
    const struct histogram *like;
    uint64_t counts[HISTOGRAM_BUCKETS_MAX + 1];
};

struct hour_counts {
    uint64_t counters[HOUR_COUNTERS];
    struct hour_buckets times[HOUR_TIMES];
    int64_t db_bytes; /* kept as it is, not as a difference */
};

struct hour { /* zeroed: no sample yet */
    struct hour_counts before;
    uint64_t at_ms;               /* when `before` was noted; 0: never */
    struct hour_buckets syncs[2]; /* at the start of the previous window, and of the current one */
    struct hour_sample {
        float per_second[HOUR_COUNTERS];
        float median_ms[HOUR_TIMES], slowest_ms[HOUR_TIMES]; /* p50 and p99; below 0: nothing was observed */
    } samples[HOUR_SAMPLES];
    int64_t db_bytes[HOUR_SAMPLES]; /* at the end of each sample of hour_note() */
    size_t count, next;
};

void hour_add(struct hour_buckets *b, const struct histogram *h);
bool hour_is_due(const struct hour *h, uint64_t now_ms);
void hour_note(struct hour *h, uint64_t now_ms, const struct hour_counts *now);
/* Adds a finished sample, in a ring that does not use hour_note(). Values below 0 are unknown. */
void hour_push(struct hour *h, const struct hour_sample *s);
bool hour_newest(const struct hour *h, struct hour_sample *out); /* false: there is none yet */
/* The p99 fsync latency of the last five to ten minutes; -1: there were fewer than HOUR_SYNCS_MIN, and hardly any
 * very slow ones. */
int64_t hour_sync_p99_us(const struct hour *h, const struct histogram *syncs);
/* An object of lists, oldest sample first: "writes": [1.5, ...], "write_p50": [2.1, null, ...],
 * "write_p99", ... */
void hour_json(const struct hour *h, struct buf *out);
void hour_sizes_json(const struct hour *h, const char *name, struct buf *out); /* db_bytes, as such a list */

#endif
