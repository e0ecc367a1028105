/* turns -- which thread runs a client's event loop, and how the others wait.
 *
 * One thread at a time steps the loop. A thread that waits for a response does that itself if no other thread does, so a
 * blocking call costs no thread switch. The others sleep until their response is there, or the turn is free.
 *
 * Every function needs the client's lock, and those that wait release it meanwhile. */
#ifndef ORLOP_CLIENT_TURNS_H
#define ORLOP_CLIENT_TURNS_H

#include "client/orlop_private.h"

uint64_t turns_deadline_ms(int64_t timeout_ms); /* UINT64_MAX for a negative timeout */
bool turns_has_passed(uint64_t moment_ms);

/* Steps the loop once, or sleeps while another thread does. Afterwards, something may have changed for `s`. */
void turns_wait(struct orlop_client *c, const struct orlop_stream *s, uint64_t until_ms);
/* Until handle_wake_sleepers() for `s`, or with `wants_turn` until the turn is free. */
void turns_sleep_until(struct orlop_client *c, const struct orlop_stream *s, uint64_t until_ms, bool wants_turn);
/* The client's own thread leaves the loop to a caller that waits, and to its next call. A caller with a timeout of 0 only
 * polls, and needs that thread to keep stepping. */
void turns_note_call(struct orlop_client *c, int64_t timeout_ms);
void turns_pass(struct orlop_client *c, int64_t timeout_ms); /* for a thread that has stopped waiting */
/* Sends what was started, and makes the thread that steps look at its stream and its timers again. */
void turns_flush(struct orlop_client *c);

/* Around a wait for `s`. A thread that closes the stream or its client waits until all waiters have left. */
void turns_begin_wait(struct orlop_stream *s);
void turns_end_wait(struct orlop_stream *s);
struct orlop_reply *turns_take_answer(struct orlop_stream *s); /* without a wait; NULL: there is none */
/* NULL: none has arrived in time, or the stream has ended. */
struct orlop_reply *turns_next_answer(struct orlop_client *c, struct orlop_stream *s, uint64_t until_ms);

#endif
