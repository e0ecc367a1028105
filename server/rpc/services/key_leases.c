/* /orloppb.KeyLeases/Put -- liborlop's put with a TTL, in one call. Its messages are those of etcd's Put, but the field
 * `lease` has the TTL in seconds, or 0 for none.
 *
 * It serves only the ordinary case, in an embedded sole member. Otherwise it writes no key and responds as a server
 * without this method does. The client then grants a lease and puts the key (client/put_ttl.c). */
#include "server/apply/txn_check.h"
#include "server/rpc/caller.h"
#include "server/rpc/write_work.h"

static void propose(struct grpc_call *call, struct rpc_server *s, Etcdserverpb__PutRequest *q, struct write_turn *turn)
{
    const int64_t ttl = q->lease;
    struct key_write w = {.kind = REQUEST_PUT, .decoded = &q->base, .cost = put_cost(q), .turn = turn};

    q->lease = 0;
    if (!write_quota_allows(call, s, &w))
        return;
    if (!write_admission_is_small(s, &w) || lease_reserve_is_reached(s)) {
        rpc_decline_put_ttl(call);
        return;
    }
    w.message = pb_encode_arena(&q->base, grpc_call_arena(call));
    rpc_propose_put_ttl(call, s, &w, ttl);
    if (grpc_call_finished(call))
        return;
    client_account_add(grpc_call_client(call), CLIENT_LEASES, 1);
    prefetch_for_write(call, s, pb_bytes(q->key));
}

static void start_put(struct grpc_call *call, struct rpc_server *s, struct bytes message, struct write_turn *turn)
{
    Etcdserverpb__PutRequest *q = kv_decode_put(call, s, &message);

    if (q != NULL &&
        write_turn_take(call, s, turn, message, write_work_of_bytes(0) + write_work_of_bytes(message.len), start_put))
        propose(call, s, q, turn);
}

void key_leases_put(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    (void)s;
    write_turns_admit(call, message, start_put);
}
