#include "cmd/orlopctl/k3s/k3s_quota.h"

#include <stdlib.h>

#include "admin/quota/quota_rule.h"
#include "cmd/orlopctl/print/print.h"

#define PATTERN        "/registry/*/*/"
#define QUOTA_VARIABLE "ETCD_QUOTA_BACKEND_BYTES"
enum { PERCENT = 25 };

void k3s_quota_announce(struct setup *s, bool imports)
{
    setup_note(s, ctl_text(s->c,
                           "A quota rule limits each resource in each namespace, and each kind of custom resource, to "
                           "%d%% of the storage quota%s. To remove it, run `orlopctl quota remove '" PATTERN "'`.",
                           PERCENT, imports ? ", unless one is already near that size" : ""));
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

struct orloputl_rule k3s_quota_rule(const struct setup *s)
{
    const struct quota_rule rule = {
        .pattern = BYTES_LIT(PATTERN), .bytes = PERCENT, .is_percent = true, .keys = QUOTA_NO_LIMIT};
    struct buf role = {0};

    quota_rule_encode(&rule, &role);
    return (struct orloputl_rule){.role = arena_take_text(&s->c->arena, &role), .quota_bytes = storage_quota_bytes(s)};
}

void k3s_quota_report_obstacle(struct setup *s, const char *obstacle)
{
    printf("Note: The quota rule is left out, because %s. When you have deleted objects or raised the storage quota, "
           "run `orlopctl quota set '" PATTERN "' --bytes %d%%`.\n",
           print_escaped(s->c, obstacle), PERCENT);
}
