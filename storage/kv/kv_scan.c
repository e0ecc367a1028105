/* Reading the key space.
 *
 * Everything walks `latest`: a row whose revision is at or below the wanted one is the answer,
 * whatever the wanted revision is. Only for keys that changed later does a read turn to
 * `key_history` (which version) and then to `history` (its value). A row that is a reference has
 * its value in `history` too (kv_value.c). Inside a run the walk is merged
 * with the overlay, which wins.
 *
 * A scan that read files ends only when it has passed as many living keys as there are
 * (kv_expect.c). */
#include "base/mem.h"
#include "storage/kv/kv_private.h"

err_t kv_check_rev(const struct kv_numbers *n, int64_t *rev)
{
    if (*rev <= 0)
        *rev = n->revision;
    if (*rev > n->revision)
        return ERR_FUTURE_REV;
    return *rev < n->compact_rev ? ERR_COMPACTED : OK;
}

bool kv_range_bounds(struct kv_range range, struct buf *bounds, struct bytes *lower, struct bytes *upper)
{
    size_t lower_len;

    if (range.key.len == 0 && range.end.len == 0)
        return false;
    buf_append_bytes(bounds, range.key);
    if (range.key.len == 0)
        buf_append_byte(bounds, 0); /* the empty key is the table's marker */
    lower_len = bounds->len;
    if (range.end.len == 0) { /* the one key: up to its successor */
        buf_append_bytes(bounds, range.key);
        buf_append_byte(bounds, 0);
    } else if (range.end.len != 1 || range.end.data[0] != 0) {
        if (bytes_cmp(range.end, buf_bytes(bounds)) <= 0)
            return false;
        buf_append_bytes(bounds, range.end);
    }
    *lower = bytes_of(bounds->data, lower_len);
    *upper = bytes_of(bounds->data + lower_len, bounds->len - lower_len);
    return true;
}

struct kv_range kv_range_of_bounds(struct bytes lower, struct bytes upper)
{
    return (struct kv_range){lower, upper.len > 0 ? upper : BYTES_LIT("\0")};
}

void kv_iter_advance(const struct kv_backend_ops *ops, struct kv_iter *i, struct bytes key, int *credit)
{
    enum { STEPS_MAX = 8, SEEKS_AFTER_FAILURE = 7 }; /* a seek costs about ten steps */

    if (*credit < 0) {
        ++*credit;
        ops->iter_seek(i, key);
        return;
    }
    for (int steps = 0; ops->iter_valid(i); steps++) {
        if (bytes_cmp(ops->iter_key(i), key) >= 0) {
            *credit += *credit < STEPS_MAX;
            return;
        }
        if (steps == STEPS_MAX) {
            *credit = *credit > 0 ? *credit - 1 : -SEEKS_AFTER_FAILURE;
            break;
        }
        ops->iter_next(i);
    }
    ops->iter_seek(i, key);
}

/* --- old versions -------------------------------------------------------------------------------------- */

static void pair_numbers(struct kv_pair *out, const struct kv_version *v)
{
    out->create_rev = v->create;
    out->mod_rev = v->main;
    out->version = v->version;
    out->lease = v->lease;
    out->sub = v->sub;
    out->omitted_len = 0;
}

/* The version of `key` at `rev` from key_history. With a *credit of 0 or more, `versions` has not
 * passed it. Not alive: ERR_NOT_FOUND. */
static err_t find_version(const struct kv_source *from, struct kv_iter *versions, struct bytes key, int64_t rev,
                          struct buf *version_key, int *credit, struct kv_version *v)
{
    const struct kv_backend_ops *ops = kv_ops(from->store);
    struct bytes escaped;
    size_t escaped_len;
    err_t err;

    buf_clear(version_key);
    kv_key_escape(key, version_key);
    escaped_len = version_key->len;
    kv_version_key_append(rev, UINT32_MAX, version_key);
    kv_iter_advance(ops, versions, buf_bytes(version_key), credit);
    if (!ops->iter_valid(versions)) {
        err = ops->iter_error(versions);
        return err != OK ? err : ERR_NOT_FOUND;
    }
    err = kv_version_key_decode(ops->iter_key(versions), &escaped, &v->main, &v->sub);
    if (err != OK)
        return err;
    if (!bytes_eq(escaped, bytes_of(version_key->data, escaped_len)))
        return ERR_NOT_FOUND;
    err = kv_version_row_decode(ops->iter_value(versions), v);
    return err == OK && !kv_version_alive(v) ? ERR_NOT_FOUND : err;
}

err_t kv_version_seek(const struct kv_source *from, struct kv_iter *versions, struct bytes key, int64_t rev,
                      struct kv_version *v)
{
    struct buf version_key = {0};
    const err_t err = find_version(from, versions, key, rev, &version_key, &(int){-1}, v);

    buf_deinit(&version_key);
    return err;
}

struct kv_iter *kv_versions_iter(const struct kv_source *from, struct bytes lower, struct bytes upper)
{
    const struct kv_backend_ops *ops = kv_ops(from->store);
    struct buf low = {0}, high = {0};
    struct kv_iter *i;

    kv_key_escape(lower, &low);
    if (upper.len > 0)
        kv_key_escape(upper, &high);
    i = ops->iter_new(from->store->backend, from->snapshot, KV_KEY_HISTORY, buf_bytes(&low), buf_bytes(&high));
    buf_deinit(&low);
    buf_deinit(&high);
    return i;
}

/* --- scans --------------------------------------------------------------------------------------------- */

void kv_scan_init(struct kv_scan *c, struct kv_source from, struct kv_range range, int64_t rev, bool values)
{
    const struct kv_backend_ops *ops = kv_ops(from.store);

    *c = (struct kv_scan){.from = from, .rev = rev, .values = values};
    if (!kv_range_bounds(range, &c->bounds, &c->lower, &c->upper))
        return; /* an empty range has no iterator */
    c->latest = (from.bypasses_cache ? ops->iter_once : ops->iter_new)(from.store->backend, from.snapshot, KV_LATEST,
                                                                       c->lower, c->upper);
    if (from.overlay != NULL) {
        kv_overlay_sorted(from.overlay);
        c->overlay_at = kv_overlay_first(from.overlay, c->lower);
        c->overlay_end = c->upper.len > 0 ? kv_overlay_first(from.overlay, c->upper) : from.overlay->count;
    }
}

void kv_scan_init_checked(struct kv_scan *c, struct kv_source from, struct kv_range range, int64_t rev, bool values)
{
    if (from.view != NULL && kv_is_far_behind(from.view, rev)) {
        *c = (struct kv_scan){.from = from, .rev = rev, .values = values};
        c->paged = kv_range_bounds(range, &c->bounds, &c->lower, &c->upper);
        return;
    }
    kv_scan_init(c, from, range, rev, values);
    c->checked = true;
}

void kv_scan_deinit(struct kv_scan *c)
{
    const struct kv_backend_ops *ops = kv_ops(c->from.store);

    kv_skip_finish(c);
    kv_page_unref(c->page);
    ops->iter_free(c->latest);
    ops->iter_free(c->versions);
    buf_deinit(&c->bounds);
    buf_deinit(&c->version_key);
    ops->release_record(&c->record);
}

/* `value` is what is at hand: the value, or nothing. */
static err_t scan_pair(struct kv_scan *c, struct bytes key, const struct kv_version *v, struct bytes value,
                       struct kv_pair *out)
{
    out->key = key;
    out->value = value;
    pair_numbers(out, v);
    if (value.len == v->value_len)
        return OK;
    if (c->values)
        return kv_value_read(&c->from, key, v, &c->record, &out->value);
    out->omitted_len = v->value_len;
    return OK;
}

static err_t scan_version(struct kv_scan *c, struct bytes key, struct kv_pair *out)
{
    struct kv_version v;
    err_t err;

    if (c->versions == NULL)
        c->versions = kv_versions_iter(&c->from, c->lower, c->upper);
    err = find_version(&c->from, c->versions, key, c->rev, &c->version_key, &c->versions_credit, &v);
    return err == OK ? scan_pair(c, key, &v, (struct bytes){0}, out) : err;
}

/* `v` is a later version of the key. If the key was made before the wanted revision, a version of that time exists. */
static err_t check_missing(const struct kv_source *from, err_t err, const struct kv_version *v, int64_t rev)
{
    if (err != ERR_NOT_FOUND || !kv_version_alive(v) || v->create > rev)
        return err;
    kv_ops(from->store)->note_damage(from->store->backend);
    return ERR_CORRUPT;
}

/* The pair of the row under the iterator. ERR_NOT_FOUND: not alive at the scan's revision. */
static err_t scan_row(struct kv_scan *c, struct kv_pair *out)
{
    const struct kv_backend_ops *ops = kv_ops(c->from.store);
    const struct bytes key = ops->iter_key(c->latest);
    struct kv_version v;
    struct bytes value;
    err_t err = kv_latest_decode(ops->iter_value(c->latest), &v, &value);

    if (err != OK)
        return err;
    if (!kv_version_alive(&v) && v.main <= c->rev) {
        kv_skip_tombstone(c, key, v.main);
        return ERR_NOT_FOUND;
    }
    kv_skip_end_run(c);
    c->alive += kv_version_alive(&v);
    if (v.main > c->rev)
        return check_missing(&c->from, scan_version(c, key, out), &v, c->rev);
    return scan_pair(c, key, &v, value, out);
}

static err_t scan_overlay(struct kv_scan *c, const struct overlay_entry *e, struct kv_pair *out)
{
    const struct overlay_version *o = e->newest;

    kv_skip_end_run(c);
    if (o == NULL)
        return ERR_NOT_FOUND;
    c->alive += kv_version_alive(&o->v);
    while (o != NULL && o->v.main > c->rev)
        o = o->older;
    if (o == NULL)
        return scan_version(c, e->key, out);
    return kv_version_alive(&o->v) ? scan_pair(c, e->key, &o->v, o->value, out) : ERR_NOT_FOUND;
}

static err_t check_passed(struct kv_scan *c, struct bytes upper)
{
    if (!c->checked || !kv_ops(c->from.store)->iter_read_files(c->latest))
        return OK;
    return kv_expect_keys(&c->from, c->lower, upper, c->alive);
}

err_t kv_scan_check(struct kv_scan *c, struct bytes last)
{
    struct buf behind = {0};
    err_t err;

    buf_append_bytes(&behind, last);
    buf_append_byte(&behind, 0);
    err = check_passed(c, buf_bytes(&behind));
    buf_deinit(&behind);
    return err;
}

static err_t end_scan(struct kv_scan *c)
{
    err_t err = check_passed(c, c->upper);

    return err != OK ? err : ERR_NOT_FOUND;
}

static err_t next_of_page(struct kv_scan *c, struct kv_pair *out)
{
    const err_t err = kv_paged_next(c, out);
    struct kv_version v;

    if (err != OK || !c->values || out->omitted_len == 0)
        return err;
    v = (struct kv_version){.main = out->mod_rev, .sub = out->sub, .value_len = out->omitted_len};
    out->omitted_len = 0;
    return kv_value_read(&c->from, out->key, &v, &c->record, &out->value);
}

err_t kv_scan_next(struct kv_scan *c, struct kv_pair *out)
{
    const struct kv_backend_ops *ops = kv_ops(c->from.store);
    err_t err;

    if (c->latest == NULL)
        return c->paged ? next_of_page(c, out) : ERR_NOT_FOUND;
    if (!c->started) {
        c->started = true;
        kv_skip_start(c);
    }
    for (;;) {
        const struct overlay_entry *e = NULL;
        bool row;
        int order;

        if (c->moved)
            kv_skip_next(c);
        c->moved = false;
        row = ops->iter_valid(c->latest);
        if (!row && (err = ops->iter_error(c->latest)) != OK)
            return err;
        if (c->overlay_at < c->overlay_end)
            e = c->from.overlay->sorted[c->overlay_at];
        if (!row && e == NULL)
            return end_scan(c);
        order = e == NULL ? -1 : row ? bytes_cmp(ops->iter_key(c->latest), e->key) : 1;
        if (order <= 0)
            c->moved = true;
        if (order >= 0)
            c->overlay_at++;
        err = order < 0 ? scan_row(c, out) : scan_overlay(c, e, out);
        if (err != ERR_NOT_FOUND)
            return err;
        if (++c->dead > c->dead_max && c->dead_max > 0)
            return ERR_TOO_LARGE;
    }
}

struct bytes kv_scan_passed(const struct kv_scan *c)
{
    return kv_ops(c->from.store)->iter_key(c->latest);
}

void kv_scan_limit_dead(struct kv_scan *c, size_t rows)
{
    c->dead = 0;
    c->dead_max = rows;
}

err_t kv_scan_open(struct kv_view *v, struct kv_range range, int64_t rev, bool values, struct kv_scan **out)
{
    struct kv_scan *c;
    err_t err = kv_check_rev(&v->n, &rev);

    if (err != OK)
        return err;
    c = mem_alloc(sizeof *c);
    kv_scan_init_checked(c, kv_view_source(v), range, rev, values);
    c->view = kv_view_ref(v);
    *out = c;
    return OK;
}

void kv_scan_close(struct kv_scan *c)
{
    struct kv_view *view;

    if (c == NULL)
        return;
    view = c->view;
    kv_scan_deinit(c);
    mem_free(c);
    kv_view_unref(view); /* last: the iterators live on its snapshot */
}

/* --- one key ------------------------------------------------------------------------------------------- */

static err_t get_old(const struct kv_source *from, struct bytes key, int64_t rev, struct kv_version *version)
{
    struct kv_iter *versions = kv_versions_iter(from, key, (struct bytes){0});
    const err_t err = kv_version_seek(from, versions, key, rev, version);

    kv_ops(from->store)->iter_free(versions);
    return err;
}

void kv_view_prefetch_for_write(struct kv_view *v, struct bytes key)
{
    struct arena arena = {0};
    struct kv_pair pair;
    struct bytes row;

    if (v->store->prevs_wanted)
        (void)!kv_view_get(v, key, 0, &arena, &pair);
    else
        (void)kv_ops(v->store)->get_arena(v->store->backend, v->snapshot, KV_LATEST, key, &arena, &row);
    arena_deinit(&arena);
}

bool kv_view_has_cached(struct kv_view *v, struct bytes key, struct arena *arena)
{
    struct kv_pair pair;

    return kv_cache_get(v->store->cache, key, v->n.revision, arena, &pair);
}

/* The key's row of `latest`, decoded. */
static err_t get_latest(struct kv_view *v, struct bytes key, struct arena *arena, struct kv_version *version,
                        struct bytes *value)
{
    struct kv_pair row;
    err_t err;

    if (kv_cache_get(v->store->references, key, v->n.revision, arena, &row))
        return kv_latest_decode(row.value, version, value);
    row = (struct kv_pair){.key = key};
    err = kv_ops(v->store)->get_arena(v->store->backend, v->snapshot, KV_LATEST, key, arena, &row.value);
    if (err == OK)
        err = kv_latest_decode(row.value, version, value);
    if (err == OK && kv_is_reference(version, *value)) {
        row.mod_rev = version->main;
        kv_cache_put(v->store->references, v->n.revision, &row);
    }
    return err;
}

/* *value is empty unless the version is the newest one, and its row holds it. */
static err_t get_version(struct kv_view *v, struct bytes key, int64_t rev, struct arena *arena,
                         struct kv_version *version, struct bytes *value, bool *is_newest)
{
    const struct kv_source from = kv_view_source(v);
    struct kv_version newest;
    const err_t err = get_latest(v, key, arena, &newest, value);

    if (err != OK)
        return err;
    *is_newest = newest.main <= rev;
    *version = newest;
    if (*is_newest)
        return kv_version_alive(&newest) ? OK : ERR_NOT_FOUND;
    *value = (struct bytes){0};
    return check_missing(&from, get_old(&from, key, rev, version), &newest, rev);
}

err_t kv_view_find(struct kv_view *v, struct bytes key, int64_t rev, bool value, struct arena *arena,
                   struct kv_pair *out)
{
    const struct kv_source from = kv_view_source(v);
    struct kv_version version;
    struct kv_pair pair;
    bool is_newest;
    err_t err = kv_check_rev(&v->n, &rev);

    if (err != OK)
        return err;
    if (key.len == 0)
        return ERR_NOT_FOUND;
    if (kv_cache_get(v->store->cache, key, rev, arena, out))
        return OK;
    err = get_version(v, key, rev, arena, &version, &pair.value, &is_newest);
    if (err == OK && value && pair.value.len != version.value_len)
        err = kv_value_read_arena(&from, key, &version, arena, &pair.value);
    if (err != OK)
        return err;
    pair.key = arena_copy(arena, key);
    pair_numbers(&pair, &version);
    pair.omitted_len = (uint32_t)(version.value_len - pair.value.len);
    if (is_newest && pair.omitted_len == 0)
        kv_cache_put(v->store->cache, v->n.revision, &pair);
    *out = pair;
    return OK;
}

err_t kv_view_get(struct kv_view *v, struct bytes key, int64_t rev, struct arena *arena, struct kv_pair *out)
{
    return kv_view_find(v, key, rev, true, arena, out);
}
