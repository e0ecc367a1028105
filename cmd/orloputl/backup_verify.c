/* `orloputl backup verify`: proves that every point of a continuous backup since some time can be restored.
 *
 * The names show what is missing, and the contents what is corrupt. The cluster may be writing the backup meanwhile. */
#include <inttypes.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "cmd/orloputl/reading.h"
#include "server/backup/holes.h"
#include "server/backup/origin.h"
#include "server/backup/verify.h"

enum { LIST_AGAIN_S = 1 };

struct problem {
    enum orloputl_code kind; /* ORLOPUTL_DAMAGED or ORLOPUTL_GAP */
    const char *text;
};

struct verification {
    struct utl *u;
    uint64_t since_ms, cluster; /* 0: all */
    struct backup_verifier verifier;
    struct backup_catalog catalog;
    struct backup_ranges all;

    struct buf problems;       /* struct problem */
    uint64_t passing_since_ms; /* the end of the last gap; UINT64_MAX: a gap has no end */
    bool awaits_upload;        /* a gap may still be filled */
    size_t copies, logs, damages;
    struct backup_range newest; /* zeroed: there is none */
};

#define EACH_PROBLEM(p, v)                                                                                             \
    for (const struct problem *p = (const void *)(v)->problems.data;                                                   \
         (const uint8_t *)p != (v)->problems.data + (v)->problems.len; p++)
#define EACH_RANGE(r, v) for (const struct backup_range *r = (v)->all.ranges; r < (v)->all.ranges + (v)->all.count; r++)

#define fail_as(v, code, ...) ((v)->u->failure = (code), utl_fail((v)->u, __VA_ARGS__))

static void add_problem(struct verification *v, enum orloputl_code kind, const char *text)
{
    const struct problem problem = {kind, text_printf(&v->u->task.arena, "%s", text)};

    buf_append(&v->problems, &problem, sizeof problem);
    v->damages += kind == ORLOPUTL_DAMAGED;
}

static const char *time_text(const struct verification *v, uint64_t unix_ms)
{
    char *text = arena_alloc(&v->u->task.arena, 32);

    backup_range_time_text(unix_ms, text);
    return text;
}

/* The catalog has all clusters, because a restored one may need the backup of its source. */
static bool is_wanted(const struct verification *v, const struct backup_object *o)
{
    return v->cluster == 0 || o->cluster == v->cluster;
}

/* --- the names --- */

static void check_start(struct verification *v, const struct backup_range *r)
{
    struct backup_hole hole;

    if (r->from_unix_ms <= v->since_ms ||
        !backup_hole_precedes(&v->catalog, &v->all, (size_t)(r - v->all.ranges), &hole))
        return;
    add_problem(v, ORLOPUTL_GAP,
                text_printf(&v->u->task.arena,
                            "history %" PRIx64 " has a gap: revisions %" PRIu64 " to %" PRIu64
                            " (%s to %s) cannot be restored",
                            r->writer, hole.revision + 1, max_u64(r->from_revision - 1, hole.revision + 1),
                            time_text(v, hole.unix_ms), time_text(v, r->from_unix_ms)));
    v->passing_since_ms = max_u64(v->passing_since_ms, r->from_unix_ms);
    v->awaits_upload |= hole.is_at_end_of_log && r->from_unix_ms + BACKUP_SILENCE_MS > clock_unix_ms();
}

/* The time from which the lost end of a history no longer matters. UINT64_MAX: no other history follows it. */
static uint64_t end_of_loss_ms(const struct verification *v, uint64_t cluster, uint64_t writer)
{
    const struct backup_span own = backup_catalog_writer(&v->catalog, cluster, writer);
    uint64_t last_ms = 0, next_ms = UINT64_MAX;

    BACKUP_SPAN_EACH(o, own)
        last_ms = max_u64(last_ms, o->unix_ms);
    if (backup_descent_was_replaced(&v->catalog, cluster, writer))
        return last_ms + 1;
    EACH_RANGE(r, v)
        if (r->cluster == cluster && r->writer > writer && r->from_unix_ms > last_ms)
            next_ms = min_u64(next_ms, r->from_unix_ms);
    return next_ms;
}

static void add_lost_end(struct verification *v, enum orloputl_code kind, uint64_t cluster, uint64_t writer,
                         const char *text)
{
    const uint64_t end_ms = end_of_loss_ms(v, cluster, writer);

    if (end_ms <= v->since_ms)
        return;
    add_problem(v, kind, text);
    v->passing_since_ms = max_u64(v->passing_since_ms, end_ms);
}

static void check_names(struct verification *v)
{
    const struct backup_catalog *c = &v->catalog;
    char text[512];

    buf_clear(&v->problems);
    v->passing_since_ms = v->damages = 0;
    v->awaits_upload = false;
    EACH_RANGE(r, v) {
        check_start(v, r);
        if (backup_range_ends_at_gap(c, r, text, sizeof text))
            add_lost_end(v, ORLOPUTL_GAP, r->cluster, r->writer, text);
    }
    for (size_t i = 0; i < c->count; i++)
        if (is_wanted(v, &c->objects[i]) && utl_backup_lacks_base(c, &v->all, i, text, sizeof text))
            add_lost_end(v, ORLOPUTL_DAMAGED, c->objects[i].cluster, c->objects[i].writer, text);
}

static err_t list(struct verification *v)
{
    struct backup_target *t = v->verifier.target;
    err_t err;

    backup_catalog_deinit(&v->catalog);
    backup_ranges_deinit(&v->all);
    err = utl_backup_catalog_or_deleted(v->u, t, &v->catalog);
    if (err != OK)
        return fail_as(v, ORLOPUTL_UNREACHABLE, err, "%s", backup_target_why(t, err));
    backup_ranges_find(&v->catalog, v->cluster, &v->all);
    check_names(v);
    return OK;
}

/* A listing is not atomic, so one that meets a merge or the retention can show a gap. And a base backup is uploaded up to
 * --backup-delay before the log that leads to it. So a gap counts only if it stays. */
static err_t list_until_settled(struct verification *v)
{
    const uint64_t deadline_ms = clock_monotonic_ms() + BACKUP_SILENCE_MS;
    uint64_t earlier_ms = 0;
    err_t err = list(v);

    while (err == OK && v->all.count > 0 && v->passing_since_ms != 0 &&
           (v->passing_since_ms != earlier_ms || v->awaits_upload) && clock_monotonic_ms() < deadline_ms) {
        earlier_ms = v->passing_since_ms;
        sleep(LIST_AGAIN_S);
        err = task_progress(&v->u->task, 0, 0) ?: list(v);
    }
    return err;
}

/* --- the contents --- */

/* The time of the base backup that a range needs for its points since --since. One that begins at the origin of a restored
 * history needs that of its source. */
static uint64_t base_time_ms(const struct verification *v, const struct backup_range *r)
{
    const struct backup_catalog *c = &v->catalog;
    struct backup_goal goal = {
        .cluster = r->cluster, .writer = r->writer, .unix_ms = max_u64(v->since_ms, r->from_unix_ms)};
    struct backup_route route = {0};
    char unused[64];
    bool found = backup_route_find(c, &goal, unused, sizeof unused, &route) == OK;
    uint64_t unix_ms;

    while (found && route.copy.kind == BACKUP_ORIGIN) {
        const struct backup_object *note = backup_descent_origin(c, goal.cluster, route.writer);

        backup_route_deinit(&route);
        found = backup_origin_source(c, note, &goal, &route);
    }
    unix_ms = found ? route.copy.unix_ms : r->from_unix_ms;
    backup_route_deinit(&route);
    return unix_ms;
}

static uint64_t oldest_needed_ms(const struct verification *v)
{
    uint64_t oldest_ms = v->since_ms;

    EACH_RANGE(r, v)
        if (v->since_ms != 0 && r->unix_ms >= v->since_ms)
            oldest_ms = min_u64(oldest_ms, base_time_ms(v, r));
    return oldest_ms;
}

/* The cluster's retention deletes expired objects. */
static bool has_expired(struct backup_target *t, const struct backup_object *o)
{
    struct backup_catalog now;
    bool listed = false;

    if (backup_catalog_read_writer(t, o->cluster, o->writer, &now) != OK)
        return false;
    for (size_t i = 0; i < now.count; i++)
        listed |= now.objects[i].kind == o->kind && now.objects[i].first == o->first &&
                  (o->kind == BACKUP_LOG || now.objects[i].last == o->last);
    backup_catalog_deinit(&now);
    return !listed;
}

static enum orloputl_code code_of_read_error(err_t err)
{
    return err == ERR_CONFIG ? ORLOPUTL_WRONG_KEY : err == ERR_VERSION ? ORLOPUTL_FAILED : ORLOPUTL_UNREACHABLE;
}

static err_t check_object(struct verification *v, const struct backup_object *o)
{
    struct backup_target *t = v->verifier.target;
    const err_t err = backup_verify_object(&v->verifier, o);
    char why[sizeof t->report];

    snprintf(why, sizeof why, "%s", backup_target_why(t, err));
    if (err != OK && err != ERR_CORRUPT)
        return fail_as(v, code_of_read_error(err), err, "%s", why);
    if (err == ERR_CORRUPT && !has_expired(t, o))
        add_problem(v, ORLOPUTL_DAMAGED, why);
    v->copies += err == OK && o->kind == BACKUP_COPY;
    v->logs += err == OK && o->kind == BACKUP_LOG;
    return OK;
}

static err_t check_contents(struct verification *v)
{
    const struct backup_catalog *c = &v->catalog;
    const uint64_t oldest_ms = oldest_needed_ms(v);
    err_t err = OK;

    task_progress_begin(&v->u->task, "verifying");
    for (size_t i = 0; err == OK && i < c->count; i++) {
        err = task_progress(&v->u->task, i, c->count);
        if (err == OK && is_wanted(v, &c->objects[i]) && c->objects[i].kind != BACKUP_AFTER &&
            c->objects[i].unix_ms >= oldest_ms)
            err = check_object(v, &c->objects[i]);
    }
    task_progress_end(&v->u->task);
    return err;
}

static err_t ignore_state(void *, const struct backup_restore *)
{
    return OK;
}

/* Intact files do not show that the restore which began a history can be repeated (origin_replay.h). */
static err_t check_origin(struct verification *v, const struct backup_range *r)
{
    struct backup_job j = {.target = v->verifier.target, .goal = {.cluster = r->cluster, .writer = r->writer}};
    struct task *task = &v->u->task;
    struct backup_origin origin;
    struct backup_history h;
    err_t err = OK;

    backup_history_find(&v->catalog, r->cluster, r->writer, &h);
    if (backup_origin_find(&v->catalog, r->cluster, &h, &origin)) {
        backup_route_from(&v->catalog, &h, &origin.base, &j.goal, &j.route);
        j.route.writer = r->writer;
        task_progress_begin(task, "restoring a history without a base backup");
        err = reading_restore(&(struct reading){.u = v->u}, &j, ignore_state, NULL);
        task_progress_end(task);
        backup_route_deinit(&j.route);
    }
    backup_history_deinit(&h);
    if (err != ERR_EXISTS && err != ERR_CORRUPT)
        return err;
    add_lost_end(v, ORLOPUTL_DAMAGED, r->cluster, r->writer, task->report);
    return OK;
}

static err_t check_origins(struct verification *v)
{
    err_t err = OK;

    EACH_RANGE(r, v)
        if (err == OK && r->copies == 0 && end_of_loss_ms(v, r->cluster, r->writer) > v->since_ms)
            err = check_origin(v, r);
    return err;
}

/* --- the verdict --- */

/* A history that was replaced may have had a clock that was ahead. */
static void find_newest(struct verification *v)
{
    bool is_replaced = true;

    EACH_RANGE(r, v) {
        const bool was_replaced = backup_descent_was_replaced(&v->catalog, r->cluster, r->writer);

        if (was_replaced != is_replaced ? is_replaced
                                        : r->writer == v->newest.writer || r->unix_ms >= v->newest.unix_ms) {
            v->newest = *r;
            is_replaced = was_replaced;
        }
    }
}

static err_t judge_age(struct verification *v, uint64_t listed_ms)
{
    const uint64_t newest_ms = v->newest.unix_ms, max_ms = (uint64_t)line_ms(&v->u->line, "max-age");

    if (max_ms != 0 && newest_ms > listed_ms + max_ms)
        return fail_as(v, ORLOPUTL_TOO_OLD, ERR_NOT_FOUND,
                       "the backup's age is unknown, because its newest point, %s, is in the future. Check the clocks "
                       "of this host and of the cluster",
                       time_text(v, newest_ms));
    if ((max_ms != 0 && newest_ms + max_ms < listed_ms) || newest_ms < v->since_ms)
        return fail_as(
            v, ORLOPUTL_TOO_OLD, ERR_NOT_FOUND,
            "the backup's newest point, %s, is older than --%s. If the cluster is running, `orlopctl doctor` says why",
            time_text(v, newest_ms), newest_ms < v->since_ms ? "since" : "max-age");
    return OK;
}

static err_t judge_problems(struct verification *v)
{
    if (v->damages > 0)
        return fail_as(v, ORLOPUTL_DAMAGED, ERR_CORRUPT,
                       "backup verification found %zu problem(s), so some points cannot be restored. If the cluster "
                       "is running, take a snapshot now with `orlopctl snapshot save`",
                       v->problems.len / sizeof(struct problem));
    if (v->passing_since_ms == UINT64_MAX)
        return fail_as(
            v, ORLOPUTL_GAP, ERR_NOT_FOUND,
            "the backup lacks log entries, so its newest points cannot be restored, and no --since passes until "
            "the next base backup. If the cluster is running, take a snapshot now with `orlopctl snapshot save`");
    if (v->passing_since_ms != 0)
        return fail_as(v, ORLOPUTL_GAP, ERR_NOT_FOUND,
                       "the backup lacks log entries, so some points cannot be restored. Nothing repairs that, but "
                       "--since %s passes",
                       time_text(v, v->passing_since_ms));
    return OK;
}

static err_t open_target(struct verification *v)
{
    struct utl *u = v->u;
    const err_t err = utl_backup_open(u, &v->verifier.target);

    if (err != OK)
        u->failure = u->failure ?: ORLOPUTL_UNREACHABLE;
    else if (u->backup.allows_unencrypted)
        v->verifier.target->accepts_plain = true;
    return err;
}

static err_t verify(struct verification *v)
{
    struct utl *u = v->u;
    const err_t err = open_target(v) ?: list_until_settled(v);
    const uint64_t listed_ms = clock_unix_ms();

    if (err != OK)
        return err;
    if (v->all.count == 0)
        return fail_as(v, ORLOPUTL_NO_BACKUP, ERR_NOT_FOUND, "there is no complete backup in %s", u->backup.target);
    if (v->cluster == 0)
        utl_backup_explain_choice(u, v->verifier.target, &v->catalog);
    find_newest(v);
    return check_contents(v) ?: check_origins(v) ?: judge_problems(v) ?: judge_age(v, listed_ms);
}

/* --- the two views --- */

static void print_as_text(const struct verification *v, err_t err)
{
    EACH_PROBLEM(p, v)
        puts(p->text);
    if (err == OK)
        printf("The backup is intact: %zu base backup(s) and %zu log segment(s), %" PRIu64 " bytes\n"
               "Its newest point is revision %" PRIu64 ", as of %s\n",
               v->copies, v->logs, v->verifier.bytes, v->newest.revision, time_text(v, v->newest.unix_ms));
}

static const char *name_of(enum orloputl_code code)
{
    static const char *const names[] = {[ORLOPUTL_OK] = "intact",
                                        [ORLOPUTL_FAILED] = "failed",
                                        [ORLOPUTL_DAMAGED] = "damaged",
                                        [ORLOPUTL_GAP] = "gap",
                                        [ORLOPUTL_TOO_OLD] = "too_old",
                                        [ORLOPUTL_WRONG_KEY] = "wrong_key",
                                        [ORLOPUTL_UNREACHABLE] = "unreachable",
                                        [ORLOPUTL_NO_BACKUP] = "no_backup"};

    return names[code];
}

static void print_as_json(const struct verification *v, err_t err)
{
    struct buf json = {0};

    json_begin_object(&json, NULL);
    json_write_text(&json, "result", name_of(err == OK ? ORLOPUTL_OK : v->u->failure));
    json_write_uint(&json, "copies", v->copies);
    json_write_uint(&json, "logs", v->logs);
    json_write_uint(&json, "bytes", v->verifier.bytes);
    if (v->newest.writer != 0) {
        json_write_text(&json, "to", time_text(v, v->newest.unix_ms));
        json_write_uint(&json, "toRevision", v->newest.revision);
    }
    if (v->u->failure == ORLOPUTL_GAP && v->passing_since_ms != UINT64_MAX)
        json_write_text(&json, "passingSince", time_text(v, v->passing_since_ms));
    json_begin_array(&json, "problems");
    EACH_PROBLEM(p, v) {
        json_begin_object(&json, NULL);
        json_write_text(&json, "kind", name_of(p->kind));
        json_write_text(&json, "text", p->text);
        json_end_object(&json);
    }
    json_end_array(&json);
    if (err != OK)
        json_write_text(&json, "error", v->u->task.report);
    utl_print_json(&json);
}

static err_t read_flags(struct verification *v)
{
    struct utl *u = v->u;

    if (line_given(&u->line, "max-age") && line_ms(&u->line, "max-age") == 0)
        return utl_misused(u, "--max-age must be above 0, such as 10m");
    return (u->backup.cluster != NULL ? utl_backup_cluster(u, &v->cluster) : OK)
               ?: utl_backup_time_flag(u, "since", line_given(&u->line, "since") ? line_text(&u->line, "since") : NULL,
                                       &v->since_ms);
}

err_t utl_backup_verify(struct utl *u)
{
    struct verification v = {.u = u};
    const err_t err = read_flags(&v) ?: verify(&v);

    if (!u->misused && err != ERR_STOPPED)
        (utl_wants_json(u) ? print_as_json : print_as_text)(&v, err);
    fflush(stdout); /* before the error, where both go to one file */
    buf_deinit(&v.problems);
    backup_ranges_deinit(&v.all);
    backup_catalog_deinit(&v.catalog);
    backup_verifier_deinit(&v.verifier);
    utl_backup_close(v.verifier.target);
    return err;
}
