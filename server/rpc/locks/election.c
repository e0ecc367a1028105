/* The Election service, except for observers (observe.c). Candidates wait in a queue (lock_waiters.h). */
#include "server/rpc/locks/inner.h"
#include "server/rpc/locks/lock_waiters.h"

static const char not_leader[] = "election: not leader";

static void elected(struct grpc_call *call, const struct lock_acquired *turn)
{
    V3electionpb__CampaignResponse r = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;

    leader.name = pb_binary(turn->name);
    leader.key = pb_binary(turn->key);
    leader.rev = turn->created;
    leader.lease = turn->lease;
    r.header = turn->entered;
    r.leader = &leader;
    rpc_reply_pb(call, &r.base);
}

/* etcd tells a candidate whose key was deleted with its lease that it is the leader, and tells the next candidate too.
 * orlop does not. */
void election_campaign(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    V3electionpb__CampaignRequest *q =
        (V3electionpb__CampaignRequest *)rpc_decode(call, &v3electionpb__campaign_request__descriptor, message);

    if (q != NULL)
        lock_waiters_enter(call, s,
                           &(struct lock_request){.name = pb_bytes(q->name),
                                                  .value = pb_bytes(q->value),
                                                  .lease = q->lease,
                                                  .news = true,
                                                  .lost = not_leader,
                                                  .told = elected});
}

/* --- the leader's requests -------------------------------------------------------------------- */

static const Etcdserverpb__TxnResponse *decode_txn(struct grpc_call *call, struct bytes reply)
{
    return (const Etcdserverpb__TxnResponse *)pb_decode(&etcdserverpb__txn_response__descriptor, grpc_call_arena(call),
                                                        reply);
}

static void proclaimed(struct grpc_call *call, struct rpc_server *s, struct bytes reply, void *ctx)
{
    V3electionpb__ProclaimResponse r = V3ELECTIONPB__PROCLAIM_RESPONSE__INIT;
    const Etcdserverpb__TxnResponse *txn = decode_txn(call, reply);

    (void)s, (void)ctx;
    r.header = txn->header;
    if (txn->succeeded)
        rpc_reply_pb(call, &r.base);
    else
        grpc_call_finish(call, GRPC_UNKNOWN, not_leader);
}

static void proclaim(struct grpc_call *call, struct rpc_server *s, struct bytes reply, void *request)
{
    const V3electionpb__ProclaimRequest *q = request;
    struct arena *arena = grpc_call_arena(call);
    struct bytes key = pb_bytes(q->leader->key);
    Etcdserverpb__TxnRequest *txn = inner_if_created(arena, key, q->leader->rev);
    struct inner_write *w = inner_write_new(call, s, proclaimed, NULL);

    (void)reply;
    if (!write_quota_allows_put(call, s, key, pb_bytes(q->value)))
        return;
    inner_then(txn, inner_put(arena, key, pb_bytes(q->value), q->leader->lease));
    inner_write_start(w, inner_propose_txn(s, &w->request, txn, false));
}

static void refuse_nobody(struct grpc_call *call)
{
    grpc_call_finish(call, GRPC_UNKNOWN, "\"leader\" field must be provided");
}

void election_proclaim(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    V3electionpb__ProclaimRequest *q =
        (V3electionpb__ProclaimRequest *)rpc_decode(call, &v3electionpb__proclaim_request__descriptor, message);
    struct inner_write *w;

    if (q == NULL)
        return;
    if (q->leader == NULL) {
        refuse_nobody(call);
    } else if (q->leader->lease != 0) {
        proclaim(call, s, (struct bytes){0}, q);
    } else {
        w = inner_write_new(call, s, proclaim, q);
        inner_write_start(w, inner_propose_lease(s, &w->request, &q->leader->lease));
    }
}

static void resigned(struct grpc_call *call, struct rpc_server *s, struct bytes reply, void *ctx)
{
    V3electionpb__ResignResponse r = V3ELECTIONPB__RESIGN_RESPONSE__INIT;

    (void)s, (void)ctx;
    r.header = decode_txn(call, reply)->header;
    rpc_reply_pb(call, &r.base);
}

void election_resign(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    V3electionpb__ResignRequest *q =
        (V3electionpb__ResignRequest *)rpc_decode(call, &v3electionpb__resign_request__descriptor, message);
    struct arena *arena = grpc_call_arena(call);
    Etcdserverpb__TxnRequest *txn;
    struct inner_write *w;

    if (q == NULL)
        return;
    if (q->leader == NULL) {
        refuse_nobody(call);
        return;
    }
    txn = inner_if_created(arena, pb_bytes(q->leader->key), q->leader->rev);
    inner_then(txn, inner_delete(arena, pb_bytes(q->leader->key)));
    w = inner_write_new(call, s, resigned, NULL);
    inner_write_start(w, inner_propose_txn(s, &w->request, txn, false));
}
