/* watch_prev_ranges -- the ranges of the watchers with prev_kv, in all hubs of a member.
 *
 * The applier asks here before it reads the values of the keys that it deletes. That is only an optimisation: a watcher
 * whose event lacks the previous value reads it from history.
 *
 * Any thread. */
#ifndef ORLOP_WATCH_WATCH_PREV_RANGES_H
#define ORLOP_WATCH_WATCH_PREV_RANGES_H

#include "watch/watch_index.h"

struct watch_prev_ranges;

struct watch_prev_ranges *watch_prev_ranges_new(uint64_t seed); /* with one reference */
struct watch_prev_ranges *watch_prev_ranges_ref(struct watch_prev_ranges *p);
void watch_prev_ranges_unref(struct watch_prev_ranges *p); /* NULL is fine */

/* Copies the range. The result is for watch_prev_ranges_remove(). */
struct watch_range *watch_prev_ranges_add(struct watch_prev_ranges *p, const struct watch_range *watched);
void watch_prev_ranges_remove(struct watch_prev_ranges *p, struct watch_range *added);
/* As watch_index_overlaps(). */
bool watch_prev_ranges_overlap(struct watch_prev_ranges *p, struct bytes begin, struct bytes end);

#endif
