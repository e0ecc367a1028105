/* The backup's maintenance jobs, one at a time: base backups with their test restore and retention, the check of a
 * sample, and a follower's probe. server/backup/health.h decides which is due. */
#include <stdio.h>
#include <unistd.h>

#include "base/min.h"
#include "base/os/clock.h"
#include "server/backup/first_start.h"
#include "server/backup/key_usage.h"
#include "server/backup/restore.h"
#include "server/backup/verify.h"
#include "server/dir/layout.h"
#include "server/drivers/backup/server_backup_private.h"
#include "server/node/node_pacer.h"

enum {
    TEST_RESERVE_BYTES = 256 << 20, /* beyond the margin: a test restore must never be what fills the disk */
    TEST_CACHE_BYTES = 8 << 20,
    TEST_BUFFER_BYTES = 4 << 20,
    PAUSE_MS_MAX = 200, /* a stop waits for it */
    LOOK_AGAIN_MS = 500,
    PERMIT_POLL_MS = 10,
    LOG_WAIT_MS = 30000,
    COPY_POLL_MS = 1000, /* a base backup starts up to this long after it is due */
    SAMPLE_BYTES_MIN = 16 << 20,
    BILLED_SAMPLE_BYTES_MIN = 256 << 10,
};
#define COPY_NUMBER ((uint64_t)1 << 32) /* apart from the numbers of snapshots for followers */

static void pace(void *ctx, uint64_t left_bytes)
{
    struct server_backup *b = ctx;
    const uint64_t ms = pacer_pause_ms(node_pacer(b->node), PACER_OPTIONAL, runtime_fresh_ns() - b->job.resumed_ns);

    b->job.left_bytes = min_u64(b->job.left_bytes, left_bytes);
    if (ms > 0)
        usleep(1000 * (useconds_t)min_u64(ms, PAUSE_MS_MAX));
    b->job.resumed_ns = runtime_fresh_ns();
}

/* --- the test restore --------------------------------------------------------------------------------------------- */

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t size,
                         struct kv_backend **out)
{
    const struct server_backup *b = ctx;
    char path[4096];
    struct rocksdb_backend_options o = {.disk = data_dir_disk(b->store->dir),
                                        .path = path,
                                        .cache_bytes = TEST_CACHE_BYTES,
                                        .write_buffer_bytes = TEST_BUFFER_BYTES,
                                        .read_only = read_only};

    snprintf(path, sizeof path, DIR_TEST_RESTORE_PATH "/%s", name);
    return rocksdb_backend_open(&o, report, size, out);
}

static err_t throttle(void *ctx, uint64_t done, uint64_t total)
{
    struct server_backup *b = ctx;

    (void)total;
    if (done >= b->job.paused_bytes + BACKUP_PART_BYTES) {
        pace(b, 0);
        b->job.paused_bytes = done;
    }
    return atomic_load(&b->stop) ? ERR_STOPPED : OK;
}

/* A compaction in between leaves nothing to compare. It must then do that everything could be read. */
static bool is_equal(const struct backup_restore *r, struct kv_view *own)
{
    int64_t revision = kv_view_revision(own), compacted[2], hashed;
    uint32_t hash[2];

    if (kv_view_hash_kv(own, revision, &hash[0], &compacted[0], &hashed) != OK ||
        kv_view_hash_kv(r->view, revision, &hash[1], &compacted[1], &hashed) != OK)
        return false;
    return compacted[0] != compacted[1] || hash[0] == hash[1];
}

static err_t restore_and_compare(struct server_backup *b, const struct backup_route *route,
                                 const struct backup_goal *goal, const struct kv_place *place)
{
    struct maintenance_job *j = &b->job;
    struct kv_backend *const tables = b->store->booted.tables;
    struct backup_restore r = {.target = j->target,
                               .route = route,
                               .goal = *goal,
                               .place = place,
                               .reserve_bytes = TEST_RESERVE_BYTES + tables->ops->space_needs(tables).margin_bytes,
                               .progress = throttle,
                               .ctx = b};
    err_t err = place->disk->ops->mkdir(place->disk, place->dir);

    j->paused_bytes = 0;
    if (err == OK)
        err = backup_restore(&r);
    if (err == OK && !is_equal(&r, j->view)) {
        snprintf(r.report, sizeof r.report, "the restored data differs from this member's data");
        err = ERR_CORRUPT;
    }
    if (err != OK)
        snprintf(j->verify_report, sizeof j->verify_report, "%s", r.report[0] != '\0' ? r.report : err_text(err));
    backup_restore_close(&r);
    return err;
}

/* The log upload reaches the base backup's revision in a moment. If it fails, it reports that itself. */
static err_t wait_for_route(struct server_backup *b, const struct backup_goal *goal, struct backup_route *out)
{
    struct backup_catalog catalog;
    err_t err = ERR_NOT_FOUND;

    for (int waited_ms = 0; err == ERR_NOT_FOUND && waited_ms < LOG_WAIT_MS; waited_ms += LOOK_AGAIN_MS) {
        if (waited_ms > 0)
            usleep(1000 * LOOK_AGAIN_MS);
        err = atomic_load(&b->stop) ? ERR_STOPPED : backup_catalog_read(b->job.target, goal->cluster, &catalog);
        if (err != OK)
            return err;
        err = backup_route_find(&catalog, goal, b->job.verify_report, sizeof b->job.verify_report, out);
        backup_catalog_deinit(&catalog);
    }
    return err;
}

static bool says_nothing_of_backup(err_t err)
{
    return err == ERR_STOPPED || err == ERR_REOPEN || err_passes(err) || err == ERR_IO || err == ERR_READ_ONLY ||
           err == ERR_NO_SPACE_LATE;
}

/* ERR_CORRUPT: the backup is bad. ERR_BUSY: it was not tested, as when this disk is full or the target is away. */
static err_t test_restore(struct server_backup *b)
{
    struct maintenance_job *j = &b->job;
    const struct kv_place place = {data_dir_disk(b->store->dir), DIR_TEST_RESTORE_PATH, open_tables, b};
    const struct backup_goal goal = {
        .cluster = j->copy.cluster, .writer = j->copy.writer, .revision = kv_view_revision(j->view)};
    struct backup_route route;
    err_t err, removed;

    if (backup_restore_remove(&place) != OK || wait_for_route(b, &goal, &route) != OK)
        return ERR_BUSY;
    err = restore_and_compare(b, &route, &goal, &place);
    backup_route_deinit(&route);
    removed = backup_restore_remove(&place);
    (void)removed; /* the next test tries again */
    return err == OK ? OK : says_nothing_of_backup(err) ? ERR_BUSY : ERR_CORRUPT;
}

/* --- base backups ------------------------------------------------------------------------------------------------- */

static err_t await_permit(void *ctx)
{
    struct server_backup *b = ctx;
    struct backup_target *t = b->job.target;
    err_t err;

    while ((err = b->job.permit) == ERR_BUSY && !atomic_load(&b->stop))
        usleep(1000 * PERMIT_POLL_MS);
    if (err != OK)
        snprintf(t->report, sizeof t->report, "the base backup cannot be completed, because the log's upload failed");
    return err == ERR_BUSY ? ERR_STOPPED : err;
}

/* Where test restores are switched off, a full upload must do. */
static err_t verify(struct server_backup *b)
{
    const struct maintenance_job *j = &b->job;

    if (j->plan.verify)
        return test_restore(b);
    return j->plan.put_all && b->settings->verify_every_ms == 0 &&
                   !backup_alarms_accuse(&j->copy.alarms, j->copy.member)
               ? OK
               : ERR_BUSY;
}

static struct backup_retention retention_of(struct server_backup *b)
{
    struct maintenance_job *j = &b->job;

    return (struct backup_retention){.target = j->target,
                                     .cluster = j->copy.cluster,
                                     .writer = j->copy.writer,
                                     .now_unix_ms = j->copy.unix_ms,
                                     .keep_ms = b->settings->retention_ms >> j->halvings,
                                     .copy_every_ms = b->settings->copy_every_ms + COPY_POLL_MS +
                                                      (runtime_fresh_ns() / 1000000 - j->frozen_ms),
                                     .keep_verified = b->settings->verify_every_ms != 0 && j->halvings == 0,
                                     .garbage = &j->garbage};
}

/* Stores the result of the verification. Nothing old is removed while the new base backup is in doubt. */
static err_t clean_up(struct server_backup *b)
{
    struct maintenance_job *j = &b->job;
    struct backup_object note = {
        .cluster = j->copy.cluster, .writer = j->copy.writer, .kind = BACKUP_DOUBT, .last = j->copy.last};
    struct backup_retention r = retention_of(b);
    err_t err = backup_first_start_end(j->target);

    if (j->verify_err == ERR_CORRUPT)
        return backup_note_put(j->target, &note);
    note.kind = BACKUP_VERIFIED;
    if (err == OK && j->verify_err == OK)
        err = backup_notes_settle(j->target, &note);
    if (err != OK || (j->verify_err != OK && j->plan.put_all))
        return err;
    err = backup_retain(&r);
    j->lost_unix_ms = r.lost_unix_ms;
    j->oldest_unix_ms = r.oldest_unix_ms;
    return err;
}

/* A base backup that is verified, or follows a failure, reads every file. That also finds damage on this disk. */
static void upload_base(void *ctx)
{
    struct server_backup *b = ctx;
    struct maintenance_job *j = &b->job;

    if (!j->plan.verify && !j->plan.put_all)
        kv_send_reuse_hashes(j->copy.send, &j->uploaded);
    j->err = backup_copy_put(&j->copy);
    kv_manifest_deinit(&j->uploaded);
    kv_manifest_deinit(&j->blocked);
    if (j->copy.last != 0)
        kv_manifest_copy(kv_send_manifest(j->copy.send), j->err == OK ? &j->uploaded : &j->blocked);
    kv_send_free(j->copy.send);
    j->copy.send = NULL;
    if (j->err == OK) {
        j->verify_err = verify(b);
        j->retention_err = clean_up(b);
    }
    snprintf(j->report, sizeof j->report, "%s", backup_target_why(j->target, j->err != OK ? j->err : j->retention_err));
}

static void note_verification(struct server_backup *b)
{
    const struct maintenance_job *j = &b->job;

    if (j->plan.verify && j->verify_err == OK) {
        b->stats.verified_unix_s = clock_unix_ms() / 1000;
        log_info(b->logger, "backup verification succeeded", F_INT("revision", kv_view_revision(j->view)));
    } else if (j->verify_err == ERR_CORRUPT) {
        b->stats.failures++;
        log_error(b->logger, "backup verification failed", F_STR("error", j->verify_report));
    } else if (j->plan.verify && j->err == OK) {
        log_warn(b->logger, "backup verification skipped", F_STR("error", j->verify_report));
    }
    if (j->plan.verify || j->verify_err == OK)
        server_backup_note(b, (struct backup_event){BACKUP_ON_VERIFIED, j->verify_err, j->verify_report, 0});
}

static void note_old_points(struct server_backup *b)
{
    char when[32], detail[80];

    backup_time_text(b->job.lost_unix_ms, when);
    snprintf(detail, sizeof detail, "up to the base backup of %s", when);
    server_backup_note(
        b, (struct backup_event){BACKUP_ON_OLD_POINTS, b->job.lost_unix_ms != 0 ? ERR_NOT_FOUND : OK, detail, 0});
}

static void note_base(struct server_backup *b)
{
    struct maintenance_job *j = &b->job;

    if (j->err == ERR_STOPPED ||
        j->err == ERR_REOPEN) { /* its writer has ended, and the next one decides about a base backup */
        note_verification(b);
        return;
    }
    if (j->copy.writer == backup_writer_id(b->writer))
        backup_writer_copied(b->writer, j->frozen_ms, runtime_now_ms(b->runtime), j->err);
    b->stats.failures += j->err != OK || j->retention_err != OK;
    b->stats.put_bytes += j->copy.put_bytes;
    server_backup_note(b, (struct backup_event){BACKUP_ON_BASE, j->err, j->report, 0});
    if (j->err == OK) {
        j->blocked_ms = 0;
        b->stats.copies++;
        b->oldest_unix_ms = j->oldest_unix_ms;
        log_info(b->logger, "base backup complete: put a full copy into the backup",
                 F_UINT("new-bytes", j->copy.put_bytes));
        server_backup_note(b, (struct backup_event){BACKUP_ON_RETENTION, j->retention_err, j->report, 0});
        note_old_points(b);
        server_backup_forget_alarms(b, &j->copy.alarms);
    }
    note_verification(b);
}

static void job_ended(void *ctx);

static void freeze(void *ctx)
{
    struct server_backup *b = ctx;
    struct stage *stage = b->store->booted.stage;

    b->job.left_bytes = stage_tables(stage)->ops->disk_bytes(stage_tables(stage));
    b->job.err = kv_send_new(stage_place(stage), stage_tables(stage), COPY_NUMBER + ++b->job.number, b->job.report,
                             sizeof b->job.report, &b->job.copy.send);
}

static void frozen(void *ctx)
{
    struct server_backup *b = ctx;
    struct maintenance_job *j = &b->job;

    if (j->err != OK || atomic_load(&b->stop)) {
        job_ended(b);
        return;
    }
    backup_writer_copy_began(b->writer, kv_view_applied_index(node_view(b->node)));
    j->copy.unix_ms = clock_unix_ms(); /* no write in it is later */
    if (j->plan.verify)
        j->view = kv_view_copy(node_view(b->node));
    j->resumed_ns = runtime_fresh_ns();
    j->permit = ERR_BUSY;
    runtime_offload(b->runtime, upload_base, job_ended, b);
    server_backup_turn(b);
}

/* The checkpoint may have relaxed writes. */
static void await_sync(void *ctx)
{
    struct server_backup *b = ctx;

    if (atomic_load(&b->stop))
        job_ended(b);
    else
        node_barrier(b->node, frozen, b);
}

/* --- retention without an upload ---------------------------------------------------------------------------------- */

static void make_room(void *ctx)
{
    struct server_backup *b = ctx;
    struct maintenance_job *j = &b->job;
    struct backup_retention r = retention_of(b);
    const uint64_t since_ms = j->blocked_ms ?: j->frozen_ms;

    r.writer = j->plan.writer;
    r.now_unix_ms = clock_unix_ms();
    r.keep_verified = true;
    r.blocked = &j->blocked;
    r.blocked_ms = j->frozen_ms - since_ms;
    j->err = backup_retain(&r);
    j->blocked_ms = j->err == OK ? since_ms : 0;
    snprintf(j->report, sizeof j->report, "%s", backup_target_why(j->target, j->err));
    if (j->err == OK ? backup_bucket_denies_removal(b->bucket) : r.removed > 0)
        j->retention_err = ERR_DENIED;
    else
        j->retention_err = j->err != OK ? ERR_IO : r.removed + j->garbage.count == 0 ? ERR_NOT_FOUND : OK;
}

static void note_room(struct server_backup *b)
{
    server_backup_note(b, (struct backup_event){.kind = BACKUP_ON_ROOM, .err = b->job.retention_err});
    if (b->job.err == ERR_CORRUPT)
        server_backup_note(b, (struct backup_event){BACKUP_ON_DOUBT, ERR_CORRUPT, b->job.report, 0});
}

/* --- samples and probes ------------------------------------------------------------------------------------------- */

/* Gaps and missing objects are left to the writer's check. */
static void check_sample(void *ctx)
{
    struct server_backup *b = ctx;
    struct maintenance_job *j = &b->job;
    const struct backup_goal newest = {.cluster = j->copy.cluster, .writer = j->copy.writer};
    struct backup_verifier verifier = {.target = j->target};
    struct backup_catalog catalog = {0};
    struct backup_route route = {0};

    if (backup_catalog_read(j->target, newest.cluster, &catalog) == OK &&
        backup_route_find(&catalog, &newest, j->report, sizeof j->report, &route) == OK)
        j->err = backup_verify_part(&verifier, &route, b->bucket != NULL ? BILLED_SAMPLE_BYTES_MIN : SAMPLE_BYTES_MIN,
                                    &j->sample_cursor);
    snprintf(j->report, sizeof j->report, "%s", backup_target_why(j->target, j->err));
    backup_verifier_deinit(&verifier);
    backup_route_deinit(&route);
    backup_catalog_deinit(&catalog);
}

static void note_sample(struct server_backup *b)
{
    if (b->job.err != ERR_CORRUPT)
        return;
    b->stats.failures++;
    log_error(b->logger, "backup verification failed", F_STR("error", b->job.report));
    server_backup_note(b, (struct backup_event){BACKUP_ON_DOUBT, ERR_CORRUPT, b->job.report, 0});
}

static void probe(void *ctx)
{
    struct server_backup *b = ctx;

    b->job.err = backup_key_usage_probe(b->job.target, b->job.copy.cluster, b->job.plan.writer);
}

static void note_probe(struct server_backup *b)
{
    const struct maintenance_job *j = &b->job;

    server_backup_note(b, (struct backup_event){BACKUP_ON_PROBE, j->err, j->target->report, 0});
    server_backup_saw_target(b, j->target, j->err == OK ? j->plan.writer : 0);
}

/* --- one job ------------------------------------------------------------------------------------------------------ */

static const struct {
    void (*work)(void *ctx), (*then)(void *ctx);
    void (*note)(struct server_backup *b);
} jobs[] = {
    [BACKUP_JOB_BASE] = {freeze, await_sync, note_base},
    [BACKUP_JOB_ROOM] = {make_room, job_ended, note_room},
    [BACKUP_JOB_SAMPLE] = {check_sample, job_ended, note_sample},
    [BACKUP_JOB_PROBE] = {probe, job_ended, note_probe},
};

static void job_ended(void *ctx)
{
    struct server_backup *b = ctx;
    struct maintenance_job *j = &b->job;

    if (!atomic_load(&b->stop))
        jobs[j->plan.kind].note(b);
    kv_view_unref(j->view);
    j->view = NULL;
    j->left_bytes = 0;
    j->plan.kind = BACKUP_JOB_NONE;
    if (b->life == BACKUP_FINISHING)
        server_backup_turn(b);
}

void server_backup_start_job(struct server_backup *b, struct backup_situation situation)
{
    struct maintenance_job *j = &b->job;

    if (j->plan.kind != BACKUP_JOB_NONE)
        return;
    j->plan = backup_health_next_job(&b->health, &situation);
    if (j->plan.kind == BACKUP_JOB_NONE)
        return;
    j->err = j->retention_err = OK;
    j->verify_err = ERR_BUSY;
    j->report[0] = j->verify_report[0] = '\0';
    j->frozen_ms = situation.now_ms;
    j->halvings = b->space.state.halvings;
    b->space.state.wants_base &= j->plan.kind != BACKUP_JOB_BASE;
    j->copy = (struct backup_copy){.target = j->target,
                                   .cluster = b->store->booted.cluster_id,
                                   .writer = backup_writer_id(b->writer),
                                   .member = b->store->booted.member_id,
                                   .alarms = b->alarms,
                                   .renew_ms = b->renew_ms,
                                   .put_all = j->plan.put_all,
                                   .pause = pace,
                                   .await_permit = await_permit,
                                   .ctx = b};
    runtime_offload(b->runtime, jobs[j->plan.kind].work, jobs[j->plan.kind].then, b);
}
