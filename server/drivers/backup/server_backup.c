#include "server/drivers/backup/server_backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/folders.h"
#include "base/os/mounts.h"
#include "base/period.h"
#include "server/backup/deleted.h"
#include "server/backup/first_start.h"
#include "server/backup/key_usage.h"
#include "server/backup/outlived.h"
#include "server/drivers/backup/backup_owner.h"
#include "server/drivers/backup/server_backup_private.h"
#include "server/drivers/server_installation.h"
#include "server/node/node_rise.h"

enum {
    ASK_TIMEOUT_MS = 5000,
    AGE_PENDING_MS = 60000,
    CHOOSE_AGAIN_MS = 60000,
    LISTINGS_PER_CHOICE = 4,
    LISTINGS_PER_RETENTION = 4,  /* at least */
    RENEW_MS = 24 * 3600 * 1000, /* if the retention is 0 */
    FINISH_MS = 5000,
    SAVE_MS = 20000,
    CATCH_UP_MS = 20000,
    REOPEN_MS = 5000,
    /* a backup of this age is about as new as frequent flushes keep the database */
    RECENT_MS = 2 * BACKUP_QUIET_MARK_MS,
    DRAIN_POLL_MS = 20,
    TICK_MS = 1000,
    /* The leader's report: the age in milliseconds BE8, verified_unix_s BE8, failing, the writer ID BE8 (0: not
     * current), the reason, a zero byte, and backup_writer_uploaded() BE8. */
    REPORT_WRITER_AT = 17,
    REPORT_REASON_AT = 25,
    REPORT_TAIL_BYTES = 9,
};

static bool is_local(const struct server_backup *b)
{
    return *b->settings->local_dir != '\0';
}

static bool is_managed(const struct server_backup *b)
{
    return *b->config->managed_dir != '\0';
}

/* Whether this member writes the backup. A local one is written by every member that keeps up with a leader. */
static bool leads(const struct server_backup *b)
{
    struct raft_status raft;

    node_raft_status(b->node, &raft);
    return (is_local(b) ? raft.leader != 0 && b->space.may_write : raft.role == RAFT_LEADER) &&
           node_term(b->node) == raft.term && !node_may_be_replaced(b->node);
}

void server_backup_note(struct server_backup *b, struct backup_event e)
{
    backup_health_step(&b->health, runtime_now_ms(b->runtime), &e);
}

static struct backup_verdict verdict(const struct server_backup *b)
{
    return backup_health_verdict(&b->health, runtime_now_ms(b->runtime), leads(b));
}

/* --- state in the data directory ---------------------------------------------------------------------------------- */

static void save_file(void *ctx)
{
    struct server_backup *b = ctx;
    struct state_files *f = &b->files;
    struct disk *disk = data_dir_disk(b->store->dir);

    f->err =
        f->state == FILES_SAVING_ALARMS ? backup_alarms_save(&f->alarms, disk) : backup_memory_save(disk, &f->memory);
}

static void file_saved(void *ctx)
{
    struct server_backup *b = ctx;

    if (b->files.err != OK)
        log_warn(b->logger, "cannot save the state of the backup in the data directory; a restart would lose it",
                 F_STR("state", b->files.state == FILES_SAVING_ALARMS ? "CORRUPT alarms" : "target"),
                 F_STR("error", err_text(b->files.err)));
    b->files.state = FILES_IDLE;
}

static void save_changed_file(struct server_backup *b)
{
    struct state_files *f = &b->files;

    if (f->state != FILES_IDLE)
        return;
    if (f->saved_version != f->alarms_version) {
        f->state = FILES_SAVING_ALARMS;
        f->alarms = b->alarms;
        f->saved_version = f->alarms_version;
    } else if (memcmp(&f->memory, &b->memory, sizeof f->memory) != 0) {
        f->state = FILES_SAVING_MEMORY;
        f->memory = b->memory;
    }
    if (f->state != FILES_IDLE)
        runtime_offload(b->runtime, save_file, file_saved, b);
}

static void doubt_for_alarm(struct server_backup *b)
{
    server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_DOUBT, .detail = "a CORRUPT alarm was raised"});
}

static void load_files(struct server_backup *b)
{
    struct disk *disk = data_dir_disk(b->store->dir);
    err_t err = backup_alarms_load(&b->alarms, disk);

    if (err != OK)
        log_warn(b->logger, "cannot read the saved CORRUPT alarms; the backup will not note them",
                 F_STR("error", err_text(err)));
    err = backup_memory_load(disk, b->settings->access.url, &b->memory);
    if (err != OK)
        log_warn(b->logger, "cannot read member/orlop.backup; a target that has lost its backup will not be noticed",
                 F_STR("error", err_text(err)));
    b->files.memory = b->memory;
}

void server_backup_forget_alarms(struct server_backup *b, const struct backup_alarms *noted)
{
    b->files.alarms_version += backup_alarms_forget(&b->alarms, noted);
}

/* What is written to a bare mount point is not remembered, so the history continues when the disk is back. */
static void note_mount(struct server_backup *b, uint64_t writer)
{
    const bool shares_device = b->target_device != 0 && b->target_device == b->data_device;
    const bool unmounted = shares_device && b->memory.on_other_disk;

    server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_MOUNT, .err = unmounted ? ERR_NOT_FOUND : OK});
    if (writer != 0 && !unmounted)
        b->memory = (struct backup_memory){b->memory.target, writer, !shares_device};
}

void server_backup_saw_target(struct server_backup *b, const struct backup_target *t, uint64_t writer)
{
    b->target_device = t->device;
    b->stats.shares_disk = t->volume != 0 && t->volume == b->data_volume;
    note_mount(b, writer);
}

/* --- the leader's report ------------------------------------------------------------------------------------------ */

bool server_backup_health(const struct server_backup *b, struct buf *out)
{
    uint8_t report[REPORT_REASON_AT], tail[REPORT_TAIL_BYTES] = {0};

    if (b == NULL || b->writer == NULL || is_local(b))
        return false;
    if (!leads(b))
        return true;
    be64_encode(report, backup_writer_age_ms(b->writer, runtime_now_ms(b->runtime)));
    be64_encode(report + 8, b->stats.verified_unix_s);
    report[16] = verdict(b).failing;
    be64_encode(report + REPORT_WRITER_AT, backup_writer_is_current(b->writer) ? backup_writer_id(b->writer) : 0);
    buf_append(out, report, sizeof report);
    buf_append_str(out, verdict(b).reason);
    be64_encode(tail + 1, backup_writer_uploaded(b->writer));
    buf_append(out, tail, sizeof tail);
    return true;
}

static uint64_t uploaded_of(struct bytes report)
{
    for (size_t at = REPORT_REASON_AT; at + REPORT_TAIL_BYTES <= report.len; at++)
        if (report.data[at] == '\0')
            return be64_decode(report.data + at + 1);
    return BACKUP_NO_INDEX;
}

static void take_report(struct server_backup *b, struct bytes report)
{
    const uint64_t verified_unix_s = be64_decode(report.data + 8);
    char reason[BACKUP_REASON_BYTES] = "";
    const struct backup_event e = {BACKUP_ON_LEADER_REPORT, report.data[16] != 0 ? ERR_IO : OK, reason,
                                   be64_decode(report.data + REPORT_WRITER_AT)};

    memcpy(reason, report.data + REPORT_REASON_AT, min_size(report.len - REPORT_REASON_AT, sizeof reason - 1));
    backup_writer_heard(b->writer, b->asked_ms, be64_decode(report.data));
    backup_writer_heard_uploaded(b->writer, uploaded_of(report));
    backup_writer_belongs_to(b->writer, e.writer);
    b->stats.verified_unix_s = verified_unix_s != 0 ? verified_unix_s : b->stats.verified_unix_s;
    server_backup_note(b, e);
    if (e.err == OK) /* the leader has dealt with them */
        server_backup_forget_alarms(b, &b->alarms);
}

static void leader_responded(void *ctx, const struct peers_response *r)
{
    struct server_backup *b = ctx;

    if (r->status != 0 && !atomic_load(&b->stop) && !leads(b)) {
        if (r->status == 200 && r->body.len >= REPORT_REASON_AT)
            take_report(b, r->body);
        else
            server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_NO_REPORT});
        if (r->status == 404)
            backup_writer_heard_uploaded(b->writer, BACKUP_NO_INDEX);
    }
    b->asked_ms = 0;
}

static void ask_leader(struct server_backup *b, const struct raft_status *raft)
{
    if (is_local(b) || b->asked_ms != 0 || raft->leader == 0 || raft->role == RAFT_LEADER || b->life != BACKUP_RUNNING)
        return;
    b->asked_ms = runtime_now_ms(b->runtime);
    peers_request(b->peers, &(struct peers_request){.peer = raft->leader,
                                                    .method = "POST",
                                                    .path = "/orlop/backup",
                                                    .content_type = "application/octet-stream",
                                                    .timeout_ms = ASK_TIMEOUT_MS,
                                                    .done = leader_responded,
                                                    .ctx = b});
}

/* --- the writer's steps, on other threads ------------------------------------------------------------------------- */

static err_t list(struct server_backup *b, struct log_step *l)
{
    err_t err;

    if (l->step.kind == BACKUP_LOOK || l->step.doubts)
        backup_bucket_forget(b->bucket);
    err = backup_catalog_read(l->target, b->store->booted.cluster_id, &l->catalog);
    l->listed_copy = backup_catalog_has_copy(&l->catalog);
    return err;
}

static err_t check_owner(const struct server_backup *b, struct backup_target *t, bool *is_empty)
{
    struct backup_catalog all = {0};
    const uint64_t other = backup_catalog_read(t, 0, &all) == OK ? backup_other_owner(&all, b->owner.token) : 0;

    *is_empty = all.count + all.file_count == 0;
    backup_catalog_deinit(&all);
    if (other == 0)
        return OK;
    snprintf(t->report, sizeof t->report,
             "it holds the backup of another cluster, %" PRIx64 "; choose an empty one with `orlopctl settings set "
             "--backup-target URL`",
             other);
    return ERR_EXISTS;
}

/* Where a managed member finds nothing under its cluster ID, it first checks that it may begin there. A recovery may
 * have changed that ID, so the backup under an earlier one shows that the target is mounted. */
static err_t list_or_begin(struct server_backup *b, struct log_step *l)
{
    bool is_empty = true;
    err_t err = list(b, l);

    if (err != OK || !is_managed(b) || is_local(b) || l->catalog.count > 0)
        return err;
    if (b->bucket == NULL || l->step.kind == BACKUP_LOOK)
        err = check_owner(b, l->target, &is_empty);
    if (err == OK && b->settings->access.needs_top_folder)
        err = backup_first_start_begin(l->target, b->store->booted.cluster_id, l->was_used && is_empty);
    return err;
}

/* A disk may be unmounted at any time. An upload then fails, and leaves nothing in the mount point. */
static err_t put_or_remove(struct server_backup *b, struct log_step *l)
{
    const err_t err = backup_step_run(&l->step, l->target, &l->put_bytes);

    if (err != ERR_NOT_FOUND || !b->settings->access.needs_top_folder)
        return err;
    return list_or_begin(b, l) ?: backup_step_run(&l->step, l->target, &l->put_bytes);
}

static struct backup_object newest_log(const struct backup_catalog *c)
{
    for (size_t i = c->count; i-- > 0;)
        if (c->objects[i].kind == BACKUP_LOG)
            return c->objects[i];
    return (struct backup_object){0};
}

static err_t look(struct server_backup *b, struct log_step *l)
{
    const err_t err =
        list_or_begin(b, l)
            ?: backup_key_usage_take_over(l->target, backup_token_hash(b->config->initial_cluster_token), &l->catalog);

    l->newest = newest_log(&l->catalog);
    l->has_doubt = backup_notes_have_doubt(&l->catalog);
    /* A managed cluster is never formed twice, so what has its ID is its past, even if this member has no memory. */
    if (is_managed(b) && !l->was_used && l->newest.writer != 0)
        l->step.writer = l->newest.writer;
    backup_tips_find(&l->catalog, b->store->booted.cluster_id, l->step.writer, &l->tips);
    return err;
}

/* ERR_EXISTS: a restore would not take this history. Another one with the same revision will do. Gaps and missing
 * files are left to the check of the own history. */
static err_t choose(const struct server_backup *b, const struct log_step *l, const struct backup_catalog *all,
                    struct backup_goal goal, char *report, size_t size)
{
    struct backup_route route = {0};
    err_t err = backup_choose(all, b->config->auto_restore ? &b->owner : NULL, &goal, report, size, &route);

    if (err == OK && (goal.cluster != b->store->booted.cluster_id ||
                      (route.writer != l->step.writer && route.revision > l->step.revision))) {
        snprintf(report, size, "the newest history is %" PRIx64 " of cluster %" PRIx64 ", up to revision %" PRIu64,
                 route.writer, goal.cluster, route.revision);
        err = ERR_EXISTS;
    } else if (err == OK && l->step.revision <= 1) {
        err = backup_deleted_check(l->target, all, &route, backup_retained_since_ms(b->settings), report, size);
    }
    backup_route_deinit(&route);
    return err == ERR_EXISTS ? err : OK;
}

static void survey(const struct server_backup *b, struct log_step *l, struct backup_catalog *visible)
{
    const struct backup_outlived o = {.target = l->target,
                                      .url = b->settings->access.url,
                                      .cluster = b->store->booted.cluster_id,
                                      .writer = l->step.writer,
                                      .all = visible,
                                      .own = &l->catalog,
                                      .manifests = &l->manifests};

    visible->founding = b->settings->founding;
    backup_outlived_record(&o, l->oldest_unix_ms);
    backup_outlived_describe(&o, l->outlived, sizeof l->outlived);
    backup_gap_find(o.own, o.cluster, o.writer, backup_retained_since_ms(b->settings), l->gap);
}

/* Only --auto-restore must be able to list the whole target. */
static err_t test_choice(struct server_backup *b, struct log_step *l, char *report, size_t size)
{
    const uint64_t cluster = b->store->booted.cluster_id;
    const int named = snprintf(report, size, "its history is %" PRIx64 ", but ", l->step.writer);
    bool is_shared;
    struct backup_catalog all;
    err_t err = backup_catalog_read(l->target, 0, &all);

    if (err != OK) {
        snprintf(report, size, "%s", b->config->auto_restore ? backup_target_why(l->target, err) : "");
        survey(b, l, &l->catalog);
        return b->config->auto_restore ? err : OK;
    }
    survey(b, l, &all);
    is_shared = !b->config->auto_restore && !is_managed(b) && !backup_descent_is_one_tree(&all);
    err = choose(b, l, &all, (struct backup_goal){.cluster = is_shared ? cluster : 0}, report + named,
                 size - (size_t)named);
    if (err != OK)
        l->rival = backup_descent_rival(&all, cluster, l->step.writer);
    backup_catalog_deinit(&all);
    if (err == OK && is_shared)
        snprintf(report, size, "a restore needs --cluster %" PRIx64, cluster);
    else if (err == OK)
        report[0] = '\0';
    return err;
}

/* It changes when another writer appears, or uploads a write. */
static uint64_t digest_other_logs(const struct backup_catalog *c, uint64_t own_writer)
{
    uint64_t sum = 0;

    for (const struct backup_object *o = c->objects; o < c->objects + c->count; o++)
        if (o->kind == BACKUP_LOG && o->writer != own_writer)
            sum += o->writer + o->revision;
    return sum;
}

static err_t check(struct server_backup *b, struct log_step *l)
{
    err_t err = list_or_begin(b, l);

    if (err == OK)
        err = backup_copies_check(l->target, l->step.writer, &l->catalog);
    if (err == OK && l->choice.detail != NULL)
        l->choice.err = test_choice(b, l, l->choice_report, sizeof l->choice_report);
    l->verified_unix_ms = backup_notes_verified_unix_ms(&l->catalog, b->store->booted.cluster_id, l->step.writer);
    l->other_logs = digest_other_logs(&l->catalog, l->step.writer);
    backup_excerpt_take(&l->catalog, b->store->booted.cluster_id, l->step.writer, &l->excerpt);
    return err;
}

static err_t identify(struct log_step *l)
{
    const err_t err =
        kv_origin_get(l->view, &l->identity.start.origin) ?: kv_raise_get(l->view, &l->identity.start.raise);

    return err == OK ? backup_identity_put(l->target, &l->identity) : err;
}

/* READ runs on the thread that has the WAL. A MiB that was just written takes a millisecond. */
static void run_step(void *ctx)
{
    struct log_step *l = ctx;
    struct server_backup *b = l->backup;

    if (l->step.kind == BACKUP_READ)
        l->err = raft_log_read(stage_log(b->store->booted.stage), l->step.from, l->step.to, BACKUP_READ_BYTES,
                               &l->storage, &l->entries, &l->count);
    else if (l->step.kind == BACKUP_IDENTIFY)
        l->err = identify(l);
    else
        l->err = l->step.kind == BACKUP_LOOK    ? look(b, l)
                 : l->step.kind == BACKUP_CHECK ? check(b, l)
                                                : put_or_remove(b, l);
    backup_catalog_deinit(&l->catalog);
}

/* --- their results ------------------------------------------------------------------------------------------------ */

static void note_if_emptied(struct server_backup *b, struct log_step *l)
{
    if (b->memory.writer != 0 && !l->listed_copy)
        server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_EMPTIED});
}

/* A follower that starts behind its own backup would fork it. After a forced recovery it may stay behind. */
static bool is_catching_up(const struct server_backup *b, uint64_t index, uint64_t now_ms)
{
    struct raft_status raft;

    node_raft_status(b->node, &raft);
    return raft.role != RAFT_LEADER && kv_view_applied_index(node_view(b->node)) < index &&
           now_ms < b->started_ms + CATCH_UP_MS;
}

static void looked(struct server_backup *b, struct log_step *l, uint64_t now_ms)
{
    struct raft_status raft;

    node_raft_status(b->node, &raft);
    b->save.is_needless = l->err == OK && l->newest.last >= raft.commit;
    if (l->err == OK) {
        server_backup_saw_target(b, l->target, 0);
        note_if_emptied(b, l);
    }
    if (b->alarms.count > 0)
        doubt_for_alarm(b);
    else if (l->has_doubt)
        server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_DOUBT,
                                                    .detail = "an earlier leader found it corrupt, or had an alarm"});
    b->choice_ms = b->oldest_unix_ms = 0;
    backup_writer_looked(b->writer, now_ms, is_catching_up(b, l->newest.last, now_ms) ? ERR_BUSY : l->err, &l->tips);
}

/* The test lists the whole target. */
static uint64_t choice_pause_ms(const struct server_backup *b, const struct log_step *l)
{
    if (b->bucket == NULL)
        return l->choice.err == OK ? CHOOSE_AGAIN_MS : 0;
    return backup_bucket_pause_ms(l->target->listed_names) * (l->choice.err == OK ? LISTINGS_PER_CHOICE : 1);
}

static void note_rival(struct server_backup *b, const struct log_step *l)
{
    struct backup_rival *r = &b->health.rival;

    *r = (struct backup_rival){.is_concurrent = l->rival.is_concurrent};
    if (l->rival.writer == 0)
        return;
    snprintf(r->own, sizeof r->own, "%" PRIx64, l->step.writer);
    snprintf(r->other, sizeof r->other, "%" PRIx64, l->rival.writer);
    backup_time_text(l->rival.unix_ms, r->ended);
}

static void checked(struct server_backup *b, struct log_step *l, uint64_t now_ms)
{
    if (l->err == OK)
        server_backup_saw_target(b, l->target, 0);
    /* An earlier run or leader may have verified the backup. That does not count while it is in doubt, which includes
     * a CORRUPT alarm that the target has no note of yet. */
    if (l->err == OK && b->settings->verify_every_ms != 0 && b->health.doubt == BACKUP_NO_DOUBT)
        b->stats.verified_unix_s = max_u64(b->stats.verified_unix_s, l->verified_unix_ms / 1000);
    if (backup_writer_checked(b->writer, now_ms, l->err, &l->excerpt)) {
        b->stats.failures++;
        server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_VANISHED});
        note_if_emptied(b, l);
    }
    if (l->err == OK && l->choice.detail != NULL && backup_writer_is_current(b->writer)) {
        note_rival(b, l);
        server_backup_note(b, l->choice);
        server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_GAP, .detail = l->gap});
        server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_OUTLIVED, .detail = l->outlived});
        b->choice_ms = now_ms + choice_pause_ms(b, l);
        b->other_logs = l->other_logs;
    }
    if (l->err == OK && l->other_logs != b->other_logs)
        b->choice_ms = 0;
}

static void take_result(struct server_backup *b, struct log_step *l)
{
    const uint64_t now_ms = runtime_now_ms(b->runtime);

    if (l->step.kind == BACKUP_REMOVE)
        return;
    if (l->step.kind == BACKUP_READ) {
        backup_writer_read(b->writer, now_ms, l->err, l->entries, l->count);
        return;
    }
    b->stats.failures += l->err != OK;
    server_backup_note(b, (struct backup_event){l == &b->aside ? BACKUP_ON_LISTING : BACKUP_ON_UPLOAD, l->err,
                                                backup_target_why(l->target, l->err), 0});
    if (l->step.kind == BACKUP_LOOK) {
        looked(b, l, now_ms);
    } else if (l->step.kind == BACKUP_CHECK) {
        checked(b, l, now_ms);
    } else if (l->step.kind == BACKUP_IDENTIFY) {
        backup_writer_identified(b->writer, now_ms, l->err);
        b->choice_ms = 0; /* its origin may show a fork */
    } else {
        b->stats.put_bytes += l->err == OK ? l->put_bytes : 0;
        backup_writer_put(b->writer, now_ms, l->err, l->put_bytes);
    }
}

static void release_step(struct log_step *l)
{
    backup_tips_deinit(&l->tips);
    backup_excerpt_deinit(&l->excerpt);
    buf_deinit(&l->storage);
    buf_deinit(&l->members);
    mem_free(l->entries);
    kv_view_unref(l->view);
    l->entries = NULL;
    l->view = NULL;
    l->count = 0;
    l->silent_ms = 0;
}

static void step_ended(void *ctx)
{
    struct log_step *l = ctx;
    struct server_backup *b = l->backup;
    const uint64_t put_back_id = backup_writer_put_back_id(b->writer);

    if (!atomic_load(&b->stop))
        take_result(b, l);
    release_step(l);
    if (backup_writer_put_back_id(b->writer) != put_back_id) {
        log_warn(b->logger, "this server was put back to a snapshot: the backup has a later run of it, which is kept",
                 F_ID("history", backup_writer_put_back_id(b->writer)));
        b->put_back(b->ctx);
    }
    server_backup_turn(b);
}

/* --- settings ----------------------------------------------------------------------------------------------------- */

static void close_targets(struct server_backup *b)
{
    backup_target_close(b->log.target);
    backup_target_close(b->job.target);
    backup_target_close(b->space.target);
    backup_target_close(b->aside.target);
    backup_bucket_free(b->bucket);
    b->log.target = b->job.target = b->space.target = b->aside.target = NULL;
    b->bucket = NULL;
}

static err_t open_targets(struct server_backup *b, char *report, size_t size)
{
    struct backup_target **const targets[] = {&b->log.target, &b->aside.target, &b->job.target};
    struct backup_settings *s = b->settings;
    const bool is_bucket = backup_url_is_s3(s->access.url);
    err_t err = OK;

    if (is_local(b))
        (void)!folders_make(s->local_dir, 0700); /* a failure shows as one of the target */
    b->renew_ms = is_bucket ? b->settings->retention_ms ?: RENEW_MS : 0;
    s->access.needs_top_folder = is_managed(b) && !is_local(b) && !is_bucket;
    if (is_bucket)
        s->access.bucket = b->bucket = backup_bucket_new(b->renew_ms / LISTINGS_PER_RETENTION, b->logger);
    for (size_t i = 0; err == OK && i < ARRAY_LEN(targets); i++)
        err = backup_settings_open(s, &b->stop, report, size, targets[i]);
    if (err == OK && is_local(b))
        err = target_file_open(s->local_dir, false, &b->stop, &b->space.target);
    if (err != OK)
        close_targets(b);
    return err;
}

/* A file that the settings name may appear later. */
static void reopen_targets(struct server_backup *b)
{
    char report[512] = "";
    const err_t err = open_targets(b, report, sizeof report);

    b->reopen_ms = err == OK ? 0 : runtime_now_ms(b->runtime) + REOPEN_MS;
    backup_bucket_set_cluster(b->bucket, b->store->booted.cluster_id);
    server_backup_note(b, (struct backup_event){BACKUP_ON_SETTINGS, err, report, 0});
}

static void log_settings(const struct server_backup *b)
{
    char key_id[17];

    snprintf(key_id, sizeof key_id, "%016" PRIx64, backup_keys_current(b->settings->keys));
    if (is_managed(b))
        log_info(b->logger, "using the backup settings of the cluster", F_STR("target", b->settings->access.url),
                 F_UINT("delay-seconds", b->settings->delay_ms / 1000),
                 F_UINT("retention-seconds", b->settings->retention_ms / 1000));
    if (backup_keys_current(b->settings->keys) != 0)
        log_info(b->logger, "backups are encrypted", F_STR("key-id", key_id));
    if (b->settings->retention_ms == 0)
        log_warn0(b->logger, "--backup-retention is 0, so each base backup deletes all earlier restore points; give a "
                             "long period to keep them");
}

static void hold_wal(struct server_backup *b)
{
    struct stage *stage = b->store->booted.stage;

    backup_writer_tick(b->writer, runtime_now_ms(b->runtime), kv_view_applied_index(node_view(b->node)));
    stage_hold_log(stage, STAGE_HOLD_UPLOAD,
                   b->space.state.is_paused ? BACKUP_NO_INDEX : backup_writer_uploaded(b->writer));
    stage_hold_log(stage, STAGE_HOLD_BACKUP, backup_writer_hold(b->writer));
}

/* As in struct backup_writer_options. If the row cannot be read, IDENTIFY reports that. */
static uint64_t restored_revision(const struct server_backup *b)
{
    struct kv_origin origin;

    return kv_origin_get(node_view(b->node), &origin) == OK && origin.kind == KV_ORIGIN_RESTORED ? origin.first_revision
                                                                                                 : 0;
}

static void begin_writing(struct server_backup *b)
{
    b->started_ms = runtime_now_ms(b->runtime);
    log_settings(b);
    backup_health_init(&b->health,
                       &(struct backup_health_options){.verify_every_ms = b->settings->verify_every_ms,
                                                       .retention_ms = b->settings->retention_ms,
                                                       .encrypts = backup_keys_current(b->settings->keys) != 0,
                                                       .auto_restores = b->config->auto_restore,
                                                       .logger = b->logger,
                                                       .target = b->settings->access.url,
                                                       .installation = server_installation(b->config, false)},
                       b->started_ms);
    if (b->alarms.count > 0)
        doubt_for_alarm(b);
    if (is_managed(b))
        reopen_targets(b);
    b->writer = backup_writer_new(
        &(struct backup_writer_options){.cluster = b->store->booted.cluster_id,
                                        .delay_ms = b->settings->delay_ms,
                                        .copy_every_ms = b->settings->copy_every_ms,
                                        .lease_min_ttl = b->store->booted.lease_min_ttl,
                                        .keys = b->settings->keys,
                                        .restored_revision = restored_revision(b),
                                        .seed = data_dir_incarnation(b->store->dir) ^ clock_unix_ms()});
    backup_writer_belongs_to(b->writer, b->memory.writer);
    hold_wal(b);
}

static void end_writing(struct server_backup *b)
{
    kv_send_free(b->job.copy.send);
    kv_view_unref(b->job.view);
    backup_garbage_deinit(&b->job.garbage);
    kv_manifest_deinit(&b->job.uploaded);
    kv_manifest_deinit(&b->job.blocked);
    release_step(&b->log);
    release_step(&b->aside);
    backup_manifests_deinit(&b->aside.manifests);
    backup_writer_free(b->writer);
    close_targets(b);
    backup_settings_free(b->settings);
}

static bool has_work_out(const struct server_backup *b)
{
    return b->log.silent_ms != 0 || b->aside.silent_ms != 0 || b->job.plan.kind != BACKUP_JOB_NONE ||
           b->space.measure_ms == UINT64_MAX;
}

static void change_settings(struct server_backup *b)
{
    if (strcmp(b->settings->access.url, b->next->access.url) != 0) {
        b->memory = (struct backup_memory){.target = backup_token_hash(b->next->access.url)};
        b->stats.verified_unix_s = 0;
        b->stats.shares_disk = false;
    }
    end_writing(b);
    b->job = (struct maintenance_job){.number = b->job.number, .sample_cursor = b->job.sample_cursor};
    b->space = (struct local_space){0};
    b->settings = b->next;
    b->next = NULL;
    atomic_store(&b->stop, false);
    begin_writing(b);
}

/* A change of settings completes the upload as a deposed leader does, stops all work, and waits for its end. */
static void advance_change(struct server_backup *b, uint64_t now_ms)
{
    if ((b->log.silent_ms == 0 && backup_writer_is_flushed(b->writer)) || verdict(b).failing || now_ms >= b->change_ms)
        atomic_store(&b->stop, true);
    if (atomic_load(&b->stop) && !has_work_out(b))
        change_settings(b);
    runtime_timer_set(b->timer, now_ms + DRAIN_POLL_MS);
}

bool server_backup_reconfigure(struct server_backup *b, const struct shared_state *shared)
{
    struct backup_settings *wanted;

    if (b == NULL || b->timer == NULL)
        return b == NULL;
    wanted = backup_settings_of(b->config, shared);
    if (strcmp(wanted->digest, (b->next ?: b->settings)->digest) == 0) {
        backup_settings_free(wanted);
        return b->next == NULL;
    }
    wanted->founding = b->settings->founding ?: wanted->founding; /* `shared` may be that of a successor */
    backup_settings_free(b->next);
    b->next = wanted;
    b->change_ms = runtime_now_ms(b->runtime) + FINISH_MS;
    runtime_timer_set(b->timer, runtime_now_ms(b->runtime));
    return false;
}

/* --- a turn ------------------------------------------------------------------------------------------------------- */

static void prepare_identity(struct server_backup *b, struct log_step *l)
{
    l->view = kv_view_ref(node_view(b->node));
    backup_owner_list_voters(node_cluster(b->node), &l->members);
    l->identity = (struct backup_identity){.cluster = b->store->booted.cluster_id,
                                           .writer = l->step.writer,
                                           .token = backup_token_hash(b->config->initial_cluster_token),
                                           .owner_token = b->settings->founding ?: b->owner.token,
                                           .start.passed_over = l->step.passed_over,
                                           .applied = kv_view_applied_index(l->view),
                                           .members = buf_bytes(&l->members)};
}

static void start_step(struct server_backup *b, struct log_step *l, uint64_t now_ms)
{
    l->silent_ms = now_ms + BACKUP_SILENT_MS;
    l->was_used = b->memory.writer != 0;
    l->oldest_unix_ms = b->oldest_unix_ms;
    l->rival = (struct backup_other_leaf){0};
    l->choice =
        (struct backup_event){.kind = BACKUP_ON_CHOICE, .detail = now_ms >= b->choice_ms ? l->choice_report : NULL};
    if (l->step.kind == BACKUP_IDENTIFY)
        prepare_identity(b, l);
    if (l->step.kind == BACKUP_READ)
        node_call(b->node, LANE_WAL, run_step, step_ended, l);
    else
        runtime_offload(b->runtime, run_step, step_ended, l);
}

static uint64_t hash_of_voters(const struct cluster_info *cluster)
{
    struct buf list = {0};
    uint64_t hash;

    backup_owner_list_voters(cluster, &list);
    hash = crc32c_update(0, list.data, list.len);
    buf_deinit(&list);
    return hash;
}

/* A deposed leader finishes its upload only if no successor may do it. A restored cluster begins after its rise, or its
 * ranges would cover the revisions that the rise skips. */
static struct backup_facts facts(const struct server_backup *b, const struct raft_status *raft)
{
    struct kv_view *view = node_view(b->node);
    const bool saves = b->save.done != NULL && !b->save.is_needless && b->space.may_write;
    const bool leading = (leads(b) || saves) && b->next == NULL && b->reopen_ms == 0 && !node_rise_is_due(b->node);

    return (struct backup_facts){
        .now_ms = runtime_now_ms(b->runtime),
        .unix_ms = clock_unix_ms(),
        .leads = leading,
        .lags = saves,
        .flush = saves || b->life == BACKUP_FINISHING || b->life == BACKUP_FLUSHING || b->next != NULL ||
                 (!leading && (b->life != BACKUP_RUNNING || raft->leader == 0)),
        .confirms = b->finish.confirms,
        .term = is_local(b) ? 0 : raft->term,
        .committed = raft->commit,
        .applied = kv_view_applied_index(view),
        .revision = kv_view_revision(view),
        .db_bytes = kv_view_db_bytes(view),
        .voters = leading ? hash_of_voters(node_cluster(b->node)) : 0,
    };
}

static void watch_cluster(struct server_backup *b, uint64_t applied)
{
    const struct cluster_info *cluster = node_cluster(b->node);
    const struct member_info *m = b->config->auto_restore ? backup_owner_unlisted_voter(b->config, cluster) : NULL;

    server_backup_note(
        b, (struct backup_event){BACKUP_ON_VOTERS, m != NULL ? ERR_CONFIG : OK, m != NULL ? m->name : NULL, 0});
    if (backup_alarms_update(&b->alarms, cluster, applied)) {
        b->files.alarms_version++;
        doubt_for_alarm(b);
    }
}

/* A program that opens its store for each command never runs long enough for a base backup, so nothing would expire.
 * In a cluster the next leader makes it. */
static bool renews_at_stop(const struct server_backup *b)
{
    return (b->life == BACKUP_FINISHING || b->life == BACKUP_FLUSHING) && b->next == NULL && b->reopen_ms == 0 &&
           node_is_alone(b->node) && leads(b) && !verdict(b).failing;
}

static struct backup_situation situation(const struct server_backup *b, const struct backup_facts *f)
{
    struct backup_situation s = {.now_ms = f->now_ms,
                                 .role = BACKUP_NOT_READY,
                                 .accused = backup_alarms_accuse(&b->alarms, b->store->booted.member_id),
                                 .is_paused = b->space.state.is_paused};

    if (b->life == BACKUP_RUNNING && b->next == NULL)
        s.history = s.is_paused ? b->memory.writer : backup_writer_history(b->writer);
    if (b->life != BACKUP_RUNNING || b->next != NULL || b->reopen_ms != 0)
        s.role = !backup_writer_copy_due(b->writer, f->now_ms) ? BACKUP_NOT_READY
                 : backup_writer_lacks_copy(b->writer)         ? BACKUP_BASE_AT_STOP
                 : renews_at_stop(b)                           ? BACKUP_BASE_DUE
                                                               : BACKUP_NOT_READY;
    else if (!f->leads || f->lags)
        s.role = BACKUP_FOLLOWING;
    else if (backup_writer_copy_due(b->writer, UINT64_MAX))
        s.role = b->space.state.wants_base || backup_writer_copy_due(b->writer, f->now_ms) ? BACKUP_BASE_DUE
                                                                                           : BACKUP_WRITING;
    return s;
}

static void advance(struct server_backup *b)
{
    struct log_step *l = &b->log;
    struct raft_status raft;
    struct backup_facts now;

    node_raft_status(b->node, &raft);
    now = facts(b, &raft);
    watch_cluster(b, now.applied);
    if (b->reopen_ms != 0 && now.now_ms >= b->reopen_ms)
        reopen_targets(b);
    server_backup_measure_space(b, &now);
    if (backup_writer_is_current(b->writer)) {
        server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_CURRENT});
        note_mount(b, backup_writer_id(b->writer));
    }
    save_changed_file(b);
    ask_leader(b, &raft);
    backup_writer_next(b->writer, &now, &l->step);
    if (l->step.kind != BACKUP_REST)
        start_step(b, l, now.now_ms);
    if (b->aside.silent_ms == 0) {
        backup_writer_next_aside(b->writer, &now, &b->aside.step);
        if (b->aside.step.kind != BACKUP_REST)
            start_step(b, &b->aside, now.now_ms);
    }
    server_backup_start_job(b, situation(b, &now));
}

static const char *why_incomplete(const struct server_backup *b)
{
    if (verdict(b).failing)
        return verdict(b).reason;
    return b->finish.confirms && b->log.silent_ms == 0 && backup_writer_is_flushed(b->writer)
               ? "the upload has finished, but the target did not confirm in time that it has the whole backup"
               : "the upload did not finish in time";
}

/* The last upload ends when it is complete, with the first failure, or at its deadline. A base backup that is due gets
 * the rest of that time. It stays due until its test restore and retention have ended. */
static bool end_upload_if_over(struct server_backup *b, uint64_t now_ms)
{
    const bool is_confirmed = !b->finish.confirms || (b->aside.silent_ms == 0 && backup_writer_is_confirmed(b->writer));
    const bool is_uploaded = (b->log.silent_ms == 0 && backup_writer_is_flushed(b->writer) && is_confirmed) ||
                             (b->life == BACKUP_FLUSHING && backup_writer_has_passed(b->writer, b->finish.applied));

    b->finish.is_complete |= is_uploaded;
    if (is_uploaded && !(renews_at_stop(b) && backup_writer_copy_due(b->writer, now_ms)))
        return true;
    if (now_ms < b->finish.deadline_ms && b->stats.failures == b->finish.failures)
        return false;
    if (b->finish.is_complete)
        return true;
    log_error(b->logger, "stopping although the backup may lack the last writes", F_STR("reason", why_incomplete(b)));
    return true;
}

static void advance_finish(struct server_backup *b, uint64_t now_ms)
{
    if (!end_upload_if_over(b, now_ms))
        return;
    b->life = BACKUP_FINISHED;
    b->finish.done(b->finish.ctx);
}

static void advance_save(struct server_backup *b, uint64_t now_ms)
{
    void (*const done)(void *ctx) = b->save.done;
    struct raft_status raft;
    bool is_saved;

    node_raft_status(b->node, &raft);
    is_saved = b->save.is_needless || (b->log.silent_ms == 0 && backup_writer_has_saved(b->writer) &&
                                       kv_view_applied_index(node_view(b->node)) >= raft.commit);
    if (!is_saved && now_ms < b->save.deadline_ms && b->stats.failures == b->save.failures &&
        !b->space.state.is_paused && b->reopen_ms == 0) {
        runtime_timer_set(b->timer, now_ms + DRAIN_POLL_MS);
        return;
    }
    if (!is_saved)
        log_warn0(b->logger,
                  "taking the leader's snapshot although the local backup may lack this member's last writes");
    b->save.done = NULL;
    done(b->save.ctx);
}

/* The writer repeats a step that was interrupted. */
static void advance_flush(struct server_backup *b, uint64_t now_ms)
{
    runtime_timer_set(b->timer, now_ms + DRAIN_POLL_MS);
    if (b->life == BACKUP_FLUSHING && end_upload_if_over(b, now_ms)) {
        b->life = BACKUP_DRAINING;
        atomic_store(&b->stop, true);
    }
    if (b->life != BACKUP_DRAINING || has_work_out(b))
        return;
    b->life = b->finish.is_complete ? BACKUP_PAUSED : BACKUP_FINISHED;
    atomic_store(&b->stop, !b->finish.is_complete);
    b->finish.done(b->finish.ctx);
}

void server_backup_turn(void *ctx)
{
    struct server_backup *b = ctx;
    const struct log_step *l = &b->log;
    uint64_t now_ms, next_ms;

    if (b->timer == NULL || b->life == BACKUP_PAUSED || b->life == BACKUP_FINISHED)
        return;
    now_ms = runtime_now_ms(b->runtime);
    if (l->silent_ms == 0 && !atomic_load(&b->stop))
        advance(b);
    else if (l->silent_ms != 0 && now_ms >= l->silent_ms && l->step.kind != BACKUP_READ)
        server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_SILENCE});
    hold_wal(b);
    b->job.permit = backup_writer_copy_permit(b->writer, b->job.copy.writer);
    /* Only on a managed host does a recovery always have the backup's credentials. */
    stage_set_backed_up(b->store->booted.stage,
                        is_managed(b) && !verdict(b).failing && backup_writer_age_ms(b->writer, now_ms) <= RECENT_MS);
    next_ms = l->silent_ms == 0 ? l->step.at_ms : period_next_ms(now_ms, TICK_MS);
    runtime_timer_set(b->timer, b->life == BACKUP_FINISHING ? min_u64(next_ms, b->finish.deadline_ms) : next_ms);
    if (b->save.done != NULL)
        advance_save(b, now_ms);
    if (b->next != NULL)
        advance_change(b, now_ms);
    else if (b->life == BACKUP_FINISHING)
        advance_finish(b, now_ms);
    else if (b->life == BACKUP_FLUSHING || b->life == BACKUP_DRAINING)
        advance_flush(b, now_ms);
}

/* --- life --------------------------------------------------------------------------------------------------------- */

err_t server_backup_open(const struct config *config, struct runtime *runtime, struct logger *logger, char *report,
                         size_t report_size, struct server_backup **out)
{
    struct server_backup *b = mem_zalloc(sizeof *b);
    err_t err = OK;
    bool wanted;

    b->config = config;
    b->runtime = runtime;
    b->logger = logger;
    b->owner = backup_owner_of(config);
    b->log.backup = b->aside.backup = b;
    b->settings = backup_settings_load(config);
    wanted = *b->settings->access.url != '\0';
    if (wanted && !is_managed(b))
        err = open_targets(b, report, report_size);
    *out = wanted && err == OK ? b : NULL;
    if (*out == NULL)
        server_backup_free(b);
    return err;
}

void server_backup_start(struct server_backup *b, struct node *node, struct server_store *store, struct peers *peers,
                         void (*put_back)(void *ctx), void *ctx)
{
    struct stat data_dir;

    if (b == NULL)
        return;
    b->node = node;
    b->store = store;
    b->peers = peers;
    b->put_back = put_back;
    b->ctx = ctx;
    b->data_device = stat(b->config->data_dir, &data_dir) == 0 ? data_dir.st_dev : 0;
    b->data_volume = mounts_volume_of(b->config->data_dir);
    b->job.sample_cursor = clock_unix_ms(); /* so that frequent restarts do not check the same part each time */
    backup_bucket_set_cluster(b->bucket, store->booted.cluster_id);
    load_files(b);
    begin_writing(b);
    b->timer = runtime_timer_new(b->runtime, server_backup_turn, b);
    runtime_timer_set(b->timer, b->started_ms);
}

/* A store that has no write, or is being repaired, has nothing to save. */
void server_backup_save_log(struct server_backup *b, void (*done)(void *ctx), void *ctx)
{
    if (b == NULL || b->timer == NULL || !is_local(b) || b->life != BACKUP_RUNNING ||
        kv_view_revision(node_view(b->node)) <= 1) {
        done(ctx);
        return;
    }
    b->save = (__typeof__(b->save)){done, ctx, runtime_now_ms(b->runtime) + SAVE_MS, b->stats.failures, false};
    backup_writer_retry_now(b->writer);
    server_backup_turn(b);
}

void server_backup_will_stop(struct server_backup *b)
{
    if (b != NULL && b->life == BACKUP_RUNNING)
        b->life = BACKUP_STOPPING;
}

static void begin_last_upload(struct server_backup *b, uint64_t timeout_ms, void (*done)(void *ctx), void *ctx)
{
    b->finish.done = done;
    b->finish.ctx = ctx;
    b->finish.is_complete = false;
    b->finish.failures = b->stats.failures;
    b->finish.applied = kv_view_applied_index(node_view(b->node));
    b->finish.deadline_ms =
        min_u64(runtime_now_ms(b->runtime) + timeout_ms, b->log.silent_ms != 0 ? b->log.silent_ms : UINT64_MAX);
    backup_writer_retry_now(b->writer);
    server_backup_turn(b);
}

void server_backup_finish(struct server_backup *b, bool confirms, void (*done)(void *ctx), void *ctx)
{
    if (b == NULL || b->writer == NULL ||
        (b->life != BACKUP_STOPPING && b->life != BACKUP_FLUSHING && b->life != BACKUP_PAUSED)) {
        done(ctx);
        return;
    }
    b->life = BACKUP_FINISHING;
    b->finish.confirms = confirms;
    begin_last_upload(b, FINISH_MS, done, ctx);
}

/* A writer that does not write counts as flushed, because in a cluster another member does the upload. */
const char *server_backup_shortfall(const struct server_backup *b)
{
    if (b == NULL || b->writer == NULL)
        return NULL;
    if (b->life != BACKUP_FINISHED)
        return "the member ended before its last upload";
    if (b->finish.is_complete && leads(b) && b->reopen_ms == 0)
        return NULL;
    return why_incomplete(b);
}

void server_backup_flush(struct server_backup *b, uint64_t timeout_ms, void (*done)(void *ctx), void *ctx)
{
    if (b == NULL || b->life == BACKUP_FINISHED) {
        done(ctx);
        return;
    }
    assert(b->life == BACKUP_RUNNING || b->life == BACKUP_STOPPING || b->life == BACKUP_PAUSED);
    b->life = BACKUP_FLUSHING;
    begin_last_upload(b, timeout_ms, done, ctx);
}

/* A short run consists of recent entries only, so their hold would keep the whole WAL, run after run. On a full disk they are
 * given up even if the target lacks them, as they would be after a few more seconds. */
void server_backup_release_wal(struct server_backup *b)
{
    uint64_t needed;

    if (b == NULL)
        return;
    hold_wal(b);
    needed = backup_writer_hold(b->writer);
    if (node_disk(b->node).level >= DISK_FULL)
        needed = UINT64_MAX;
    else if (!b->space.state.is_paused && backup_writer_uploaded(b->writer) != BACKUP_NO_INDEX)
        needed = max_u64(needed, backup_writer_uploaded(b->writer));
    stage_hold_log(b->store->booted.stage, STAGE_HOLD_BACKUP, needed);
}

void server_backup_stop(struct server_backup *b)
{
    if (b == NULL)
        return;
    atomic_store(&b->stop, true);
    if (b->timer != NULL)
        runtime_timer_free(b->timer);
    b->timer = NULL;
}

void server_backup_free(struct server_backup *b)
{
    if (b == NULL)
        return;
    end_writing(b);
    backup_settings_free(b->next);
    mem_free(b);
}

void server_backup_stats(const struct server_backup *b, struct server_backup_stats *out)
{
    const uint64_t now_ms = runtime_now_ms(b->runtime), age_ms = backup_writer_age_ms(b->writer, now_ms);

    *out = b->stats;
    out->base_left_bytes = b->job.left_bytes;
    out->is_local = is_local(b);
    out->delay_seconds = b->settings->delay_ms / 1000;
    out->verify_seconds = (b->settings->verify_every_ms + 999) / 1000;
    out->failing = verdict(b).failing;
    out->condition = verdict(b).condition;
    out->kept = verdict(b).kept;
    server_backup_report_space(b, out);
    if (age_ms != BACKUP_AGE_UNKNOWN)
        out->age_seconds = age_ms / 1000;
    else
        out->age = now_ms - b->started_ms < AGE_PENDING_MS ? BACKUP_AGE_PENDING : BACKUP_AGE_MISSING;
}
