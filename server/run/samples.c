/* What a member looks at every few seconds: its load and its problems, and whether it can use its files. */
#include "server/run/server_private.h"

#include "base/period.h"
#include "server/drivers/health/rivals.h"
#include "server/drivers/http/server_http.h"

enum {
    SHORTAGE_EVERY_MS = 2000,
    SETTLE_MS = 10000, /* within this time, a reopened member may meet its shortage again */
};

static struct listener_load highest_load(const struct server *s)
{
    struct listener_load highest = {0};

    for (size_t i = 0; i < s->served_count && !server_is_stopping(s); i++) {
        const struct listener_load load = listener_load(s->served[i].listener);

        highest = load.connections > highest.connections ? load : highest;
    }
    return highest;
}

static void report_problems(struct server *s)
{
    struct buf list = {0};

    if (s->o.host.problems == NULL || server_is_stopping(s) || s->exit_phase != EXIT_NONE)
        return;
    server_http_check(s->http, s->logger, &list);
    s->o.host.problems(s->o.host.ctx, buf_bytes(&list));
    buf_deinit(&list);
}

void server_sample(void *ctx)
{
    struct server *s = ctx;

    client_accounts_sample(s->accounts, runtime_now_ms(s->runtime), s->logger);
    outcomes_sample(&s->outcomes, runtime_now_ms(s->runtime), highest_load(s));
    rivals_sample(s->rivals, runtime_now_ms(s->runtime));
    server_http_sample(s->http);
    report_problems(s);
    path_check_start(&s->paths);
    runtime_timer_set(s->sample_timer, period_next_ms(runtime_now_ms(s->runtime), SERVER_HTTP_SAMPLE_MS));
    server_check_clock(s);
}

void server_report_shortage(void *ctx)
{
    struct server *s = ctx;
    const err_t cause = stage_disk(s->store.booted.stage).shortage;

    if (server_is_stopping(s))
        return;
    if (cause != OK && !s->end.has_served && !s->end.needs_others) { /* its start would wait for it */
        server_end_in_shortage(s, cause, status_text(status_of_err(cause)));
        return;
    }
    if (cause != OK && cause != s->shortage)
        log_warn(s->logger, "cannot use the member's files: rejecting writes until that is over",
                 F_STR("error", err_text(cause)));
    if (cause == OK && s->shortage != OK)
        log_info0(s->logger, "the member's files can be used again");
    s->shortage = cause;
    if (cause != OK || (s->serving && runtime_now_ms(s->runtime) >= s->started_ms + SETTLE_MS))
        s->o.shortage(s->o.ctx, cause);
    runtime_timer_set(s->shortage_timer, period_next_ms(runtime_now_ms(s->runtime), SHORTAGE_EVERY_MS));
}
