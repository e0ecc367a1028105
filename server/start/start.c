#include "server/start/start_private.h"

#include <stdio.h>

#include "base/mem.h"
#include "server/drivers/server_installation.h"

struct start *start_new(const struct start_options *o)
{
    struct start *m = mem_zalloc(sizeof *m);

    m->o = *o;
    m->config = o->host.config;
    m->logger = o->host.logger;
    m->installation = server_installation(m->config, o->host.embedded != NULL);
    m->activity = -1;
    m->auto_join = (struct auto_join){.notify = o->waiting, .ctx = o->host.ctx};
    pthread_mutex_init(&m->lock, NULL);
    return m;
}

void start_free(struct start *m)
{
    if (m != NULL)
        pthread_mutex_destroy(&m->lock);
    mem_free(m);
}

err_t start_error(const struct start *m)
{
    return m->error;
}

const char *start_why(const struct start *m)
{
    return m->why;
}

bool start_has_run(const struct start *m)
{
    return m->runs.has_run;
}

void start_set_stoppable(struct start *m, bool stoppable)
{
    if (m->o.stoppable != NULL)
        m->o.stoppable(m->o.host.ctx, stoppable);
}

void start_stop(struct start *m)
{
    pthread_mutex_lock(&m->lock);
    if (atomic_exchange(&m->stop, 1) == 0 && m->running != NULL)
        server_stop(m->running);
    pthread_mutex_unlock(&m->lock);
}

static void set_running(struct start *m, struct server *s)
{
    pthread_mutex_lock(&m->lock);
    m->running = s;
    if (s != NULL && m->stop)
        server_stop(s);
    pthread_mutex_unlock(&m->lock);
    if (m->o.running != NULL)
        m->o.running(m->o.host.ctx, s);
}

static struct server_end not_started(err_t cause)
{
    return (struct server_end){.reason = SERVER_NOT_STARTED, .cause = cause};
}

static struct server_end run(struct start *m, struct server *s, const struct server_store *store)
{
    const err_t err = server_start(s, store, m->runs.has_run && !store->booted.fresh);
    struct server_end end;

    if (err != OK)
        return not_started(err);
    m->member_id = store->booted.member_id;
    m->cluster_id = store->booted.cluster_id;
    start_set_stoppable(m, true);
    start_set_busy(m, &(struct condition){.id = CONDITION_NONE});
    set_running(m, s);
    end = server_run(s);
    set_running(m, NULL);
    snprintf(m->why, sizeof m->why, "%s", end.why);
    return end;
}

/* The server is opened first, so that a wrong flag is refused before the decision changes anything. */
static struct server_end decide_and_run(struct start *m, struct server **opened)
{
    const struct server_options o = {.host = m->o.host,
                                     .tls = &m->tls,
                                     .ports = &m->ports,
                                     .snapshots = &m->snapshots,
                                     .auto_join = &m->auto_join,
                                     .recover = &m->recover,
                                     .dropped_locks = &m->dropped_locks,
                                     .shortage = start_note_shortage,
                                     .clock_has_stepped = start_clock_has_stepped,
                                     .ctx = m,
                                     .has_served = m->runs.has_served};
    struct server_store store;
    err_t err;

    start_set_stoppable(m, false);
    start_set_busy(m, &(struct condition){.id = CONDITION_HOST_STARTING});
    m->why[0] = '\0';
    err = server_open(&o, m->why, sizeof m->why, opened) ?: start_decide(m, &store);
    if (err != OK)
        return not_started(err);
    m->why[0] = '\0';
    m->damage = CONDITION_NONE;
    start_end_pauses(m);
    return run(m, *opened, &store);
}

static enum next_action heal(struct start *m)
{
    err_t err;

    start_set_busy(m, &(struct condition){.id = CONDITION_HOST_STARTING});
    err = start_heal_damaged(m, ERR_CORRUPT, true);
    if (err == OK || err == ERR_STOPPED)
        return NEXT_REOPEN;
    start_note_damage(m, err, true);
    start_add_advice(m);
    log_fatal(m->logger, "cannot replace the corrupt database", F_STR("error", m->why));
    if (m->o.host.failing != NULL)
        m->o.host.failing(m->o.host.ctx, m->why);
    return NEXT_FAIL;
}

/* Does what comes between two runs, and returns the action that is left. */
static enum next_action carry_out(struct start *m, const struct next_step *next)
{
    switch (next->action) {
    case NEXT_PAUSE:
        start_pause(m, next->cause);
        return NEXT_REOPEN;
    case NEXT_HEAL:
        return heal(m);
    case NEXT_RAISE:
        m->error = start_heal_put_back(m);
        return m->error == OK ? NEXT_REOPEN : NEXT_REFUSE;
    case NEXT_REFUSE:
        m->error = m->damage != CONDITION_NONE ? ERR_CORRUPT : next->cause;
        break;
    case NEXT_STOP:
    case NEXT_FAIL:
    case NEXT_REOPEN:
    case NEXT_REJOIN: /* the decide phase does that */
        break;
    }
    return next->action;
}

static enum next_action run_once(struct start *m)
{
    struct server *s = NULL;
    const struct server_end end = decide_and_run(m, &s);
    const struct next_step next = next_step(m->runs, &end, m->stop);
    enum next_action action;

    m->runs = next.runs;
    if (next_action_is_last(next.action) || m->stop) /* clients need not wait for the close of the database */
        server_ports_close(&m->ports);
    server_close(s);
    action = carry_out(m, &next);
    joiner_free(m->joiner);
    m->joiner = NULL;
    arena_reset(&m->memory);
    return action;
}

static enum start_end end_of(const struct start *m, enum next_action last)
{
    if (last == NEXT_REFUSE)
        return m->error == ERR_STOPPED ? START_STOPPED : START_REFUSED;
    if (last == NEXT_FAIL)
        return START_FATAL;
    return m->shortage.given_up != OK ? START_SHORT : START_STOPPED;
}

static void explain_end(struct start *m, enum start_end end)
{
    if (m->error != OK && m->why[0] == '\0')
        snprintf(m->why, sizeof m->why, "starting the member: %s", err_text(m->error));
    if (end == START_SHORT)
        snprintf(m->why, sizeof m->why, "the member cannot use its files: %s", err_text(m->shortage.given_up));
    if (end == START_REFUSED)
        start_add_advice(m);
    if (end != START_STOPPED)
        start_note_failure(m);
}

enum start_end start_run(struct start *m)
{
    enum next_action action;
    enum start_end end;

    start_set_busy(m, &(struct condition){.id = CONDITION_HOST_STARTING});
    m->error = start_prepare(m);
    action = m->error == OK ? NEXT_REOPEN : NEXT_REFUSE;
    while (!next_action_is_last(action) && !m->stop)
        action = run_once(m);
    end = end_of(m, action);
    explain_end(m, end);
    start_end_activity(m);
    server_ports_close(&m->ports);
    dropped_locks_deinit(&m->dropped_locks);
    server_tls_close(&m->tls);
    data_dir_close(m->dir);
    arena_deinit(&m->memory);
    return end;
}
