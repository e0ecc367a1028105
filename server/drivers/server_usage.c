#include "server/drivers/server_usage.h"

#include "base/mem.h"

enum {
    STEP_ROWS = 1000, /* about a millisecond */
    PAUSE_FACTOR = 4, /* a pause is this many times as long as the step */
    PAUSE_MS_MIN = 1,
    LOOK_AGAIN_MS = 10000,
};

struct server_usage {
    struct server_usage_options o;
    struct runtime_timer *timer;
    /* of the last step */
    bool done;
    err_t err;
    uint64_t took_ms;
};

static void count(void *ctx)
{
    struct server_usage *u = ctx;
    uint64_t began_ns = runtime_fresh_ns();

    u->err = usage_count(u->o.usage, u->o.store, STEP_ROWS, &u->done);
    u->took_ms = (runtime_fresh_ns() - began_ns) / 1000000;
}

static void counted(void *ctx)
{
    struct server_usage *u = ctx;
    uint64_t pause_ms = PAUSE_MS_MIN + PAUSE_FACTOR * u->took_ms;

    if (u->err != OK)
        log_warn(u->o.logger, "cannot count usage by prefix; retrying", F_STR("error", err_text(u->err)));
    if (u->err != OK || u->done)
        pause_ms = LOOK_AGAIN_MS;
    runtime_timer_set(u->timer, runtime_now_ms(u->o.runtime) + pause_ms);
}

static void step(void *ctx)
{
    struct server_usage *u = ctx;

    node_call(u->o.node, count, counted, u);
}

struct server_usage *server_usage_start(const struct server_usage_options *o)
{
    struct server_usage *u = mem_zalloc(sizeof *u);

    u->o = *o;
    u->timer = runtime_timer_new(o->runtime, step, u);
    runtime_timer_set(u->timer, runtime_now_ms(o->runtime));
    return u;
}

void server_usage_stop(struct server_usage *u)
{
    if (u == NULL)
        return;
    runtime_timer_free(u->timer);
    mem_free(u);
}
