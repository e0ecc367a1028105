#include "cmd/orlopctl/cluster/cert_access.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/shell.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"
#include "cmd/orlopctl/key_range.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/restore/undo/object.h"

#define ANSWER(name) &etcdserverpb__auth_##name##_response__descriptor
#define ROOT         "root" /* the administrator's user, and the role */
#define K3S          "k3s"

#define HOLDER_OF_ALL_KEYS "all keys" /* its certificates are all ISSUED_OPEN */
#define HOLDER_OF_USER     "user"

void cert_access_check_flags(struct ctl *c)
{
    const char **prefixes = line_texts(&c->line, "prefix");

    if (*prefixes != NULL && line_has(&c->line, "all-keys"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--prefix and --all-keys contradict each other; pass only one");
    for (; *prefixes != NULL; prefixes++)
        if (**prefixes == '\0')
            ctl_fail(CTL_BAD_ARGUMENTS,
                     "--prefix is empty, which would open all keys; pass --all-keys if you mean that");
}

/* --- users and roles ------------------------------------------------------------------------------------------------ */

static bool is_auth_enabled(struct ctl *c)
{
    const char *why;
    const Etcdserverpb__AuthStatusResponse *status = ctl_try(c, orlop_auth_status(c->client), ANSWER(status), &why);

    if (status == NULL)
        ctl_fail(CTL_ERROR,
                 "no certificate was issued, because the cluster's users cannot be read: %s. The cluster needs quorum; "
                 "run `orlopctl doctor`",
                 why);
    return status->enabled;
}

/* A user that does not exist has none. */
static const Etcdserverpb__AuthUserGetResponse *roles_of(struct ctl *c, const char *name)
{
    static const Etcdserverpb__AuthUserGetResponse none = ETCDSERVERPB__AUTH_USER_GET_RESPONSE__INIT;
    const Etcdserverpb__AuthUserListResponse *all = ctl_call(c, orlop_users(c->client), ANSWER(user_list));

    for (size_t i = 0; i < all->n_users; i++)
        if (strcmp(all->users[i], name) == 0)
            return ctl_call(c, orlop_user_get(c->client, name), ANSWER(user_get));
    return &none;
}

static bool has_root(const Etcdserverpb__AuthUserGetResponse *user)
{
    for (size_t i = 0; i < user->n_roles; i++)
        if (strcmp(user->roles[i], ROOT) == 0)
            return true;
    return false;
}

static bool is_always_root(const char *name)
{
    return strcmp(name, ROOT) == 0 || strcmp(name, K3S) == 0;
}

/* The user may exist. If it could not be added for another reason, the grant fails. */
static void grant(struct ctl *c, const char *name, const char *role)
{
    const char *why;

    ctl_try(c, orlop_user_add(c->client, name, NULL), ANSWER(user_add), &why);
    ctl_call(c, orlop_user_grant(c->client, name, role), ANSWER(user_grant_role));
}

/* A role that an earlier user of this name has left is replaced, because it may have other prefixes. */
static void grant_prefixes(struct ctl *c, const char *name)
{
    const char *role = ctl_text(c, "cert:%s", name), *why, *own[] = {ctl_text(c, "%s/", name), NULL};

    ctl_try(c, orlop_role_delete(c->client, role), ANSWER(role_delete), &why);
    ctl_call(c, orlop_role_add(c->client, role), ANSWER(role_add));
    for (const char **p = line_given(&c->line, "prefix") ? line_texts(&c->line, "prefix") : own; *p != NULL; p++)
        ctl_call(c, orlop_with(orlop_role_grant(c->client, role, ORLOP_READ_WRITE, orlop_str(*p)), ORLOP_PREFIX, 1),
                 ANSWER(role_grant_permission));
    grant(c, name, role);
}

/* --- enabling authentication ---------------------------------------------------------------------------------------- */

/* The names of the valid certificates as keys, with HOLDER_OF_ALL_KEYS or HOLDER_OF_USER. */
static struct variables valid_holders(struct ctl *c, const struct managed *m)
{
    const struct issued_list records = issued_list(&m->shared);
    struct variables names = {.arena = &c->arena};

    ISSUED_EACH(i, records)
        if (issued_is_valid(i, clock_unix_s()) && strcmp(variables_get(&names, i->name), HOLDER_OF_USER) != 0)
            variables_set(&names, i->name, i->access == ISSUED_OPEN ? HOLDER_OF_ALL_KEYS : HOLDER_OF_USER);
    return names;
}

static void append_name(struct buf *list, const char *name)
{
    buf_printf(list, "%s%s", list->len > 0 ? ", " : "", name);
}

static bool keeps_all_keys(const struct variables *holders, const char *name)
{
    return strcmp(variables_get(holders, name), HOLDER_OF_ALL_KEYS) == 0;
}

/* The user k3s is also created for a cluster without k3s, which may get k3s later. */
static void enable(struct ctl *c, struct variables holders)
{
    struct buf roots = {0}, others = {0}, barred = {0};

    variables_set(&holders, ROOT, HOLDER_OF_ALL_KEYS);
    variables_set(&holders, K3S, HOLDER_OF_ALL_KEYS);
    VARIABLES_EACH(e, &holders, "") {
        const Etcdserverpb__AuthUserGetResponse *user = roles_of(c, e->key);
        const bool gets_root = user->n_roles == 0 ? keeps_all_keys(&holders, e->key) : is_always_root(e->key);

        if (gets_root)
            grant(c, e->key, ROOT);
        append_name(gets_root || has_root(user) ? &roots : user->n_roles > 0 ? &others : &barred, e->key);
    }
    ctl_call(c, orlop_auth_enable(c->client), ANSWER(enable));
    printable_fprintf(stdout, "Enabled authentication. These users have the role root, and keep all keys: %s.\n",
                      arena_take_text(&c->arena, &roots));
    if (others.len > 0)
        printable_fprintf(stdout, "These users now have only the permissions of their roles: %s.\n",
                          arena_take_text(&c->arena, &others));
    if (barred.len > 0)
        printable_fprintf(stdout,
                          "These have no access, because their users or roles were removed: %s. `orlopctl cert issue "
                          "NAME` with --prefix or --all-keys gives access again.\n",
                          arena_take_text(&c->arena, &barred));
}

/* --- the description ------------------------------------------------------------------------------------------------ */

static void describe_permission(struct ctl *c, const Authpb__Permission *p, struct buf *out)
{
    const struct bytes key = pb_bytes(p->key), end = pb_bytes(p->range_end);
    const bool is_prefix = end.len > 0 && bytes_eq(end, ctl_prefix_end(&c->arena, key));

    buf_printf(out, "  %s %s ",
               p->permtype == AUTHPB__PERMISSION__TYPE__READ    ? "read"
               : p->permtype == AUTHPB__PERMISSION__TYPE__WRITE ? "write"
                                                                : "read and write",
               end.len == 0 ? "the key"
               : is_prefix  ? "the keys with the prefix"
                            : "the keys from");
    quote_append(out, key);
    if (end.len > 0 && !is_prefix && !bytes_eq(end, BYTES_LIT("\0"))) {
        buf_append_str(out, " up to ");
        quote_append(out, end);
    }
    buf_append_byte(out, '\n');
}

/* As the cluster has it now. */
static const char *describe(struct ctl *c, const char *name)
{
    const Etcdserverpb__AuthUserGetResponse *user = roles_of(c, name);
    struct buf lines = {0};

    if (has_root(user))
        return "Access: all keys, with the role root.\n";
    for (size_t i = 0; i < user->n_roles; i++) {
        const Etcdserverpb__AuthRoleGetResponse *role =
            ctl_call(c, orlop_role_get(c->client, user->roles[i]), ANSWER(role_get));

        for (size_t k = 0; k < role->n_perm; k++)
            describe_permission(c, role->perm[k], &lines);
    }
    return lines.len == 0 ? "Access: no keys.\n" : ctl_text(c, "Access:\n%s", arena_take_text(&c->arena, &lines));
}

/* --- the command ---------------------------------------------------------------------------------------------------- */

static struct orlop_client *connect_to_members(struct ctl *c, const struct managed *m)
{
    return members_client(c, m, members_endpoints(m, local_dial_address(c, m)));
}

static bool grants_prefix(struct ctl *c, const Authpb__Permission *p, const char *prefix)
{
    return p->permtype == AUTHPB__PERMISSION__TYPE__READWRITE && bytes_eq(pb_bytes(p->key), bytes_str(prefix)) &&
           bytes_eq(pb_bytes(p->range_end), ctl_prefix_end(&c->arena, bytes_str(prefix)));
}

/* Whether the user's roles grant each of --prefix, and nothing else. */
static bool has_exactly_prefixes(struct ctl *c, const Etcdserverpb__AuthUserGetResponse *user)
{
    const char **prefixes = line_texts(&c->line, "prefix");
    struct variables missing = {.arena = &c->arena};

    for (const char **p = prefixes; *p != NULL; p++)
        variables_set(&missing, *p, "missing");
    for (size_t i = 0; i < user->n_roles; i++) {
        const Etcdserverpb__AuthRoleGetResponse *role =
            ctl_call(c, orlop_role_get(c->client, user->roles[i]), ANSWER(role_get));

        for (size_t k = 0; k < role->n_perm; k++) {
            const char **p = prefixes;

            while (*p != NULL && !grants_prefix(c, role->perm[k], *p))
                p++;
            if (*p == NULL)
                return false;
            variables_set(&missing, *p, "");
        }
    }
    return missing.entries == NULL;
}

static const char *revoke_commands(struct ctl *c, const char *name, const Etcdserverpb__AuthUserGetResponse *user)
{
    struct buf list = {0};

    for (size_t i = 0; i < user->n_roles; i++)
        append_name(&list,
                    ctl_text(c, "`orlopctl user revoke-role %s %s`", name, shell_word(&c->arena, user->roles[i])));
    return arena_take_text(&c->arena, &list);
}

static void check_flags_match_roles(struct ctl *c, const char *name, const Etcdserverpb__AuthUserGetResponse *user)
{
    if (line_has(&c->line, "all-keys") && !has_root(user))
        ctl_fail(CTL_ERROR,
                 "no certificate was issued, because the user %s has roles that do not open all keys. Leave out "
                 "--all-keys, or first run `orlopctl user grant-role %s root`, which also affects its earlier "
                 "certificates",
                 name, name);
    if (line_given(&c->line, "prefix") && (has_root(user) || !has_exactly_prefixes(c, user)))
        ctl_fail(CTL_ERROR,
                 "no certificate was issued, because the user %s has roles that open other keys than --prefix. Leave "
                 "that flag out, or first run %s, which also affects its earlier certificates",
                 name, revoke_commands(c, name, user));
}

static bool has_had_certificate(const struct managed *m, const char *name)
{
    const struct issued_list records = issued_list(&m->shared);

    ISSUED_EACH(i, records)
        if (strcmp(i->name, name) == 0)
            return true;
    return false;
}

/* For a user without roles. */
static void grant_first_role(struct ctl *c, const struct managed *m, const char *name, bool is_enabled)
{
    const struct variables holders = valid_holders(c, m);
    const bool has_prefix = line_given(&c->line, "prefix");

    if (line_has(&c->line, "all-keys") || is_always_root(name) ||
        (!is_enabled && !has_prefix && keeps_all_keys(&holders, name)))
        grant(c, name, ROOT);
    else if (has_prefix || *variables_get(&holders, name) != '\0' || !has_had_certificate(m, name))
        grant_prefixes(c, name);
    else
        ctl_fail(CTL_ERROR,
                 "no certificate was issued, because %s has no roles, and its certificates have all expired or been "
                 "revoked. Pass --prefix with the keys that it needs, or --all-keys for an API server",
                 name);
}

const char *cert_access_grant(struct ctl *c, const struct managed *m, const char *name, enum issued_access *access)
{
    const Etcdserverpb__AuthUserGetResponse *user;
    bool was_enabled, enables;

    if (line_given(&c->line, "prefix") && is_always_root(name))
        ctl_fail(CTL_ERROR, "--prefix cannot confine %s, which needs all keys; choose another name", name);
    connect_to_members(c, m);
    was_enabled = is_auth_enabled(c);
    user = roles_of(c, name);
    if (user->n_roles > 0) {
        check_flags_match_roles(c, name, user);
        printf("The user %s exists, and keeps its roles; `orlopctl user grant-role` adds one.\n", name);
    } else {
        grant_first_role(c, m, name, was_enabled);
    }
    enables = !was_enabled && !has_root(roles_of(c, name));
    if (enables)
        enable(c, valid_holders(c, m));
    *access = !has_root(roles_of(c, name)) ? ISSUED_CONFINED : was_enabled || enables ? ISSUED_USER : ISSUED_OPEN;
    return describe(c, name);
}

/* --- k3s comes later ------------------------------------------------------------------------------------------------ */

static bool reaches_prefix(const Authpb__Permission *p, const char *prefix)
{
    const struct bytes key = pb_bytes(p->key), end = pb_bytes(p->range_end);
    const struct key_range range = {key, bytes_eq(end, BYTES_LIT("\0")) ? (struct bytes){0} : end};

    return bytes_start_with(key, bytes_str(prefix)) || (end.len > 0 && key_range_contains(range, bytes_str(prefix)));
}

/* A permission to write counts too, because a Pod can read any Secret. */
static bool roles_reach_k3s(struct ctl *c, const Etcdserverpb__AuthUserGetResponse *user)
{
    if (has_root(user))
        return true;
    for (size_t i = 0; i < user->n_roles; i++) {
        const Etcdserverpb__AuthRoleGetResponse *role =
            ctl_call(c, orlop_role_get(c->client, user->roles[i]), ANSWER(role_get));

        for (size_t k = 0; k < role->n_perm; k++)
            if (reaches_prefix(role->perm[k], OBJECT_DEFAULT_PREFIX) || reaches_prefix(role->perm[k], K3S_BOOTSTRAP))
                return true;
    }
    return false;
}

/* Without a response, the record tells how it was issued. `status` NULL: there is none. */
static bool opens_keys_of_k3s(struct ctl *c, const Etcdserverpb__AuthStatusResponse *status, const struct issued *i)
{
    if (status == NULL)
        return i->access != ISSUED_CONFINED;
    return !status->enabled || roles_reach_k3s(c, roles_of(c, i->name));
}

void cert_access_check_new_k3s(struct ctl *c, const struct managed *m, bool may_run)
{
    const struct issued_list records = issued_list(&m->shared);
    const Etcdserverpb__AuthStatusResponse *status = NULL;
    struct variables open = {.arena = &c->arena};
    struct buf names = {0};
    const char *why;

    if (*m->shared.k3s_token != '\0' || valid_holders(c, m).entries == NULL)
        return;
    if (may_run)
        status = ctl_try(c, orlop_auth_status(connect_to_members(c, m)), ANSWER(status), &why);
    ISSUED_EACH(i, records)
        if (issued_is_valid(i, clock_unix_s()) && *variables_get(&open, i->name) == '\0' &&
            opens_keys_of_k3s(c, status, i))
            variables_set(&open, i->name, HOLDER_OF_ALL_KEYS);
    VARIABLES_EACH(e, &open, "")
        append_name(&names, e->key);
    if (names.len > 0)
        ctl_fail(
            CTL_ERROR,
            "nothing was changed: these certificates open all keys, or some below %s or %s, and so would open k3s's "
            "Secrets: %s. %s each with `orlopctl cert revoke NAME`, delete any role cert:NAME with `orlopctl role "
            "delete`, and run `orlopctl init --k3s`. Then issue them again, with --prefix or --all-keys",
            OBJECT_DEFAULT_PREFIX, K3S_BOOTSTRAP, arena_take_text(&c->arena, &names),
            may_run ? "Revoke" : "Recover without --k3s, revoke");
}
