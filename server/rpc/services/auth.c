/* The Auth service, except for requests that need passwords (login.c). Changes are proposed as received. Queries are
 * served from the auth state after a linearizable read. */
#include "server/rpc/services/auth.h"

#include "proto/pb_plain.h"
#include "proto/wire.h"
#include "server/auth/auth_store.h"
#include "server/rpc/caller.h"

/* --- names ---------------------------------------------------------------------------------------------------------- */

enum { NAME_BYTES_MAX = 32768 }; /* it is a key in etcd's file, and so in every snapshot */

static const char *name_to_add(const ProtobufCMessage *const m)
{
    if (m->descriptor == &etcdserverpb__auth_user_add_request__descriptor)
        return ((const Etcdserverpb__AuthUserAddRequest *)m)->name;
    if (m->descriptor == &etcdserverpb__auth_role_add_request__descriptor)
        return ((const Etcdserverpb__AuthRoleAddRequest *)m)->name;
    return "";
}

ProtobufCMessage *auth_decode(struct grpc_call *call, const ProtobufCMessageDescriptor *kind, struct bytes *message)
{
    ProtobufCMessage *m = rpc_decode_write(call, kind, message);

    if (m == NULL)
        return NULL;
    if (pb_has_zero_byte(kind, *message))
        rpc_finish(call, STATUS_AUTH_ZERO_BYTE);
    else if (strlen(name_to_add(m)) > NAME_BYTES_MAX)
        grpc_call_finish(call, GRPC_INVALID_ARGUMENT, "orlop: the name of a user or role has 32768 bytes at most");
    else
        return m;
    return NULL;
}

/* --- changes --------------------------------------------------------------------------------------------------------- */

void auth_change(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    static const struct {
        const char *name;
        enum request_kind kind;
        const ProtobufCMessageDescriptor *request;
    } rows[] = {
        {"AuthEnable", REQUEST_AUTH_ENABLE, &etcdserverpb__auth_enable_request__descriptor},
        {"AuthDisable", REQUEST_AUTH_DISABLE, &etcdserverpb__auth_disable_request__descriptor},
        {"UserDelete", REQUEST_AUTH_USER_DELETE, &etcdserverpb__auth_user_delete_request__descriptor},
        {"UserGrantRole", REQUEST_AUTH_USER_GRANT_ROLE, &etcdserverpb__auth_user_grant_role_request__descriptor},
        {"UserRevokeRole", REQUEST_AUTH_USER_REVOKE_ROLE, &etcdserverpb__auth_user_revoke_role_request__descriptor},
        {"RoleAdd", REQUEST_AUTH_ROLE_ADD, &etcdserverpb__auth_role_add_request__descriptor},
        {"RoleDelete", REQUEST_AUTH_ROLE_DELETE, &etcdserverpb__auth_role_delete_request__descriptor},
        {"RoleGrantPermission", REQUEST_AUTH_ROLE_GRANT_PERMISSION,
         &etcdserverpb__auth_role_grant_permission_request__descriptor},
        {"RoleRevokePermission", REQUEST_AUTH_ROLE_REVOKE_PERMISSION,
         &etcdserverpb__auth_role_revoke_permission_request__descriptor},
    };
    size_t i = 0;

    while (strcmp(rows[i].name, grpc_call_method(call)->name) != 0)
        i++;
    if (auth_decode(call, rows[i].request, &message) != NULL)
        rpc_propose(call, s, rows[i].kind, message);
}

/* --- queries ------------------------------------------------------------------------------------------------------ */

static void answer_status(struct grpc_call *call, struct rpc_server *s, void *request)
{
    Etcdserverpb__AuthStatusResponse r = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;

    (void)request;
    r.header = rpc_header(call, s);
    r.enabled = node_auth(s->node)->enabled;
    r.authrevision = node_auth(s->node)->revision;
    rpc_reply_pb(call, &r.base);
}

void auth_status(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    if (rpc_decode(call, &etcdserverpb__auth_status_request__descriptor, message) != NULL)
        rpc_read(call, s, false, answer_status, NULL);
}

/* A response of a header and a list of names. Encoded here, because a name from etcd may contain a zero byte. */
static void reply_names(struct grpc_call *call, struct rpc_server *s, const ProtobufCBinaryData *names, size_t count)
{
    const struct wire_header header = node_header(s->node);
    struct buf reply = {0};

    wire_append_header(&reply, WIRE_TAG(1), &header);
    for (size_t i = 0; i < count; i++)
        wire_append_bytes(&reply, WIRE_TAG(2), pb_bytes(names[i]));
    rpc_reply(call, buf_bytes(&reply));
    buf_deinit(&reply);
}

static void reply_set(struct grpc_call *call, struct rpc_server *s, const struct auth_set *set)
{
    ProtobufCBinaryData *names = arena_alloc(grpc_call_arena(call), (set->count + 1) * sizeof *names);

    for (size_t i = 0; i < set->count; i++)
        names[i] = pb_binary(set->items[i]->name);
    reply_names(call, s, names, set->count);
}

/* Checks the caller again, because the view may be newer by now. */
static bool is_root(struct grpc_call *call, struct rpc_server *s)
{
    struct auth_caller who;
    enum status status = rpc_caller(call, s, &who);

    if (status == STATUS_OK)
        status = auth_check_root(node_auth(s->node), who);
    if (status != STATUS_OK)
        rpc_finish(call, status);
    return status == STATUS_OK;
}

static void answer_users(struct grpc_call *call, struct rpc_server *s, void *request)
{
    (void)request;
    if (is_root(call, s))
        reply_set(call, s, &node_auth(s->node)->users);
}

void auth_user_list(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    if (rpc_decode(call, &etcdserverpb__auth_user_list_request__descriptor, message) != NULL)
        rpc_read(call, s, false, answer_users, NULL);
}

static void answer_roles(struct grpc_call *call, struct rpc_server *s, void *request)
{
    (void)request;
    if (is_root(call, s))
        reply_set(call, s, &node_auth(s->node)->roles);
}

void auth_role_list(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    if (rpc_decode(call, &etcdserverpb__auth_role_list_request__descriptor, message) != NULL)
        rpc_read(call, s, false, answer_roles, NULL);
}

static void answer_user(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const Etcdserverpb__AuthUserGetRequest *q = request;
    const struct auth_user *u = auth_state_user(node_auth(s->node), bytes_str(q->name));
    struct auth_caller who;
    bool himself = rpc_caller(call, s, &who) == STATUS_OK && u != NULL && bytes_eq(who.name, u->item.name);

    if (!himself && !is_root(call, s))
        return;
    if (u == NULL) {
        rpc_finish(call, STATUS_AUTH_USER_NOT_FOUND);
        return;
    }
    reply_names(call, s, u->m->roles, u->m->n_roles);
}

void auth_user_get(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    ProtobufCMessage *q = auth_decode(call, &etcdserverpb__auth_user_get_request__descriptor, &message);

    if (q != NULL)
        rpc_read(call, s, false, answer_user, q);
}

static bool has_role(struct grpc_call *call, struct rpc_server *s, const char *role)
{
    const struct auth_user *u;
    struct auth_caller who;

    if (rpc_caller(call, s, &who) != STATUS_OK)
        return false;
    u = auth_state_user(node_auth(s->node), who.name);
    for (size_t i = 0; u != NULL && i < u->m->n_roles; i++)
        if (bytes_eq(pb_bytes(u->m->roles[i]), bytes_str(role)))
            return true;
    return false;
}

static void answer_role(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const Etcdserverpb__AuthRoleGetRequest *q = request;
    const struct auth_role *role = auth_state_role(node_auth(s->node), bytes_str(q->role));
    Etcdserverpb__AuthRoleGetResponse r = ETCDSERVERPB__AUTH_ROLE_GET_RESPONSE__INIT;
    Authpb__Permission all = AUTHPB__PERMISSION__INIT, *of_root = &all;

    if (!has_role(call, s, q->role) && !is_root(call, s))
        return;
    if (role == NULL) {
        rpc_finish(call, STATUS_AUTH_ROLE_NOT_FOUND);
        return;
    }
    all.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    all.range_end = pb_binary(BYTES_LIT("\0"));
    r.header = rpc_header(call, s);
    r.perm = strcmp(q->role, "root") == 0 ? &of_root : role->m->keypermission;
    r.n_perm = strcmp(q->role, "root") == 0 ? 1 : role->m->n_keypermission;
    rpc_reply_pb(call, &r.base);
}

void auth_role_get(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    ProtobufCMessage *q = auth_decode(call, &etcdserverpb__auth_role_get_request__descriptor, &message);

    if (q != NULL)
        rpc_read(call, s, false, answer_role, q);
}
