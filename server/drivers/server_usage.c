#include "server/drivers/server_usage.h"

#include "base/mem.h"
#include "server/node/node_pacer.h"

enum {
    STEP_ROWS = 1000, /* about a millisecond */
    LOOK_AGAIN_MS = 10000,
};

struct server_usage {
    struct server_usage_options o;
    struct runtime_timer *timer;
    bool is_counting; /* a step is on the stage's thread */
    bool has_new_rules;
    /* of the last step */
    bool done;
    err_t err;
    uint64_t took_ns;
};

/* The quotas come first, because they are not enforced in full until they are counted. */
static void count(void *ctx)
{
    struct server_usage *u = ctx;
    uint64_t began_ns = runtime_fresh_ns();

    u->err = prefix_quotas_count(u->o.quotas, u->o.store, STEP_ROWS, &u->done);
    if (u->done && u->o.usage != NULL)
        u->err = usage_count(u->o.usage, u->o.store, STEP_ROWS, &u->done);
    u->took_ns = runtime_fresh_ns() - began_ns;
}

static void counted(void *ctx)
{
    struct server_usage *u = ctx;
    uint64_t pause_ms = pacer_pause_ms(node_pacer(u->o.node), PACER_OPTIONAL, u->took_ns);

    u->is_counting = false;
    if (u->err != OK)
        log_warn(u->o.logger, "cannot count usage by prefix; retrying", F_STR("error", err_text(u->err)));
    if (u->err != OK || (u->done && !u->has_new_rules))
        pause_ms = LOOK_AGAIN_MS;
    if (!u->done || u->has_new_rules || u->o.usage != NULL)
        runtime_timer_set(u->timer, runtime_now_ms(u->o.runtime) + pause_ms);
}

static void step(void *ctx)
{
    struct server_usage *u = ctx;

    u->is_counting = true;
    u->has_new_rules = false;
    node_call(u->o.node, LANE_DATABASE, count, counted, u);
}

void server_usage_read_rules(struct server_usage *u)
{
    const struct auth_set *roles = &node_auth(u->o.node)->roles;
    struct quota_rule *rules = mem_alloc((roles->count + 1) * sizeof *rules);
    size_t count = 0;

    for (size_t i = 0; i < roles->count; i++)
        count += quota_rule_decode(roles->items[i]->name, &rules[count]);
    u->has_new_rules |= prefix_quotas_set_rules(u->o.quotas, rules, count);
    if (u->has_new_rules && !u->is_counting)
        runtime_timer_set(u->timer, runtime_now_ms(u->o.runtime));
    mem_free(rules);
}

struct server_usage *server_usage_start(const struct server_usage_options *o)
{
    struct server_usage *u = mem_zalloc(sizeof *u);

    u->o = *o;
    u->timer = runtime_timer_new(o->runtime, step, u);
    if (o->usage != NULL)
        runtime_timer_set(u->timer, runtime_now_ms(o->runtime));
    server_usage_read_rules(u);
    return u;
}

void server_usage_free(struct server_usage *u)
{
    if (u == NULL)
        return;
    runtime_timer_free(u->timer);
    mem_free(u);
}
