/* oldest -- the key below a prefix that was created first, or last of those that are older than
 * another one.
 *
 * No table is ordered by age, so all of them are looked at, a bounded number in each step. */
#ifndef ORLOP_SERVER_RPC_OLDEST_H
#define ORLOP_SERVER_RPC_OLDEST_H

#include "storage/kv/kv_store.h"

struct oldest {
    struct kv_scan *scan;
    int64_t than;    /* 0: the first of all; else the last before this revision */
    int64_t rev;     /* of the state that was searched */
    int64_t created; /* of what was found; 0: nothing */
    struct buf key;
};

/* All keys that begin with NAME/ are below it; `prefix` with the slash. Borrows it, and `end` holds
 * one byte more. */
struct kv_range oldest_range(struct bytes prefix, struct buf *end);

/* Begins a search as of `rev`; 0: the view's. Nothing is held on an error. */
MUST_CHECK err_t oldest_start(struct oldest *o, struct kv_view *view, struct bytes prefix, int64_t rev, int64_t than);
/* *done: over, and the scan is closed. */
MUST_CHECK err_t oldest_step(struct oldest *o, bool *done);
void oldest_deinit(struct oldest *o);

#endif
