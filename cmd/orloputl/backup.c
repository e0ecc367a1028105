/* The continuous backup of a cluster (server/backup/): a snapshot file or a data directory of any moment of it. */
#include <inttypes.h>
#include <pthread.h>
#include <string.h>

#include "admin/managed/settings_record.h"
#include "base/encoding/text.h"
#include "base/history_id.h"
#include "base/json/write.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "base/os/shell.h"
#include "base/revision_raise.h"
#include "cmd/orloputl/backup.h"
#include "cmd/orloputl/new_cluster.h"
#include "cmd/orloputl/output_file.h"
#include "cmd/orloputl/restore_access.h"
#include "cmd/orloputl/restore_flags.h"
#include "server/backup/deleted.h"
#include "server/backup/fetch.h"
#include "server/backup/point.h"
#include "server/builder/stored_member.h"

static atomic_bool stop;
static struct backup_keys *keys;

/* A target may take minutes to respond, and task_progress() runs only between two parts. */
static void *wait_for_signal(void *ctx)
{
    struct utl *u = ctx;
    int number = 0;

    sigwait(&u->task.signals, &number);
    u->task.signal = number;
    atomic_store(&stop, true);
    return NULL;
}

err_t utl_backup_time_flag(struct utl *u, const char *flag, const char *text, uint64_t *unix_ms)
{
    uint64_t at_ms = 0;
    char why[256];

    if (text != NULL && moment_parse(text, clock_unix_ms(), &at_ms, why, sizeof why) != OK)
        return utl_misused(u, "--%s: %s", flag, why);
    *unix_ms = at_ms;
    return OK;
}

err_t utl_backup_open(struct utl *u, struct backup_target **out)
{
    err_t err = utl_backup_take_host(u);
    struct backup_access access = {.url = u->backup.target, .instance_role = u->backup.uses_instance_role};
    pthread_t thread;

    if (err != OK)
        return err;
    if (access.url == NULL || *access.url == '\0')
        return utl_misused(u, "--target is required: use the value of the server's --backup-target");
    if (u->backup.key_file != NULL && *u->backup.key_file == '\0')
        return utl_misused(u, "--backup-key-file is empty");
    if (u->backup.bucket_as_of != NULL && !backup_url_is_s3(access.url))
        return utl_misused(u, "--bucket-as-of requires a target of the form s3://BUCKET/PREFIX");
    if (pthread_create(&thread, NULL, wait_for_signal, u) == 0)
        pthread_detach(thread);
    err = backup_keys_load(u->backup.key_file ?: "", u->task.report, sizeof u->task.report, &keys);
    if (err != OK && u->run == utl_backup_verify)
        u->failure = ORLOPUTL_WRONG_KEY;
    access.keys = keys;
    if (err == OK)
        err = backup_target_open(&access, &stop, u->task.report, sizeof u->task.report, out);
    return err == OK ? utl_backup_time_flag(u, "bucket-as-of", u->backup.bucket_as_of, &(*out)->versions_unix_ms) : err;
}

void utl_backup_close(struct backup_target *t)
{
    backup_target_close(t);
    backup_keys_free(keys);
    keys = NULL;
}

err_t utl_backup_catalog(struct utl *u, struct backup_target *t, struct backup_catalog *out)
{
    err_t err = backup_catalog_read(t, 0, out);

    out->founding = u->founding;
    return err == OK ? OK : utl_fail(u, err, "%s", backup_target_why(t, err));
}

err_t utl_backup_cluster(struct utl *u, uint64_t *out)
{
    const char *text = u->backup.cluster;

    if (line_read_id(text, out) && *out != 0)
        return OK;
    return utl_misused(u, "invalid --cluster \"%s\": expected a cluster ID as shown by `orloputl backup list`", text);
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

/* Whether another history contains the range's branch, and includes this writer too. */
static bool is_side_branch(const struct backup_catalog *c, const struct backup_range *range, uint64_t writer)
{
    const struct backup_range longer = {.cluster = range->cluster,
                                        .writer = backup_history_main(c, range->cluster, range->writer)};

    return longer.writer != range->writer && includes_writer(c, &longer, writer);
}

/* Applies --history. A history is listed under its newest writer, so an ID from before a leader change names an earlier
 * writer of it. */
static err_t find_history(struct utl *u, const struct backup_catalog *c, const char *text, struct backup_goal *goal)
{
    struct backup_ranges all;
    uint64_t id;
    size_t count = 0;

    if (!line_read_id(text, &id) || id == 0)
        return utl_misused(u, "invalid --history \"%s\": expected an ID from `orloputl backup list -w table`", text);
    backup_ranges_find(c, goal->cluster, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (all.ranges[i].writer == goal->writer || !includes_writer(c, &all.ranges[i], id))
            continue;
        if (all.ranges[i].writer != id && is_side_branch(c, &all.ranges[i], id))
            continue;
        goal->cluster = all.ranges[i].cluster;
        goal->writer = all.ranges[i].writer;
        count++;
        if (goal->writer == id) { /* a forked writer is also a part of its copy's history */
            count = 1;
            break;
        }
    }
    backup_ranges_deinit(&all);
    if (count == 1)
        return OK;
    return utl_fail(u, ERR_NOT_FOUND, "history %s %s: take an ID from `orloputl backup list -w table`", text,
                    count == 0 ? "is not in the backup" : "has forked since it was listed");
}

/* NULL: the running cluster's history is not known, or the goal is from before it, such as a time before a rollback. */
static const char *running_history(struct utl *u, const struct backup_goal *goal)
{
    const Orloputl__Running *r = u->backup.running;

    if (r == NULL || r->history == 0 || (goal->revision != 0 && goal->revision < r->first_revision) ||
        (goal->unix_ms != 0 && goal->unix_ms < history_id_start_ms(r->history)))
        return NULL;
    return text_printf(&u->task.arena, "%" PRIx64, r->history);
}

static err_t find_source(struct utl *u, const struct backup_catalog *c, struct backup_goal *goal)
{
    const char *history = u->backup.history ?: running_history(u, goal);
    const err_t err = u->backup.cluster != NULL ? utl_backup_cluster(u, &goal->cluster) : OK;

    if (u->backup.cluster == NULL && u->backup.history == NULL && u->backup.running != NULL) {
        goal->cluster = u->backup.running->cluster;
        goal->follows_restores = goal->cluster != 0;
    }
    return err == OK && history != NULL ? find_history(u, c, history, goal) : err;
}

/* Appends to the report how far the route leads before its first corrupt log. */
static void advise_on_corrupt_log(struct utl *u, struct backup_target *t, const struct backup_route *route)
{
    const size_t len = strlen(u->task.report);
    uint64_t revision = route->copy.revision;
    struct backup_log_reader reader = {0};
    struct bytes rest;
    err_t err = OK;

    for (size_t i = 0; err == OK && i < route->count; i++) {
        err = backup_fetch_log(t, &route->logs[i].log, &reader, &rest);
        if (err == OK && route->logs[i].log.revision > revision)
            revision = route->logs[i].log.revision;
    }
    backup_log_reader_deinit(&reader);
    if (err == ERR_CORRUPT)
        snprintf(u->task.report + len, sizeof u->task.report - len,
                 "; pass --revision %" PRIu64 " --history %" PRIx64
                 " to restore the newest state before the damage (in orlopctl, that revision with --backup-history)",
                 revision, route->writer);
}

static void advise_on_early_time(struct utl *u, const struct backup_catalog *c, const struct backup_goal *goal)
{
    const size_t len = strlen(u->task.report);
    struct backup_ranges all;

    backup_ranges_find(c, goal->cluster, &all);
    if (all.count == 1 && goal->unix_ms != 0 && goal->unix_ms < all.ranges[0].from_unix_ms)
        snprintf(u->task.report + len, sizeof u->task.report - len, "; give a later time");
    backup_ranges_deinit(&all);
}

static err_t find_by_names(struct utl *u, struct backup_target *t, const struct backup_catalog *c,
                           struct backup_goal *goal, struct backup_route *out)
{
    const err_t err = backup_choose(c, NULL, goal, u->task.report, sizeof u->task.report, out);

    u->misused = err == ERR_EXISTS && goal->cluster == 0;
    if (err == ERR_NOT_FOUND && !backup_catalog_has_copy(c))
        return utl_fail(u, err, "there is no complete backup in %s", u->backup.target);
    if (err == ERR_NOT_FOUND)
        advise_on_early_time(u, c, goal);
    if (err != ERR_EXISTS || u->misused || goal->writer != 0 || goal->unix_ms == 0)
        return err;
    goal->writer = backup_point_history(t, c, goal);
    return goal->writer == 0 ? err : backup_route_find(c, goal, u->task.report, sizeof u->task.report, out);
}

/* Replaces a route that was found by the times in the names by one to the exact place in that history. */
static err_t refine_route(struct utl *u, struct backup_target *t, const struct backup_catalog *c,
                          struct backup_goal *goal, struct backup_route *route)
{
    err_t err;

    goal->writer = route->writer;
    err = backup_point_find(t, c, clock_unix_ms(), goal, u->task.report, sizeof u->task.report);
    if (err == ERR_CORRUPT)
        advise_on_corrupt_log(u, t, route);
    backup_route_deinit(route);
    if (err == ERR_EXISTS)
        backup_ranges_tell(c, goal->cluster, u->task.report, sizeof u->task.report);
    return err == OK ? backup_route_find(c, goal, u->task.report, sizeof u->task.report, route) : err;
}

/* Applies --allow-diverged. Returns whether base backups remain excluded. */
static bool admit_diverged(const struct utl *u, struct backup_catalog *c)
{
    bool excluded = false;

    for (size_t i = 0; i < c->count; i++) {
        if (c->objects[i].trust == BACKUP_DIVERGED && u->backup.allows_diverged)
            c->objects[i].trust = BACKUP_DISPUTED;
        excluded = excluded || c->objects[i].trust == BACKUP_DIVERGED;
    }
    return excluded;
}

static void warn_of_other_histories(const struct backup_catalog *c, const struct backup_goal *goal,
                                    const struct backup_route *route)
{
    char text[896] = "this is the end of the newest of several histories. It may lack earlier data if the cluster "
                     "was re-created or resumed from older data";

    if (goal->revision != 0)
        snprintf(text, sizeof text,
                 "this is revision %" PRId64 " of history %" PRIx64 ". Another history may have used that revision for "
                 "other writes, and the backup does not hold those",
                 goal->revision, route->writer);
    backup_ranges_tell(c, 0, text, sizeof text);
    fprintf(stderr, "Warning: %s\n", text);
}

static void warn_about(const struct backup_catalog *c, const struct backup_goal *goal, const struct backup_route *route)
{
    if (route->copy.trust == BACKUP_DISPUTED)
        fprintf(stderr,
                "Warning: the members' data differed (CORRUPT alarm), and this base backup may be from a member "
                "with wrong data; check the restored data\n");
    if (route->passes_over)
        warn_of_other_histories(c, goal, route);
}

/* Replaces the catalog by that of all versions, if they have a base backup. */
static bool take_deleted(struct backup_target *t, struct backup_catalog *c)
{
    struct backup_catalog all;

    if (!backup_deleted_read(t, c, &all))
        return false;
    t->versions_unix_ms = UINT64_MAX;
    backup_catalog_deinit(c);
    *c = all;
    return true;
}

static void warn_of_deleted(const char *what)
{
    fprintf(stderr,
            "Warning: %s was deleted, so the bucket's noncurrent versions are read. If objects were also "
            "overwritten or added, pass --bucket-as-of with a time before that\n",
            what);
}

err_t utl_backup_catalog_or_deleted(struct utl *u, struct backup_target *t, struct backup_catalog *c)
{
    const err_t err = utl_backup_catalog(u, t, c);

    if (err != OK || backup_catalog_has_copy(c))
        return err;
    if (take_deleted(t, c))
        warn_of_deleted("the backup");
    else if (t->report[0] != '\0')
        fprintf(stderr, "Warning: cannot search the bucket's versions for a deleted backup: %s\n", t->report);
    return OK;
}

/* For the retention after its end, a deleted history keeps an empty one from being restored; later it gives a warning. A
 * target does not record its cluster's --backup-retention, so this takes the default. */
static err_t check_deleted(struct utl *u, struct backup_target *t, const struct backup_catalog *c,
                           const struct backup_route *route)
{
    char text[512];
    const err_t err =
        backup_deleted_check(t, c, route, clock_unix_ms() - BACKUP_RETENTION_DEFAULT_MS, text, sizeof text);

    if (err == OK && text[0] != '\0')
        fprintf(stderr, "Warning: %s\n", text);
    return err == OK ? OK : utl_fail(u, err, "%s", text);
}

static void warn_of_deleted_end(struct backup_target *t, const struct backup_route *route)
{
    char text[512];

    if (backup_deleted_end(t, route, text, sizeof text))
        fprintf(stderr, "Warning: %s\n", text);
}

void utl_backup_explain_choice(struct utl *u, struct backup_target *t, const struct backup_catalog *c)
{
    struct backup_route route = {0};
    err_t err = backup_choose(c, NULL, &(struct backup_goal){0}, u->task.report, sizeof u->task.report, &route);

    if (err == OK)
        err = check_deleted(u, t, c, &route);
    /* Scripts that read both outputs take every line for a range, and several ranges speak for themselves. */
    if (err == ERR_EXISTS && (route.writer != 0 || u->run != utl_backup_list || utl_is_for_people(u)))
        fprintf(stderr, "Warning: `orloputl backup restore` would refuse: %s\n", u->task.report);
    u->task.report[0] = '\0';
    backup_route_deinit(&route);
}

static err_t find_in_catalog(struct utl *u, struct backup_target *t, const struct backup_catalog *c,
                             struct backup_goal *goal, struct backup_route *out)
{
    const bool first_try = goal->writer == 0;
    err_t err = first_try ? find_source(u, c, goal) : OK;

    if (err == OK)
        err = find_by_names(u, t, c, goal, out);
    return err == OK && backup_goal_is_time(goal) && first_try ? refine_route(u, t, c, goal, out) : err;
}

/* A history that the flags name needs no look at the deleted ones. */
static err_t find_in_any_version(struct utl *u, struct backup_target *t, struct backup_catalog *c,
                                 struct backup_goal *goal, struct backup_route *out)
{
    const struct backup_goal asked = *goal;
    const bool is_newest =
        goal->revision == 0 && goal->unix_ms == 0 && u->backup.history == NULL && running_history(u, goal) == NULL;
    err_t err = find_in_catalog(u, t, c, goal, out);

    if (err == OK && is_newest && u->run != utl_backup_log) {
        warn_of_deleted_end(t, out);
        return check_deleted(u, t, c, out);
    }
    if (err != ERR_NOT_FOUND || !backup_catalog_has_copy(c) || !take_deleted(t, c))
        return err;
    *goal = asked;
    admit_diverged(u, c);
    err = find_in_catalog(u, t, c, goal, out);
    if (err == OK)
        warn_of_deleted("that point");
    return err;
}

static err_t find_route(struct utl *u, struct backup_job *j)
{
    struct backup_catalog c = {0};
    err_t err = utl_backup_catalog_or_deleted(u, j->target, &c);
    const bool excluded = admit_diverged(u, &c);

    if (err == OK)
        err = find_in_any_version(u, j->target, &c, &j->goal, &j->route);
    backup_job_survey(j, &c);
    if (err == OK)
        warn_about(&c, &j->goal, &j->route);
    if (err == ERR_NOT_FOUND && u->other_backups != NULL)
        fputs(u->other_backups, stderr);
    if ((err == ERR_NOT_FOUND || err == ERR_EXISTS) && excluded)
        snprintf(u->task.report + strlen(u->task.report), sizeof u->task.report - strlen(u->task.report),
                 ". Base backups from a member with a CORRUPT alarm were left out; --allow-diverged uses them");
    if (err == ERR_NOT_FOUND && (u->backup.cluster != NULL || j->goal.follows_restores) &&
        backup_has_other_cluster(&c, j->goal.cluster))
        snprintf(u->task.report + strlen(u->task.report), sizeof u->task.report - strlen(u->task.report),
                 ". The target has backups of other clusters: `orloputl backup list` shows them, and --cluster "
                 "selects one");
    backup_catalog_deinit(&c);
    return err;
}

static void print_file(struct utl *u, const char *file, const struct backup_job *j)
{
    const int64_t bump = backup_job_bump(j);
    const bool is_for_etcd = u->task.etcd_version != NULL;
    char flags[64] = "", when[32];

    backup_time_text(j->unix_ms, when);
    printf("%sRestored %s: revision %" PRId64 ", as of %s\n", j->choice.text, file, j->revision, when);
    /* orloputl's default also rises to the clock, which an explicit bump turns off. */
    if (is_for_etcd || bump != REVISION_BUMP_OF_RESTORE)
        snprintf(flags, sizeof flags, " --bump-revision %" PRId64 "%s", bump, is_for_etcd ? " --mark-compacted" : "");
    printf("Next, run this on each member, with its own DIR, NAME and PEER-URL, and a token that no cluster has used:\n"
           "  %s snapshot restore %s --data-dir DIR --name NAME --initial-advertise-peer-urls PEER-URL "
           "--initial-cluster NAME=PEER-URL,... --initial-cluster-token TOKEN%s\n",
           is_for_etcd ? "etcdutl" : "orloputl", shell_word(&u->task.arena, file), flags);
}

static void print_file_as_json(const char *file, const struct backup_job *j)
{
    struct buf json = {0};

    json_begin_object(&json, NULL);
    json_write_text(&json, "file", file);
    json_write_int(&json, "revision", j->revision);
    json_write_uint(&json, "unixMs", j->unix_ms);
    json_write_int(&json, "bumpRevision", backup_job_bump(j));
    json_write_text(&json, "access", j->choice.text);
    utl_print_json(&json);
}

static void warn_of_needed_bump(const struct backup_job *j)
{
    const int64_t bump = backup_job_bump(j);

    if (bump != REVISION_BUMP_OF_RESTORE)
        fprintf(stderr,
                "Warning: a cluster in this target reached revision %" PRIu64 ". Pass --bump-revision %" PRId64
                " to `snapshot restore`; the default would reuse revisions that its clients have seen\n",
                j->highest, bump);
}

/* The database is built beside the file. */
static err_t restore_file(struct utl *u, struct backup_job *j, const char *file)
{
    struct output_file dir = {0}, output = {0};
    err_t err = output_file_begin(u, file, &output);

    if (err == OK)
        err = output_dir_begin(u, output_scratch_path(u, &output, ".tables"), &dir);
    if (err == OK)
        err = backup_job_write_file(&u->task, j, dir.part, output.part);
    if (err == OK)
        err = output_file_commit(u, &output);
    if (err == OK && utl_wants_json(u))
        print_file_as_json(file, j);
    else if (err == OK)
        print_file(u, file, j);
    if (err == OK)
        warn_of_needed_bump(j);
    output_file_deinit(&dir);
    output_file_deinit(&output);
    return err;
}

static void print_member(const char *data_dir, const char *kept, const struct backup_job *j,
                         const struct config *config)
{
    char when[32];

    fputs(j->choice.text, stdout);
    if (*kept != '\0')
        printf("Moved the old data to %s/%s\n", data_dir, kept);
    backup_time_text(j->unix_ms, when);
    printf("Restored revision %" PRId64 ", as of %s, to %s: member %s (%" PRIx64 ") of cluster %" PRIx64
           ", revision %" PRId64 "\n",
           j->revision, when, data_dir, config->name, j->member_id, j->cluster_id, j->revision + j->bump);
    restore_flags_print(&j->flags, j->dropped_keys);
    if (config->initial_member_count > 1)
        printf("Restore all members before you start one. Each must print the same cluster ID.\n");
}

static void print_member_as_json(const char *kept, const struct backup_job *j)
{
    struct buf json = {0};

    json_begin_object(&json, NULL);
    json_write_int(&json, "revision", j->revision);
    json_write_uint(&json, "unixMs", j->unix_ms);
    json_write_int(&json, "newRevision", j->revision + j->bump);
    json_write_hex(&json, "cluster", j->cluster_id);
    json_write_hex(&json, "member", j->member_id);
    json_write_text(&json, "oldData", kept);
    json_write_text(&json, "access", j->choice.text);
    utl_print_json(&json);
}

static void warn_of_reused_revisions(const struct backup_job *j)
{
    if (j->bump > 0 && !j->flags.leader_rises && (uint64_t)j->revision + (uint64_t)j->bump <= j->highest)
        fprintf(stderr,
                "Warning: a cluster in this target reached revision %" PRIu64
                ", so this --bump-revision reuses revisions that its clients have seen\n",
                j->highest);
}

static err_t restore_member(struct utl *u, struct backup_job *j, const struct config *config)
{
    const char *data_dir = u->options.data_dir;
    struct new_member m = {0};
    err_t err =
        new_member_begin(&u->task, data_dir, u->options.wal_dir, u->options.sets_aside ? DIR_REPLACE : DIR_RESTORE, &m);

    if (err == OK)
        err = backup_job_fill_member(&u->task, j, config, &m);
    if (err == OK)
        err = new_member_commit(&u->task, &m);
    if (err == OK && u->request != NULL)
        err = utl_send_facts(
            u, (Orloputl__Facts){.revision = j->revision, .unix_ms = (int64_t)j->unix_ms, .access = j->choice.text});
    else if (err == OK && utl_wants_json(u))
        print_member_as_json(m.keep_as, j);
    else if (err == OK)
        print_member(data_dir, m.keep_as, j, config);
    new_member_deinit(&m);
    if (err == OK)
        warn_of_reused_revisions(j);
    return err;
}

/* The cluster stays zeroed if the output is a file. */
static err_t read_output(struct utl *u, struct backup_job *j, struct new_cluster *cluster)
{
    static const char *const of_member[] = {"wal-dir",
                                            "name",
                                            "initial-cluster",
                                            "initial-cluster-token",
                                            "initial-advertise-peer-urls",
                                            "bump-revision",
                                            "set-aside",
                                            "raise-to-time",
                                            "drop-leases"};
    const bool to_member = *u->options.data_dir != '\0';
    err_t err;

    if (to_member == (u->options.argument != NULL))
        return utl_misused(u, "backup restore requires either FILE or --data-dir");
    for (size_t i = 0; !to_member && i < ARRAY_LEN(of_member); i++)
        if (line_given(&u->line, of_member[i]))
            return utl_misused(u, "--%s requires --data-dir", of_member[i]);
    if (!to_member)
        return utl_read_etcd_version(u);
    if (line_given(&u->line, "etcd-version"))
        return utl_misused(u, "--etcd-version requires FILE, because only orlop can start on a --data-dir");
    if (u->options.bump < 0)
        return utl_misused(u, "--bump-revision must not be negative");
    j->bump = u->options.has_bump ? u->options.bump : BACKUP_BUMP_AUTO;
    err = new_cluster_init(u, cluster);
    if (err == OK)
        err = restore_flags_read(u, cluster->bootstrap.member_count, &j->flags);
    return err == OK ? task_assume_owner(&u->task, u->options.data_dir) : err;
}

err_t utl_backup_find_route(struct utl *u, struct backup_job *j)
{
    return j->route.writer != 0 ? OK : find_route(u, j);
}

err_t utl_backup_on_route(struct utl *u, struct backup_job *j, utl_backup_work *work, void *ctx)
{
    for (;;) {
        err_t err = utl_backup_find_route(u, j);

        j->copy_damaged = j->log_damaged = false;
        if (err == OK)
            err = work(u, j, ctx);
        if (j->choice.warning != NULL)
            fprintf(stderr, "Warning: %s\n", j->choice.warning);
        if (j->log_damaged)
            advise_on_corrupt_log(u, j->target, &j->route);
        if (!j->copy_damaged)
            return err;
        fprintf(stderr, "Warning: %s; trying an older base backup\n", u->task.report);
        j->goal.copies_before = j->route.copy.last;
        j->goal.writer = j->route.writer;
        backup_route_deinit(&j->route);
        j->route = (struct backup_route){0};
    }
}

err_t utl_backup_at_point(struct utl *u, struct backup_job *j, const char *what, utl_backup_work *work, void *ctx)
{
    err_t err = utl_backup_goal(u, u->backup.moment, &j->goal);

    if (err == OK)
        err = utl_backup_open(u, &j->target);
    if (err == OK && u->backup.allows_unencrypted)
        j->target->accepts_plain = true;
    if (err == OK)
        j->target->hides_key_file = u->backup.hides_key_file;
    task_progress_begin(&u->task, what);
    if (err == OK)
        err = utl_backup_on_route(u, j, work, ctx);
    task_progress_end(&u->task);
    backup_route_deinit(&j->route);
    utl_backup_close(j->target);
    return err;
}

static err_t restore(struct utl *u, struct backup_job *j, void *config)
{
    restore_access_from_backup(u, j);
    return config != NULL ? restore_member(u, j, config) : restore_file(u, j, u->options.argument);
}

err_t utl_backup_restore(struct utl *u)
{
    struct backup_job j = {0};
    struct new_cluster cluster = {0};
    err_t err;

    err = restore_access_read_users(u, &j.choice) ?: read_output(u, &j, &cluster);
    if (err == OK)
        err = utl_backup_at_point(u, &j, "restoring", restore, cluster.config);
    new_cluster_deinit(&cluster);
    access_deinit(&j.choice.access);
    return err;
}
