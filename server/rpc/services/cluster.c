#include "proto/pb_plain.h"
#include "server/net/grpc/embedded_calls.h"
#include "server/node/node_member.h"
#include "server/rpc/caller.h"
#include "server/rpc/rpc_private.h"

static Etcdserverpb__Member *pb_of_member(struct arena *arena, const struct member_info *m)
{
    Etcdserverpb__Member *out = arena_alloc(arena, sizeof *out);

    etcdserverpb__member__init(out);
    out->id = m->id;
    out->name = m->name;
    out->peerurls = m->peer_urls;
    out->n_peerurls = m->peer_url_count;
    out->clienturls = m->client_urls;
    out->n_clienturls = m->client_url_count;
    out->islearner = m->is_learner;
    return out;
}

/* --- the list ------------------------------------------------------------------------------------------------------ */

static void answer_list(struct grpc_call *call, struct rpc_server *s, void *q)
{
    Etcdserverpb__MemberListResponse reply = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    const struct cluster_info *cluster = node_cluster(s->node);
    struct arena *arena = grpc_call_arena(call);

    (void)q;
    reply.header = rpc_header(call, s);
    reply.header->revision = 0; /* as in etcd: the one kind of answer without it */
    reply.n_members = cluster->member_count;
    reply.members = arena_alloc(arena, (cluster->member_count + 1) * sizeof *reply.members);
    for (size_t i = 0; i < cluster->member_count; i++)
        reply.members[i] = pb_of_member(arena, &cluster->members[i]);
    rpc_reply_pb(call, &reply.base);
}

void cluster_member_list(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__MemberListRequest *q =
        (Etcdserverpb__MemberListRequest *)rpc_decode(call, &etcdserverpb__member_list_request__descriptor, message);

    if (q != NULL)
        rpc_read(call, s, !q->linearizable, answer_list, NULL);
}

/* --- changes --------------------------------------------------------------------------------------------------------- */

struct change {
    struct rpc_state state;
    struct member_change member;
    struct grpc_call *call;
};

static void change_done(struct member_change *member, enum status status, const char *text, struct bytes reply)
{
    struct grpc_call *call = LIST_ENTRY(member, struct change, member)->call;

    grpc_call_set_state(call, NULL); /* nothing to forget any more */
    if (status == STATUS_OK)
        rpc_reply(call, reply);
    else if (status == STATUS_PROMOTE_FAILED) /* the text is the leader's */
        grpc_call_finish(call, (enum grpc_code)status_code(status), text);
    else
        rpc_finish(call, status);
}

void cluster_change_closed(struct rpc_state *state)
{
    node_member_forget(&LIST_ENTRY(state, struct change, state)->member);
}

static struct change *change_new(struct grpc_call *call)
{
    struct change *c = arena_zalloc(grpc_call_arena(call), sizeof *c);

    c->state.kind = RPC_STATE_MEMBER;
    c->member.done = change_done;
    c->call = call;
    return c;
}

/* `status`: what the node said at once. */
static void await(struct change *c, enum status status)
{
    if (status == STATUS_OK)
        grpc_call_set_state(c->call, &c->state);
    else
        rpc_finish(c->call, status);
}

/* As rpc_decode(), for a request whose strings are URLs. */
static ProtobufCMessage *decode_urls(struct grpc_call *const call, const ProtobufCMessageDescriptor *const kind,
                                     const struct bytes message)
{
    ProtobufCMessage *const m = rpc_decode(call, kind, message);

    if (m == NULL || !pb_has_zero_byte(kind, message))
        return m;
    rpc_finish(call, STATUS_BAD_MEMBER_URLS);
    return NULL;
}

void cluster_member_add(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__MemberAddRequest *q =
        (Etcdserverpb__MemberAddRequest *)decode_urls(call, &etcdserverpb__member_add_request__descriptor, message);
    struct change *c;

    if (q == NULL)
        return;
    if (s->o.unreachable) {
        grpc_call_finish(call, GRPC_FAILED_PRECONDITION,
                         "orlop: other members cannot reach this one; start it with --listen-peer-urls first");
        return;
    }
    c = change_new(call);
    await(c, node_member_add(s->node, &c->member, q->peerurls, q->n_peerurls, q->islearner));
}

void cluster_member_remove(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__MemberRemoveRequest *q = (Etcdserverpb__MemberRemoveRequest *)rpc_decode(
        call, &etcdserverpb__member_remove_request__descriptor, message);
    struct change *c;

    if (q == NULL)
        return;
    c = change_new(call);
    await(c, node_member_remove(s->node, &c->member, q->id));
}

void cluster_member_update(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__MemberUpdateRequest *q = (Etcdserverpb__MemberUpdateRequest *)decode_urls(
        call, &etcdserverpb__member_update_request__descriptor, message);
    struct change *c;

    if (q == NULL)
        return;
    c = change_new(call);
    await(c, node_member_update(s->node, &c->member, q->id, q->peerurls, q->n_peerurls));
}

void cluster_member_promote(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__MemberPromoteRequest *q = (Etcdserverpb__MemberPromoteRequest *)rpc_decode(
        call, &etcdserverpb__member_promote_request__descriptor, message);
    struct change *c;

    if (q == NULL)
        return;
    c = change_new(call);
    if (rpc_auth(s)->enabled && !embedded_call_is_by_master(call)) /* so it was found good */
        c->member.token = arena_copy(grpc_call_arena(call), rpc_token(call));
    await(c, node_member_promote(s->node, &c->member, q->id));
}
