#include "server/backup/origin.h"

#include "base/history_id.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/u64_map.h"

/* A bound, because the notes of a target are not trusted to form no circle. */
enum { RESTORES_MAX = 64 };

/* --- one history -------------------------------------------------------------------------------------------------- */

/* The point is mixed into the cluster ID, so the note counts for every history of that cluster. */
static const struct backup_object *restore_of(const struct backup_catalog *c, uint64_t cluster)
{
    for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++)
        if (n->kind == BACKUP_ORIGIN && n->cluster == cluster && n->reason == BACKUP_RESTORED &&
            n->source_cluster != 0 && n->last != 0)
            return n;
    return NULL;
}

static const struct backup_object *oldest_members(const struct backup_catalog *c, uint64_t cluster,
                                                  const struct backup_history *h)
{
    const struct backup_object *oldest = NULL;

    for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++)
        if (n->kind == BACKUP_MEMBERS && n->cluster == cluster && backup_history_reach(h, n) != 0 &&
            (oldest == NULL || n->last < oldest->last))
            oldest = n;
    return oldest;
}

/* A log with few entries before it can be the rest of an idle cluster's. But the history's first writer recorded its
 * origin, and the members at an entry of the first segment. */
static bool is_first_log(const struct backup_catalog *c, const struct backup_history *h,
                         const struct backup_object *log, const struct backup_object *members)
{
    const struct backup_object *origin = backup_descent_origin(c, log->cluster, h->writers[0].writer);

    return origin != NULL && backup_history_reach(h, &(struct backup_object){.writer = origin->parent}) != 0 &&
           log->first >= BACKUP_FIRST_ENTRY_MIN && log->first <= min_u64(BACKUP_FIRST_ENTRY_MAX, members->last);
}

/* An entry that is no raise takes one revision at most. */
static void find_first_revision(const struct backup_catalog *c, const struct backup_history *h, struct backup_origin *o)
{
    const struct backup_goal next = {.revision = (int64_t)min_u64(o->base.revision + 1, INT64_MAX)};
    struct backup_route r;
    uint64_t entries;

    backup_route_from(c, h, &o->base, &next, &r);
    entries = r.last - o->base.last;
    o->lowest_revision = o->known_revision = o->base.revision;
    if (sub_or_zero(r.revision, o->base.revision) > entries) {
        o->lowest_revision = r.revision - entries;
        o->known_revision = r.revision;
    }
    backup_route_deinit(&r);
}

/* Rule 1. */
static bool find_start(const struct backup_catalog *c, uint64_t cluster, const struct backup_history *h,
                       struct backup_origin *out)
{
    const uint64_t root = h->count == 0 ? 0 : h->writers[h->count - 1].writer;
    const struct backup_span logs = backup_catalog_logs(c, cluster, root, 0);
    struct backup_origin o = {.note = logs.first == logs.end ? NULL : restore_of(c, cluster)};

    o.members = o.note == NULL ? NULL : oldest_members(c, cluster, h);
    if (o.members == NULL || !(is_first_log(c, h, logs.first, o.members) || MUTANT(ANY_LOG_IS_FIRST)))
        return false;
    o.base = (struct backup_object){.cluster = cluster,
                                    .writer = root,
                                    .kind = BACKUP_ORIGIN,
                                    .last = logs.first->first - 1,
                                    .revision = o.note->revision,
                                    .unix_ms = history_id_start_ms(root)};
    *out = o;
    return true;
}

/* --- its source --------------------------------------------------------------------------------------------------- */

/* The history that ended at the origin when the restore replaced it; 0: the origin was an earlier point. */
static uint64_t replaced_at(const struct backup_catalog *c, const struct backup_object *origin)
{
    for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++)
        if (n->kind == BACKUP_REPLACES && n->cluster == origin->cluster &&
            n->source_cluster == origin->source_cluster && n->last == origin->last)
            return n->parent;
    return 0;
}

/* It leaves rule 2 to the caller, because a recursion could take exponential time. */
static bool route_in(const struct backup_catalog *c, uint64_t writer, const struct backup_goal *g,
                     struct backup_route *out)
{
    const struct backup_object *base;
    struct backup_origin origin;
    struct backup_history h;
    bool found;

    backup_history_find(c, g->cluster, writer, &h);
    base = backup_route_copy(c, &h, g);
    if (base == NULL && find_start(c, g->cluster, &h, &origin) &&
        (g->copies_before == 0 || origin.base.last < g->copies_before))
        base = &origin.base;
    found = base != NULL && base->trust == BACKUP_TRUSTED;
    if (found) {
        backup_route_from(c, &h, base, g, out);
        out->writer = writer;
        found = out->last >= g->point.index;
    }
    if (!found)
        backup_route_deinit(out);
    backup_history_deinit(&h);
    return found;
}

static uint64_t last_writer(const struct backup_route *r)
{
    return r->count == 0 ? r->copy.writer : r->logs[r->count - 1].log.writer;
}

/* False also if two histories have different entries at that index. */
static bool route_in_any(const struct backup_catalog *c, const struct backup_goal *g, struct backup_route *out)
{
    const struct backup_span all = backup_catalog_cluster(c, g->cluster);
    bool differ = false;

    BACKUP_SPAN_EACH(o, all) {
        struct backup_route r = {0};

        if ((o > all.first && o->writer == o[-1].writer) || !backup_history_ends(c, o) ||
            !route_in(c, o->writer, g, &r))
            continue;
        differ |= out->writer != 0 && last_writer(&r) != last_writer(out) &&
                  backup_history_main(c, g->cluster, r.writer) != backup_history_main(c, g->cluster, out->writer);
        backup_route_deinit(out);
        *out = r;
    }
    if (differ)
        backup_route_deinit(out);
    return out->writer != 0;
}

bool backup_origin_source(const struct backup_catalog *c, const struct backup_object *note, struct backup_goal *g,
                          struct backup_route *out)
{
    /* Only a goal with a time can name an entry. Beside `point`, the time itself is not used. */
    *g = (struct backup_goal){.cluster = note->source_cluster,
                              .writer = replaced_at(c, note),
                              .unix_ms = 1,
                              .copies_before = g->copies_before,
                              .point = {.index = note->last, .next_index = note->last}};
    *out = (struct backup_route){0};
    return g->writer != 0 ? route_in(c, g->writer, g, out) : route_in_any(c, g, out);
}

/* Rule 2. */
static bool leads_to_base_backup(const struct backup_catalog *c, const struct backup_object *note)
{
    for (int i = 0; i < RESTORES_MAX; i++) {
        struct backup_route route;
        bool has_copy;

        if (!backup_origin_source(c, note, &(struct backup_goal){0}, &route))
            return false;
        has_copy = route.copy.kind == BACKUP_COPY;
        backup_route_deinit(&route);
        if (has_copy)
            return true;
        note = restore_of(c, note->source_cluster);
    }
    return false;
}

bool backup_origin_find(const struct backup_catalog *c, uint64_t cluster, const struct backup_history *h,
                        struct backup_origin *out)
{
    struct backup_origin o;

    if (!find_start(c, cluster, h, &o) || !leads_to_base_backup(c, o.note))
        return false;
    find_first_revision(c, h, &o);
    *out = o;
    return true;
}

void backup_origin_predecessors(const struct backup_catalog *c, uint64_t cluster, struct buf *out)
{
    struct u64_map found = {0};

    u64_map_set(&found, cluster, &found);
    for (size_t before = 0; before != found.count;) {
        before = found.count;
        for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++) {
            if (n->reason != BACKUP_RESTORED || n->cluster == 0 || n->source_cluster == 0 ||
                u64_map_get(&found, n->cluster) == NULL || u64_map_get(&found, n->source_cluster) != NULL)
                continue;
            u64_map_set(&found, n->source_cluster, &found);
            buf_append(out, &n->source_cluster, sizeof n->source_cluster);
        }
    }
    u64_map_deinit(&found);
}
