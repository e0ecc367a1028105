/* Rewrites the rows of `latest` in the format that the store writes, a bounded number at a time.
 *
 * Format 2 reads both kinds of row, so the tables are valid after every step. The position is not stored: after a
 * restart the walk begins again, and passes over the rows that are done. */
#include <assert.h>

#include "storage/kv/kv_private.h"

enum { STEP_ROWS_MAX = 2000, STEP_BYTES_MAX = 2 << 20 }; /* writes wait for a step */

void kv_store_set_format(struct kv_store *s, unsigned format)
{
    struct kv_numbers *n = &s->committed;

    assert(!s->run_open && format >= s->format && format <= KV_FORMAT_NEWEST);
    if (format == s->format)
        return;
    /* A store that was never written has no rows, and no marker to change. */
    n->converting = n->applied_index > 0;
    n->format = format;
    buf_clear(&s->convert_next);
    s->format = format;
    s->converting = n->converting != 0;
}

struct step {
    struct kv_store *store;
    struct kv_iter *latest;
    size_t bytes;
    int64_t alive;
};

/* A copy is dropped only if the other one is there, so this is a lookup that never finds a deleted record. */
static err_t read_value(struct kv_store *s, struct bytes key, const struct kv_version *v, struct bytes *value)
{
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    err_t err;

    buf_clear(&s->record);
    err =
        kv_ops(s)->get(s->backend, NULL, KV_HISTORY, kv_revision_encode(v->main, v->sub, false, revision), &s->record);
    return kv_value_of_record(s, err, buf_bytes(&s->record), key, v, value);
}

static err_t convert_row(struct step *t)
{
    struct kv_store *s = t->store;
    const struct bytes key = kv_ops(s)->iter_key(t->latest);
    struct kv_version v;
    struct bytes value;
    err_t err = kv_latest_decode(kv_ops(s)->iter_value(t->latest), &v, &value);

    if (err != OK)
        return err;
    t->alive += kv_version_alive(&v);
    t->bytes += key.len + v.value_len;
    if (kv_is_reference(&v, value) == kv_writes_reference(s, &v))
        return OK;
    err = read_value(s, key, &v, &value);
    if (err == OK)
        kv_latest_put(s, s->compact_batch, key, &v, value);
    return err;
}

/* Fills the batch. `next` gets the first key of the next step, and stays empty at the end of the table. */
static err_t convert_rows(struct kv_store *s, struct buf *next)
{
    const struct kv_backend_ops *ops = kv_ops(s);
    const struct kv_source newest = kv_view_source(s->view);
    /* The empty key is the marker. */
    const struct bytes first = s->convert_next.len > 0 ? buf_bytes(&s->convert_next) : BYTES_LIT("\0");
    struct step t = {.store = s, .latest = ops->iter_once(s->backend, NULL, KV_LATEST, first, (struct bytes){0})};
    err_t err = OK;

    ops->iter_seek(t.latest, first);
    for (size_t rows = 0; err == OK && rows < STEP_ROWS_MAX && t.bytes < STEP_BYTES_MAX && ops->iter_valid(t.latest);
         rows++) {
        err = convert_row(&t);
        ops->iter_next(t.latest);
    }
    if (err == OK && ops->iter_valid(t.latest))
        buf_append_bytes(next, ops->iter_key(t.latest));
    else if (err == OK)
        err = ops->iter_error(t.latest);
    ops->iter_free(t.latest);
    /* A walk that ends early has met a corrupt table. */
    return err == OK ? kv_expect_keys(&newest, first, buf_bytes(next), t.alive) : err;
}

static err_t convert_some(struct kv_store *s, struct buf *next)
{
    struct kv_numbers n = s->committed;
    err_t err;

    kv_ops(s)->batch_clear(s->compact_batch);
    err = convert_rows(s, next);
    if (err != OK)
        return err;
    n.converting = next->len != 0;
    kv_numbers_put(s, s->compact_batch, &n);
    err = kv_ops(s)->write(s->backend, s->compact_batch);
    kv_ops(s)->batch_clear(s->compact_batch); /* frees its memory */
    if (err != OK)
        return err;
    s->committed = n;
    s->converting = n.converting != 0;
    buf_clear(&s->convert_next);
    buf_append_bytes(&s->convert_next, buf_bytes(next));
    kv_store_publish(s);
    return OK;
}

err_t kv_convert_step(struct kv_store *s, bool *done)
{
    struct buf next = {0};
    err_t err;

    assert(!s->run_open);
    err = s->converting ? convert_some(s, &next) : OK;
    buf_deinit(&next);
    if (err == OK)
        *done = !s->converting;
    return err;
}
