#include "server/builder/access.h"

#include <errno.h>
#include <sys/stat.h>

#include "base/digest.h"
#include "proto/per_key_lease.h"
#include "server/builder/lease_date.h"
#include "server/builder/offline_run.h"
#include "server/etcd/etcd_db_peek.h"
#include "storage/disk/disk_posix.h"

enum { DELETES_PER_RUN = 10000 };

/* --- reading --- */

static err_t take_auth_row(void *ctx, struct bytes key, struct bytes value)
{
    return auth_state_load(ctx, key, value);
}

static err_t take_lease_row(void *ctx, struct bytes key, struct bytes value)
{
    struct access *a = ctx;
    struct bytes *row;

    if (key.len != sizeof(uint64_t) || be64_decode(key.data) == 0)
        return ERR_CORRUPT;
    row = arena_alloc(&a->arena, sizeof *row);
    *row = arena_copy(&a->arena, value);
    u64_map_set(&a->leases, be64_decode(key.data), row);
    return OK;
}

err_t access_visit_table(struct kv_view *view, enum kv_meta table,
                         err_t (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    struct kv_rows *rows = kv_rows_of_meta(view, table, (struct bytes){0});
    struct bytes key, value;
    err_t err = OK;

    while (err == OK && (err = kv_rows_next(rows, &key, &value)) == OK)
        err = each(ctx, key, value);
    kv_rows_free(rows);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t access_auth_of_view(struct kv_view *view, struct auth_state **out)
{
    struct auth_state *auth = auth_state_new();
    const err_t err = access_visit_table(view, KV_META_AUTH, take_auth_row, auth);

    if (err == OK)
        *out = auth;
    else
        auth_state_unref(auth);
    return err;
}

err_t access_of_view(struct kv_view *view, uint64_t unix_ms, struct access *out)
{
    struct access a = {.has_leases = true, .unix_ms = unix_ms};
    const err_t err = access_auth_of_view(view, &a.auth) ?: access_visit_table(view, KV_META_LEASE, take_lease_row, &a);

    if (err == OK)
        *out = a;
    else
        access_deinit(&a);
    return err;
}

struct auth_bucket {
    const char *name;
    struct auth_state *auth;
};

static err_t take_bucket_row(void *ctx, struct bytes key, struct bytes value)
{
    const struct auth_bucket *b = ctx;
    struct buf row_key = {0};
    err_t err;

    buf_printf(&row_key, "%s/", b->name);
    buf_append_bytes(&row_key, key);
    err = auth_state_load(b->auth, buf_bytes(&row_key), value);
    buf_deinit(&row_key);
    return err;
}

err_t access_of_file(struct task *task, const char *snapshot, struct access *out)
{
    static const char *const buckets[] = {"auth", "authRoles", "authUsers"};
    struct access a = {.auth = auth_state_new(), .has_leases = true};
    struct disk *here = disk_posix_new(".");
    struct stat file = {0};
    err_t err =
        stat(snapshot, &file) == 0 ? etcd_db_visit(here, snapshot, "lease", take_lease_row, &a) : err_of_errno(errno);

    for (size_t i = 0; err == OK && i < ARRAY_LEN(buckets); i++)
        err = etcd_db_visit(here, snapshot, buckets[i], take_bucket_row, &(struct auth_bucket){buckets[i], a.auth});
    disk_destroy(here);
    if (err != OK) {
        access_deinit(&a);
        return task_fail(task, err, "cannot read the users and leases in %s: %s", snapshot, err_text(err));
    }
    a.unix_ms = (uint64_t)file.st_mtim.tv_sec * 1000 + (uint64_t)file.st_mtim.tv_nsec / 1000000;
    *out = a;
    return OK;
}

void access_deinit(struct access *a)
{
    auth_state_unref(a->auth);
    u64_map_deinit(&a->leases);
    arena_deinit(&a->arena);
    *a = (struct access){0};
}

/* A date without the wall clock cannot be compared. The restored member ends that lease in time by its uptime. */
static err_t spare_lease(void *ctx, struct bytes key, struct bytes value)
{
    struct access *a = ctx;
    const uint64_t id = key.len == sizeof id ? be64_decode(key.data) : 0;
    struct lease_date date;

    if (!lease_id_is_per_key((int64_t)id) || u64_map_get(&a->leases, id) != NULL)
        return OK;
    date = lease_date_of_row(value);
    return date.is_dated && (date.end_unix_ms == 0 || date.end_unix_ms > a->unix_ms) ? take_lease_row(a, key, value)
                                                                                     : OK;
}

err_t access_spare_leases(struct access *a, struct kv_view *restored)
{
    return a->has_leases ? access_visit_table(restored, KV_META_LEASE, spare_lease, a) : OK;
}

/* --- the rows that change --- */

struct changes {
    const struct access *access;
    /* `value` NULL: the row is deleted. */
    void (*change)(void *ctx, enum kv_meta table, struct bytes key, const struct bytes *value);
    void *ctx;
};

static void put_auth_row(void *ctx, struct bytes key, struct bytes value)
{
    const struct changes *c = ctx;

    c->change(c->ctx, KV_META_AUTH, key, &value);
}

static void remove_auth_row(void *ctx, struct bytes key)
{
    const struct changes *c = ctx;

    c->change(c->ctx, KV_META_AUTH, key, NULL);
}

static err_t compare_lease_row(void *ctx, struct bytes key, struct bytes value)
{
    const struct changes *c = ctx;
    const struct bytes *newest;

    if (key.len != sizeof(uint64_t) || be64_decode(key.data) == 0)
        return ERR_CORRUPT;
    newest = u64_map_get(&c->access->leases, be64_decode(key.data));
    if (newest == NULL || !bytes_eq(*newest, value))
        c->change(c->ctx, KV_META_LEASE, key, newest);
    return OK;
}

static err_t list_changes(struct kv_view *view, struct changes *c)
{
    struct auth_state *old;

    if (c->access->auth != NULL) {
        const err_t err = access_auth_of_view(view, &old);

        if (err != OK)
            return err;
        auth_state_diff(old, c->access->auth, &(struct auth_rows){put_auth_row, remove_auth_row, c});
        auth_state_unref(old);
    }
    return c->access->has_leases ? access_visit_table(view, KV_META_LEASE, compare_lease_row, c) : OK;
}

/* --- the keys of ended leases --- */

struct ended_keys {
    const struct access *access;
    uint64_t count;
    struct buf first, last;
};

static void set_key(struct buf *to, struct bytes key)
{
    buf_clear(to);
    buf_append_bytes(to, key);
}

static err_t note_if_ended(void *ctx, struct bytes row, struct bytes)
{
    struct ended_keys *e = ctx;
    struct bytes key;

    if (row.len <= sizeof(uint64_t) || be64_decode(row.data) == 0)
        return ERR_CORRUPT;
    if (u64_map_get(&e->access->leases, be64_decode(row.data)) != NULL)
        return OK;
    key = bytes_of(row.data + sizeof(uint64_t), row.len - sizeof(uint64_t));
    if (e->count++ == 0 || bytes_cmp(key, buf_bytes(&e->first)) < 0)
        set_key(&e->first, key);
    if (bytes_cmp(key, buf_bytes(&e->last)) > 0)
        set_key(&e->last, key);
    return OK;
}

/* It reads only the keys that have a lease. *scan, unless `scan` is NULL, covers those that were counted; NULL: none. */
static err_t find_ended_keys(const struct access *a, struct kv_view *view, uint64_t *count, struct kv_scan **scan)
{
    struct ended_keys e = {.access = a};
    err_t err = access_visit_table(view, KV_META_LEASE_KEY, note_if_ended, &e);

    buf_append_byte(&e.last, 0);
    if (err == OK && e.count > 0 && scan != NULL)
        err = kv_scan_open(view, (struct kv_range){buf_bytes(&e.first), buf_bytes(&e.last)}, 0, false, scan);
    *count = e.count;
    buf_deinit(&e.first);
    buf_deinit(&e.last);
    return err;
}

/* ERR_NOT_FOUND: there are no more. */
static err_t next_ended_key(const struct access *a, struct kv_scan *keys, struct kv_pair *out)
{
    err_t err;

    while ((err = kv_scan_next(keys, out)) == OK)
        if (out->lease != 0 && u64_map_get(&a->leases, (uint64_t)out->lease) == NULL)
            break;
    return err;
}

/* One revision. ERR_NOT_FOUND: the scan has ended. */
static err_t delete_some(const struct access *a, struct kv_store *store, struct kv_scan *keys, uint64_t count_max)
{
    struct kv_pair pair;
    struct kv_txn txn;
    err_t err = OK;

    kv_run_begin(store);
    kv_txn_begin(store, &txn);
    while (err == OK && (uint64_t)txn.sub < count_max && (err = next_ended_key(a, keys, &pair)) == OK)
        err = kv_txn_delete(&txn, pair.key, NULL, NULL);
    kv_txn_end(&txn);
    return offline_run_commit(store) ?: err;
}

static err_t delete_ended_keys(const struct access *a, struct kv_store *store, struct kv_view *old,
                               int64_t revisions_max, uint64_t *deleted)
{
    struct kv_scan *keys = NULL;
    err_t err = find_ended_keys(a, old, deleted, &keys);

    for (int64_t left = revisions_max; err == OK && keys != NULL; left--)
        err = delete_some(a, store, keys, left > 1 ? DELETES_PER_RUN : UINT64_MAX);
    kv_scan_close(keys);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- the whole change --- */

static void hash_change(void *ctx, enum kv_meta table, struct bytes key, const struct bytes *value)
{
    struct digest **digest = ctx;
    uint8_t head[3][8];

    be64_encode(head[0], table);
    be64_encode(head[1], key.len);
    be64_encode(head[2], value == NULL ? UINT64_MAX : value->len);
    if (*digest == NULL)
        *digest = digest_sha256_new();
    digest_add(*digest, bytes_of(head, sizeof head));
    digest_add(*digest, key);
    if (value != NULL)
        digest_add(*digest, *value);
}

err_t access_effect_on(const struct access *a, struct kv_view *view, struct access_effect *out)
{
    struct access_effect effect = {0};
    struct digest *digest = NULL;
    uint8_t sha256[32] = {0};
    err_t err = list_changes(view, &(struct changes){a, hash_change, &digest});

    if (digest != NULL)
        digest_finish(digest, sha256);
    effect.digest = be64_decode(sha256);
    if (err == OK && a->has_leases)
        err = find_ended_keys(a, view, &effect.ended_keys, NULL);
    if (err == OK)
        *out = effect;
    return err;
}

static void write_change(void *ctx, enum kv_meta table, struct bytes key, const struct bytes *value)
{
    if (value != NULL)
        kv_run_meta_put(ctx, table, key, *value);
    else
        kv_run_meta_delete(ctx, table, key);
}

err_t access_write(const struct access *a, struct kv_store *store, int64_t revisions_max, uint64_t *ended_keys)
{
    struct kv_view *old = kv_store_view(store);
    uint64_t deleted = 0;
    err_t err = a->has_leases ? delete_ended_keys(a, store, old, revisions_max, &deleted) : OK;

    if (err == OK) {
        kv_run_begin(store);
        err = list_changes(old, &(struct changes){a, write_change, store}) ?: offline_run_commit(store);
    }
    kv_view_unref(old);
    if (err == OK)
        *ended_keys = deleted;
    return err;
}
