/* log_queue -- writes log lines to one output on a thread of its own, so that a slow or stuck output only loses lines.
 *
 * Invariants:
 *   1. Adding a line never waits for the output.
 *   2. Lines arrive in order and one at a time. They are dropped only while the output is 1 MiB behind, and a later line
 *      counts those.
 *   3. No line leaves the queue after log_queue_stop().
 *
 * A function that waits subtracts its time from `*budget_ms`, so that several queues can share one timeout. */
#ifndef ORLOP_SERVER_LOG_LOG_QUEUE_H
#define ORLOP_SERVER_LOG_LOG_QUEUE_H

#include "base/bytes.h"
#include "server/log/log.h"

struct log_queue;

/* Owns the output, also after an error. `console` is the format of the line that counts lost ones. */
MUST_CHECK err_t log_queue_open(struct log_output output, bool console, struct log_queue **out);
/* From any thread. The line has no newline at its end. */
void log_queue_add(struct log_queue *q, enum log_level level, struct bytes line);
/* Waits until the output has had the lines so far. Async-signal-safe. */
void log_queue_flush(const struct log_queue *q, unsigned *budget_ms);

/* Call these three in this order. */
void log_queue_stop(struct log_queue *q);
void log_queue_join(struct log_queue *q, unsigned *budget_ms); /* a thread that is still stuck then ends by itself */
void log_queue_free(struct log_queue *q);

#endif
