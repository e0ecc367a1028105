#include "server/builder/access_choice.h"

#include <inttypes.h>

#include "admin/access/certificate_role.h"
#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/min.h"
#include "server/auth/auth_change.h"

enum { NAMES_SHOWN_MAX = 50 }; /* in one line */

/* --- what differs --- */

enum difference { ABSENT_FROM_OTHER, CHANGED };

/* Any client may have chosen a name, so it is quoted. */
static void list_names(struct buf *out, const char *title, const struct auth_set *set, const struct auth_set *other,
                       enum difference wanted, bool are_roles)
{
    struct buf name = {0};
    size_t count = 0;

    for (size_t i = 0; i < set->count; i++) {
        const struct auth_item *item = set->items[i], *twin = auth_set_get(other, item->name);
        const bool differs = wanted == CHANGED ? twin != NULL && !bytes_eq(item->row, twin->row) : twin == NULL;

        if (!differs || (are_roles && certificate_role_is(item->name)) || count++ >= NAMES_SHOWN_MAX)
            continue;
        if (count == 1)
            buf_printf(out, "  %s %s:", are_roles ? "roles" : "users", title);
        buf_clear(&name);
        json_write_styled(&name, NULL, item->name, JSON_STYLE_TERMINAL);
        buf_printf(out, " %.*s", (int)name.len, (const char *)name.data);
    }
    if (count > NAMES_SHOWN_MAX)
        buf_printf(out, " and %zu more", count - NAMES_SHOWN_MAX);
    if (count > 0)
        buf_append_byte(out, '\n');
    buf_deinit(&name);
}

static void list_set(struct buf *out, const struct auth_set *then, const struct auth_set *now, bool are_roles)
{
    list_names(out, "added since", now, then, ABSENT_FROM_OTHER, are_roles);
    list_names(out, "changed since", now, then, CHANGED, are_roles);
    list_names(out, "deleted since", then, now, ABSENT_FROM_OTHER, are_roles);
}

/* "": none. */
static const char *list_differences(struct arena *a, const struct auth_state *then, const struct auth_state *now)
{
    struct buf lines = {0};

    if (then->enabled != now->enabled)
        buf_printf(&lines, "  authentication: %s\n", now->enabled ? "off then, on now" : "on then, off now");
    list_set(&lines, &then->users, &now->users, false);
    list_set(&lines, &then->roles, &now->roles, true);
    return arena_take_text(a, &lines);
}

static const char *describe(struct arena *a, const struct access_choice *c, const char *differences)
{
    struct buf text = {0};

    if (*differences != '\0' && c->users == ACCESS_USERS_THEN)
        buf_printf(&text,
                   "Users, roles, quota rules and authentication go back to the restored point. That undoes these "
                   "changes in %s:\n%s",
                   c->source, differences);
    else if (*differences != '\0')
        buf_printf(&text,
                   "Users, roles, quota rules and authentication stay as they are in %s. To undo these changes since "
                   "the restored point, pass --users=then:\n%s",
                   c->source, differences);
    if (c->effect.ended_keys > 0)
        buf_printf(&text, "%" PRIu64 " key(s) are left out, because their leases have ended since.\n",
                   c->effect.ended_keys);
    return arena_take_text(a, &text);
}

/* --- the choice --- */

static void add_certificates(struct auth_state *to, const struct auth_state *from)
{
    for (size_t i = 0; i < from->roles.count; i++) {
        struct auth_item *role = from->roles.items[i];

        if (!certificate_role_is(role->name) || auth_set_get(&to->roles, role->name) != NULL)
            continue;
        atomic_fetch_add(&role->refs, 1);
        auth_set_put(&to->roles, role);
    }
}

/* A JWT is valid unless the auth revision has passed its own. So that revision never falls, and it rises if users go
 * back. */
static struct auth_state *combine(const struct auth_state *then, const struct auth_state *now, bool goes_back)
{
    const struct auth_state *taken = goes_back ? then : now;
    struct auth_state *result = auth_state_new();

    result->enabled = taken->enabled;
    result->revision = max_u64(then->revision, now->revision) + goes_back;
    result->users = auth_set_copy(&taken->users);
    result->roles = auth_set_copy(&taken->roles);
    add_certificates(result, goes_back ? now : then);
    return result;
}

/* As `orlopctl auth enable` does. Returns whether it has changed *auth. */
static bool let_k3s_in(struct auth_state **auth)
{
    const struct auth_user *user = auth_state_user(*auth, BYTES_LIT("k3s"));
    Internalpb__AuthUserAdd add = INTERNALPB__AUTH_USER_ADD__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Internalpb__AuthNames grant = INTERNALPB__AUTH_NAMES__INIT;
    struct auth_state *next;

    if (!(*auth)->enabled || (user != NULL && user->m->n_roles > 0))
        return false;
    options.no_password = true;
    add.options = &options;
    add.name = grant.name = pb_binary(BYTES_LIT("k3s"));
    grant.role = pb_binary(BYTES_LIT("root"));
    if (auth_change_user_add(*auth, &add, &next) == STATUS_OK) {
        auth_state_unref(*auth);
        *auth = next;
    }
    if (auth_change_user_grant_role(*auth, &grant, &next) != STATUS_OK)
        return false;
    auth_state_unref(*auth);
    *auth = next;
    return true;
}

static err_t choose_users(struct task *task, struct access_choice *c, const struct auth_state *then,
                          const char **differences)
{
    struct auth_state *now = c->access.auth;

    if (then->enabled && !now->enabled && c->users == ACCESS_USERS_DEFAULT)
        return task_fail(task, ERR_EXISTS,
                         "authentication was on at the restored point, and is off in %s. Pass --users=then to restore "
                         "that point's users and switch it on, or --users=now to leave it off",
                         c->source);
    *differences = list_differences(&task->arena, then, now);
    c->access.auth = combine(then, now, c->users == ACCESS_USERS_THEN && **differences != '\0');
    auth_state_unref(now);
    if (c->serves_k3s && c->users == ACCESS_USERS_THEN && **differences != '\0' && let_k3s_in(&c->access.auth))
        *differences =
            text_printf(&task->arena, "%s  but \"k3s\" gets the role root, or k3s would be locked out\n", *differences);
    return OK;
}

static err_t unreadable(struct task *task, err_t err)
{
    return task_fail(task, err, "cannot read the users and leases of the restored point: %s", err_text(err));
}

err_t access_choose(struct task *task, struct access_choice *c, struct kv_view *restored)
{
    const char *differences = "";
    struct auth_state *then;
    err_t err;

    if (c->access.auth != NULL) {
        err = access_auth_of_view(restored, &then);
        if (err != OK)
            return unreadable(task, err);
        err = choose_users(task, c, then, &differences);
        auth_state_unref(then);
        if (err != OK)
            return err;
    }
    err = access_spare_leases(&c->access, restored) ?: access_effect_on(&c->access, restored, &c->effect);
    if (err != OK)
        return unreadable(task, err);
    c->text = describe(&task->arena, c, differences);
    return OK;
}
