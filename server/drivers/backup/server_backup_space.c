/* Measures the disk of --backup-local-dir on a pool thread, for server/backup/space.h. */
#include "base/os/free_space.h"
#include "server/drivers/backup/server_backup_private.h"

enum { MEASURE_EVERY_MS = 5000, LIST_EVERY_MS = 60000 };

static void add_file(void *ctx, const char *name)
{
    struct local_space *l = ctx;

    (void)name;
    l->facts.backup_bytes += l->target->listed_bytes;
}

/* The writer reports a directory that cannot be read. */
static void measure(void *ctx)
{
    struct server_backup *b = ctx;
    struct local_space *l = &b->space;
    const struct free_space space = free_space_of(b->settings->local_dir);

    l->facts.disk_bytes = space.disk_bytes;
    l->facts.free_bytes = space.bytes;
    if (l->facts.now_ms < l->list_ms)
        return;
    l->list_ms = l->facts.now_ms + LIST_EVERY_MS;
    l->facts.backup_bytes = 0;
    (void)l->target->ops->list(l->target, "", add_file, l);
}

static void measured(void *ctx)
{
    struct server_backup *b = ctx;
    struct local_space *l = &b->space;
    const struct backup_space before = l->state;

    backup_space_step(&l->state, &l->facts);
    l->may_write = !l->state.is_paused;
    l->measure_ms = l->facts.now_ms + MEASURE_EVERY_MS;
    if (l->state.is_paused > before.is_paused || l->state.halvings > before.halvings)
        log_warn(b->logger, "the disk of the local backup is short of space", F_BOOL("paused", l->state.is_paused),
                 F_UINT("retention-seconds", (l->facts.retention_ms >> l->state.halvings) / 1000),
                 F_UINT("free-bytes", l->facts.free_bytes));
    server_backup_turn(b);
}

void server_backup_measure_space(struct server_backup *b, const struct backup_facts *f)
{
    struct local_space *l = &b->space;

    if (l->target == NULL || f->now_ms < l->measure_ms)
        return;
    l->measure_ms = UINT64_MAX;
    l->facts = (struct backup_space_facts){.now_ms = f->now_ms,
                                           .retention_ms = b->settings->retention_ms,
                                           .backup_bytes = l->facts.backup_bytes,
                                           .db_bytes = (uint64_t)f->db_bytes};
    runtime_offload(b->runtime, measure, measured, b);
}

void server_backup_report_space(const struct server_backup *b, struct server_backup_stats *out)
{
    const bool is_paused = b->space.state.is_paused;
    const char *reason;

    if (!is_paused && (b->space.state.halvings == 0 || out->condition.id != CONDITION_NONE))
        return;
    out->failing = is_paused;
    reason = is_paused ? "it is paused, so that it does not fill this member's disk"
                       : "it keeps less than --backup-retention, because this member's disk is short of space";
    out->condition =
        (struct condition){is_paused ? CONDITION_BACKUP_PAUSED : CONDITION_BACKUP_SHORTENED, .facts.reason = reason};
}
