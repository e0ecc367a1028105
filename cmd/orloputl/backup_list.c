/* What can be restored from a continuous backup. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/min.h"
#include "cmd/orloputl/backup.h"
#include "server/backup/key_usage.h"

static void print_range(const struct utl *u, const struct backup_catalog *c, const struct backup_range *r,
                        bool is_first)
{
    const bool simple = strcmp(line_text(&u->line, "write-out"), "simple") == 0, terminal = isatty(STDOUT_FILENO);
    struct utl_field fields[] = {{.title = "CLUSTER", .field = "Cluster", .json = "cluster", .text = true},
                                 {.title = "FROM", .field = "From", .json = "from", .text = true},
                                 {.title = "REVISION", .field = "FromRevision", .json = "fromRevision"},
                                 {.title = "TO", .field = "To", .json = "to", .text = true},
                                 {.title = "REVISION", .field = "ToRevision", .json = "toRevision"},
                                 {.title = "BASE BACKUPS", .field = "Copies", .json = "copies"},
                                 {.title = "HISTORY", .field = "History", .json = "history", .text = true},
                                 {.title = "ORIGIN", .field = "Origin", .json = "origin", .text = true}};

    snprintf(fields[0].exact, sizeof fields[0].exact, "%" PRIx64, r->cluster);
    snprintf(fields[6].exact, sizeof fields[6].exact, "%" PRIx64, r->writer);
    backup_origin_text(backup_descent_origin(c, r->cluster, r->writer), fields[7].exact);
    backup_range_time_text(r->from_unix_ms, fields[1].exact);
    backup_range_time_text(r->unix_ms, fields[3].exact);
    utl_number(&fields[2], (int64_t)r->from_revision);
    utl_number(&fields[4], (int64_t)r->revision);
    utl_number(&fields[5], (int64_t)r->copies);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (fields[i].text)
            strcpy(fields[i].shown, fields[i].exact);
    /* A pipe gets no header, history or origin: scripts take every line for a range of six fields. */
    if (is_first && simple && terminal) {
        for (size_t i = 0; i < ARRAY_LEN(fields); i++)
            printf("%s%s", fields[i].title, i + 1 < ARRAY_LEN(fields) ? ", " : "\n");
    }
    utl_print(u, fields, simple && !terminal ? ARRAY_LEN(fields) - 2 : ARRAY_LEN(fields));
}

/* Whether it is the range of a contained branch, and adds no revision to its history. */
static bool is_covered(const struct backup_catalog *c, const struct backup_ranges *all, const struct backup_range *r)
{
    const uint64_t history = backup_history_main(c, r->cluster, r->writer);

    for (const struct backup_range *o = all->ranges; history != r->writer && o < all->ranges + all->count; o++)
        if (o->cluster == r->cluster && o->writer == history && o->from_revision <= r->from_revision &&
            o->revision >= r->revision)
            return true;
    return false;
}

/* Two histories that fork after a range both have it. */
static bool is_repeated(const struct backup_catalog *c, const struct backup_ranges *all, const struct backup_range *r)
{
    for (const struct backup_range *o = all->ranges; o < r; o++)
        if (o->cluster == r->cluster && o->from_unix_ms == r->from_unix_ms && o->from_revision == r->from_revision &&
            o->unix_ms == r->unix_ms && o->revision == r->revision && !is_covered(c, all, o))
            return true;
    return false;
}

static bool is_listed(const struct backup_ranges *all, const struct backup_object *log)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->ranges[i].cluster == log->cluster && all->ranges[i].writer == log->writer)
            return true;
    return false;
}

bool utl_backup_lacks_base(const struct backup_catalog *c, const struct backup_ranges *all, size_t index, char *text,
                           size_t size)
{
    const struct backup_object *o = &c->objects[index];
    char when[32];

    if (!backup_catalog_is_tip(c, o) || o->contained_in != 0 || o->revision <= 1 || is_listed(all, o) ||
        !backup_history_ends(c, o))
        return false;
    backup_time_text(o->unix_ms, when);
    snprintf(text, size,
             "history %" PRIx64 " of cluster %" PRIx64 " reached revision %" PRIu64
             " (%s), but has no usable base backup and cannot be restored",
             o->writer, o->cluster, o->revision, when);
    return true;
}

static void warn_of_gaps(const struct backup_catalog *c, const struct backup_ranges *all)
{
    char text[512];

    for (size_t i = 0; i < c->count; i++)
        if (utl_backup_lacks_base(c, all, i, text, sizeof text))
            fprintf(stderr, "Warning: %s\n", text);
    for (size_t i = 0; i < all->count; i++)
        if (backup_range_ends_at_gap(c, &all->ranges[i], text, sizeof text))
            fprintf(stderr, "Warning: %s\n", text);
}

static void warn_of_diverged(const struct backup_catalog *c)
{
    size_t count = 0;

    for (size_t i = 0; i < c->count; i++)
        count += c->objects[i].trust == BACKUP_DIVERGED;
    if (count > 0)
        fprintf(stderr, "Warning: %zu base backup(s) from a member with a CORRUPT alarm are left out\n", count);
}

/* The list comes from the names, so it needs no key and no permission to read. A key file that was given must fit. */
static err_t check_keys(struct utl *u, struct backup_target *t, struct backup_catalog *c)
{
    err_t err = backup_key_usage_read(t, c);

    if (err == OK)
        err = backup_key_usage_check(t, c->objects, c->count);
    if (err == ERR_CONFIG && t->keys == NULL)
        fprintf(stderr, "Note: the backup is encrypted; a restore needs --backup-key-file\n");
    return err == OK || t->keys == NULL ? OK : utl_fail(u, err, "%s", backup_target_why(t, err));
}

err_t utl_backup_list(struct utl *u)
{
    struct backup_catalog c = {0};
    struct backup_ranges all = {0};
    struct backup_target *t = NULL;
    err_t err = utl_backup_open(u, &t);

    if (err == OK)
        err = utl_backup_catalog_or_deleted(u, t, &c);
    if (err == OK)
        backup_ranges_find(&c, 0, &all);
    for (size_t i = 0; i < all.count; i++)
        if (!is_covered(&c, &all, &all.ranges[i]) && !is_repeated(&c, &all, &all.ranges[i]))
            print_range(u, &c, &all.ranges[i], i == 0);
    fflush(stdout); /* before the warnings, where both go to one file */
    if (err == OK && all.count == 0)
        fprintf(stderr, "Warning: the target holds nothing that can be restored; check --target\n");
    if (all.count > 0 && utl_is_for_people(u))
        fprintf(stderr, "Note: these ranges come from file names. `orloputl backup verify` checks that the files "
                        "are complete and intact\n");
    if (u->other_backups != NULL)
        fputs(u->other_backups, stderr);
    if (all.count > 0 && strcmp(line_text(&u->line, "write-out"), "json") != 0)
        utl_backup_explain_choice(u, t, &c);
    warn_of_gaps(&c, &all);
    warn_of_diverged(&c);
    if (err == OK)
        err = check_keys(u, t, &c);
    backup_ranges_deinit(&all);
    backup_catalog_deinit(&c);
    utl_backup_close(t);
    return err;
}

/* --- for a running cluster --- */

static void cover_running(const struct backup_catalog *c, const struct backup_ranges *all, const Orloputl__Running *r,
                          Orloputl__Coverage *out)
{
    const struct backup_running own = backup_descent_running(c, r->cluster, (uint64_t)r->revision);

    *out = (Orloputl__Coverage){.rival_revision = (int64_t)own.rival_revision, .has_several = own.has_several};
    for (const struct backup_range *g = all->ranges; g < all->ranges + all->count; g++) {
        if (g->cluster != r->cluster || g->writer != own.writer)
            continue;
        if (g->revision >= (uint64_t)r->revision) { /* its end may lie behind a gap */
            out->is_base_only = (out->history == 0 || out->is_base_only) && out->history_first_revision != 0 &&
                                g->from_revision == g->revision;
            out->history = own.writer;
            out->revision = (int64_t)own.revision;
        }
        out->history_first_revision = out->history_first_revision ?: (int64_t)g->from_revision;
    }
}

static void cover_selected(struct utl *u, const struct backup_catalog *c, const struct backup_ranges *all,
                           Orloputl__Coverage *out)
{
    const uint64_t running = u->backup.running->cluster;
    uint64_t cluster = running, history = 0, first = INT64_MAX;
    struct backup_range newest = {0}, named = {0};
    char *time = arena_zalloc(&u->task.arena, 32);

    if (u->backup.cluster != NULL && !line_read_id(u->backup.cluster, &cluster))
        cluster = 0; /* the read refuses an invalid ID */
    (void)line_read_id(u->backup.history ?: "", &history);
    out->others = "";
    for (const struct backup_range *g = all->ranges; g < all->ranges + all->count; g++) {
        if (g->cluster != cluster && (g == all->ranges || g[-1].cluster != g->cluster))
            out->others = text_printf(&u->task.arena, "%s %" PRIx64, out->others, g->cluster);
        if (g->cluster == cluster || history != 0)
            first = min_u64(first, g->from_revision);
        if (g->writer == history && g->unix_ms >= named.unix_ms)
            named = *g;
        if (g->cluster == cluster && g->unix_ms >= newest.unix_ms && !is_covered(c, all, g))
            newest = *g;
    }
    out->is_foreign = cluster != running || (named.writer != 0 && named.writer != newest.writer);
    newest = named.writer != 0 ? named : newest;
    backup_range_time_text(newest.unix_ms, time);
    out->first_revision = (int64_t)first;
    out->last_revision = (int64_t)newest.revision;
    out->last_time = time;
}

err_t utl_backup_cover(struct utl *u)
{
    struct backup_catalog c = {0};
    struct backup_ranges all = {0};
    struct backup_target *t = NULL;
    Orloputl__Coverage coverage;
    err_t err = utl_backup_open(u, &t) ?: utl_backup_catalog_or_deleted(u, t, &c);

    if (err == OK) {
        backup_ranges_find(&c, 0, &all);
        cover_running(&c, &all, u->backup.running, &coverage);
        cover_selected(u, &c, &all, &coverage);
        err = utl_send(u, (Orloputl__Result){.coverage = &coverage});
    }
    backup_ranges_deinit(&all);
    backup_catalog_deinit(&c);
    utl_backup_close(t);
    return err;
}
