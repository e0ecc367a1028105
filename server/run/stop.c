/* The phases of a stop (enum stop_phase). */
#include "server/run/server_private.h"

#include "server/drivers/backup/server_backup.h"
#include "server/drivers/io_loops.h"
#include "server/drivers/managed/server_managed.h"
#include "server/node/health/node_readiness.h"
#include "server/node/node_checkpoint.h"
#include "server/node/witness/node_witness.h"
#include "server/rpc/rpc.h"

enum {
    STOP_GRACE_MS = 1000,   /* for open calls, when the member stops */
    TRUSTED_GRACE_MS = 200, /* for the open streams of a shared store, which delay the next owner */
    LAST_PULSE_MS = 2000,   /* that a stop waits for the witness */
};

void server_end_loop(struct server *s)
{
    s->stop_phase = STOP_LOOP_ENDS;
    runtime_stop(s->runtime, 0);
}

static void backup_finished(void *ctx)
{
    struct server *s = ctx;

    if (s->stop_phase != STOP_CLOSING)
        return;
    node_store_last_pulse(s->node);
    s->stop_phase = STOP_PULSING;
    runtime_timer_set(s->stop_timer, runtime_now_ms(s->runtime) + LAST_PULSE_MS);
    runtime_wake(s->runtime);
}

/* The close of an embedded store tells its program whether the backup is complete. */
static bool reports_backup(const struct server *s)
{
    return s->o.host.embedded != NULL && node_is_alone(s->node);
}

static void listener_closed(void *ctx)
{
    struct server *s = ctx;

    if (--s->closing == 0 && s->stop_phase == STOP_CLOSING)
        server_backup_finish(s->backup, reports_backup(s), backup_finished, s);
}

void server_stop_now(struct server *s)
{
    if (server_is_stopping(s))
        return;
    s->stop_phase = STOP_CLOSING;
    if (s->end.reason == SERVER_STOPPED) /* clients are refused at once, and try another member */
        server_ports_close(s->o.ports);
    runtime_timer_set(s->stop_timer, UINT64_MAX);
    s->closing = s->served_count + 1; /* and the other loops */
    for (size_t i = 0; i < s->served_count; i++)
        listener_close(s->served[i].listener, s->served[i].port.trusted ? TRUSTED_GRACE_MS : STOP_GRACE_MS,
                       listener_closed, s);
    io_loops_close(s->loops, STOP_GRACE_MS, listener_closed, s);
}

/* A leader transfers its leadership first, so clients of the other members hardly notice. */
void server_stop_politely(struct server *s)
{
    if (s->stop_phase >= STOP_HANDING_OVER)
        return;
    if (!node_hand_over(s->node)) {
        server_stop_now(s);
        return;
    }
    s->stop_phase = STOP_HANDING_OVER;
    runtime_timer_set(s->stop_timer, runtime_now_ms(s->runtime) + s->config->election_timeout_ms);
}

static bool has_other_leader(const struct server *s)
{
    struct raft_status status;

    node_raft_status(s->node, &status);
    return status.role != RAFT_LEADER && status.leader != 0;
}

static bool waits_for_gateways(struct server *s)
{
    const struct server_host *host = &s->o.host;

    return host->delay_stop != NULL && client_accounts_delay_stop(s->accounts, runtime_now_ms(s->runtime)) &&
           host->delay_stop(host->ctx);
}

void server_advance_stop(struct server *s)
{
    if (s->stop_phase == STOP_DRAINING && !waits_for_gateways(s))
        server_stop_politely(s);
    if (s->stop_phase == STOP_HANDING_OVER && has_other_leader(s))
        server_stop_now(s);
    if (s->stop_phase == STOP_PULSING && !node_calls_witness(s->node))
        server_end_loop(s);
}

void server_stop_timer_fired(void *ctx)
{
    struct server *s = ctx;

    if (s->stop_phase == STOP_PULSING) {
        server_end_loop(s);
    } else if (s->stop_phase == STOP_DRAINING) {
        log_warn0(s->logger, "gateways have not moved all their connections in time: closing the rest at once");
        server_stop_politely(s);
    } else {
        server_stop_now(s);
    }
}

/* Raft learns of the stop first. If the other of two servers stopped meanwhile, this one would otherwise claim the witness,
 * and the other could not start alone. It may lead again by the end, and then transfers the leadership once more. */
static void begin_draining(struct server *s)
{
    log_info0(s->logger, "waiting for gateways to move their connections to other members");
    (void)node_hand_over(s->node);
    s->stop_phase = STOP_DRAINING;
    runtime_timer_set(s->stop_timer, runtime_now_ms(s->runtime) + SERVER_DRAIN_MS_MAX);
}

static void stop_asked(struct runtime_task *t)
{
    struct server *s = LIST_ENTRY(t, struct server, stop);
    char why[READINESS_REASON_BYTES];

    rpc_server_will_stop(s->rpc);
    server_managed_will_stop(s->managed);
    server_backup_will_stop(s->backup);
    node_checkpoint_ttls(s->node);
    if (s->stop_phase == STOP_NONE && waits_for_gateways(s) && !node_readiness_fails_now(s->node, why))
        begin_draining(s);
    else
        server_stop_politely(s);
}

void server_stop(struct server *s)
{
    s->stop.run = stop_asked;
    runtime_post(s->runtime, &s->stop);
}

const char *server_backup_gap(const struct server *s)
{
    return node_is_alone(s->node) ? server_backup_shortfall(s->backup) : NULL;
}
