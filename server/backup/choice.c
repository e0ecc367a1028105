#include "server/backup/choice.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/min.h"

static bool is_later(const struct backup_range *a, const struct backup_range *b)
{
    if ((a->revision > 1) != (b->revision > 1))
        return a->revision > 1;
    return a->unix_ms != b->unix_ms ? a->unix_ms > b->unix_ms : a->revision >= b->revision;
}

static const struct backup_range *last_written(const struct backup_ranges *all)
{
    const struct backup_range *last = all->ranges;

    for (const struct backup_range *r = all->ranges; r < all->ranges + all->count; r++)
        if (is_later(r, last))
            last = r;
    return last;
}

static bool is_in(const struct backup_history *h, uint64_t cluster, const struct backup_object *o)
{
    return o->cluster == cluster && backup_history_reach(h, o) != 0;
}

static bool is_owned(const struct backup_catalog *c, const struct backup_history *h, uint64_t cluster,
                     const struct backup_owner *owner)
{
    for (size_t i = 0; i < c->note_count; i++)
        if (c->notes[i].kind == BACKUP_TOKEN && c->notes[i].token == owner->token && is_in(h, cluster, &c->notes[i]))
            return true;
    return cluster == owner->cluster;
}

struct parting {
    uint64_t unix_ms;  /* the earliest time in the part of a history that the other does not share */
    uint64_t revision; /* the last one that they share or, if they share nothing, the first one of the history */
};

static struct parting find_parting(const struct backup_catalog *c, const struct backup_history *h, uint64_t cluster,
                                   const struct backup_object *other)
{
    struct backup_history theirs;
    uint64_t unix_ms = UINT64_MAX, first = UINT64_MAX, shared = 0;

    backup_history_find(c, other->cluster, other->writer, &theirs);
    for (const struct backup_object *o = c->objects; o < c->objects + c->count; o++) {
        if (o->unix_ms == 0 || !is_in(h, cluster, o))
            continue;
        if (is_in(&theirs, other->cluster, o)) {
            shared = o->revision > shared ? o->revision : shared;
        } else {
            unix_ms = min_u64(unix_ms, o->unix_ms);
            first = o->kind == BACKUP_COPY ? min_u64(first, o->revision) : first;
        }
    }
    backup_history_deinit(&theirs);
    return (struct parting){unix_ms, shared != 0 ? shared : first};
}

/* A deposed leader may write for a while after its successor has begun. A history that nobody continued and that has
 * writes of its own gets no such allowance. */
static bool is_rival(const struct backup_catalog *c, const struct backup_history *h, const struct backup_range *end,
                     const struct backup_object *o)
{
    struct parting parting;

    if (o->revision <= 1 || is_in(h, end->cluster, o))
        return false;
    if (o->revision > end->revision || o->unix_ms > end->unix_ms)
        return true;
    parting = find_parting(c, h, end->cluster, o);
    if (o->revision > parting.revision && backup_history_ends(c, o))
        return o->unix_ms > parting.unix_ms;
    return o->unix_ms - min_u64(o->unix_ms, BACKUP_SILENCE_MS) > parting.unix_ms;
}

/* A note of a later leader, of whose cluster nothing else is left. */
static bool is_remnant(const struct backup_catalog *c, const struct backup_range *end, const struct backup_object *note)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->objects[i].cluster == note->cluster)
            return false;
    return note->writer >> BACKUP_WRITER_RANDOM_BITS > end->unix_ms;
}

/* Of each writer, only the last object of each kind is looked at. Logs that were cut short are among the notes. */
static const struct backup_object *find_rival(const struct backup_catalog *c, const struct backup_history *h,
                                              const struct backup_range *end)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];

        if ((i + 1 == c->count || o[1].writer != o->writer || o[1].kind != o->kind) && is_rival(c, h, end, o))
            return o;
    }
    for (size_t i = 0; i < c->note_count; i++)
        if (is_rival(c, h, end, &c->notes[i]) || is_remnant(c, end, &c->notes[i]))
            return &c->notes[i];
    return NULL;
}

static err_t check_history(const struct backup_catalog *c, const struct backup_owner *owner,
                           const struct backup_range *end, char *report, size_t size)
{
    const struct backup_object *rival;
    struct backup_history h;
    char ours[32], theirs[32];
    bool owned;

    backup_history_find(c, end->cluster, end->writer, &h);
    owned = is_owned(c, &h, end->cluster, owner);
    rival = find_rival(c, &h, end);
    backup_history_deinit(&h);
    backup_time_text(end->unix_ms, ours);
    if (!owned) {
        snprintf(report, size,
                 "the newest backup in the target (cluster %" PRIx64 ", %s) was not written with this "
                 "--initial-cluster-token, or has the default token and other members; correct the flags, or give each "
                 "cluster a target of its own",
                 end->cluster, ours);
    } else if (rival != NULL && rival->revision == 0) {
        snprintf(report, size, "the backup of cluster %" PRIx64 " is missing, and it ran after cluster %" PRIx64,
                 rival->cluster, end->cluster);
    } else if (rival != NULL) {
        backup_time_text(rival->unix_ms, theirs);
        snprintf(report, size,
                 "the backup is ambiguous: history %" PRIx64 " of cluster %" PRIx64 " ends at revision %" PRIu64
                 " (%s), but history %" PRIx64 " of cluster %" PRIx64 " reached revision %" PRIu64 " (%s)",
                 end->writer, end->cluster, end->revision, ours, rival->writer, rival->cluster, rival->revision,
                 theirs);
    }
    return owned && rival == NULL ? OK : ERR_EXISTS;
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
    const struct backup_range *end;
    struct backup_ranges all;
    err_t err;

    backup_ranges_find(c, 0, &all);
    if (all.count == 0) {
        snprintf(report, report_size, "a cluster reached revision %" PRIu64 ", but left no usable base backup",
                 highest);
        return highest <= 1 ? ERR_NOT_FOUND : ERR_CORRUPT;
    }
    end = last_written(&all);
    g->cluster = end->cluster;
    g->writer = end->writer;
    err = check_history(c, owner, end, report, report_size);
    backup_ranges_deinit(&all);
    return err == OK ? find_route(c, g, report, report_size, out) : err;
}
