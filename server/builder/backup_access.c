#include "server/builder/backup_access.h"

#include "base/encoding/text.h"
#include "server/backup/descendant.h"
#include "server/builder/keyless_replay.h"

struct search {
    const struct backup_job *job;
    struct backup_catalog catalog; /* borrowed */
    struct backup_ancestor point;
    struct keyless_replay replay;
    const char *obstacle; /* why the end of a history cannot be read; NULL: each can */
};

/* --- the current history --- */

static struct backup_current latest_relative(const struct backup_catalog *c, struct backup_current latest)
{
    const uint64_t cluster = latest.cluster;
    struct backup_ranges all;

    backup_ranges_find(c, 0, &all);
    for (const struct backup_range *r = all.ranges; r < all.ranges + all.count; r++)
        if (r->copies > 0 && r->unix_ms > latest.unix_ms && backup_descent_connects(c, cluster, r->cluster))
            latest = (struct backup_current){.cluster = r->cluster, .writer = r->writer, .unix_ms = r->unix_ms};
    backup_ranges_deinit(&all);
    return latest;
}

static bool is_same(struct backup_current a, struct backup_current b)
{
    return a.cluster == b.cluster && a.writer == b.writer;
}

static bool has_copy(const struct backup_catalog *c, struct backup_current end)
{
    struct backup_history h;
    bool has;

    backup_history_find(c, end.cluster, end.writer, &h);
    has = backup_history_copy(&h, c, end.cluster) != NULL;
    backup_history_deinit(&h);
    return has;
}

/* The users of a history are read from a base backup, or from the point. */
static struct backup_current current_history(struct search *s)
{
    const struct backup_catalog *c = &s->catalog;
    const struct backup_current chosen = {.cluster = s->job->goal.cluster, .writer = s->job->route.writer};
    struct backup_current current;
    char unused[256];

    if (backup_descent_current(c, 0, unused, sizeof unused, &current) == OK &&
        (current.cluster == chosen.cluster || backup_descent_connects(c, chosen.cluster, current.cluster))) {
        if (is_same(current, chosen) || has_copy(c, current))
            return current;
        s->obstacle = "the newest history has no base backup";
    }
    return backup_descent_was_replaced(c, chosen.cluster, chosen.writer) ? latest_relative(c, chosen) : chosen;
}

/* --- the newest readable state of a history --- */

/* NULL: there is none. */
static const struct backup_object *newest_copy_before(const struct backup_catalog *c, uint64_t cluster,
                                                      const struct backup_history *h, uint64_t index)
{
    const struct backup_span all = backup_catalog_cluster(c, cluster);
    const struct backup_object *newest = NULL;

    BACKUP_SPAN_EACH(o, all)
        if (o->kind == BACKUP_COPY && o->trust != BACKUP_DIVERGED && o->last < index &&
            o->last <= backup_history_reach(h, o) && (newest == NULL || o->last >= newest->last))
            newest = o;
    return newest;
}

/* The names alone show a segment that is missing, or has the wrong size. */
static bool ends_at_gap(const struct backup_catalog *c, struct backup_current end)
{
    const struct backup_goal goal = {.cluster = end.cluster, .writer = end.writer};
    struct backup_route route = {0};
    char unused[256];
    const err_t err = backup_route_find(c, &goal, unused, sizeof unused, &route);

    backup_route_deinit(&route);
    return err == ERR_NOT_FOUND;
}

static err_t read_from(struct search *s, const struct backup_history *h, const struct backup_object *base,
                       struct access *out)
{
    struct backup_route route;
    err_t err;

    backup_route_from(&s->catalog, h, base, &(struct backup_goal){.cluster = base->cluster}, &route);
    err = keyless_replay_run(&s->replay, &route, out);
    s->obstacle = s->obstacle ?: s->replay.obstacle;
    backup_route_deinit(&route);
    return err;
}

/* Begins at the newest readable base backup, or at the point itself if that is later. OK also if nothing is readable. */
static err_t read_end(struct search *s, struct backup_current end, struct access *out)
{
    const struct backup_object point = {.cluster = end.cluster,
                                        .kind = BACKUP_LOG,
                                        .last = s->point.index,
                                        .revision = s->point.revision,
                                        .unix_ms = s->job->unix_ms};
    const struct backup_object *copy;
    struct backup_history h;
    bool has_point;
    err_t err = OK;

    backup_history_find(&s->catalog, end.cluster, end.writer, &h);
    has_point = backup_descendant_has_point(&s->catalog, &s->point, end.cluster, &h);
    for (uint64_t before = UINT64_MAX; err == OK && out->auth == NULL; before = copy->last) {
        copy = newest_copy_before(&s->catalog, end.cluster, &h, before);
        if (copy == NULL || (has_point && copy->last <= point.last))
            break;
        err = read_from(s, &h, copy, out);
    }
    if (err == OK && out->auth == NULL && has_point)
        err = read_from(s, &h, &point, out);
    backup_history_deinit(&h);
    if (s->obstacle == NULL && (out->auth == NULL || ends_at_gap(&s->catalog, end)))
        s->obstacle = "a log segment or base backup is missing or unusable";
    return err;
}

/* --- both parts of the access --- */

static bool is_point_at_end(const struct backup_job *j, struct backup_current history)
{
    return history.cluster == j->goal.cluster && history.writer == j->route.writer && j->goal.revision == 0 &&
           j->goal.unix_ms == 0;
}

static void describe(struct arena *a, const struct search *s, const struct access *read, struct access_choice *c)
{
    char when[32];

    backup_time_text(read->unix_ms, when);
    c->source = text_printf(a, "the backup as of %s", when);
    if (s->job->newer == BACKUP_NEWER_LEASES)
        return;
    if (read->auth == NULL)
        c->warning =
            text_printf(a,
                        "no point of the backup's current history is readable (%s). So the users, roles, quota "
                        "rules and authentication are those of the restored point: repeat any later change",
                        s->obstacle);
    else if (s->obstacle != NULL)
        c->warning =
            text_printf(a, "a newer part of the backup is unreadable (%s). Users, roles and leases are read from %s",
                        s->obstacle, c->source);
}

static err_t find_both(struct search *s, struct access_choice *c)
{
    const struct backup_job *j = s->job;
    const struct backup_current current = current_history(s);
    const struct backup_current descendant = backup_descendant_newest(&s->catalog, &s->point, current);
    const bool takes_users = j->newer == BACKUP_NEWER_ACCESS, are_apart = takes_users && !is_same(current, descendant);
    struct access users = {0};
    err_t err = OK;

    if (is_point_at_end(j, current))
        return OK;
    if (!is_point_at_end(j, descendant))
        err = read_end(s, descendant, &c->access);
    if (err == OK && are_apart)
        err = read_end(s, current, &users);
    describe(&s->replay.task->arena, s, are_apart ? &users : &c->access, c);
    if (are_apart || !takes_users) {
        auth_state_unref(c->access.auth);
        c->access.auth = users.auth;
        users.auth = NULL;
    }
    access_deinit(&users);
    return err;
}

err_t backup_access_find(struct task *task, struct backup_job *j, const struct backup_restore *r)
{
    struct search s = {.job = j,
                       .point = {&j->route, j->index, (uint64_t)j->revision},
                       .replay = {task, j->target, r->view, r->place->disk,
                                  .scratch = text_printf(&task->arena, "%s/newest", r->place->dir)}};
    struct backup_catalog all = {0};
    err_t err = j->newer_in == NULL ? backup_catalog_read(j->target, 0, &all) : OK;

    if (err != OK)
        return task_fail(task, err, "%s", backup_target_why(j->target, err));
    s.catalog = j->newer_in == NULL ? all : *j->newer_in;
    s.catalog.founding = j->founding;
    access_deinit(&j->choice.access);
    err = find_both(&s, &j->choice);
    backup_catalog_deinit(&all);
    return err;
}
