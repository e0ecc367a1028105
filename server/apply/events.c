#include "server/apply/events.h"

#include <assert.h>

#include "base/mem.h"
#include "server/apply/reader.h"

struct recorded_event { /* offsets, because the storage moves while it grows */
    int64_t rev;
    size_t key_at, key_len, body_at, body_len, prev_len;
    bool is_delete, is_create, has_prev;
};

static struct recorded_event *add(struct event_recorder *r)
{
    if (r->count == r->cap) {
        r->cap = r->cap == 0 ? 64 : 2 * r->cap;
        r->items = mem_realloc_array(r->items, r->cap, sizeof *r->items);
    }
    return &r->items[r->count++];
}

static void record(struct event_recorder *r, const struct wire_kv *kv, bool is_delete, const struct kv_pair *prev)
{
    struct recorded_event *e;

    if (r->demand == WATCH_NOTHING)
        return;
    e = add(r);
    *e = (struct recorded_event){.rev = kv->mod_revision, .is_delete = is_delete, .key_len = kv->key.len};
    e->is_create = !is_delete && kv->create_revision == kv->mod_revision;
    e->key_at = r->storage.len;
    buf_append_bytes(&r->storage, kv->key);
    e->body_at = r->storage.len;
    wire_append_uint(&r->storage, EVENT_TYPE, is_delete);
    wire_append_kv(&r->storage, WIRE_TAG(EVENT_KV), kv);
    e->body_len = r->storage.len - e->body_at;
    /* The previous value is that of the revision before; one written in this very revision has to be looked up. */
    e->has_prev = e->is_create || (event_recorder_wants_prev(r) && prev != NULL && prev->mod_rev < kv->mod_revision);
    if (e->has_prev && !e->is_create) {
        struct wire_kv before = wire_of_pair(prev);
        wire_append_kv(&r->storage, WIRE_TAG(EVENT_PREV_KV), &before);
        e->prev_len = r->storage.len - e->body_at - e->body_len;
    }
}

void event_recorder_put(struct event_recorder *r, const struct kv_pair *now, const struct kv_pair *prev)
{
    struct wire_kv kv = wire_of_pair(now);
    record(r, &kv, false, prev);
}

bool event_recorder_wants_deleted(const struct event_recorder *r, struct kv_range keys)
{
    return event_recorder_wants_prev(r) &&
           (r->prev_ranges == NULL || watch_prev_ranges_overlap(r->prev_ranges, keys.key, keys.end));
}

void event_recorder_delete(struct event_recorder *r, struct bytes key, const struct kv_pair *prev, int64_t rev)
{
    struct wire_kv kv = {.key = key, .mod_revision = rev};
    record(r, &kv, true, prev);
}

struct watch_batch *event_recorder_take(struct event_recorder *r, int64_t first_rev, int64_t last_rev)
{
    struct watch_batch *b;

    if (r->demand == WATCH_NOTHING || first_rev > last_rev)
        return NULL;
    b = mem_zalloc(sizeof *b);
    b->refs = 1;
    b->first_rev = first_rev;
    b->last_rev = last_rev;
    b->storage = buf_take(&r->storage);
    b->count = r->count;
    b->events = mem_alloc(r->count * sizeof *b->events);
    for (size_t i = 0; i < r->count; i++) {
        const struct recorded_event *e = &r->items[i];
        const uint8_t *base = b->storage.data;
        b->events[i] = (struct watch_event){
            .rev = e->rev,
            .key = bytes_of(base + e->key_at, e->key_len),
            .is_delete = e->is_delete,
            .is_create = e->is_create,
            .body = bytes_of(base + e->body_at, e->body_len),
            .prev = bytes_of(base + e->body_at + e->body_len, e->prev_len),
            .has_prev = e->has_prev,
        };
    }
    r->count = 0;
    return b;
}

void event_recorder_deinit(struct event_recorder *r)
{
    watch_prev_ranges_unref(r->prev_ranges);
    buf_deinit(&r->storage);
    mem_free(r->items);
    *r = (struct event_recorder){0};
}
