/* event_history -- past events for a watch hub, read from a view. */
#ifndef ORLOP_SERVER_APPLY_EVENT_HISTORY_H
#define ORLOP_SERVER_APPLY_EVENT_HISTORY_H

#include "watch/watch_hub.h"

extern const struct watch_history event_history; /* its `view` is a struct kv_view */

#endif
