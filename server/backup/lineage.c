#include "server/backup/lineage.h"

#include "base/mem.h"
#include "base/min.h"

struct backup_heritage {
    uint64_t reach;                     /* at a writer's first object */
    const struct backup_object *newest; /* likewise: the newest base backup of its history */
    const struct backup_object *older;  /* at a base backup */
};

static struct backup_heritage heritage_of(const struct backup_lineage *l, uint64_t writer)
{
    const struct backup_span own = backup_catalog_writer(l->catalog, l->cluster, writer);

    return own.first == own.end ? (struct backup_heritage){0} : l->of[own.first - l->catalog->objects];
}

static void inherit(struct backup_lineage *l, struct backup_span own)
{
    const struct backup_object *objects = l->catalog->objects;
    const struct backup_object *link = backup_catalog_link(l->catalog, l->cluster, own.first->writer);
    struct backup_heritage *h = &l->of[own.first - objects];

    if (link != NULL && link->parent < link->writer) {
        h->reach = min_u64(link->last, backup_lineage_reach(l, link->parent));
        h->newest = backup_lineage_copy(l, link->parent, link->last);
    }
    BACKUP_SPAN_EACH(o, own) {
        if (o->kind != BACKUP_COPY)
            continue;
        l->of[o - objects].older = h->newest;
        h->newest = o;
    }
}

/* A parent has a lower ID, so it comes first. */
void backup_lineage_init(struct backup_lineage *l, const struct backup_catalog *c, uint64_t cluster, uint64_t ancestor)
{
    const struct backup_span all = backup_catalog_cluster(c, cluster);

    *l = (struct backup_lineage){c, cluster, ancestor, mem_zalloc((c->count + 1) * sizeof *l->of)};
    for (struct backup_span own = {.end = all.first}; own.end != all.end;) {
        own = backup_catalog_writer(c, cluster, own.end->writer);
        inherit(l, own);
    }
}

void backup_lineage_deinit(struct backup_lineage *l)
{
    mem_free(l->of);
    *l = (struct backup_lineage){0};
}

uint64_t backup_lineage_reach(const struct backup_lineage *l, uint64_t writer)
{
    return writer == l->ancestor ? UINT64_MAX : heritage_of(l, writer).reach;
}

const struct backup_object *backup_lineage_copy(const struct backup_lineage *l, uint64_t writer, uint64_t last)
{
    const struct backup_object *copy = heritage_of(l, writer).newest;

    while (copy != NULL && copy->last > last)
        copy = backup_lineage_older_copy(l, copy);
    return copy;
}

const struct backup_object *backup_lineage_older_copy(const struct backup_lineage *l, const struct backup_object *copy)
{
    return l->of[copy - l->catalog->objects].older;
}
