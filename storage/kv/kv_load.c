#include "storage/kv/kv_load.h"

#include "base/mem.h"
#include "storage/kv/kv_private.h"
#include "storage/kv/kv_sort.h"

enum {
    BATCH_BYTES = 1 << 20,
    SORT_BYTES = 32 << 20,
    MARKER_BYTES = 16, /* applied index and term */
};

struct kv_load {
    struct kv_backend *backend;
    struct kv_batch *batch; /* of KV_META */
    size_t batch_bytes;
    struct kv_numbers n;
    bool references; /* kv_load_allow_references() */
    struct kv_bulk *history;
    struct kv_stretch stretch;
    struct kv_checksum all;
    int64_t last_main;
    uint32_t last_sub;
    bool any;
    struct buf version_key, scratch;

    struct kv_sort *versions;             /* key -> row of `latest` */
    struct kv_bulk *latest, *key_history; /* NULL: records are still coming */
    struct buf key;                       /* the one whose versions are being passed */
    struct buf fence;                     /* first key of the open one */
    int64_t fence_count, key_count;
};

static const struct kv_backend_ops *ops_of(const struct kv_load *l)
{
    return l->backend->ops;
}

static err_t check_empty(struct kv_backend *b)
{
    err_t err = OK;

    for (int t = 0; err == OK && t < KV_TABLE_COUNT; t++) {
        struct kv_iter *i = b->ops->iter_new(b, NULL, (enum kv_table)t, (struct bytes){0}, (struct bytes){0});
        b->ops->iter_seek(i, (struct bytes){0});
        err = b->ops->iter_valid(i) ? ERR_EXISTS : b->ops->iter_error(i);
        b->ops->iter_free(i);
    }
    return err;
}

err_t kv_load_new(struct kv_backend *tables, struct disk *disk, const char *scratch, struct kv_load **out)
{
    err_t err = check_empty(tables);
    struct kv_load *l;

    if (err != OK)
        return err;
    l = mem_zalloc(sizeof *l);
    l->backend = tables;
    l->n.format = KV_FORMAT_INLINE;
    l->batch = ops_of(l)->batch_new(tables);
    l->history = ops_of(l)->bulk_new(tables, KV_HISTORY);
    l->versions = kv_sort_new(disk, scratch, SORT_BYTES);
    *out = l;
    return OK;
}

void kv_load_free(struct kv_load *l)
{
    if (l == NULL)
        return;
    ops_of(l)->bulk_free(l->history);
    ops_of(l)->bulk_free(l->latest);
    ops_of(l)->bulk_free(l->key_history);
    ops_of(l)->batch_free(l->batch);
    kv_sort_free(l->versions);
    buf_deinit(&l->version_key);
    buf_deinit(&l->scratch);
    buf_deinit(&l->key);
    buf_deinit(&l->fence);
    mem_free(l);
}

void kv_load_allow_references(struct kv_load *l)
{
    l->references = true;
}

unsigned kv_load_format(const struct kv_load *l)
{
    return l->n.format;
}

int64_t kv_load_revision(const struct kv_load *l)
{
    return l->last_main;
}

/* --- rows ---------------------------------------------------------------------------------------------- */

static err_t write_batch(struct kv_load *l)
{
    err_t err = ops_of(l)->write(l->backend, l->batch);

    ops_of(l)->batch_clear(l->batch);
    l->batch_bytes = 0;
    return err;
}

static err_t note_bytes(struct kv_load *l, size_t bytes)
{
    l->batch_bytes += bytes;
    return l->batch_bytes < BATCH_BYTES ? OK : write_batch(l);
}

err_t kv_load_meta(struct kv_load *l, enum kv_meta table, struct bytes key, struct bytes value)
{
    buf_clear(&l->scratch);
    buf_append_byte(&l->scratch, (uint8_t)table);
    buf_append_bytes(&l->scratch, key);
    ops_of(l)->batch_put(l->batch, KV_META, buf_bytes(&l->scratch), value);
    return note_bytes(l, l->scratch.len + value.len);
}

/* --- records ------------------------------------------------------------------------------------------- */

static bool version_makes_sense(const struct kv_version *v, int64_t main, bool tombstone)
{
    if (tombstone)
        return v->create == 0 && v->main == 0 && v->version == 0 && v->lease == 0 && v->value_len == 0;
    return v->main == main && v->create > 0 && v->create <= main && v->version > 0;
}

/* Hashes of the store are over the bytes, and its size is counted without looking at them: another
 * form of the same record would go wrong later. */
static bool is_canonical(struct kv_load *l, struct bytes record, struct bytes key, const struct kv_version *v)
{
    size_t head;

    buf_clear(&l->scratch);
    kv_record_head(key, v, &l->scratch);
    head = l->scratch.len;
    kv_record_tail(v, &l->scratch);
    return record.len == l->scratch.len + v->value_len && memcmp(record.data, l->scratch.data, head) == 0 &&
           memcmp(record.data + head + v->value_len, l->scratch.data + head, l->scratch.len - head) == 0;
}

/* Everything but the phantom has a key. */
static err_t take_record(struct kv_load *l, struct bytes record, struct kv_version at, bool tombstone)
{
    uint8_t row[KV_REFERENCE_BYTES];
    struct bytes key, value;
    struct kv_version v;
    err_t err = kv_record_decode(record, &key, &v, &value);

    if (err != OK)
        return err;
    if (!version_makes_sense(&v, at.main, tombstone) || !is_canonical(l, record, key, &v))
        return ERR_CORRUPT;
    v.main = at.main;
    v.sub = at.sub;
    if (l->references && v.value_len > KV_INLINE_BYTES_MAX) {
        l->n.format = KV_FORMAT_REFERENCES;
        return kv_sort_put(l->versions, key, kv_reference_encode(&v, row), (struct bytes){0});
    }
    kv_latest_encode(&v, row);
    return kv_sort_put(l->versions, key, bytes_of(row, KV_LATEST_HEADER_BYTES), value);
}

err_t kv_load_record(struct kv_load *l, struct bytes revision, struct bytes record)
{
    struct kv_version at = {0};
    bool tombstone;
    err_t err = kv_revision_decode(revision, &at.main, &at.sub, &tombstone);

    if (err != OK)
        return err;
    if (at.main == 0 || at.main < l->last_main || (at.main == l->last_main && l->any && at.sub <= l->last_sub))
        return ERR_CORRUPT;
    if (record.len > 0 || tombstone)
        err = take_record(l, record, at, tombstone);
    if (err != OK)
        return err;
    kv_stretch_add(&l->stretch, ops_of(l), l->batch, revision, record, (struct bytes){0});
    kv_checksum_add(&l->all, revision);
    kv_checksum_add(&l->all, record);
    l->n.db_bytes += (int64_t)(revision.len + record.len);
    l->last_main = at.main;
    l->last_sub = at.sub;
    l->any = true;
    return ops_of(l)->bulk_put(l->history, revision, record);
}

/* --- what is known at the end -------------------------------------------------------------------------- */

static err_t end_fence(struct kv_load *l)
{
    struct buf row = {0};
    err_t err;

    kv_count_row_encode(l->fence_count, &row);
    err = kv_load_meta(l, KV_META_FENCE, buf_bytes(&l->fence), buf_bytes(&row));
    buf_deinit(&row);
    l->fence_count = 0;
    return err;
}

static err_t put_lease_key(struct kv_load *l, int64_t lease)
{
    struct buf row = {0};
    uint8_t id[8];
    err_t err;

    be64_encode(id, (uint64_t)lease);
    buf_append(&row, id, sizeof id);
    buf_append_bytes(&row, buf_bytes(&l->key));
    err = kv_load_meta(l, KV_META_LEASE_KEY, buf_bytes(&row), (struct bytes){0});
    buf_deinit(&row);
    return err;
}

/* The newest version of l->key. */
static err_t take_newest(struct kv_load *l, const struct kv_version *v)
{
    err_t err = OK;

    if (!kv_version_alive(v))
        return OK;
    if (l->fence_count == KV_FENCE_KEYS) {
        err = end_fence(l);
        buf_clear(&l->fence);
        buf_append_bytes(&l->fence, buf_bytes(&l->key));
    }
    l->fence_count++;
    l->key_count++;
    l->n.live_bytes += kv_record_bytes(l->key.len, v);
    return err == OK && v->lease != 0 ? put_lease_key(l, v->lease) : err;
}

/* Versions come newest first. */
static err_t take_version(struct kv_load *l, struct bytes key, struct bytes row)
{
    uint8_t version_row[KV_VERSION_ROW_BYTES];
    struct kv_version v;
    struct bytes value;
    err_t err = kv_latest_decode(row, &v, &value);

    if (err == OK && !bytes_eq(key, buf_bytes(&l->key))) {
        buf_clear(&l->key);
        buf_append_bytes(&l->key, key);
        err = ops_of(l)->bulk_put(l->latest, key, row);
        if (err == OK)
            err = take_newest(l, &v);
    }
    if (err != OK)
        return err;
    buf_clear(&l->version_key);
    kv_key_escape(key, &l->version_key);
    kv_version_key_append(v.main, v.sub, &l->version_key);
    return ops_of(l)->bulk_put(l->key_history, buf_bytes(&l->version_key), kv_version_row_encode(&v, version_row));
}

/* Members that were loaded at different moments do not know the same chain (kv_view_chain()). */
static err_t put_chain_start(struct kv_load *l)
{
    uint8_t revision[8], digest[8];
    err_t err;

    be64_encode(revision, (uint64_t)l->n.revision);
    be64_encode(digest, l->all.bytes << 32 | l->all.crc); /* 0 if nothing was added */
    err = kv_load_meta(l, KV_META_LOCAL, kv_chain_from_key, bytes_of(revision, sizeof revision));
    return err == OK ? kv_load_meta(l, KV_META_LOCAL, kv_load_digest_key, bytes_of(digest, sizeof digest)) : err;
}

static err_t put_markers(struct kv_load *l)
{
    struct bytes marker = bytes_of(&l->n, MARKER_BYTES);

    if (!kv_numbers_make_sense(&l->n))
        return ERR_CORRUPT;
    ops_of(l)->batch_put(l->batch, KV_META, (struct bytes){0}, kv_numbers_marker(&l->n));
    ops_of(l)->batch_put(l->batch, KV_LATEST, (struct bytes){0}, marker);
    ops_of(l)->batch_put(l->batch, KV_KEY_HISTORY, (struct bytes){0}, marker);
    return write_batch(l);
}

static void set_position(struct kv_load *l, const struct kv_load_position *at)
{
    l->n.applied_index = at->applied_index;
    l->n.term = at->term;
    l->n.revision = at->revision;
    l->n.compact_rev = at->compact_rev;
    l->n.removed_rev = at->removed_rev;
    l->n.last_history_main = l->last_main;
}

static err_t end_load(struct kv_load *l)
{
    err_t err = put_chain_start(l);

    if (err == OK)
        err = put_markers(l);
    return err == OK ? ops_of(l)->flush(l->backend) : err;
}

static err_t end_records(struct kv_load *l, const struct kv_load_position *at)
{
    set_position(l, at);
    l->latest = ops_of(l)->bulk_new(l->backend, KV_LATEST);
    l->key_history = ops_of(l)->bulk_new(l->backend, KV_KEY_HISTORY);
    return ops_of(l)->bulk_finish(l->history);
}

static err_t end_versions(struct kv_load *l)
{
    err_t err = ops_of(l)->bulk_finish(l->latest);

    if (err == OK)
        err = ops_of(l)->bulk_finish(l->key_history);
    if (err == OK && l->key_count > 0)
        err = end_fence(l);
    return err == OK ? end_load(l) : err;
}

err_t kv_load_finish(struct kv_load *l, const struct kv_load_position *at, size_t rows_max, bool *more)
{
    err_t err = l->latest == NULL ? end_records(l, at) : OK;
    struct bytes key, row;

    for (size_t rows = 0; err == OK && rows < rows_max; rows++) {
        err = kv_sort_next(l->versions, &key, &row);
        if (err == OK)
            err = take_version(l, key, row);
    }
    *more = err != ERR_NOT_FOUND;
    return *more ? err : end_versions(l);
}

/* --- a store that exists ------------------------------------------------------------------------------- */

/* Only a load brings phantoms, so there is none above its revision. */
static err_t delete_phantoms(struct kv_load *l, int64_t loaded_rev)
{
    const struct kv_backend_ops *ops = ops_of(l);
    uint8_t end[KV_TOMBSTONE_REVISION_BYTES];
    const struct bytes first = {0};
    struct kv_iter *i =
        ops->iter_once(l->backend, NULL, KV_HISTORY, first, kv_revision_encode(loaded_rev + 1, 0, false, end));
    err_t err;

    for (ops->iter_seek(i, first); ops->iter_valid(i); ops->iter_next(i)) {
        if (ops->iter_value(i).len > 0)
            continue;
        ops->batch_delete(l->batch, KV_HISTORY, ops->iter_key(i));
        l->n.db_bytes -= (int64_t)ops->iter_key(i).len;
    }
    err = ops->iter_error(i);
    ops->iter_free(i);
    return err;
}

/* To etcd, phantoms are versions of one key, so the new one supersedes the others. */
static err_t move_phantom(struct kv_load *l, int64_t loaded_rev, int64_t to)
{
    uint8_t space[KV_TOMBSTONE_REVISION_BYTES];
    const struct bytes revision = kv_revision_encode(to, 0, false, space);

    if (l->last_main < to) {
        ops_of(l)->batch_put(l->batch, KV_HISTORY, revision, (struct bytes){0});
        l->n.db_bytes += (int64_t)revision.len;
        l->last_main = to;
    }
    return delete_phantoms(l, loaded_rev);
}

/* The store's own digests stand for its records, unless an older release has loaded some without one. */
static void take_digests(struct kv_load *l, const struct kv_store *s)
{
    uint8_t digests[16];

    be64_encode(digests, s->load_digest);
    be64_encode(digests + 8, s->committed.chain);
    if (s->chain_from == 0 || s->load_digest != 0)
        kv_checksum_add(&l->all, bytes_of(digests, sizeof digests));
}

err_t kv_load_move(struct kv_store *s, const struct kv_load_position *at, bool phantom)
{
    struct kv_load l = {.backend = s->backend,
                        .batch = kv_ops(s)->batch_new(s->backend),
                        .n = s->committed,
                        .last_main = s->committed.last_history_main};
    err_t err = phantom ? move_phantom(&l, s->chain_from, at->revision) : OK;

    take_digests(&l, s);
    l.n.chain = l.n.old_mark[0] = l.n.old_mark[1] = 0;
    set_position(&l, at);
    if (err == OK)
        err = end_load(&l);
    kv_ops(s)->batch_free(l.batch);
    buf_deinit(&l.scratch);
    return err;
}
