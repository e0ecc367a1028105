/* The changes of a range of keys, found in `key_history`: what a watcher of few keys reads instead of all history. */
#include "base/mem.h"
#include "base/min.h"
#include "storage/kv/kv_private.h"

enum {
    RECORD_BYTES_PER_ROW = 512, /* reading this much of `history` takes as long as a step in `key_history` */
    ROWS_MIN = 16,              /* what the iterator and its seek cost */
    ROWS_MAX = 8192,            /* about two milliseconds */
    KEY_BYTES_MAX = 1 << 20,    /* of all that were found */
};

struct walk {
    const struct kv_backend_ops *ops;
    struct kv_iter *i;
    int64_t from, to;
    size_t rows_left;
    struct buf key, next_key;
    int credit;
    struct kv_change *found;
    size_t count, cap;
    struct arena keys;
};

static err_t add_change(struct walk *w, struct bytes escaped, struct kv_version v)
{
    err_t err = kv_version_row_decode(w->ops->iter_value(w->i), &v);

    buf_clear(&w->key);
    if (err == OK)
        err = kv_key_unescape(escaped, &w->key);
    if (err != OK)
        return err;
    if (w->count == w->cap) {
        w->cap = w->cap == 0 ? 16 : 2 * w->cap;
        w->found = mem_realloc_array(w->found, w->cap, sizeof *w->found);
    }
    w->found[w->count++] = (struct kv_change){.main = v.main,
                                              .sub = v.sub,
                                              .tombstone = !kv_version_alive(&v),
                                              .key = arena_copy(&w->keys, buf_bytes(&w->key)),
                                              .create_rev = v.create};
    return w->keys.bytes > KEY_BYTES_MAX ? ERR_TOO_LARGE : OK;
}

/* A key's versions are in descending order, so the first one below `from` is the last that matters. */
static err_t walk_row(struct walk *w)
{
    struct kv_version v;
    struct bytes escaped;
    err_t err = kv_version_key_decode(w->ops->iter_key(w->i), &escaped, &v.main, &v.sub);

    if (err == OK && v.main >= w->from && v.main <= w->to)
        err = add_change(w, escaped, v);
    if (err != OK)
        return err;
    if (v.main >= w->from) {
        w->ops->iter_next(w->i);
        return OK;
    }
    buf_clear(&w->next_key);
    buf_append_bytes(&w->next_key, escaped);
    kv_version_key_append(0, 0, &w->next_key);
    kv_iter_advance(w->ops, w->i, buf_bytes(&w->next_key), &w->credit);
    return OK;
}

/* ERR_BUSY: it has read files. Nothing counts these rows, so only a walk over cached blocks is known to be complete
 * (kv_expect.c). */
static err_t walk_once(struct walk *w, const struct kv_source *from, struct bytes lower, struct bytes upper)
{
    err_t err = OK;

    w->count = 0;
    arena_reset(&w->keys);
    w->i = kv_versions_iter(from, lower, upper);
    w->ops->iter_seek(w->i, (struct bytes){0});
    for (size_t rows = 0; err == OK && w->ops->iter_valid(w->i); rows++)
        err = rows < w->rows_left ? walk_row(w) : ERR_TOO_LARGE;
    if (err == OK)
        err = w->ops->iter_error(w->i);
    if (err == OK && w->ops->iter_read_files(w->i))
        err = ERR_BUSY;
    w->ops->iter_free(w->i);
    return err;
}

static size_t rows_worth(const struct kv_view *v, uint64_t records)
{
    const int64_t stored = kv_count_total(v->counts) + v->n.revision - v->n.compact_rev;
    const uint64_t record_bytes = stored > 0 ? (uint64_t)(v->n.db_bytes / stored) : 0;

    return min_size(min_u64(records, ROWS_MAX) * (1 + record_bytes / RECORD_BYTES_PER_ROW), ROWS_MAX);
}

static err_t find(struct walk *w, struct kv_view *v, struct bytes lower, struct bytes upper)
{
    const struct kv_source from = kv_view_source(v);
    err_t err;

    if (w->rows_left < ROWS_MIN || (uint64_t)kv_count_at_least(v->counts, lower, upper) > w->rows_left)
        return ERR_TOO_LARGE;
    err = walk_once(w, &from, lower, upper);
    if (err == ERR_BUSY)
        err = walk_once(w, &from, lower, upper);
    return err == ERR_BUSY ? ERR_TOO_LARGE : err;
}

err_t kv_view_changes(struct kv_view *v, const struct kv_changes *q)
{
    struct walk w = {.ops = kv_ops(v->store), .from = q->from, .to = q->to, .rows_left = rows_worth(v, q->records)};
    struct buf bounds = {0};
    struct bytes lower, upper;
    err_t err = q->from < v->n.compact_rev ? ERR_COMPACTED : OK;

    if (err == OK && kv_range_bounds(q->range, &bounds, &lower, &upper))
        err = find(&w, v, lower, upper);
    for (size_t i = 0; err == OK && i < w.count; i++)
        q->each(q->ctx, &w.found[i]);
    buf_deinit(&bounds);
    buf_deinit(&w.key);
    buf_deinit(&w.next_key);
    arena_deinit(&w.keys);
    mem_free(w.found);
    return err;
}
