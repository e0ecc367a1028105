#include <stdio.h>

#include "base/failpoint.h"
#include "base/version.h"
#include "server/node/node_alarms.h"
#include "server/rpc/rpc_private.h"

/* --- alarms ------------------------------------------------------------------------------------------------------ */

static void list_alarms(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const Etcdserverpb__AlarmRequest *q = request;
    Etcdserverpb__AlarmResponse reply = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    struct arena *arena = grpc_call_arena(call);
    size_t count;
    const struct alarm *alarms = node_alarms(s->node, arena, &count);
    Etcdserverpb__AlarmMember *shown = arena_alloc(arena, (count + 1) * sizeof *shown);

    reply.header = rpc_header(call, s);
    reply.alarms = arena_alloc(arena, (count + 1) * sizeof *reply.alarms);
    for (size_t i = 0; i < count; i++) {
        if (q->alarm != ETCDSERVERPB__ALARM_TYPE__NONE && alarms[i].type != (uint32_t)q->alarm)
            continue;
        etcdserverpb__alarm_member__init(&shown[i]);
        shown[i].memberid = alarms[i].member_id;
        shown[i].alarm = (Etcdserverpb__AlarmType)alarms[i].type;
        reply.alarms[reply.n_alarms++] = &shown[i];
    }
    rpc_reply_pb(call, &reply.base);
}

/* To look needs no entry in the log: it is done most when there is no room for one. */
void maintenance_alarm(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__AlarmRequest *q =
        (Etcdserverpb__AlarmRequest *)rpc_decode_write(call, &etcdserverpb__alarm_request__descriptor, &message);

    if (q == NULL)
        return;
    if (q->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET)
        rpc_read(call, s, false, list_alarms, q);
    else
        rpc_propose(call, s, REQUEST_ALARM, message);
}

/* --- status ------------------------------------------------------------------------------------------------------ */

/* One active alarm in protobuf's text form. */
static char *alarm_text(struct arena *arena, const struct alarm *a)
{
    char *text = arena_alloc(arena, 64), member[40] = "";

    if (a->member_id != 0)
        snprintf(member, sizeof member, "memberID:%llu  ", (unsigned long long)a->member_id);
    if (a->type == ALARM_NOSPACE || a->type == ALARM_CORRUPT)
        snprintf(text, 64, "%salarm:%s", member, a->type == ALARM_NOSPACE ? "NOSPACE" : "CORRUPT");
    else
        snprintf(text, 64, "%salarm:%u", member, a->type);
    return text;
}

static void add_errors(struct rpc_server *s, struct arena *arena, Etcdserverpb__StatusResponse *reply)
{
    size_t count;
    const struct alarm *alarms = node_alarms(s->node, arena, &count);

    reply->errors = arena_alloc(arena, (count + 2) * sizeof *reply->errors);
    if (!node_has_leader(s->node))
        reply->errors[reply->n_errors++] = (char *)(uintptr_t)status_text(STATUS_NO_LEADER);
    if (node_is_stalled(s->node))
        reply->errors[reply->n_errors++] = (char *)(uintptr_t)status_text(node_stall_status(s->node));
    for (size_t i = 0; i < count; i++)
        reply->errors[reply->n_errors++] = alarm_text(arena, &alarms[i]);
}

/* A store without a key still holds its members and versions; tools divide by the size. */
enum { SIZE_OF_NOTHING = 512 };

void maintenance_status(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__StatusResponse reply = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    Etcdserverpb__DowngradeInfo downgrade = ETCDSERVERPB__DOWNGRADE_INFO__INIT;
    struct kv_view *view = node_view(s->node);
    struct raft_status raft;

    if (rpc_decode(call, &etcdserverpb__status_request__descriptor, message) == NULL)
        return;
    node_raft_status(s->node, &raft);
    reply.header = rpc_header(call, s);
    reply.version = (char *)(uintptr_t)ETCD_VERSION;
    reply.dbsize = SIZE_OF_NOTHING + kv_view_db_bytes(view);
    reply.dbsizeinuse = reply.dbsize; /* as in etcd, all that a defragmentation would leave */
    reply.dbsizequota = s->o.quota_shown;
    reply.leader = raft.leader;
    reply.raftindex = raft.commit;
    reply.raftterm = reply.header->raft_term;
    reply.raftappliedindex = kv_view_applied_index(view);
    reply.storageversion = (char *)(uintptr_t)node_cluster(s->node)->cluster_version;
    reply.islearner = node_is_learner(s->node);
    downgrade.enabled = node_cluster(s->node)->downgrade.enabled;
    downgrade.targetversion = (char *)(uintptr_t)node_cluster(s->node)->downgrade.target;
    reply.downgradeinfo = &downgrade;
    add_errors(s, grpc_call_arena(call), &reply);
    rpc_reply_pb(call, &reply.base);
}

/* The tables give space back in the background, and a stop of the world would help nobody. This only ends their wait for
 * more garbage. */
void maintenance_defragment(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__DefragmentResponse reply = ETCDSERVERPB__DEFRAGMENT_RESPONSE__INIT;
    uint64_t start = node_clock_ns(s->node);

    if (rpc_decode(call, &etcdserverpb__defragment_request__descriptor, message) == NULL)
        return;
    atomic_store_explicit(&s->times.defragmenting, 1, memory_order_relaxed);
    /* etcd's test suites expect these two in every defragmentation, although nothing is copied here. */
    FAILPOINT(defragBeforeCopy);
    FAILPOINT(defragBeforeRename);
    node_collect_garbage(s->node);
    log_info(s->o.logger, "finished defragmenting: disk space returns in the background",
             F_INT("db-size-bytes", kv_view_db_bytes(node_view(s->node))));
    histogram_observe(&s->times.defragment_seconds, node_clock_ns(s->node) - start);
    atomic_store_explicit(&s->times.defragmenting, 0, memory_order_relaxed);
    if (node_has_headers_v38(s->node))
        reply.header = rpc_header(call, s);
    rpc_reply_pb(call, &reply.base);
}

static void hash_work(struct rpc_offload *o)
{
    uint64_t start = node_clock_ns(o->server->node);

    o->err = kv_view_hash(o->view, &o->hash);
    if (o->err == OK)
        histogram_observe(&o->server->times.hash_seconds, node_clock_ns(o->server->node) - start);
}

static void hash_answer(struct rpc_offload *o)
{
    Etcdserverpb__HashResponse reply = ETCDSERVERPB__HASH_RESPONSE__INIT;

    reply.header = rpc_header(o->call, o->server);
    reply.hash = o->hash;
    rpc_reply_pb(o->call, &reply.base);
}

void maintenance_hash(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    struct rpc_offload o = {.work = hash_work, .answer = hash_answer};

    if (rpc_decode(call, &etcdserverpb__hash_request__descriptor, message) == NULL)
        return;
    o.view = kv_view_ref(node_view(s->node));
    rpc_offload(call, s, &o);
}

static void hash_kv_work(struct rpc_offload *o)
{
    uint64_t start = node_clock_ns(o->server->node);

    o->err = kv_view_hash_kv_quick(o->view, o->revision, &o->hash, &o->compact_revision, &o->hash_revision);
    if (o->err == OK)
        histogram_observe(&o->server->times.hash_kv_seconds, node_clock_ns(o->server->node) - start);
}

static void hash_kv_answer(struct rpc_offload *o)
{
    Etcdserverpb__HashKVResponse reply = ETCDSERVERPB__HASH_KVRESPONSE__INIT;

    reply.header = rpc_header(o->call, o->server);
    reply.hash = o->hash;
    reply.compact_revision = o->compact_revision;
    reply.hash_revision = o->hash_revision;
    rpc_reply_pb(o->call, &reply.base);
}

void maintenance_hash_kv(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__HashKVRequest *q =
        (Etcdserverpb__HashKVRequest *)rpc_decode(call, &etcdserverpb__hash_kvrequest__descriptor, message);
    struct rpc_offload o = {.work = hash_kv_work, .answer = hash_kv_answer};

    if (q == NULL)
        return;
    o.revision = q->revision;
    o.view = kv_view_ref(node_view(s->node));
    rpc_offload(call, s, &o);
}

/* --- MoveLeader ---------------------------------------------------------------------------------------------------- */

struct move_leader {
    struct rpc_state state;
    struct node_transfer transfer;
    struct grpc_call *call;
    struct rpc_server *server;
};

static void move_leader_done(struct node_transfer *t, enum status status)
{
    const struct move_leader *m = LIST_ENTRY(t, struct move_leader, transfer);
    Etcdserverpb__MoveLeaderResponse reply = ETCDSERVERPB__MOVE_LEADER_RESPONSE__INIT;

    grpc_call_set_state(m->call, NULL); /* nothing to forget any more */
    if (status != STATUS_OK) {
        rpc_finish(m->call, status);
        return;
    }
    if (node_has_headers_v38(m->server->node))
        reply.header = rpc_header(m->call, m->server);
    rpc_reply_pb(m->call, &reply.base);
}

void maintenance_move_leader_closed(struct rpc_state *state)
{
    node_transfer_forget(&LIST_ENTRY(state, struct move_leader, state)->transfer);
}

void maintenance_move_leader(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__MoveLeaderRequest *q =
        (Etcdserverpb__MoveLeaderRequest *)rpc_decode(call, &etcdserverpb__move_leader_request__descriptor, message);
    struct move_leader *m;
    enum status status;

    if (q == NULL)
        return;
    m = arena_alloc(grpc_call_arena(call), sizeof *m);
    *m = (struct move_leader){
        .state = {RPC_STATE_TRANSFER}, .transfer = {.done = move_leader_done}, .call = call, .server = s};
    status = node_move_leader(s->node, &m->transfer, q->targetid);
    if (status == STATUS_OK)
        grpc_call_set_state(call, &m->state);
    else
        rpc_finish(call, status);
}
