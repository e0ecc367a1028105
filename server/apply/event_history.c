#include "server/apply/event_history.h"

#include <assert.h>

#include "base/encoding/varint.h"
#include "base/mutant.h"
#include "server/apply/events.h"

static struct watch_event event_of(const struct kv_change *c)
{
    return (struct watch_event){.rev = c->main,
                                .sub = (uint32_t)c->sub,
                                .key = c->key,
                                .is_delete = c->tombstone,
                                .is_create = !c->tombstone && c->create_rev == c->main};
}

/* A stored record is an encoded KeyValue, so it needs only a tag and a length. */
static struct bytes field_of(struct arena *arena, int field, struct bytes record)
{
    uint8_t *const start = arena_alloc(arena, 1 + VARINT_BYTES_MAX + record.len);
    uint8_t *const contents = varint_put(start + 1, record.len);

    start[0] = (uint8_t)WIRE_TAG(field);
    memcpy(contents, record.data, record.len);
    return bytes_of(start, (size_t)(contents - start) + record.len);
}

/* The inverse of field_of(). */
static struct bytes record_of(struct bytes field)
{
    struct bytes rest = bytes_of(field.data + 1, field.len - 1);
    uint64_t len;
    const bool is_read = varint_read(&rest, VARINT_BYTES_MAX, &len);

    assert(is_read && len == rest.len);
    return rest;
}

/* The record of a tombstone has only the key. */
static struct bytes body_of_delete(struct arena *arena, const struct watch_event *e)
{
    struct buf body = {0};
    struct bytes copy;

    wire_append_uint(&body, EVENT_TYPE, 1);
    wire_append_kv(&body, WIRE_TAG(EVENT_KV), &(struct wire_kv){.key = e->key, .mod_revision = e->rev});
    copy = arena_copy(arena, buf_bytes(&body));
    buf_deinit(&body);
    return copy;
}

static err_t by_revision(void *view, const struct watch_read *r)
{
    struct kv_history *history;
    struct kv_change change;
    err_t err = kv_history_open(view, r->from_rev, &history);

    if (err != OK)
        return err;
    while ((err = kv_history_next(history, &change)) == OK && change.main <= r->to_rev) {
        struct watch_event event = event_of(&change), *added = r->add(r->ctx, &event, change.record.len);

        if (added == NULL)
            break;
        if (!change.tombstone && watch_range_holds(r->range, change.key))
            added->body = field_of(r->arena, EVENT_KV, change.record);
    }
    kv_history_close(history);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void add_change(void *ctx, const struct kv_change *change)
{
    const struct watch_read *r = ctx;
    const struct watch_event event = event_of(change);

    (void)r->add(r->ctx, &event, 0);
}

static err_t by_key(void *view, const struct watch_read *read, uint64_t changes)
{
    struct watch_read r = *read;

    return kv_view_changes(view, &(struct kv_changes){.range = {watch_range_begin(r.range), watch_range_end(r.range)},
                                                      .from = r.from_rev,
                                                      .to = r.to_rev,
                                                      .records = changes,
                                                      .each = add_change,
                                                      .ctx = &r});
}

static err_t load_body(struct kv_values *values, struct watch_event *e, struct arena *arena)
{
    struct bytes record;
    err_t err = OK;

    if (e->is_delete)
        e->body = body_of_delete(arena, e);
    else if ((err = kv_values_record(values, e->key, e->rev, e->sub, &record)) == OK)
        e->body = field_of(arena, EVENT_KV, record);
    return err;
}

/* A delete has no version by which a guess could be verified. */
static err_t find_prev(struct kv_values *values, const struct watch_event *e, struct bytes *record)
{
    err_t err = ERR_NOT_FOUND;

    if (e->guess.revs_back > 0 && !e->is_delete)
        err = kv_values_record_before(values, record_of(e->body), e->rev - e->guess.revs_back, e->guess.sub, record);
    if (err == ERR_NOT_FOUND)
        err = kv_values_record_at(values, e->key, MUTANT(WATCH_PREV_NEW) ? e->rev : e->rev - 1, record);
    return err;
}

/* The event has none if the key did not exist in the revision before, or if that is compacted. */
static err_t load_prev(struct kv_values *values, struct watch_event *e, struct arena *arena)
{
    struct bytes record;
    const err_t err = find_prev(values, e, &record);

    if (err != OK && err != ERR_NOT_FOUND && err != ERR_COMPACTED)
        return err;
    if (err == OK)
        e->prev = field_of(arena, EVENT_PREV_KV, record);
    e->has_prev = true;
    return OK;
}

static err_t load(void *view, const struct watch_load *l)
{
    struct kv_values values = kv_view_values(view);
    const size_t until = l->arena->bytes + l->bytes;
    err_t err = l->events[l->numbers[0]].rev < kv_view_compact_rev(view) ? ERR_COMPACTED : OK;

    for (size_t i = 0; err == OK && i < l->count && l->arena->bytes < until; i++) {
        struct watch_event *e = &l->events[l->numbers[i]];

        if (e->body.len == 0)
            err = load_body(&values, e, l->arena);
        if (err == OK && l->want_prev && !watch_event_has_prev(e))
            err = load_prev(&values, e, l->arena);
    }
    kv_values_deinit(&values);
    return err;
}

const struct watch_history event_history = {.by_revision = by_revision, .by_key = by_key, .load = load};
