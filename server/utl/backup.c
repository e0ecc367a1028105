/* The continuous backup of a cluster (server/backup/): a snapshot file of any moment of it. */
#include <inttypes.h>
#include <pthread.h>

#include "base/moment.h"
#include "base/os/shell.h"
#include "server/backup/point.h"
#include "server/backup/restore.h"
#include "server/utl/aside.h"
#include "server/utl/backup.h"
#include "server/utl/db_file.h"
#include "server/utl/stored_member.h"

static atomic_bool stop;

/* A target may take minutes to answer, and utl_progress() is asked between two pieces only. */
static void *wait_for_signal(void *ctx)
{
    struct utl *u = ctx;
    int number = 0;

    sigwait(&u->signals, &number);
    u->signal = number;
    atomic_store(&stop, true);
    return NULL;
}

err_t utl_backup_open(struct utl *u, struct backup_target **out)
{
    pthread_t thread;

    if (!line_has(&u->line, "target"))
        return utl_misused(u, "--target is required: use the value of the server's --backup-target");
    if (pthread_create(&thread, NULL, wait_for_signal, u) == 0)
        pthread_detach(thread);
    return backup_target_open(line_text(&u->line, "target"), &stop, u->report, sizeof u->report, out);
}

err_t utl_backup_catalog(struct utl *u, struct backup_target *t, struct backup_catalog *out)
{
    err_t err = backup_catalog_read(t, 0, out);

    return err == OK ? OK : utl_fail(u, err, "%s", backup_target_why(t, err));
}

static err_t find_cluster(struct utl *u, const struct backup_catalog *c, uint64_t *out)
{
    struct backup_ranges all;
    err_t err = OK;

    if (line_given(&u->line, "cluster"))
        return line_read_id(line_text(&u->line, "cluster"), out) && *out != 0
                   ? OK
                   : utl_misused(u,
                                 "invalid --cluster \"%s\": expected a cluster ID as shown by `orloputl backup list`",
                                 line_text(&u->line, "cluster"));
    backup_ranges_find(c, 0, &all);
    if (all.count == 0)
        err = utl_fail(u, ERR_NOT_FOUND, "there is no complete backup in %s", line_text(&u->line, "target"));
    else if (all.ranges[0].cluster != all.ranges[all.count - 1].cluster)
        err = utl_misused(u, "%s contains backups of several clusters: choose one with --cluster",
                          line_text(&u->line, "target"));
    else
        *out = all.ranges[0].cluster;
    backup_ranges_deinit(&all);
    return err;
}

/* Replaces a route that was found by the times in the names by one to the exact place in that history. */
static err_t refine_route(struct utl *u, struct backup_target *t, const struct backup_catalog *c,
                          struct backup_goal *goal, struct backup_route *route)
{
    err_t err;

    goal->writer = route->writer;
    backup_route_deinit(route);
    err = backup_point_find(t, c, moment_now_ms(), goal, u->report, sizeof u->report);
    if (err != OK)
        return err;
    if (u->report[0] != '\0')
        fprintf(stderr, "Warning: %s\n", u->report);
    u->report[0] = '\0';
    return backup_route_find(c, goal, u->report, sizeof u->report, route);
}

static err_t find_route(struct utl *u, struct backup_target *t, struct backup_goal *goal, struct backup_route *out)
{
    struct backup_catalog c = {0};
    err_t err = utl_backup_catalog(u, t, &c);

    if (err == OK && goal->cluster == 0)
        err = find_cluster(u, &c, &goal->cluster);
    if (err == OK)
        err = backup_route_find(&c, goal, u->report, sizeof u->report, out);
    if (err == OK && backup_goal_is_time(goal) && goal->writer == 0)
        err = refine_route(u, t, &c, goal, out);
    backup_catalog_deinit(&c);
    return err;
}

struct tables { /* of a restore that is under way */
    struct utl *u;
    struct kv_place place;
};

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t size,
                         struct kv_backend **out)
{
    const struct tables *t = ctx;
    char path[4096];
    err_t err;

    snprintf(path, sizeof path, "%s/%s", t->place.dir, name);
    err = utl_tables_open(t->u, path, read_only, out);
    if (err != OK)
        snprintf(report, size, "%s", t->u->report);
    return err;
}

static err_t progress(void *ctx, uint64_t done, uint64_t total)
{
    return utl_progress(ctx, done, total);
}

/* The tables come to be beside the file, and go when it is there. */
static err_t restore_file(struct utl *u, struct backup_target *t, const struct backup_goal *goal,
                          const struct backup_route *route, const char *file, bool *copy_damaged)
{
    char path[4096];
    struct aside dir = {0}, output = {0};
    struct disk *here = disk_posix_new(".");
    struct tables tables = {u, {.disk = here, .open = open_tables, .ctx = &tables}};
    struct backup_restore r = {
        .target = t, .route = route, .goal = *goal, .place = &tables.place, .progress = progress, .ctx = u};
    char when[32];
    err_t err = aside_file(u, file, &output);

    snprintf(path, sizeof path, "%s.tables", file);
    if (err == OK)
        err = aside_dir(u, path, &dir);
    if (err == OK) {
        tables.place.dir = dir.part;
        err = backup_restore(&r);
        if (err != OK && err != ERR_STOPPED)
            utl_fail(u, err, "%s", r.report[0] != '\0' ? r.report : err_text(err));
    }
    if (err == OK)
        err = db_file_write(u, here, output.part, r.view, true);
    if (err == OK)
        err = aside_commit(u, &output);
    if (err == OK) {
        backup_time_text(r.unix_ms, when);
        printf("Restored %s: revision %" PRId64 ", as of %s\n"
               "Next, create each member's data directory with `orloputl snapshot restore %s`\n",
               file, kv_view_revision(r.view), when, shell_word(&u->arena, file));
    }
    *copy_damaged = r.copy_damaged;
    backup_restore_close(&r);
    aside_deinit(&dir);
    aside_deinit(&output);
    disk_destroy(here);
    return err;
}

err_t utl_backup_restore(struct utl *u)
{
    struct backup_goal goal = {0};
    struct backup_route route = {0};
    struct backup_target *t = NULL;
    bool damaged = false;
    err_t err = utl_backup_goal(u, &goal);

    if (err == OK)
        err = utl_backup_open(u, &t);
    utl_progress_begin(u, "restoring");
    while (err == OK) {
        err = find_route(u, t, &goal, &route);
        if (err == OK)
            err = restore_file(u, t, &goal, &route, u->line.args[0], &damaged);
        if (err != ERR_CORRUPT || !damaged)
            break;
        fprintf(stderr, "Warning: %s; trying an older base backup\n", u->report);
        goal.copies_before = route.copy.last;
        goal.writer = route.writer;
        backup_route_deinit(&route);
        err = OK;
    }
    utl_progress_end(u);
    backup_route_deinit(&route);
    backup_target_close(t);
    return err;
}
