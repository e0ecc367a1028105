/* Values from their records in `history`: those of old versions, and those that `latest` only refers to.
 *
 * A scan reads the records of the next references in one lookup. The batches double in size, so a scan that stops
 * early has read at most twice what it used. Scans of views also cache the values: a hit in RocksDB's block cache
 * costs several times as much as a copy of 4 KiB. */
#include "base/min.h"
#include "storage/kv/kv_private.h"

enum {
    FETCH_BYTES_MAX = 96 << 10,           /* a batch ends with the value that reaches this; every open list holds one */
    FETCH_ROWS_MAX = 4 * KV_GET_MANY_MAX, /* of `latest`, searched for references */
};

/* `err` is the result of the record's lookup. */
static err_t value_of(const struct kv_source *from, err_t err, struct bytes record, struct bytes key,
                      const struct kv_version *v, struct bytes *value)
{
    struct kv_version stored;
    struct bytes stored_key;

    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (err == OK && kv_record_decode(record, &stored_key, &stored, value) == OK && bytes_eq(stored_key, key) &&
        stored.main == v->main && stored.value_len == v->value_len)
        return OK;
    kv_ops(from->store)->note_damage(from->store->backend);
    return ERR_CORRUPT;
}

err_t kv_value_read(const struct kv_source *from, struct bytes key, const struct kv_version *v, struct buf *record,
                    struct bytes *value)
{
    const struct kv_store *s = from->store;
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    err_t err;

    buf_clear(record);
    err = kv_ops(s)->get(s->backend, from->snapshot, KV_HISTORY, kv_revision_encode(v->main, v->sub, false, revision),
                         record);
    return value_of(from, err, buf_bytes(record), key, v, value);
}

err_t kv_value_read_arena(const struct kv_source *from, struct bytes key, const struct kv_version *v,
                          struct arena *arena, struct bytes *value)
{
    const struct kv_store *s = from->store;
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct bytes record = {0};
    const err_t err = kv_ops(s)->get_arena(s->backend, from->snapshot, KV_HISTORY,
                                           kv_revision_encode(v->main, v->sub, false, revision), arena, &record);

    return value_of(from, err, record, key, v, value);
}

/* --- batches ------------------------------------------------------------------------------------------- */

static void add_item(struct kv_fetched *f, const struct kv_version *v)
{
    f->items[f->count].main = v->main;
    f->items[f->count].sub = v->sub;
    f->items[f->count++].len = 0;
}

/* The last search mostly ended on the row before `key`, and a step costs a tenth of a seek. */
static void move_to(const struct kv_backend_ops *ops, struct kv_iter *latest, struct bytes key)
{
    if (ops->iter_valid(latest) && bytes_cmp(ops->iter_key(latest), key) < 0)
        ops->iter_next(latest);
    if (!ops->iter_valid(latest) || !bytes_eq(ops->iter_key(latest), key))
        ops->iter_seek(latest, key);
}

/* Adds the references behind `key`. A row that cannot be read ends the search: the scan reports it when it gets there. */
static void add_following(struct kv_scan *c, struct bytes key, size_t count_max, size_t bytes)
{
    const struct kv_backend_ops *ops = kv_ops(c->from.store);
    struct kv_fetched *f = &c->fetched;

    if (f->latest == NULL)
        f->latest = ops->iter_new(c->from.store->backend, c->from.snapshot, KV_LATEST, c->lower, c->upper);
    move_to(ops, f->latest, key);
    for (size_t rows = 0;
         rows < FETCH_ROWS_MAX && f->count < count_max && bytes < FETCH_BYTES_MAX && ops->iter_valid(f->latest);
         rows++) {
        struct kv_version v;
        struct bytes value;

        ops->iter_next(f->latest);
        if (!ops->iter_valid(f->latest) || kv_latest_decode(ops->iter_value(f->latest), &v, &value) != OK)
            return;
        if (!kv_is_reference(&v, value) || v.main > c->rev)
            continue;
        if (v.value_len >= FETCH_BYTES_MAX)
            return;
        add_item(f, &v);
        bytes += v.value_len;
    }
}

static void keep_record(void *ctx, size_t index, struct bytes record)
{
    struct kv_fetched *f = ctx;

    f->items[index].at = f->records.len;
    f->items[index].len = record.len;
    buf_append_bytes(&f->records, record);
}

static void fetch(struct kv_scan *c, struct bytes key, const struct kv_version *v)
{
    const struct kv_store *s = c->from.store;
    struct kv_fetched *f = &c->fetched;
    const size_t count_max = min_size(2 * f->count, KV_GET_MANY_MAX);
    uint8_t revisions[KV_GET_MANY_MAX][KV_TOMBSTONE_REVISION_BYTES];
    struct bytes keys[KV_GET_MANY_MAX];

    f->count = f->next = 0;
    buf_clear(&f->records);
    add_item(f, v);
    if (count_max > 1 && v->value_len < FETCH_BYTES_MAX)
        add_following(c, key, count_max, v->value_len);
    for (size_t i = 0; i < f->count; i++)
        keys[i] = kv_revision_encode(f->items[i].main, f->items[i].sub, false, revisions[i]);
    kv_ops(s)->get_many(s->backend, c->from.snapshot, KV_HISTORY, keys, f->count, keep_record, f);
}

/* Inside a run the scan skips the rows that the overlay replaces. */
static bool is_fetched(struct kv_fetched *f, const struct kv_version *v)
{
    while (f->next < f->count && (f->items[f->next].main != v->main || f->items[f->next].sub != v->sub))
        f->next++;
    return f->next < f->count;
}

static err_t read_fetched(struct kv_scan *c, struct bytes key, const struct kv_version *v, struct bytes *value)
{
    const struct kv_fetched *f = &c->fetched;

    if (f->items[f->next].len == 0)
        return kv_value_read(&c->from, key, v, &c->record, value);
    return value_of(&c->from, OK, bytes_of(f->records.data + f->items[f->next].at, f->items[f->next].len), key, v,
                    value);
}

/* --- the cache ----------------------------------------------------------------------------------------- */

static bool read_cached(struct kv_scan *c, const struct kv_version *v, struct bytes *value)
{
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct kv_pair found;

    arena_reset(&c->fetched.cached);
    if (!kv_cache_get(c->from.store->listed_values, kv_revision_encode(v->main, v->sub, false, revision), v->main,
                      &c->fetched.cached, &found))
        return false;
    *value = found.value;
    return true;
}

static void cache_value(struct kv_scan *c, const struct kv_version *v, struct bytes value)
{
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    const struct kv_pair pair = {
        .key = kv_revision_encode(v->main, v->sub, false, revision), .value = value, .mod_rev = v->main};

    kv_cache_put(c->from.store->listed_values, v->main, &pair);
}

err_t kv_value_read_ahead(struct kv_scan *c, struct bytes key, const struct kv_version *v, struct bytes *value)
{
    const bool caches = c->view != NULL; /* a write is applied from the tables alone */
    err_t err;

    if (caches && read_cached(c, v, value)) /* even if it was fetched: a second copy would evict another value */
        return OK;
    if (!is_fetched(&c->fetched, v))
        fetch(c, key, v);
    err = read_fetched(c, key, v, value);
    if (err == OK && caches)
        cache_value(c, v, *value);
    return err;
}
