/* pacer -- decides how fast a member's background work runs, and last how fast it admits writes. A step function.
 *
 * Pressure rises while writes wait for storage, and with the backlog of RocksDB's compactions:
 *
 *   no writes            everything runs at full speed
 *   pressure 0 to 50     PACER_OPTIONAL slows down from half of the time to a sixteenth
 *   pressure 50 to 100   PACER_REMOVAL slows down from half of the time to a fifth
 *   backlog above 40 %   writes are limited, so that RocksDB catches up before it has to stop them
 *
 * Nothing ever stops. Latency alone does not limit writes, since that would only add to it.
 *
 * Thousands of tiny commits a second take CPU time that upkeep needs, so writes may also be gathered for a few
 * milliseconds, and longer under pressure. That would slow down clients that send their next write only after a response.
 * The pacer therefore tries the other setting for one step now and then, and gathers only while that costs no throughput. */
#ifndef ORLOP_SERVER_NODE_PACER_H
#define ORLOP_SERVER_NODE_PACER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { PACER_STEP_MS = 50, PACER_GATHERED_PER_MS = 11 };

enum pacer_class {
    PACER_OPTIONAL, /* scrubs, base backups, usage counts, a change of the storage format */
    PACER_REMOVAL,  /* of compacted rows */
    PACER_CLASSES
};

struct pacer_input { /* since the last step */
    uint64_t elapsed_ms;
    bool has_writes;
    uint64_t proposals;       /* that this member has queued */
    bool is_concurrent;       /* several of them at once */
    uint64_t write_delay_ms;  /* the longest that one has waited for storage */
    unsigned backlog_percent; /* at 100, RocksDB stalls writes */
};

struct pacer { /* zeroed: idle */
    unsigned delay_pressure, pressure;
    bool gathers;
    uint64_t rate;                                 /* proposals a second, smoothed */
    unsigned steps;                                /* at a high rate, since the last trial */
    uint64_t write_us_per_ms;                      /* of estimated work (write_work.h); 0: no limit */
    _Atomic unsigned pause_percent[PACER_CLASSES]; /* of the time that a piece of work took */
};

void pacer_step(struct pacer *p, const struct pacer_input *in);
/* How long after the last proposals the next ones wait, unless there are PACER_GATHERED_PER_MS times as many. */
uint64_t pacer_gather_ms(const struct pacer *p);
/* Any thread: the pause after a piece of work. */
uint64_t pacer_pause_ms(const struct pacer *p, enum pacer_class class, uint64_t took_ns);
bool pacer_is_idle(const struct pacer *p);

#endif
