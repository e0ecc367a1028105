/* How many keys a range has: by rows, where the fences do not tell (kv_count.h), and by the fences,
 * for whoever has walked over rows.
 *
 * An iterator may end early without an error: RocksDB has had such faults, and damage is where they
 * show. But how many keys live is known. So whoever walks over keys and has read files compares the
 * living ones he met with the fences. What was in memory was whole when it came there; so nothing
 * is compared, and nothing is lost, for most walks. */
#include "storage/kv/kv_private.h"

enum {
    /* Versions of a key passed one by one before a seek: a step costs a tenth of it. */
    STEPS_BEFORE_SEEK = 4,
};

struct tally {
    int64_t count; /* of living keys at the wanted revision */
    int64_t alive; /* and now */
    bool files_read;
};

/* --- by rows --------------------------------------------------------------------------------------------- */

/* Walks key_history, whose rows are small whatever the values are. */
struct version_walk {
    const struct kv_backend_ops *ops;
    struct kv_iter *i;
    struct buf key; /* escaped key, room for a suffix */
    size_t escaped_len;
};

static bool walk_same_key(const struct version_walk *w)
{
    struct bytes at = w->ops->iter_key(w->i);

    return at.len == w->escaped_len + KV_VERSION_SUFFIX_BYTES && memcmp(at.data, w->key.data, w->escaped_len) == 0;
}

/* To the first version of the current key at or below `main`, or behind the key: a few steps, then
 * a seek. */
static err_t walk_skip(struct version_walk *w, int64_t main)
{
    struct bytes escaped;
    int64_t at_main;
    uint32_t at_sub;

    for (int steps = 0; w->ops->iter_valid(w->i) && walk_same_key(w); steps++) {
        err_t err = kv_version_key_decode(w->ops->iter_key(w->i), &escaped, &at_main, &at_sub);
        if (err != OK)
            return err;
        if (at_main <= main)
            return OK;
        if (steps == STEPS_BEFORE_SEEK) {
            w->key.len = w->escaped_len;
            kv_version_key_append(main, UINT32_MAX, &w->key);
            w->ops->iter_seek(w->i, buf_bytes(&w->key));
        } else {
            w->ops->iter_next(w->i);
        }
    }
    return OK;
}

static err_t walk_count(struct version_walk *w, int64_t rev, struct tally *t)
{
    while (w->ops->iter_valid(w->i)) {
        struct bytes escaped;
        int64_t main;
        uint32_t sub;
        err_t err = kv_version_key_decode(w->ops->iter_key(w->i), &escaped, &main, &sub);
        if (err != OK)
            return err;
        t->alive += w->ops->iter_value(w->i).len > 0;
        buf_clear(&w->key);
        buf_append_bytes(&w->key, escaped);
        w->escaped_len = escaped.len;
        err = walk_skip(w, rev);
        if (err != OK)
            return err;
        if (w->ops->iter_valid(w->i) && walk_same_key(w)) {
            t->count += w->ops->iter_value(w->i).len > 0;
            err = walk_skip(w, 0); /* no version is that old */
            if (err != OK)
                return err;
        }
    }
    return w->ops->iter_error(w->i);
}

static err_t tally_versions(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t rev,
                            struct tally *t)
{
    struct version_walk w = {.ops = kv_ops(from->store), .i = kv_versions_iter(from, lower, upper)};
    err_t err;

    w.ops->iter_seek(w.i, (struct bytes){0});
    err = walk_count(&w, rev, t);
    t->files_read = w.ops->iter_read_files(w.i);
    w.ops->iter_free(w.i);
    buf_deinit(&w.key);
    return err;
}

static err_t tally_latest(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t rev,
                          struct tally *t)
{
    struct kv_scan scan;
    struct kv_pair pair;
    err_t err;

    kv_scan_init(&scan, *from, kv_range_of_bounds(lower, upper), rev, false);
    while ((err = kv_scan_next(&scan, &pair)) == OK)
        t->count++;
    t->alive = scan.alive;
    t->files_read = scan.latest != NULL && kv_ops(from->store)->iter_read_files(scan.latest);
    kv_scan_deinit(&scan);
    return err == ERR_NOT_FOUND ? OK : err;
}

bool kv_is_far_behind(const struct kv_view *v, int64_t rev)
{
    return v->n.revision - rev > kv_count_total(v->counts) / 8;
}

/* In format 1 the rows of `latest` carry all values. */
static bool has_small_rows(const struct kv_view *v)
{
    return (v->n.format == KV_FORMAT_REFERENCES && !v->n.converting) || !kv_view_has_large_values(v) ||
           v->n.live_bytes / KV_INLINE_BYTES_MAX <= kv_count_total(v->counts);
}

/* Rows of `latest` are one per key, but each that changed after `rev` costs a seek. A run has its changes beside them. */
static bool latest_is_cheaper(const struct kv_view *v, int64_t rev)
{
    return v == NULL || (has_small_rows(v) && !kv_is_far_behind(v, rev));
}

static err_t tally(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t rev, struct tally *t)
{
    *t = (struct tally){0};
    return (latest_is_cheaper(from->view, rev) ? tally_latest : tally_versions)(from, lower, upper, rev, t);
}

/* --- by fences ------------------------------------------------------------------------------------------- */

static err_t count_unchecked(void *source, struct bytes from, struct bytes to, int64_t rev, int64_t *count)
{
    struct tally t;
    err_t err = tally(source, from, to, rev, &t);

    *count = t.count;
    return err;
}

struct kv_count_root *kv_source_counts(const struct kv_source *from)
{
    return from->view != NULL ? kv_count_root_ref(from->view->counts) : kv_count_publish(from->store->counts);
}

/* The rest of a fence is counted by rows. For a queue that is read from a cursor, those are the tombstones of all earlier
 * items, so the gaps among them are kept: a sum that is right shows that no part of it has left out a key. */
err_t kv_compare_keys(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t alive)
{
    static const struct kv_count_io io = {.count_rows = count_unchecked};
    struct kv_count_root *root = kv_source_counts(from);
    int64_t now = from->view != NULL ? from->view->n.revision : INT64_MAX;
    struct kv_source copy = *from;
    struct kv_found_gaps gaps = {0};
    err_t err;

    copy.unconfirmed = &gaps;
    err = kv_count_expect(root, &io, &copy, lower, upper, now, alive);
    kv_found_gaps_finish(&gaps, from, err == OK);
    kv_count_root_unref(root);
    return err;
}

typedef err_t (*tally_rows)(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t rev,
                            struct tally *t);

/* After a short walk the same one again costs least: its blocks are in memory now, unless one is
 * damaged. */
static bool is_same_again(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t alive,
                          tally_rows walk)
{
    struct tally t = {0};

    return alive <= KV_FENCE_KEYS && walk(from, lower, upper, INT64_MAX, &t) == OK && !t.files_read && t.alive == alive;
}

/* A fault that is over by now is no damage. */
static err_t expect(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t alive,
                    tally_rows walk)
{
    struct tally again;
    err_t err = is_same_again(from, lower, upper, alive, walk) ? OK : kv_compare_keys(from, lower, upper, alive);

    if (err != ERR_CORRUPT)
        return err;
    err = tally(from, lower, upper, INT64_MAX, &again);
    if (err == OK)
        err = kv_compare_keys(from, lower, upper, again.alive);
    if (err == ERR_CORRUPT)
        kv_ops(from->store)->note_damage(from->store->backend);
    return err == OK ? ERR_IO : err;
}

err_t kv_expect_keys(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t alive)
{
    return expect(from, lower, upper, alive, tally_latest);
}

/* A whole fence remembers its count by itself. */
static bool counts_by_pages(const struct kv_view *v, struct bytes from, struct bytes to)
{
    struct kv_fence_span fence;

    if (v == NULL || !has_small_rows(v))
        return false;
    fence = kv_count_span(v->counts, from);
    return !bytes_eq(fence.from, from) || !bytes_eq(fence.to, to);
}

static err_t count_rows(void *source, struct bytes from, struct bytes to, int64_t rev, int64_t *count)
{
    const struct kv_source *s = source;
    tally_rows walk = latest_is_cheaper(s->view, rev) ? tally_latest : tally_versions;
    struct tally t = {0};
    err_t err;

    if (counts_by_pages(s->view, from, to))
        return kv_paged_count(s->view, from, to, rev, count);
    err = walk(s, from, to, rev, &t);
    *count = t.count;
    return err == OK && t.files_read ? expect(s, from, to, t.alive, walk) : err;
}

err_t kv_count_keys(const struct kv_source *from, struct kv_range range, int64_t rev, int64_t *count)
{
    static const struct kv_count_io io = {.count_rows = count_rows};
    struct kv_source copy = *from;
    struct buf bounds = {0};
    struct bytes lower, upper;
    err_t err = OK;

    *count = 0;
    if (kv_range_bounds(range, &bounds, &lower, &upper)) {
        struct kv_count_root *root = kv_source_counts(from);
        err = kv_count_range(root, &io, &copy, lower, upper, rev, count);
        kv_count_root_unref(root);
    }
    buf_deinit(&bounds);
    return err;
}

err_t kv_view_count(struct kv_view *v, struct kv_range range, int64_t rev, int64_t *count)
{
    struct kv_source from = kv_view_source(v);
    err_t err = kv_check_rev(&v->n, &rev);

    return err == OK ? kv_count_keys(&from, range, rev, count) : err;
}

int64_t kv_view_count_at_least(struct kv_view *v, struct kv_range range)
{
    struct buf bounds = {0};
    struct bytes lower, upper;
    const int64_t count =
        kv_range_bounds(range, &bounds, &lower, &upper) ? kv_count_at_least(v->counts, lower, upper) : 0;

    buf_deinit(&bounds);
    return count;
}

struct bytes kv_view_fence_of(const struct kv_view *v, struct bytes key)
{
    return kv_count_span(v->counts, key).from;
}

/* --- other rows ------------------------------------------------------------------------------------------ */

err_t kv_damaged(struct kv_store *s)
{
    kv_ops(s)->note_damage(s->backend);
    return ERR_CORRUPT;
}

void kv_walked_add(struct kv_walked *w, struct bytes key)
{
    w->rows++;
    w->mix += kv_overlay_hash(key);
}

err_t kv_expect_same(struct kv_store *s, struct kv_iter *i, struct kv_walked forward)
{
    const struct kv_backend_ops *ops = kv_ops(s);
    struct kv_walked back = {0};
    err_t err;

    if (!ops->iter_read_files(i))
        return OK;
    for (ops->iter_seek_last(i); ops->iter_valid(i); ops->iter_prev(i))
        kv_walked_add(&back, ops->iter_key(i));
    err = ops->iter_error(i);
    return err != OK || (back.rows == forward.rows && back.mix == forward.mix) ? err : kv_damaged(s);
}

/* The marker knows. A fault that is over by now is no damage. */
err_t kv_expect_history(struct kv_view *v, int64_t bytes)
{
    const struct kv_backend_ops *ops = kv_ops(v->store);
    struct bytes all = {0};
    struct kv_iter *i;
    int64_t again = 0;
    err_t err;

    if (bytes == v->n.db_bytes)
        return OK;
    i = ops->iter_once(v->store->backend, v->snapshot, KV_HISTORY, all, all);
    for (ops->iter_seek(i, all); ops->iter_valid(i); ops->iter_next(i))
        again += (int64_t)(ops->iter_key(i).len + ops->iter_value(i).len);
    err = ops->iter_error(i);
    ops->iter_free(i);
    if (err != OK)
        return err;
    return again == v->n.db_bytes ? ERR_IO : kv_damaged(v->store);
}
