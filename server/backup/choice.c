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

err_t backup_choose(const struct backup_catalog *c, const struct backup_owner *owner, struct backup_goal *g,
                    char *report, size_t report_size, struct backup_route *out)
{
    const uint64_t highest = backup_catalog_highest_revision(c);
    struct backup_current current;
    char when[32];

    if (!has_base_backup(c)) {
        snprintf(report, report_size, "a cluster reached revision %" PRIu64 ", but left no usable base backup",
                 highest);
        return highest <= 1 ? ERR_NOT_FOUND : ERR_CORRUPT;
    }
    if (backup_descent_current(c, 0, report, report_size, &current) != OK)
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
