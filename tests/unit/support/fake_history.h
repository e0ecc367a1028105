/* fake_history -- a watch_history on top of a function that yields complete events in order. Its view is a struct
 * fake_history. Bodies and previous values reach the hub only through load(). */
#ifndef ORLOP_TESTS_UNIT_SUPPORT_FAKE_HISTORY_H
#define ORLOP_TESTS_UNIT_SUPPORT_FAKE_HISTORY_H

#include "watch/watch_hub.h"

struct fake_history {
    err_t (*events)(void *ctx, int64_t from_rev, int64_t to_rev, bool want_prev,
                    bool (*each)(void *each_ctx, const struct watch_event *e), void *each_ctx);
    void *ctx;
    uint64_t by_key_changes_min; /* by_key() is refused for fewer changes; 0: always */
    size_t reads, events_read, bodies_loaded, prevs_loaded;
};

err_t fake_history_by_revision(void *view, const struct watch_read *r);
err_t fake_history_by_key(void *view, const struct watch_read *r, uint64_t changes);
err_t fake_history_load(void *view, const struct watch_load *l);
extern const struct watch_history fake_history;

#endif
