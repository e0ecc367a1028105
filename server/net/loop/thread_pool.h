/* thread_pool -- the threads that run a member's blocking work, in order of arrival.
 *
 * libuv's pool is not used, because it belongs to the process. The jobs of an embedding program could occupy all of its
 * threads while they wait for the member.
 *
 * One thread starts with the pool, and the others when work has to wait. All end with the pool. */
#ifndef ORLOP_SERVER_NET_THREAD_POOL_H
#define ORLOP_SERVER_NET_THREAD_POOL_H

#include "base/err.h"
#include "base/list.h"

struct thread_pool;

struct thread_pool_job { /* embed it; the pool does not touch it once `run` is called */
    struct list link;
    void (*run)(struct thread_pool_job *job);
};

/* `begin` runs first on each thread, to set thread-local state, and may be NULL. */
MUST_CHECK err_t thread_pool_new(void (*begin)(void *ctx), void *ctx, struct thread_pool **out);
void thread_pool_add(struct thread_pool *p, struct thread_pool_job *job); /* from any thread */
void thread_pool_free(struct thread_pool *p);                             /* waits for all jobs; accepts NULL */

#endif
