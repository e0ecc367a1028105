/* auth -- authentication, users, roles. */
#include <inttypes.h>
#include <stdio.h>

#include "admin/managed/managed_dir.h"
#include "base/status.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/print/print.h"
#include "proto/reason.h"

#define CALL(c, method, request, answer)                                                                               \
    ctl_call(c, ctl_raw(ctl_client(c), "/etcdserverpb.Auth/" method, &(request).base),                                 \
             &etcdserverpb__auth_##answer##_response__descriptor)

/* Ends the program with `usage` unless there are so many arguments. */
static void want(const struct ctl *c, size_t min, size_t max, const char *usage)
{
    if (c->line.arg_count < min || c->line.arg_count > max)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s", usage);
}

/* --- auth ------------------------------------------------------------------------------------- */

/* The role that root must have before. */
static void make_root(struct ctl *c)
{
    Etcdserverpb__AuthRoleAddRequest role = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    char root[] = "root";
    const char *why;

    role.name = root;
    grant.user = root;
    grant.role = root;
    ctl_try(c, ctl_raw(ctl_client(c), "/etcdserverpb.Auth/RoleAdd", &role.base),
            &etcdserverpb__auth_role_add_response__descriptor, &why); /* it may exist */
    CALL(c, "UserGrantRole", grant, user_grant_role);
}

/* k3s would be locked out. A user that exists keeps its permissions. */
static void add_user_of_k3s(struct ctl *c)
{
    const char *why;

    if (c->managed == NULL || *c->managed->shared.k3s_token == '\0' ||
        ctl_try(c, orlop_user_get(ctl_client(c), "k3s"), &etcdserverpb__auth_user_get_response__descriptor, &why) !=
            NULL)
        return;
    ctl_call(c, orlop_user_add(ctl_client(c), "k3s", NULL), &etcdserverpb__auth_user_add_response__descriptor);
    ctl_call(c, orlop_user_grant(ctl_client(c), "k3s", "root"),
             &etcdserverpb__auth_user_grant_role_response__descriptor);
    fputs("Created the user k3s with the role root, for the certificate of k3s.\n", stderr);
}

static void enable(struct ctl *c)
{
    Etcdserverpb__AuthEnableRequest request = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    const char *why = "";
    const void *m;

    add_user_of_k3s(c);
    m = ctl_try(c, ctl_raw(ctl_client(c), "/etcdserverpb.Auth/AuthEnable", &request.base),
                &etcdserverpb__auth_enable_response__descriptor, &why);
    if (m == NULL && reason_of(why) == REASON_ROOT_ROLE_MISSING)
        make_root(c);
    if (m == NULL)
        CALL(c, "AuthEnable", request, enable);
}

void ctl_auth_enable(struct ctl *c)
{
    want(c, 0, 0, "auth enable command does not accept any arguments");
    enable(c);
    puts("Authentication Enabled"); /* in every format, as etcdctl does */
}

static bool logs_in(struct ctl *c, char *name, char *password, const char **why)
{
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;

    request.name = name;
    request.password = password;
    return ctl_try(c, ctl_raw(ctl_client(c), "/etcdserverpb.Auth/Authenticate", &request.base),
                   &etcdserverpb__authenticate_response__descriptor, why) != NULL;
}

/* Only while authentication is off. A new user, because one that was created with --no-password ignores a change. */
static void create_user_again(struct ctl *c, char *name, char *password)
{
    Etcdserverpb__AuthUserDeleteRequest old = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    const char *why;

    old.name = request.name = name;
    request.password = password;
    ctl_try(c, ctl_raw(ctl_client(c), "/etcdserverpb.Auth/UserDelete", &old.base),
            &etcdserverpb__auth_user_delete_response__descriptor, &why); /* it may not exist */
    CALL(c, "UserAdd", request, user_add);
}

static void change_password(struct ctl *c, char *name, char *password)
{
    Etcdserverpb__AuthUserChangePasswordRequest request = ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    const char *why;

    request.name = name;
    request.password = password;
    CALL(c, "UserChangePassword", request, user_change_password);
    if (!logs_in(c, name, password, &why))
        ctl_fail(CTL_ERROR, "%s cannot log in: %s. If it has --no-password, run `auth disable`, and then this again",
                 name, why);
}

void ctl_auth_ensure(struct ctl *c)
{
    char *password = (char *)(uintptr_t)line_environment("root-password");
    char root[] = "root";
    const char *why = "";

    c->sets_password = true;
    want(c, 0, 0, "auth ensure does not accept any arguments");
    if (password == NULL || *password == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "auth ensure requires root's password in ORLOPCTL_ROOT_PASSWORD");
    if (logs_in(c, root, password, &why)) {
        puts("Root already has this password");
    } else if (reason_of(why) == REASON_AUTH_DISABLED) {
        create_user_again(c, root, password);
        enable(c);
        puts("Authentication Enabled");
    } else {
        change_password(c, root, password);
        puts("Password updated");
    }
}

void ctl_auth_disable(struct ctl *c)
{
    Etcdserverpb__AuthDisableRequest request = ETCDSERVERPB__AUTH_DISABLE_REQUEST__INIT;

    want(c, 0, 0, "auth disable command does not accept any arguments");
    CALL(c, "AuthDisable", request, disable);
    puts("Authentication Disabled");
}

void ctl_auth_status(struct ctl *c)
{
    Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    const Etcdserverpb__AuthStatusResponse *m;

    want(c, 0, 0, "auth status command does not accept any arguments");
    m = CALL(c, "AuthStatus", request, status);
    if (!print_reply(c, &m->base, NULL))
        printf("Authentication Status: %s\nAuthRevision: %" PRIu64 "\n", m->enabled ? "true" : "false",
               m->authrevision);
}

/* --- users ------------------------------------------------------------------------------------ */

/* As it is given in the flags of the command; asked twice, or read as one line of input. */
static char *new_password(struct ctl *c, const char *name)
{
    char what[600], *password, *again;

    if (!line_has(&c->line, "interactive"))
        return ctl_read_line(c);
    snprintf(what, sizeof what, "Password of %s: ", print_escaped(c, name));
    password = ctl_ask_password(c, what);
    if (*password == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "empty password");
    snprintf(what, sizeof what, "Type password of %s again for confirmation: ", print_escaped(c, name));
    again = ctl_ask_password(c, what);
    if (strcmp(password, again) != 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "given passwords are different");
    return password;
}

void ctl_user_add(struct ctl *c)
{
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    const ProtobufCMessage *m;
    char *name, *colon;

    want(c, 1, 1, "user add command requires user name as its argument");
    name = c->line.args[0];
    colon = strchr(name, ':');
    options.no_password = line_has(&c->line, "no-password");
    c->sets_password = !options.no_password;
    request.options = &options;
    request.name = name;
    if (options.no_password) {
        request.password = (char *)(uintptr_t)"";
    } else if (*line_text(&c->line, "new-user-password") != '\0') {
        request.password = (char *)(uintptr_t)line_text(&c->line, "new-user-password");
    } else if (colon != NULL) {
        *colon = '\0';
        request.password = colon + 1;
        if (*name == '\0')
            ctl_fail(CTL_BAD_ARGUMENTS, "empty user name is not allowed");
    } else {
        request.password = new_password(c, name);
    }
    m = CALL(c, "UserAdd", request, user_add);
    if (!print_reply(c, m, fields_header))
        printf("User %s created\n", print_name(c, request.name));
}

/* A change that is said with texts alone: the arguments are the fields of the request, in their
 * order. `done` says it for people: 0 and 1 stand for them. */
struct change {
    const char *path, *usage, *done;
    const ProtobufCMessageDescriptor *request, *answer;
};
#define CHANGE(method, message, usage, done)                                                                           \
    &(const struct change){"/etcdserverpb.Auth/" method, usage, done,                                                  \
                           &etcdserverpb__auth_##message##_request__descriptor,                                        \
                           &etcdserverpb__auth_##message##_response__descriptor}

static void run_change(struct ctl *c, const struct change *change)
{
    ProtobufCMessage *request = arena_zalloc(&c->arena, change->request->sizeof_message);
    size_t count = change->request->n_fields;
    const ProtobufCMessage *m;

    want(c, count, count, change->usage);
    protobuf_c_message_init(change->request, request);
    for (size_t i = 0; i < count; i++)
        *(char **)(void *)((char *)request + change->request->fields[i].offset) = c->line.args[i];
    m = ctl_call(c, ctl_raw(ctl_client(c), change->path, request), change->answer);
    if (print_reply(c, m, fields_header))
        return;
    for (const char *p = change->done, *arg; *p != '\0'; p++) {
        arg = *p >= '0' && *p <= '9' ? c->line.args[*p - '0'] : NULL;
        if (arg != NULL)
            fputs(print_name(c, arg), stdout);
        else
            putchar(*p);
    }
    puts("");
}

void ctl_user_delete(struct ctl *c)
{
    run_change(c, CHANGE("UserDelete", user_delete, "user delete command requires user name as its argument",
                         "User 0 deleted"));
}

static void print_role(struct ctl *c, char *role);

void ctl_user_get(struct ctl *c)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    const Etcdserverpb__AuthUserGetResponse *m;

    want(c, 1, 1, "user get command requires user name as its argument");
    request.name = c->line.args[0];
    m = CALL(c, "UserGet", request, user_get);
    if (line_has(&c->line, "detail")) {
        printf("User: %s\n", print_name(c, request.name));
        for (size_t i = 0; i < m->n_roles; i++) {
            puts("");
            print_role(c, m->roles[i]);
        }
        return;
    }
    if (print_reply(c, &m->base, NULL))
        return;
    printf("User: %s\nRoles:", print_name(c, request.name));
    for (size_t i = 0; i < m->n_roles; i++)
        printf(" %s", print_name(c, m->roles[i]));
    puts("");
}

void ctl_user_list(struct ctl *c)
{
    Etcdserverpb__AuthUserListRequest request = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthUserListResponse *m;

    want(c, 0, 0, "user list command requires no arguments");
    m = CALL(c, "UserList", request, user_list);
    if (print_reply(c, &m->base, NULL))
        return;
    for (size_t i = 0; i < m->n_users; i++)
        puts(print_name(c, m->users[i]));
}

void ctl_user_passwd(struct ctl *c)
{
    Etcdserverpb__AuthUserChangePasswordRequest request = ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    const ProtobufCMessage *m;

    want(c, 1, 1, "user passwd command requires user name as its argument");
    request.name = c->line.args[0];
    request.password = new_password(c, request.name);
    c->sets_password = true;
    m = CALL(c, "UserChangePassword", request, user_change_password);
    if (!print_reply(c, m, fields_header))
        puts("Password updated");
}

void ctl_user_grant_role(struct ctl *c)
{
    run_change(c, CHANGE("UserGrantRole", user_grant_role,
                         "user grant command requires user name and role name as its argument",
                         "Role 1 is granted to user 0"));
}

void ctl_user_revoke_role(struct ctl *c)
{
    run_change(c, CHANGE("UserRevokeRole", user_revoke_role,
                         "user revoke-role requires user name and role name as its argument",
                         "Role 1 is revoked from user 0"));
}

/* --- roles ------------------------------------------------------------------------------------ */

void ctl_role_add(struct ctl *c)
{
    run_change(c, CHANGE("RoleAdd", role_add, "role add command requires role name as its argument", "Role 0 created"));
}

void ctl_role_delete(struct ctl *c)
{
    run_change(c, CHANGE("RoleDelete", role_delete, "role delete command requires role name as its argument",
                         "Role 0 deleted"));
}

static bool is_open_end(struct bytes end)
{
    return end.len == 1 && end.data[0] == 0;
}

/* "foo", "[foo, zoo)", "[foo, <open ended>" */
static void print_range(const struct ctl *c, struct bytes key, struct bytes end)
{
    if (end.len > 0)
        putchar('[');
    print_stored(c, key);
    if (is_open_end(end)) {
        printf(", <open ended>");
    } else if (end.len > 0) {
        printf(", ");
        print_stored(c, end);
        putchar(')');
    }
}

static void print_permissions(struct ctl *c, const Etcdserverpb__AuthRoleGetResponse *m, Authpb__Permission__Type type)
{
    for (size_t i = 0; i < m->n_perm; i++) {
        const Authpb__Permission *p = m->perm[i];
        struct bytes key = pb_bytes(p->key), end = pb_bytes(p->range_end);

        if (p->permtype != type && p->permtype != AUTHPB__PERMISSION__TYPE__READWRITE)
            continue;
        putchar('\t');
        print_range(c, key, end);
        if (end.len > 0 && bytes_eq(end, ctl_prefix_end(&c->arena, key))) {
            printf(" (prefix ");
            print_stored(c, key);
            putchar(')');
        }
        puts("");
    }
}

static void fields_role(struct ctl *c, const void *message)
{
    static const char *const types[] = {"READ", "WRITE", "READWRITE"};
    const Etcdserverpb__AuthRoleGetResponse *m = message;

    field_header(c, m->header);
    for (size_t i = 0; i < m->n_perm; i++) {
        const Authpb__Permission *p = m->perm[i];

        printf("\"PermType\" :  %s\n", (size_t)p->permtype < ARRAY_LEN(types) ? types[p->permtype] : "UNKNOWN");
        field_bytes("Key", p->key);
        field_bytes("RangeEnd", p->range_end);
    }
}

static void print_role(struct ctl *c, char *role)
{
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    const Etcdserverpb__AuthRoleGetResponse *m;

    request.role = role;
    m = CALL(c, "RoleGet", request, role_get);
    if (print_reply(c, &m->base, fields_role))
        return;
    printf("Role %s\nKV Read:\n", print_name(c, role));
    print_permissions(c, m, AUTHPB__PERMISSION__TYPE__READ);
    puts("KV Write:");
    print_permissions(c, m, AUTHPB__PERMISSION__TYPE__WRITE);
}

void ctl_role_get(struct ctl *c)
{
    want(c, 1, 1, "role get command requires role name as its argument");
    print_role(c, c->line.args[0]);
}

static void fields_roles(struct ctl *c, const void *message)
{
    const Etcdserverpb__AuthRoleListResponse *m = message;

    field_header(c, m->header);
    printf("\"Roles\" :");
    for (size_t i = 0; i < m->n_roles; i++)
        printf(" %s", print_quoted(c, m->roles[i]));
    puts("");
}

void ctl_role_list(struct ctl *c)
{
    Etcdserverpb__AuthRoleListRequest request = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthRoleListResponse *m;

    want(c, 0, 0, "role list command requires no arguments");
    m = CALL(c, "RoleList", request, role_list);
    if (print_reply(c, &m->base, fields_roles))
        return;
    for (size_t i = 0; i < m->n_roles; i++)
        puts(print_name(c, m->roles[i]));
}

/* The range of KEY [END], argument `at` and the next, with --prefix and --from-key. */
static void read_range(struct ctl *c, size_t at, ProtobufCBinaryData *key, ProtobufCBinaryData *end)
{
    static const uint8_t open_end = 0;
    bool prefix = line_has(&c->line, "prefix"), from_key = line_has(&c->line, "from-key");
    bool has_end = c->line.arg_count > at + 1;
    struct bytes first = bytes_str(c->line.args[at]);

    if (prefix && from_key)
        ctl_fail(CTL_BAD_ARGUMENTS, "--from-key and --prefix flags are mutually exclusive");
    if (has_end && (prefix || from_key))
        ctl_fail(CTL_BAD_ARGUMENTS, "unexpected endkey argument with --%s flag", prefix ? "prefix" : "from-key");
    /* No key is empty, so all of them are those from the byte 0 on. */
    *key = pb_binary(first.len == 0 && (prefix || from_key) ? bytes_of(&open_end, 1) : first);
    *end = has_end ? pb_binary(bytes_str(c->line.args[at + 1])) : pb_binary(bytes_of(NULL, 0));
    if (prefix)
        *end = pb_binary(ctl_prefix_end(&c->arena, first));
    if (from_key || (prefix && end->len == 0))
        *end = pb_binary(bytes_of(&open_end, 1));
}

void ctl_role_grant_permission(struct ctl *c)
{
    static const char *const types[] = {"read", "write", "readwrite"};
    Etcdserverpb__AuthRoleGrantPermissionRequest request = ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    const ProtobufCMessage *m;
    size_t type = 0;

    want(c, 3, SIZE_MAX, "role grant command requires role name, permission type, and key [endkey] as its argument");
    while (type < ARRAY_LEN(types) && strcasecmp(types[type], c->line.args[1]) != 0)
        type++;
    if (type == ARRAY_LEN(types))
        ctl_fail(CTL_BAD_ARGUMENTS, "invalid permission type: %s -- use read, write or readwrite", c->line.args[1]);
    permission.permtype = (Authpb__Permission__Type)type;
    read_range(c, 2, &permission.key, &permission.range_end);
    request.name = c->line.args[0];
    request.perm = &permission;
    m = CALL(c, "RoleGrantPermission", request, role_grant_permission);
    if (!print_reply(c, m, fields_header))
        printf("Role %s updated\n", print_name(c, request.name));
}

void ctl_role_revoke_permission(struct ctl *c)
{
    Etcdserverpb__AuthRoleRevokePermissionRequest request = ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    const ProtobufCMessage *m;

    want(c, 2, SIZE_MAX, "role revoke-permission command requires role name and key [endkey] as its argument");
    request.role = c->line.args[0];
    read_range(c, 1, &request.key, &request.range_end);
    m = CALL(c, "RoleRevokePermission", request, role_revoke_permission);
    if (print_reply(c, m, fields_header))
        return;
    printf("Permission of %s", request.range_end.len == 0 ? "key " : "range ");
    print_range(c, pb_bytes(request.key), pb_bytes(request.range_end));
    printf(" is revoked from role %s\n", print_name(c, request.role));
}
