#include "storage/kv/kv_overlay.h"

#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"

enum {
    SLOTS_MIN = 256,    /* a usual run is about 100 entries */
    SLOTS_KEPT = 16384, /* more is given back after the run */
};

void kv_overlay_deinit(struct kv_overlay *o)
{
    arena_deinit(&o->arena);
    u64_map_deinit(&o->attachments);
    mem_free(o->slots);
    mem_free(o->entries);
    mem_free(o->sorted);
    *o = (struct kv_overlay){0};
}

void kv_overlay_clear(struct kv_overlay *o)
{
    if (o->slot_count > SLOTS_KEPT) {
        kv_overlay_deinit(o);
        return;
    }
    for (size_t i = 0; i < o->count; i++) {
        size_t at = (size_t)o->entries[i]->hash & (o->slot_count - 1);
        while (o->slots[at] != NULL) { /* the whole cluster: all of it goes anyway */
            o->slots[at] = NULL;
            at = (at + 1) & (o->slot_count - 1);
        }
    }
    o->count = o->sorted_count = 0;
    if (o->attachments.count > 0)
        u64_map_deinit(&o->attachments);
    arena_reset(&o->arena);
}

uint64_t kv_overlay_hash(struct bytes key)
{
    uint64_t h = key.len * 0x9e3779b97f4a7c15u, word;

    while (key.len >= 8) {
        memcpy(&word, key.data, 8);
        h = (h ^ word) * 0xff51afd7ed558ccdu;
        h ^= h >> 32;
        key = bytes_of(key.data + 8, key.len - 8);
    }
    word = 0;
    if (key.len > 0)
        memcpy(&word, key.data, key.len);
    h = (h ^ word) * 0xc4ceb9fe1a85ec53u;
    return h ^ (h >> 29);
}

struct overlay_entry *kv_overlay_find(const struct kv_overlay *o, struct bytes key, uint64_t hash)
{
    if (o->slot_count == 0)
        return NULL;
    for (size_t at = (size_t)hash & (o->slot_count - 1); o->slots[at] != NULL; at = (at + 1) & (o->slot_count - 1))
        if (o->slots[at]->hash == hash && bytes_eq(o->slots[at]->key, key))
            return o->slots[at];
    return NULL;
}

static void slot_fill(struct kv_overlay *o, struct overlay_entry *e)
{
    size_t at = (size_t)e->hash & (o->slot_count - 1);

    while (o->slots[at] != NULL)
        at = (at + 1) & (o->slot_count - 1);
    o->slots[at] = e;
}

static void slots_grow(struct kv_overlay *o)
{
    mem_free(o->slots);
    o->slot_count = o->slot_count == 0 ? SLOTS_MIN : 2 * o->slot_count;
    o->slots = mem_zalloc(o->slot_count * sizeof *o->slots);
    for (size_t i = 0; i < o->count; i++)
        slot_fill(o, o->entries[i]);
}

struct overlay_entry *kv_overlay_add(struct kv_overlay *o, struct bytes key, uint64_t hash)
{
    struct overlay_entry *e = arena_zalloc(&o->arena, sizeof *e);

    if (2 * (o->count + 1) > o->slot_count)
        slots_grow(o);
    if (o->count == o->cap) {
        o->cap = o->cap == 0 ? SLOTS_MIN / 2 : 2 * o->cap;
        o->entries = mem_realloc_array(o->entries, o->cap, sizeof(struct overlay_entry *));
    }
    e->key = arena_copy(&o->arena, key);
    e->hash = hash;
    o->entries[o->count++] = e;
    slot_fill(o, e);
    return e;
}

struct overlay_version *kv_overlay_push(struct kv_overlay *o, struct overlay_entry *e)
{
    struct overlay_version *v = arena_zalloc(&o->arena, sizeof *v);

    v->older = e->newest;
    e->newest = v;
    return v;
}

static int entry_cmp(const void *a, const void *b)
{
    const struct overlay_entry *const *x = a, *const *y = b;

    return bytes_cmp((*x)->key, (*y)->key);
}

struct overlay_entry **kv_overlay_sorted(struct kv_overlay *o)
{
    size_t fresh_count = o->count - o->sorted_count, old = o->sorted_count, at = o->count;
    struct overlay_entry **fresh;

    if (fresh_count == 0)
        return o->sorted;
    if (o->sorted_cap < o->count) {
        o->sorted_cap = o->cap;
        o->sorted = mem_realloc_array(o->sorted, o->sorted_cap, sizeof(struct overlay_entry *));
    }
    fresh = mem_alloc(fresh_count * sizeof(struct overlay_entry *));
    memcpy(fresh, o->entries + old, fresh_count * sizeof(struct overlay_entry *));
    qsort(fresh, fresh_count, sizeof(struct overlay_entry *), entry_cmp);
    while (fresh_count > 0) { /* merge from the back, in place */
        if (old > 0 && entry_cmp(&o->sorted[old - 1], &fresh[fresh_count - 1]) > 0)
            o->sorted[--at] = o->sorted[--old];
        else
            o->sorted[--at] = fresh[--fresh_count];
    }
    mem_free(fresh);
    o->sorted_count = o->count;
    return o->sorted;
}

size_t kv_overlay_first(const struct kv_overlay *o, struct bytes key)
{
    size_t low = 0, high = o->sorted_count;

    assert(o->sorted_count == o->count);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_cmp(o->sorted[middle]->key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void kv_overlay_attach(struct kv_overlay *o, int64_t lease, struct bytes key)
{
    struct overlay_attachment *a = arena_alloc(&o->arena, sizeof *a);

    *a = (struct overlay_attachment){.older = u64_map_get(&o->attachments, (uint64_t)lease), .key = key};
    u64_map_set(&o->attachments, (uint64_t)lease, a);
}

struct overlay_attachment *kv_overlay_attachments(const struct kv_overlay *o, int64_t lease)
{
    return u64_map_get(&o->attachments, (uint64_t)lease);
}
