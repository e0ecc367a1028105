#include "server/apply/events.h"

#include <assert.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "server/apply/reader.h"

struct recorded_event { /* offsets, because the storage moves while it grows */
    int64_t rev;
    size_t key_at, key_len, body_at, body_len, prev_len;
    bool is_delete, is_create, has_prev;
};

enum { EVENT_TYPE = 1, EVENT_KV = 2, EVENT_PREV_KV = 3 };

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
    e->has_prev = e->is_create || (event_recorder_wants_prev(r) && (prev == NULL || prev->mod_rev < kv->mod_revision));
    if (e->has_prev && prev != NULL && !e->is_create) {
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

void event_recorder_delete(struct event_recorder *r, const struct kv_pair *prev, int64_t rev)
{
    struct wire_kv kv = {.key = prev->key, .mod_revision = rev};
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
    buf_deinit(&r->storage);
    mem_free(r->items);
    *r = (struct event_recorder){0};
}

/* --- history ------------------------------------------------------------------------------------------------------------ */

/* Its bytes live in `scratch` (cleared first) and in the change. `prev` NULL: none, or not to be had. */
static void encode_record(const struct kv_change *c, const struct kv_pair *prev, struct buf *scratch,
                          struct watch_event *out)
{
    struct wire_kv before;
    size_t body_len;

    buf_clear(scratch);
    if (c->tombstone) { /* the stored record has only the key */
        struct wire_kv kv = {.key = c->key, .mod_revision = c->main};
        wire_append_uint(scratch, EVENT_TYPE, 1);
        wire_append_kv(scratch, WIRE_TAG(EVENT_KV), &kv);
    } else {
        wire_append_bytes(scratch, WIRE_TAG(EVENT_KV), c->record);
    }
    body_len = scratch->len;
    if (prev != NULL) {
        before = wire_of_pair(prev);
        wire_append_kv(scratch, WIRE_TAG(EVENT_PREV_KV), &before);
    }
    *out = (struct watch_event){
        .rev = c->main,
        .key = c->key,
        .is_delete = c->tombstone,
        .is_create = !c->tombstone && c->create_rev == c->main,
        .body = bytes_of(scratch->data, body_len),
        .prev = bytes_of(scratch->data + body_len, scratch->len - body_len),
        .has_prev = prev != NULL,
    };
}

/* The pair a change replaced; not there, or compacted: no. */
static bool previous(struct kv_view *view, const struct kv_change *c, struct arena *arena, struct kv_pair *prev)
{
    return kv_view_get(view, c->key, MUTANT(WATCH_PREV_NEW) ? c->main : c->main - 1, arena, prev) == OK;
}

err_t events_of_history(struct kv_view *view, int64_t from_rev, int64_t to_rev, bool want_prev,
                        bool (*each)(void *ctx, const struct watch_event *e), void *ctx)
{
    struct kv_history *history;
    struct kv_change change;
    struct buf scratch = {0};
    struct arena arena = {0};
    err_t err = kv_history_open(view, from_rev, &history);

    if (err != OK)
        return err;
    while ((err = kv_history_next(history, &change)) == OK && change.main <= to_rev) {
        struct watch_event event;
        struct kv_pair prev;
        bool has_prev = want_prev && (change.tombstone || change.create_rev != change.main) &&
                        previous(view, &change, &arena, &prev);
        encode_record(&change, has_prev ? &prev : NULL, &scratch, &event);
        arena_reset(&arena);
        if (!each(ctx, &event))
            break;
    }
    kv_history_close(history);
    buf_deinit(&scratch);
    arena_deinit(&arena);
    return err == ERR_NOT_FOUND ? OK : err;
}
