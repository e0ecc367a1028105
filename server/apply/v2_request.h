/* v2_request -- what members of etcd 3.5 say of their cluster: in the words of etcd's API v2.
 *
 * They do so at every start, so their logs are full of it, also long after they have become 3.6
 * (docs/etcd/raft-wire.md 5.3). Here it becomes the request by which newer ones say the same. */
#ifndef ORLOP_SERVER_APPLY_V2_REQUEST_H
#define ORLOP_SERVER_APPLY_V2_REQUEST_H

#include "proto/pb.h"

/* NULL: it is something else. The result lives in `arena`. */
Internalpb__InternalRaftRequest *v2_request_decode(struct arena *arena, struct bytes data);

#endif
