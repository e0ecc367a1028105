#include "cmd/orloputl/first_rule.h"

#include <inttypes.h>

#include "admin/health/verdict.h"
#include "base/encoding/text.h"
#include "server/auth/auth_change.h"
#include "server/builder/access.h"
#include "server/builder/offline_run.h"
#include "server/usage/prefix_quotas.h"

enum { STEP_ROWS = 10000 };

static bool has_rule_for(const struct auth_state *auth, struct bytes pattern)
{
    struct quota_rule rule;

    for (size_t i = 0; i < auth->roles.count; i++)
        if (quota_rule_decode(auth->roles.items[i]->name, &rule) && bytes_eq(rule.pattern, pattern))
            return true;
    return false;
}

static const char *obstacle_of(struct arena *a, const struct quota_line *line)
{
    const struct quota_use *use = line->fullest;

    if (line->fullest_count > 0 && use->percent >= VERDICT_QUOTA_PERCENT)
        return text_printf(a, "%.*s already holds %" PRIu64 " %% of what it would allow", (int)use->prefix.len,
                           (const char *)use->prefix.data, use->percent);
    return line->has_uncounted ? text_printf(a, "it would match more than %d prefixes", QUOTA_MATCHES_MAX) : NULL;
}

/* Counts the keys as the member will. */
static err_t find_obstacle(struct arena *a, struct kv_store *store, const struct quota_rule *rule, uint64_t store_bytes,
                           const char **out)
{
    struct prefix_quotas *quotas = prefix_quotas_new(store_bytes);
    err_t err = OK;

    (void)prefix_quotas_set_rules(quotas, rule, 1);
    for (bool done = false; err == OK && !done;)
        err = prefix_quotas_count(quotas, store, STEP_ROWS, &done);
    if (err == OK)
        *out = obstacle_of(a, prefix_quotas_read(quotas, 1, a).items);
    kv_store_tell_changes(store, NULL, quotas);
    prefix_quotas_free(quotas);
    return err;
}

static void put_row(void *ctx, struct bytes key, struct bytes value)
{
    kv_run_meta_put(ctx, KV_META_AUTH, key, value);
}

static void remove_row(void *ctx, struct bytes key)
{
    kv_run_meta_delete(ctx, KV_META_AUTH, key);
}

static err_t add_role(struct kv_store *store, struct auth_state *auth, struct bytes name)
{
    Internalpb__AuthNames request = INTERNALPB__AUTH_NAMES__INIT;
    struct auth_state *next;

    request.name = pb_binary(name);
    if (auth_change_role_add(auth, &request, &next) != STATUS_OK)
        return ERR_EXISTS;
    kv_run_begin(store);
    auth_state_diff(auth, next, &(struct auth_rows){put_row, remove_row, store});
    auth_state_unref(next);
    return offline_run_commit(store) ?: kv_store_flush(store);
}

static err_t write_rule(struct utl *u, struct kv_store *store, uint64_t store_bytes, struct bytes role,
                        struct variables *obstacles)
{
    struct arena *a = &u->task.arena;
    const char *obstacle = NULL;
    struct auth_state *auth = NULL;
    struct quota_rule rule;
    struct kv_view *view;
    err_t err;

    if (!quota_rule_decode(role, &rule))
        return utl_fail(u, ERR_CONFIG, "the request has an invalid quota rule");
    view = kv_store_view(store);
    err = access_auth_of_view(view, &auth);
    kv_view_unref(view);
    if (err == OK && !has_rule_for(auth, rule.pattern)) {
        err = find_obstacle(a, store, &rule, store_bytes, &obstacle);
        if (err == OK && obstacle == NULL)
            err = add_role(store, auth, role);
    }
    auth_state_unref(auth);
    if (obstacle != NULL)
        variables_set(obstacles, text_printf(a, "%.*s", (int)rule.pattern.len, (const char *)rule.pattern.data),
                      obstacle);
    return err == OK ? OK : utl_fail(u, err, "cannot add a quota rule: %s", err_text(err));
}

err_t first_rules_write(struct utl *u, struct kv_store *store, uint64_t store_bytes, struct variables *obstacles)
{
    char **roles = text_split(&u->task.arena, u->request == NULL ? "" : u->request->member->quota_roles ?: "", "\n");
    err_t err = OK;

    *obstacles = (struct variables){&u->task.arena, NULL};
    for (size_t i = 0; err == OK && roles[i] != NULL; i++)
        err = write_rule(u, store, store_bytes, bytes_str(roles[i]), obstacles);
    return err;
}
