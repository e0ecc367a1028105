#include "server/backup/stored.h"

#include "base/mem.h"
#include "server/backup/route.h"

void backup_stored_add(struct backup_stored *s, const struct backup_object *log, size_t merged)
{
    s->count -= merged;
    s->sizes[s->count++ % BACKUP_SIZES_MAX] = (struct backup_size){log->first, log->last, log->unix_ms, log->bytes};
    s->newest = *log;
}

static bool is_cut(const struct backup_stored *s, const struct backup_object *o)
{
    if (o->kind != BACKUP_LOG || o->writer != s->newest.writer || o->bytes == BACKUP_BYTES_UNKNOWN)
        return false;
    for (size_t age = 1; age <= s->count && age <= BACKUP_SIZES_MAX; age++) {
        const struct backup_size *put = &s->sizes[(s->count - age) % BACKUP_SIZES_MAX];

        if (put->first == o->first && put->last == o->last && put->unix_ms == o->unix_ms)
            return put->bytes != o->bytes;
    }
    return false;
}

static void take_whole(struct backup_stored *s, const struct backup_catalog *c, struct backup_catalog *out)
{
    *out = (struct backup_catalog){.objects = mem_alloc((c->count + 1) * sizeof *c->objects)};
    s->cut.writer = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];
        if (!is_cut(s, o))
            out->objects[out->count++] = *o;
        else if (s->cut.writer == 0)
            s->cut = *o;
    }
}

struct backup_end backup_stored_find_end(struct backup_stored *s, const struct backup_catalog *c, uint64_t cluster,
                                         uint64_t writer)
{
    const struct backup_goal newest = {.cluster = cluster};
    const struct backup_object *copy;
    struct backup_catalog whole;
    struct backup_history h;
    struct backup_route r = {0};
    struct backup_end end;

    take_whole(s, c, &whole);
    backup_history_find(&whole, cluster, writer, &h);
    copy = backup_history_copy(&h, &whole, cluster);
    if (copy != NULL)
        backup_route_from(&whole, &h, copy, &newest, &r);
    end = (struct backup_end){r.last, r.unix_ms};
    backup_route_deinit(&r);
    backup_history_deinit(&h);
    backup_catalog_deinit(&whole);
    return end;
}
