/* One log line for each change of users and roles, with etcd's message. Passwords and their hashes are never logged. */
#include "server/apply/applier_private.h"
#include "server/apply/request.h"
#include "server/auth/auth_log_name.h"

struct change {
    const char *message;
    ProtobufCBinaryData user, role, key, range_end; /* empty: not part of this change */
    const char *type;                               /* of a permission that is granted; or NULL */
};

static struct change describe_grant(const Internalpb__AuthPermissionGrant *q)
{
    const ProtobufCEnumValue *type =
        protobuf_c_enum_descriptor_get_value(&authpb__permission__type__descriptor, (int)q->perm->permtype);

    return (struct change){"granted/updated a permission to a user", .role = q->role, .key = q->perm->key,
                           .range_end = q->perm->range_end, .type = type == NULL ? "unknown" : type->name};
}

static struct change describe(const Internalpb__InternalRaftRequest *q)
{
    const Internalpb__AuthNames *granted = q->auth_user_grant_role, *revoked = q->auth_user_revoke_role;
    const Internalpb__AuthPermissionRevoke *range = q->auth_role_revoke_permission;

    switch (request_kind_of(q)) {
    case REQUEST_AUTH_ENABLE:
        return (struct change){.message = "enabled authentication"};
    case REQUEST_AUTH_USER_ADD:
        return (struct change){"added a user", .user = q->auth_user_add->name};
    case REQUEST_AUTH_USER_DELETE:
        return (struct change){"deleted a user", .user = q->auth_user_delete->name};
    case REQUEST_AUTH_USER_CHANGE_PASSWORD:
        return (struct change){"changed a password of a user", .user = q->auth_user_change_password->name};
    case REQUEST_AUTH_USER_GRANT_ROLE:
        return (struct change){"granted a role to a user", .user = granted->name, .role = granted->role};
    case REQUEST_AUTH_USER_REVOKE_ROLE:
        return (struct change){"revoked a role from a user", .user = revoked->name, .role = revoked->role};
    case REQUEST_AUTH_ROLE_ADD:
        return (struct change){"created a role", .role = q->auth_role_add->name};
    case REQUEST_AUTH_ROLE_DELETE:
        return (struct change){"deleted a role", .role = q->auth_role_delete->name};
    case REQUEST_AUTH_ROLE_GRANT_PERMISSION:
        return describe_grant(q->auth_role_grant_permission);
    case REQUEST_AUTH_ROLE_REVOKE_PERMISSION:
        return (struct change){"revoked a permission on range", .role = range->role, .key = range->key,
                               .range_end = range->range_end};
    default: /* REQUEST_AUTH_DISABLE: no other request changes the state */
        return (struct change){.message = "disabled authentication"};
    }
}

void applier_auth_log(const struct applier *a, const Internalpb__InternalRaftRequest *q)
{
    const struct change c = describe(q);
    const struct {
        const char *key;
        ProtobufCBinaryData value;
    } names[] = {{"user-name", c.user},
                 {"role-name", c.role},
                 {"key", c.key},
                 {"range-end", c.range_end},
                 {"requested-by", q->header == NULL ? (ProtobufCBinaryData){0} : q->header->username}};
    char texts[ARRAY_LEN(names)][AUTH_LOG_NAME_BYTES];
    struct log_field fields[ARRAY_LEN(names) + 3];
    size_t count = 0;

    if (!logger_enabled(a->o.logger, LOG_INFO))
        return;
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (names[i].value.len > 0)
            fields[count++] = F_STR(names[i].key, auth_log_name(pb_bytes(names[i].value), texts[i]));
    if (c.type != NULL)
        fields[count++] = F_STR("permission-name", c.type);
    fields[count++] = F_UINT("auth-revision", a->auth->revision);
    if (a->entry->index <= a->o.replay_index) /* from the WAL: it may have been logged before the restart */
        fields[count++] = F_BOOL("replayed", true);
    a->o.logger->write(a->o.logger, LOG_INFO, LOG_CALLER, c.message, fields, count);
}
