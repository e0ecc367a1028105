/* HashKV, byte for byte etcd's (docs/etcd/etcd-files.md 3.1), and Hash.
 *
 * A record at or below the compact revision counts only while it is the version of its key that is seen at the hashed
 * revision; so the result does not depend on how far the physical removal is. Which records to leave out is found by
 * walking key_history, where all versions of a key are neighbours; hashing then walks history. The list of records to
 * leave out is bounded: when there are more, the lowest ones are kept, history is hashed as far as they reach, and
 * another round begins from there. A store that was never compacted leaves nothing out.
 *
 * Every record above the compact revision counts, so a quick hash takes their CRC from kv_stretch.c. For 160 MB of
 * records, decompression alone takes as long as etcd's whole hash, and RocksDB's iterator twice as long again. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "storage/kv/kv_private.h"

enum {
    DROPPED_MIN = 1 << 16, /* the list's bound without caches: 1 MiB, twice that while collecting */
    CACHE_BYTES_PER_DROPPED = 64,
    NEWER_STEPS_MAX = 8, /* over a key's versions above the revision, before a seek */
};

struct hasher {
    struct kv_view *view;
    int64_t rev, compact_rev;
    int64_t last;      /* of the revisions to hash: `rev`, or the compact revision for kv_hash_head() */
    int64_t last_read; /* the same, unless it is quick */
    bool quick;
    bool walks;                       /* key_history */
    const struct kv_removed *removed; /* records that the view may lack, in order */
    size_t removed_count;
    uint32_t crc;

    /* whose live versions are kept: `rev`, or the compact revision when nothing lives at `rev` */
    int64_t keep_rev;
    struct buf key;          /* escaped; whose versions are being walked */
    struct kv_position seen; /* the version of that key at `keep_rev` */
    bool seen_any, seen_kept;
    bool keep_any; /* of any key */
    unsigned newer_steps;

    struct kv_position from, reach; /* of this round, inclusive */
    struct buf dropped;             /* struct kv_position */
    size_t dropped_at, dropped_max;

    struct kv_position at; /* kv_history_follow() */
    /* up to `last`: as many in one table as in the other */
    uint64_t versions_passed, records_passed;
};

static const struct kv_position position_max = {INT64_MAX, UINT32_MAX};

static int position_cmp(const void *a, const void *b)
{
    const struct kv_position *x = a, *y = b;

    if (x->main != y->main)
        return x->main < y->main ? -1 : 1;
    return (x->sub > y->sub) - (x->sub < y->sub);
}

/* Of elements that begin with a position. Returns their number. */
static size_t sort_by_position(struct buf *list, size_t element_bytes)
{
    if (list->len > 0)
        qsort(list->data, list->len / element_bytes, element_bytes, position_cmp);
    return list->len / element_bytes;
}

/* --- what to leave out --------------------------------------------------------------------------------- */

static void drop(struct hasher *h, struct kv_position p)
{
    if (p.main > h->compact_rev || position_cmp(&p, &h->from) < 0 || position_cmp(&p, &h->reach) > 0)
        return;
    buf_append(&h->dropped, &p, sizeof p);
    if (h->dropped.len < 2 * h->dropped_max * sizeof p)
        return;
    sort_by_position(&h->dropped, sizeof p);
    h->dropped.len = h->dropped_max * sizeof p;
    memcpy(&h->reach, h->dropped.data + h->dropped.len - sizeof p, sizeof p);
}

/* One version of the current key, newer ones first. The first one at or below the revision is the
 * one seen there, and kept if it is alive; but a tombstone exactly at the revision ends what came
 * before it in the same transaction and after it. */
static void walk_version(struct hasher *h, struct kv_position p, bool alive)
{
    const bool ends_here = !alive && p.main == h->keep_rev;

    if (p.main > h->keep_rev)
        return;
    if (h->seen_any && !(ends_here && h->seen_kept)) {
        drop(h, p);
        return;
    }
    if (h->seen_any)
        drop(h, h->seen);
    h->seen_any = true;
    h->seen = p;
    h->seen_kept = alive;
    if (alive)
        h->keep_any = true;
    else
        drop(h, p);
}

static err_t collect_row(struct hasher *h, struct kv_iter *versions)
{
    const struct kv_backend_ops *ops = kv_ops(h->view->store);
    struct kv_position p;
    struct bytes escaped;
    const err_t err = kv_version_key_decode(ops->iter_key(versions), &escaped, &p.main, &p.sub);

    if (err != OK)
        return err;
    if (!bytes_eq(escaped, buf_bytes(&h->key))) {
        buf_clear(&h->key);
        buf_append_bytes(&h->key, escaped);
        h->seen_any = h->seen_kept = false;
        h->newer_steps = 0;
    }
    if (p.main > h->rev && ++h->newer_steps > NEWER_STEPS_MAX) {
        kv_version_key_append(h->rev, UINT32_MAX, &h->key);
        ops->iter_seek(versions, buf_bytes(&h->key));
        h->key.len = escaped.len;
        return OK;
    }
    h->versions_passed += p.main <= h->last;
    walk_version(h, p, ops->iter_value(versions).len > 0);
    ops->iter_next(versions);
    return OK;
}

static err_t collect(struct hasher *h)
{
    const struct kv_backend_ops *ops = kv_ops(h->view->store);
    const struct bytes first = BYTES_LIT("\0"); /* behind the marker */
    struct kv_iter *i =
        ops->iter_new(h->view->store->backend, h->view->snapshot, KV_KEY_HISTORY, first, (struct bytes){0});
    err_t err = OK;

    h->reach = position_max;
    h->versions_passed = h->dropped_at = 0;
    buf_clear(&h->dropped);
    buf_clear(&h->key);
    for (ops->iter_seek(i, first); err == OK && ops->iter_valid(i);)
        err = collect_row(h, i);
    if (err == OK)
        err = ops->iter_error(i);
    ops->iter_free(i);
    sort_by_position(&h->dropped, sizeof h->from);
    return err;
}

static err_t begin_round(struct hasher *h, struct kv_position from)
{
    err_t err;

    h->from = from;
    err = collect(h);
    if (err != OK || h->keep_any || h->compact_rev <= 0 || h->last == h->compact_rev || h->keep_rev == h->compact_rev)
        return err;
    /* Nothing lives at the revision: then all counts that the compaction left, whether it is removed yet or not. */
    h->keep_rev = h->compact_rev;
    return collect(h);
}

static bool is_dropped(struct hasher *h, struct kv_position p)
{
    const struct kv_position *dropped = (const void *)h->dropped.data;
    const size_t count = h->dropped.len / sizeof p;

    while (h->dropped_at < count && position_cmp(&dropped[h->dropped_at], &p) < 0)
        h->dropped_at++;
    return h->dropped_at < count && position_cmp(&dropped[h->dropped_at], &p) == 0;
}

/* --- hashing ------------------------------------------------------------------------------------------- */

/* Those before `p`. The list may have a record twice, or one that the view still has. */
static void hash_removed(struct hasher *h, struct kv_position p)
{
    for (; h->removed_count > 0 && position_cmp(&h->removed->at, &p) <= 0; h->removed++, h->removed_count--) {
        const struct kv_position *next = h->removed_count > 1 ? &h->removed[1].at : &p;

        if (position_cmp(&h->removed->at, &p) != 0 && position_cmp(&h->removed->at, next) != 0)
            h->crc = crc32c_combine(h->crc, h->removed->sum.crc, h->removed->sum.bytes);
    }
}

/* *end: the row is beyond the last revision. */
static err_t hash_row(struct hasher *h, struct kv_iter *history, bool *end)
{
    const struct kv_backend_ops *ops = kv_ops(h->view->store);
    const struct bytes key = ops->iter_key(history), value = ops->iter_value(history);
    struct kv_position p;
    bool tombstone;
    err_t err = kv_revision_decode(key, &p.main, &p.sub, &tombstone);

    if (err == OK && !h->walks)
        err = kv_history_follow(h->view, history, &h->at, p);
    *end = err != OK || p.main > h->last_read;
    if (!*end && position_cmp(&p, &h->reach) > 0)
        err = begin_round(h, p);
    if (err != OK || *end)
        return err;
    h->records_passed += value.len > 0; /* a phantom (kv_load.h) is in one table only */
    hash_removed(h, p);
    if (!is_dropped(h, p) && !(tombstone && p.main == h->compact_rev))
        h->crc = crc32c_update(crc32c_update(h->crc, key.data, key.len), value.data, value.len);
    ops->iter_next(history);
    return OK;
}

static err_t hash_rows(struct hasher *h)
{
    const struct kv_backend_ops *ops = kv_ops(h->view->store);
    const struct bytes all = {0};
    struct kv_iter *i = ops->iter_once(h->view->store->backend, h->view->snapshot, KV_HISTORY, all, all);
    bool end = false;
    err_t err = OK;

    for (ops->iter_seek(i, all); err == OK && !end && ops->iter_valid(i);)
        err = hash_row(h, i, &end);
    if (err == OK)
        err = ops->iter_error(i);
    if (err == OK && !end && !h->walks)
        err = kv_history_follow(h->view, i, &h->at, position_max);
    ops->iter_free(i);
    hash_removed(h, position_max);
    return err;
}

/* If a block is not intact, its records are read after all, which reports why. */
static int64_t last_to_read(const struct hasher *h)
{
    struct kv_backend *backend = h->view->store->backend;
    const struct kv_revisions above = {h->compact_rev < 0 ? 1 : h->compact_rev + 1, h->last};
    const bool is_intact =
        h->quick && above.first <= above.last && backend->ops->verify(backend, &above, NULL, 0) == OK;

    return is_intact ? above.first - 1 : h->last;
}

static err_t hash_stretches(struct hasher *h)
{
    struct kv_stretch rest;
    const err_t err = kv_stretches_sum(h->view, h->last_read, h->last, &rest);

    if (err != OK)
        return err;
    h->crc = crc32c_combine(h->crc, rest.sum.crc, rest.sum.bytes);
    h->records_passed += rest.records;
    return OK;
}

static err_t hash_history(struct hasher h, uint32_t *hash)
{
    err_t err;

    h.walks = h.walks || h.compact_rev > 0;
    h.last_read = last_to_read(&h);
    h.keep_rev = h.rev;
    h.reach = position_max;
    h.at = (struct kv_position){1, UINT32_MAX};
    h.crc = crc32c_update(0, "key", 3);
    h.dropped_max = DROPPED_MIN + h.view->store->heads.bytes_max / CACHE_BYTES_PER_DROPPED;
    err = h.walks ? begin_round(&h, (struct kv_position){0}) : OK;
    if (err == OK && h.last_read > 0)
        err = hash_rows(&h);
    if (err == OK && h.last_read < h.last)
        err = hash_stretches(&h);
    if (err == OK && h.walks && h.versions_passed != h.records_passed)
        err = kv_damaged(h.view->store);
    buf_deinit(&h.key);
    buf_deinit(&h.dropped);
    if (err == OK)
        *hash = h.crc;
    return err;
}

static struct hasher hasher_at(struct kv_view *v, int64_t rev, bool quick)
{
    return (struct hasher){.view = v, .rev = rev, .compact_rev = v->n.compact_rev, .last = rev, .quick = quick};
}

err_t kv_hash_head(struct kv_view *v, struct kv_past_hash *past, uint32_t *crc)
{
    struct hasher h = {.view = v, .rev = past->rev, .compact_rev = past->compact_rev, .last = past->compact_rev};

    h.removed_count = sort_by_position(&past->removed, sizeof *h.removed);
    h.removed = (const void *)past->removed.data;
    return hash_history(h, crc);
}

/* --- the RPCs ------------------------------------------------------------------------------------------ */

static err_t hash_now(struct kv_view *v, int64_t rev, bool quick, uint32_t *hash, int64_t *compact_rev)
{
    err_t err = OK;

    if (rev < 0)
        *hash = crc32c_update(0, "key", 3);
    else
        err = rev < v->n.compact_rev ? ERR_COMPACTED : hash_history(hasher_at(v, rev, quick), hash);
    if (err == OK)
        *compact_rev = v->n.compact_rev;
    return err;
}

static err_t hash_kv(struct kv_view *v, int64_t rev, bool quick, uint32_t *hash, int64_t *compact_rev,
                     int64_t *hash_rev)
{
    /* Looked up by the number that was asked for: 0 means "current" only when no compaction to 0 left a hash. */
    err_t err = rev > v->n.revision ? ERR_FUTURE_REV : kv_past_hash_get(v, rev, hash, compact_rev);

    if (err == ERR_NOT_FOUND) {
        rev = rev == 0 ? v->n.revision : rev;
        err = hash_now(v, rev, quick, hash, compact_rev);
    }
    if (err == OK)
        *hash_rev = rev;
    return err;
}

err_t kv_view_hash_kv(struct kv_view *v, int64_t rev, uint32_t *hash, int64_t *compact_rev, int64_t *hash_rev)
{
    return hash_kv(v, rev, false, hash, compact_rev, hash_rev);
}

err_t kv_view_hash_kv_quick(struct kv_view *v, int64_t rev, uint32_t *hash, int64_t *compact_rev, int64_t *hash_rev)
{
    return hash_kv(v, rev, true, hash, compact_rev, hash_rev);
}

static bool is_replicated(struct bytes key)
{
    const uint8_t table = key.data[0];
    const struct bytes name = bytes_of(key.data + 1, key.len - 1);

    if (table == KV_META_CLUSTER &&
        (bytes_start_with(name, BYTES_LIT(KV_BARRED_NAME_PREFIX)) || bytes_eq(name, BYTES_LIT(KV_WITNESS_KEY))))
        return false;
    return table != KV_META_LOCAL && table != KV_META_FENCE;
}

static err_t hash_meta(struct kv_view *v, uint32_t *crc)
{
    static const uint8_t first = 1; /* behind the marker */
    const struct kv_backend_ops *ops = kv_ops(v->store);
    struct kv_iter *i = ops->iter_new(v->store->backend, v->snapshot, KV_META, bytes_of(&first, 1), (struct bytes){0});
    struct kv_walked walked = {0};
    err_t err;

    for (ops->iter_seek(i, bytes_of(&first, 1)); ops->iter_valid(i); ops->iter_next(i)) {
        struct bytes key = ops->iter_key(i), value = ops->iter_value(i);
        kv_walked_add(&walked, key);
        if (!is_replicated(key))
            continue;
        *crc = crc32c_update(*crc, key.data, key.len);
        if (key.data[0] != KV_META_ALARM)
            *crc = crc32c_update(*crc, value.data, value.len);
    }
    err = ops->iter_error(i);
    if (err == OK)
        err = kv_expect_same(v->store, i, walked);
    ops->iter_free(i);
    return err;
}

static err_t hash_all(struct hasher h, uint32_t *hash)
{
    uint32_t crc = 0, records;
    err_t err = hash_meta(h.view, &crc);

    if (err == OK)
        err = hash_history(h, &records);
    if (err == OK)
        *hash = crc32c_update(crc, &records, sizeof records);
    return err;
}

err_t kv_view_hash(struct kv_view *v, uint32_t *hash)
{
    return hash_all(hasher_at(v, v->n.revision, true), hash);
}

err_t kv_view_verify(struct kv_view *v)
{
    struct hasher h = hasher_at(v, v->n.revision, false);
    uint32_t hash;

    h.walks = true;
    return hash_all(h, &hash);
}
