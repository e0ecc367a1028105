#include "server/backup/gap.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/revision_raise.h"

/* If not, the next base backup is only ahead of the log's upload. */
static bool log_resumes_after(const struct backup_catalog *c, const struct backup_range *r)
{
    struct backup_history h;
    bool resumes = false;

    backup_history_find(c, r->cluster, r->writer, &h);
    for (const struct backup_object *o = c->objects; !resumes && o < c->objects + c->count; o++)
        resumes = o->kind == BACKUP_LOG && o->cluster == r->cluster && o->first - 1 > r->last &&
                  o->first - 1 <= backup_history_reach(&h, o);
    backup_history_deinit(&h);
    return resumes;
}

/* The range before the gap that `r` follows; NULL: none. A leader that knew no earlier writer has left no link. */
static const struct backup_range *range_before(const struct backup_catalog *c, const struct backup_ranges *all,
                                               const struct backup_range *r)
{
    const struct backup_object *origin;

    if (r == all->ranges || r[-1].cluster != r->cluster)
        return NULL;
    if (r[-1].writer == r->writer)
        return log_resumes_after(c, r - 1) ? r - 1 : NULL;
    origin = backup_descent_origin(c, r->cluster, r->writer);
    return origin != NULL && origin->reason == BACKUP_GAP ? r - 1 : NULL;
}

bool backup_gap_precedes(const struct backup_catalog *c, const struct backup_ranges *all, size_t index,
                         char text[BACKUP_GAP_TEXT_BYTES])
{
    const struct backup_range *after = &all->ranges[index], *before;
    char from[32], to[32];

    assert(index < all->count);
    before = range_before(c, all, after);
    if (before == NULL || before->revision + 1 >= after->from_revision)
        return false;
    backup_time_text(before->unix_ms, from);
    backup_time_text(after->from_unix_ms, to);
    snprintf(text, BACKUP_GAP_TEXT_BYTES, "revisions %" PRIu64 " to %" PRIu64 " (%s to %s) cannot be restored%s",
             before->revision + 1, after->from_revision - 1, from, to,
             revision_was_raised(before->revision, after->from_revision) ? ": a recovery or a boot skipped them" : "");
    return true;
}

void backup_gap_find(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, uint64_t since_unix_ms,
                     char text[BACKUP_GAP_TEXT_BYTES])
{
    struct backup_ranges all;

    text[0] = '\0';
    backup_ranges_find(c, cluster, &all);
    for (size_t i = all.count; i-- > 0;)
        if (all.ranges[i].writer == writer && all.ranges[i].from_unix_ms > since_unix_ms &&
            backup_gap_precedes(c, &all, i, text))
            break;
    backup_ranges_deinit(&all);
}
