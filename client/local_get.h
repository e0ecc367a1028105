/* local_get -- a get that the transport reads on the caller's thread.
 *
 * A thread that waits for the response anyway may wait for the disk, and so must not hold the client's lock. For an event loop,
 * and under the lock, only what is in memory is read. The member is asked for anything else.
 *
 * A long range may be stopped before its end. Its first pairs then stay with the request, as its `head`, and the member is
 * asked for those behind them, at the same revision. So nothing is read twice, and the caller can time out. */
#ifndef ORLOP_CLIENT_LOCAL_GET_H
#define ORLOP_CLIENT_LOCAL_GET_H

#include "client/orlop_private.h"

/* For a caller that waits `wait_ms` for the whole response; -1: without limit; 0: an event loop. NULL: the request must be run,
 * with run_get_rest if it has a head now. Otherwise the request is freed. */
struct orlop_reply *local_get_call(struct orlop_request *r, int64_t wait_ms);
/* One slice, from memory. NULL: ask the member. */
struct orlop_reply *local_get_cached(const struct orlop_request *r);

/* Reads a scan's first page into the request's head, if it can. If more pages follow, it also sets the request's scan. */
void local_get_begin_scan(struct orlop_request *r);
/* The next page of `scan`, at the start of `rest`. NULL: ask the member. */
struct orlop_reply *local_get_page(const struct orlop_request *r, struct transport_scan *scan,
                                   const Etcdserverpb__RangeRequest *rest, bool memory_only);
void local_get_end_scan(struct orlop_request *r); /* if it has one */

/* For a request with a head, which may be all of the response. */
extern const struct runner run_get_rest;

#endif
