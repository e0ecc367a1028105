#include "server/builder/origin_replay.h"

#include <inttypes.h>

#include "base/encoding/text.h"
#include "server/builder/founders.h"

struct repeat { /* of one restore */
    struct task *task;
    struct disk *disk;
    const char *dir;
    struct backup_catalog catalog;
    struct backup_origin origin;
    struct bootstrap founders; /* with the cluster ID that they alone give */
    struct backup_job job;
};

static err_t refuse(const struct repeat *p, const char *why)
{
    return task_fail(p->task, ERR_EXISTS, "%s", why);
}

static err_t target_failed(const struct repeat *p, err_t err)
{
    return err == OK ? OK : task_fail(p->task, err, "%s", backup_target_why(p->job.target, err));
}

/* --- the users and leases --- */

/* ERR_NOT_FOUND: that gives another cluster ID, with leases and without. `newest` NULL: the point keeps its users. */
static err_t try_choice(struct repeat *p, struct kv_view *point, struct auth_state *newest, enum access_users users,
                        bool has_leases)
{
    struct access_choice *c = &p->job.choice;

    for (int drops = 0; drops <= 1; drops++) {
        err_t err;

        auth_state_unref(c->access.auth);
        c->access.auth = newest == NULL ? NULL : auth_state_ref(newest);
        c->access.has_leases = has_leases && !drops;
        c->users = users;
        p->job.flags.drop_leases = drops;
        err = access_choose(p->task, c, point);
        if (err != OK || backup_job_cluster_id(&p->job, p->founders.cluster_id) == p->origin.note->cluster)
            return err;
    }
    return ERR_NOT_FOUND;
}

/* If the backup has newer users, the ID of the point as it is proves nothing: up to 0.14.0, orlopctl wrote the users of
 * the running cluster afterwards, and left no trace of that. */
static err_t try_choices(struct repeat *p, struct kv_view *point)
{
    const struct access *found = &p->job.choice.access;
    struct auth_state *newest = found->auth == NULL ? NULL : auth_state_ref(found->auth);
    const bool has_leases = found->has_leases;
    err_t err = try_choice(p, point, newest, ACCESS_USERS_NOW, has_leases);

    if (err == ERR_NOT_FOUND && newest != NULL)
        err = try_choice(p, point, newest, ACCESS_USERS_THEN, has_leases);
    auth_state_unref(newest);
    return err;
}

static err_t found_again(void *ctx, const struct backup_restore *r)
{
    struct repeat *p = ctx;
    const err_t err = try_choices(p, r->view);

    if (err == ERR_NOT_FOUND)
        return refuse(p, "it had other users, leases or members than the backup shows");
    return err ?: backup_job_write_first_state(p->task, &p->job, r, &p->founders);
}

/* --- the point --- */

static bool ends_history(const struct backup_catalog *c, const struct backup_route *route, uint64_t index)
{
    struct backup_history h;
    struct backup_route all;
    bool ends;

    backup_history_find(c, route->copy.cluster, route->writer, &h);
    backup_route_from(c, &h, &route->copy, &(struct backup_goal){0}, &all);
    ends = all.last == index;
    backup_route_deinit(&all);
    backup_history_deinit(&h);
    return ends;
}

static err_t restore_source(struct repeat *p)
{
    struct backup_job *j = &p->job;
    err_t err;

    j->copy_damaged = false;
    if (!backup_origin_source(&p->catalog, p->origin.note, &j->goal, &j->route))
        return refuse(p, "the point that it was restored from is missing or corrupt");
    if (ends_history(&p->catalog, &j->route, p->origin.note->last))
        j->goal = (struct backup_goal){.cluster = j->goal.cluster}; /* nothing newer is searched for users */
    err = backup_job_restore(p->task, j, p->disk, p->dir, found_again, p);
    j->goal.copies_before = j->route.copy.last;
    backup_route_deinit(&j->route);
    return err;
}

/* That restore took its users from the backup as it was before this cluster. */
static err_t repeat_restore(struct repeat *p)
{
    struct backup_catalog before = {0};
    struct buf clusters = {0};
    err_t err;

    backup_origin_predecessors(&p->catalog, p->origin.note->cluster, &clusters);
    err = target_failed(p, backup_catalog_read_clusters(p->job.target, (void *)clusters.data,
                                                        clusters.len / sizeof(uint64_t), &before));
    p->job.newer = BACKUP_NEWER_ACCESS;
    p->job.newer_in = &before;
    p->job.bump = (int64_t)(p->origin.note->revision - p->origin.note->source_revision);
    if (err == OK)
        do
            err = restore_source(p);
        while (err == ERR_CORRUPT && p->job.copy_damaged && p->job.goal.copies_before != 0);
    access_deinit(&p->job.choice.access);
    backup_catalog_deinit(&before);
    buf_deinit(&clusters);
    return err;
}

/* --- all of it --- */

static err_t find_founders(struct repeat *p, const struct backup_history *h)
{
    struct backup_route all;
    const struct founders_search search = {&p->task->arena, p->job.target, &p->origin, &all, p->job.token ?: ""};
    err_t err;

    backup_route_from(&p->catalog, h, &p->origin.base, &(struct backup_goal){0}, &all);
    err = founders_find(&search, &p->founders);
    backup_route_deinit(&all);
    return err == ERR_EXISTS ? refuse(p, "the backup does not show the members that it began with")
                             : target_failed(p, err);
}

static err_t explain(const struct repeat *p, err_t err)
{
    const struct backup_object *note = p->origin.note;

    return task_fail(p->task, err,
                     "cluster %" PRIx64
                     " has no base backup before that point, and the restore that began it cannot be "
                     "repeated: %s. The last point before it is revision %" PRIu64 " of cluster %" PRIx64,
                     note->cluster, text_printf(&p->task->arena, "%s", p->task->report), note->source_revision,
                     note->source_cluster);
}

err_t origin_replay_run(struct task *task, const struct backup_job *j, struct disk *disk, const char *dir)
{
    struct repeat p = {task, disk, dir,
                       .job = {.target = j->target, .token = j->token, .reserve_bytes = j->reserve_bytes}};
    struct backup_history h;
    err_t err = target_failed(&p, backup_catalog_read(j->target, 0, &p.catalog));

    if (err != OK)
        return err;
    backup_history_find(&p.catalog, j->route.copy.cluster, j->route.writer, &h);
    if (!backup_origin_find(&p.catalog, j->route.copy.cluster, &h, &p.origin))
        err = task_fail(task, ERR_NOT_FOUND, "the backup has changed while it was read; try again");
    else if ((err = find_founders(&p, &h) ?: repeat_restore(&p)) == ERR_EXISTS || err == ERR_CORRUPT)
        err = explain(&p, err);
    backup_history_deinit(&h);
    backup_catalog_deinit(&p.catalog);
    return err;
}
