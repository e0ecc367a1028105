/* Users and roles: the clients' requests, and their expected results. The model has root, one user with at most one
 * role, and the thirds of the keys that the role grants. */
#include <string.h>

#include "server/auth/auth_store.h"
#include "tests/sim/cluster_sim.h"

enum { GROUPS = 3, GROUP_KEYS = CS_KEYS / GROUPS };

static char root_text[] = "root", user_text[] = "user", role_text[] = "role"; /* mutable, for protobuf-c */
static const struct bytes root = {(const uint8_t *)root_text, 4}, user = {(const uint8_t *)user_text, 4},
                          role = {(const uint8_t *)role_text, 4};

/* --- client requests ---------------------------------------------------------------------------------------------- */

static uint32_t draw(struct cs *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_LOAD, bound);
}

struct auth_caller cs_users_caller(struct cs_client *c, const struct node *n)
{
    const struct auth_state *a = node_auth(n);

    if (!a->enabled)
        return (struct auth_caller){0};
    return (struct auth_caller){draw(c->sim, 3) == 0 ? user : root, a->revision};
}

static struct bytes group_start(struct arena *a, int group)
{
    uint8_t *name = arena_alloc(a, CS_KEY_BYTES);

    if (group == GROUPS)
        return BYTES_LIT("l");
    cs_key_name(group * GROUP_KEYS, name);
    return bytes_of(name, CS_KEY_BYTES);
}

static struct bytes add_user(struct cs *s, struct arena *a)
{
    Etcdserverpb__AuthUserAddRequest q = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;

    options.no_password = true;
    q.options = &options;
    q.name = s->model.users.root && draw(s, 4) != 0 ? user_text : root_text;
    return pb_encode_arena(&q.base, a);
}

static struct bytes delete_user(struct cs *s, struct arena *a)
{
    Etcdserverpb__AuthUserDeleteRequest q = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;

    (void)s;
    q.name = user_text;
    return pb_encode_arena(&q.base, a);
}

static struct bytes give_role(struct cs *s, struct arena *a)
{
    Etcdserverpb__AuthUserGrantRoleRequest q = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    bool to_root = !s->model.users.root_role;

    q.user = to_root ? root_text : user_text;
    q.role = to_root ? root_text : role_text;
    return pb_encode_arena(&q.base, a);
}

static struct bytes take_role(struct cs *s, struct arena *a)
{
    Etcdserverpb__AuthUserRevokeRoleRequest q = ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;

    (void)s;
    q.name = user_text;
    q.role = role_text;
    return pb_encode_arena(&q.base, a);
}

static struct bytes add_role(struct cs *s, struct arena *a)
{
    Etcdserverpb__AuthRoleAddRequest q = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;

    (void)s;
    q.name = role_text;
    return pb_encode_arena(&q.base, a);
}

static struct bytes delete_role(struct cs *s, struct arena *a)
{
    Etcdserverpb__AuthRoleDeleteRequest q = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;

    (void)s;
    q.role = role_text;
    return pb_encode_arena(&q.base, a);
}

static struct bytes allow(struct cs *s, struct arena *a)
{
    Etcdserverpb__AuthRoleGrantPermissionRequest q = ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Authpb__Permission p = AUTHPB__PERMISSION__INIT;
    int group = (int)draw(s, GROUPS);

    p.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    p.key = pb_binary(group_start(a, group));
    p.range_end = pb_binary(group_start(a, group + 1));
    q.name = role_text;
    q.perm = &p;
    return pb_encode_arena(&q.base, a);
}

static struct bytes forbid(struct cs *s, struct arena *a)
{
    Etcdserverpb__AuthRoleRevokePermissionRequest q = ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    int group = (int)draw(s, GROUPS);

    q.role = role_text;
    q.key = pb_binary(group_start(a, group));
    q.range_end = pb_binary(group_start(a, group + 1));
    return pb_encode_arena(&q.base, a);
}

static struct bytes nothing(struct cs *s, struct arena *a)
{
    (void)s;
    (void)a;
    return (struct bytes){0};
}

struct bytes cs_users_request(struct cs_client *c, struct arena *a, enum request_kind *kind)
{
    static const struct {
        enum request_kind kind;
        struct bytes (*body)(struct cs *, struct arena *);
    } all[] = {
        {REQUEST_AUTH_USER_ADD, add_user},
        {REQUEST_AUTH_USER_ADD, add_user},
        {REQUEST_AUTH_USER_GRANT_ROLE, give_role},
        {REQUEST_AUTH_USER_GRANT_ROLE, give_role},
        {REQUEST_AUTH_ENABLE, nothing},
        {REQUEST_AUTH_ENABLE, nothing},
        {REQUEST_AUTH_ROLE_ADD, add_role},
        {REQUEST_AUTH_ROLE_GRANT_PERMISSION, allow},
        {REQUEST_AUTH_ROLE_GRANT_PERMISSION, allow},
        {REQUEST_AUTH_ROLE_GRANT_PERMISSION, allow},
        {REQUEST_AUTH_ROLE_REVOKE_PERMISSION, forbid},
        {REQUEST_AUTH_USER_REVOKE_ROLE, take_role},
        {REQUEST_AUTH_USER_DELETE, delete_user},
        {REQUEST_AUTH_ROLE_DELETE, delete_role},
        {REQUEST_AUTH_DISABLE, nothing},
    };
    uint32_t which = draw(c->sim, ARRAY_LEN(all));

    *kind = all[which].kind;
    return all[which].body(c->sim, a);
}

/* --- permissions -------------------------------------------------------------------------------------------------- */

static bool user_may(const struct cs_model *m, int first, int end)
{
    if (!m->users.user || !m->users.user_role)
        return false;
    for (int key = first; key < end; key++)
        if ((m->users.groups & 1u << key / GROUP_KEYS) == 0)
            return false;
    return true;
}

static bool may_range(const struct cs_model *m, ProtobufCBinaryData from, ProtobufCBinaryData to)
{
    int first = cs_key_of(pb_bytes(from)), end = to.len == 0 ? first + 1 : cs_key_of(pb_bytes(to));
    return user_may(m, first, end < 0 ? CS_KEYS : end);
}

static bool may_lease(const struct cs_model *m, int64_t id)
{
    for (int key = 0; id != 0 && key < CS_KEYS; key++) {
        const struct cs_version *v = cs_model_get(m, key, m->rev);
        if (v != NULL && v->lease == id && !user_may(m, key, key + 1))
            return false;
    }
    return true;
}

static bool may_put(const struct cs_model *m, const Etcdserverpb__PutRequest *q)
{
    return may_range(m, q->key, (ProtobufCBinaryData){0}) && may_lease(m, q->lease);
}

static bool may_ops(const struct cs_model *m, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    bool may = true;

    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            may = may && may_put(m, ops[i]->request_put);
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            may = may && may_range(m, ops[i]->request_delete_range->key, ops[i]->request_delete_range->range_end);
        else
            may = may && may_range(m, ops[i]->request_range->key, ops[i]->request_range->range_end);
    }
    return may;
}

static bool may_do(const struct cs_model *m, const Internalpb__InternalRaftRequest *q)
{
    if (q->put != NULL)
        return may_put(m, q->put);
    if (q->delete_range != NULL)
        return may_range(m, q->delete_range->key, q->delete_range->range_end);
    if (q->lease_revoke != NULL)
        return may_lease(m, q->lease_revoke->id);
    for (size_t i = 0; i < q->txn->n_compare; i++)
        if (!may_range(m, q->txn->compare[i]->key, q->txn->compare[i]->range_end))
            return false;
    return may_ops(m, q->txn->success, q->txn->n_success) && may_ops(m, q->txn->failure, q->txn->n_failure);
}

static enum status check_change(const struct cs_model *m, struct bytes name)
{
    if (name.len == 0)
        return STATUS_AUTH_USER_EMPTY;
    if (bytes_eq(name, root))
        return STATUS_OK;
    return m->users.user ? STATUS_AUTH_DENIED : STATUS_AUTH_USER_NOT_FOUND;
}

enum status cs_users_check(const struct cs_model *m, const Internalpb__InternalRaftRequest *q)
{
    struct bytes name = q->header == NULL ? (struct bytes){0} : pb_bytes(q->header->username);
    uint64_t revision = q->header == NULL ? 0 : q->header->auth_revision;

    if (!m->users.on)
        return STATUS_OK;
    if (request_is_auth(request_kind_of(q)))
        return check_change(m, name);
    if (q->put == NULL && q->delete_range == NULL && q->txn == NULL && q->lease_revoke == NULL)
        return STATUS_OK;
    if (revision == 0)
        return STATUS_AUTH_USER_EMPTY;
    if (revision < m->users.revision)
        return STATUS_AUTH_OLD_REVISION;
    return bytes_eq(name, root) || (m->users.user && may_do(m, q)) ? STATUS_OK : STATUS_AUTH_DENIED;
}

/* --- changes ------------------------------------------------------------------------------------------------------ */

static enum status counted(struct cs_users *u)
{
    u->revision++;
    return STATUS_OK;
}

static enum status enable(struct cs_users *u)
{
    if (!u->on && !u->root)
        return STATUS_AUTH_ROOT_USER_MISSING;
    if (!u->on && !u->root_role)
        return STATUS_AUTH_ROOT_ROLE_MISSING;
    u->on = true;
    return STATUS_OK;
}

static enum status disable(struct cs_users *u)
{
    if (!u->on)
        return STATUS_OK;
    u->on = false;
    return counted(u);
}

static enum status appear(struct cs_users *u, bool *there, enum status or_else)
{
    if (*there)
        return or_else;
    *there = true;
    return counted(u);
}

static enum status vanish(struct cs_users *u, bool *there, enum status or_else)
{
    if (!*there)
        return or_else;
    *there = false;
    return counted(u);
}

static enum status role_to(struct cs_users *u, bool to_root)
{
    if (to_root ? !u->root : !u->user)
        return STATUS_AUTH_USER_NOT_FOUND;
    if (!to_root && !u->role)
        return STATUS_AUTH_ROLE_NOT_FOUND;
    return appear(u, to_root ? &u->root_role : &u->user_role, STATUS_OK);
}

static enum status group(struct cs_users *u, ProtobufCBinaryData key, bool allowed)
{
    uint32_t bit = 1u << cs_key_of(pb_bytes(key)) / GROUP_KEYS;

    if (!u->role)
        return STATUS_AUTH_ROLE_NOT_FOUND;
    if (!allowed && (u->groups & bit) == 0)
        return STATUS_AUTH_PERMISSION_NOT_GRANTED;
    u->groups = allowed ? u->groups | bit : u->groups & ~bit;
    return counted(u);
}

enum status cs_users_change(struct cs_users *u, const Internalpb__InternalRaftRequest *q)
{
    enum status status;

    switch (request_kind_of(q)) {
    case REQUEST_AUTH_ENABLE:
        return enable(u);
    case REQUEST_AUTH_DISABLE:
        return disable(u);
    case REQUEST_AUTH_USER_ADD:
        return appear(u, bytes_eq(pb_bytes(q->auth_user_add->name), root) ? &u->root : &u->user,
                      STATUS_AUTH_USER_EXISTS);
    case REQUEST_AUTH_USER_DELETE:
        status = vanish(u, &u->user, STATUS_AUTH_USER_NOT_FOUND);
        u->user_role = u->user_role && u->user;
        return status;
    case REQUEST_AUTH_USER_GRANT_ROLE:
        return role_to(u, bytes_eq(pb_bytes(q->auth_user_grant_role->name), root));
    case REQUEST_AUTH_USER_REVOKE_ROLE:
        return u->user ? vanish(u, &u->user_role, STATUS_AUTH_ROLE_NOT_GRANTED) : STATUS_AUTH_USER_NOT_FOUND;
    case REQUEST_AUTH_ROLE_ADD:
        return appear(u, &u->role, STATUS_AUTH_ROLE_EXISTS);
    case REQUEST_AUTH_ROLE_DELETE:
        status = vanish(u, &u->role, STATUS_AUTH_ROLE_NOT_FOUND);
        u->user_role = u->user_role && u->role;
        u->groups = u->role ? u->groups : 0;
        return status;
    case REQUEST_AUTH_ROLE_GRANT_PERMISSION:
        return group(u, q->auth_role_grant_permission->perm->key, true);
    case REQUEST_AUTH_ROLE_REVOKE_PERMISSION:
        return group(u, q->auth_role_revoke_permission->key, false);
    default:
        return STATUS_OK;
    }
}

/* --- the members' state ------------------------------------------------------------------------------------------- */

void cs_users_compare(struct cs_member *m, const struct cs_users *want, uint64_t index)
{
    const struct auth_state *a = node_auth(m->node);
    const struct auth_user *u = auth_state_user(a, user);
    struct arena arena = {0};

    CS_CHECK(m->sim, "S3 users",
             a->enabled == want->on && a->revision == want->revision &&
                 (auth_state_user(a, root) != NULL) == want->root && (u != NULL) == want->user &&
                 (auth_state_role(a, role) != NULL) == want->role,
             "%s shows other users at index %" PRIu64 ", auth revision %" PRIu64 ", not %" PRIu64, m->name, index,
             a->revision, want->revision);
    for (int i = 0; u != NULL && i < GROUPS; i++)
        CS_CHECK(m->sim, "S3 users",
                 auth_user_may(u, AUTH_WRITE, group_start(&arena, i), group_start(&arena, i + 1)) ==
                     (want->user_role && (want->groups & 1u << i) != 0),
                 "%s shows other rights at index %" PRIu64, m->name, index);
    arena_deinit(&arena);
}
