/* How long a shortage has lasted, and the pause between two attempts to reopen the database during one. */
#include "server/start/start_private.h"

#include <stdio.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "proto/reason.h"
#include "server/pages/endpoints.h"

enum { PAUSE_MS = 1000 };

void start_note_shortage(void *start, err_t cause)
{
    struct start *m = start;
    const uint64_t now_ms = clock_monotonic_ms();

    m->shortage.since_ms = cause == OK || cause == ERR_NO_SPACE ? 0 : m->shortage.since_ms ?: now_ms;
    if (m->shortage.since_ms == 0 || m->stop || m->o.gives_up == NULL ||
        !m->o.gives_up(m->o.host.ctx, cause, now_ms - m->shortage.since_ms))
        return;
    m->shortage.given_up = cause;
    start_stop(m);
}

struct pause {
    struct start *m;
    uint64_t until_ms;
    char reason[DIR_REPORT_MAX + 128];
    struct runtime *runtime;
    struct runtime_timer *timer;
};

static bool is_over(const struct pause *p)
{
    return p->m->stop || clock_monotonic_ms() >= p->until_ms;
}

static const char *waits_for(void *ctx)
{
    return ((const struct pause *)ctx)->reason;
}

static void tick(void *ctx)
{
    struct pause *p = ctx;

    if (is_over(p))
        runtime_stop(p->runtime, 0);
    else
        runtime_timer_set(p->timer, runtime_now_ms(p->runtime) + START_TICK_MS);
}

/* Without descriptors it returns at once. */
static void respond_to_probes(struct pause *p)
{
    struct metrics *metrics;
    struct endpoints *endpoints;
    char report[256];

    if (runtime_new(&(struct runtime_options){.logger = p->m->logger}, &p->runtime) != OK)
        return;
    metrics = metrics_new();
    endpoints =
        endpoints_new(&(struct endpoint_options){.facts = {.waits_for = waits_for, .ctx = p}, .metrics = metrics});
    p->timer = runtime_timer_new(p->runtime, tick, p);
    runtime_timer_set(p->timer, runtime_now_ms(p->runtime));
    if (start_serve_probes(p->m, p->runtime, endpoints, report, sizeof report) == OK)
        runtime_run(p->runtime);
    runtime_timer_free(p->timer);
    runtime_free(p->runtime);
    endpoints_free(endpoints);
    metrics_free(metrics);
}

void start_pause(struct start *m, err_t cause)
{
    struct pause p = {.m = m, .until_ms = clock_monotonic_ms() + PAUSE_MS};

    snprintf(p.reason, sizeof p.reason, TEXT_CANNOT_REOPEN "%s%s", reason_phrase_of_err(cause),
             m->why[0] != '\0' ? m->why : err_text(cause));
    log_warn_limited(m->logger, &m->shortage.log, clock_monotonic_ms(), "cannot reopen the database yet; trying again",
                     F_STR("error", m->why[0] != '\0' ? m->why : err_text(cause)));
    if (m->o.waiting != NULL)
        m->o.waiting(m->o.host.ctx, p.reason);
    m->shortage.has_paused = true;
    start_set_stoppable(m, true);
    start_set_busy(m, &(struct condition){.id = CONDITION_NONE});
    start_note_shortage(m, cause);
    respond_to_probes(&p);
    while (!is_over(&p))
        usleep(1000 * START_TICK_MS);
}

/* --auto-join says by itself when it no longer waits. */
void start_end_pauses(struct start *m)
{
    if (m->shortage.has_paused && m->o.waiting != NULL && !m->config->auto_join)
        m->o.waiting(m->o.host.ctx, NULL);
    m->shortage.has_paused = false;
}
