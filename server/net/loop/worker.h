/* worker -- the thread beside the loop: log, disk and apply.
 *
 * Work is handed over in lists, at most one list per turn of the loop, and comes back the same way. While the thread
 * runs a batch, everything posted joins the next one: that is group commit. */
#ifndef ORLOP_SERVER_NET_WORKER_H
#define ORLOP_SERVER_NET_WORKER_H

#include "base/err.h"
#include "base/list.h"
#include "server/net/loop/runtime.h"

struct worker_thread;

/* Starts the thread. `wants_turn` is called on it when completed items wait and the last collect had emptied the list, and
 * after worker_thread_ask_for_turn(). `idle`: it has nothing else to do. */
MUST_CHECK err_t worker_thread_start(const struct worker_ops *ops, void (*wants_turn)(void *ctx, bool idle), void *ctx,
                                     struct worker_thread **out);
/* From any thread: has it call `wants_turn` at once. False: it is busy, and will not call it for this. */
bool worker_thread_ask_for_turn(struct worker_thread *s);
/* From inside `wants_turn`, before it waits for something else. False: it has work, or was asked for another turn. */
bool worker_thread_may_wait(struct worker_thread *s);
/* Moves all of `items` to the thread's queue, in order. True: they were brief, and something may be collected. */
bool worker_thread_submit(struct worker_thread *s, struct list *items);
/* Moves what is complete to the end of `done`; false when there is nothing. */
bool worker_thread_collect(struct worker_thread *s, struct list *done);
uint64_t worker_thread_cpu_ms(const struct worker_thread *s); /* 0: it has stopped */
/* Lets the thread finish everything that was submitted, then joins it. worker_thread_collect() still works afterwards. */
void worker_thread_stop(struct worker_thread *s);
void worker_thread_free(struct worker_thread *s); /* stopped; NULL is fine */

#endif
