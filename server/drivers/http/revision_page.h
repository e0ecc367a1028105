/* revision_page -- GET /orlop/revision?time=SECONDS or ?time_ms=MILLISECONDS: the revision that the cluster had at that
 * Unix time (server/apply/revision_times.h).
 *
 *   {"revision":42,"now_ms":1769860800000}
 *   {"revision":1,"now_ms":1769860800000,"before_cluster":true}
 *   {"revision":0,"now_ms":1769860800000,"error":"..."}
 *
 * `now_ms` is the member's clock. A lookup waits for a linearizable read, so a lagging member gives the same answer as
 * the leader, and then runs on a pool thread. */
#ifndef ORLOP_SERVER_DRIVERS_HTTP_REVISION_PAGE_H
#define ORLOP_SERVER_DRIVERS_HTTP_REVISION_PAGE_H

#include "server/net/http/http.h"
#include "server/net/loop/runtime.h"
#include "server/node/node.h"
#include "server/peers/peers.h"

struct revision_page { /* outlives the runtime and node_stop() */
    struct runtime *runtime;
    struct node *node;         /* NULL until the member has one */
    const struct peers *peers; /* likewise */
    size_t lookups;            /* under way */
};

void revision_page_serve(struct revision_page *page, struct http_request *r);

#endif
