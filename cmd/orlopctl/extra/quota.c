/* quota set, list and remove (admin/quota/quota_rule.h). */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "admin/quota/quota_rule.h"
#include "base/json/read.h"
#include "base/value.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/http.h"
#include "cmd/orlopctl/print/print.h"

/* --- list ------------------------------------------------------------------------------------- */

static bool is_role(const struct json_object *rule, const char *role)
{
    return bytes_eq(json_as_bytes(json_get(rule, "role")), bytes_str(role));
}

static bool has_role(const struct json_object *rules, const char *role)
{
    for (size_t i = 0; i < json_count(rules); i++)
        if (is_role(json_at(rules, i), role))
            return true;
    return false;
}

/* Waits until the member has counted the keys, and has that rule, which may have come through another member. */
static struct json_object *read_quotas(struct ctl *c, const char *role, struct buf *text)
{
    enum { POLL_MS = 50 };
    const int64_t until_ms = ctl_now_ms() + ctl_timeout_ms(c);

    for (;;) {
        struct json_object *page = http_json(c, "/orlop/quotas", "the quotas", text);

        if (json_is_true(json_get(page, "counted")) && (role == NULL || has_role(json_get(page, "rules"), role)))
            return page;
        if (ctl_now_ms() >= until_ms) {
            fputs("Warning: the member is still counting the keys, so the prefixes may hold more than is shown.\n",
                  stderr);
            return page;
        }
        json_read_free(page);
        ctl_next(c, c->client, NULL, POLL_MS);
    }
}

static uint64_t number_of(const struct json_object *object, const char *name)
{
    uint64_t value;

    return json_as_uint(json_get(object, name), &value) ? value : QUOTA_NO_LIMIT;
}

static void print_limits(struct ctl *c, const struct json_object *rule)
{
    const uint64_t percent = number_of(rule, "limit_percent"), bytes = number_of(rule, "limit_bytes");
    const uint64_t keys = number_of(rule, "limit_keys");

    printf("%s ", printable_text(&c->arena, json_as_bytes(json_get(rule, "rule"))));
    if (percent != QUOTA_NO_LIMIT)
        printf(" %" PRIu64 "%% of the storage quota (%s)", percent,
               bytes == QUOTA_NO_LIMIT ? "which has no limit" : print_size(&c->arena, bytes));
    else if (bytes != QUOTA_NO_LIMIT)
        printf(" %s", print_size(&c->arena, bytes));
    if (keys != QUOTA_NO_LIMIT)
        printf("%s %" PRIu64 " keys", percent == QUOTA_NO_LIMIT && bytes == QUOTA_NO_LIMIT ? "" : ",", keys);
    putchar('\n');
}

static void print_rule(struct ctl *c, const struct json_object *rule)
{
    const struct json_object *fullest = json_get(rule, "fullest");

    print_limits(c, rule);
    for (size_t i = 0; i < json_count(fullest); i++) {
        const struct json_object *use = json_at(fullest, i);

        printf("  %4" PRIu64 "%%  %10" PRIu64 " keys  %8s  %s\n", number_of(use, "used_percent"),
               number_of(use, "keys"), print_size(&c->arena, number_of(use, "bytes")),
               printable_text(&c->arena, json_as_bytes(json_get(use, "prefix"))));
    }
    if (number_of(rule, "prefixes") == 0)
        puts("  no key matches");
    else if (number_of(rule, "prefixes") > json_count(fullest))
        printf("  and %" PRIu64 " more prefixes\n", number_of(rule, "prefixes") - json_count(fullest));
    if (json_is_true(json_get(rule, "has_uncounted_prefixes")))
        puts("  further prefixes are NOT limited: the rules match too many");
}

/* `only`: the role of one rule; NULL: all rules. */
static void print_quotas(struct ctl *c, const char *only)
{
    struct buf text = {0};
    struct json_object *page = read_quotas(c, only, &text);
    const struct json_object *rules = json_get(page, "rules");

    if (c->format != CTL_SIMPLE)
        puts((const char *)text.data);
    else if (json_count(rules) == 0)
        puts("No quota is set.");
    for (size_t i = 0; i < json_count(rules) && c->format == CTL_SIMPLE; i++)
        if (only == NULL || is_role(json_at(rules, i), only))
            print_rule(c, json_at(rules, i));
    json_read_free(page);
    buf_deinit(&text);
}

static const Etcdserverpb__AuthRoleListResponse *roles_of(struct ctl *c)
{
    Etcdserverpb__AuthRoleListRequest q = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;

    return ctl_call(c, ctl_raw(ctl_client(c), "/etcdserverpb.Auth/RoleList", &q.base),
                    &etcdserverpb__auth_role_list_response__descriptor);
}

void ctl_quota_list(struct ctl *c)
{
    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "quota list takes no argument");
    print_quotas(c, NULL);
}

/* --- set and remove --------------------------------------------------------------------------- */

static const char *pattern_of(struct ctl *c)
{
    const char *problem;

    if (c->line.arg_count != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "give one prefix, in quotes if it has a *: '/registry/*/*/'");
    problem = quota_pattern_problem(bytes_str(c->line.args[0]));
    if (problem != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "invalid prefix %s: %s", c->line.args[0], problem);
    return c->line.args[0];
}

/* Also in the decimal units that the commands print. Returns -1 if it is no size. */
static void read_bytes_limit(struct ctl *c, const char *text, struct quota_rule *r)
{
    const size_t len = strlen(text);
    int64_t bytes;

    if (value_parse_size(text, &bytes) != NULL)
        bytes = -1;
    r->is_percent = len > 1 && text[len - 1] == '%';
    if (r->is_percent && (!line_read_int(ctl_text(c, "%.*s", (int)len - 1, text), 10, &bytes) || bytes > 100))
        bytes = -1;
    if (bytes < 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "invalid --bytes %s: give a size such as 500MB or 2GiB, or 0%% to 100%%", text);
    if (bytes > 0 && bytes <= 100 && strspn(text, "0123456789") == len)
        fprintf(stderr, "Warning: the limit is %s bytes, so nearly every write will fail. For a share, write %s%%.\n",
                text, text);
    r->bytes = (uint64_t)bytes;
}

/* Those that are not given are QUOTA_NO_LIMIT. */
static struct quota_rule given_limits(struct ctl *c)
{
    struct quota_rule r = {.pattern = bytes_str(pattern_of(c)), .bytes = QUOTA_NO_LIMIT, .keys = QUOTA_NO_LIMIT};

    if (!line_given(&c->line, "bytes") && !line_given(&c->line, "keys"))
        ctl_fail(CTL_BAD_ARGUMENTS, "quota set needs --bytes, --keys or both");
    if (line_given(&c->line, "bytes"))
        read_bytes_limit(c, line_text(&c->line, "bytes"), &r);
    if (line_given(&c->line, "keys") && line_int(&c->line, "keys") < 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "--keys must not be negative");
    if (line_given(&c->line, "keys"))
        r.keys = (uint64_t)line_int(&c->line, "keys");
    return r;
}

/* A limit that is not given is taken from the earlier rule. */
static const char *role_of(struct ctl *c, struct quota_rule r, const Etcdserverpb__AuthRoleListResponse *all)
{
    struct quota_rule old;
    struct buf role = {0};
    const char *text;

    for (size_t i = 0; i < all->n_roles; i++) {
        if (!quota_rule_decode(bytes_str(all->roles[i]), &old) || !bytes_eq(old.pattern, r.pattern))
            continue;
        r.is_percent = r.bytes == QUOTA_NO_LIMIT ? old.is_percent : r.is_percent;
        r.bytes = r.bytes == QUOTA_NO_LIMIT ? old.bytes : r.bytes;
        r.keys = r.keys == QUOTA_NO_LIMIT ? old.keys : r.keys;
    }
    quota_rule_encode(&r, &role);
    text = ctl_text(c, "%.*s", (int)role.len, (const char *)role.data);
    buf_deinit(&role);
    return text;
}

/* Deletes the rules for the pattern, except the role `kept`. Returns their number. */
static size_t remove_rules(struct ctl *c, const Etcdserverpb__AuthRoleListResponse *all, const char *pattern,
                           const char *kept)
{
    Etcdserverpb__AuthRoleDeleteRequest q = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    struct quota_rule rule;
    size_t count = 0;

    for (size_t i = 0; i < all->n_roles; i++) {
        q.role = all->roles[i];
        if (!quota_rule_decode(bytes_str(q.role), &rule) || !bytes_eq(rule.pattern, bytes_str(pattern)) ||
            strcmp(q.role, kept) == 0)
            continue;
        ctl_call(c, ctl_raw(ctl_client(c), "/etcdserverpb.Auth/RoleDelete", &q.base),
                 &etcdserverpb__auth_role_delete_response__descriptor);
        count++;
    }
    return count;
}

/* A member that does not report its clients does not know quotas either, or is down. */
static void warn_of_other_members(struct ctl *c)
{
    struct buf text = {0};
    struct json_object *page = http_json(c, "/orlop/clients", "the quotas", &text);
    const struct json_object *missing = json_get(page, "missing");

    for (size_t i = 0; i < json_count(missing); i++)
        fprintf(stderr, "Warning: %s may not enforce quotas: %s\n",
                printable_text(&c->arena, json_as_bytes(json_get(json_at(missing, i), "member"))),
                printable_text(&c->arena, json_as_bytes(json_get(json_at(missing, i), "reason"))));
    json_read_free(page);
    buf_deinit(&text);
}

/* Of two rules for one prefix, only that with fewer stars applies. A rule for a longer prefix applies as well. */
static void warn_of_overlap(struct ctl *c, const struct quota_rule *rule, const struct quota_rule *other)
{
    const char *own = printable_text(&c->arena, rule->pattern), *theirs = printable_text(&c->arena, other->pattern);
    const struct bytes below = bytes_str(ctl_text(c, "%s/", c->line.args[0]));
    const size_t matched = quota_pattern_match(other->pattern, below);
    const bool lifts_bytes = rule->bytes == QUOTA_NO_LIMIT && other->bytes != QUOTA_NO_LIMIT;
    const bool lifts_keys = rule->keys == QUOTA_NO_LIMIT && other->keys != QUOTA_NO_LIMIT;

    if (matched == rule->pattern.len && (lifts_bytes || lifts_keys))
        fprintf(stderr, "Warning: this rule replaces %s there, so %s has no limit of %s now. To set one, add --%s.\n",
                theirs, own, lifts_bytes ? "bytes" : "keys", lifts_bytes ? "bytes" : "keys");
    else if (matched == below.len)
        fprintf(stderr, "Warning: the rule %s still limits these keys. To replace it there, set a rule for %s/\n",
                theirs, own);
}

static void warn_of_overlaps(struct ctl *c, const char *role, const Etcdserverpb__AuthRoleListResponse *all)
{
    struct quota_rule rule, other;

    if (!quota_rule_decode(bytes_str(role), &rule))
        return;
    for (size_t i = 0; i < all->n_roles; i++)
        if (quota_rule_decode(bytes_str(all->roles[i]), &other) && !bytes_eq(other.pattern, rule.pattern))
            warn_of_overlap(c, &rule, &other);
}

/* The new rule is added first, so the prefix is never without one. */
void ctl_quota_set(struct ctl *c)
{
    Etcdserverpb__AuthRoleAddRequest q = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    const struct quota_rule given = given_limits(c);
    const Etcdserverpb__AuthRoleListResponse *all = roles_of(c);
    const char *role = role_of(c, given, all);
    bool exists = false;

    warn_of_other_members(c);
    for (size_t i = 0; i < all->n_roles; i++)
        exists |= strcmp(all->roles[i], role) == 0;
    q.name = (char *)(uintptr_t)role;
    if (!exists)
        ctl_call(c, ctl_raw(ctl_client(c), "/etcdserverpb.Auth/RoleAdd", &q.base),
                 &etcdserverpb__auth_role_add_response__descriptor);
    (void)remove_rules(c, all, c->line.args[0], role);
    print_quotas(c, role);
    fflush(stdout);
    warn_of_overlaps(c, role, all);
}

void ctl_quota_remove(struct ctl *c)
{
    const char *pattern = pattern_of(c);

    if (remove_rules(c, roles_of(c), pattern, "") == 0)
        ctl_fail(CTL_ERROR, "there is no rule for %s; `orlopctl quota list` shows the rules", pattern);
    printf("Removed the quota of %s\n", pattern);
}
