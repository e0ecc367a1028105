#include "server/backup/route.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/revision_raise.h"
#include "server/backup/lineage.h"
#include "server/backup/origin.h"

enum { TOLD_RANGES_MAX = 6 };

/* --- in one history -------------------------------------------------------------------------------------------- */

static bool has_point(const struct backup_goal *g)
{
    return g->point.next_index != 0;
}

static bool reaches(const struct backup_goal *g, const struct backup_route *r)
{
    if (g->revision != 0)
        return r->revision >= (uint64_t)g->revision;
    return has_point(g) ? r->last >= g->point.index : g->unix_ms != 0 && r->unix_ms >= g->unix_ms;
}

static void find_links(const struct backup_catalog *c, const struct backup_history *h, struct backup_route *r)
{
    const uint64_t last_writer = r->count == 0 ? 0 : r->logs[r->count - 1].log.writer;
    const struct backup_span between = {backup_catalog_writer(c, r->copy.cluster, r->copy.writer).end,
                                        backup_catalog_writer(c, r->copy.cluster, last_writer).end};
    struct buf links = {0};

    BACKUP_SPAN_EACH(o, between)
        if (o->kind == BACKUP_AFTER && backup_history_reach(h, o) != 0)
            buf_append(&links, o, sizeof *o);
    r->links = (void *)links.data;
    r->link_count = links.len / sizeof *r->links;
}

/* How many of the history's writers are valid up to this entry. They are its newest ones. */
static size_t writers_reaching(const struct backup_history *h, uint64_t index)
{
    size_t low = 0, high = h->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (h->writers[middle].last >= index)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Appends one writer's logs to `stretches`, and moves the route's end. False: the route ends with this writer. */
static bool follow_writer(const struct backup_catalog *c, struct backup_reach w, const struct backup_goal *g,
                          struct buf *stretches, struct backup_route *r)
{
    const struct backup_span logs = backup_catalog_logs(c, r->copy.cluster, w.writer, r->last);

    BACKUP_SPAN_EACH(o, logs) {
        const struct backup_stretch s = {*o, min_u64(o->last, w.last)};

        if (o->first - 1 > w.last || s.last < r->last ||
            (s.last == r->last && o->unix_ms < r->unix_ms && stretches->len == 0))
            continue;
        if (o->first > r->last + 1)
            return false; /* a gap */
        buf_append(stretches, &s, sizeof s);
        r->last = s.last;
        /* The name of a deposed leader's segment describes entries beyond this history. */
        if (o->last <= w.last) {
            r->revision = o->revision;
            /* A time is looked for wherever a clock showed it; else the end is dated by the newest clock. */
            if (o->unix_ms > r->unix_ms || g->unix_ms == 0)
                r->unix_ms = o->unix_ms;
        }
        if (reaches(g, r))
            return false;
    }
    return true;
}

void backup_route_from(const struct backup_catalog *c, const struct backup_history *h, const struct backup_object *copy,
                       const struct backup_goal *g, struct backup_route *out)
{
    struct buf stretches = {0};
    bool goes_on;

    *out =
        (struct backup_route){.copy = *copy, .last = copy->last, .revision = copy->revision, .unix_ms = copy->unix_ms};
    goes_on = !reaches(g, out);
    for (size_t i = writers_reaching(h, max_u64(copy->last, 1)); goes_on && i-- > 0;)
        goes_on = follow_writer(c, h->writers[i], g, &stretches, out);
    out->logs = (void *)stretches.data;
    out->count = stretches.len / sizeof *out->logs;
    find_links(c, h, out);
}

bool backup_route_is_reached(const struct backup_route *r, uint64_t index, uint64_t revision)
{
    return (index >= r->last && revision >= r->revision) || MUTANT(ANY_LOG_IS_FIRST);
}

void backup_route_deinit(struct backup_route *r)
{
    mem_free(r->logs);
    mem_free(r->links);
    *r = (struct backup_route){0};
}

static bool is_copy_of(const struct backup_history *h, uint64_t cluster, const struct backup_object *o)
{
    return o->kind == BACKUP_COPY && o->cluster == cluster && o->trust != BACKUP_DIVERGED &&
           o->last <= backup_history_reach(h, o);
}

/* A copy that lies between the two marks of a point counts only if its time does, too. */
static bool is_before_time(const struct backup_goal *g, const struct backup_object *copy)
{
    if (!has_point(g))
        return copy->unix_ms <= g->unix_ms;
    return copy->last <= g->point.index ||
           (copy->last <= g->point.next_index && copy->unix_ms >= g->point.unix_ms && copy->unix_ms <= g->unix_ms);
}

/* `revision` is the lowest that a route from this base can restore. */
static bool precedes(const struct backup_goal *g, const struct backup_object *base, uint64_t revision)
{
    return (g->revision == 0 || revision <= (uint64_t)g->revision) &&
           (!backup_goal_is_time(g) || is_before_time(g, base)) &&
           (g->copies_before == 0 || base->last < g->copies_before);
}

const struct backup_object *backup_route_copy(const struct backup_catalog *c, const struct backup_history *h,
                                              const struct backup_goal *g)
{
    const struct backup_object *found = NULL;

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];
        if (is_copy_of(h, g->cluster, o) && precedes(g, o, o->revision) && (found == NULL || o->last >= found->last))
            found = o;
    }
    return found;
}

/* Repeating a restore costs more than a base backup, so the origin comes last. The result may point into `origin`. */
static const struct backup_object *base_before(const struct backup_catalog *c, const struct backup_history *h,
                                               const struct backup_goal *g, struct backup_origin *origin)
{
    const struct backup_object *copy = backup_route_copy(c, h, g);

    if (copy != NULL || !backup_origin_find(c, g->cluster, h, origin))
        return copy;
    return precedes(g, &origin->base, origin->lowest_revision) ? &origin->base : NULL;
}

/* Where the log ends before a later copy of the same revision, nothing had happened in between. */
static uint64_t known_until(const struct backup_catalog *c, const struct backup_history *h,
                            const struct backup_route *r)
{
    uint64_t unix_ms = r->unix_ms;

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];
        if (is_copy_of(h, r->copy.cluster, o) && o->revision == r->revision && o->unix_ms > unix_ms)
            unix_ms = o->unix_ms;
    }
    return unix_ms;
}

/* Whether a route from an older base backup could meet this time, before it ends where this one does. */
static bool shows_time_earlier(const struct backup_catalog *c, const struct backup_history *h,
                               const struct backup_route *r, uint64_t unix_ms)
{
    const struct backup_span all = backup_catalog_cluster(c, r->copy.cluster);

    BACKUP_SPAN_EACH(o, all)
        if (o->unix_ms >= unix_ms && backup_history_reach(h, o) != 0 &&
            (o->kind == BACKUP_COPY ? o->revision <= r->revision : o->last <= r->last))
            return true;
    return false;
}

static bool find_in(const struct backup_catalog *c, const struct backup_history *h, const struct backup_goal *g,
                    struct backup_route *out)
{
    const bool by_names = backup_goal_is_time(g) && !has_point(g);
    struct backup_goal older = *g;
    const struct backup_object *copy;
    struct backup_origin origin;

    while ((copy = base_before(c, h, &older, &origin)) != NULL) {
        bool tries_older;

        backup_route_from(c, h, copy, g, out);
        if (g->revision != 0 || has_point(g) ? reaches(g, out) : g->unix_ms <= known_until(c, h, out))
            return true;
        tries_older = by_names && copy->last != 0 && shows_time_earlier(c, h, out, g->unix_ms);
        backup_route_deinit(out);
        if (!tries_older)
            break;
        older.copies_before = copy->last; /* this one may be dated by a clock that was behind */
    }
    return false;
}

/* Also whether it is the history of the goal's time, where a revision alone could be of several. */
static bool find_both(const struct backup_catalog *c, uint64_t writer, const struct backup_goal *g,
                      struct backup_route *out)
{
    struct backup_goal time = *g;
    struct backup_history h;
    bool found = true;

    backup_history_find(c, g->cluster, writer, &h);
    time.revision = 0;
    if (g->unix_ms != 0 && backup_history_skips(&h, c, g->cluster, g->unix_ms)) {
        found = false;
    } else if (g->revision != 0 && g->unix_ms != 0) {
        found = find_in(c, &h, &time, out);
        if (found)
            backup_route_deinit(out);
    }
    found = found && find_in(c, &h, g, out);
    backup_history_deinit(&h);
    return found;
}

/* --- ranges ---------------------------------------------------------------------------------------------------- */

static void add_range(struct backup_ranges *r, const struct backup_object *copy, uint64_t writer)
{
    r->ranges = mem_realloc_array(r->ranges, r->count + 1, sizeof *r->ranges);
    r->ranges[r->count++] = (struct backup_range){
        .cluster = copy->cluster, .writer = writer, .from_revision = copy->revision, .from_unix_ms = copy->unix_ms};
}

/* Follows the log from the range's newest base backup, and no further than to the revision of the next one, which may
 * be NULL. Returns whether it got there. */
static bool extend_range(const struct backup_catalog *c, const struct backup_history *h,
                         const struct backup_object *copy, const struct backup_object *next, struct backup_range *range)
{
    const struct backup_goal goal = {.cluster = copy->cluster, .revision = next == NULL ? 0 : (int64_t)next->revision};
    struct backup_route way;

    backup_route_from(c, h, copy, &goal, &way);
    range->revision = way.revision;
    range->last = way.last;
    range->unix_ms = way.unix_ms;
    backup_route_deinit(&way);
    return next != NULL && next->revision <= range->revision;
}

/* Base backups and the log are uploaded independently, so a gap can show briefly while one is ahead. */
static void add_history(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, struct backup_ranges *r)
{
    const struct backup_span all = backup_catalog_cluster(c, cluster);
    const struct backup_object *copy = NULL;
    struct backup_origin origin;
    struct backup_history h;

    backup_history_find(c, cluster, writer, &h);
    if (backup_origin_find(c, cluster, &h, &origin)) {
        copy = &origin.base;
        add_range(r, copy, writer);
        r->ranges[r->count - 1].from_revision = origin.known_revision;
    }
    BACKUP_SPAN_EACH(o, all) {
        if (!is_copy_of(&h, cluster, o))
            continue;
        if (copy == NULL || !extend_range(c, &h, copy, o, &r->ranges[r->count - 1]))
            add_range(r, o, writer);
        r->ranges[r->count - 1].from_revision = min_u64(r->ranges[r->count - 1].from_revision, o->revision);
        r->ranges[r->count - 1].copies++;
        copy = o;
    }
    if (copy != NULL)
        (void)extend_range(c, &h, copy, NULL, &r->ranges[r->count - 1]);
    backup_history_deinit(&h);
}

void backup_ranges_find(const struct backup_catalog *c, uint64_t cluster, struct backup_ranges *out)
{
    *out = (struct backup_ranges){0};
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];
        if ((cluster == 0 || o->cluster == cluster) &&
            (i == 0 || o->writer != o[-1].writer || o->cluster != o[-1].cluster) && backup_history_ends(c, o))
            add_history(c, o->cluster, o->writer, out);
    }
}

void backup_ranges_deinit(struct backup_ranges *r)
{
    mem_free(r->ranges);
    *r = (struct backup_ranges){0};
}

/* --- among all histories ----------------------------------------------------------------------------------------- */

struct report {
    char *text;
    size_t size, len;
};

static void tell(struct report *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void tell(struct report *r, const char *format, ...)
{
    va_list args;
    int len;

    va_start(args, format);
    len = vsnprintf(r->text + r->len, r->size - r->len, format, args);
    va_end(args);
    if (len > 0)
        r->len = r->len + (size_t)len < r->size ? r->len + (size_t)len : r->size - 1;
}

void backup_range_time_text(uint64_t unix_ms, char out[32])
{
    backup_time_text(unix_ms, out);
    snprintf(out + strlen(out) - strlen("Z"), sizeof ".000Z", ".%03uZ", (unsigned)(unix_ms % 1000));
}

/* The newest of them, oldest first. */
static void tell_ranges(struct report *r, const struct backup_ranges *all)
{
    size_t first = all->count > TOLD_RANGES_MAX ? all->count - TOLD_RANGES_MAX : 0;
    char from[32], to[32];

    for (size_t i = first; i < all->count; i++) {
        const struct backup_range *g = &all->ranges[i];
        const size_t before = r->len;

        backup_range_time_text(g->from_unix_ms, from);
        backup_range_time_text(g->unix_ms, to);
        tell(r, "%s revision %" PRIu64 " to %" PRIu64 " (%s to %s)", i == first ? "" : ",", g->from_revision,
             g->revision, from, to);
        if (all->ranges[0].writer != all->ranges[all->count - 1].writer)
            tell(r, " with --history %" PRIx64, g->writer);
        if (r->len == r->size - 1) { /* a number that is cut off would be a wrong one */
            r->len = before;
            tell(r, " and more");
            return;
        }
    }
}

void backup_ranges_tell(const struct backup_catalog *c, uint64_t cluster, char *report, size_t report_size)
{
    struct report r = {report, report_size, strlen(report)};
    struct backup_ranges all;

    backup_ranges_find(c, cluster, &all);
    tell(&r, ". Available:");
    tell_ranges(&r, &all);
    backup_ranges_deinit(&all);
}

static bool is_skipped(const struct backup_catalog *c, const struct backup_goal *g, const struct backup_ranges *all)
{
    bool skipped = false;

    for (size_t i = 0; g->unix_ms != 0 && !skipped && i < all->count; i++) {
        struct backup_history h;

        if (i > 0 && all->ranges[i].writer == all->ranges[i - 1].writer)
            continue;
        backup_history_find(c, g->cluster, all->ranges[i].writer, &h);
        skipped = backup_history_skips(&h, c, g->cluster, g->unix_ms);
        backup_history_deinit(&h);
    }
    return skipped;
}

static err_t tell_missing(struct report *r, const struct backup_catalog *c, const struct backup_goal *g,
                          const struct backup_ranges *all)
{
    const struct backup_range *only = all->ranges;
    char when[32];
    bool early;

    if (all->count == 0) {
        tell(r, "there is no complete backup of cluster %" PRIx64, g->cluster);
    } else if (g->copies_before != 0) {
        tell(r, "there is no older base backup from which that point can be restored");
    } else if (is_skipped(c, g, all)) {
        tell(r, "the requested point is not in the backup: the cluster later resumed from older data, and only its "
                "earlier history can cover that time; pass --history without --time for the end of a history, and add "
                "--revision for an earlier point. Available:");
        tell_ranges(r, all);
    } else if (all->count == 1) {
        early = g->revision != 0 ? (uint64_t)g->revision < only->from_revision : g->unix_ms < only->from_unix_ms;
        if (!early && backup_range_ends_at_gap(c, only, r->text, r->size))
            return ERR_NOT_FOUND;
        backup_range_time_text(early ? only->from_unix_ms : only->unix_ms, when);
        tell(r, "the backup %s at revision %" PRIu64 ", %s%s", early ? "begins" : "ends",
             early ? only->from_revision : only->revision, when,
             early ? "" : ": request that revision, or --time now for the newest state");
    } else {
        tell(r, "the requested point is not in the backup. Available:");
        tell_ranges(r, all);
    }
    return ERR_NOT_FOUND;
}

static err_t tell_choice(struct report *r, const struct backup_goal *g, const struct backup_ranges *all)
{
    if (g->revision != 0)
        tell(r, "revision %" PRId64 " occurs more than once in the backup: pass --history as well. Available:",
             g->revision);
    else if (g->unix_ms != 0)
        tell(r, "several histories cover that time: pass --history as well. Available:");
    else
        tell(r, ". Choose a history with --history. Available:");
    tell_ranges(r, all);
    return ERR_EXISTS;
}

static bool is_same(const struct backup_route *a, const struct backup_route *b)
{
    const struct backup_object *x = &a->copy, *y = &b->copy;

    if (x->writer != y->writer || x->last != y->last || a->count != b->count)
        return false;
    if (a->count == 0)
        return true;
    x = &a->logs[a->count - 1].log;
    y = &b->logs[b->count - 1].log;
    return x->writer == y->writer && x->first == y->first;
}

static bool has_copy(const struct backup_lineage *lineage, uint64_t writer)
{
    const struct backup_object *copy = backup_lineage_copy(lineage, writer, UINT64_MAX);

    while (copy != NULL && copy->trust == BACKUP_DIVERGED)
        copy = backup_lineage_older_copy(lineage, copy);
    return copy != NULL;
}

/* Whether a log has revisions after the end of the route, and no other history accounts for it. */
static bool is_beyond(const struct backup_lineage *lineage, const struct backup_history *h,
                      const struct backup_route *r, const struct backup_object *log)
{
    if (log->kind != BACKUP_LOG || log->cluster != r->copy.cluster || log->revision <= r->revision)
        return false;
    if (log->writer <= r->writer)
        return log->last > r->last && log->last <= backup_history_reach(h, log);
    return backup_lineage_reach(lineage, log->writer) >= r->last || !has_copy(lineage, log->writer);
}

/* The highest revision that the target shows after the end of the route; 0: none. */
static uint64_t revision_beyond(const struct backup_catalog *c, const struct backup_route *r)
{
    struct backup_lineage lineage;
    struct backup_history h;
    uint64_t revision = 0;

    backup_lineage_init(&lineage, c, r->copy.cluster, r->writer);
    backup_history_find(c, r->copy.cluster, r->writer, &h);
    for (size_t i = c->count + c->note_count; i-- > 0;) {
        const struct backup_object *o = i < c->count ? &c->objects[i] : &c->notes[i - c->count];

        if (o->revision > revision && is_beyond(&lineage, &h, r, o))
            revision = o->revision;
    }
    backup_lineage_deinit(&lineage);
    backup_history_deinit(&h);
    return revision;
}

/* ERR_NOT_FOUND: the route to the newest state stops at a gap. */
static err_t check_end(struct report *text, const struct backup_catalog *c, const struct backup_route *r)
{
    const uint64_t revision = revision_beyond(c, r);

    if (revision == 0)
        return OK;
    tell(text,
         "the newest state cannot be restored: the cluster reached revision %" PRIu64 ", but a log segment or base "
         "backup after revision %" PRIu64 " is missing or unusable; pass --revision %" PRIu64 " --history %" PRIx64
         " to restore up to the gap (in orlopctl, that revision with --backup-history)",
         revision, r->revision, r->revision, r->writer);
    return ERR_NOT_FOUND;
}

bool backup_range_ends_at_gap(const struct backup_catalog *c, const struct backup_range *range, char *report,
                              size_t report_size)
{
    const struct backup_goal newest = {.cluster = range->cluster};
    struct report text = {report, report_size, 0};
    struct backup_route r;
    bool gap;

    if (!find_both(c, range->writer, &newest, &r))
        return false;
    r.writer = range->writer;
    gap = r.revision == range->revision && check_end(&text, c, &r) != OK;
    backup_route_deinit(&r);
    return gap;
}

static bool is_one_history(const struct backup_catalog *c, uint64_t cluster, uint64_t a, uint64_t b)
{
    return backup_history_main(c, cluster, a) == backup_history_main(c, cluster, b);
}

/* `best` is one of `found` routes to different states. Leaves the better of the two routes there, and the other in
 * `next`. Returns the new number. */
static size_t weigh(const struct backup_catalog *c, size_t found, struct backup_route *best, struct backup_route *next)
{
    const struct backup_route old = *best;
    const uint64_t cluster = old.copy.cluster;
    const bool was_outlived = backup_descent_is_outlived(c, cluster, old.writer);
    const bool one_is_outlived = was_outlived != backup_descent_is_outlived(c, cluster, next->writer);
    const bool differ = !is_same(&old, next) && !is_one_history(c, cluster, old.writer, next->writer);

    if (one_is_outlived ? was_outlived : backup_history_main(c, cluster, old.writer) == next->writer) {
        *best = *next;
        *next = old;
    }
    best->passes_over = old.passes_over || differ;
    if (one_is_outlived)
        return was_outlived ? 1 : found;
    return found + differ;
}

/* How many different states the goal could mean; *out: one of them. */
static size_t find_all(const struct backup_catalog *c, const struct backup_goal *g, const struct backup_ranges *all,
                       uint64_t only, struct backup_route *out)
{
    struct backup_route r;
    size_t found = 0;

    for (size_t i = 0; i < all->count; i++) {
        uint64_t writer = all->ranges[i].writer;
        if ((only != 0 && writer != only) || (i > 0 && writer == all->ranges[i - 1].writer) ||
            !find_both(c, writer, g, &r))
            continue;
        r.writer = writer;
        if (found == 0) {
            *out = r;
            found = 1;
        } else {
            found = weigh(c, found, out, &r);
            backup_route_deinit(&r);
        }
    }
    return found;
}

enum reuse { NOT_REUSED, PERHAPS_REUSED, REUSED };

/* A leader that finds its target emptied cannot record a gap, but it begins where the deleted histories end. */
static bool follows_gap(const struct backup_ranges *all, const struct backup_object *origin)
{
    bool is_ahead = origin->reason == BACKUP_NEW && all->ranges[0].writer < origin->parent;

    for (size_t i = 0; i < all->count; i++)
        is_ahead &= all->ranges[i].writer >= origin->parent || all->ranges[i].revision <= origin->revision;
    return is_ahead || origin->reason == BACKUP_GAP;
}

/* Whether another history used the goal's revision for other writes, which the target no longer holds. */
static enum reuse find_reuse(const struct backup_catalog *c, const struct backup_goal *g,
                             const struct backup_ranges *all, uint64_t chosen)
{
    const uint64_t revision = (uint64_t)g->revision;
    enum reuse reuse = NOT_REUSED;
    struct backup_route r;

    if (revision == 0 || g->writer != 0 || g->unix_ms != 0 || g->newest)
        return NOT_REUSED;
    for (const struct backup_range *other = all->ranges; other < all->ranges + all->count; other++) {
        const struct backup_object *origin;

        if (other->revision < revision || revision_was_raised(revision, other->from_revision) ||
            is_one_history(c, g->cluster, other->writer, chosen))
            continue;
        if (find_both(c, other->writer, g, &r)) {
            backup_route_deinit(&r);
            continue;
        }
        origin = backup_descent_origin(c, other->cluster, other->writer);
        if (backup_origin_passes(origin, revision) && origin->source_revision < revision)
            continue;
        if (origin != NULL && !follows_gap(all, origin) && origin->source_revision < revision &&
            !backup_descent_is_outlived(c, g->cluster, other->writer))
            return REUSED;
        reuse = PERHAPS_REUSED;
    }
    return reuse;
}

/* The history that the goal asks for; writer 0: any. */
static bool find_history(struct report *text, const struct backup_catalog *c, const struct backup_goal *g,
                         struct backup_current *out)
{
    err_t err = OK;

    *out = (struct backup_current){.writer = g->writer};
    if (g->writer == 0 && g->newest)
        err = backup_descent_latest(c, g->cluster, g->now_unix_ms, text->text, text->size, out);
    else if (g->writer == 0 && g->revision == 0 && g->unix_ms == 0)
        err = backup_descent_current(c, g->cluster, text->text, text->size, out);
    text->len = err == OK ? 0 : strlen(text->text);
    return err == OK;
}

static err_t find_among(struct report *text, const struct backup_catalog *c, const struct backup_goal *g,
                        const struct backup_ranges *all, struct backup_route *out)
{
    struct backup_current history = {0};
    enum reuse reuse;
    size_t found;

    if (all->count > 0 && !find_history(text, c, g, &history))
        return tell_choice(text, &(struct backup_goal){0}, all);
    found = find_all(c, g, all, history.writer, out);
    reuse = find_reuse(c, g, all, out->writer);
    out->passes_over |= history.presumed || reuse == PERHAPS_REUSED;
    if (found == 0)
        return tell_missing(text, c, g, all);
    if (found > 1 || reuse == REUSED)
        return tell_choice(text, g, all);
    return g->revision == 0 && g->unix_ms == 0 ? check_end(text, c, out) : OK;
}

err_t backup_route_find(const struct backup_catalog *c, const struct backup_goal *g, char *report, size_t report_size,
                        struct backup_route *out)
{
    struct report text = {report, report_size, 0};
    struct backup_route r = {0};
    struct backup_ranges all;
    err_t err;

    backup_ranges_find(c, g->cluster, &all);
    err = find_among(&text, c, g, &all, &r);
    if (err == OK)
        *out = r;
    else
        backup_route_deinit(&r);
    backup_ranges_deinit(&all);
    return err;
}
