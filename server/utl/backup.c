/* The continuous backup of a cluster (server/backup/): a snapshot file of any moment of it. */
#include <inttypes.h>
#include <pthread.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/os/shell.h"
#include "server/backup/fetch.h"
#include "server/backup/point.h"
#include "server/backup/restore.h"
#include "server/utl/aside.h"
#include "server/utl/backup.h"
#include "server/utl/db_file.h"
#include "server/utl/stored_member.h"

#define DEFAULT_BUMP ((uint64_t)1000000000) /* of `snapshot restore` */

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

static bool includes_writer(const struct backup_catalog *c, const struct backup_range *range, uint64_t writer)
{
    struct backup_history h;
    bool found;

    backup_history_find(c, range->cluster, range->writer, &h);
    found = backup_history_reach(&h, &(struct backup_object){.writer = writer}) != 0;
    backup_history_deinit(&h);
    return found;
}

/* Applies --history. A history is listed under its newest writer, so an ID from before a leader change names an earlier
 * writer of it. */
static err_t find_history(struct utl *u, const struct backup_catalog *c, struct backup_goal *goal)
{
    const char *text = line_text(&u->line, "history");
    struct backup_ranges all;
    uint64_t id;
    size_t count = 0;

    if (!line_read_id(text, &id) || id == 0)
        return utl_misused(u, "invalid --history \"%s\": expected an ID from `orloputl backup list -w table`", text);
    backup_ranges_find(c, goal->cluster, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.ranges[i].writer == goal->writer || !includes_writer(c, &all.ranges[i], id))
            continue;
        goal->cluster = all.ranges[i].cluster;
        goal->writer = all.ranges[i].writer;
        count++;
    }
    backup_ranges_deinit(&all);
    if (count == 1)
        return OK;
    return utl_fail(u, ERR_NOT_FOUND, "history %s %s: take an ID from `orloputl backup list -w table`", text,
                    count == 0 ? "is not in the backup" : "has forked since it was listed");
}

static err_t find_source(struct utl *u, const struct backup_catalog *c, struct backup_goal *goal)
{
    const bool by_history = line_given(&u->line, "history");
    const err_t err = by_history && !line_given(&u->line, "cluster") ? OK : find_cluster(u, c, &goal->cluster);

    return err == OK && by_history ? find_history(u, c, goal) : err;
}

/* Appends to the report how far the route leads before its first corrupt log. */
static void advise_on_corrupt_log(struct utl *u, struct backup_target *t, const struct backup_route *route)
{
    const size_t len = strlen(u->report);
    uint64_t revision = route->copy.revision;
    struct buf object = {0};
    struct bytes rest;
    err_t err = OK;

    for (size_t i = 0; err == OK && i < route->count; i++) {
        err = backup_fetch_log(t, &route->logs[i].log, &object, &rest);
        if (err == OK && route->logs[i].log.revision > revision)
            revision = route->logs[i].log.revision;
    }
    buf_deinit(&object);
    if (err == ERR_CORRUPT)
        snprintf(u->report + len, sizeof u->report - len,
                 "; pass --revision %" PRIu64 " --history %" PRIx64 " to restore the newest state before the damage",
                 revision, route->writer);
}

static err_t find_by_names(struct utl *u, struct backup_target *t, const struct backup_catalog *c,
                           struct backup_goal *goal, struct backup_route *out)
{
    const err_t err = backup_route_find(c, goal, u->report, sizeof u->report, out);

    if (err != ERR_EXISTS || goal->writer != 0 || goal->unix_ms == 0)
        return err;
    goal->writer = backup_point_history(t, c, goal);
    return goal->writer == 0 ? err : backup_route_find(c, goal, u->report, sizeof u->report, out);
}

/* Replaces a route that was found by the times in the names by one to the exact place in that history. */
static err_t refine_route(struct utl *u, struct backup_target *t, const struct backup_catalog *c,
                          struct backup_goal *goal, struct backup_route *route)
{
    err_t err;

    goal->writer = route->writer;
    err = backup_point_find(t, c, clock_unix_ms(), goal, u->report, sizeof u->report);
    if (err == ERR_CORRUPT)
        advise_on_corrupt_log(u, t, route);
    backup_route_deinit(route);
    if (err == ERR_EXISTS)
        backup_ranges_tell(c, goal->cluster, u->report, sizeof u->report);
    return err == OK ? backup_route_find(c, goal, u->report, sizeof u->report, route) : err;
}

/* Applies --allow-diverged. Returns whether base backups remain excluded. */
static bool admit_diverged(const struct utl *u, struct backup_catalog *c)
{
    bool excluded = false;

    for (size_t i = 0; i < c->count; i++) {
        if (c->objects[i].trust == BACKUP_DIVERGED && line_has(&u->line, "allow-diverged"))
            c->objects[i].trust = BACKUP_DISPUTED;
        excluded = excluded || c->objects[i].trust == BACKUP_DIVERGED;
    }
    return excluded;
}

static void warn_about(const struct backup_catalog *c, const struct backup_route *route)
{
    char text[768] = "the cluster was re-created, and this is the newest state of its newest history";

    if (route->copy.trust == BACKUP_DISPUTED)
        fprintf(stderr,
                "Warning: the members' data differed (CORRUPT alarm), and this base backup may be from a member "
                "with wrong data; check the restored data\n");
    if (route->passes_over) {
        backup_ranges_tell(c, route->copy.cluster, text, sizeof text);
        fprintf(stderr, "Warning: %s\n", text);
    }
}

/* Of all clusters, because a restored cluster usually has another ID. */
static uint64_t highest_revision(const struct backup_catalog *c)
{
    uint64_t highest = 0;

    for (size_t i = 0; i < c->count; i++)
        highest = c->objects[i].revision > highest ? c->objects[i].revision : highest;
    return highest;
}

static err_t find_route(struct utl *u, struct backup_target *t, struct backup_goal *goal, struct backup_route *out,
                        uint64_t *highest)
{
    struct backup_catalog c = {0};
    err_t err = utl_backup_catalog(u, t, &c);
    const bool excluded = admit_diverged(u, &c), first_try = goal->writer == 0;

    *highest = highest_revision(&c);
    if (err == OK && first_try)
        err = find_source(u, &c, goal);
    if (err == OK)
        err = find_by_names(u, t, &c, goal, out);
    if (err == OK && backup_goal_is_time(goal) && first_try)
        err = refine_route(u, t, &c, goal, out);
    if (err == OK)
        warn_about(&c, out);
    if (err == ERR_NOT_FOUND && excluded)
        snprintf(u->report + strlen(u->report), sizeof u->report - strlen(u->report),
                 ". Base backups from a member with a CORRUPT alarm were left out; --allow-diverged uses them");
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

static void print_next_step(const char *file, uint64_t revision, uint64_t highest)
{
    const uint64_t ahead = highest > revision ? highest - revision : 0;
    const uint64_t bump = ((ahead + DEFAULT_BUMP / 2) / DEFAULT_BUMP + 1) * DEFAULT_BUMP;

    printf("Next, run this on each member, with its own DIR, NAME and PEER-URL, and a token that no cluster has used:\n"
           "  orloputl snapshot restore %s --data-dir DIR --name NAME --initial-advertise-peer-urls PEER-URL "
           "--initial-cluster NAME=PEER-URL,... --initial-cluster-token TOKEN --bump-revision %" PRIu64 "\n",
           file, bump);
    if (bump != DEFAULT_BUMP)
        fprintf(stderr,
                "Warning: a cluster in this target reached revision %" PRIu64 ". Pass --bump-revision %" PRIu64
                " to `snapshot restore`; the default would reuse revisions that its clients have seen\n",
                highest, bump);
}

/* The tables come to be beside the file, and go when it is there. */
static err_t restore_file(struct utl *u, struct backup_target *t, const struct backup_goal *goal,
                          const struct backup_route *route, const char *file, uint64_t highest, bool *copy_damaged)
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
        if (err == ERR_CORRUPT && !r.copy_damaged)
            advise_on_corrupt_log(u, t, route);
    }
    if (err == OK)
        err = db_file_write(u, here, output.part, r.view, true);
    if (err == OK)
        err = aside_commit(u, &output);
    if (err == OK) {
        backup_time_text(r.unix_ms, when);
        printf("Restored %s: revision %" PRId64 ", as of %s\n", file, kv_view_revision(r.view), when);
        print_next_step(shell_word(&u->arena, file), (uint64_t)kv_view_revision(r.view), highest);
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
    uint64_t highest = 0;
    bool damaged = false;
    err_t err = utl_backup_goal(u, &goal);

    if (err == OK)
        err = utl_backup_open(u, &t);
    utl_progress_begin(u, "restoring");
    while (err == OK) {
        damaged = false;
        err = find_route(u, t, &goal, &route, &highest);
        if (err == OK)
            err = restore_file(u, t, &goal, &route, u->line.args[0], highest, &damaged);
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
