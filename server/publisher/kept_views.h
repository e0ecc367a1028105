/* kept_views -- the views that the scans of embedded callers keep between two pages.
 *
 * Each is a kv_view_copy(), so a compaction neither waits for a scan nor ends it. The member takes a view away when it would end
 * a RangeStream (server/rpc/list_progress.h), and before it closes its database. Any thread. */
#ifndef ORLOP_SERVER_PUBLISHER_KEPT_VIEWS_H
#define ORLOP_SERVER_PUBLISHER_KEPT_VIEWS_H

#include <pthread.h>
#include <stdint.h>

#include "base/list.h"

struct kv_view;

struct kept_view { /* in the scan's memory, under the lock */
    struct list link;
    struct kv_view *view; /* NULL: it was taken away */
    uint64_t used_ns;
};

struct kept_views {
    pthread_mutex_t lock;
    struct list all;      /* the least recently used first */
    _Atomic size_t count; /* also read without the lock */
};

void kept_views_init(struct kept_views *k);
void kept_views_deinit(struct kept_views *k);

void kept_views_add(struct kept_views *k, struct kept_view *v, struct kv_view *view, uint64_t now_ns);
/* A reference to its view, or NULL. */
struct kv_view *kept_views_use(struct kept_views *k, struct kept_view *v, uint64_t now_ns);
void kept_views_remove(struct kept_views *k, struct kept_view *v);

/* They take away the views that have not been used for five minutes, and those with a lower compact revision. */
void kept_views_drop_stalled(struct kept_views *k, uint64_t now_ns);
void kept_views_drop_before(struct kept_views *k, int64_t compact_rev);

#endif
