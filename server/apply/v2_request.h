/* v2_request -- what members of etcd 3.5 say of their cluster: in the words of etcd's API v2.
 *
 * They do so at every start, so their logs are full of it, also long after they have become 3.6
 * (docs/etcd/raft-wire.md 5.3). Here it becomes the request by which newer ones say the same. */
#ifndef ORLOP_SERVER_APPLY_V2_REQUEST_H
#define ORLOP_SERVER_APPLY_V2_REQUEST_H

#include "proto/pb.h"

struct v2_request {
    uint64_t id;
    struct bytes method, path, value; /* borrowed */
};

/* Reads the fields of any protobuf message as those of a v2 request. false: it is malformed. */
bool v2_request_read(struct bytes data, struct v2_request *out);
/* NULL: it is something else. The result lives in `arena`. */
Internalpb__InternalRaftRequest *v2_request_decode(struct arena *arena, struct bytes data);

#endif
