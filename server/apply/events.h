/* events -- turns the changes of a run into one watch batch: every event encoded once, for all watchers. */
#ifndef ORLOP_SERVER_APPLY_EVENTS_H
#define ORLOP_SERVER_APPLY_EVENTS_H

#include "proto/wire.h"
#include "storage/kv/kv_store.h"
#include "watch/watch_hub.h"

enum { EVENT_TYPE = 1, EVENT_KV = 2, EVENT_PREV_KV = 3 }; /* fields of mvccpb.Event */

struct event_recorder { /* zeroed = nobody watches, records nothing */
    int demand;         /* watch_hub_demand() */
    /* A reference. NULL: they are unknown, so the demand holds for all keys. */
    struct watch_prev_ranges *prev_ranges;
    struct buf storage; /* keys and bodies, one after the other */
    struct recorded_event *items;
    size_t count, cap;
};

/* Whether event_recorder_put() has a use for the previous pair of a key that existed. */
static inline bool event_recorder_wants_prev(const struct event_recorder *r)
{
    return r->demand == WATCH_EVENTS_WITH_PREV;
}
/* Whether event_recorder_delete() has a use for the previous pairs of these keys. */
bool event_recorder_wants_deleted(const struct event_recorder *r, struct kv_range keys);
/* `prev` NULL: the key did not exist, or nobody wants it. */
void event_recorder_put(struct event_recorder *r, const struct kv_pair *now, const struct kv_pair *prev);
/* `prev` NULL: nobody wants it. */
void event_recorder_delete(struct event_recorder *r, struct bytes key, const struct kv_pair *prev, int64_t rev);
/* A batch with one reference that covers [first_rev, last_rev], or NULL when nothing was asked for; empties the recorder. */
struct watch_batch *event_recorder_take(struct event_recorder *r, int64_t first_rev, int64_t last_rev);
void event_recorder_deinit(struct event_recorder *r);

#endif
