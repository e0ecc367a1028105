/* prefetch -- keys that are on the disk alone are read into memory by the pool's threads, several at a time.
 *
 * A loop that waits for the disk holds up all its connections, and the thread that writes every write. But a get from the kernel's
 * cache costs less than asking another thread, and nothing says beforehand where a key is. So the last ones decide:
 *
 *     here ──── a get, or a sample of the writes, has read from the disk ────► fetched first
 *          ◄─── several fetches in a row have not ────────────────────────────
 *
 * A fetch has no result and no error: whoever wanted the key reads it afterwards, as ever. */
#ifndef ORLOP_SERVER_RPC_PREFETCH_H
#define ORLOP_SERVER_RPC_PREFETCH_H

#include "proto/pb.h"
#include "proto/wire.h"

struct grpc_call;
struct kv_view;
struct rpc_server;

struct prefetcher {  /* of one loop; zeroed at first */
    uint32_t left;   /* so many more are fetched, unless one of them reads from the disk */
    uint32_t out;    /* with the pool */
    uint32_t writes; /* for the sample */
    long blocks;     /* that the loop's thread had read from disks when it was asked last */
};

/* A get whose caller was judged, and the state that answers it. */
struct prefetch_get {
    Etcdserverpb__RangeRequest *q; /* in the call's arena */
    struct kv_view *view;
    struct wire_header header;
    uint64_t started_ns;
    void (*answer)(struct grpc_call *call, struct rpc_server *s, const struct prefetch_get *g);
    /* Starts it again, if its response had to wait for memory. */
    void (*again)(struct grpc_call *call, struct rpc_server *s, void *q);
};

/* Calls answer(): at once, or when the key was fetched and the call is still there. */
void prefetch_for_get(struct grpc_call *call, struct rpc_server *s, const struct prefetch_get *g);
/* A write that reads this key is on its way into the log. It waits for nothing. */
void prefetch_for_write(struct grpc_call *call, struct rpc_server *s, struct bytes key);

#endif
