#include "storage/kv/kv_store.h"

#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "storage/kv/kv_private.h"

enum { CACHED_PAIR_BYTES_MAX = 8 << 10 }; /* for larger ones the lookup is the smaller part of a get */

/* --- markers -------------------------------------------------------------------------------------------
 *
 * meta         0 applied index, 8 term, then the rest of struct kv_numbers in its order
 * others       0 applied index, 8 term */

enum { MARKER_BYTES = 16, FORMAT_1_NUMBERS_BYTES = 88, NUMBERS_BYTES = 96 };

static_assert(sizeof(struct kv_numbers) == NUMBERS_BYTES, "the meta marker is the struct, little-endian");
static_assert(offsetof(struct kv_numbers, format) == FORMAT_1_NUMBERS_BYTES, "format 1 has a shorter marker");

void kv_numbers_put(struct kv_store *s, struct kv_batch *w, const struct kv_numbers *n)
{
    kv_ops(s)->batch_put(w, KV_META, (struct bytes){0}, kv_numbers_marker(n));
}

static err_t marker_read(struct kv_store *s, enum kv_table t, struct buf *out, char *report, size_t report_size)
{
    err_t err = kv_ops(s)->get(s->backend, NULL, t, (struct bytes){0}, out);

    if (err == OK && out->len != MARKER_BYTES) {
        snprintf(report, report_size, "the marker of column family %d has %zu bytes instead of %d", (int)t, out->len,
                 MARKER_BYTES);
        return ERR_CORRUPT;
    }
    return err;
}

/* The first row of a table: none in a fresh one. */
static err_t table_is_empty(struct kv_store *s, enum kv_table t, bool *empty)
{
    struct kv_iter *i = kv_ops(s)->iter_new(s->backend, NULL, t, (struct bytes){0}, (struct bytes){0});
    err_t err = OK;

    kv_ops(s)->iter_seek(i, (struct bytes){0});
    *empty = !kv_ops(s)->iter_valid(i);
    if (*empty)
        err = kv_ops(s)->iter_error(i);
    kv_ops(s)->iter_free(i);
    return err;
}

static err_t check_fresh(struct kv_store *s, char *report, size_t report_size)
{
    for (int t = 0; t < KV_TABLE_COUNT; t++) {
        bool empty;
        err_t err = table_is_empty(s, (enum kv_table)t, &empty);
        if (err != OK)
            return err;
        if (!empty) {
            snprintf(report, report_size, "column family %d has rows, but meta has no marker", t);
            return ERR_CORRUPT;
        }
    }
    s->committed = (struct kv_numbers){.revision = 1, .compact_rev = -1, .removed_rev = -1, .format = KV_FORMAT_INLINE};
    return OK;
}

static err_t check_marker(struct kv_store *s, enum kv_table t, char *report, size_t report_size)
{
    struct buf marker = {0};
    err_t err = marker_read(s, t, &marker, report, report_size);

    if (err == ERR_NOT_FOUND) {
        snprintf(report, report_size, "column family %d has no marker, but meta is at index %llu", (int)t,
                 (unsigned long long)s->committed.applied_index);
        err = ERR_CORRUPT;
    } else if (err == OK && memcmp(marker.data, &s->committed, MARKER_BYTES) != 0) {
        uint64_t index;
        memcpy(&index, marker.data, 8);
        snprintf(report, report_size, "column family %d is at index %llu, but meta is at %llu", (int)t,
                 (unsigned long long)index, (unsigned long long)s->committed.applied_index);
        err = ERR_CORRUPT;
    }
    buf_deinit(&marker);
    return err;
}

static err_t last_history_main(struct kv_store *s, int64_t *main)
{
    struct kv_iter *i = kv_ops(s)->iter_new(s->backend, NULL, KV_HISTORY, (struct bytes){0}, (struct bytes){0});
    uint32_t sub;
    bool tombstone;
    err_t err = OK;

    *main = 0;
    kv_ops(s)->iter_seek_last(i);
    if (kv_ops(s)->iter_valid(i))
        err = kv_revision_decode(kv_ops(s)->iter_key(i), main, &sub, &tombstone);
    else
        err = kv_ops(s)->iter_error(i);
    kv_ops(s)->iter_free(i);
    return err;
}

static err_t check_history(struct kv_store *s, char *report, size_t report_size)
{
    int64_t main;
    err_t err = last_history_main(s, &main);

    if (err == OK && main != s->committed.last_history_main) {
        snprintf(report, report_size, "history ends at revision %lld, but meta records %lld", (long long)main,
                 (long long)s->committed.last_history_main);
        err = ERR_CORRUPT;
    }
    return err;
}

bool kv_numbers_make_sense(const struct kv_numbers *n)
{
    return n->revision >= 1 && n->compact_rev >= -1 && n->compact_rev <= n->revision && n->removed_rev >= -1 &&
           n->removed_rev <= n->compact_rev && n->last_history_main >= 0 && n->last_history_main <= n->revision &&
           n->live_bytes >= 0 && n->live_bytes <= n->db_bytes;
}

/* A later format may have a longer marker, with its number in the same place. */
static err_t decode_numbers(struct bytes marker, char *report, size_t report_size, struct kv_numbers *out)
{
    struct kv_numbers n = {.format = KV_FORMAT_INLINE};

    if (marker.len >= FORMAT_1_NUMBERS_BYTES)
        memcpy(&n, marker.data, min_size(marker.len, sizeof n));
    if (marker.len >= NUMBERS_BYTES && n.format > KV_FORMAT_NEWEST) {
        snprintf(
            report, report_size,
            "the database has storage format %u, but this orlop supports up to %d: use the newer orlop that wrote it",
            n.format, KV_FORMAT_NEWEST);
        return ERR_VERSION;
    }
    if (n.format == 0 || marker.len != kv_numbers_marker(&n).len) {
        snprintf(report, report_size, "meta's marker has %zu bytes, which fits no storage format", marker.len);
        return ERR_CORRUPT;
    }
    *out = n;
    return OK;
}

static err_t load_numbers(struct kv_store *s, char *report, size_t report_size)
{
    struct buf marker = {0};
    err_t err = kv_ops(s)->get(s->backend, NULL, KV_META, (struct bytes){0}, &marker);

    if (err == OK)
        err = decode_numbers(buf_bytes(&marker), report, report_size, &s->committed);
    buf_deinit(&marker);
    if (err == ERR_NOT_FOUND)
        return check_fresh(s, report, report_size);
    if (err != OK)
        return err;
    if (!kv_numbers_make_sense(&s->committed)) {
        snprintf(report, report_size, "meta's marker is inconsistent");
        return ERR_CORRUPT;
    }
    err = check_marker(s, KV_LATEST, report, report_size);
    if (err == OK)
        err = check_marker(s, KV_KEY_HISTORY, report, report_size);
    if (err == OK)
        err = check_history(s, report, report_size);
    return err;
}

const struct bytes kv_chain_from_key = {(const uint8_t *)"chain-from", 10};
const struct bytes kv_load_digest_key = {(const uint8_t *)"load-digest", 11};

/* Leaves *number unchanged if there is no such row. */
static err_t load_local_number(struct kv_store *s, struct bytes name, uint64_t *number)
{
    uint8_t key[16] = {KV_META_LOCAL};
    struct buf value = {0};
    err_t err;

    memcpy(key + 1, name.data, name.len);
    err = kv_ops(s)->get(s->backend, NULL, KV_META, bytes_of(key, 1 + name.len), &value);
    if (err == OK && value.len == 8)
        *number = be64_decode(value.data);
    buf_deinit(&value);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t load_chain_start(struct kv_store *s)
{
    uint64_t from = 0;
    const err_t err = load_local_number(s, kv_chain_from_key, &from);

    s->chain_from = (int64_t)from;
    return err == OK ? load_local_number(s, kv_load_digest_key, &s->load_digest) : err;
}

static err_t load_fences(struct kv_store *s, char *report, size_t report_size)
{
    static const uint8_t table = KV_META_FENCE, after = KV_META_FENCE + 1;
    struct kv_iter *i = kv_ops(s)->iter_new(s->backend, NULL, KV_META, bytes_of(&table, 1), bytes_of(&after, 1));
    struct kv_walked walked = {0};
    err_t err = OK;

    for (kv_ops(s)->iter_seek(i, bytes_of(&table, 1)); err == OK && kv_ops(s)->iter_valid(i); kv_ops(s)->iter_next(i)) {
        struct bytes key = kv_ops(s)->iter_key(i);
        kv_walked_add(&walked, key);
        err = kv_count_load_row(s->counts, bytes_of(key.data + 1, key.len - 1), kv_ops(s)->iter_value(i));
        if (err != OK)
            snprintf(report, report_size, "the stored key counts are corrupt");
    }
    if (err == OK)
        err = kv_ops(s)->iter_error(i);
    if (err == OK)
        err = kv_expect_same(s, i, walked);
    if (err == OK && walked.rows == 0 && s->committed.live_bytes > 0) {
        snprintf(report, report_size, "the database has keys but no stored key counts");
        err = ERR_CORRUPT;
    }
    if (err == OK)
        kv_count_load_done(s->counts, s->committed.revision);
    kv_ops(s)->iter_free(i);
    return err;
}

/* --- open and close ------------------------------------------------------------------------------------ */

err_t kv_store_open(const struct kv_store_options *o, char *report, size_t report_size, struct kv_store **out)
{
    struct kv_store *s = mem_zalloc(sizeof *s);
    err_t err;

    if (report_size > 0)
        report[0] = '\0';
    s->backend = o->backend;
    s->logger = o->logger;
    s->heads.bytes_max = o->heads_bytes_max;
    s->cache = kv_cache_new(o->heads_bytes_max / 2, CACHED_PAIR_BYTES_MAX);
    s->references = kv_cache_new(o->heads_bytes_max / 8, CACHED_PAIR_BYTES_MAX);
    s->gaps = kv_gaps_new();
    s->pages = kv_pages_new(o->heads_bytes_max / 2);
    pthread_mutex_init(&s->lock, NULL);
    list_init(&s->views);
    list_init(&s->copies);
    s->batch = kv_ops(s)->batch_new(s->backend);
    s->compact_batch = kv_ops(s)->batch_new(s->backend);
    s->counts = kv_count_new(&kv_run_count_io);
    err = load_numbers(s, report, report_size);
    if (err != OK)
        goto fail;
    err = load_chain_start(s);
    if (err != OK)
        goto fail;
    err = load_fences(s, report, report_size);
    if (err != OK)
        goto fail;
    kv_store_publish(s);
    s->stretch.last = s->committed.last_history_main;
    s->format = s->committed.format;
    s->converting = s->committed.converting != 0;
    s->has_large_values = s->committed.live_bytes > kv_count_total(s->view->counts) * KV_INLINE_BYTES_MAX;
    kv_compaction_begin(s);
    kv_store_check(s);
    *out = s;
    return OK;

fail: /* one label is enough: close() accepts a half-built store */
    if (report_size > 0 && report[0] == '\0')
        snprintf(report, report_size, "%s", err_text(err));
    kv_store_close(s);
    return err;
}

void kv_store_close(struct kv_store *s)
{
    if (s == NULL)
        return;
    kv_past_hashes_deinit(s);
    kv_view_unref(s->view);
    assert(list_empty(&s->views) && list_empty(&s->copies));
    kv_ops(s)->batch_free(s->batch);
    kv_ops(s)->batch_free(s->compact_batch);
    kv_overlay_deinit(&s->overlay);
    kv_overlay_deinit(&s->fences);
    kv_heads_deinit(&s->heads);
    kv_cache_free(s->cache);
    kv_cache_free(s->references);
    kv_gaps_free(s->gaps);
    kv_pages_free(s->pages);
    kv_count_free(s->counts);
    buf_deinit(&s->convert_next);
    buf_deinit(&s->walk_next);
    buf_deinit(&s->walk_key);
    buf_deinit(&s->row);
    buf_deinit(&s->version_key);
    buf_deinit(&s->record);
    pthread_mutex_destroy(&s->lock);
    mem_free(s);
}

static int64_t latest_value_bytes(const struct kv_store *s)
{
    const int64_t inline_max = kv_count_total(s->view->counts) * KV_INLINE_BYTES_MAX;
    const bool converted = s->committed.format == KV_FORMAT_REFERENCES && !s->committed.converting;

    return converted && inline_max < s->committed.db_bytes ? inline_max : s->committed.db_bytes;
}

void kv_store_status(const struct kv_store *s, struct kv_store_status *out)
{
    *out = (struct kv_store_status){
        .applied_index = s->committed.applied_index,
        .term = s->committed.term,
        .revision = s->committed.revision,
        .compact_rev = s->committed.compact_rev,
        .removed_rev = s->committed.removed_rev,
        .db_bytes = s->committed.db_bytes,
        .db_bytes_in_use = s->committed.live_bytes,
        .latest_value_bytes = latest_value_bytes(s),
        .compacting = s->compaction.active,
        .converting = s->converting,
        .removal_waits = s->compaction.waits,
        .removed_count = s->removed_count,
    };
}

void kv_store_check(const struct kv_store *s)
{
    assert(kv_numbers_make_sense(&s->committed));
    assert(s->compaction.active == (s->committed.removed_rev < s->committed.compact_rev));
    assert(s->view->n.applied_index == s->committed.applied_index);
    assert(s->view->n.revision == s->committed.revision);
    assert(s->view->n.compact_rev == s->committed.compact_rev);
    kv_count_check(s->view->counts);
    kv_heads_check(&s->heads);
    if (!s->run_open)
        return;
    assert(s->run.revision >= s->committed.revision);
    assert(s->run.compact_rev >= s->committed.compact_rev);
}

err_t kv_store_last_meta(struct kv_backend *tables, enum kv_meta table, struct bytes key, struct buf *value)
{
    struct buf row = {0};
    err_t err;

    buf_append_byte(&row, (uint8_t)table);
    buf_append_bytes(&row, key);
    err = tables->ops->get(tables, NULL, KV_META, buf_bytes(&row), value);
    buf_deinit(&row);
    return err;
}

uint64_t kv_store_last_applied(struct kv_backend *tables)
{
    static const enum kv_table marked[] = {KV_META, KV_LATEST, KV_KEY_HISTORY};
    struct buf marker = {0};
    uint64_t index = 0;

    for (size_t i = 0; i < ARRAY_LEN(marked) && index == 0; i++) {
        buf_clear(&marker);
        if (tables->ops->get(tables, NULL, marked[i], (struct bytes){0}, &marker) == OK && marker.len >= MARKER_BYTES)
            memcpy(&index, marker.data, sizeof index);
    }
    buf_deinit(&marker);
    return index;
}

err_t kv_store_persisted_index(struct kv_store *s, uint64_t *index)
{
    struct buf marker = {0};
    err_t err = kv_ops(s)->get_persisted(s->backend, KV_META, (struct bytes){0}, &marker);

    if (err == ERR_NOT_FOUND) {
        *index = 0;
        err = OK;
    } else if (err == OK && marker.len != FORMAT_1_NUMBERS_BYTES && marker.len != NUMBERS_BYTES) {
        err = ERR_CORRUPT;
    } else if (err == OK) {
        memcpy(index, marker.data, sizeof *index);
    }
    buf_deinit(&marker);
    return err;
}

err_t kv_store_flush(struct kv_store *s)
{
    return kv_ops(s)->flush(s->backend);
}

/* --- views --------------------------------------------------------------------------------------------- */

static struct kv_pin *pin_new(struct kv_store *s)
{
    struct kv_pin *p = mem_alloc(sizeof *p);

    atomic_init(&p->refs, 1);
    p->snapshot = kv_ops(s)->snapshot(s->backend);
    return p;
}

static void pin_unref(struct kv_store *s, struct kv_pin *p)
{
    if (atomic_fetch_sub(&p->refs, 1) != 1)
        return;
    kv_ops(s)->snapshot_free(s->backend, p->snapshot);
    mem_free(p);
}

/* Takes the references. */
static struct kv_view *view_new(struct kv_store *s, struct list *in, const struct kv_numbers *n, struct kv_pin *pin,
                                struct kv_count_root *counts)
{
    struct kv_view *v = mem_zalloc(sizeof *v);

    atomic_init(&v->refs, 1);
    v->store = s;
    v->n = *n;
    v->pin = pin;
    v->snapshot = pin->snapshot;
    v->counts = counts;
    v->compacted_bytes = atomic_load(&s->compacted_bytes);
    pthread_mutex_lock(&s->lock);
    list_add_tail(in, &v->link);
    pthread_mutex_unlock(&s->lock);
    return v;
}

void kv_store_publish(struct kv_store *s)
{
    struct kv_view *old = s->view;

    s->view = view_new(s, &s->views, &s->committed, pin_new(s), kv_count_publish(s->counts));
    kv_view_unref(old);
}

struct kv_view *kv_view_copy(struct kv_view *v)
{
    struct kv_view *copy;

    atomic_fetch_add(&v->pin->refs, 1);
    copy = view_new(v->store, &v->store->copies, &v->n, v->pin, kv_count_root_ref(v->counts));
    copy->compacted_bytes = v->compacted_bytes;
    return copy;
}

struct kv_view *kv_store_view(struct kv_store *s)
{
    return kv_view_ref(s->view);
}

struct kv_view *kv_view_ref(struct kv_view *v)
{
    atomic_fetch_add(&v->refs, 1);
    return v;
}

void kv_view_unref(struct kv_view *v)
{
    struct kv_store *s;

    if (v == NULL || atomic_fetch_sub(&v->refs, 1) != 1)
        return;
    s = v->store;
    pin_unref(s, v->pin);
    kv_count_root_unref(v->counts);
    /* Last: once it is off the list, the store may close. */
    pthread_mutex_lock(&s->lock);
    list_remove(&v->link);
    pthread_mutex_unlock(&s->lock);
    mem_free(v);
}

struct kv_cache *kv_view_cache(const struct kv_view *v)
{
    return v->store->cache;
}

const struct kv_work *kv_view_work(const struct kv_view *v)
{
    return &v->store->backend->work;
}

unsigned kv_view_format(const struct kv_view *v)
{
    return v->store->format;
}

bool kv_view_converting(const struct kv_view *v)
{
    return v->store->converting;
}

bool kv_view_has_large_values(const struct kv_view *v)
{
    return v->store->has_large_values;
}

uint64_t kv_view_applied_index(const struct kv_view *v)
{
    return v->n.applied_index;
}

uint64_t kv_view_term(const struct kv_view *v)
{
    return v->n.term;
}

uint64_t kv_view_chain(const struct kv_view *v)
{
    return v->n.chain;
}

int64_t kv_view_chain_from(const struct kv_view *v)
{
    return v->store->chain_from;
}

uint64_t kv_view_load_digest(const struct kv_view *v)
{
    return v->store->load_digest;
}

int64_t kv_view_revision(const struct kv_view *v)
{
    return v->n.revision;
}

int64_t kv_view_compact_rev(const struct kv_view *v)
{
    return v->n.compact_rev;
}

int64_t kv_view_removed_rev(const struct kv_view *v)
{
    return v->n.removed_rev;
}

int64_t kv_view_db_bytes(const struct kv_view *v)
{
    int64_t removed = atomic_load(&v->store->compacted_bytes) - v->compacted_bytes, left = v->n.db_bytes - removed;

    return left < v->n.live_bytes ? v->n.live_bytes : left; /* newer runs may have brought some of what was removed */
}

int64_t kv_view_db_bytes_in_use(const struct kv_view *v)
{
    return v->n.live_bytes;
}

bool kv_prefix_end(struct bytes prefix, struct buf *out)
{
    while (prefix.len > 0 && prefix.data[prefix.len - 1] == 0xff)
        prefix.len--;
    if (prefix.len == 0)
        return false;
    buf_append_bytes(out, prefix);
    out->data[out->len - 1]++;
    return true;
}

/* --- rows ---------------------------------------------------------------------------------------------- */

struct kv_rows {
    struct kv_view *view;
    struct kv_iter *i;
    struct buf lower;
    size_t skip; /* bytes of each key */
    bool started, history;
    struct kv_walked walked;
    int64_t bytes;
};

static struct kv_rows *rows_new(struct kv_view *v, enum kv_table table, struct buf lower)
{
    struct kv_rows *r = mem_zalloc(sizeof *r);
    struct buf upper = {0};

    r->view = kv_view_ref(v);
    r->lower = lower;
    r->skip = lower.len;
    r->history = table == KV_HISTORY;
    kv_prefix_end(buf_bytes(&lower), &upper);
    r->i = kv_ops(v->store)->iter_once(v->store->backend, v->snapshot, table, buf_bytes(&lower), buf_bytes(&upper));
    buf_deinit(&upper);
    return r;
}

struct kv_rows *kv_rows_of_history(struct kv_view *v)
{
    return rows_new(v, KV_HISTORY, (struct buf){0});
}

struct kv_rows *kv_rows_of_meta(struct kv_view *v, enum kv_meta table, struct bytes prefix)
{
    struct buf lower = {0};

    buf_append_byte(&lower, (uint8_t)table);
    buf_append_bytes(&lower, prefix);
    return rows_new(v, KV_META, lower);
}

/* ERR_NOT_FOUND: it is the end indeed. */
static err_t end_rows(struct kv_rows *r)
{
    err_t err = kv_ops(r->view->store)->iter_error(r->i);

    if (err == OK)
        err = r->history ? kv_expect_history(r->view, r->bytes) : kv_expect_same(r->view->store, r->i, r->walked);
    return err != OK ? err : ERR_NOT_FOUND;
}

err_t kv_rows_next(struct kv_rows *r, struct bytes *key, struct bytes *value)
{
    const struct kv_backend_ops *ops = kv_ops(r->view->store);
    struct bytes row;

    if (!r->started)
        ops->iter_seek(r->i, buf_bytes(&r->lower));
    else if (ops->iter_valid(r->i))
        ops->iter_next(r->i);
    r->started = true;
    if (!ops->iter_valid(r->i))
        return end_rows(r);
    row = ops->iter_key(r->i);
    if (!r->history)
        kv_walked_add(&r->walked, row);
    *key = bytes_of(row.data + r->skip, row.len - r->skip);
    *value = ops->iter_value(r->i);
    r->bytes += (int64_t)(row.len + value->len);
    return OK;
}

void kv_rows_free(struct kv_rows *r)
{
    if (r == NULL)
        return;
    kv_ops(r->view->store)->iter_free(r->i);
    kv_view_unref(r->view);
    buf_deinit(&r->lower);
    mem_free(r);
}

err_t kv_view_meta_scan(struct kv_view *v, enum kv_meta table, struct bytes prefix,
                        bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    struct kv_rows *r = kv_rows_of_meta(v, table, prefix);
    struct bytes key, value;
    err_t err;

    while ((err = kv_rows_next(r, &key, &value)) == OK)
        if (!each(ctx, bytes_of(key.data - prefix.len, key.len + prefix.len), value))
            break;
    kv_rows_free(r);
    return err == ERR_NOT_FOUND ? OK : err;
}
