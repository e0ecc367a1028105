/* thread -- starts threads that block all signals but their own faults, so that signals go to the host's threads. */
#ifndef ORLOP_BASE_THREAD_H
#define ORLOP_BASE_THREAD_H

#include <pthread.h>

#include "base/err.h"

MUST_CHECK err_t thread_start(pthread_t *thread, void *(*run)(void *), void *arg);
/* Timed waits use CLOCK_MONOTONIC, because the wall clock may be set back. */
void thread_cond_init(pthread_cond_t *cond);

#endif
