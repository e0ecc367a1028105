#include "tests/unit/support/fake_history.h"

struct pass {
    struct fake_history *history;
    const struct watch_read *read;
    const struct watch_load *load;
    struct watch_event *wanted;
    bool by_key;
    int64_t rev;
    uint32_t sub;
};

static uint32_t next_sub(struct pass *p, const struct watch_event *e)
{
    p->sub = e->rev == p->rev ? p->sub + 1 : 0;
    p->rev = e->rev;
    return p->sub;
}

static bool add(void *ctx, const struct watch_event *e)
{
    struct pass *p = ctx;
    const struct watch_event bare = {
        .rev = e->rev, .sub = next_sub(p, e), .key = e->key, .is_delete = e->is_delete, .is_create = e->is_create};

    if (p->by_key && !watch_range_holds(p->read->range, e->key))
        return true;
    p->history->events_read++;
    return p->read->add(p->read->ctx, &bare, p->by_key ? 0 : e->body.len) != NULL;
}

static err_t read_events(struct fake_history *h, const struct watch_read *r, bool by_key)
{
    h->reads++;
    return h->events(h->ctx, r->from_rev, r->to_rev, false, add,
                     &(struct pass){.history = h, .read = r, .by_key = by_key});
}

err_t fake_history_by_revision(void *view, const struct watch_read *r)
{
    return read_events(view, r, false);
}

err_t fake_history_by_key(void *view, const struct watch_read *r, uint64_t changes)
{
    const struct fake_history *h = view;

    return h->by_key_changes_min == 0 || changes < h->by_key_changes_min ? ERR_TOO_LARGE : read_events(view, r, true);
}

static bool complete(void *ctx, const struct watch_event *e)
{
    struct pass *p = ctx;

    if (next_sub(p, e) != p->wanted->sub)
        return true;
    if (p->wanted->body.len == 0) {
        p->wanted->body = arena_copy(p->load->arena, e->body);
        p->history->bodies_loaded++;
    }
    if (p->load->want_prev && !watch_event_has_prev(p->wanted)) {
        p->wanted->prev = arena_copy(p->load->arena, e->prev);
        p->wanted->has_prev = true;
        p->history->prevs_loaded++;
    }
    return false;
}

err_t fake_history_load(void *view, const struct watch_load *l)
{
    struct fake_history *h = view;
    const size_t until = l->arena->bytes + l->bytes;
    err_t err = OK;

    for (size_t i = 0; err == OK && i < l->count && l->arena->bytes < until; i++) {
        struct pass p = {.history = h, .load = l, .wanted = &l->events[l->numbers[i]]};

        err = h->events(h->ctx, p.wanted->rev, p.wanted->rev, l->want_prev, complete, &p);
    }
    return err;
}

const struct watch_history fake_history = {fake_history_by_revision, fake_history_by_key, fake_history_load};
