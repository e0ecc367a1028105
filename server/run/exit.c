/* server_prepare_exit(): the process ends without a stop, and the member serves until then. */
#include "server/run/server_private.h"

#include "server/drivers/backup/server_backup.h"
#include "server/node/node_checkpoint.h"

/* Until the backup has started, the stage does not know which entries it needs. */
void server_plan_last_maintenance(struct server *s)
{
    struct booted *const b = &s->store.booted;

    if (!s->has_services)
        return;
    server_backup_release_wal(s->backup);
    b->has_only_read = s->ready_index != 0 && s->ready_index == kv_view_applied_index(node_view(s->node));
    b->may_trim_wal = node_is_alone(s->node);
}

static void run_last_maintenance(void *ctx)
{
    boot_finish(&((struct server *)ctx)->store.booted);
}

static void freeze_database(void *ctx)
{
    struct kv_backend *tables = ((struct server *)ctx)->store.booted.tables;

    tables->ops->freeze(tables);
}

static void exit_prepared(void *ctx)
{
    struct server *s = ctx;

    s->exit.done(s->exit.ctx);
}

/* Maintenance needs RocksDB's static objects, which only the first step can rely on. It also deletes WAL segments, as their
 * preallocation does. */
void server_advance_exit(struct server *s)
{
    if (s->exit_phase != EXIT_CHECKPOINTING || node_has_pending_checkpoints(s->node) ||
        (!s->exit.freezes && s->prepare_phase == PREPARE_WORKS))
        return;
    s->exit_phase = EXIT_PREPARED;
    if (s->exit.freezes) {
        node_call(s->node, LANE_DATABASE, freeze_database, exit_prepared, s);
        return;
    }
    server_plan_last_maintenance(s);
    node_call(s->node, LANE_BOTH, run_last_maintenance, exit_prepared, s);
}

static void backup_flushed(void *ctx)
{
    struct server *s = ctx;

    s->exit_phase = EXIT_CHECKPOINTING;
    server_advance_exit(s);
}

static void prepare_exit(struct runtime_task *t)
{
    struct server *s = LIST_ENTRY(t, struct server, prepare_exit);

    if (server_is_stopping(s))
        return;
    if (s->exit_phase == EXIT_NONE)
        node_checkpoint_ttls(s->node);
    s->exit_phase = EXIT_UPLOADING;
    server_backup_flush(s->backup, s->exit.timeout_ms, backup_flushed, s);
}

void server_prepare_exit(struct server *s, const struct server_exit *request)
{
    s->exit = *request;
    s->prepare_exit.run = prepare_exit;
    runtime_post(s->runtime, &s->prepare_exit);
}
