/* thread -- starts threads that block all signals but their own faults, so that signals go to the host's threads. */
#ifndef ORLOP_BASE_THREAD_H
#define ORLOP_BASE_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

#define THREAD_SHORTAGE "the process is at its limit of threads (ulimit -u, TasksMax or a container's pids limit)"
enum { THREAD_TRIALS_MAX = 8 };

MUST_CHECK err_t thread_start(pthread_t *thread, void *(*run)(void *), void *arg);
/* The deadline is of clock_monotonic_ms(). False: the thread still runs, and is not joined. */
bool thread_join_until(pthread_t thread, uint64_t deadline_ms);
/* Whether so many more threads can run at once, for a library that aborts when it gets none. It starts and ends them. */
bool thread_can_start(size_t count);
/* Timed waits use CLOCK_MONOTONIC, because the wall clock may be set back. */
void thread_cond_init(pthread_cond_t *cond);

#endif
