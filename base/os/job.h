/* job -- runs one piece of background work at a time, on a thread that ends with it.
 *
 * For work that blocks for too long to share a pool, or has no event loop. Calls for one job must not overlap. */
#ifndef ORLOP_BASE_OS_JOB_H
#define ORLOP_BASE_OS_JOB_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct job { /* starts zeroed */
    const char *name;
    void (*run)(void *ctx);
    void *ctx;
    pthread_t thread;
    bool has_thread;
    atomic_bool is_done;
    atomic_bool should_stop; /* for `run` to poll */
};

/* Waits for the previous work. `name`, of at most 15 bytes, is the thread's. False: no thread could be started. */
bool job_start(struct job *j, const char *name, void (*run)(void *ctx), void *ctx);
/* After false, everything that the work has written can be read. */
bool job_is_running(const struct job *j);
bool job_await(struct job *j, uint64_t deadline_ms); /* of clock_monotonic_ms(). False: it still runs */
void job_stop(struct job *j);                        /* sets should_stop, and waits */

#endif
