/* The key space races a plain list of all changes ever made: every kind of read, newest and old,
 * inside runs and on views, across restarts, crashes and compactions. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/prng.h"
#include "proto/pb.h"
#include "storage/kv/kv_store.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/lib/fake/old_release.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_store, .fini = leak_check);

enum { KEYS_MAX = 1600, LEASES = 4, ENTRIES_MAX = 4000 };

/* --- the twin ------------------------------------------------------------------------------------------ */

struct change {
    int64_t main, create, version, lease;
    uint32_t sub;
    int key;
    bool tombstone;
    uint32_t value; /* its number */
};

struct entry_mark { /* the twin after an entry */
    size_t count;
    int64_t rev, compact_rev;
};

struct twin {
    int keys; /* size of the key space */
    struct change *changes;
    size_t count, cap;
    int64_t rev, compact_rev;
    struct entry_mark marks[ENTRIES_MAX + 1];
    size_t entries;
};

/* Key number i, in byte order of i: some with zero bytes, some a prefix of the next. */
static struct bytes key_at(int i)
{
    static char space[KEYS_MAX][16];
    char *out = space[i];
    size_t len = (size_t)snprintf(out, sizeof space[0], "%05d", i / 5);

    switch (i % 5) {
    case 4:
        return bytes_of(out, len + (size_t)snprintf(out + len, 4, "x\xff\x01"));
    case 3:
        return bytes_of(out, len + (size_t)snprintf(out + len, 4, "x"));
    default: /* 0 to 2 zero bytes behind it, which are there already */
        return i == 0 ? bytes_of("\0", 1) : bytes_of(out, len + (size_t)(i % 5));
    }
}

static struct bytes value_at(uint32_t number)
{
    static uint8_t space[16][6000];
    static int turn;
    uint8_t *out = space[turn++ % 16];
    size_t len = number % 11 == 0   ? 0
                 : number % 97 == 0 ? 6000
                 : number % 3 == 0  ? KV_INLINE_BYTES_MAX - 1 + number % 4
                                    : 1 + number % 40;

    for (size_t i = 0; i < len; i++)
        out[i] = (uint8_t)(number + i);
    return bytes_of(out, len);
}

static const struct change *twin_find(const struct twin *w, int key, int64_t rev)
{
    for (size_t i = w->count; i > 0; i--)
        if (w->changes[i - 1].key == key && w->changes[i - 1].main <= rev)
            return w->changes[i - 1].tombstone ? NULL : &w->changes[i - 1];
    return NULL;
}

/* found[key] = its change alive at rev, or NULL. */
static void twin_state(const struct twin *w, int64_t rev, const struct change **found)
{
    memset(found, 0, (size_t)w->keys * sizeof *found);
    for (size_t i = 0; i < w->count && w->changes[i].main <= rev; i++)
        found[w->changes[i].key] = w->changes[i].tombstone ? NULL : &w->changes[i];
}

static void twin_push(struct twin *w, struct change c)
{
    if (w->count == w->cap) {
        w->cap = w->cap == 0 ? 256 : 2 * w->cap;
        w->changes = mem_realloc_array(w->changes, w->cap, sizeof *w->changes);
    }
    w->changes[w->count++] = c;
}

static struct twin *twin_new(int keys)
{
    struct twin *w = mem_zalloc(sizeof *w);

    w->keys = keys;
    w->rev = 1;
    w->compact_rev = -1;
    w->marks[0] = (struct entry_mark){0, 1, -1};
    return w;
}

static void twin_free(struct twin *w)
{
    mem_free(w->changes);
    mem_free(w);
}

static void twin_rewind(struct twin *w, size_t entries)
{
    w->entries = entries;
    w->count = w->marks[entries].count;
    w->rev = w->marks[entries].rev;
    w->compact_rev = w->marks[entries].compact_rev;
}

/* HashKV as docs/etcd/etcd-files.md 3.1 says it, with protobuf-c as a second opinion on the
 * records. */
static uint32_t twin_hash(const struct twin *w, int64_t rev, int64_t compact_rev, bool tombstones_keep)
{
    uint32_t crc = crc32c_update(0, "key", 3);
    bool *keep = mem_zalloc(w->count + 1), any = false;

    for (int key = 0; key < w->keys; key++) {
        size_t newest = w->count;
        for (size_t i = 0; i < w->count && w->changes[i].main <= rev; i++)
            if (w->changes[i].key == key)
                newest = i;
        if (newest < w->count && (!w->changes[newest].tombstone || (tombstones_keep && w->changes[newest].main == rev)))
            keep[newest] = any = true;
    }
    for (size_t i = 0; i < w->count; i++) {
        const struct change *c = &w->changes[i];
        Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
        uint8_t key[18], packed[8192];
        if (c->main > rev || (c->main <= compact_rev && any && !keep[i]) || (c->main == compact_rev && c->tombstone))
            continue;
        be64_encode(key, (uint64_t)c->main);
        key[8] = '_';
        be64_encode(key + 9, c->sub);
        key[17] = 't';
        crc = crc32c_update(crc, key, c->tombstone ? 18 : 17);
        kv.key = pb_binary(key_at(c->key));
        if (!c->tombstone) {
            kv.create_revision = c->create;
            kv.mod_revision = c->main;
            kv.version = c->version;
            kv.lease = c->lease;
            kv.value = pb_binary(value_at(c->value));
        }
        crc = crc32c_update(crc, packed, mvccpb__key_value__pack(&kv, packed));
    }
    mem_free(keep);
    return crc;
}

/* --- the store under test ------------------------------------------------------------------------------ */

struct bench {
    struct twin *twin;
    struct kv_backend *backend;
    struct kv_store *store;
    struct kv_view *view; /* after the last commit */
    struct arena arena;   /* of the run */
    struct prng prng;
    char directory[64]; /* empty: in memory */
    bool writes_only;   /* no reads on the way */
};

/* What is remembered from run to run must never show: one store after the other gets plenty, room
 * for 20 keys, nothing. */
static size_t next_heads_bytes(void)
{
    static const size_t sizes[] = {1 << 20, 4500, 0};
    static unsigned opened; /* in this test */

    return sizes[opened++ % ARRAY_LEN(sizes)];
}

static void bench_open_store(struct bench *b)
{
    const size_t bytes = next_heads_bytes();
    struct kv_store_options o = {.backend = b->backend, .heads_bytes_max = bytes};
    char report[256] = "";

    cr_assert_eq(kv_store_open(&o, report, sizeof report, &b->store), OK, "%s", report);
    b->view = kv_store_view(b->store);
}

static void bench_close_store(struct bench *b)
{
    kv_view_unref(b->view);
    b->view = NULL;
    kv_store_close(b->store);
    b->store = NULL;
}

static void bench_open_backend(struct bench *b)
{
    struct rocksdb_backend_options o = {.record_bytes = 256 << 10,
                                        .path = b->directory,
                                        .cache_bytes = 1 << 20,
                                        .write_buffer_bytes = 128 << 10,
                                        .create = true};
    char report[256] = "";

    cr_assert_eq(rocksdb_backend_open(&o, report, sizeof report, &b->backend), OK, "%s", report);
}

static struct bench *bench_new(uint64_t seed, int keys, bool on_disk)
{
    struct bench *b = mem_zalloc(sizeof *b);

    prng_init(&b->prng, seed);
    b->twin = twin_new(keys);
    if (on_disk) {
        snprintf(b->directory, sizeof b->directory, "/tmp/orlop-kv-store-XXXXXX");
        temp_dir_make(b->directory);
        bench_open_backend(b);
    } else {
        b->backend = memory_backend_new(seed);
    }
    bench_open_store(b);
    return b;
}

static void bench_free(struct bench *b)
{
    bench_close_store(b);
    b->backend->ops->close(b->backend);
    if (b->directory[0] != '\0') {
        temp_dir_remove(b->directory);
    }
    arena_deinit(&b->arena);
    twin_free(b->twin);
    mem_free(b);
}

static void expect_pair(const struct kv_pair *got, const struct change *want, bool values)
{
    cr_assert(bytes_eq(got->key, key_at(want->key)));
    cr_assert_eq(got->create_rev, want->create);
    cr_assert_eq(got->mod_rev, want->main);
    cr_assert_eq(got->version, want->version);
    if (!values)
        return;
    cr_assert_eq(got->lease, want->lease);
    cr_assert(bytes_eq(got->value, value_at(want->value)));
}

/* --- writing both -------------------------------------------------------------------------------------- */

static void put_both(struct bench *b, struct kv_txn *t, int key, bool want_prev)
{
    struct twin *w = b->twin;
    const struct change *old = twin_find(w, key, INT64_MAX);
    struct change c = {.main = t->main,
                       .sub = (uint32_t)t->sub,
                       .key = key,
                       .value = (uint32_t)w->count,
                       .create = old != NULL ? old->create : t->main,
                       .version = old != NULL ? old->version + 1 : 1,
                       .lease = (int64_t)prng_below(&b->prng, 3) == 0 ? -2 + (int64_t)prng_below(&b->prng, LEASES) : 0};
    struct kv_pair now, prev;
    bool had = false;

    cr_assert_eq(
        kv_txn_put(t, key_at(key), value_at(c.value), c.lease, &b->arena, &now, want_prev ? &prev : NULL, &had), OK);
    cr_assert_eq(had, old != NULL);
    if (want_prev && old != NULL)
        expect_pair(&prev, old, true);
    twin_push(w, c);
    expect_pair(&now, &c, true);
}

static void delete_both(struct bench *b, struct kv_txn *t, int key, bool want_prev)
{
    const struct change *old = twin_find(b->twin, key, INT64_MAX);
    uint32_t sub = (uint32_t)t->sub;
    struct kv_pair prev;
    err_t err = kv_txn_delete(t, key_at(key), &b->arena, want_prev ? &prev : NULL);

    cr_assert_eq(err, old != NULL ? OK : ERR_NOT_FOUND);
    if (old == NULL)
        return;
    if (want_prev)
        expect_pair(&prev, old, true);
    twin_push(b->twin, (struct change){.main = t->main, .sub = sub, .key = key, .tombstone = true});
}

static struct kv_range random_range(struct bench *b, int *low, int *high)
{
    static const uint8_t zero = 0;
    int keys = b->twin->keys;

    *low = (int)prng_below(&b->prng, (uint64_t)keys);
    switch (prng_below(&b->prng, 5)) {
    case 0:
        *high = *low + 1;
        return (struct kv_range){key_at(*low), {0}};
    case 1:
        *high = keys;
        return (struct kv_range){key_at(*low), bytes_of(&zero, 1)};
    case 2: /* empty: the end is not above the key */
        *high = *low;
        return (struct kv_range){key_at(*low), key_at(*low > 0 ? 1 + (int)prng_below(&b->prng, (uint64_t)*low) : 1)};
    default:
        *high = *low + 1 + (int)prng_below(&b->prng, (uint64_t)(keys - *low));
        return (struct kv_range){key_at(*low), *high < keys ? key_at(*high) : bytes_of("\xff", 1)};
    }
}

/* Deleting [0, x) cannot be written as case 2 does for key 0: {0x00, key 1} is a real range. */
static void fix_empty(int *low, int *high)
{
    if (*low == 0 && *high == 0)
        *high = 1;
}

static int64_t random_rev(struct bench *b, int64_t newest)
{
    int64_t oldest = b->twin->compact_rev > 1 ? b->twin->compact_rev : 1;

    if (prng_below(&b->prng, 3) == 0)
        return 0;
    return oldest + (int64_t)prng_below(&b->prng, (uint64_t)(newest - oldest + 1));
}

static void check_txn_reads(struct bench *b, struct kv_txn *t)
{
    const struct change *state[KEYS_MAX], *want;
    int64_t rev = random_rev(b, kv_txn_rev(t)), count = -1, live = 0;
    int key = (int)prng_below(&b->prng, (uint64_t)b->twin->keys), low, high;
    struct kv_range range = random_range(b, &low, &high);
    size_t limit = prng_below(&b->prng, 3) == 0 ? 1 + prng_below(&b->prng, 10) : 0, at = 0;
    bool values = prng_below(&b->prng, 2) == 0;
    struct kv_pairs pairs;
    struct kv_pair pair;

    want = twin_find(b->twin, key, INT64_MAX);
    cr_assert_eq(kv_txn_get(t, key_at(key), values, &b->arena, &pair), want != NULL ? OK : ERR_NOT_FOUND);
    if (want != NULL)
        expect_pair(&pair, want, values);

    fix_empty(&low, &high);
    twin_state(b->twin, rev > 0 ? rev : INT64_MAX, state);
    cr_assert_eq(kv_txn_range(t, range, rev, limit, values, &b->arena, &pairs, &count), OK);
    for (int i = low; i < high; i++) {
        if (state[i] == NULL)
            continue;
        live++;
        if (limit == 0 || at < limit) {
            cr_assert(at < pairs.count);
            expect_pair(&pairs.items[at++], state[i], values);
        }
    }
    cr_assert_eq(pairs.count, at);
    cr_assert_eq(count, live);
}

static void check_lease_keys(struct bench *b)
{
    const struct change *state[KEYS_MAX];
    int64_t lease = -2 + (int64_t)prng_below(&b->prng, LEASES);
    struct bytes *got;
    size_t count, at = 0;

    if (lease == 0)
        return;
    twin_state(b->twin, INT64_MAX, state);
    cr_assert_eq(kv_run_lease_keys(b->store, lease, &b->arena, &got, &count), OK);
    for (int i = 0; i < b->twin->keys; i++)
        if (state[i] != NULL && state[i]->lease == lease) {
            cr_assert(at < count);
            cr_assert(bytes_eq(got[at++], key_at(i)));
        }
    cr_assert_eq(at, count);
}

static void compact_both(struct bench *b)
{
    struct twin *w = b->twin;
    int64_t rev = w->rev + 2 - (int64_t)prng_below(&b->prng, 20);
    err_t want = rev <= w->compact_rev ? ERR_COMPACTED : rev > w->rev ? ERR_FUTURE_REV : OK;

    cr_assert_eq(kv_run_compact(b->store, rev), want);
    if (want == OK)
        w->compact_rev = rev;
}

/* One entry. What it does depends on the seed alone, not on the run it is in. */
static void apply_entry(struct bench *b, uint64_t seed)
{
    struct twin *w = b->twin;
    struct kv_txn t;
    uint64_t kind;

    prng_init(&b->prng, seed * 7919 + w->entries);
    kind = prng_below(&b->prng, 100);
    kv_txn_begin(b->store, &t);
    cr_assert_eq(kv_run_revision(b->store), w->rev);
    if (kind < 55) {
        put_both(b, &t, (int)prng_below(&b->prng, (uint64_t)w->keys), kind % 2 == 0);
    } else if (kind < 70) {
        delete_both(b, &t, (int)prng_below(&b->prng, (uint64_t)w->keys), kind % 2 == 0);
    } else if (kind < 92) { /* several changes in one revision, also of one key */
        int key = (int)prng_below(&b->prng, (uint64_t)w->keys), count = 1 + (int)prng_below(&b->prng, 40);
        for (int i = 0; i < count; i++) {
            if (prng_below(&b->prng, 4) == 0)
                delete_both(b, &t, (key + i) % w->keys, true);
            else
                put_both(b, &t, (key + i) % w->keys, false);
            if (!b->writes_only && prng_below(&b->prng, 8) == 0)
                check_txn_reads(b, &t);
        }
    } else if (kind < 97) {
        uint8_t name = (uint8_t)prng_below(&b->prng, 5);
        if (prng_below(&b->prng, 3) == 0)
            kv_run_meta_delete(b->store, KV_META_CLUSTER, bytes_of(&name, 1));
        else
            kv_run_meta_put(b->store, KV_META_CLUSTER, bytes_of(&name, 1), value_at((uint32_t)w->entries));
    } else {
        compact_both(b);
    }
    if (!b->writes_only) {
        check_txn_reads(b, &t);
        check_lease_keys(b);
    }
    if (t.sub > 0)
        w->rev = t.main;
    kv_txn_end(&t);
    w->entries++;
    w->marks[w->entries] = (struct entry_mark){w->count, w->rev, w->compact_rev};
}

/* Some that will be asked for and some that will not, in any order, one twice. */
static void tell_ending_leases(struct bench *b)
{
    int64_t leases[LEASES + 1];
    size_t count = prng_below(&b->prng, LEASES + 2);

    for (size_t i = 0; i < count; i++)
        leases[i] = -2 + (int64_t)prng_below(&b->prng, LEASES);
    kv_run_end_leases(b->store, leases, count);
}

static void run_entries(struct bench *b, uint64_t seed, size_t count)
{
    kv_run_begin(b->store);
    tell_ending_leases(b);
    while (count-- > 0)
        apply_entry(b, seed);
    kv_view_unref(b->view);
    b->view = NULL;
    cr_assert_eq(kv_run_commit(b->store, b->twin->entries, 3, &b->view), OK);
    arena_reset(&b->arena);
    kv_store_check(b->store);
}

/* --- reading both -------------------------------------------------------------------------------------- */

/* Reads `view`, whose state is the twin's as it was at `mark`. */
static void check_view(struct bench *b, struct kv_view *view, const struct entry_mark *mark)
{
    struct twin *w = b->twin;
    struct twin then = *w;
    const struct change *state[KEYS_MAX];
    int64_t oldest = mark->compact_rev > 1 ? mark->compact_rev : 1, rev = 0, count, live = 0;
    int key = (int)prng_below(&b->prng, (uint64_t)w->keys), low, high;
    struct kv_range range = random_range(b, &low, &high);
    bool values = prng_below(&b->prng, 2) == 0;
    struct arena arena = {0};
    struct kv_scan *scan;
    struct kv_pair pair;

    fix_empty(&low, &high);
    then.count = mark->count;
    cr_assert_eq(kv_view_revision(view), mark->rev);
    cr_assert_eq(kv_view_compact_rev(view), mark->compact_rev);
    if (prng_below(&b->prng, 3) != 0)
        rev = oldest + (int64_t)prng_below(&b->prng, (uint64_t)(mark->rev - oldest + 1));
    twin_state(&then, rev > 0 ? rev : mark->rev, state);

    cr_assert_eq(kv_view_get(view, key_at(key), rev, &arena, &pair), state[key] != NULL ? OK : ERR_NOT_FOUND);
    if (state[key] != NULL)
        expect_pair(&pair, state[key], true);

    cr_assert_eq(kv_scan_open(view, range, rev, values, &scan), OK);
    for (int i = low; i < high; i++)
        if (state[i] != NULL) {
            live++;
            cr_assert_eq(kv_scan_next(scan, &pair), OK, "key %d of [%d, %d) at %lld", i, low, high, (long long)rev);
            expect_pair(&pair, state[i], values);
        }
    cr_assert_eq(kv_scan_next(scan, &pair), ERR_NOT_FOUND);
    kv_scan_close(scan);

    cr_assert_eq(kv_view_count(view, range, rev, &count), OK);
    cr_assert_eq(count, live, "[%d, %d) at %lld of %lld: %lld, not %lld", low, high, (long long)rev,
                 (long long)mark->rev, (long long)count, (long long)live);
    arena_deinit(&arena);
}

static void check_history(struct bench *b, struct kv_view *view)
{
    struct twin *w = b->twin;
    int64_t oldest = w->compact_rev > 1 ? w->compact_rev : 1;
    int64_t from = oldest + (int64_t)prng_below(&b->prng, (uint64_t)(w->rev - oldest + 2));
    struct kv_history *h;
    struct kv_change got;
    size_t at = 0;

    cr_assert_eq(kv_history_open(view, from, &h), OK);
    for (; at < w->count; at++) {
        const struct change *want = &w->changes[at];
        Mvccpb__KeyValue *kv;
        if (want->main < from)
            continue;
        cr_assert_eq(kv_history_next(h, &got), OK);
        cr_assert_eq(got.main, want->main);
        cr_assert_eq(got.sub, want->sub);
        cr_assert_eq(got.tombstone, want->tombstone);
        cr_assert(bytes_eq(got.key, key_at(want->key)));
        kv = mvccpb__key_value__unpack(NULL, got.record.len, got.record.data);
        cr_assert_not_null(kv);
        cr_assert(bytes_eq(pb_bytes(kv->key), key_at(want->key)));
        if (!want->tombstone) {
            cr_assert_eq(got.create_rev, want->create);
            cr_assert_eq(kv->mod_revision, want->main);
            cr_assert(bytes_eq(pb_bytes(kv->value), value_at(want->value)));
        }
        mvccpb__key_value__free_unpacked(kv, NULL);
    }
    cr_assert_eq(kv_history_next(h, &got), ERR_NOT_FOUND);
    kv_history_close(h);
    if (w->compact_rev > 0)
        cr_assert_eq(kv_history_open(view, w->compact_rev - 1, &h), ERR_COMPACTED);
}

static bool anything_alive(const struct twin *w, int64_t rev)
{
    const struct change *state[KEYS_MAX];

    twin_state(w, rev, state);
    for (int i = 0; i < w->keys; i++)
        if (state[i] != NULL)
            return true;
    return false;
}

/* Skips revisions whose stored result is due: that has its own test. */
static void check_hash(struct bench *b, struct kv_view *view)
{
    struct twin *w = b->twin;
    int64_t rev = random_rev(b, w->rev), compact_rev, hash_rev;
    uint32_t hash;

    if (!anything_alive(w, rev > 0 ? rev : w->rev))
        return;
    cr_assert_eq(kv_view_hash_kv(view, rev, &hash, &compact_rev, &hash_rev), OK);
    rev = rev > 0 ? rev : w->rev;
    cr_assert_eq(hash_rev, rev);
    if (compact_rev == w->compact_rev)
        cr_assert_eq(hash, twin_hash(w, rev, compact_rev, false), "at %lld", (long long)rev);
    else
        cr_assert_eq(hash, twin_hash(w, rev, compact_rev, true), "stored at %lld", (long long)rev);
}

static void check_refusals(struct bench *b)
{
    struct kv_range all = {bytes_of("\0", 1), bytes_of("\0", 1)};
    struct kv_scan *scan;
    struct kv_pair pair;
    struct arena arena = {0};
    int64_t count, compact = b->twin->compact_rev, future = b->twin->rev + 1;

    cr_assert_eq(kv_view_get(b->view, key_at(1), future, &arena, &pair), ERR_FUTURE_REV);
    cr_assert_eq(kv_scan_open(b->view, all, future, true, &scan), ERR_FUTURE_REV);
    cr_assert_eq(kv_view_count(b->view, all, future, &count), ERR_FUTURE_REV);
    if (compact <= 1)
        return;
    cr_assert_eq(kv_view_get(b->view, key_at(1), compact - 1, &arena, &pair), ERR_COMPACTED);
    cr_assert_eq(kv_scan_open(b->view, all, compact - 1, true, &scan), ERR_COMPACTED);
    cr_assert_eq(kv_view_count(b->view, all, compact - 1, &count), ERR_COMPACTED);
    cr_assert_eq(kv_scan_open(b->view, all, compact, true, &scan), OK);
    kv_scan_close(scan);
}

static void compact_some(struct bench *b, size_t rows_max)
{
    bool done;

    cr_assert_eq(kv_compact_step(b->store, rows_max, &done), OK);
    kv_store_check(b->store);
}

/* The format must never show, not even in the middle of a conversion. */
static void change_format(struct bench *b)
{
    bool done;

    if (prng_below(&b->prng, 10) == 0)
        kv_store_set_format(b->store, KV_FORMAT_REFERENCES);
    if (prng_below(&b->prng, 4) == 0)
        cr_assert_eq(kv_convert_step(b->store, &done), OK);
    cr_assert(!old_release_opens(b->backend) || old_release_misreads(b->backend) == 0);
}

static void race(struct bench *b, uint64_t seed, int runs, size_t entries_max)
{
    struct kv_view *old = NULL;
    struct entry_mark old_mark = {0};

    for (int run = 0; run < runs && b->twin->entries + entries_max < ENTRIES_MAX; run++) {
        run_entries(b, seed, 1 + prng_below(&b->prng, entries_max));
        for (int i = 0; i < 3; i++)
            check_view(b, b->view, &b->twin->marks[b->twin->entries]);
        if (old != NULL)
            check_view(b, old, &old_mark);
        if (prng_below(&b->prng, 10) == 0) {
            kv_view_unref(old);
            old = kv_view_ref(b->view);
            old_mark = b->twin->marks[b->twin->entries];
        }
        if (prng_below(&b->prng, 4) == 0)
            check_history(b, b->view);
        if (prng_below(&b->prng, 8) == 0)
            check_hash(b, b->view);
        check_refusals(b);
        change_format(b);
        for (size_t steps = prng_below(&b->prng, 4); steps > 0; steps--)
            compact_some(b, 1 + prng_below(&b->prng, 50));
        if (prng_below(&b->prng, 20) == 0)
            cr_assert_eq(kv_store_flush(b->store), OK);
        if (prng_below(&b->prng, 20) == 0) { /* a restart */
            kv_view_unref(old);
            old = NULL;
            bench_close_store(b);
            if (b->directory[0] != '\0') {
                b->backend->ops->close(b->backend);
                bench_open_backend(b);
            }
            bench_open_store(b);
            cr_assert_eq(kv_view_applied_index(b->view), b->twin->entries);
        }
    }
    kv_view_unref(old);
}

/* --- the races ----------------------------------------------------------------------------------------- */

Test(kv_store, races_a_plain_list_in_memory)
{
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct bench *b = bench_new(seed, 30, false);
        race(b, seed, 120, 12);
        bench_free(b);
    }
}

Test(kv_store, races_a_plain_list_with_many_keys)
{
    struct bench *b = bench_new(42, KEYS_MAX, false);

    race(b, 42, 150, 25);
    bench_free(b);
}

Test(kv_store, races_a_plain_list_on_rocksdb)
{
    struct bench *b = bench_new(3, 60, true);

    race(b, 3, 150, 12);
    bench_free(b);
}

Test(kv_store, a_crash_leaves_the_state_after_some_run)
{
    size_t lost = 0;

    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct bench *b = bench_new(seed, 40, false);
        for (int crash = 0; crash < 5; crash++) {
            uint64_t persisted, found;
            race(b, seed, 12, 6);
            cr_assert_eq(kv_store_persisted_index(b->store, &persisted), OK);
            bench_close_store(b);
            memory_backend_crash(b->backend);
            bench_open_store(b);
            found = kv_view_applied_index(b->view);
            cr_assert(found >= persisted && found <= b->twin->entries);
            lost += b->twin->entries - found;
            twin_rewind(b->twin, found);
            for (int i = 0; i < 10; i++)
                check_view(b, b->view, &b->twin->marks[found]);
            check_history(b, b->view);
            check_hash(b, b->view);
        }
        bench_free(b);
    }
    cr_assert(lost > 0, "no crash ever lost anything: the test tests nothing");
}

/* --- equal entries, equal tables ----------------------------------------------------------------------- */

static void dump_tables(struct kv_backend *backend, struct buf *out)
{
    for (int t = 0; t < KV_TABLE_COUNT; t++) {
        struct kv_iter *i =
            backend->ops->iter_new(backend, NULL, (enum kv_table)t, (struct bytes){0}, (struct bytes){0});
        for (backend->ops->iter_seek(i, (struct bytes){0}); backend->ops->iter_valid(i); backend->ops->iter_next(i)) {
            struct bytes key = backend->ops->iter_key(i), value = backend->ops->iter_value(i);
            buf_printf(out, "%d %zu %zu ", t, key.len, value.len);
            buf_append_bytes(out, key);
            buf_append_bytes(out, value);
        }
        backend->ops->iter_free(i);
    }
}

static void apply_all(struct bench *b, uint64_t seed, size_t entries, uint64_t boundaries)
{
    struct prng p;

    prng_init(&p, boundaries);
    b->writes_only = true;
    while (b->twin->entries < entries) {
        size_t n = boundaries == 0 ? 1 : 1 + prng_below(&p, 60);
        if (n > entries - b->twin->entries)
            n = entries - b->twin->entries;
        run_entries(b, seed, n);
    }
}

Test(kv_store, tables_do_not_depend_on_where_runs_end)
{
    struct buf first = {0}, other = {0};

    for (uint64_t boundaries = 0; boundaries < 6; boundaries++) {
        struct bench *b = bench_new(1, KEYS_MAX, boundaries == 5);
        apply_all(b, 8, 900, boundaries);
        buf_clear(&other);
        dump_tables(b->backend, &other);
        if (boundaries == 0)
            first = buf_take(&other);
        else
            cr_assert(bytes_eq(buf_bytes(&first), buf_bytes(&other)), "boundaries %d", (int)boundaries);
        bench_free(b);
    }
    cr_assert(first.len > 100000);
    buf_deinit(&first);
    buf_deinit(&other);
}

/* --- compaction ---------------------------------------------------------------------------------------- */

static void finish_compaction(struct bench *b)
{
    bool done = false;

    for (int steps = 0; !done; steps++) {
        cr_assert_eq(kv_compact_step(b->store, 64, &done), OK);
        cr_assert(steps < 100000);
    }
    kv_view_unref(b->view);
    b->view = kv_store_view(b->store);
}

static void compact_now(struct bench *b, int64_t rev)
{
    kv_run_begin(b->store);
    cr_assert_eq(kv_run_compact(b->store, rev), OK);
    b->twin->compact_rev = rev;
    b->twin->entries++;
    b->twin->marks[b->twin->entries] = (struct entry_mark){b->twin->count, b->twin->rev, rev};
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, b->twin->entries, 3, &b->view), OK);
}

/* Rows that must be left: each key's newest change at or below the compact revision unless it is an
 * older tombstone, and everything after it. */
static size_t rows_to_keep(const struct twin *w)
{
    size_t kept = 0;

    for (size_t i = 0; i < w->count; i++) {
        const struct change *c = &w->changes[i];
        bool superseded = false;
        for (size_t j = i + 1; j < w->count && w->changes[j].main <= w->compact_rev; j++)
            superseded |= w->changes[j].key == c->key;
        if (c->main >= w->compact_rev || (!superseded && !c->tombstone))
            kept++;
    }
    return kept;
}

static size_t rows_in(struct kv_backend *backend, enum kv_table t)
{
    struct kv_iter *i = backend->ops->iter_new(backend, NULL, t, (struct bytes){0}, (struct bytes){0});
    size_t rows = 0;

    for (backend->ops->iter_seek(i, (struct bytes){0}); backend->ops->iter_valid(i); backend->ops->iter_next(i))
        rows++;
    backend->ops->iter_free(i);
    return rows;
}

static void write_entries(struct bench *b, uint64_t seed, size_t count)
{
    int64_t compact_rev = b->twin->compact_rev;

    b->writes_only = true;
    run_entries(b, seed, count);
    if (b->twin->compact_rev != compact_rev)
        finish_compaction(b);
}

Test(kv_store, compaction_removes_exactly_what_nobody_can_read)
{
    for (uint64_t seed = 1; seed <= 7; seed++) {
        /* Few changes of many keys are found in another way than many changes of few keys. */
        struct bench *b = bench_new(seed, seed >= 6 ? KEYS_MAX : 50, seed == 7);
        if (seed >= 6)
            write_entries(b, seed, 300);
        for (int round = 0; round < 6; round++) {
            struct kv_store_status status;
            size_t kept;
            write_entries(b, seed, 60);
            finish_compaction(b);
            if (b->twin->rev - 3 * round > b->twin->compact_rev)
                compact_now(b, b->twin->rev - 3 * round);
            finish_compaction(b);
            kept = rows_to_keep(b->twin);
            cr_expect_eq(rows_in(b->backend, KV_HISTORY), kept, "seed %d round %d: %zu rows, not %zu", (int)seed, round,
                         rows_in(b->backend, KV_HISTORY), kept);
            cr_expect_eq(rows_in(b->backend, KV_KEY_HISTORY), kept + 1);
            for (int i = 0; i < 20; i++)
                check_view(b, b->view, &b->twin->marks[b->twin->entries]);
            check_history(b, b->view);
            kv_store_status(b->store, &status);
            cr_expect(!status.compacting);
        }
        bench_free(b);
    }
}

Test(kv_store, sizes_count_exactly_what_is_stored)
{
    struct bench *b = bench_new(4, 40, false);
    struct kv_store_status status;

    for (int round = 0; round < 5; round++) {
        struct kv_iter *i;
        struct kv_view *last; /* nothing is written afterwards */
        int64_t stored = 0;
        write_entries(b, 4, 80);
        if (round % 2 == 1 && b->twin->rev > b->twin->compact_rev)
            compact_now(b, b->twin->rev);
        last = kv_view_ref(b->view);
        finish_compaction(b);
        i = b->backend->ops->iter_new(b->backend, NULL, KV_HISTORY, (struct bytes){0}, (struct bytes){0});
        for (b->backend->ops->iter_seek(i, (struct bytes){0}); b->backend->ops->iter_valid(i);
             b->backend->ops->iter_next(i))
            stored += (int64_t)(b->backend->ops->iter_key(i).len + b->backend->ops->iter_value(i).len);
        b->backend->ops->iter_free(i);
        kv_store_status(b->store, &status);
        cr_expect_eq(status.db_bytes, stored);
        cr_expect_eq(kv_view_db_bytes(last), stored);
        cr_expect(status.db_bytes_in_use <= stored);
        kv_view_unref(last);
    }
    bench_free(b);
}

Test(kv_store, removal_waits_for_older_views)
{
    struct bench *b = bench_new(2, 20, false);
    struct kv_view *old;
    struct entry_mark mark;
    size_t rows;
    bool done;

    write_entries(b, 2, 100);
    finish_compaction(b);
    mark = b->twin->marks[b->twin->entries];
    old = kv_view_ref(b->view);
    compact_now(b, b->twin->rev);
    rows = rows_in(b->backend, KV_HISTORY);
    for (int i = 0; i < 100; i++)
        cr_assert_eq(kv_compact_step(b->store, 1000, &done), OK);
    cr_expect(!done);
    cr_expect_eq(rows_in(b->backend, KV_HISTORY), rows);
    check_view(b, old, &mark);
    kv_view_unref(old);
    finish_compaction(b);
    cr_expect(rows_in(b->backend, KV_HISTORY) < rows);
    bench_free(b);
}

/* --- leases that end together -------------------------------------------------------------------------- */

static const struct kv_backend_ops *counted_ops;
static int iterators;

static struct kv_iter *counted_iter_new(struct kv_backend *b, const struct kv_snapshot *snap, enum kv_table t,
                                        struct bytes lower, struct bytes upper)
{
    iterators++;
    return counted_ops->iter_new(b, snap, t, lower, upper);
}

static void put_leased(struct bench *b, int key, int64_t lease)
{
    struct kv_txn t;

    kv_txn_begin(b->store, &t);
    cr_assert_eq(kv_txn_put(&t, key_at(key), value_at(1), lease, &b->arena, NULL, NULL, NULL), OK);
    kv_txn_end(&t);
}

Test(kv_store, the_keys_of_leases_that_end_together_are_read_in_one_walk)
{
    enum { LEASE_COUNT = 50 };
    struct bench *b = bench_new(1, 2 * LEASE_COUNT, true);
    struct kv_backend_ops ops = *b->backend->ops;
    int64_t leases[LEASE_COUNT];
    struct bytes *keys;
    size_t count;

    counted_ops = b->backend->ops;
    ops.iter_new = counted_iter_new;
    b->backend->ops = &ops;
    kv_run_begin(b->store);
    for (int i = 0; i < 2 * LEASE_COUNT; i++)
        put_leased(b, i, i < 10 ? 0 : i / 2 + 1);
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, 1, 1, &b->view), OK);
    kv_run_begin(b->store);
    for (int i = 0; i < LEASE_COUNT; i++)
        leases[i] = LEASE_COUNT - i;
    iterators = 0;
    kv_run_end_leases(b->store, leases, LEASE_COUNT);
    put_leased(b, 99, 40);
    for (int i = 1; i <= LEASE_COUNT; i++) {
        cr_assert_eq(kv_run_lease_keys(b->store, i, &b->arena, &keys, &count), OK);
        cr_expect_eq(count, i <= 5 ? 0 : i == 40 ? 3 : i == 50 ? 1 : 2, "lease %d has %zu keys", i, count);
    }
    cr_expect_eq(iterators, 1);
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, 2, 1, &b->view), OK);
    kv_run_begin(b->store);
    iterators = 0;
    kv_run_end_leases(b->store, (const int64_t[]){6, 1000000, 7}, 3);
    cr_expect_eq(iterators, 1);
    cr_assert_eq(kv_run_lease_keys(b->store, 7, &b->arena, &keys, &count), OK);
    cr_expect_eq(count, 2);
    cr_assert_eq(kv_run_lease_keys(b->store, 1000000, &b->arena, &keys, &count), OK);
    cr_expect_eq(count, 0);
    cr_expect_eq(iterators, 2,
                 "one that is far from the others is read by itself: between them may be much that is deleted");
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, 3, 1, &b->view), OK);
    b->backend->ops = counted_ops;
    bench_free(b);
}

Test(kv_store, leases_with_many_keys_are_not_all_read_ahead)
{
    enum { LEASE_COUNT = 40, KEYS_EACH = 10, KEY_BYTES = 10000 };
    struct bench *const b = bench_new(1, 1, true);
    static uint8_t key[KEY_BYTES];
    int64_t leases[LEASE_COUNT];
    struct bytes *keys;
    struct kv_txn t;
    size_t count;

    kv_run_begin(b->store);
    kv_txn_begin(b->store, &t);
    for (uint32_t i = 0; i < LEASE_COUNT * KEYS_EACH; i++) {
        const int64_t lease = leases[i / KEYS_EACH] = i / KEYS_EACH + 1;

        be32_encode(key, i);
        cr_assert_eq(kv_txn_put(&t, bytes_of(key, sizeof key), value_at(1), lease, &b->arena, NULL, NULL, NULL), OK);
    }
    kv_txn_end(&t);
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, 1, 1, &b->view), OK);
    kv_run_begin(b->store);
    kv_run_end_leases(b->store, leases, LEASE_COUNT);
    cr_expect_lt(kv_run_bytes(b->store), LEASE_COUNT * KEYS_EACH * KEY_BYTES / 4);
    for (uint32_t i = 0; i < LEASE_COUNT; i++) {
        cr_assert_eq(kv_run_lease_keys(b->store, leases[i], &b->arena, &keys, &count), OK);
        cr_assert_eq(count, KEYS_EACH);
        cr_expect_eq(be32_decode(keys[0].data), i * KEYS_EACH);
    }
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, 2, 1, &b->view), OK);
    bench_free(b);
}

/* --- writes that fail ---------------------------------------------------------------------------------- */

/* A backend whose disk is full now and then. */
static const struct kv_backend_ops *real_ops;
static int failures_left;

static err_t write_or_fail(struct kv_backend *b, struct kv_batch *w)
{
    if (failures_left-- > 0)
        return ERR_NO_SPACE;
    return real_ops->write(b, w);
}

static void make_faulty(struct bench *b, struct kv_backend_ops *ops)
{
    real_ops = b->backend->ops;
    failures_left = 0;
    *ops = *real_ops;
    ops->write = write_or_fail;
    b->backend->ops = ops;
}

/* Entries in runs of 10, with a compaction done after each; `faulty`: many writes fail a few times
 * first, or refuse to wait. */
static void apply_stubbornly(struct bench *b, uint64_t seed, size_t runs, bool faulty)
{
    b->writes_only = true;
    for (size_t run = 0; run < runs; run++) {
        struct kv_view *view = NULL;
        struct kv_store_status before, after;
        bool done = false;
        err_t err;
        kv_store_status(b->store, &before);
        kv_run_begin(b->store);
        for (int i = 0; i < 10; i++)
            apply_entry(b, seed);
        failures_left = faulty ? (int)(run % 4) : 0;
        kv_store_hurry(b->store, faulty && failures_left == 0);
        while ((err = kv_run_commit(b->store, b->twin->entries, 3, &view)) != OK) {
            cr_assert(err == ERR_NO_SPACE || (faulty && err == ERR_BUSY));
            kv_store_status(b->store, &after);
            cr_assert(after.applied_index == before.applied_index && after.revision == before.revision &&
                      after.compact_rev == before.compact_rev && after.db_bytes == before.db_bytes);
            cr_assert_eq(kv_view_revision(b->view), before.revision);
            kv_store_check(b->store);
        }
        kv_store_hurry(b->store, false);
        kv_view_unref(b->view);
        b->view = view;
        for (int steps = 0; !done; steps++) {
            failures_left = faulty && steps % 5 == 3;
            err = kv_compact_step(b->store, 40, &done);
            cr_assert(err == OK || (faulty && err == ERR_NO_SPACE));
            cr_assert(steps < 10000);
            kv_store_check(b->store);
        }
        kv_view_unref(b->view);
        b->view = kv_store_view(b->store);
        check_view(b, b->view, &b->twin->marks[b->twin->entries]);
    }
    failures_left = 0;
}

Test(kv_store, a_full_disk_changes_nothing_but_the_time)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct buf smooth = {0}, rough = {0};
        struct kv_backend_ops ops;
        int keys = seed % 2 == 0 ? KEYS_MAX : 40;
        struct bench *b = bench_new(seed, keys, false);
        apply_stubbornly(b, seed, 60, false);
        dump_tables(b->backend, &smooth);
        bench_free(b);

        b = bench_new(seed, keys, false);
        make_faulty(b, &ops);
        apply_stubbornly(b, seed, 60, true);
        dump_tables(b->backend, &rough);
        cr_assert(bytes_eq(buf_bytes(&smooth), buf_bytes(&rough)), "seed %d", (int)seed);
        bench_free(b);
        buf_deinit(&smooth);
        buf_deinit(&rough);
    }
}

/* --- hashes -------------------------------------------------------------------------------------------- */

Test(kv_store, hash_kv_does_not_depend_on_the_progress_of_removal)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct bench *b = bench_new(seed, 40, false);
        int64_t compact_rev, hash_rev;
        uint32_t before, hash;
        bool done = false;
        write_entries(b, seed, 150);
        finish_compaction(b);
        compact_now(b, b->twin->rev - 2);
        cr_assert_eq(kv_view_hash_kv(b->view, 0, &before, &compact_rev, &hash_rev), OK);
        cr_expect_eq(before, twin_hash(b->twin, b->twin->rev, b->twin->compact_rev, false));
        while (!done) {
            cr_assert_eq(kv_compact_step(b->store, 5, &done), OK);
            kv_view_unref(b->view);
            b->view = kv_store_view(b->store);
            cr_assert_eq(kv_view_hash_kv(b->view, 0, &hash, &compact_rev, &hash_rev), OK);
            cr_assert_eq(hash, before);
            cr_assert_eq(compact_rev, b->twin->compact_rev);
            cr_assert_eq(hash_rev, b->twin->rev);
        }
        bench_free(b);
    }
}

Test(kv_store, a_finished_compaction_leaves_its_hash)
{
    struct bench *b = bench_new(11, 40, false);
    struct {
        int64_t rev, previous;
        uint32_t hash;
    } want[14];
    int64_t compact_rev, hash_rev;
    uint32_t hash;

    b->writes_only = true;
    for (int i = 0; i < 14; i++) {
        kv_run_begin(b->store);
        for (int k = 0; k < 15; k++) {
            struct kv_txn t;
            kv_txn_begin(b->store, &t);
            if (k % 4 == 3)
                delete_both(b, &t, k * i % 40, false);
            else
                put_both(b, &t, k * i % 40, false);
            if (t.sub > 0)
                b->twin->rev = t.main;
            kv_txn_end(&t);
        }
        kv_view_unref(b->view);
        cr_assert_eq(kv_run_commit(b->store, b->twin->entries, 3, &b->view), OK);
        want[i].rev = b->twin->rev - (i % 3);
        want[i].previous = b->twin->compact_rev;
        want[i].hash = twin_hash(b->twin, want[i].rev, want[i].previous, true);
        compact_now(b, want[i].rev);
        finish_compaction(b);
    }
    for (int i = 0; i < 14; i++) {
        err_t err = kv_view_hash_kv(b->view, want[i].rev, &hash, &compact_rev, &hash_rev);
        cr_expect_eq(err, i < 4 ? ERR_COMPACTED : OK, "compaction %d", i);
        if (err != OK)
            continue;
        cr_expect_eq(hash, want[i].hash, "compaction %d", i);
        cr_expect_eq(compact_rev, want[i].previous);
        cr_expect_eq(hash_rev, want[i].rev);
    }
    bench_free(b);
}

Test(kv_store, a_compaction_ordered_while_one_runs_leaves_no_hash)
{
    struct bench *b = bench_new(12, 40, false);
    int64_t first, second, compact_rev, hash_rev;
    uint32_t hash;

    write_entries(b, 12, 100);
    finish_compaction(b);
    first = b->twin->rev - 10;
    second = b->twin->rev - 5;
    compact_now(b, first);
    compact_some(b, 3);
    compact_now(b, second);
    finish_compaction(b);
    cr_expect_eq(kv_view_hash_kv(b->view, second, &hash, &compact_rev, &hash_rev), OK);
    cr_expect_eq(compact_rev, second);
    cr_expect_eq(kv_view_hash_kv(b->view, first, &hash, &compact_rev, &hash_rev), OK);
    cr_expect_neq(compact_rev, first);
    bench_free(b);
}

Test(kv_store, a_compaction_that_is_done_again_leaves_no_hash)
{
    struct bench *b = bench_new(14, 40, false);
    struct kv_store_status before, after;
    int64_t first, compact_rev, hash_rev;
    uint32_t hash;

    write_entries(b, 14, 100);
    finish_compaction(b);
    kv_store_status(b->store, &before);
    first = b->twin->rev - 10;
    kv_run_begin(b->store);
    cr_assert_eq(kv_run_compact_again(b->store, first), OK);
    b->twin->compact_rev = first;
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, ++b->twin->entries, 3, &b->view), OK);
    finish_compaction(b);
    kv_store_status(b->store, &after);
    cr_expect_gt(after.removed_count, before.removed_count, "nothing was removed");
    cr_expect_eq(kv_view_hash_kv(b->view, first, &hash, &compact_rev, &hash_rev), OK);
    cr_expect_eq(compact_rev, first, "the hash was kept");
    compact_now(b, first + 5); /* the next one does */
    finish_compaction(b);
    cr_expect_eq(kv_view_hash_kv(b->view, first, &hash, &compact_rev, &hash_rev), ERR_COMPACTED);
    cr_expect_eq(kv_view_hash_kv(b->view, first + 5, &hash, &compact_rev, &hash_rev), OK);
    cr_expect_eq(compact_rev, first);
    bench_free(b);
}

static void write_random(struct bench *b, int txns)
{
    kv_run_begin(b->store);
    for (int i = 0; i < txns; i++) {
        const int key = (int)prng_below(&b->prng, (uint64_t)b->twin->keys - 1);
        struct kv_txn t;

        kv_txn_begin(b->store, &t);
        put_both(b, &t, key, false);
        if (i % 5 == 0)
            delete_both(b, &t, key + 1, false);
        b->twin->rev = t.main;
        kv_txn_end(&t);
    }
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, b->twin->entries, 3, &b->view), OK);
}

/* Each compaction covers several stretches, and some cover the records from before a restart. */
Test(kv_store, the_hash_of_a_compaction_is_the_same_whenever_it_is_asked_for)
{
    enum { COMPACTIONS = 5 };

    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct bench *b = bench_new(seed, 300, seed == 4);
        struct {
            int64_t rev, previous;
            uint32_t hash;
        } want[COMPACTIONS];
        int64_t compact_rev, hash_rev;
        uint32_t hash;

        write_random(b, 900);
        bench_close_store(b);
        bench_open_store(b);
        for (int i = 0; i < COMPACTIONS; i++) {
            write_random(b, i == 2 ? 10 : 900);
            want[i].previous = b->twin->compact_rev;
            want[i].rev = b->twin->rev - (i == 2 ? 0 : (int64_t)prng_below(&b->prng, 500));
            want[i].hash = twin_hash(b->twin, want[i].rev, want[i].previous, true);
            finish_compaction(b);
            compact_now(b, want[i].rev);
            if (i + 1 < COMPACTIONS)
                finish_compaction(b);
        }
        for (int i = COMPACTIONS - 2; i >= 0; i--) { /* during the last removal, with an old view and a new one */
            for (int steps = 0; steps < 12; steps++)
                compact_some(b, 40);
            if (i % 2 == 0) {
                kv_view_unref(b->view);
                b->view = kv_store_view(b->store);
            }
            cr_assert_eq(kv_view_hash_kv(b->view, want[i].rev, &hash, &compact_rev, &hash_rev), OK);
            cr_expect_eq(hash, want[i].hash, "seed %d, compaction %d", (int)seed, i);
            cr_expect_eq(compact_rev, want[i].previous);
        }
        finish_compaction(b);
        cr_assert_eq(kv_view_hash_kv(b->view, want[COMPACTIONS - 1].rev, &hash, &compact_rev, &hash_rev), OK);
        cr_expect_eq(hash, want[COMPACTIONS - 1].hash);
        bench_free(b);
    }
}

Test(kv_store, a_quick_hash_is_the_same)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct bench *b = bench_new(seed, 300, seed == 2);

        for (int round = 0; round < 4; round++) {
            const int64_t oldest = b->twin->compact_rev < 1 ? 1 : b->twin->compact_rev + 1;
            int64_t compact_rev, hash_rev;
            uint32_t hash;

            write_random(b, 900);
            for (int64_t rev = b->twin->rev; rev >= oldest; rev -= 1 + (int64_t)prng_below(&b->prng, 300)) {
                cr_assert_eq(kv_view_hash_kv_quick(b->view, rev, &hash, &compact_rev, &hash_rev), OK);
                cr_assert_eq(hash, twin_hash(b->twin, rev, compact_rev, false), "revision %d", (int)rev);
            }
            if (round > 0)
                compact_now(b, b->twin->rev - 700);
            if (round == 2)
                finish_compaction(b);
            bench_close_store(b);
            bench_open_store(b);
        }
        bench_free(b);
    }
}

Test(kv_store, hash_kv_of_odd_revisions)
{
    struct bench *b = bench_new(13, 40, false);
    int64_t compact_rev, hash_rev;
    uint32_t hash;

    cr_expect_eq(kv_view_hash_kv(b->view, 0, &hash, &compact_rev, &hash_rev), OK);
    cr_expect_eq(hash, crc32c_update(0, "key", 3));
    cr_expect_eq(compact_rev, -1);
    cr_expect_eq(hash_rev, 1);
    write_entries(b, 13, 100);
    cr_expect_eq(kv_view_hash_kv(b->view, -7, &hash, &compact_rev, &hash_rev), OK);
    cr_expect_eq(hash, crc32c_update(0, "key", 3));
    cr_expect_eq(hash_rev, -7);
    cr_expect_eq(kv_view_hash_kv(b->view, b->twin->rev + 1, &hash, &compact_rev, &hash_rev), ERR_FUTURE_REV);
    bench_free(b);
}

Test(kv_store, hash_covers_every_replicated_row)
{
    struct bench *b = bench_new(14, 40, false);
    uint32_t hashes[5];

    write_entries(b, 14, 50);
    cr_assert_eq(kv_view_hash(b->view, &hashes[0]), OK);
    for (int i = 1; i < 5; i++) {
        kv_run_begin(b->store);
        kv_run_meta_put(b->store, i == 4 ? KV_META_LOCAL : KV_META_ALARM, bytes_of(&i, 1), bytes_str("x"));
        kv_view_unref(b->view);
        cr_assert_eq(kv_run_commit(b->store, 1000 + (uint64_t)i, 3, &b->view), OK);
        cr_assert_eq(kv_view_hash(b->view, &hashes[i]), OK);
    }
    cr_expect_neq(hashes[0], hashes[1]);
    cr_expect_neq(hashes[1], hashes[2]);
    cr_expect_neq(hashes[2], hashes[3]);
    cr_expect_eq(hashes[3], hashes[4]);
    bench_free(b);
}

/* --- small stories ------------------------------------------------------------------------------------- */

static bool collect_row(void *ctx, struct bytes key, struct bytes value)
{
    struct buf *out = ctx;

    buf_append_bytes(out, key);
    buf_append_byte(out, '=');
    buf_append_bytes(out, value);
    buf_append_byte(out, ';');
    return out->len < 12;
}

Test(kv_store, meta_scan_gives_rows_with_a_prefix_in_order)
{
    struct bench *b = bench_new(15, 10, false);
    struct buf out = {0};

    kv_run_begin(b->store);
    kv_run_meta_put(b->store, KV_META_AUTH, bytes_str("u/b"), bytes_str("2"));
    kv_run_meta_put(b->store, KV_META_AUTH, bytes_str("u/a"), bytes_str("1"));
    kv_run_meta_put(b->store, KV_META_AUTH, bytes_str("u/c"), bytes_str("3"));
    kv_run_meta_put(b->store, KV_META_AUTH, bytes_str("r/a"), bytes_str("4"));
    kv_run_meta_put(b->store, KV_META_ALARM, bytes_str("u/a"), bytes_str("5"));
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, 1, 1, &b->view), OK);
    cr_assert_eq(kv_view_meta_scan(b->view, KV_META_AUTH, bytes_str("u/"), collect_row, &out), OK);
    cr_expect(bytes_eq(buf_bytes(&out), bytes_str("u/a=1;u/b=2;")));
    buf_clear(&out);
    cr_assert_eq(kv_view_meta_scan(b->view, KV_META_AUTH, bytes_str("r"), collect_row, &out), OK);
    cr_expect(bytes_eq(buf_bytes(&out), bytes_str("r/a=4;")));
    buf_deinit(&out);
    bench_free(b);
}

Test(kv_store, compaction_at_zero_is_taken_once)
{
    struct bench *b = bench_new(16, 10, false);

    kv_run_begin(b->store);
    cr_expect_eq(kv_run_compact(b->store, -1), ERR_COMPACTED);
    cr_expect_eq(kv_run_compact(b->store, 0), OK);
    cr_expect_eq(kv_run_compact(b->store, 0), ERR_COMPACTED);
    cr_expect_eq(kv_run_compact(b->store, 2), ERR_FUTURE_REV);
    cr_expect_eq(kv_run_compact_rev(b->store), 0);
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, 1, 1, &b->view), OK);
    finish_compaction(b);
    cr_expect_eq(kv_view_compact_rev(b->view), 0);
    bench_free(b);
}

/* Each case damages one thing; the store must refuse to open and say what it saw. */
static const struct {
    const char *name;
    enum kv_table table;
    const char *key, *value; /* value NULL: delete */
    size_t key_len, value_len;
} damages[] = {
    {"no marker in latest", KV_LATEST, "", NULL, 0, 0},
    {"no marker in key_history", KV_KEY_HISTORY, "", NULL, 0, 0},
    {"no marker in meta", KV_META, "", NULL, 0, 0},
    {"latest at another index", KV_LATEST, "", "\x07\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0", 0, 16},
    {"a marker too short", KV_KEY_HISTORY, "", "\x07", 0, 1},
    {"history goes on beyond meta", KV_HISTORY, "\0\0\0\0\0\1\0\0_\0\0\0\0\0\0\0\0", "\x0a\1x", 17, 3},
    {"a key in history that is no revision", KV_HISTORY, "\xff", "x", 1, 1},
    {"a fence that is no number", KV_META, "\x08", "\xff\xff", 1, 2},
};

Test(kv_store, open_refuses_tables_that_disagree)
{
    for (size_t i = 0; i < ARRAY_LEN(damages); i++) {
        struct bench *b = bench_new(17, 30, false);
        struct kv_store_options o = {.backend = b->backend};
        struct kv_store *store = NULL;
        struct kv_batch *w = b->backend->ops->batch_new(b->backend);
        char report[200] = "";
        write_entries(b, 17, 50);
        bench_close_store(b);
        if (damages[i].value == NULL)
            b->backend->ops->batch_delete(w, damages[i].table, bytes_of(damages[i].key, damages[i].key_len));
        else
            b->backend->ops->batch_put(w, damages[i].table, bytes_of(damages[i].key, damages[i].key_len),
                                       bytes_of(damages[i].value, damages[i].value_len));
        cr_assert_eq(b->backend->ops->write(b->backend, w), OK);
        b->backend->ops->batch_free(w);
        cr_expect_eq(kv_store_open(&o, report, sizeof report, &store), ERR_CORRUPT, "%s", damages[i].name);
        cr_expect_null(store);
        cr_expect_neq(report[0], '\0', "%s", damages[i].name);
        b->backend->ops->close(b->backend);
        twin_free(b->twin);
        arena_deinit(&b->arena);
        mem_free(b);
    }
}

/* --- storage formats ----------------------------------------------------------------------------------- */

enum { LARGE_KEYS = 1000, LARGE_VALUE = 97 }; /* 6000 bytes each: a conversion takes several steps */

static void put_large(struct bench *b)
{
    struct kv_txn t;

    kv_run_begin(b->store);
    kv_txn_begin(b->store, &t);
    for (int key = 0; key < LARGE_KEYS; key++)
        cr_assert_eq(kv_txn_put(&t, key_at(key), value_at(LARGE_VALUE), 0, &b->arena, NULL, NULL, NULL), OK);
    kv_txn_end(&t);
    kv_view_unref(b->view);
    cr_assert_eq(kv_run_commit(b->store, ++b->twin->entries, 3, &b->view), OK);
}

/* Returns the number of steps. */
static int convert(struct bench *b, unsigned format)
{
    int steps = 0;

    kv_store_set_format(b->store, format);
    for (bool done = false; !done; steps++)
        cr_assert_eq(kv_convert_step(b->store, &done), OK);
    kv_view_unref(b->view);
    b->view = kv_store_view(b->store);
    return steps;
}

Test(kv_store, a_conversion_keeps_hashes_and_sizes)
{
    struct bench *b = bench_new(5, LARGE_KEYS, false);
    uint32_t hash, converted_hash;
    int64_t bytes;

    put_large(b);
    bytes = kv_view_db_bytes(b->view);
    cr_assert_eq(kv_view_hash(b->view, &hash), OK);
    cr_assert_gt(convert(b, KV_FORMAT_REFERENCES), 1);
    cr_assert(!old_release_opens(b->backend));
    cr_assert_eq(old_release_misreads(b->backend), LARGE_KEYS);
    cr_assert_eq(kv_view_hash(b->view, &converted_hash), OK);
    cr_assert_eq(converted_hash, hash);
    cr_assert_eq(kv_view_db_bytes(b->view), bytes);
    bench_free(b);
}

static int lookups;

static err_t counted_get_arena(struct kv_backend *b, const struct kv_snapshot *snap, enum kv_table t, struct bytes key,
                               struct arena *arena, struct bytes *value)
{
    lookups++;
    return counted_ops->get_arena(b, snap, t, key, arena, value);
}

static int lookups_to_get_large(struct bench *b, int keys, int64_t mod_rev)
{
    struct kv_pair pair;

    lookups = -(int)b->backend->work.records;
    for (int key = 0; key < keys; key++) {
        cr_assert_eq(kv_view_get(b->view, key_at(key), 0, &b->arena, &pair), OK);
        cr_assert(bytes_eq(pair.value, value_at(LARGE_VALUE)));
        cr_assert_eq(pair.mod_rev, mod_rev);
    }
    return lookups + (int)b->backend->work.records;
}

Test(kv_store, a_repeated_get_of_a_large_value_takes_one_lookup_until_the_key_changes)
{
    enum { READ = 200 }; /* twice as many values as the cache holds */
    struct bench *b = bench_new(5, LARGE_KEYS, false);
    struct kv_backend_ops ops = *b->backend->ops;

    counted_ops = b->backend->ops;
    ops.get_arena = counted_get_arena;
    b->backend->ops = &ops;
    convert(b, KV_FORMAT_REFERENCES);
    for (int64_t rev = 2; rev <= 3; rev++) {
        put_large(b);
        cr_expect_eq(lookups_to_get_large(b, READ, rev), 2 * READ);
        cr_expect_eq(lookups_to_get_large(b, READ, rev), READ);
    }
    b->backend->ops = counted_ops;
    bench_free(b);
}

static err_t read_by_get(struct bench *b, struct bytes key)
{
    struct kv_pair pair;

    return kv_view_get(b->view, key, 0, &b->arena, &pair);
}

static err_t read_by_list(struct bench *b, struct bytes key)
{
    struct kv_scan *scan;
    struct kv_pair pair;
    err_t err;

    cr_assert_eq(kv_scan_open(b->view, (struct kv_range){key_at(0), BYTES_LIT("\0")}, 0, true, &scan), OK);
    while ((err = kv_scan_next(scan, &pair)) == OK)
        cr_assert_lt(bytes_cmp(pair.key, key), 0);
    kv_scan_close(scan);
    return err;
}

static err_t read_by_write(struct bench *b, struct bytes key)
{
    struct kv_pair prev;
    struct kv_txn t;

    kv_run_begin(b->store);
    kv_txn_begin(b->store, &t);
    return kv_txn_delete(&t, key, &b->arena, &prev);
}

/* Deletes the record of a key, or replaces it by that of the first key. */
static void damage_record(struct bench *b, uint32_t key, bool replace)
{
    const struct kv_backend_ops *ops = b->backend->ops;
    struct kv_batch *w = ops->batch_new(b->backend);
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct buf other = {0};

    cr_assert_eq(ops->get(b->backend, NULL, KV_HISTORY, kv_revision_encode(2, 0, false, revision), &other), OK);
    if (replace)
        ops->batch_put(w, KV_HISTORY, kv_revision_encode(2, key, false, revision), buf_bytes(&other));
    else
        ops->batch_delete(w, KV_HISTORY, kv_revision_encode(2, key, false, revision));
    cr_assert_eq(ops->write(b->backend, w), OK);
    ops->batch_free(w);
    buf_deinit(&other);
}

Test(kv_store, a_reference_without_its_value_is_corruption)
{
    static err_t (*const readers[])(struct bench *, struct bytes) = {read_by_get, read_by_list, read_by_write};
    enum { KEY = 20 };

    for (size_t i = 0; i < 2 * ARRAY_LEN(readers); i++) {
        struct bench *b = bench_new(5, LARGE_KEYS, i % 2 == 0);

        convert(b, KV_FORMAT_REFERENCES);
        put_large(b);
        bench_close_store(b);
        damage_record(b, KEY, i % 2 != 0);
        bench_open_store(b);
        cr_expect_eq(readers[i / 2](b, key_at(KEY)), ERR_CORRUPT, "case %zu", i);
        cr_expect(b->backend->ops->is_damaged(b->backend), "case %zu starts no repair", i);
        bench_free(b);
    }
}

Test(kv_store, a_later_format_is_refused_by_its_number)
{
    struct bench *b = bench_new(5, LARGE_KEYS, false);
    const struct kv_backend_ops *ops = b->backend->ops;
    struct kv_batch *w = ops->batch_new(b->backend);
    const uint8_t marker[104] = {[88] = KV_FORMAT_NEWEST + 1};
    struct kv_store *store = NULL;
    char report[200];

    ops->batch_put(w, KV_META, (struct bytes){0}, bytes_of(marker, sizeof marker));
    cr_assert_eq(ops->write(b->backend, w), OK);
    ops->batch_free(w);
    cr_assert_eq(kv_store_open(&(struct kv_store_options){.backend = b->backend}, report, sizeof report, &store),
                 ERR_VERSION);
    cr_assert_not_null(strstr(report, "storage format 3"), "%s", report);
    bench_free(b);
}
