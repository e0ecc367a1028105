#include "server/apply/range.h"
#include "server/apply/rights.h"
#include "server/apply/txn.h"
#include "server/apply/txn_check.h"
#include "server/rpc/caller.h"
#include "server/rpc/write_work.h"

/* `key`: the first key that the write will read; empty: unknown. Nothing is prefetched for a rejected write. */
static void propose_write(struct grpc_call *call, struct rpc_server *s, const struct key_write *w, struct bytes key)
{
    if (!write_quota_allows(call, s, w))
        return;
    if (!write_admission_is_small(s, w)) {
        write_admission_check_and_propose(call, s, w);
        return;
    }
    rpc_propose_write(call, s, w->kind, w->message, w->cost, w->turn);
    if (key.len > 0 && !grpc_call_finished(call))
        prefetch_for_write(call, s, key);
}

Etcdserverpb__PutRequest *kv_decode_put(struct grpc_call *call, const struct rpc_server *s, struct bytes *message)
{
    Etcdserverpb__PutRequest *q =
        (Etcdserverpb__PutRequest *)rpc_decode_write(call, &etcdserverpb__put_request__descriptor, message);
    enum status status;

    if (q == NULL)
        return NULL;
    status = put_validate(q);
    if (status == STATUS_OK && q->key.len > s->o.key_bytes_max)
        status = STATUS_KEY_TOO_LONG;
    if (status == STATUS_OK)
        return q;
    rpc_finish(call, status);
    return NULL;
}

static void start_put(struct grpc_call *call, struct rpc_server *s, struct bytes message, struct write_turn *turn)
{
    const Etcdserverpb__PutRequest *q = kv_decode_put(call, s, &message);

    if (q != NULL && write_turn_take(call, s, turn, message, write_work_of_bytes(message.len), start_put))
        propose_write(call, s, &(struct key_write){REQUEST_PUT, message, &q->base, put_cost(q), turn},
                      pb_bytes(q->key));
}

static void start_delete_range(struct grpc_call *call, struct rpc_server *s, struct bytes message,
                               struct write_turn *turn)
{
    Etcdserverpb__DeleteRangeRequest *q = (Etcdserverpb__DeleteRangeRequest *)rpc_decode_write(
        call, &etcdserverpb__delete_range_request__descriptor, &message);

    if (q == NULL)
        return;
    if (q->key.len == 0)
        rpc_finish(call, STATUS_EMPTY_KEY);
    else if (write_turn_take(call, s, turn, message,
                             write_work_of_bytes(message.len) + write_work_of_delete(rpc_view(s), q),
                             start_delete_range))
        propose_write(call, s, &(struct key_write){REQUEST_DELETE_RANGE, message, &q->base, 0, turn}, pb_bytes(q->key));
}

static enum status may_read(struct grpc_call *call, struct rpc_server *s, const Etcdserverpb__TxnRequest *q)
{
    const struct auth_user *user;
    enum status status = rpc_user(call, s, &user);

    return status == STATUS_OK && user != NULL && !rights_read_txn(user, q) ? STATUS_AUTH_DENIED : status;
}

static void read_txn(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const enum status status = may_read(call, s, request);

    if (status == STATUS_OK) {
        held_read_answer(call, s, (struct held_request){.q = request, .again = read_txn});
        return;
    }
    node_note_read_txn(s->node, node_clock_ns(s->node), false);
    rpc_finish(call, status);
}

static struct bytes first_compared(const Etcdserverpb__TxnRequest *q)
{
    return q->n_compare == 0 ? (struct bytes){0} : pb_bytes(q->compare[0]->key);
}

/* etcd replicates every transaction with a nested one. But large reads need half the memory outside the log, and need it
 * on one member only. */
static bool runs_as_read(struct rpc_server *s, const Etcdserverpb__TxnRequest *q, struct write_turn *turn)
{
    return !txn_has_writes(q) &&
           (txn_is_read_only(q) ||
            !write_admission_is_small(s, &(struct key_write){.kind = REQUEST_TXN, .decoded = &q->base, .turn = turn}));
}

static void start_txn(struct grpc_call *call, struct rpc_server *s, struct bytes message, struct write_turn *turn)
{
    Etcdserverpb__TxnRequest *q =
        (Etcdserverpb__TxnRequest *)rpc_decode_write(call, &etcdserverpb__txn_request__descriptor, &message);
    enum status status;

    if (q == NULL)
        return;
    status = txn_validate(q, s->o.txn_ops_max, grpc_call_arena(call));
    if (status == STATUS_OK && message.len > s->o.key_bytes_max && txn_longest_put_key(q) > s->o.key_bytes_max)
        status = STATUS_KEY_TOO_LONG;
    if (status != STATUS_OK)
        rpc_finish(call, status);
    else if (runs_as_read(s, q, turn)) /* the read may have to wait, so it needs its own decoded copy */
        rpc_read_range(call, s, txn_is_serializable(q), read_txn,
                       rpc_decode(call, &etcdserverpb__txn_request__descriptor, message));
    else if (write_turn_take(call, s, turn, message,
                             write_work_of_bytes(message.len) + write_work_of_txn(rpc_view(s), q), start_txn))
        propose_write(call, s, &(struct key_write){REQUEST_TXN, message, &q->base, txn_cost(q), turn},
                      first_compared(q));
}

void kv_put(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    (void)s;
    write_turns_admit(call, message, start_put);
}

void kv_delete_range(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    (void)s;
    write_turns_admit(call, message, start_delete_range);
}

void kv_txn(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    (void)s;
    write_turns_admit(call, message, start_txn);
}

void kv_compact(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    if (rpc_decode_write(call, &etcdserverpb__compaction_request__descriptor, &message) != NULL)
        rpc_propose(call, s, REQUEST_COMPACTION, message);
}
