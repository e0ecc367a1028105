#include "server/backup/choice.h"

#include <inttypes.h>
#include <stdio.h>

bool backup_is_owned(const struct backup_catalog *c, const struct backup_owner *owner, uint64_t cluster,
                     uint64_t writer)
{
    bool owned = cluster == owner->cluster;
    struct backup_history h;

    backup_history_find(c, cluster, writer, &h);
    for (size_t i = 0; !owned && i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        owned = n->kind == BACKUP_TOKEN && n->token == owner->token && n->cluster == cluster &&
                backup_history_reach(&h, n) != 0;
    }
    backup_history_deinit(&h);
    return owned;
}

uint64_t backup_other_owner(const struct backup_catalog *c, uint64_t token)
{
    for (size_t i = 0; i < c->note_count; i++)
        if (c->notes[i].kind == BACKUP_TOKEN && c->notes[i].token == token)
            return 0;
    for (size_t i = 0; i < c->count; i++)
        if (c->objects[i].kind == BACKUP_COPY)
            return c->objects[i].cluster;
    return 0;
}

static bool has_base_backup(const struct backup_catalog *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->objects[i].kind == BACKUP_COPY && c->objects[i].trust != BACKUP_DIVERGED)
            return true;
    return false;
}

static err_t find_route(const struct backup_catalog *c, const struct backup_goal *g, char *report, size_t size,
                        struct backup_route *out)
{
    if (backup_route_find(c, g, report, size, out) != OK)
        return ERR_CORRUPT;
    if (out->copy.trust == BACKUP_TRUSTED)
        return OK;
    backup_route_deinit(out);
    snprintf(report, size, "the members' data differed (CORRUPT alarm), and the base backup may hold the wrong data");
    return ERR_CORRUPT;
}

static err_t choose_owned(const struct backup_catalog *c, const struct backup_owner *owner, struct backup_goal *g,
                          char *report, size_t report_size, struct backup_route *out)
{
    const uint64_t highest = backup_catalog_highest_revision(c);
    struct backup_catalog strict = *c;
    struct backup_current current;
    char when[32];

    if (!has_base_backup(c)) {
        snprintf(report, report_size, "a cluster reached revision %" PRIu64 ", but left no usable base backup",
                 highest);
        return highest <= 1 ? ERR_NOT_FOUND : ERR_CORRUPT;
    }
    strict.outlived_compete = true;
    if (backup_descent_current(&strict, 0, report, report_size, &current) != OK)
        return ERR_EXISTS;
    g->cluster = current.cluster;
    g->writer = current.writer;
    if (backup_is_owned(c, owner, current.cluster, current.writer))
        return find_route(c, g, report, report_size, out);
    backup_time_text(current.unix_ms, when);
    snprintf(report, report_size,
             "the newest backup in the target (cluster %" PRIx64 ", %s) was not written with this "
             "--initial-cluster-token, or has the default token and other members; correct the flags, or give each "
             "cluster a target of its own",
             current.cluster, when);
    return ERR_EXISTS;
}

/* One without a base backup counts too: it may be the successor of the only one that can be restored. */
bool backup_has_other_cluster(const struct backup_catalog *c, uint64_t cluster)
{
    for (size_t i = 0; i < c->count + c->note_count; i++) {
        const struct backup_object *o = i < c->count ? &c->objects[i] : &c->notes[i - c->count];

        if (o->cluster != cluster && (o->kind == BACKUP_COPY || o->revision > 1))
            return true;
    }
    return false;
}

static bool has_cluster(const struct backup_catalog *c, uint64_t cluster)
{
    const struct backup_span own = backup_catalog_cluster(c, cluster);

    return own.first != own.end;
}

/* A managed cluster reads only its own targets. One that it has left before its last restore does not know its ID. */
static bool may_precede(const struct backup_catalog *c, uint64_t other, uint64_t cluster)
{
    return backup_descent_connects(c, cluster, other) || (c->founding != 0 && !has_cluster(c, cluster));
}

/* Counts the clusters that have the goal's revision or time, and sets `cluster` to one of them. If the goal has a
 * cluster, only those count that it may have come from. */
static size_t clusters_with_point(const struct backup_catalog *c, const struct backup_ranges *all,
                                  struct backup_goal goal, uint64_t *cluster)
{
    const uint64_t own = goal.cluster;
    size_t count = 0;
    char unused[64];

    for (size_t i = 0; i < all->count; i++) {
        struct backup_route route = {0};

        if (all->ranges[i].cluster == goal.cluster || all->ranges[i].cluster == own)
            continue;
        goal.cluster = all->ranges[i].cluster;
        if ((own == 0 || may_precede(c, goal.cluster, own)) &&
            backup_route_find(c, &goal, unused, sizeof unused, &route) != ERR_NOT_FOUND) {
            *cluster = goal.cluster;
            count++;
        }
        backup_route_deinit(&route);
    }
    return count;
}

static err_t ask_for_cluster(const char *why, char *report, size_t size)
{
    snprintf(report, size, "the target has backups of several clusters, and %s. Choose one with --cluster or --history",
             why);
    return ERR_EXISTS;
}

static err_t choose_cluster(const struct backup_catalog *c, const struct backup_ranges *all,
                            const struct backup_goal *g, char *report, size_t size, struct backup_current *out)
{
    char why[768];
    size_t count;

    out->cluster = all->ranges[0].cluster;
    if (!backup_has_other_cluster(c, out->cluster))
        return OK;
    if (!backup_descent_is_one_tree(c))
        return ask_for_cluster("no record shows that they were restored from each other", report, size);
    if (g->newest || (g->revision == 0 && g->unix_ms == 0))
        return backup_descent_current(c, 0, why, sizeof why, out) == OK ? OK : ask_for_cluster(why, report, size);
    count = clusters_with_point(c, all, *g, &out->cluster);
    if (count > 0)
        return count == 1 ? OK : ask_for_cluster("more than one of them has that point", report, size);
    snprintf(report, size, "the requested point is not in the backup");
    return ERR_NOT_FOUND;
}

static err_t find_cluster(const struct backup_catalog *c, const struct backup_goal *g, char *report, size_t size,
                          struct backup_current *out)
{
    struct backup_ranges all;
    err_t err = ERR_NOT_FOUND;

    backup_ranges_find(c, 0, &all);
    if (all.count == 0)
        snprintf(report, size, "there is no complete backup in the target");
    else if ((err = choose_cluster(c, &all, g, report, size, out)) != OK)
        backup_ranges_tell(c, 0, report, size);
    backup_ranges_deinit(&all);
    return err;
}

/* For a point that the goal's cluster lacks. The report stays if no earlier cluster has it either. */
static err_t follow_restores(const struct backup_catalog *c, struct backup_goal *g, char *report, size_t size,
                             struct backup_route *out)
{
    struct backup_ranges all;
    uint64_t cluster = 0;
    size_t count;

    backup_ranges_find(c, 0, &all);
    count = clusters_with_point(c, &all, *g, &cluster);
    backup_ranges_deinit(&all);
    if (count == 0)
        return ERR_NOT_FOUND;
    g->cluster = count == 1 ? cluster : 0;
    if (count == 1)
        return backup_route_find(c, g, report, size, out);
    (void)ask_for_cluster("more than one of them has that point", report, size);
    backup_ranges_tell(c, 0, report, size);
    return ERR_EXISTS;
}

err_t backup_choose(const struct backup_catalog *c, const struct backup_owner *owner, struct backup_goal *g,
                    char *report, size_t report_size, struct backup_route *out)
{
    struct backup_current current = {.cluster = g->cluster};
    err_t err;

    if (owner != NULL)
        return choose_owned(c, owner, g, report, report_size, out);
    err = g->cluster == 0 ? find_cluster(c, g, report, report_size, &current) : OK;
    if (err != OK)
        return err;
    g->cluster = current.cluster;
    err = backup_route_find(c, g, report, report_size, out);
    if (err == ERR_NOT_FOUND && g->follows_restores && g->writer == 0 && (g->revision != 0 || g->unix_ms != 0))
        err = follow_restores(c, g, report, report_size, out);
    if (err == OK)
        out->passes_over |= current.presumed;
    return err;
}
