/* oldest -- finds the key under a prefix with the lowest create revision, or the one with the highest create revision
 * below a bound.
 *
 * There is no index by create revision, so it scans all keys, a bounded number in each step. */
#ifndef ORLOP_SERVER_RPC_OLDEST_H
#define ORLOP_SERVER_RPC_OLDEST_H

#include "storage/kv/kv_store.h"

struct oldest {
    struct kv_scan *scan;
    int64_t than;    /* 0: find the oldest key; else the newest one created before this revision */
    int64_t rev;     /* of the state that was searched */
    int64_t created; /* the create revision of the key found; 0: none */
    struct buf key;
};

/* The range of all keys that begin with NAME/. `prefix` includes the slash, and is borrowed. `end` receives the range's
 * end. */
struct kv_range oldest_range(struct bytes prefix, struct buf *end);

/* Begins a search as of `rev`; 0: the view's. Nothing is held on an error. */
MUST_CHECK err_t oldest_start(struct oldest *o, struct kv_view *view, struct bytes prefix, int64_t rev, int64_t than);
/* *done: the search is complete, and the scan is closed. */
MUST_CHECK err_t oldest_step(struct oldest *o, bool *done);
void oldest_deinit(struct oldest *o);

#endif
