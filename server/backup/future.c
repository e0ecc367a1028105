#include "server/backup/future.h"

#include <stdio.h>

#include "base/mutant.h"

enum { ATTEMPTS_MAX = 16384 }; /* 3 MB; a failing writer adds at most one in ten seconds */

static int order(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* The order of the names of logs and links. */
static int compare(const struct backup_object *a, const struct backup_object *b)
{
    const uint64_t x[] = {a->first, a->last, a->revision, a->unix_ms, a->anchor, a->anchor_hash};
    const uint64_t y[] = {b->first, b->last, b->revision, b->unix_ms, b->anchor, b->anchor_hash};

    if (a->kind != b->kind)
        return a->kind == BACKUP_AFTER ? -1 : 1;
    if (a->kind == BACKUP_AFTER)
        return a->parent != b->parent ? order(a->parent, b->parent) : order(a->last, b->last);
    for (size_t i = 0; i < ARRAY_LEN(x); i++)
        if (x[i] != y[i])
            return order(x[i], y[i]);
    return 0;
}

static size_t count_of(const struct backup_attempts *a)
{
    return a->objects.len / sizeof(struct backup_object);
}

static bool is_unknown(const struct backup_attempts *a, const struct backup_object *o)
{
    const struct backup_object *tried = (const void *)a->objects.data;

    if (o->kind == BACKUP_COPY || o->cluster != a->floor.cluster || o->writer != a->floor.writer ||
        compare(o, &a->floor) <= 0)
        return false;
    for (size_t i = 0; i < count_of(a); i++)
        if (compare(o, &tried[i]) == 0)
            return false;
    return true;
}

void backup_attempts_deinit(struct backup_attempts *a)
{
    buf_deinit(&a->objects);
}

void backup_attempts_reset(struct backup_attempts *a, uint64_t cluster, uint64_t writer)
{
    a->floor = (struct backup_object){.cluster = cluster, .writer = writer, .kind = BACKUP_AFTER};
    buf_deinit(&a->objects);
}

void backup_attempts_add(struct backup_attempts *a, const struct backup_object *o)
{
    if (is_unknown(a, o))
        buf_append(&a->objects, o, sizeof *o);
}

void backup_attempts_raise_floor(struct backup_attempts *a, const struct backup_object *log)
{
    struct backup_object *tried = (void *)a->objects.data;
    size_t kept = 0;

    if (compare(log, &a->floor) <= 0)
        return;
    a->floor = *log;
    for (size_t i = 0; i < count_of(a); i++)
        if (compare(&tried[i], log) > 0)
            tried[kept++] = tried[i];
    a->objects.len = kept * sizeof *tried;
}

bool backup_attempts_are_full(const struct backup_attempts *a)
{
    return count_of(a) >= ATTEMPTS_MAX;
}

bool backup_future_is_listed(const struct backup_attempts *a, const struct backup_catalog *c)
{
    for (size_t i = 0; i < c->count + c->merged_count; i++)
        if (is_unknown(a, i < c->count ? &c->objects[i] : &c->merged[i - c->count]))
            return true;
    return false;
}

static err_t look(struct backup_target *t, const struct backup_attempts *a)
{
    struct backup_catalog c;
    bool is_listed;
    err_t err;

    backup_object_name(&a->floor, t->lists_after);
    err = backup_catalog_read_writer(t, a->floor.cluster, a->floor.writer, &c);
    t->lists_after[0] = '\0';
    if (err != OK)
        return err;
    is_listed = backup_future_is_listed(a, &c);
    backup_catalog_deinit(&c);
    if (is_listed)
        snprintf(t->report, sizeof t->report,
                 "this server was put back to a snapshot, and the backup has a later run of it; a new history begins");
    return is_listed ? ERR_FUTURE_REV : OK;
}

err_t backup_future_put(struct backup_target *t, const struct backup_attempts *a, const char *name,
                        struct bytes content)
{
    struct backup_source source = backup_source_of(&content);
    err_t err;

    if (MUTANT(UPLOAD_BEFORE_LOOK))
        return t->ops->put(t, name, &source) ?: look(t, a);
    source.keeps_connection = true;
    if (t->is_connected && (err = t->ops->put(t, name, &source)) != ERR_BUSY)
        return err;
    source.keeps_connection = false;
    return look(t, a) ?: t->ops->put(t, name, &source);
}
