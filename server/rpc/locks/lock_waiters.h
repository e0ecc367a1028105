/* lock_waiters -- locks and elections: whose turn it is (docs/etcd/behaviour.md 7).
 *
 * Who wants NAME puts the key NAME/LEASE (in hexadecimal), bound to that lease. The oldest key
 * below NAME/ has it; every other one waits until all that are older have gone, by watching the
 * youngest of them. Nobody is woken in vain.
 *
 *   grant ----> enter ------> look for an older one -- none at once ----------> its turn
 *   a lease,      |  say        ^    | watch it     -- none any more --> check --> its turn, or its end
 *   if it has     +--> news ----+    |
 *   none                        +-gone
 *
 * A caller that goes away before it was told takes its key with it: `leave` deletes the key, as
 * often as it takes. What is on its way into the log then is waited for first, also past the time
 * of a request; only the end of the lease makes that unnecessary. Who comes again with the same
 * lease takes over what the one before has left, and nothing is deleted under him.
 *
 * The second call may go to another member, while the first member hangs and deletes the key much
 * later. So a call that finds its key with version 1 writes it once more, as a fence, unless this
 * member is known to have answered the call that created it. `leave` deletes a key that the call
 * created only at version 1, and any other key only while an older key holds the lock. */
#ifndef ORLOP_SERVER_RPC_LOCK_WAITERS_H
#define ORLOP_SERVER_RPC_LOCK_WAITERS_H

#include "server/rpc/rpc_private.h"

struct lock_acquired { /* borrowed for the call of `told` */
    struct bytes name, key;
    int64_t lease, created;                /* of the key: its revision */
    Etcdserverpb__ResponseHeader *header;  /* when it was known to be its turn */
    Etcdserverpb__ResponseHeader *entered; /* when the key was put, or found */
};

struct lock_request { /* copied */
    struct bytes name, value;
    int64_t lease;
    bool news;        /* a key of the same lease that is there already gets the value */
    const char *lost; /* the error of one whose lease ended while it waited */
    void (*told)(struct grpc_call *call, const struct lock_acquired *turn); /* answers the call */
};

/* For an unary call, which it answers or refuses. */
void lock_waiters_enter(struct grpc_call *call, struct rpc_server *s, const struct lock_request *want);

#endif
