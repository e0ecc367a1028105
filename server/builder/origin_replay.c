#include "server/builder/origin_replay.h"

#include <inttypes.h>

#include "base/encoding/text.h"
#include "server/backup/baseless.h"
#include "server/backup/notes.h"
#include "server/builder/backup_access.h"

enum { MEMBERS_BYTES_MAX = 4096 };

struct repeat { /* of one restore */
    const struct origin_replay *o;
    const struct backup_object *origin;
    struct backup_job job;
    struct bootstrap founders; /* with the cluster ID that their flags alone give */
};

static err_t refuse(const struct repeat *p, const char *why)
{
    return task_fail(p->o->task, ERR_EXISTS,
                     "cluster %" PRIx64 " has no base backup, and the restore that began it cannot be repeated: %s",
                     p->origin->cluster, why);
}

/* The list has NAME=URL for each URL, and those of one member together. */
static struct initial_cluster parse_members(struct arena *a, const char *list, const char *token)
{
    char **words = text_split(a, list, ",");
    struct initial_member *members = arena_zalloc(a, (strlen(list) + 1) * sizeof *members);
    size_t count = 0;

    for (; *words != NULL && strchr(*words, '=') != NULL; words++) {
        const char *name = strsep(words, "=");

        if (count == 0 || strcmp(name, members[count - 1].name) != 0)
            members[count++] = (struct initial_member){name, .urls = (const char *const *)words};
        members[count - 1].url_count++;
    }
    return (struct initial_cluster){members, count, .token = token};
}

static err_t find_founders(struct repeat *p)
{
    const struct origin_replay *o = p->o;
    char list[MEMBERS_BYTES_MAX], why[256];
    struct initial_cluster c;
    const err_t err =
        backup_members_get(o->target, o->catalog, p->origin->cluster, p->origin->parent, list, sizeof list);

    if (err != OK)
        return err == ERR_STOPPED ? err : refuse(p, "the list of its members cannot be read");
    c = parse_members(&o->task->arena, list, o->token);
    return c.count > 0 && bootstrap_new(&o->task->arena, &c, c.members[0].name, why, sizeof why, &p->founders) == OK
               ? OK
               : refuse(p, "the list of its members is invalid");
}

/* ERR_NOT_FOUND: that gives another cluster ID, with leases and without. `newest` NULL: the point keeps its users. */
static err_t try_choice(struct repeat *p, struct kv_view *point, struct auth_state *newest, enum access_users users)
{
    struct access_choice *c = &p->job.choice;

    for (int drops = 0; drops <= 1; drops++) {
        err_t err;

        auth_state_unref(c->access.auth);
        c->access.auth = newest == NULL ? NULL : auth_state_ref(newest);
        c->access.has_leases = newest != NULL && !drops;
        c->users = users;
        p->job.flags.drop_leases = drops;
        err = access_choose(p->o->task, c, point);
        if (err != OK || backup_job_cluster_id(&p->job, p->founders.cluster_id) == p->origin->cluster)
            return err;
    }
    return ERR_NOT_FOUND;
}

static err_t try_newest(struct repeat *p, const struct backup_restore *r)
{
    struct auth_state *newest;
    err_t err;

    p->job.newer = BACKUP_NEWER_ACCESS;
    err = backup_access_find(p->o->task, &p->job, r);
    if (err != OK || p->job.choice.access.auth == NULL)
        return err ?: ERR_NOT_FOUND;
    newest = auth_state_ref(p->job.choice.access.auth);
    err = try_choice(p, r->view, newest, ACCESS_USERS_NOW);
    if (err == ERR_NOT_FOUND)
        err = try_choice(p, r->view, newest, ACCESS_USERS_THEN);
    auth_state_unref(newest);
    return err;
}

static err_t found_again(void *ctx, const struct backup_restore *r)
{
    struct repeat *p = ctx;
    err_t err = try_choice(p, r->view, NULL, ACCESS_USERS_NOW);

    if (err == ERR_NOT_FOUND)
        err = try_newest(p, r);
    if (err == ERR_NOT_FOUND)
        return refuse(p, "it had other users, leases or members than the backup shows");
    return err ?: backup_job_write_first_state(p->o->task, &p->job, r, &p->founders);
}

static err_t restore_source(struct repeat *p)
{
    const struct origin_replay *o = p->o;
    struct backup_job *j = &p->job;
    err_t err = OK;

    if (!backup_baseless_source(o->catalog, p->origin, &j->goal, &j->route))
        return refuse(p, "the point that it was restored from is missing or corrupt");
    if (j->route.copy.kind != BACKUP_COPY)
        err = origin_replay_run(o, &j->goal);
    j->copy_damaged = false;
    if (err == OK)
        err = backup_job_restore(o->task, j, o->member->disk,
                                 text_printf(&o->task->arena, "%s/member", o->member->path), found_again, p);
    j->goal.copies_before = j->route.copy.last;
    backup_route_deinit(&j->route);
    return err;
}

err_t origin_replay_run(const struct origin_replay *o, const struct backup_goal *goal)
{
    struct repeat p = {o, backup_descent_origin(o->catalog, goal->cluster, goal->writer), .job = {.target = o->target}};
    err_t err = find_founders(&p);

    if (err != OK)
        return err;
    p.job.bump = (int64_t)(p.origin->revision - p.origin->source_revision);
    do
        err = restore_source(&p);
    while (err == ERR_CORRUPT && p.job.copy_damaged && p.job.goal.copies_before != 0);
    access_deinit(&p.job.choice.access);
    return err;
}
