/* Checksums of stretches of history, which give the CRC of many revisions without reading them.
 *
 * A stretch is all records of some consecutive revisions, as they were written. It ends before the revision that would
 * take it past STRETCH_BYTES, and then becomes a row of KV_META_LOCAL, in big-endian:
 *
 *   "stretch/", first revision 8 -> last revision 8, records 8, bytes 8, CRC-32C 4
 *
 * The rows are optional: records that no stretch within the wanted revisions covers are read. Those are at both ends,
 * before a restart, and wherever a release before 0.5.0 has written. Such a release ignores the rows. A compaction
 * deletes the rows that begin at or below its revision. */
#include "base/crc32c.h"
#include "storage/kv/kv_private.h"

#define ROW_PREFIX "stretch/"

enum {
    STRETCH_BYTES = 256 << 10,
    KEY_BYTES = 1 + sizeof ROW_PREFIX - 1 + 8,
    VALUE_BYTES = 28,
    BYTES_PER_ROW = 4 << 10, /* reading so much of a record counts as one more row of a step */
};

static struct bytes row_key(int64_t first, uint8_t out[KEY_BYTES])
{
    out[0] = KV_META_LOCAL;
    memcpy(out + 1, ROW_PREFIX, sizeof ROW_PREFIX - 1);
    be64_encode(out + KEY_BYTES - 8, (uint64_t)first);
    return bytes_of(out, KEY_BYTES);
}

static err_t row_decode(struct bytes key, struct bytes value, struct kv_stretch *out)
{
    if (key.len != KEY_BYTES || value.len != VALUE_BYTES)
        return ERR_CORRUPT;
    *out = (struct kv_stretch){.first = (int64_t)be64_decode(key.data + KEY_BYTES - 8),
                               .last = (int64_t)be64_decode(value.data),
                               .records = be64_decode(value.data + 8),
                               .sum = {.bytes = be64_decode(value.data + 16), .crc = be32_decode(value.data + 24)}};
    return out->first <= out->last ? OK : ERR_CORRUPT;
}

/* --- writing ------------------------------------------------------------------------------------------- */

void kv_checksum_add(struct kv_checksum *sum, struct bytes bytes)
{
    sum->crc = crc32c_update(sum->crc, bytes.data, bytes.len);
    sum->bytes += bytes.len;
}

static void extend(struct kv_stretch *s, struct bytes revision, struct bytes record)
{
    s->last = (int64_t)be64_decode(revision.data);
    s->records += record.len > 0;
    kv_checksum_add(&s->sum, revision);
    kv_checksum_add(&s->sum, record);
}

void kv_stretch_add(struct kv_stretch *open, const struct kv_backend_ops *ops, struct kv_batch *w,
                    struct bytes revision, struct bytes record, struct bytes rest)
{
    const bool is_full = open->sum.bytes > 0 && open->sum.bytes + record.len + rest.len > STRETCH_BYTES;
    uint8_t key[KEY_BYTES], value[VALUE_BYTES];

    if (is_full && (int64_t)be64_decode(revision.data) > open->last) {
        be64_encode(value, (uint64_t)open->last);
        be64_encode(value + 8, open->records);
        be64_encode(value + 16, open->sum.bytes);
        be32_encode(value + 24, open->sum.crc);
        ops->batch_put(w, KV_META, row_key(open->first, key), bytes_of(value, sizeof value));
        *open = (struct kv_stretch){.last = open->last};
    }
    if (open->sum.bytes == 0)
        open->first = open->last + 1;
    extend(open, revision, record);
    kv_checksum_add(&open->sum, rest);
}

/* --- reading ------------------------------------------------------------------------------------------- */

struct step {
    struct kv_view *view;
    struct kv_stretch tail; /* the result so far */
    int64_t last;           /* of the wanted revisions */
    int64_t next_row;
    bool sums;                /* false: it only deletes */
    struct kv_batch *deletes; /* of the rows that it passes, or NULL */
    size_t rows, rows_max;
    bool done;
};

/* Extends the tail to the revision `last`, or to an earlier one when the step has read enough. */
static err_t read_records(struct step *t, int64_t last)
{
    const struct kv_backend_ops *ops = kv_ops(t->view->store);
    struct kv_stretch *tail = &t->tail;
    struct kv_position at = {tail->last < 1 ? 1 : tail->last, UINT32_MAX}, p = {0};
    uint8_t from[KV_TOMBSTONE_REVISION_BYTES];
    const struct bytes all = {0};
    struct kv_iter *i = ops->iter_once(t->view->store->backend, t->view->snapshot, KV_HISTORY, all, all);
    bool tombstone;
    err_t err;

    for (ops->iter_seek(i, kv_revision_encode(tail->last + 1, 0, false, from));; ops->iter_next(i)) {
        p.main = INT64_MAX;
        err =
            ops->iter_valid(i) ? kv_revision_decode(ops->iter_key(i), &p.main, &p.sub, &tombstone) : ops->iter_error(i);
        if (err == OK)
            err = kv_history_follow(t->view, i, &at, p);
        if (err != OK || p.main > last || (p.main > tail->last && t->rows >= t->rows_max))
            break;
        extend(tail, ops->iter_key(i), ops->iter_value(i));
        t->rows += 1 + ops->iter_value(i).len / BYTES_PER_ROW;
    }
    if (p.main > last)
        tail->last = last;
    ops->iter_free(i);
    return err;
}

static bool lacks_records(const struct step *t, int64_t last)
{
    return t->sums && t->tail.last < last;
}

/* Leaves the row for the next step if this one does not get to its first revision. */
static err_t take_row(struct step *t, struct bytes key, struct bytes value)
{
    struct kv_stretch *tail = &t->tail, row;
    err_t err = row_decode(key, value, &row);

    if (err == OK && lacks_records(t, row.first - 1))
        err = read_records(t, row.first - 1);
    if (err != OK || lacks_records(t, row.first - 1))
        return err;
    if (row.first == tail->last + 1 && row.last <= t->last) {
        tail->last = row.last;
        tail->records += row.records;
        tail->sum.crc = crc32c_combine(tail->sum.crc, row.sum.crc, row.sum.bytes);
        tail->sum.bytes += row.sum.bytes;
    }
    if (t->deletes != NULL)
        kv_ops(t->view->store)->batch_delete(t->deletes, KV_META, key);
    t->next_row = row.first + 1;
    t->rows++;
    return OK;
}

static err_t take_rows(struct step *t)
{
    const struct kv_backend_ops *ops = kv_ops(t->view->store);
    uint8_t lower[KEY_BYTES], upper[KEY_BYTES];
    struct kv_iter *i = ops->iter_new(t->view->store->backend, t->view->snapshot, KV_META, row_key(t->next_row, lower),
                                      row_key(t->last + 1, upper));
    err_t err = OK;

    for (ops->iter_seek(i, bytes_of(lower, sizeof lower)); err == OK && t->rows < t->rows_max && ops->iter_valid(i);
         ops->iter_next(i))
        err = take_row(t, ops->iter_key(i), ops->iter_value(i));
    if (err == OK)
        err = ops->iter_error(i);
    ops->iter_free(i);
    if (err != OK || t->rows >= t->rows_max)
        return err;
    if (lacks_records(t, t->last))
        err = read_records(t, t->last);
    t->done = !lacks_records(t, t->last);
    return err;
}

err_t kv_stretches_sum(struct kv_view *v, int64_t after, int64_t last, struct kv_stretch *out)
{
    struct step t = {
        .view = v, .tail.last = after, .last = last, .next_row = after + 1, .sums = true, .rows_max = SIZE_MAX};
    const err_t err = take_rows(&t);

    if (err == OK)
        *out = t.tail;
    return err;
}

err_t kv_stretches_step(struct kv_store *s, size_t rows_max, bool *done)
{
    struct kv_compaction *c = &s->compaction;
    struct step t = {.view = s->view,
                     .tail = c->tail,
                     .last = c->rev,
                     .next_row = c->next_stretch,
                     .sums = c->hash_wanted,
                     .deletes = s->compact_batch,
                     .rows_max = rows_max};
    err_t err;

    kv_ops(s)->batch_clear(s->compact_batch);
    err = take_rows(&t);
    if (err == OK && t.next_row != c->next_stretch)
        err = kv_ops(s)->write(s->backend, s->compact_batch);
    if (err != OK)
        return err;
    c->tail = t.tail;
    c->next_stretch = t.next_row;
    *done = t.done;
    return OK;
}
