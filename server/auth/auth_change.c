#include "server/auth/auth_change.h"

#include <assert.h>

#include "base/base64.h"
#include "server/auth/auth_private.h"

/* --- the next state ---------------------------------------------------------------------------------------------- */

static struct auth_state *next_state(const struct auth_state *s)
{
    struct auth_state *next = auth_state_copy(s);

    next->revision++;
    return next;
}

static struct auth_state *next_state_for_role(const struct auth_state *s, struct bytes name)
{
    struct auth_state *next = next_state(s);

    /* The copy of an issued or revoked certificate is a role that nobody has, as a quota rule is. */
    if (bytes_start_with(name, BYTES_LIT("orlop-quota:")) || bytes_start_with(name, BYTES_LIT("orlop-revoked:")) ||
        bytes_start_with(name, BYTES_LIT("orlop-issued:")))
        next->quota_changes = s->quota_changes + 1;
    return next;
}

/* The row was just encoded, so decoding cannot fail. */
static void put_user(struct auth_state *s, const Authpb__User *m, uint64_t password_since)
{
    struct arena arena = {0};
    struct auth_user *u = auth_user_new(pb_encode_arena(&m->base, &arena), password_since, &s->roles);

    assert(u != NULL);
    auth_set_put(&s->users, &u->item);
    arena_deinit(&arena);
}

static void put_role(struct auth_state *s, const Authpb__Role *m)
{
    struct arena arena = {0};
    struct auth_role *r = auth_role_new(pb_encode_arena(&m->base, &arena));

    assert(r != NULL);
    auth_set_put(&s->roles, &r->item);
    arena_deinit(&arena);
}

static size_t role_index(const Authpb__User *m, ProtobufCBinaryData role)
{
    size_t i = 0;

    while (i < m->n_roles && !bytes_eq(pb_bytes(m->roles[i]), pb_bytes(role)))
        i++;
    return i;
}

static bool has_role(const Authpb__User *m, ProtobufCBinaryData role)
{
    return role_index(m, role) < m->n_roles;
}

/* Replaces `old` with a copy that lacks the role at index `at`. */
static void put_user_without(struct auth_state *s, const struct auth_user *old, size_t at)
{
    struct arena arena = {0};
    Authpb__User m = *old->m;
    size_t after = m.n_roles - at - 1;

    m.roles = arena_alloc(&arena, m.n_roles * sizeof *m.roles);
    memcpy(m.roles, old->m->roles, at * sizeof *m.roles); /* there is at least one role */
    memcpy(m.roles + at, old->m->roles + at + 1, after * sizeof *m.roles);
    m.n_roles--;
    put_user(s, &m, old->password_since);
    arena_deinit(&arena);
}

/* Recomputes the permissions of every user that has the role. The users are read from `from`, which stays unchanged. */
static void renew_users(struct auth_state *s, const struct auth_state *from, ProtobufCBinaryData role)
{
    for (size_t i = 0; i < from->users.count; i++) {
        const struct auth_user *u = (const struct auth_user *)from->users.items[i];
        if (has_role(u->m, role))
            put_user(s, u->m, u->password_since);
    }
}

/* --- enabling and disabling --------------------------------------------------------------------------------------- */

static bool is_root(ProtobufCBinaryData name)
{
    return bytes_eq(pb_bytes(name), BYTES_LIT(AUTH_ROOT));
}

enum status auth_change_enable(struct auth_state *s, struct auth_state **out)
{
    const struct auth_user *root = auth_state_user(s, BYTES_LIT(AUTH_ROOT));
    struct auth_state *next;

    if (s->enabled) {
        *out = auth_state_ref(s);
        return STATUS_OK;
    }
    if (root == NULL)
        return STATUS_AUTH_ROOT_USER_MISSING;
    if (!root->is_root)
        return STATUS_AUTH_ROOT_ROLE_MISSING;
    next = auth_state_copy(s); /* the only change that keeps the auth revision */
    next->enabled = true;
    *out = next;
    return STATUS_OK;
}

enum status auth_change_disable(struct auth_state *s, struct auth_state **out)
{
    struct auth_state *next;

    if (!s->enabled) {
        *out = auth_state_ref(s);
        return STATUS_OK;
    }
    next = next_state(s);
    next->enabled = false;
    next->disabled_since = next->revision;
    *out = next;
    return STATUS_OK;
}

/* --- users ------------------------------------------------------------------------------------------------------------ */

/* As strict as etcd: the standard alphabet, with padding. Line ends are skipped. */
bool auth_decode_hash(struct bytes text, struct arena *arena, ProtobufCBinaryData *out)
{
    uint8_t *hash = arena_alloc(arena, text.len + 1);
    uint8_t *letters = arena_alloc(arena, text.len + 1);
    size_t count = 0, len;

    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '-' || text.data[i] == '_')
            return false;
        if (text.data[i] != '\r' && text.data[i] != '\n')
            letters[count++] = text.data[i];
    }
    if (count % 4 != 0 || !base64_decode(bytes_of(letters, count), hash, &len))
        return false;
    *out = pb_binary(bytes_of(hash, len));
    return true;
}

/* Stores the user with a new password. A user with no_password keeps none. */
static enum status set_password(struct auth_state *s, Authpb__User m, ProtobufCBinaryData hashed,
                                struct auth_state **out)
{
    struct arena arena = {0};
    bool good =
        (m.options != NULL && m.options->no_password) || auth_decode_hash(pb_bytes(hashed), &arena, &m.password);

    if (good) {
        *out = next_state(s);
        put_user(*out, &m, (*out)->revision);
    }
    arena_deinit(&arena);
    return good ? STATUS_OK : STATUS_AUTH_NO_PASSWORD; /* etcd's error for a hash that is not base64 */
}

enum status auth_change_user_add(struct auth_state *s, const Internalpb__AuthUserAdd *q, struct auth_state **out)
{
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Authpb__User m = AUTHPB__USER__INIT;

    if (q->name.len == 0)
        return STATUS_AUTH_USER_EMPTY;
    if (auth_state_user(s, pb_bytes(q->name)) != NULL)
        return STATUS_AUTH_USER_EXISTS;
    m.name = q->name;
    m.options = q->options != NULL ? q->options : &options;
    return set_password(s, m, q->hashed_password, out);
}

enum status auth_change_user_delete(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out)
{
    struct bytes name = pb_bytes(q->name);

    if (s->enabled && is_root(q->name))
        return STATUS_AUTH_BAD_MANAGEMENT;
    if (auth_state_user(s, name) == NULL)
        return STATUS_AUTH_USER_NOT_FOUND;
    *out = next_state(s);
    auth_set_drop(&(*out)->users, name);
    return STATUS_OK;
}

enum status auth_change_password(struct auth_state *s, const Internalpb__AuthPasswordChange *q, struct auth_state **out)
{
    const struct auth_user *u = auth_state_user(s, pb_bytes(q->name));

    return u == NULL ? STATUS_AUTH_USER_NOT_FOUND : set_password(s, *u->m, q->hashed_password, out);
}

enum status auth_change_user_grant_role(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out)
{
    const struct auth_user *u = auth_state_user(s, pb_bytes(q->name));
    struct arena arena = {0};
    Authpb__User m;
    size_t at;

    if (u == NULL)
        return STATUS_AUTH_USER_NOT_FOUND;
    if (!is_root(q->role) && auth_state_role(s, pb_bytes(q->role)) == NULL)
        return STATUS_AUTH_ROLE_NOT_FOUND;
    if (has_role(u->m, q->role)) {
        *out = auth_state_ref(s);
        return STATUS_OK;
    }
    m = *u->m;
    m.roles = arena_alloc(&arena, (m.n_roles + 1) * sizeof *m.roles);
    for (at = m.n_roles; at > 0 && bytes_cmp(pb_bytes(u->m->roles[at - 1]), pb_bytes(q->role)) > 0; at--)
        m.roles[at] = u->m->roles[at - 1];
    m.roles[at] = q->role;
    if (at > 0)
        memcpy(m.roles, u->m->roles, at * sizeof *m.roles);
    m.n_roles++;
    *out = next_state(s);
    put_user(*out, &m, u->password_since);
    arena_deinit(&arena);
    return STATUS_OK;
}

enum status auth_change_user_revoke_role(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out)
{
    const struct auth_user *u = auth_state_user(s, pb_bytes(q->name));

    if (s->enabled && is_root(q->name) && is_root(q->role))
        return STATUS_AUTH_BAD_MANAGEMENT;
    if (u == NULL)
        return STATUS_AUTH_USER_NOT_FOUND;
    if (!has_role(u->m, q->role))
        return STATUS_AUTH_ROLE_NOT_GRANTED;
    *out = next_state(s);
    put_user_without(*out, u, role_index(u->m, q->role));
    return STATUS_OK;
}

/* --- roles ------------------------------------------------------------------------------------------------------------ */

enum status auth_change_role_add(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out)
{
    Authpb__Role m = AUTHPB__ROLE__INIT;

    if (q->name.len == 0)
        return STATUS_AUTH_ROLE_EMPTY;
    if (auth_state_role(s, pb_bytes(q->name)) != NULL)
        return STATUS_AUTH_ROLE_EXISTS;
    m.name = q->name;
    *out = next_state_for_role(s, pb_bytes(q->name));
    put_role(*out, &m);
    return STATUS_OK;
}

enum status auth_change_role_delete(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out)
{
    if (s->enabled && is_root(q->name))
        return STATUS_AUTH_BAD_MANAGEMENT;
    if (auth_state_role(s, pb_bytes(q->name)) == NULL)
        return STATUS_AUTH_ROLE_NOT_FOUND;
    *out = next_state_for_role(s, pb_bytes(q->name));
    auth_set_drop(&(*out)->roles, pb_bytes(q->name));
    for (size_t i = 0; i < s->users.count; i++) {
        const struct auth_user *u = (const struct auth_user *)s->users.items[i];
        if (has_role(u->m, q->name))
            put_user_without(*out, u, role_index(u->m, q->name));
    }
    return STATUS_OK;
}

static bool is_range(const Authpb__Permission *p)
{
    struct bytes key = pb_bytes(p->key), end = pb_bytes(p->range_end);

    return key.len > 0 && (end.len == 0 || bytes_eq(end, BYTES_LIT("\0")) || bytes_cmp(key, end) < 0);
}

/* The index of the permission for exactly this range; n_keypermission: there is none. */
static size_t permission_index(const Authpb__Role *m, struct bytes key, struct bytes end)
{
    size_t i = 0;

    while (i < m->n_keypermission && (!bytes_eq(pb_bytes(m->keypermission[i]->key), key) ||
                                      !bytes_eq(pb_bytes(m->keypermission[i]->range_end), end)))
        i++;
    return i;
}

/* Keeps the permissions sorted by key, and equal keys in insertion order. */
static void insert_permission(Authpb__Role *m, Authpb__Permission *p)
{
    size_t at = m->n_keypermission++;

    for (; at > 0 && bytes_cmp(pb_bytes(m->keypermission[at - 1]->key), pb_bytes(p->key)) > 0; at--)
        m->keypermission[at] = m->keypermission[at - 1];
    m->keypermission[at] = p;
}

static Authpb__Role copy_role(const Authpb__Role *from, struct arena *arena)
{
    Authpb__Role m = *from;

    m.keypermission = arena_alloc(arena, (m.n_keypermission + 1) * sizeof *m.keypermission);
    if (m.n_keypermission > 0)
        memcpy(m.keypermission, from->keypermission, m.n_keypermission * sizeof *m.keypermission);
    return m;
}

enum status auth_change_role_grant_permission(struct auth_state *s, const Internalpb__AuthPermissionGrant *q,
                                              struct auth_state **out)
{
    const struct auth_role *r = auth_state_role(s, pb_bytes(q->role));
    struct arena arena = {0};
    Authpb__Role m;
    size_t at;

    if (q->perm == NULL)
        return STATUS_AUTH_PERMISSION_MISSING;
    if (!is_range(q->perm))
        return STATUS_AUTH_BAD_MANAGEMENT;
    if (r == NULL)
        return STATUS_AUTH_ROLE_NOT_FOUND;
    m = copy_role(r->m, &arena);
    at = permission_index(&m, pb_bytes(q->perm->key), pb_bytes(q->perm->range_end));
    if (at < m.n_keypermission)
        m.keypermission[at] = q->perm;
    else
        insert_permission(&m, q->perm);
    *out = next_state(s);
    put_role(*out, &m);
    renew_users(*out, s, q->role);
    arena_deinit(&arena);
    return STATUS_OK;
}

enum status auth_change_role_revoke_permission(struct auth_state *s, const Internalpb__AuthPermissionRevoke *q,
                                               struct auth_state **out)
{
    const struct auth_role *r = auth_state_role(s, pb_bytes(q->role));
    struct arena arena = {0};
    Authpb__Role m;
    size_t at;

    if (r == NULL)
        return STATUS_AUTH_ROLE_NOT_FOUND;
    at = permission_index(r->m, pb_bytes(q->key), pb_bytes(q->range_end));
    if (at == r->m->n_keypermission)
        return STATUS_AUTH_PERMISSION_NOT_GRANTED;
    m = copy_role(r->m, &arena);
    while (at < m.n_keypermission) { /* a role that etcd wrote may have the same range more than once */
        m.n_keypermission--;
        memmove(m.keypermission + at, m.keypermission + at + 1, (m.n_keypermission - at) * sizeof *m.keypermission);
        at = permission_index(&m, pb_bytes(q->key), pb_bytes(q->range_end));
    }
    *out = next_state(s);
    put_role(*out, &m);
    renew_users(*out, s, q->role);
    arena_deinit(&arena);
    return STATUS_OK;
}
