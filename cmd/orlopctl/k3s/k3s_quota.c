#include "cmd/orlopctl/k3s/k3s_quota.h"

#include <stdlib.h>

#include "admin/quota/quota_rule.h"
#include "cmd/orlopctl/print/print.h"

#define PER_NAMESPACE  "/registry/*/*/"
#define PER_RESOURCE   "/registry/*/"
#define QUOTA_VARIABLE "ETCD_QUOTA_BACKEND_BYTES"

static const struct {
    const char *pattern;
    unsigned percent; /* of the storage quota */
} rules[] = {
    {PER_NAMESPACE, 25}, /* each built-in resource in each namespace, and each kind of custom resource */
    {PER_RESOURCE, 50},  /* each built-in resource, also one without namespaces, and each group of custom resources */
};

void k3s_quota_announce(struct setup *s, bool imports)
{
    setup_note(s, ctl_text(s->c,
                           "The quota rules '" PER_NAMESPACE "' and '" PER_RESOURCE
                           "' keep one kind of object from filling the store%s.",
                           imports ? ", unless one is already near its limit" : ""));
}

/* The sources are in the order in which they override each other at the member's start. */
static int64_t storage_quota_bytes(const struct setup *s)
{
    const struct variables own = local_service_variables(s->c);
    const char *const values[] = {shared_get(&s->m.shared, SHARED_SETTING QUOTA_VARIABLE),
                                  variables_get(&own, QUOTA_VARIABLE),
                                  shared_get(&s->m.shared, SHARED_DEFAULT QUOTA_VARIABLE)};

    for (size_t i = 0; i < ARRAY_LEN(values); i++)
        if (*values[i] != '\0')
            return strtoll(values[i], NULL, 0);
    return 0;
}

void k3s_quota_add_rules(const struct setup *s, Orloputl__Member *member)
{
    struct buf roles = {0};

    for (size_t i = 0; i < ARRAY_LEN(rules); i++) {
        const struct quota_rule rule = {.pattern = bytes_str(rules[i].pattern),
                                        .bytes = rules[i].percent,
                                        .is_percent = true,
                                        .keys = QUOTA_NO_LIMIT};

        quota_rule_encode(&rule, &roles);
        buf_printf(&roles, "\n");
    }
    member->quota_roles = arena_take_text(&s->c->arena, &roles);
    member->quota_bytes = storage_quota_bytes(s);
}

void k3s_quota_report_obstacles(struct setup *s, const struct variables *obstacles)
{
    for (size_t i = 0; i < ARRAY_LEN(rules); i++) {
        const char *obstacle = variables_get(obstacles, rules[i].pattern);

        if (*obstacle != '\0')
            printf("Note: A quota rule is left out, because %s. When you have raised the storage quota or deleted "
                   "objects, run `orlopctl quota set '%s' --bytes %u%%`.\n",
                   print_escaped(s->c, obstacle), rules[i].pattern, rules[i].percent);
    }
}
