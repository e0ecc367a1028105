/* local_get -- a get that the transport reads on the caller's thread, without the client's lock.
 *
 * A long range may be stopped before its end. Its first pairs then stay with the request, as its `head`, and the member is
 * asked for those behind them, at the same revision. So nothing is read twice, and the caller can time out. */
#ifndef ORLOP_CLIENT_LOCAL_GET_H
#define ORLOP_CLIENT_LOCAL_GET_H

#include "client/orlop_private.h"

/* For a caller that waits `wait_ms` for the whole response; -1: without limit. NULL: the request must be run, with
 * run_get_rest if it has a head now. Otherwise the request is freed. */
struct orlop_reply *local_get_call(struct orlop_request *r, int64_t wait_ms);
/* For a scan: reads its first page into the request's head, if it can. */
void local_get_head(struct orlop_request *r);

extern const struct runner run_get_rest;

#endif
