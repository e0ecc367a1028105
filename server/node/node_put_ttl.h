/* node_put_ttl -- a put with a TTL in one fsync: an embedded sole member queues the grant of a per-key lease
 * (server/apply/ids.h), and the put right behind it.
 *
 * They are two ordinary entries, so a replay, a backup and an older release all reach the same state. The state machine
 * does not know that they belong together. Instead the member chooses the ID, as only a sole member can, because every
 * entry of its log passes its queue. It counts up from a random start, and moves elsewhere when it meets a used ID.
 *
 * Invariants:
 *   1. No lease has the ID when the grant is applied. So if the grant fails or is dropped, the put finds no lease.
 *   2. No entry comes between the two: such a put is never held for the quota, and never submitted again. */
#ifndef ORLOP_SERVER_NODE_NODE_PUT_TTL_H
#define ORLOP_SERVER_NODE_NODE_PUT_TTL_H

#include "server/node/node.h"

/* As node_propose(), for the encoded PutRequest `put`, which has no lease. STATUS_LEASE_NOT_FOUND, from here or from
 * `done`: the key was not written, and the caller has to grant a lease itself. */
enum status node_propose_put_ttl(struct node *n, struct node_request *r, struct bytes put, int64_t ttl, int64_t cost);

#endif
