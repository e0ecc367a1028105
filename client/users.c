/* users -- requests about users, roles and authentication. */
#include "client/orlop_private.h"

/* --- what there is ---------------------------------------------------------------------------- */

static const struct reply_field header_only[] = {{1, M_HEADER, 0}, {0, 0, 0}};
static const struct reply_field names[] = {{1, M_HEADER, 0}, {2, M_NAME, 0}, {0, 0, 0}};
static const struct reply_field permissions[] = {{1, M_HEADER, 0}, {2, M_PERMISSION, 0}, {0, 0, 0}};
static const struct reply_field status[] = {
    {1, M_HEADER, 0}, {2, M_NUMBER, ORLOP_AUTH_ENABLED}, {3, M_NUMBER, ORLOP_AUTH_REVISION}, {0, 0, 0}};

#define KIND(name, method, type, fields, changes)                                                                      \
    static const struct request_kind name = {.path = "/etcdserverpb.Auth/" method,                                     \
                                             .message = &etcdserverpb__##type##__descriptor,                           \
                                             .answer = fields,                                                         \
                                             .repeatable = !(changes)}
KIND(kind_enable, "AuthEnable", auth_enable_request, header_only, false); /* twice is once */
KIND(kind_disable, "AuthDisable", auth_disable_request, header_only, false);
KIND(kind_status, "AuthStatus", auth_status_request, status, false);
KIND(kind_users, "UserList", auth_user_list_request, names, false);
KIND(kind_user_get, "UserGet", auth_user_get_request, names, false);
KIND(kind_user_add, "UserAdd", auth_user_add_request, header_only, true);
KIND(kind_user_delete, "UserDelete", auth_user_delete_request, header_only, true);
KIND(kind_user_password, "UserChangePassword", auth_user_change_password_request, header_only, true);
KIND(kind_user_grant, "UserGrantRole", auth_user_grant_role_request, header_only, true);
KIND(kind_user_revoke, "UserRevokeRole", auth_user_revoke_role_request, header_only, true);
KIND(kind_roles, "RoleList", auth_role_list_request, names, false);
KIND(kind_role_get, "RoleGet", auth_role_get_request, permissions, false);
KIND(kind_role_add, "RoleAdd", auth_role_add_request, header_only, true);
KIND(kind_role_delete, "RoleDelete", auth_role_delete_request, header_only, true);
KIND(kind_role_grant, "RoleGrantPermission", auth_role_grant_permission_request, header_only, true);
KIND(kind_role_revoke, "RoleRevokePermission", auth_role_revoke_permission_request, header_only, true);

/* --- making them ------------------------------------------------------------------------------ */

char *request_text(struct orlop_request *r, const char *text)
{
    return (char *)(uintptr_t)arena_copy(&r->arena, bytes_of(text, strlen(text) + 1)).data;
}

/* The texts are the first fields of the message, in their order; NULL: that one is not set. */
static struct orlop_request *request_with(struct orlop_client *c, const struct request_kind *kind, const char *first,
                                          const char *second)
{
    MEMORY_OF(c);
    struct orlop_request *r = request_new(c, kind);
    const char *texts[] = {first, second};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (texts[i] != NULL)
            *(char **)(void *)((char *)&r->m + kind->message->fields[i].offset) = request_text(r, texts[i]);
    return r;
}

struct orlop_request *orlop_auth_enable(struct orlop_client *c)
{
    return request_with(c, &kind_enable, NULL, NULL);
}

struct orlop_request *orlop_auth_disable(struct orlop_client *c)
{
    return request_with(c, &kind_disable, NULL, NULL);
}

struct orlop_request *orlop_auth_status(struct orlop_client *c)
{
    return request_with(c, &kind_status, NULL, NULL);
}

struct orlop_request *orlop_users(struct orlop_client *c)
{
    return request_with(c, &kind_users, NULL, NULL);
}

struct orlop_request *orlop_user_get(struct orlop_client *c, const char *user)
{
    return request_with(c, &kind_user_get, user, NULL);
}

struct orlop_request *orlop_user_add(struct orlop_client *c, const char *user, const char *password)
{
    struct orlop_request *r = request_with(c, &kind_user_add, user, password);
    MEMORY_OF(c);

    r->m.user_add.options = arena_alloc(&r->arena, sizeof *r->m.user_add.options);
    authpb__user_add_options__init(r->m.user_add.options);
    r->m.user_add.options->no_password = password == NULL;
    return r;
}

struct orlop_request *orlop_user_delete(struct orlop_client *c, const char *user)
{
    return request_with(c, &kind_user_delete, user, NULL);
}

struct orlop_request *orlop_user_password(struct orlop_client *c, const char *user, const char *password)
{
    return request_with(c, &kind_user_password, user, password);
}

struct orlop_request *orlop_user_grant(struct orlop_client *c, const char *user, const char *role)
{
    return request_with(c, &kind_user_grant, user, role);
}

struct orlop_request *orlop_user_revoke(struct orlop_client *c, const char *user, const char *role)
{
    return request_with(c, &kind_user_revoke, user, role);
}

struct orlop_request *orlop_roles(struct orlop_client *c)
{
    return request_with(c, &kind_roles, NULL, NULL);
}

struct orlop_request *orlop_role_get(struct orlop_client *c, const char *role)
{
    return request_with(c, &kind_role_get, role, NULL);
}

struct orlop_request *orlop_role_add(struct orlop_client *c, const char *role)
{
    return request_with(c, &kind_role_add, role, NULL);
}

struct orlop_request *orlop_role_delete(struct orlop_client *c, const char *role)
{
    return request_with(c, &kind_role_delete, role, NULL);
}

struct orlop_request *orlop_role_grant(struct orlop_client *c, const char *role, enum orlop_right right,
                                       struct orlop_bytes key)
{
    struct orlop_request *r = request_with(c, &kind_role_grant, role, NULL);
    MEMORY_OF(c);
    Authpb__Permission *p = arena_alloc(&r->arena, sizeof *p);

    authpb__permission__init(p);
    p->permtype = (Authpb__Permission__Type)right;
    p->key = pb_binary(arena_copy(&r->arena, bytes_of(key.data, key.len)));
    r->m.role_grant.perm = p;
    if (right > ORLOP_READ_WRITE)
        r->wrong = "invalid permission type";
    return r;
}

struct orlop_request *orlop_role_revoke(struct orlop_client *c, const char *role, struct orlop_bytes key)
{
    struct orlop_request *r = request_with(c, &kind_role_revoke, role, NULL);
    MEMORY_OF(c);

    r->m.role_revoke.key = pb_binary(arena_copy(&r->arena, bytes_of(key.data, key.len)));
    return r;
}
