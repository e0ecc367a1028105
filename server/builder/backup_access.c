#include "server/builder/backup_access.h"

#include "base/encoding/text.h"

struct search {
    struct task *task;
    const struct backup_catalog *catalog;
    const char *scratch;
    struct backup_history history;
    struct backup_job job;
    struct access *found;
    const char *obstacle; /* why the end of the history cannot be read; NULL: it can */
};

/* --- the history --- */

static struct backup_current latest_relative(const struct backup_catalog *c, struct backup_current latest)
{
    const uint64_t cluster = latest.cluster;
    struct backup_ranges all;

    backup_ranges_find(c, 0, &all);
    for (const struct backup_range *r = all.ranges; r < all.ranges + all.count; r++)
        if (r->unix_ms > latest.unix_ms && backup_descent_connects(c, cluster, r->cluster))
            latest = (struct backup_current){.cluster = r->cluster, .writer = r->writer, .unix_ms = r->unix_ms};
    backup_ranges_deinit(&all);
    return latest;
}

static struct backup_current current_history(const struct backup_catalog *c, const struct backup_job *j)
{
    const struct backup_current chosen = {.cluster = j->goal.cluster, .writer = j->route.writer};
    struct backup_current current;
    char unused[256];

    if (backup_descent_current(c, 0, unused, sizeof unused, &current) == OK &&
        (current.cluster == chosen.cluster || backup_descent_connects(c, chosen.cluster, current.cluster)))
        return current;
    return backup_descent_was_replaced(c, chosen.cluster, chosen.writer) ? latest_relative(c, chosen) : chosen;
}

/* --- its newest readable point --- */

/* NULL: there is none. */
static const struct backup_object *newest_copy_before(const struct search *s, uint64_t index)
{
    const struct backup_object *newest = NULL;

    for (const struct backup_object *o = s->catalog->objects; o < s->catalog->objects + s->catalog->count; o++)
        if (o->kind == BACKUP_COPY && o->cluster == s->job.goal.cluster && o->trust != BACKUP_DIVERGED &&
            o->last < index && o->last <= backup_history_reach(&s->history, o) &&
            (newest == NULL || o->last >= newest->last))
            newest = o;
    return newest;
}

static bool is_unreadable(err_t err)
{
    return err == ERR_CORRUPT || err == ERR_NOT_FOUND || err == ERR_VERSION || err == ERR_CONFIG;
}

static err_t take_access(void *ctx, struct kv_view *view)
{
    const struct search *s = ctx;
    const err_t err = access_of_view(view, s->found);

    return err == OK ? OK : task_fail(s->task, err, "cannot read the newest users and leases: %s", err_text(err));
}

/* Sets the goal to the last entry before the log segment that the job could not read. False: it failed at none. */
static bool stop_before_unread(const struct backup_job *j, struct backup_goal *goal)
{
    for (size_t i = 0; i < j->route.count; i++) {
        if (j->unread != &j->route.logs[i].log)
            continue;
        goal->point = (struct backup_point){.index = i == 0 ? j->route.copy.last : j->route.logs[i - 1].last,
                                            .next_index = UINT64_MAX};
        return true;
    }
    return false;
}

static err_t read_from_copy(struct search *s, const struct backup_object *copy)
{
    struct backup_goal goal = s->job.goal;
    bool repeats;
    err_t err;

    do {
        backup_route_from(s->catalog, &s->history, copy, &goal, &s->job.route);
        err = backup_job_visit(s->task, &s->job, s->scratch, take_access, s);
        if (is_unreadable(err) && s->obstacle == NULL)
            s->obstacle = text_printf(&s->task->arena, "%s", s->task->report);
        repeats = is_unreadable(err) && stop_before_unread(&s->job, &goal);
        backup_route_deinit(&s->job.route);
    } while (repeats);
    return err;
}

/* The names alone show a segment that is missing, or has the wrong size. */
static bool ends_at_gap(const struct search *s, uint64_t writer)
{
    const struct backup_goal end = {.cluster = s->job.goal.cluster, .writer = writer};
    struct backup_route route = {0};
    char unused[256];
    const err_t err = backup_route_find(s->catalog, &end, unused, sizeof unused, &route);

    backup_route_deinit(&route);
    return err == ERR_NOT_FOUND;
}

/* OK also if nothing is readable. */
static err_t read_newest(struct search *s, uint64_t writer)
{
    const struct backup_object *copy;
    err_t err = ERR_NOT_FOUND;

    backup_history_find(s->catalog, s->job.goal.cluster, writer, &s->history);
    for (uint64_t before = UINT64_MAX; is_unreadable(err) && (copy = newest_copy_before(s, before)) != NULL;
         before = copy->last)
        err = read_from_copy(s, copy);
    backup_history_deinit(&s->history);
    if (err != OK && !is_unreadable(err))
        return err;
    if (s->obstacle == NULL && (err != OK || ends_at_gap(s, writer)))
        s->obstacle = "a log segment or base backup is missing or unusable";
    s->task->report[0] = '\0';
    return OK;
}

static const char *warning_of(const struct search *s, const char *source)
{
    struct arena *a = &s->task->arena;

    if (s->found->auth == NULL)
        return text_printf(a,
                           "no point of the backup's current history is readable (%s). So the users, roles, quota "
                           "rules, authentication and leases are those of the restored point: repeat any later change",
                           s->obstacle);
    if (s->obstacle == NULL)
        return NULL;
    return text_printf(a, "a newer part of the backup is unreadable (%s). Users, roles and leases are read from %s",
                       s->obstacle, source);
}

err_t backup_access_find(struct task *task, const struct backup_catalog *c, struct backup_job *j, const char *scratch,
                         const char **warning)
{
    const struct backup_current current = current_history(c, j);
    const bool is_chosen = current.cluster == j->goal.cluster && current.writer == j->route.writer;
    struct search s = {task, c, scratch, .job = {.target = j->target, .goal.cluster = current.cluster},
                       .found = &j->choice.access};
    char when[32];
    err_t err;

    *warning = NULL;
    if (is_chosen && j->goal.revision == 0 && j->goal.unix_ms == 0)
        return OK;
    err = read_newest(&s, current.writer);
    if (err != OK)
        return err;
    /* A cluster that was re-created, or resumed from older data, lacks leases that have not ended. */
    if (!is_chosen && !backup_descent_was_replaced(c, j->goal.cluster, j->route.writer))
        j->choice.access.has_leases = false;
    backup_time_text(s.job.unix_ms, when);
    j->choice.source = text_printf(&task->arena, "the backup as of %s", when);
    *warning = warning_of(&s, j->choice.source);
    return OK;
}
