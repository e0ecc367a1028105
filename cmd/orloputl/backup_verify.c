/* `orloputl backup verify`: reads a whole continuous backup, and reports what is corrupt or missing. */
#include <inttypes.h>

#include "cmd/orloputl/backup.h"
#include "server/backup/gap.h"
#include "server/backup/verify.h"

struct tally {
    uint64_t since_ms; /* older objects are skipped */
    size_t copies, logs, problems;
};

static void report_problem(struct utl *u, struct tally *tally, const char *text)
{
    task_progress_end(&u->task);
    printf("%s\n", text);
    tally->problems++;
}

/* The cluster may be running, and its retention deletes expired objects. */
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

static err_t verify_objects(struct utl *u, struct backup_verifier *v, const struct backup_catalog *c,
                            struct tally *tally)
{
    char why[sizeof v->target->report];

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];
        err_t err = task_progress(&u->task, i, c->count);

        if (err == OK && o->unix_ms < tally->since_ms)
            continue;
        if (err == OK && o->kind != BACKUP_AFTER)
            err = backup_verify_object(v, o);
        snprintf(why, sizeof why, "%s", backup_target_why(v->target, err));
        if (err != OK && err != ERR_CORRUPT)
            return utl_fail(u, err, "%s", why);
        if (err == ERR_CORRUPT && !has_expired(v->target, o))
            report_problem(u, tally, why);
        tally->copies += err == OK && o->kind == BACKUP_COPY;
        tally->logs += err == OK && o->kind == BACKUP_LOG;
    }
    return OK;
}

/* Missing objects show only in the names of the others. */
static void verify_histories(struct utl *u, const struct backup_catalog *c, const struct backup_ranges *all,
                             struct tally *tally)
{
    char text[512];

    for (size_t i = 0; i < all->count; i++)
        if (backup_range_ends_at_gap(c, &all->ranges[i], text, sizeof text))
            report_problem(u, tally, text);
    for (size_t i = 0; i < c->count; i++)
        if (utl_backup_lacks_base(c, all, i, text, sizeof text))
            report_problem(u, tally, text);
}

/* A gap is no damage, and nothing repairs it, so it does not change the exit status. */
static void name_gaps(const struct backup_catalog *c, const struct backup_ranges *all, uint64_t since_ms)
{
    char text[BACKUP_GAP_TEXT_BYTES];

    for (size_t i = 0; i < all->count; i++)
        if (all->ranges[i].from_unix_ms >= since_ms && backup_gap_precedes(c, all, i, text))
            printf("Warning: history %" PRIx64 " has a gap: %s\n", all->ranges[i].writer, text);
}

static err_t verify(struct utl *u, struct backup_target *t, const struct backup_catalog *c)
{
    struct backup_verifier verifier = {.target = t};
    struct backup_ranges all;
    struct tally tally = {0};
    err_t err = utl_backup_time_flag(u, "since", line_given(&u->line, "since") ? line_text(&u->line, "since") : NULL,
                                     &tally.since_ms);

    if (err != OK)
        return err;
    backup_ranges_find(c, 0, &all);
    task_progress_begin(&u->task, "verifying");
    err = verify_objects(u, &verifier, c, &tally);
    task_progress_end(&u->task);
    if (err == OK)
        verify_histories(u, c, &all, &tally);
    name_gaps(c, &all, tally.since_ms);
    fflush(stdout); /* before the error, where both go to one file */
    if (err == OK && all.count == 0)
        err = utl_fail(u, ERR_NOT_FOUND, "there is no complete backup in %s", u->backup.target);
    else if (err == OK && tally.problems > 0)
        err = utl_fail(u, ERR_CORRUPT,
                       "backup verification found %zu problem(s), so some points cannot be restored. If the cluster "
                       "is running, take a snapshot now with `orlopctl snapshot save`",
                       tally.problems);
    else if (err == OK && tally.since_ms != 0 && tally.copies == 0)
        err = utl_fail(u, ERR_NOT_FOUND, "there is no base backup since that time: pass an earlier --since");
    else if (err == OK)
        printf("The backup is intact: %zu base backup(s) and %zu log segment(s), %" PRIu64 " bytes\n", tally.copies,
               tally.logs, verifier.bytes);
    backup_ranges_deinit(&all);
    backup_verifier_deinit(&verifier);
    return err;
}

err_t utl_backup_verify(struct utl *u)
{
    struct backup_catalog c = {0};
    struct backup_target *t = NULL;
    uint64_t cluster = 0;
    err_t err = u->backup.cluster != NULL ? utl_backup_cluster(u, &cluster) : OK;

    if (err == OK)
        err = utl_backup_open(u, &t);
    if (err == OK && u->backup.allows_unencrypted)
        t->accepts_plain = true;
    if (err == OK && cluster == 0 && (err = utl_backup_catalog_or_deleted(u, t, &c)) == OK)
        utl_backup_explain_choice(u, t, &c);
    else if (err == OK && (err = backup_catalog_read(t, cluster, &c)) != OK)
        (void)utl_fail(u, err, "%s", backup_target_why(t, err));
    if (err == OK)
        err = verify(u, t, &c);
    backup_catalog_deinit(&c);
    utl_backup_close(t);
    return err;
}
