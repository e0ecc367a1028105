/* A cluster's only member has no leader to heal from, so it uses its backup (server/builder/sources.h has the rules). */
#include "server/start/start_private.h"

#include <inttypes.h>

#include "base/os/clock.h"
#include "base/revision_raise.h"
#include "server/builder/damage.h"
#include "server/builder/salvage.h"
#include "server/drivers/backup/backup_settings.h"
#include "server/node/catch_up.h"
#include "server/node/health/node_survivor.h"

/* For the listing of the backup. A member that cannot start without it waits this long for each part. */
enum { INTACT_TIMEOUT_MS = 2000, DAMAGED_TIMEOUT_MS = 10000 };

struct healing {
    struct start *start;
    struct backup_settings *settings;
    struct task task;
    struct salvage salvage;
    uint64_t percent;
};

static void publish_progress(void *ctx, uint64_t done, uint64_t total)
{
    struct healing *h = ctx;
    const uint64_t percent = done >= total ? 100 : (uint64_t)(100.0 * (double)done / (double)total);
    char text[24];

    if (percent == h->percent)
        return;
    h->percent = percent;
    snprintf(text, sizeof text, "%" PRIu64, percent);
    start_set_busy(h->start, &(struct condition){CONDITION_HOST_HEALING, .facts.percent = text});
}

static void healing_init(struct healing *h, struct start *m)
{
    *h = (struct healing){.start = m,
                          .settings = backup_settings_load(m->config),
                          .task = {.logger = m->logger,
                                   .told = &m->stop,
                                   .memory_bytes = m->config->cache_basis_bytes,
                                   .advanced = publish_progress,
                                   .ctx = h},
                          .salvage.dir = m->dir};
    task_progress_begin(&h->task, "rebuilding the member");
    if (*h->settings->access.url == '\0')
        return;
    h->salvage.backup.access = h->settings->access;
    /* A member that cannot be replaced starts behind a local backup as behind any other. */
    h->salvage.backup.is_local = *h->settings->local_dir != '\0' && !data_dir_state(m->dir)->is_pinned;
    snprintf(h->salvage.backup.problem, sizeof h->salvage.backup.problem, "%s", h->settings->problem);
}

static void healing_deinit(struct healing *h)
{
    salvage_close(&h->salvage);
    backup_settings_free(h->settings);
    start_set_busy(h->start, &(struct condition){.id = CONDITION_HOST_STARTING});
    arena_deinit(&h->task.arena);
}

/* `b` has applied its WAL. */
static bool is_only_member(const struct healing *h, const struct booted *b)
{
    const struct cluster_info *c = b->first->cluster;

    return c->member_count == 1 && c->members[0].id == b->member_id && !salvage_lacks_members(&h->salvage, c);
}

static struct recovery raise_of(struct healing *h, const struct booted *b)
{
    const struct log_end end = booted_survivor(b, &h->task.arena).end;

    return (struct recovery){.last_term = end.term,
                             .last_index = end.index,
                             .seen_revision = backup_catalog_highest_revision(&h->salvage.backup.catalog),
                             .is_automatic = true};
}

static err_t install(struct healing *h)
{
    struct salvage *s = &h->salvage;
    const struct recovery raise = raise_of(h, &s->member.booted);
    const int64_t revision = kv_view_revision(s->member.booted.first->view);
    char kept[DIR_PATH_MAX];
    err_t err = s->choice.raises ? stored_member_recover(&h->task, &s->member, &raise) : OK;

    if (err == OK)
        err = salvage_commit(&h->task, s, kept);
    if (err != OK)
        return err;
    h->start->snapshots.repairs++;
    h->start->may_be_reverted &= !s->choice.raises;
    log_warn(h->start->logger, "rebuilt the member from its intact files and its backup; check the disk",
             F_INT("reached-revision", revision), F_BOOL("revision-raised", s->choice.raises), F_STR("kept", kept));
    if (s->choice.last > s->wal.last_index && s->choice.last != s->sources.stop_index)
        log_error(h->start->logger, "the WAL had lost its end: any writes after the backup's last upload are lost",
                  F_INT("last-kept-revision", revision));
    return OK;
}

/* ERR_NOT_FOUND: the rules want no rebuild. */
static err_t rebuild(struct healing *h)
{
    struct salvage *s = &h->salvage;
    err_t err;

    if (s->choice.action != SOURCES_REBUILD)
        return ERR_NOT_FOUND;
    start_set_busy(h->start, &(struct condition){.id = CONDITION_HOST_HEALING});
    err = salvage_build(&h->task, s);
    if (err != OK)
        return err;
    return s->member.dir != NULL && is_only_member(h, &s->member.booted) ? install(h) : ERR_NOT_FOUND;
}

/* --- a member that cannot start --- */

static void note_damage(struct start *m, enum condition_id id, const char *reason)
{
    m->damage = id;
    snprintf(m->damage_reason, sizeof m->damage_reason, "%s", reason);
}

static void explain_failure(const struct healing *h, err_t err)
{
    struct start *m = h->start;
    const char *problem = h->salvage.backup.problem;
    char cause[DIR_REPORT_MAX], reason[DIR_REPORT_MAX];

    snprintf(reason, sizeof reason, "%.400s: %s", h->settings->access.url, problem);
    memcpy(cause, m->why, sizeof cause);
    if (err != ERR_NOT_FOUND)
        snprintf(m->why, sizeof m->why, "cannot rebuild the member: %.300s. %.400s", h->task.report, cause);
    else if (*problem != '\0')
        snprintf(m->why, sizeof m->why, "cannot use the backup: %.500s. %.400s", reason, cause);
    if (err == ERR_NOT_FOUND && *problem != '\0')
        note_damage(m, CONDITION_HOST_AWAITS_BACKUP, reason);
    else
        note_damage(m, CONDITION_HOST_DAMAGED_ALONE, m->why);
}

void start_note_damage(struct start *m, err_t cause, bool is_alone)
{
    if (m->damage == CONDITION_NONE && (cause == ERR_CORRUPT || cause == ERR_IO))
        note_damage(m, is_alone ? CONDITION_HOST_DAMAGED_ALONE : CONDITION_HOST_DAMAGED, m->why);
}

/* The refusal of the directory says which flags to correct, and a server of `init` has none. */
static void drop_advice_on_flags(struct start *m, const struct dir_state *s)
{
    if (s->kind == DIR_WAL_MISSING || (s->kind == DIR_WAL_FOREIGN && !s->has_wal))
        snprintf(m->why, sizeof m->why, "the WAL in %.900s is missing", s->wal);
    else if (s->kind == DIR_WAL_OUTDATED)
        snprintf(m->why, sizeof m->why, "the WAL in %.900s is an outdated copy", s->wal);
    else if (s->kind != DIR_CORRUPT)
        snprintf(m->why, sizeof m->why,
                 "the WAL in %.300s and the data directory %.300s do not belong together: %.300s", s->wal, s->path,
                 s->detail);
}

void start_note_damaged_directory(struct start *m, bool is_alone)
{
    const struct dir_state *s = data_dir_state(m->dir);
    const enum condition_id damage = damage_of_directory(s, &m->installation);

    if (damage == CONDITION_NONE)
        return;
    if (m->installation.kind == INSTALLED_BY_INIT)
        drop_advice_on_flags(m, s);
    note_damage(m, damage == CONDITION_HOST_DAMAGED && is_alone ? CONDITION_HOST_DAMAGED_ALONE : damage, m->why);
}

err_t start_heal_damaged(struct start *m, err_t cause, bool distrusts_database)
{
    struct healing h;
    err_t err;

    healing_init(&h, m);
    h.salvage.distrusts_database = distrusts_database;
    if (h.salvage.backup.access.url != NULL)
        start_set_busy(m, &(struct condition){CONDITION_HOST_STARTING, .facts.other = "the listing of its backup"});
    err = salvage_survey(&h.task, &h.salvage, DAMAGED_TIMEOUT_MS);
    if (cause == ERR_CORRUPT || h.salvage.wal.has_read_error) {
        log_error(m->logger, "the member's data is damaged", F_STR("error", m->why));
        err = err ?: rebuild(&h);
        if (err != OK && err != ERR_STOPPED)
            explain_failure(&h, err);
        cause = err == OK || err == ERR_STOPPED ? err : cause;
    }
    healing_deinit(&h);
    return cause;
}

/* A shared backup is not listed, because that could delay the rejoin, and a recovery reads it anyway. */
void start_claim(struct start *m, struct buf *out)
{
    struct healing h;
    struct salvage *s = &h.salvage;
    bool is_shared;

    healing_init(&h, m);
    is_shared = s->backup.access.url != NULL && *h.settings->local_dir == '\0';
    if (is_shared)
        s->backup.access.url = NULL;
    s->only_reads = s->sources.is_ordered = true;
    if (salvage_survey(&h.task, s, DAMAGED_TIMEOUT_MS) == OK)
        survivor_encode(&(struct survivor){.id = s->wal.member_id,
                                           .cluster_id = s->backup.cluster,
                                           .name = m->config->name,
                                           .end = salvage_claim(s, is_shared || s->backup.problem[0] != '\0'),
                                           .unusable = RECOVER_REPAIRING,
                                           .has_diverged = m->runs.rejoin == REJOIN_AS_DIVERGED,
                                           .attempt_error = ""},
                        out);
    healing_deinit(&h);
}

/* --- a member that can --- */

/* Sets `raise` if the member keeps its data although the backup is ahead. */
static err_t compare_with_backup(struct healing *h, struct recovery *raise)
{
    struct salvage *s = &h->salvage;
    struct server_store applied;
    struct recovery wanted;
    err_t err = start_open_store(h->start, (struct boot_options){.catch_up = true}, &applied);

    if (err != OK)
        return err;
    wanted = raise_of(h, &applied.booted);
    s->start_revision = kv_view_revision(applied.booted.first->view);
    s->sources.can_start = is_only_member(h, &applied.booted);
    server_store_close(&applied, false);
    if (!s->sources.can_start)
        return OK;
    err = salvage_survey(&h->task, s, INTACT_TIMEOUT_MS) ?: rebuild(h);
    if (err == ERR_NOT_FOUND && s->choice.action == SOURCES_START && s->choice.raises)
        *raise = wanted;
    if (err == OK || err == ERR_NOT_FOUND)
        return OK;
    snprintf(h->start->why, sizeof h->start->why, "cannot take the writes that only the backup has: %.900s",
             h->task.report);
    return err;
}

static err_t open_raised(struct start *m, const struct recovery *raise, struct server_store *out)
{
    const err_t err = start_open_store(m, (struct boot_options){.recovery = raise}, out);

    if (err != OK)
        return err;
    m->may_be_reverted = false;
    log_error(m->logger,
              "the backup has writes that this data directory lacks: starting without them, at a raised revision",
              F_UINT("backup-revision", raise->seen_revision), F_STR("advice", "run `orlopctl doctor`"));
    return OK;
}

err_t start_heal_behind(struct start *m, struct server_store *store)
{
    const struct booted *b = &store->booted;
    const uint64_t cluster_id = b->cluster_id;
    struct recovery raise = {0};
    struct healing h;
    err_t err = OK;

    healing_init(&h, m);
    own_backup_list(&h.salvage.backup, data_dir_disk(m->dir), cluster_id, INTACT_TIMEOUT_MS);
    if (own_backup_may_be_ahead(&h.salvage.backup, b->raft.snapshot_index + b->raft.entries.count,
                                (uint64_t)kv_view_revision(b->first->view))) {
        server_store_close(store, false);
        err = compare_with_backup(&h, &raise);
        /* If other voters have joined since, they are the cluster, and its revision may be lower than the clock. */
        m->may_be_reverted = m->may_be_reverted && !own_backup_was_joined(&h.salvage.backup, cluster_id);
    }
    healing_deinit(&h);
    if (err != OK || store->dir != NULL)
        return err;
    return raise.is_automatic ? open_raised(m, &raise, store) : start_open_store(m, (struct boot_options){0}, store);
}

/* As at a start on an old disk, the revision stays if other voters have joined since, because they are the cluster. */
err_t start_heal_put_back(struct start *m)
{
    struct own_backup *backup;
    struct server_store store;
    struct recovery raise;
    struct healing h;
    bool raises;
    err_t err = start_open_store(m, (struct boot_options){.catch_up = true}, &store);

    if (err != OK)
        return err;
    healing_init(&h, m);
    backup = &h.salvage.backup;
    /* A stop ends only the listing: the next start may not see that the revision has to be raised. */
    (void)!own_backup_await_list(&h.task, backup, data_dir_disk(m->dir), store.booted.cluster_id, DAMAGED_TIMEOUT_MS);
    raise = raise_of(&h, &store.booted);
    raises = is_only_member(&h, &store.booted) && !own_backup_was_joined(backup, store.booted.cluster_id);
    healing_deinit(&h);
    server_store_close(&store, false);
    if (raises && (err = open_raised(m, &raise, &store)) == OK)
        server_store_close(&store, false);
    return err;
}

static void log_raise_of_boot(struct start *m, int64_t from, const struct booted *b)
{
    const int64_t to = kv_view_revision(b->first->view);

    log_info(m->logger,
             m->has_clock_stepped
                 ? "the clock has stepped forward: raised the revision, in case the machine was reverted"
                 : "first start since the machine booted: raised the revision, in case the disk was reverted",
             F_INT("from", from), F_INT("to", to));
    if (!revision_is_behind_clock(from, clock_unix_ms()))
        log_warn(
            m->logger,
            "the clock is not ahead of the revision, so a second revert to one VM snapshot would reuse revisions",
            F_STR("advice",
                  "check the clock; for a day or two after a restore that did not use the clock, this is expected"));
}

err_t start_heal_reverted(struct start *m, struct server_store *store)
{
    struct healing h = {.start = m, .salvage.dir = m->dir};
    struct recovery raise;
    int64_t revision;
    bool raises;
    err_t err;

    server_store_close(store, false);
    err = start_open_store(m, (struct boot_options){.catch_up = true}, store);
    if (err != OK)
        return err;
    raise = raise_of(&h, &store->booted);
    raise.is_for_boot = true;
    raises = is_only_member(&h, &store->booted);
    revision = kv_view_revision(store->booted.first->view);
    arena_deinit(&h.task.arena);
    server_store_close(store, false);
    err = start_open_store(m, (struct boot_options){.recovery = raises ? &raise : NULL}, store);
    if (err == OK && raises)
        log_raise_of_boot(m, revision, &store->booted);
    return err;
}
