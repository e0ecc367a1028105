/* Preallocates the WAL's next segment on the pool, in small steps. */
#include "server/run/server_private.h"

#include <stdio.h>

enum {
    PREPARE_STEP_BYTES = 1 << 20, /* of WAL preallocation; takes less than a millisecond */
    PREPARE_EVERY_MS = 250,
};

static void prepare_work(void *ctx)
{
    struct server *s = ctx;
    s->prepare_err = raft_log_prepare(stage_log(s->store.booted.stage), PREPARE_STEP_BYTES, &s->prepare_more);
}

static void prepare_after(void *ctx)
{
    struct server *s = ctx;

    s->prepare_phase = PREPARE_WAITS;
    if (server_is_stopping(s))
        return;
    if (s->prepare_err != OK && !err_passes(s->prepare_err)) {
        /* Even for a spare file: after a failed sync the disk cannot be trusted. */
        char report[128];

        snprintf(report, sizeof report, "preallocating the WAL: %s", err_text(s->prepare_err));
        server_end_with_error(s, s->prepare_err, report);
        return;
    }
    if (s->prepare_err == OK && s->prepare_more)
        server_prepare_next(s);
    else
        runtime_timer_set(s->prepare_timer, runtime_now_ms(s->runtime) + PREPARE_EVERY_MS);
}

void server_prepare_next(void *ctx)
{
    struct server *s = ctx;

    if (s->prepare_phase == PREPARE_WORKS || server_is_stopping(s) || s->exit_phase != EXIT_NONE)
        return;
    if (!raft_log_needs_prepare(stage_log(s->store.booted.stage))) { /* an idle member wakes no other thread */
        s->prepare_phase = PREPARE_DONE;
        return;
    }
    s->prepare_phase = PREPARE_WORKS;
    runtime_offload(s->runtime, prepare_work, prepare_after, s);
}

void server_prepare_if_due(struct server *s)
{
    if (s->prepare_phase != PREPARE_DONE || !raft_log_needs_prepare(stage_log(s->store.booted.stage)))
        return;
    s->prepare_phase = PREPARE_WAITS;
    runtime_timer_set(s->prepare_timer, runtime_now_ms(s->runtime) + PREPARE_EVERY_MS / 2);
}

/* Not at once: a program that stops the member as soon as it is ready may be removing its directory. */
void server_begin_preparing(struct server *s)
{
    runtime_timer_set(s->prepare_timer, runtime_now_ms(s->runtime) + PREPARE_EVERY_MS);
}
