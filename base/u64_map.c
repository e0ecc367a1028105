#include "base/u64_map.h"

#include <assert.h>

#include "base/mem.h"

static size_t home(const struct u64_map *m, uint64_t id)
{
    return (size_t)((id * 0x9e3779b97f4a7c15u) >> 20) & (m->cap - 1);
}

static size_t find(const struct u64_map *m, uint64_t id)
{
    size_t at = home(m, id);

    while (m->slots[at].id != 0 && m->slots[at].id != id)
        at = (at + 1) & (m->cap - 1);
    return at;
}

static void grow(struct u64_map *m)
{
    struct u64_map old = *m;

    m->cap = old.cap == 0 ? 16 : 2 * old.cap;
    m->slots = mem_zalloc(m->cap * sizeof *m->slots);
    for (size_t i = 0; i < old.cap; i++)
        if (old.slots[i].id != 0)
            m->slots[find(m, old.slots[i].id)] = old.slots[i];
    mem_free(old.slots);
}

void u64_map_deinit(struct u64_map *m)
{
    mem_free(m->slots);
    *m = (struct u64_map){0};
}

uint64_t u64_map_get_number(const struct u64_map *m, uint64_t id)
{
    if (m->count == 0 || id == 0)
        return 0;
    return m->slots[find(m, id)].value;
}

void u64_map_set_number(struct u64_map *m, uint64_t id, uint64_t value)
{
    size_t at;

    assert(id != 0);
    assert(value != 0);
    if (4 * (m->count + 1) > 3 * m->cap)
        grow(m);
    at = find(m, id);
    if (m->slots[at].id == 0)
        m->count++;
    m->slots[at] = (struct u64_map_slot){id, value};
}

uint64_t u64_map_remove_number(struct u64_map *m, uint64_t id)
{
    size_t hole, at;
    uint64_t value;

    if (m->count == 0 || id == 0)
        return 0;
    hole = find(m, id);
    if (m->slots[hole].id == 0)
        return 0;
    value = m->slots[hole].value;
    m->count--;
    /* Close the gap, so that no probe ends early: an entry moves back unless its home lies behind
     * the hole. */
    for (at = (hole + 1) & (m->cap - 1); m->slots[at].id != 0; at = (at + 1) & (m->cap - 1)) {
        size_t from_home = (at - home(m, m->slots[at].id)) & (m->cap - 1);
        if (from_home >= ((at - hole) & (m->cap - 1))) {
            m->slots[hole] = m->slots[at];
            hole = at;
        }
    }
    m->slots[hole] = (struct u64_map_slot){0};
    return value;
}

void *u64_map_get(const struct u64_map *m, uint64_t id)
{
    return (void *)(uintptr_t)u64_map_get_number(m, id);
}

void u64_map_set(struct u64_map *m, uint64_t id, void *value)
{
    u64_map_set_number(m, id, (uintptr_t)value);
}

void *u64_map_remove(struct u64_map *m, uint64_t id)
{
    return (void *)(uintptr_t)u64_map_remove_number(m, id);
}

void *u64_map_next(const struct u64_map *m, size_t *at, uint64_t *id)
{
    while (*at < m->cap) {
        struct u64_map_slot *slot = &m->slots[(*at)++];
        if (slot->id != 0) {
            *id = slot->id;
            return (void *)(uintptr_t)slot->value;
        }
    }
    return NULL;
}
