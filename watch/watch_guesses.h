/* watch_guesses -- where the change before an event probably is.
 *
 * Looking that up by key takes a third of a replay with prev_kv. But a long replay has often passed that change already,
 * so this table remembers the last one of each key. Keys can displace each other, and several replays may take turns,
 * so the store must verify a guess. */
#ifndef ORLOP_WATCH_WATCH_GUESSES_H
#define ORLOP_WATCH_WATCH_GUESSES_H

#include "watch/watch_hub.h"

struct watch_guesses { /* zeroed: it has no memory */
    struct watch_guess *slots;
    size_t count;
};

void watch_guesses_init(struct watch_guesses *g, size_t bytes);
void watch_guesses_deinit(struct watch_guesses *g);
size_t watch_guesses_bytes(const struct watch_guesses *g);
/* Sets the event's guess, if there is one, and remembers the event. */
void watch_guesses_pass(struct watch_guesses *g, struct watch_event *e);

#endif
