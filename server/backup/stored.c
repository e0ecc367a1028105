#include "server/backup/stored.h"

#include "base/mem.h"
#include "server/backup/route.h"

void backup_stored_add(struct backup_stored *s, const struct backup_object *log, size_t merged)
{
    s->count -= merged;
    s->sizes[s->count++ % BACKUP_SIZES_MAX] = (struct backup_size){log->first, log->last, log->unix_ms, log->bytes};
    s->newest = *log;
}

static struct backup_object find_start(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    struct backup_object start = {0};
    const struct backup_object *copy;
    struct backup_history h;
    struct backup_route r;

    backup_history_find(c, cluster, writer, &h);
    copy = backup_history_copy(&h, c, cluster);
    if (copy != NULL) {
        backup_route_from(c, &(struct backup_history){h.writers + 1, h.count - 1}, copy, &(struct backup_goal){0}, &r);
        start = *copy;
        start.last = r.last;
        start.revision = r.revision;
        start.unix_ms = r.unix_ms;
        backup_route_deinit(&r);
    }
    backup_history_deinit(&h);
    return start;
}

/* A log is recent if a restore of the newest point reads it, or if its size may still be known. */
static void take_own(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, struct backup_excerpt *e)
{
    const struct backup_span logs = backup_catalog_logs(c, cluster, writer, 0);
    const struct backup_span own = backup_catalog_writer(c, cluster, writer);
    struct buf objects = {0}, merged = {0};

    BACKUP_SPAN_EACH(o, own)
        if (o->kind == BACKUP_AFTER || (o->kind == BACKUP_LOG && (logs.end - o <= BACKUP_SIZES_MAX ||
                                                                  (e->start.writer != 0 && o->last >= e->start.last))))
            buf_append(&objects, o, sizeof *o);
    for (size_t i = 0; i < c->merged_count; i++)
        if (c->merged[i].cluster == cluster && c->merged[i].writer == writer)
            buf_append(&merged, &c->merged[i], sizeof c->merged[i]);
    e->own = (struct backup_catalog){.objects = (void *)objects.data,
                                     .count = objects.len / sizeof *c->objects,
                                     .merged = (void *)merged.data,
                                     .merged_count = merged.len / sizeof *c->merged};
}

void backup_excerpt_take(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, struct backup_excerpt *out)
{
    *out = (struct backup_excerpt){.start = find_start(c, cluster, writer), .names = c->count + c->file_count};
    take_own(c, cluster, writer, out);
}

void backup_excerpt_deinit(struct backup_excerpt *e)
{
    backup_catalog_deinit(&e->own);
    *e = (struct backup_excerpt){0};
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

struct backup_end backup_stored_find_end(struct backup_stored *s, const struct backup_excerpt *e, uint64_t writer)
{
    const struct backup_history own = {&(struct backup_reach){writer, UINT64_MAX}, 1};
    struct backup_catalog whole;
    struct backup_route r = {0};
    struct backup_end end;

    take_whole(s, &e->own, &whole);
    if (e->start.writer != 0)
        backup_route_from(&whole, &own, &e->start, &(struct backup_goal){0}, &r);
    end = (struct backup_end){r.last, r.unix_ms};
    backup_route_deinit(&r);
    backup_catalog_deinit(&whole);
    return end;
}
