#include "server/auth/auth_store.h"

#include "base/mem.h"
#include "server/auth/auth_private.h"

const struct auth_caller auth_member = {{(const uint8_t *)AUTH_ROOT, sizeof AUTH_ROOT - 1}, INT64_MAX};

static const struct bytes enabled_key = {(const uint8_t *)"auth/authEnabled", 16};
static const struct bytes revision_key = {(const uint8_t *)"auth/authRevision", 17};
static const struct bytes users_prefix = {(const uint8_t *)"authUsers/", 10};
static const struct bytes roles_prefix = {(const uint8_t *)"authRoles/", 10};

/* --- roles and users -------------------------------------------------------------------------------------------- */

/* NULL: the row cannot be decoded, and the item was freed. */
static ProtobufCMessage *decode_row(const ProtobufCMessageDescriptor *kind, struct auth_item *i, struct bytes row)
{
    ProtobufCMessage *m;

    atomic_init(&i->refs, 1);
    arena_reserve(&i->arena, 512 + 4 * row.len); /* items can be many: an estimate, not a whole block */
    i->row = arena_copy(&i->arena, row);
    m = pb_decode(kind, &i->arena, i->row);
    if (m == NULL)
        auth_item_unref(i);
    return m;
}

static bool gives(const Authpb__Permission *p, enum auth_right right)
{
    return p->permtype == AUTHPB__PERMISSION__TYPE__READWRITE ||
           p->permtype == (right == AUTH_READ ? AUTHPB__PERMISSION__TYPE__READ : AUTHPB__PERMISSION__TYPE__WRITE);
}

static struct key_spans keys_of_role(struct arena *arena, enum auth_right right, const Authpb__Role *role)
{
    struct key_spans keys = {.items = arena_alloc(arena, role->n_keypermission * sizeof *keys.items)};

    for (size_t k = 0; k < role->n_keypermission; k++) {
        const Authpb__Permission *p = role->keypermission[k];
        if (gives(p, right))
            key_spans_add(&keys, pb_bytes(p->key), pb_bytes(p->range_end), arena);
    }
    key_spans_join(&keys);
    return keys;
}

struct auth_role *auth_role_new(struct bytes row)
{
    struct auth_role *r = mem_zalloc(sizeof *r);
    Authpb__Role *m = (Authpb__Role *)decode_row(&authpb__role__descriptor, &r->item, row);

    if (m == NULL)
        return NULL;
    r->m = m;
    r->item.name = pb_bytes(m->name);
    r->keys[AUTH_READ] = keys_of_role(&r->item.arena, AUTH_READ, m);
    r->keys[AUTH_WRITE] = keys_of_role(&r->item.arena, AUTH_WRITE, m);
    return r;
}

static struct key_spans role_keys(const struct auth_item *user, size_t i, enum auth_right right)
{
    return ((const struct auth_role *)user->borrowed[i])->keys[right];
}

/* Many users may share a large role. So keys are never copied, and a user with one role shares that role's list. */
static struct key_spans keys_of_user(struct auth_item *user, enum auth_right right)
{
    struct key_spans keys = {0};
    size_t max = 0;

    if (user->borrowed_count == 1)
        return role_keys(user, 0, right);
    for (size_t i = 0; i < user->borrowed_count; i++)
        max += role_keys(user, i, right).count;
    keys.items = arena_alloc(&user->arena, max * sizeof *keys.items);
    for (size_t i = 0; i < user->borrowed_count; i++) {
        const struct key_spans of_role = role_keys(user, i, right);

        for (size_t k = 0; k < of_role.count; k++)
            keys.items[keys.count++] = of_role.items[k];
    }
    key_spans_join(&keys);
    return keys;
}

/* A role that does not exist grants nothing, except root, which need not exist. */
static void resolve_roles(struct auth_user *u, const struct auth_set *all)
{
    struct auth_item *user = &u->item;

    user->borrowed = arena_alloc(&user->arena, (u->m->n_roles + 1) * sizeof(void *));
    for (size_t i = 0; i < u->m->n_roles; i++) {
        struct auth_item *role = auth_set_get(all, pb_bytes(u->m->roles[i]));

        u->is_root = u->is_root || bytes_eq(pb_bytes(u->m->roles[i]), BYTES_LIT(AUTH_ROOT));
        if (role == NULL)
            continue;
        atomic_fetch_add_explicit(&role->refs, 1, memory_order_relaxed);
        user->borrowed[user->borrowed_count++] = role;
    }
    u->keys[AUTH_READ] = keys_of_user(user, AUTH_READ);
    u->keys[AUTH_WRITE] = keys_of_user(user, AUTH_WRITE);
}

struct auth_user *auth_user_new(struct bytes row, uint64_t password_since, const struct auth_set *roles)
{
    struct auth_user *u = mem_zalloc(sizeof *u);
    Authpb__User *m = (Authpb__User *)decode_row(&authpb__user__descriptor, &u->item, row);

    if (m == NULL)
        return NULL;
    u->m = m;
    u->item.name = pb_bytes(m->name);
    u->password_since = password_since;
    resolve_roles(u, roles);
    return u;
}

bool auth_user_may(const struct auth_user *u, enum auth_right right, struct bytes key, struct bytes end)
{
    return u->is_root || key_spans_cover(&u->keys[right], key, end);
}

/* --- the state ------------------------------------------------------------------------------------------------------ */

struct auth_state *auth_state_new(void)
{
    struct auth_state *s = mem_zalloc(sizeof *s);

    atomic_init(&s->refs, 1);
    s->revision = 1;
    return s;
}

struct auth_state *auth_state_ref(struct auth_state *s)
{
    atomic_fetch_add_explicit(&s->refs, 1, memory_order_relaxed);
    return s;
}

void auth_state_unref(struct auth_state *s)
{
    if (s == NULL || atomic_fetch_sub_explicit(&s->refs, 1, memory_order_acq_rel) != 1)
        return;
    auth_set_deinit(&s->users);
    auth_set_deinit(&s->roles);
    mem_free(s);
}

struct auth_state *auth_state_copy(const struct auth_state *s)
{
    struct auth_state *copy = auth_state_new();

    copy->enabled = s->enabled;
    copy->revision = s->revision;
    copy->disabled_since = s->disabled_since;
    copy->users = auth_set_copy(&s->users);
    copy->roles = auth_set_copy(&s->roles);
    return copy;
}

const struct auth_user *auth_state_user(const struct auth_state *s, struct bytes name)
{
    return (const struct auth_user *)auth_set_get(&s->users, name);
}

const struct auth_role *auth_state_role(const struct auth_state *s, struct bytes name)
{
    return (const struct auth_role *)auth_set_get(&s->roles, name);
}

/* --- rows ------------------------------------------------------------------------------------------------------------- */

/* `i` NULL: the row could not be decoded. The item's name must match its key. */
static err_t take(struct auth_set *set, struct auth_item *i, struct bytes key, struct bytes prefix)
{
    if (i == NULL)
        return ERR_CORRUPT;
    if (!bytes_eq(i->name, bytes_of(key.data + prefix.len, key.len - prefix.len))) {
        auth_item_unref(i);
        return ERR_CORRUPT;
    }
    auth_set_put(set, i);
    return OK;
}

/* In key order, roles come before the users that have them. */
err_t auth_state_load(struct auth_state *s, struct bytes key, struct bytes value)
{
    struct auth_role *r;
    struct auth_user *u;

    if (bytes_start_with(key, roles_prefix)) {
        r = auth_role_new(value);
        return take(&s->roles, r == NULL ? NULL : &r->item, key, roles_prefix);
    }
    if (bytes_start_with(key, users_prefix)) {
        u = auth_user_new(value, s->revision, &s->roles); /* the revision's row was loaded before */
        return take(&s->users, u == NULL ? NULL : &u->item, key, users_prefix);
    }
    if (bytes_eq(key, enabled_key))
        s->enabled = value.len == 1 && value.data[0] == 1;
    else if (bytes_eq(key, revision_key) && value.len != sizeof(uint64_t))
        return ERR_CORRUPT;
    else if (bytes_eq(key, revision_key))
        s->revision = be64_decode(value.data);
    return OK;
}

void auth_state_diff(const struct auth_state *from, const struct auth_state *to, const struct auth_rows *rows)
{
    uint8_t revision[8];

    if (from->enabled != to->enabled)
        rows->put(rows->ctx, enabled_key, to->enabled ? BYTES_LIT("\1") : BYTES_LIT("\0"));
    if (from->revision != to->revision) {
        be64_encode(revision, to->revision);
        rows->put(rows->ctx, revision_key, bytes_of(revision, sizeof revision));
    }
    auth_set_diff(&from->roles, &to->roles, roles_prefix, rows);
    auth_set_diff(&from->users, &to->users, users_prefix, rows);
}

/* --- callers ------------------------------------------------------------------------------------------------------ */

enum status auth_check_root(const struct auth_state *s, struct auth_caller who)
{
    const struct auth_user *u;

    if (!s->enabled)
        return STATUS_OK;
    if (who.name.len == 0)
        return STATUS_AUTH_USER_EMPTY;
    u = auth_state_user(s, who.name);
    if (u == NULL)
        return STATUS_AUTH_USER_NOT_FOUND;
    return u->is_root ? STATUS_OK : STATUS_AUTH_DENIED;
}

enum status auth_check_user(const struct auth_state *s, struct auth_caller who, const struct auth_user **out)
{
    const struct auth_user *u;

    if (who.revision == 0)
        return STATUS_AUTH_USER_EMPTY;
    if (who.revision < s->revision)
        return STATUS_AUTH_OLD_REVISION;
    u = auth_state_user(s, who.name);
    if (u == NULL)
        return STATUS_AUTH_DENIED;
    *out = u;
    return STATUS_OK;
}
