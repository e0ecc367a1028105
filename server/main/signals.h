/* signals -- SIGINT and SIGTERM, which end the process. None is ever lost.
 *
 * They are blocked on every thread, from the start of the program on: what is blocked the kernel
 * keeps, also for the first process of a container, for which it throws away what nobody handles.
 * One thread takes them, and knows what they mean at the moment:
 *
 *     STARTING   the process ends at once: a start may wait long for other members
 *     SERVING    stop() is called
 *     HELD       signals_received() tells, whoever began something asks for it
 *
 *     STARTING ──signals_serve()──► SERVING ──signals_hold()──► HELD ──signals_resume()──► STARTING
 *         └───────────────────────signals_hold()────────────────┘ */
#ifndef ORLOP_SERVER_SIGNALS_H
#define ORLOP_SERVER_SIGNALS_H

#include <stdatomic.h>
#include <stdbool.h>

#include "base/err.h"

struct signals;

/* Before there is another thread: those to come inherit it. */
void signals_block(void);
/* For programs that handle signals in another way. */
void signals_unblock(void);

/* For the rest of the process, in STARTING. Whenever `idle_s` have passed without a signal, the
 * thread calls idle(). */
MUST_CHECK err_t signals_new(unsigned idle_s, void (*idle)(void), struct signals **out);

/* stop() comes from the thread, for each signal. */
void signals_serve(struct signals *e, void (*stop)(void *ctx, int signal), void *ctx);
void signals_hold(struct signals *e);   /* stop() is not called afterwards */
bool signals_resume(struct signals *e); /* false: a signal came, and the process is to end */

/* The last one that came while SERVING or HELD; 0: none. Valid as long as the process lives. */
const atomic_int *signals_received(const struct signals *e);

/* Ends the process as its parent expects: by that signal; as the first process, which no signal of
 * its own ends, with status 0. */
_Noreturn void signals_exit_by(int signal);

#endif
