#include "server/builder/backup_member.h"

#include <assert.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <sys/stat.h>

#include "base/digest.h"
#include "base/encoding/text.h"
#include "base/min.h"
#include "base/revision_raise.h"
#include "server/builder/backup_access.h"
#include "server/builder/db_file.h"
#include "server/builder/first_state.h"
#include "server/builder/origin_replay.h"
#include "server/builder/stored_member.h"
#include "server/drivers/backup/backup_owner.h"
#include "server/drivers/server_boot.h"
#include "storage/format/format_change.h"

enum { LOST_WRITES_MAX = 1000000 }; /* that a cluster is assumed to have made beyond its backup */

void backup_job_survey(struct backup_job *j, const struct backup_catalog *c)
{
    uint64_t newest_ms = 0;

    j->highest = backup_catalog_highest_revision(c);
    j->cluster_count = 0;
    for (const struct backup_object *o = c->objects; o < c->objects + c->count; o++) {
        newest_ms = max_u64(newest_ms, o->unix_ms);
        j->cluster_count += o == c->objects || o->cluster != o[-1].cluster;
    }
    j->is_behind_clock = revision_is_behind_clock((int64_t)min_u64(j->highest, INT64_MAX), newest_ms);
}

int64_t backup_job_bump(const struct backup_job *j)
{
    const uint64_t ahead = j->highest > (uint64_t)j->revision ? j->highest - (uint64_t)j->revision : 0;

    return (int64_t)(((ahead + REVISION_BUMP_OF_RESTORE / 2) / REVISION_BUMP_OF_RESTORE + 1) *
                     REVISION_BUMP_OF_RESTORE);
}

struct tables { /* of a restore that is under way */
    struct task *task;
    const struct backup_job *job;
    struct kv_place place;
};

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t size,
                         struct kv_backend **out)
{
    const struct tables *t = ctx;
    struct rocksdb_backend_options o = task_tables_options(
        t->task, t->place.disk, text_printf(&t->task->arena, "%s/%s", t->place.dir, name), read_only);

    o.reserve_bytes = t->job->reserve_bytes;
    o.close_as_is = t->job->is_scratch;
    return rocksdb_backend_open(&o, report, size, out);
}

static err_t progress(void *ctx, uint64_t done, uint64_t total)
{
    return task_progress(ctx, done, total);
}

static void note_unlisted_voter(struct backup_job *j, const struct cluster_info *cluster)
{
    const struct member_info *m = j->listed == NULL ? NULL : backup_owner_unlisted_voter(j->listed, cluster);

    j->unlisted_voter[0] = '\0';
    if (m != NULL)
        snprintf(j->unlisted_voter, sizeof j->unlisted_voter, "%s=%s", m->name,
                 m->peer_url_count > 0 ? m->peer_urls[0] : "");
}

err_t backup_job_restore(struct task *task, struct backup_job *j, struct disk *disk, const char *dir,
                         err_t (*use)(void *ctx, const struct backup_restore *r), void *ctx)
{
    struct tables tables = {task, j, {.disk = disk, .dir = dir, .open = open_tables, .ctx = &tables}};
    struct backup_restore r = {.target = j->target,
                               .route = &j->route,
                               .goal = j->goal,
                               .place = &tables.place,
                               .reserve_bytes = j->reserve_bytes,
                               .cache_bytes = task_memory_share(task),
                               .run_bytes_max = task_memory_share(task) / 2,
                               .progress = progress,
                               .ctx = task,
                               .observer = j->observer};
    err_t err = j->route.copy.kind == BACKUP_ORIGIN ? origin_replay_run(task, j, disk, dir) : OK;

    j->copy_damaged = j->log_damaged = false;
    if (err != OK)
        return err;
    err = backup_restore(&r);
    j->unread = r.unread;
    j->copy_damaged = r.copy_damaged;
    j->log_damaged = err == ERR_CORRUPT && !r.copy_damaged;
    if (err != OK && err != ERR_STOPPED)
        (void)task_fail(task, err, "%s", r.report[0] != '\0' ? r.report : err_text(err));
    if (err == OK) {
        j->revision = kv_view_revision(r.view);
        j->index = kv_view_applied_index(r.view);
        j->unix_ms = r.unix_ms;
        note_unlisted_voter(j, r.cluster);
        err = j->newer == BACKUP_NEWER_NOTHING ? OK : backup_access_find(task, j, &r);
    }
    if (err == OK)
        err = use(ctx, &r);
    backup_restore_close(&r);
    return err;
}

/* A disk tells the free space of its root, so that is the directory above `scratch`. */
static err_t restore_in_scratch(struct task *task, struct backup_job *j, const char *scratch,
                                err_t (*use)(void *ctx, const struct backup_restore *r), void *ctx)
{
    struct kv_place place = {.dir = basename(text_printf(&task->arena, "%s", scratch))};
    err_t err, removed;

    if (mkdir(scratch, 0700) == 0 || errno == EEXIST)
        place.disk = disk_posix_new(dirname(text_printf(&task->arena, "%s", scratch)));
    if (place.disk == NULL)
        return task_fail(task, err_of_errno(errno), "cannot create %s: %s", scratch, strerror(errno));
    err = backup_job_restore(task, j, place.disk, place.dir, use, ctx);
    removed = backup_restore_remove(&place);
    disk_destroy(place.disk);
    return err != OK || removed == OK ? err
                                      : task_fail(task, removed, "cannot remove %s: %s", scratch, err_text(removed));
}

struct snapshot_file {
    struct task *task;
    struct backup_job *job;
    const char *path;
};

static err_t write_snapshot(void *ctx, const struct backup_restore *r)
{
    const struct snapshot_file *f = ctx;
    struct kv_view *view;
    struct disk *here;
    err_t err = access_choose(f->task, &f->job->choice, r->view);

    if (err != OK)
        return err;
    err = access_write(&f->job->choice.access, r->store, 1, &f->job->dropped_keys);
    if (err != OK)
        return task_fail(f->task, err, "cannot write the newest users and leases: %s", err_text(err));
    view = kv_store_view(r->store);
    here = disk_posix_new(".");
    err = db_file_write(f->task, here, f->path, view, true);
    disk_destroy(here);
    kv_view_unref(view);
    return err;
}

err_t backup_job_write_file(struct task *task, struct backup_job *j, const char *scratch, const char *path)
{
    return restore_in_scratch(task, j, scratch, write_snapshot, &(struct snapshot_file){task, j, path});
}

uint64_t backup_job_cluster_id(const struct backup_job *j, uint64_t id)
{
    uint8_t point[6][8] = {0}, sha256[32];

    be64_encode(point[0], id);
    be64_encode(point[1], j->goal.cluster);
    be64_encode(point[2], j->index);
    be64_encode(point[3], (uint64_t)j->revision);
    be64_encode(point[4], (uint64_t)j->bump);
    /* Members with and without leases must refuse each other. With them, the ID is the same as in 0.3.0. */
    digest_sha256(bytes_of(point, sizeof *point * (j->flags.drop_leases ? 6 : 5)), sha256);
    return be64_decode(sha256) ^ j->choice.effect.digest;
}

err_t backup_job_name_cluster(struct task *task, const struct backup_job *j, const struct config *config,
                              struct arena *arena, struct bootstrap *out)
{
    const struct initial_cluster initial = member_initial_cluster(arena, config);
    const err_t err = bootstrap_new(arena, &initial, config->name, task->report, sizeof task->report, out);

    if (err == OK)
        out->cluster_id = backup_job_cluster_id(j, out->cluster_id);
    return err;
}

struct founding {
    struct task *task;
    struct backup_job *job;
    const struct config *config;
    struct new_member *member;
};

/* If the clock was ahead of `highest`, the leader's rise passes that revision. So the bump need only get near enough that
 * the leader's fixed bump would too. It is rounded, because `highest` may grow between the restores of two members. The
 * number of clusters gives each restore of one point another cluster ID. */
static int64_t automatic_bump(const struct backup_job *j)
{
    const uint64_t ahead = sub_or_zero(j->highest, (uint64_t)j->revision) + LOST_WRITES_MAX;

    if (!j->flags.leader_rises || !j->is_behind_clock || !revision_has_risen((int64_t)min_u64(j->highest, INT64_MAX)))
        return backup_job_bump(j);
    return (int64_t)(ahead - ahead % REVISION_BUMP_OF_RESTORE + REVISION_BUMP_BEFORE_RISE + j->cluster_count);
}

static err_t choose_bump(struct task *task, struct backup_job *j)
{
    int64_t known = 0;

    if (j->bump == BACKUP_BUMP_AUTO) {
        known = (int64_t)max_u64(min_u64(j->highest, INT64_MAX), (uint64_t)j->revision);
        j->bump = automatic_bump(j);
    }
    return revision_raise_restored(j->revision, known, j->bump, j->flags.raise_unix_ms, &j->bump) == OK
               ? OK
               : task_fail(task, ERR_CONFIG, "the revision cannot be raised by %lld", (long long)j->bump);
}

static err_t cannot_write(struct task *task, err_t err)
{
    return task_fail(task, err, "cannot write the new database: %s", err_text(err));
}

err_t backup_job_write_first_state(struct task *task, struct backup_job *j, const struct backup_restore *r,
                                   const struct bootstrap *b)
{
    const struct access without_leases = {.auth = j->choice.access.auth, .has_leases = true};
    struct first_state state = {.cluster = b,
                                .source_cluster = j->goal.cluster,
                                .bump = j->bump,
                                .leader_rises = j->flags.leader_rises,
                                .access = j->flags.drop_leases ? &without_leases : &j->choice.access};
    const err_t err = first_state_write(r->store, &state);

    j->member_id = b->member_id;
    j->cluster_id = b->cluster_id;
    j->dropped_keys = state.dropped_keys;
    return err == OK ? OK : cannot_write(task, err);
}

static err_t complete_directory(struct task *task, const struct backup_restore *r)
{
    const err_t err = format_change_admit(r->place->disk, kv_view_format(r->view), NULL) ?: kv_swap_clean(r->place);

    return err == OK ? OK : cannot_write(task, err);
}

static err_t found_cluster(void *ctx, const struct backup_restore *r)
{
    const struct founding *f = ctx;
    struct arena arena = {0};
    struct bootstrap b;
    err_t err = choose_bump(f->task, f->job);

    if (f->job->flags.drop_leases)
        f->job->choice.access.has_leases = false;
    if (err == OK)
        err = access_choose(f->task, &f->job->choice, r->view);
    if (err == OK)
        err = backup_job_name_cluster(f->task, f->job, f->config, &arena, &b);
    if (err == OK)
        err = backup_job_write_first_state(f->task, f->job, r, &b) ?: complete_directory(f->task, r);
    if (err == OK)
        err = new_member_write_wal(f->task, f->member, &b);
    arena_deinit(&arena);
    return err;
}

err_t backup_job_fill_member(struct task *task, struct backup_job *j, const struct config *config, struct new_member *m)
{
    char dir[PATH_MAX + 16];

    assert(m->tables == NULL);
    j->token = config->initial_cluster_token;
    snprintf(dir, sizeof dir, "%s/member", m->path);
    return backup_job_restore(task, j, m->disk, dir, found_cluster, &(struct founding){task, j, config, m});
}
