#include "server/backup/deleted.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/min.h"

bool backup_deleted_read(struct backup_target *t, const struct backup_catalog *visible, struct backup_catalog *out)
{
    bool found;

    *out = (struct backup_catalog){0};
    t->report[0] = '\0';
    if (t->device != 0 || t->versions_unix_ms != 0)
        return false;
    t->versions_unix_ms = UINT64_MAX;
    found = backup_catalog_read(t, 0, out) == OK && backup_catalog_has_copy(out);
    t->versions_unix_ms = 0;
    out->founding = visible->founding;
    if (!found)
        backup_catalog_deinit(out);
    return found;
}

/* 0: the catalog has no log or base backup of this writer. */
static uint64_t last_upload_ms(const struct backup_catalog *c, uint64_t writer)
{
    uint64_t unix_ms = 0;

    for (size_t i = 0; i < c->count; i++)
        if (c->objects[i].writer == writer)
            unix_ms = max_u64(unix_ms, c->objects[i].put_unix_ms ?: c->objects[i].unix_ms);
    return unix_ms;
}

/* The one with the highest revision; `writer` 0: none. */
static struct backup_range find_hidden(const struct backup_catalog *visible, const struct backup_catalog *all,
                                       uint64_t chosen)
{
    struct backup_range hidden = {.revision = 1};
    struct backup_current current;
    struct backup_ranges ranges;
    char unused[64];

    if (backup_descent_current(all, 0, unused, sizeof unused, &current) == OK && current.writer == chosen &&
        !current.presumed)
        return hidden;
    backup_ranges_find(all, 0, &ranges);
    for (size_t i = 0; i < ranges.count; i++)
        if (ranges.ranges[i].revision > hidden.revision && last_upload_ms(visible, ranges.ranges[i].writer) == 0)
            hidden = ranges.ranges[i];
    backup_ranges_deinit(&ranges);
    return hidden;
}

/* Versions are many, so they are listed only if the visible backup could have begun after a recent deletion. */
static bool is_young(const struct backup_catalog *c, uint64_t since_unix_ms)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->objects[i].kind == BACKUP_COPY && c->objects[i].put_unix_ms < since_unix_ms)
            return false;
    return true;
}

err_t backup_deleted_check(struct backup_target *t, const struct backup_catalog *visible,
                           const struct backup_route *chosen, uint64_t since_unix_ms, char *report, size_t report_size)
{
    const bool is_empty = chosen->revision <= 1;
    struct backup_catalog all;
    struct backup_range hidden;
    uint64_t end_ms;
    char when[32];

    report[0] = '\0';
    if ((!is_empty && !is_young(visible, since_unix_ms)) || !backup_deleted_read(t, visible, &all))
        return OK;
    hidden = find_hidden(visible, &all, chosen->writer);
    end_ms = last_upload_ms(&all, hidden.writer);
    backup_catalog_deinit(&all);
    if (hidden.writer == 0 || (!is_empty && end_ms < since_unix_ms))
        return OK;
    backup_time_text(hidden.unix_ms, when);
    snprintf(report, report_size,
             "the bucket's versions hold a deleted backup up to revision %" PRIu64
             ", %s, and the visible backup %s. To "
             "restore the deleted one, pass --bucket-as-of @%" PRIu64 "; for the visible one, --history %" PRIx64,
             hidden.revision, when, is_empty ? "is empty" : "does not descend from it", end_ms, chosen->writer);
    return is_empty && end_ms >= since_unix_ms ? ERR_EXISTS : OK;
}

/* The highest revision and the last upload of the chosen writer and of later ones. Zero if the listing fails. */
static struct backup_object read_end(struct backup_target *t, const struct backup_route *chosen)
{
    struct backup_object end = {0};
    struct backup_catalog c;

    if (backup_catalog_read(t, chosen->copy.cluster, &c) != OK)
        return end;
    for (size_t i = 0; i < c.count; i++) {
        if (c.objects[i].writer < chosen->writer)
            continue;
        end.revision = max_u64(end.revision, c.objects[i].revision);
        end.put_unix_ms = max_u64(end.put_unix_ms, c.objects[i].put_unix_ms ?: c.objects[i].unix_ms);
    }
    backup_catalog_deinit(&c);
    return end;
}

/* The visible objects are listed again, because a leader may still upload. */
bool backup_deleted_end(struct backup_target *t, const struct backup_route *chosen, char *report, size_t report_size)
{
    struct backup_object end;

    if (t->device != 0 || t->versions_unix_ms != 0)
        return false;
    t->versions_unix_ms = UINT64_MAX;
    end = read_end(t, chosen);
    t->versions_unix_ms = 0;
    if (end.revision <= chosen->revision || end.revision <= read_end(t, chosen).revision)
        return false;
    snprintf(report, report_size,
             "the visible backup ends at revision %" PRIu64 ", but deleted objects in the bucket's versions reach "
             "revision %" PRIu64 ". To restore those, pass --bucket-as-of @%" PRIu64,
             chosen->revision, end.revision, end.put_unix_ms);
    return true;
}
