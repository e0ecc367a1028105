#include "server/backup/holes.h"

#include "server/backup/notes.h"

enum { FIRST_BASE_MS = 10 * 60 * 1000 }; /* a change of leader starts the first base backup again */

struct survey { /* of the history of one range */
    const struct backup_catalog *catalog;
    const struct backup_ranges *all;
    const struct backup_range *range;
    struct backup_history history;
};

static bool is_own(const struct survey *s, const struct backup_object *o, enum backup_kind kind)
{
    return o->kind == kind && o->last <= backup_history_reach(&s->history, o);
}

/* The last entry of the base backup that begins a range of this history; 0: it has none. */
static uint64_t base_entry(const struct survey *s, const struct backup_range *r)
{
    const struct backup_span all = backup_catalog_cluster(s->catalog, r->cluster);

    BACKUP_SPAN_EACH(o, all)
        if (is_own(s, o, BACKUP_COPY) && o->revision == r->from_revision && o->unix_ms == r->from_unix_ms)
            return o->last;
    return 0;
}

/* The first log of the history that ends after one entry, and before another; NULL: none. */
static const struct backup_object *log_between(const struct survey *s, uint64_t after, uint64_t before)
{
    const struct backup_span all = backup_catalog_cluster(s->catalog, s->range->cluster);

    BACKUP_SPAN_EACH(o, all)
        if (is_own(s, o, BACKUP_LOG) && o->last > after && o->last < before)
            return o;
    return NULL;
}

/* --- within a history --- */

static bool was_skipped(const struct survey *s, const struct backup_range *before)
{
    const struct backup_catalog *c = s->catalog;

    for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++)
        if (n->kind == BACKUP_ORIGIN && n->cluster == before->cluster && backup_origin_passes(n, before->revision) &&
            n->source_revision <= before->revision && n->revision <= s->range->from_revision)
            return true;
    return false;
}

static bool is_shared(const struct survey *s, const struct backup_range *r)
{
    for (const struct backup_range *o = s->all->ranges; o < s->all->ranges + s->all->count; o++)
        if (o->cluster == r->cluster && o->writer != r->writer && o->from_unix_ms == r->from_unix_ms &&
            o->from_revision == r->from_revision && o->last > r->last)
            return true;
    return false;
}

static bool has_expired(const struct survey *s, const struct backup_range *before)
{
    const struct backup_catalog *c = s->catalog;
    const uint64_t base = base_entry(s, s->range);

    if (is_shared(s, before))
        return log_between(s, before->last, base) == NULL;
    for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++)
        if (n->cluster == before->cluster && is_own(s, n, BACKUP_EXPIRED) && n->last >= base)
            return true;
    return false;
}

static bool find_within(const struct survey *s, struct backup_hole *out)
{
    const struct backup_range *before = s->range - 1;

    *out = (struct backup_hole){before->revision, before->unix_ms, log_between(s, before->last, UINT64_MAX) == NULL};
    return !was_skipped(s, before) && !has_expired(s, before);
}

/* --- before a history --- */

/* The range of the same cluster with the highest revision before this one; NULL: none. */
static const struct backup_range *earlier_range(const struct survey *s)
{
    const struct backup_range *found = NULL;

    for (const struct backup_range *o = s->all->ranges; o < s->all->ranges + s->all->count; o++)
        if (o->cluster == s->range->cluster && o->writer < s->range->writer &&
            (found == NULL || o->revision > found->revision))
            found = o;
    return found != NULL && found->revision < s->range->from_revision ? found : NULL;
}

/* A leader has found no log to continue, or the link between two parts of one history is lost. */
static bool find_between_histories(const struct survey *s, struct backup_hole *out)
{
    const struct backup_range *before = earlier_range(s);
    const struct backup_object *own, *other;

    if (before == NULL || (own = backup_descent_origin(s->catalog, s->range->cluster, s->range->writer)) == NULL)
        return false;
    other = backup_descent_origin(s->catalog, before->cluster, before->writer);
    *out = (struct backup_hole){.revision = before->revision, .unix_ms = before->unix_ms};
    return (own->reason == BACKUP_GAP && own->parent > before->writer) ||
           (other != NULL && other->parent == own->parent &&
            backup_history_main(s->catalog, before->cluster, before->writer) == before->writer);
}

/* Retention removes logs together with their base backup, so logs alone show that one is lost. */
static bool find_lost_base(const struct survey *s, struct backup_hole *out)
{
    const uint64_t base = base_entry(s, s->range);
    const struct backup_object *log = log_between(s, 0, base);

    if (log == NULL || log->revision >= s->range->from_revision)
        return false;
    *out = (struct backup_hole){.revision = log->revision - 1, .unix_ms = log->unix_ms};
    return log->unix_ms + FIRST_BASE_MS < s->range->from_unix_ms ||
           backup_notes_verified(s->catalog, &s->history) < base;
}

bool backup_hole_precedes(const struct backup_catalog *c, const struct backup_ranges *all, size_t index,
                          struct backup_hole *out)
{
    const struct backup_range *r = &all->ranges[index];
    struct survey s = {.catalog = c, .all = all, .range = r};
    bool found;

    backup_history_find(c, r->cluster, r->writer, &s.history);
    if (index > 0 && r[-1].cluster == r->cluster && r[-1].writer == r->writer)
        found = find_within(&s, out);
    else
        found = find_between_histories(&s, out) || find_lost_base(&s, out);
    backup_history_deinit(&s.history);
    return found;
}
