/* HashKV, byte for byte etcd's (docs/etcd/etcd-files.md 3.1), and Hash.
 *
 * A record at or below the compact revision counts only while it is the version of its key that is
 * seen at the hashed revision; so the result does not depend on how far the physical removal is.
 * Which records to leave out is found by walking key_history, where all versions of a key are
 * neighbours; hashing then walks history. The list of records to leave out is bounded: when there
 * are more, the lowest ones are kept, history is hashed as far as they reach, and both walks begin
 * again from there.
 *
 *   COLLECT --all of key_history seen--> HASH --beyond the list's reach--> COLLECT
 *                                             --beyond the revision or the end--> done */
#include <assert.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "storage/kv/kv_private.h"

enum {
    DROPPED_MAX = 1 << 16, /* 1 MiB, twice that while collecting */
};

struct position {
    int64_t main;
    uint32_t sub;
};

struct kv_hash_job {
    struct kv_view *view;
    int64_t rev, compact_rev;
    /* whose live versions are kept: `rev`, or the compact revision when nothing lives at `rev` */
    int64_t keep_rev;
    bool tombstones_keep;
    uint32_t crc;
    enum { COLLECT, HASH, FINISHED } phase;

    struct kv_iter *versions;
    struct buf key;       /* escaped; whose versions are being walked */
    struct position seen; /* the version of that key at `rev` */
    bool seen_any, seen_kept;
    bool keep_any; /* of any key */

    struct position from;  /* of this round, inclusive */
    struct position reach; /* of this round, inclusive */
    struct position *dropped;
    size_t dropped_count;

    struct kv_iter *history;
    size_t dropped_at;

    /* up to `rev`: as many in one table as in the other */
    uint64_t versions_passed, records_passed;
};

static const struct position position_max = {INT64_MAX, UINT32_MAX};

static int position_cmp(const void *a, const void *b)
{
    const struct position *x = a, *y = b;

    if (x->main != y->main)
        return x->main < y->main ? -1 : 1;
    return (x->sub > y->sub) - (x->sub < y->sub);
}

static void begin_round(struct kv_hash_job *j, struct position from)
{
    const struct kv_backend_ops *ops = kv_ops(j->view->store);

    j->phase = COLLECT;
    j->from = from;
    j->reach = position_max;
    j->dropped_count = j->dropped_at = 0;
    j->seen_any = j->seen_kept = false;
    j->versions_passed = 0;
    buf_clear(&j->key);
    j->versions = ops->iter_new(j->view->store->backend, j->view->snapshot, KV_KEY_HISTORY,
                                bytes_of((const uint8_t *)"", 1), (struct bytes){0});
    ops->iter_seek(j->versions, bytes_of((const uint8_t *)"", 1)); /* behind the marker */
}

struct kv_hash_job *kv_hash_job_new(struct kv_view *v, int64_t rev, int64_t compact_rev, bool tombstones_keep)
{
    struct kv_hash_job *j = mem_zalloc(sizeof *j);

    j->view = kv_view_ref(v);
    j->rev = j->keep_rev = rev;
    j->compact_rev = compact_rev;
    j->tombstones_keep = tombstones_keep;
    j->crc = crc32c_update(0, "key", 3);
    j->dropped = mem_alloc(2 * DROPPED_MAX * sizeof *j->dropped);
    begin_round(j, (struct position){0});
    return j;
}

void kv_hash_job_free(struct kv_hash_job *j)
{
    if (j == NULL)
        return;
    kv_ops(j->view->store)->iter_free(j->versions);
    kv_ops(j->view->store)->iter_free(j->history);
    kv_view_unref(j->view);
    buf_deinit(&j->key);
    mem_free(j->dropped);
    mem_free(j);
}

static void drop(struct kv_hash_job *j, struct position p)
{
    if (p.main > j->compact_rev || position_cmp(&p, &j->from) < 0 || position_cmp(&p, &j->reach) > 0)
        return;
    j->dropped[j->dropped_count++] = p;
    if (j->dropped_count < 2 * DROPPED_MAX)
        return;
    qsort(j->dropped, j->dropped_count, sizeof *j->dropped, position_cmp);
    j->dropped_count = DROPPED_MAX;
    j->reach = j->dropped[DROPPED_MAX - 1];
}

/* One version of the current key, newer ones first. The first one at or below the revision is the
 * one seen there, and kept if it is alive; but a tombstone exactly at the revision ends what came
 * before it in the same transaction and after it. */
static void walk_version(struct kv_hash_job *j, struct position p, bool alive)
{
    bool ends_here = !alive && p.main == j->keep_rev;

    if (p.main > j->keep_rev)
        return;
    if (j->seen_any && !(ends_here && j->seen_kept)) {
        drop(j, p);
        return;
    }
    if (j->seen_any)
        drop(j, j->seen);
    j->seen_any = true;
    j->seen = p;
    j->seen_kept = alive || (ends_here && j->tombstones_keep);
    if (j->seen_kept)
        j->keep_any = true;
    else
        drop(j, p);
}

static err_t collect_row(struct kv_hash_job *j)
{
    const struct kv_backend_ops *ops = kv_ops(j->view->store);
    struct position p;
    struct bytes escaped;
    err_t err = kv_version_key_decode(ops->iter_key(j->versions), &escaped, &p.main, &p.sub);

    if (err != OK)
        return err;
    if (!bytes_eq(escaped, buf_bytes(&j->key))) {
        buf_clear(&j->key);
        buf_append_bytes(&j->key, escaped);
        j->seen_any = j->seen_kept = false;
    }
    j->versions_passed += p.main <= j->rev;
    walk_version(j, p, ops->iter_value(j->versions).len > 0);
    return OK;
}

static void begin_hash(struct kv_hash_job *j)
{
    const struct kv_backend_ops *ops = kv_ops(j->view->store);
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct bytes first = kv_revision_encode(j->from.main, j->from.sub, false, revision);

    ops->iter_free(j->versions);
    j->versions = NULL;
    if (!j->keep_any && j->compact_rev > 0 && j->keep_rev > j->compact_rev) {
        /* Nothing lives at the revision: then all counts that the compaction left, whether it is
         * removed yet or not. */
        j->keep_rev = j->compact_rev;
        begin_round(j, j->from);
        return;
    }
    qsort(j->dropped, j->dropped_count, sizeof *j->dropped, position_cmp);
    if (j->history == NULL) {
        j->history = ops->iter_once(j->view->store->backend, j->view->snapshot, KV_HISTORY, (struct bytes){0},
                                    (struct bytes){0});
        ops->iter_seek(j->history, first);
    }
    j->phase = HASH;
}

static bool is_dropped(struct kv_hash_job *j, struct position p)
{
    while (j->dropped_at < j->dropped_count && position_cmp(&j->dropped[j->dropped_at], &p) < 0)
        j->dropped_at++;
    return j->dropped_at < j->dropped_count && position_cmp(&j->dropped[j->dropped_at], &p) == 0;
}

/* Leaves the iterator where it is when the row belongs to the next round. */
static err_t hash_row(struct kv_hash_job *j)
{
    const struct kv_backend_ops *ops = kv_ops(j->view->store);
    struct bytes key = ops->iter_key(j->history), value;
    struct position p;
    bool tombstone;
    err_t err = kv_revision_decode(key, &p.main, &p.sub, &tombstone);

    if (err != OK)
        return err;
    if (p.main > j->rev) {
        j->phase = FINISHED;
        return OK;
    }
    if (position_cmp(&p, &j->reach) > 0) {
        begin_round(j, p);
        return OK;
    }
    /* a phantom (kv_load.h) is in one table only */
    j->records_passed += ops->iter_value(j->history).len > 0;
    if (!is_dropped(j, p) && !(tombstone && p.main == j->compact_rev)) {
        value = ops->iter_value(j->history);
        j->crc = crc32c_update(j->crc, key.data, key.len);
        j->crc = crc32c_update(j->crc, value.data, value.len);
    }
    ops->iter_next(j->history);
    return OK;
}

err_t kv_hash_job_step(struct kv_hash_job *j, size_t rows_max, bool *done, uint32_t *hash)
{
    const struct kv_backend_ops *ops = kv_ops(j->view->store);
    err_t err = OK;

    for (size_t rows = 0; err == OK && rows < rows_max && j->phase != FINISHED; rows++) {
        struct kv_iter *i = j->phase == COLLECT ? j->versions : j->history;
        if (!ops->iter_valid(i)) {
            err = ops->iter_error(i);
            if (err == OK && j->phase == COLLECT)
                begin_hash(j);
            else if (err == OK)
                j->phase = FINISHED;
        } else if (j->phase == COLLECT) {
            err = collect_row(j);
            if (err == OK)
                ops->iter_next(j->versions);
        } else {
            err = hash_row(j);
        }
    }
    if (err != OK)
        return err;
    *done = j->phase == FINISHED;
    if (*done && j->versions_passed != j->records_passed) {
        ops->note_damage(j->view->store->backend);
        return ERR_CORRUPT;
    }
    if (*done)
        *hash = j->crc;
    return OK;
}

/* --- the RPCs ------------------------------------------------------------------------------------------ */

static bool find_stored(struct kv_store *s, int64_t rev, struct kv_stored_hash *out)
{
    bool found = false;

    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->hash_count && !found; i++) {
        found = s->hashes[i].rev == rev;
        if (found)
            *out = s->hashes[i];
    }
    pthread_mutex_unlock(&s->lock);
    return found;
}

static err_t hash_whole(struct kv_view *v, int64_t rev, uint32_t *hash)
{
    struct kv_hash_job *j = kv_hash_job_new(v, rev, v->n.compact_rev, false);
    bool done = false;
    err_t err = kv_hash_job_step(j, SIZE_MAX, &done, hash);

    assert(err != OK || done);
    kv_hash_job_free(j);
    return err;
}

err_t kv_view_hash_kv(struct kv_view *v, int64_t rev, uint32_t *hash, int64_t *compact_rev, int64_t *hash_rev)
{
    struct kv_stored_hash stored;
    err_t err = OK;

    if (rev > v->n.revision)
        return ERR_FUTURE_REV;
    /* Looked up by the number that was asked for: 0 means "current" only when no compaction to 0
     * left a hash. */
    if (!find_stored(v->store, rev, &stored)) {
        stored = (struct kv_stored_hash){.rev = rev == 0 ? v->n.revision : rev, .compact_rev = v->n.compact_rev};
        if (rev > 0 && rev < v->n.compact_rev)
            return ERR_COMPACTED;
        if (rev < 0)
            stored.hash = crc32c_update(0, "key", 3);
        else
            err = hash_whole(v, stored.rev, &stored.hash);
    }
    if (err != OK)
        return err;
    *hash = stored.hash;
    *compact_rev = stored.compact_rev;
    *hash_rev = stored.rev;
    return OK;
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

err_t kv_view_hash(struct kv_view *v, uint32_t *hash)
{
    uint32_t crc = 0, records;
    err_t err = hash_meta(v, &crc);

    if (err == OK)
        err = hash_whole(v, v->n.revision, &records);
    if (err == OK)
        *hash = crc32c_update(crc, &records, sizeof records);
    return err;
}
