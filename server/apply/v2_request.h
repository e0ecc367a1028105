/* v2_request -- decodes the v2 API requests with which etcd 3.5 members publish cluster information.
 *
 * They do so at every start, so their logs hold many such entries, even long after an upgrade to 3.6
 * (docs/etcd/raft-wire.md 5.3). Each is translated into the equivalent request of newer etcd versions. */
#ifndef ORLOP_SERVER_APPLY_V2_REQUEST_H
#define ORLOP_SERVER_APPLY_V2_REQUEST_H

#include "proto/pb.h"

struct v2_request {
    uint64_t id;
    struct bytes method, path, value; /* borrowed */
};

/* Reads the fields of any protobuf message as those of a v2 request. false: it is malformed. */
bool v2_request_read(struct bytes data, struct v2_request *out);
/* NULL: it is not such a request. The result is allocated in `arena`. */
Internalpb__InternalRaftRequest *v2_request_decode(struct arena *arena, struct bytes data);

#endif
