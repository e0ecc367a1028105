/* A backup target in memory that can be slow, full or gone. */
#ifndef ORLOP_TESTS_UNIT_BACKUP_TARGET_MEMORY_H
#define ORLOP_TESTS_UNIT_BACKUP_TARGET_MEMORY_H

#include <stdlib.h>

#include "base/mem.h"
#include "server/backup/target.h"

struct memory_target {
    struct backup_target base;
    struct {
        char name[BACKUP_NAME_MAX + 1];
        struct buf content;
        size_t versions;
    } objects[4096];
    size_t count, puts;
    err_t trouble;         /* what every call answers instead of working */
    err_t list_trouble;    /* a list ends with that after half of the names */
    size_t capacity_bytes; /* 0: endless */
};

static atomic_bool memory_never_stops;

static size_t memory_find(const struct memory_target *m, const char *name)
{
    size_t i = 0;
    while (i < m->count && strcmp(m->objects[i].name, name) != 0)
        i++;
    return i;
}

static size_t memory_bytes(const struct memory_target *m)
{
    size_t bytes = 0;
    for (size_t i = 0; i < m->count; i++)
        bytes += m->objects[i].content.len;
    return bytes;
}

static err_t memory_put(struct backup_target *t, const char *name, const struct backup_source *s)
{
    struct memory_target *m = (struct memory_target *)t;
    size_t i = memory_find(m, name);

    m->puts++;
    if (m->trouble != OK)
        return m->trouble;
    if (m->capacity_bytes != 0 && memory_bytes(m) + s->bytes > m->capacity_bytes)
        return ERR_NO_SPACE;
    if (i == ARRAY_LEN(m->objects))
        abort();
    m->count += i == m->count;
    strcpy(m->objects[i].name, name);
    m->objects[i].versions++;
    buf_clear(&m->objects[i].content);
    return s->read(s->ctx, 0, s->bytes, &m->objects[i].content);
}

static err_t memory_get(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part),
                        void *ctx)
{
    struct memory_target *m = (struct memory_target *)t;
    size_t i = memory_find(m, name);

    if (m->trouble != OK)
        return m->trouble;
    return i == m->count ? ERR_NOT_FOUND : take(ctx, buf_bytes(&m->objects[i].content));
}

static err_t memory_list(struct backup_target *t, const char *prefix, void (*each)(void *ctx, const char *name),
                         void *ctx)
{
    struct memory_target *m = (struct memory_target *)t;

    for (size_t i = 0; m->trouble == OK && i < (m->list_trouble == OK ? m->count : m->count / 2); i++)
        if (strncmp(m->objects[i].name, prefix, strlen(prefix)) == 0) {
            t->listed_bytes = m->objects[i].content.len;
            each(ctx, m->objects[i].name);
        }
    return m->trouble != OK ? m->trouble : m->list_trouble;
}

static err_t memory_remove(struct backup_target *t, const char *name)
{
    struct memory_target *m = (struct memory_target *)t;
    size_t i = memory_find(m, name);

    if (m->trouble != OK || i == m->count)
        return m->trouble;
    buf_deinit(&m->objects[i].content);
    m->objects[i] = m->objects[--m->count];
    memset(&m->objects[m->count], 0, sizeof m->objects[0]);
    return OK;
}

static void memory_close(struct backup_target *t)
{
    struct memory_target *m = (struct memory_target *)t;

    for (size_t i = 0; i < m->count; i++)
        buf_deinit(&m->objects[i].content);
    mem_free(m);
}

static struct memory_target *memory_target_new(void)
{
    static const struct backup_target_ops ops = {memory_put, memory_get, memory_list, memory_remove, memory_close};
    struct memory_target *m = mem_zalloc(sizeof *m);

    m->base = (struct backup_target){.ops = &ops, .stop = &memory_never_stops};
    return m;
}

#endif
