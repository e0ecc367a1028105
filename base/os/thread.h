/* thread -- threads that no signal lands on: signals are the program's, and go to its own
 * threads. */
#ifndef ORLOP_BASE_THREAD_H
#define ORLOP_BASE_THREAD_H

#include <pthread.h>

#include "base/err.h"

MUST_CHECK err_t thread_start(pthread_t *thread, void *(*run)(void *), void *arg);
/* Its time limits are of CLOCK_MONOTONIC: the wall clock may be set back. */
void thread_cond_init(pthread_cond_t *cond);

#endif
