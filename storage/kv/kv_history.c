/* History in revision order: what a watch reads to catch up.
 *
 * Above the compact revision each revision has its changes, numbered from 0 on, and nothing else is
 * a gap but what a phantom (kv_load.h) jumps over. So where files were read, a gap is looked into:
 * a lookup does not go the way of an iterator. */
#include "base/mem.h"
#include "storage/kv/kv_private.h"

struct kv_history {
    struct kv_view *view;
    struct kv_iter *i;
    uint8_t from[KV_TOMBSTONE_REVISION_BYTES];
    bool started;
    struct kv_position at; /* kv_history_follow() */
};

err_t kv_history_open(struct kv_view *v, int64_t from, struct kv_history **out)
{
    const struct kv_backend_ops *ops = kv_ops(v->store);
    struct kv_history *h;

    if (from < v->n.compact_rev)
        return ERR_COMPACTED;
    h = mem_zalloc(sizeof *h);
    kv_revision_encode(from < 0 ? 0 : from, 0, false, h->from);
    h->view = kv_view_ref(v);
    h->i = ops->iter_once(v->store->backend, v->snapshot, KV_HISTORY, bytes_of(h->from, KV_REVISION_BYTES),
                          (struct bytes){0});
    h->at = (struct kv_position){from > v->n.compact_rev ? from - 1 : from, UINT32_MAX};
    *out = h;
    return OK;
}

/* OK: there is no such change. */
static err_t expect_none(struct kv_view *v, int64_t main, uint32_t sub)
{
    struct kv_store *s = v->store;
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct buf record = {0};
    err_t err = ERR_NOT_FOUND;

    for (int tombstone = 0; tombstone < 2 && err == ERR_NOT_FOUND; tombstone++)
        err = kv_ops(s)->get(s->backend, v->snapshot, KV_HISTORY,
                             kv_revision_encode(main, sub, tombstone != 0, revision), &record);
    buf_deinit(&record);
    if (err == OK) {
        kv_ops(s)->note_damage(s->backend);
        err = ERR_CORRUPT;
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t kv_history_follow(struct kv_view *v, const struct kv_iter *i, struct kv_position *at, struct kv_position next)
{
    bool follows = next.main == at->main ? next.sub == at->sub + 1 : next.main == at->main + 1 && next.sub == 0;
    err_t err = OK;

    if (!follows && kv_ops(v->store)->iter_read_files(i)) {
        if (at->sub != UINT32_MAX)
            err = expect_none(v, at->main, at->sub + 1);
        if (err == OK && next.main > at->main && at->main < v->n.last_history_main)
            err = expect_none(v, at->main + 1, 0);
    }
    *at = next;
    return err;
}

static err_t move(struct kv_history *h)
{
    const struct kv_backend_ops *ops = kv_ops(h->view->store);
    err_t err;

    if (!h->started)
        ops->iter_seek(h->i, bytes_of(h->from, KV_REVISION_BYTES));
    else if (ops->iter_valid(h->i))
        ops->iter_next(h->i);
    h->started = true;
    if (!ops->iter_valid(h->i)) {
        err = ops->iter_error(h->i);
        if (err == OK)
            err = kv_history_follow(h->view, h->i, &h->at, (struct kv_position){INT64_MAX, 0});
        return err != OK ? err : ERR_NOT_FOUND;
    }
    return OK;
}

err_t kv_history_next(struct kv_history *h, struct kv_change *out)
{
    const struct kv_backend_ops *ops = kv_ops(h->view->store);
    struct kv_version v;
    struct bytes value;
    uint32_t sub;
    err_t err;

    do {
        err = move(h);
        if (err == OK)
            err = kv_revision_decode(ops->iter_key(h->i), &out->main, &sub, &out->tombstone);
        if (err == OK)
            err = kv_history_follow(h->view, h->i, &h->at, (struct kv_position){out->main, sub});
    } while (err == OK && ops->iter_value(h->i).len == 0); /* a phantom is no change */
    if (err != OK)
        return err;
    out->sub = sub;
    out->record = ops->iter_value(h->i);
    err = kv_record_decode(out->record, &out->key, &v, &value);
    out->create_rev = v.create;
    return err;
}

void kv_history_close(struct kv_history *h)
{
    struct kv_view *view;

    if (h == NULL)
        return;
    view = h->view;
    kv_ops(view->store)->iter_free(h->i);
    mem_free(h);
    kv_view_unref(view);
}
