#include "server/backup/descendant.h"

#include "base/mem.h"

struct family {
    const struct backup_catalog *catalog;
    const struct backup_ancestor *ancestor;
    struct backup_ranges all;
    bool *descends; /* for each range */
};

/* The object of the route that holds the point's last entry. */
static const struct backup_object *object_of(const struct backup_ancestor *a)
{
    const struct backup_route *r = a->route;

    for (size_t i = 0; a->index > r->copy.last && i < r->count; i++)
        if (r->logs[i].last >= a->index)
            return &r->logs[i].log;
    return &r->copy;
}

bool backup_descendant_has_point(const struct backup_catalog *c, const struct backup_ancestor *a, uint64_t cluster,
                                 const struct backup_history *h)
{
    return cluster == a->route->copy.cluster && h->count > 0 &&
           (backup_history_reach(h, object_of(a)) >= a->index ||
            backup_history_main(c, cluster, a->route->writer) == h->writers[0].writer);
}

static bool comes_from_descendant(const struct family *f, const struct backup_object *origin)
{
    if ((origin->reason != BACKUP_RESTORED && origin->reason != BACKUP_FORCED) ||
        origin->source_revision < f->ancestor->revision)
        return false;
    for (size_t i = 0; i < f->all.count; i++) {
        const struct backup_range *source = &f->all.ranges[i];

        if (f->descends[i] && source->cluster == origin->source_cluster &&
            source->from_revision <= origin->source_revision && origin->source_revision <= source->revision)
            return true;
    }
    return false;
}

static bool descends(const struct family *f, const struct backup_range *range)
{
    const struct backup_catalog *c = f->catalog;
    struct backup_history h;
    bool found;

    backup_history_find(c, range->cluster, range->writer, &h);
    found = backup_descendant_has_point(c, f->ancestor, range->cluster, &h);
    for (const struct backup_object *n = c->notes; !found && n < c->notes + c->note_count; n++)
        found = n->kind == BACKUP_ORIGIN && n->cluster == range->cluster && backup_history_reach(&h, n) != 0 &&
                comes_from_descendant(f, n);
    backup_history_deinit(&h);
    return found;
}

static void mark_descendants(struct family *f)
{
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (size_t i = 0; i < f->all.count; i++)
            if (!f->descends[i] && descends(f, &f->all.ranges[i]))
                f->descends[i] = has_grown = true;
    }
}

struct backup_current backup_descendant_newest(const struct backup_catalog *c, const struct backup_ancestor *a,
                                               struct backup_current preferred)
{
    struct backup_current newest = {.cluster = a->route->copy.cluster, .writer = a->route->writer};
    struct family f = {.catalog = c, .ancestor = a};
    bool is_preferred = false;

    backup_ranges_find(c, 0, &f.all);
    f.descends = mem_zalloc((f.all.count + 1) * sizeof *f.descends);
    mark_descendants(&f);
    for (size_t i = 0; !is_preferred && i < f.all.count; i++) {
        const struct backup_range *r = &f.all.ranges[i];

        if (r->copies == 0 && r->cluster != a->route->copy.cluster)
            continue; /* it has no state from which its leases could be read */
        is_preferred = f.descends[i] && r->cluster == preferred.cluster && r->writer == preferred.writer;
        if (is_preferred || (f.descends[i] && r->unix_ms > newest.unix_ms))
            newest = (struct backup_current){.cluster = r->cluster, .writer = r->writer, .unix_ms = r->unix_ms};
    }
    mem_free(f.descends);
    backup_ranges_deinit(&f.all);
    return newest;
}
