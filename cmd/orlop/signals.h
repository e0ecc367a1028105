/* signals -- handles SIGINT and SIGTERM on a dedicated thread, so that none is lost.
 *
 * Both are blocked on every thread from the start of the program. The kernel keeps a blocked signal pending even for PID 1 of a
 * container, where it discards signals that have no handler. One thread waits for them, and acts on the current state:
 *
 *     STARTING   exit at once, because startup may wait a long time for other members
 *     SERVING    call stop()
 *     HELD       only record the signal
 *
 * signals_serve(), signals_hold() and signals_resume() enter SERVING, HELD and STARTING. */
#ifndef ORLOP_CMD_ORLOP_SIGNALS_H
#define ORLOP_CMD_ORLOP_SIGNALS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

struct signals;

/* Call it before starting any thread: new threads inherit the signal mask. */
void signals_block(void);
/* For programs that handle signals in another way. */
void signals_unblock(void);

/* Starts the thread, in STARTING, for the life of the process. It calls idle() after every `idle_s` without a signal,
 * and before_exit() when a signal ends the process in STARTING. */
MUST_CHECK err_t signals_new(unsigned idle_s, void (*idle)(void), void (*before_exit)(void), struct signals **out);

/* stop() is called on the signal thread, once per signal. */
void signals_serve(struct signals *e, void (*stop)(void *ctx, int signal), void *ctx);
void signals_hold(struct signals *e);   /* stop() is not called afterwards */
bool signals_resume(struct signals *e); /* false: a signal arrived, and the process must exit */

/* If the process still runs `ms` after the first signal, overdue() is called on another thread, and the process exits by that
 * signal. A zeroed limit: none, and overdue() is not called any more. */
struct signals_limit {
    uint64_t ms;
    uint64_t delay_ms_max; /* that signals_delay_limit() can add */
    void (*overdue)(void *ctx);
    void *ctx;
};
void signals_set_limit(struct signals *e, struct signals_limit limit);
/* From any thread: the limit counts from now on. False: a second signal has asked for haste, and nothing is delayed. */
bool signals_delay_limit(struct signals *e);

/* The last signal received while SERVING or HELD; 0: none. Valid as long as the process lives. */
const atomic_int *signals_received(const struct signals *e);

/* Terminates the process by that signal, as its parent expects. PID 1 cannot kill itself, so it exits with status 0. */
_Noreturn void signals_exit_by(int signal);

#endif
