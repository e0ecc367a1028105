/* The events that end a run. Each sets the run's end (server_end.h), and begins a stop or ends the loop at once. */
#include "server/run/server_private.h"

#include <stdio.h>

#include "server/drivers/backup/server_backup.h"
#include "server/metrics/snapshot_stats.h"

enum { REMOVED_GRACE_MS = 1000 }; /* from the member's removal to its stop, as in etcd */

static void set_end(struct server *s, enum server_end_reason reason, err_t cause, const char *why)
{
    s->end.reason = reason;
    s->end.cause = cause;
    s->end.flushes = false;
    snprintf(s->end.why, sizeof s->end.why, "%s", why);
}

static void end_fatally(struct server *s, const char *message, err_t cause, const char *error)
{
    set_end(s, SERVER_FATAL, cause, error);
    log_fatal(s->logger, message, F_STR("error", error));
    if (s->o.host.failing != NULL)
        s->o.host.failing(s->o.host.ctx, s->end.why);
    server_end_loop(s);
}

/* A stop that has begun is not turned into a restart. */
static void ask_for_restart(struct server *s, enum server_end_reason reason)
{
    if (s->stop_phase < STOP_DRAINING)
        set_end(s, reason, OK, "");
}

/* The same, without waiting for open calls. Even a stop that has begun does not flush the database then. */
static void restart_now(struct server *s, enum server_end_reason reason, err_t cause, const char *why)
{
    if (s->stop_phase < STOP_DRAINING)
        set_end(s, reason, cause, why);
    s->end.flushes = false;
    server_end_loop(s);
}

void server_end_in_shortage(struct server *s, err_t cause, const char *error)
{
    restart_now(s, SERVER_SHORT, cause, error);
}

static bool may_heal(const struct server *s)
{
    const struct kv_backend *tables = s->store.booted.tables;

    return s->backup != NULL && s->stop_phase < STOP_DRAINING && node_is_alone(s->node) &&
           tables->ops->is_damaged(tables);
}

/* If the disk caused the error, it knows the file. */
void server_end_with_error(struct server *s, err_t cause, const char *report)
{
    char file[sizeof s->end.why / 2], error[sizeof s->end.why];
    const bool blamed = cause != OK && err_final(disk_why(data_dir_disk(s->store.dir), file, sizeof file)) == cause;

    snprintf(error, sizeof error, "%s%s%s", report, blamed ? ": " : "", blamed ? file : "");
    if (err_passes(cause))
        server_end_in_shortage(s, cause, error);
    else if (cause == ERR_CORRUPT && may_heal(s))
        restart_now(s, SERVER_CORRUPT, cause, error);
    else
        end_fatally(s, "fatal error: the member is stopping and acknowledges no more requests", cause, error);
}

void server_found_other_store(void *ctx, const char *report)
{
    struct server *s = ctx;

    if (!server_is_stopping(s))
        server_end_with_error(s, OK, report);
}

void server_join_refused(void *ctx, const char *error)
{
    end_fatally(ctx, "cannot join the cluster", OK, error);
}

/* Clients may have seen revisions that it is about to use again. With other members, Raft brings it up to date. */
void server_found_put_back(void *ctx)
{
    struct server *s = ctx;

    if (node_cluster(s->node)->member_count > 1)
        return;
    ask_for_restart(s, SERVER_PUT_BACK);
    server_stop_politely(s);
}

void server_check_clock(struct server *s)
{
    if (!s->serving || server_is_stopping(s) || s->exit_phase != EXIT_NONE || node_cluster(s->node)->member_count > 1 ||
        !s->o.clock_has_stepped(s->o.ctx))
        return;
    log_info0(s->logger, "the clock has stepped forward: restarting the member to raise its revision");
    ask_for_restart(s, SERVER_REOPEN);
    server_stop_politely(s);
}

void server_restart_to_recover(void *ctx)
{
    ask_for_restart(ctx, SERVER_REOPEN);
    server_stop_now(ctx);
}

/* False: the member has ended instead. */
static bool record_retirement(struct server *s, const char *reason)
{
    const err_t err = dir_record_removal(data_dir_disk(s->store.dir), DIR_RETIRED, s->store.booted.cluster_id);

    log_error(s->logger, "this member has met its successor, and stops serving its data", F_STR("reason", reason));
    if (err != OK)
        end_fatally(s, "cannot record that this member has retired; do not start it on this data again", err,
                    err_text(err));
    return err == OK;
}

/* The successor has another cluster ID, so the last writes can still go into the backup. */
void server_retired_by_restore(void *ctx, bool is_stored)
{
    struct server *s = ctx;

    if (is_stored && !record_retirement(s, "the cluster was restored, or has another history"))
        return;
    server_backup_will_stop(s->backup);
    server_stop_now(s);
}

void server_removed(void *ctx)
{
    struct server *s = ctx;

    if (s->stop_phase == STOP_DRAINING)
        server_stop_politely(s);
    if (s->stop_phase != STOP_NONE)
        return;
    s->stop_phase = STOP_REMOVED;
    /* Without a leader it was removed by a recovery, and rejoins. After its start it waits until it is added again. */
    if (s->auto_join != NULL && (!s->end.has_served || node_leaderless_ms(s->node) > s->config->election_timeout_ms))
        ask_for_restart(s, SERVER_REMOVED);
    log_warn(s->logger, "server has been removed from the cluster: stopping",
             F_ID("local-member-id", s->store.booted.member_id),
             F_STR("error", "the member has been permanently removed from the cluster")); /* scripts wait for this */
    runtime_timer_set(s->stop_timer, runtime_now_ms(s->runtime) + REMOVED_GRACE_MS);
}

void server_node_ended(void *ctx, const struct node_end *end)
{
    struct server *s = ctx;

    switch (end->kind) {
    case NODE_RESTORED:
    case NODE_READ_ONLY:
        restart_now(s, SERVER_REOPEN, end->cause, "");
        return;
    case NODE_DAMAGED:
        s->store.booted.damaged = true; /* boot_close() then quarantines the database */
        s->o.snapshots->repairs++;
        ask_for_restart(s, SERVER_REOPEN);
        server_stop_politely(s);
        return;
    case NODE_REMOVED:
        server_removed(s);
        return;
    case NODE_RETIRED:
        if (record_retirement(s, end->report))
            restart_now(s, SERVER_REOPEN, OK, "");
        return;
    case NODE_DIVERGED:
        log_error(s->logger, "this member has diverged from its leader, and stops serving its data",
                  F_STR("reason", end->report));
        restart_now(s, SERVER_DIVERGED, OK, "");
        return;
    case NODE_FAILED:
        server_end_with_error(s, end->cause, end->report);
        return;
    }
}
