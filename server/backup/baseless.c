#include "server/backup/baseless.h"

/* A bound, because the notes of a target are not trusted to form no circle. */
enum { HISTORIES_MAX = 64 };

/* The log of a history from its first entry, or none. */
static bool route_from_start(const struct backup_catalog *c, const struct backup_goal *g, struct backup_route *out)
{
    const struct backup_object *origin = backup_descent_origin(c, g->cluster, g->writer);
    struct backup_object start = {.cluster = g->cluster, .kind = BACKUP_ORIGIN};
    struct backup_history h;
    struct backup_span logs;

    if (origin == NULL || origin->reason != BACKUP_RESTORED)
        return false;
    logs = backup_catalog_logs(c, g->cluster, origin->parent, 0);
    if (logs.first == logs.end)
        return false;
    start.writer = origin->parent;
    start.last = logs.first->first - 1;
    start.revision = origin->revision;
    backup_history_find(c, g->cluster, g->writer, &h);
    backup_route_from(c, &h, &start, g, out);
    backup_history_deinit(&h);
    out->writer = g->writer;
    return true;
}

/* The history that ended at the origin when the restore replaced it; 0: the origin was an earlier point. */
static uint64_t replaced_at(const struct backup_catalog *c, const struct backup_object *origin)
{
    for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++)
        if (n->kind == BACKUP_REPLACES && n->cluster == origin->cluster &&
            n->source_cluster == origin->source_cluster && n->last == origin->last)
            return n->parent;
    return 0;
}

bool backup_baseless_source(const struct backup_catalog *c, const struct backup_object *origin, struct backup_goal *g,
                            struct backup_route *out)
{
    char unused[256];
    bool found;

    if (origin->source_cluster == 0)
        return false;
    /* Only a goal with a time can name an entry. Beside `point`, the time itself is not used. */
    *g = (struct backup_goal){.cluster = origin->source_cluster,
                              .writer = replaced_at(c, origin),
                              .unix_ms = 1,
                              .copies_before = g->copies_before,
                              .point = {.index = origin->last, .next_index = origin->last}};
    *out = (struct backup_route){0};
    if (backup_route_find(c, g, unused, sizeof unused, out) == OK)
        found = out->copy.trust == BACKUP_TRUSTED;
    else
        found = g->writer != 0 && route_from_start(c, g, out) && out->last >= origin->last;
    if (!found)
        backup_route_deinit(out);
    return found;
}

static bool leads_to_base_backup(const struct backup_catalog *c, struct backup_goal g)
{
    for (int i = 0; i < HISTORIES_MAX; i++) {
        struct backup_route route;
        bool has_base;

        if (!backup_baseless_source(c, backup_descent_origin(c, g.cluster, g.writer), &g, &route))
            return false;
        has_base = route.copy.kind == BACKUP_COPY;
        backup_route_deinit(&route);
        if (has_base)
            return true;
    }
    return false;
}

bool backup_baseless_choose(const struct backup_catalog *c, const struct backup_owner *owner, struct backup_goal *g,
                            struct backup_route *out)
{
    struct backup_catalog strict = *c;
    struct backup_route route = {0};
    struct backup_current current;
    struct backup_goal goal;

    strict.outlived_compete = true;
    if (!backup_descent_baseless(&strict, &current) || !backup_is_owned(c, owner, current.cluster, current.writer))
        return false;
    goal = (struct backup_goal){.cluster = current.cluster, .writer = current.writer};
    if (!route_from_start(c, &goal, &route) || route.last < current.last || !leads_to_base_backup(c, goal)) {
        backup_route_deinit(&route);
        return false;
    }
    *g = goal;
    *out = route;
    return true;
}
