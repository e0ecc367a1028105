/* watch_ahead -- ends the watchers of a managed member that wait for a revision far beyond the cluster's.
 *
 * Their clients have seen a history that is gone, such as that of a server that booted alone, raised its revision, and
 * then rejoined. They would wait for good, so they are told that their revision is compacted, and list again. A member
 * that lags cannot tell them from the clients of a newer member. So they first wait like any watcher, and are judged once
 * the member has caught up with a read index that it requested after their creation.
 *
 * Other members stay silent, as etcd does. */
#ifndef ORLOP_SERVER_RPC_SERVICES_WATCH_AHEAD_H
#define ORLOP_SERVER_RPC_SERVICES_WATCH_AHEAD_H

#include "server/rpc/rpc_private.h"

struct watch_ahead { /* of one stream */
    struct grpc_call *call;
    struct watch_stream *stream;
    struct node_read read; /* linked while the member catches up */
    bool asks_again;       /* a watcher is newer than that read */
};

void watch_ahead_init(struct watch_ahead *a, struct grpc_call *call, struct watch_stream *stream);
void watch_ahead_deinit(struct watch_ahead *a);
void watch_ahead_note_created(struct watch_ahead *a, int64_t start_rev);

#endif
