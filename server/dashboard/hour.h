/* hour -- how busy and how quick a member was during the last hour: one sample every ten seconds, in
 * a ring.
 *
 * Whoever samples hands over counters and histograms as they stand; a sample is what was added to
 * them since the one before. */
#ifndef ORLOP_SERVER_DASHBOARD_HOUR_H
#define ORLOP_SERVER_DASHBOARD_HOUR_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/histogram.h"

enum { HOUR_EVERY_MS = 10000, HOUR_SAMPLES = 360 };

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

struct hour_buckets { /* the sum of histograms with the same ones */
    const struct histogram *like;
    uint64_t counts[HISTOGRAM_BUCKETS_MAX + 1];
};

struct hour_counts {
    uint64_t counters[HOUR_COUNTERS];
    struct hour_buckets times[HOUR_TIMES];
};

struct hour { /* zeroed: no sample yet */
    struct hour_counts before;
    uint64_t at_ms; /* when that was; 0: never */
    struct hour_sample {
        float per_second[HOUR_COUNTERS];
        float median_ms[HOUR_TIMES],
            slowest_ms[HOUR_TIMES]; /* the latter: all but one in a hundred; below 0: there was none */
    } samples[HOUR_SAMPLES];
    size_t count, next;
};

void hour_add(struct hour_buckets *b, const struct histogram *h);
bool hour_is_due(const struct hour *h, uint64_t now_ms);
void hour_note(struct hour *h, uint64_t now_ms, const struct hour_counts *now);
/* Adds a finished sample, in a ring that does not use hour_note(). Values below 0 are unknown. */
void hour_push(struct hour *h, const struct hour_sample *s);
bool hour_newest(const struct hour *h, struct hour_sample *out); /* false: there is none yet */
/* An object of lists, oldest sample first: "writes": [1.5, ...], "write_p50": [2.1, null, ...],
 * "write_p99", ... */
void hour_json(const struct hour *h, struct buf *out);

#endif
