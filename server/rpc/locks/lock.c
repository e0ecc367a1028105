/* The Lock service: lock_waiters.h does the work. */
#include "server/rpc/locks/inner.h"
#include "server/rpc/locks/lock_waiters.h"

static void locked(struct grpc_call *call, const struct lock_acquired *turn)
{
    V3lockpb__LockResponse r = V3LOCKPB__LOCK_RESPONSE__INIT;

    r.header = turn->header;
    r.key = pb_binary(turn->key);
    rpc_reply_pb(call, &r.base);
}

void lock_lock(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    V3lockpb__LockRequest *q = (V3lockpb__LockRequest *)rpc_decode(call, &v3lockpb__lock_request__descriptor, message);

    if (q != NULL)
        lock_waiters_enter(
            call, s,
            &(struct lock_request){
                .name = pb_bytes(q->name), .lease = q->lease, .lost = "mutex: session is expired", .told = locked});
}

static void unlocked(struct grpc_call *call, struct rpc_server *s, struct bytes reply, void *ctx)
{
    V3lockpb__UnlockResponse r = V3LOCKPB__UNLOCK_RESPONSE__INIT;
    const Etcdserverpb__DeleteRangeResponse *deleted = (Etcdserverpb__DeleteRangeResponse *)pb_decode(
        &etcdserverpb__delete_range_response__descriptor, grpc_call_arena(call), reply);

    (void)s, (void)ctx;
    r.header = deleted->header;
    rpc_reply_pb(call, &r.base);
}

void lock_unlock(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    V3lockpb__UnlockRequest *q =
        (V3lockpb__UnlockRequest *)rpc_decode(call, &v3lockpb__unlock_request__descriptor, message);
    struct inner_write *w;

    if (q == NULL)
        return;
    w = inner_write_new(call, s, unlocked, NULL);
    inner_write_start(w, inner_propose_delete(s, &w->request, pb_bytes(q->key)));
}
