/* server_prepare_exit(): the process ends without a stop, and the member serves until then. */
#include "server/run/server_private.h"

#include "server/drivers/backup/server_backup.h"
#include "server/node/node_checkpoint.h"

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

void server_advance_exit(struct server *s)
{
    if (s->exit_phase != EXIT_CHECKPOINTING || node_has_pending_checkpoints(s->node))
        return;
    s->exit_phase = EXIT_PREPARED;
    if (s->exit.freezes)
        node_call(s->node, LANE_DATABASE, freeze_database, exit_prepared, s);
    else
        exit_prepared(s);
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
