/* Tables that travel from one member to another: whole, resumed, through crashes at every step, and
 * lied about. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/digest.h"
#include "base/mem.h"
#include "base/prng.h"
#include "storage/kv/kv_store.h"
#include "storage/snapshot/kv_snapshot.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_snapshot, .fini = leak_check);

/* --- a disk that dies after so many operations that change something ------------------------------------- */

struct dying_disk {
    struct disk base;
    struct disk *inner;
    uint64_t ops, dies_at; /* 0: never */
};

static struct disk *inner_of(struct disk *d)
{
    return ((struct dying_disk *)d)->inner;
}

static bool dead(struct disk *d)
{
    struct dying_disk *y = (struct dying_disk *)d;

    return y->dies_at != 0 && ++y->ops >= y->dies_at;
}

static err_t dying_open(struct disk *d, const char *path, int flags, struct disk_file **out)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->open(inner_of(d), path, flags, out);
}

static void dying_close(struct disk *d, struct disk_file *f)
{
    inner_of(d)->ops->close(inner_of(d), f);
}

static err_t dying_size(struct disk *d, struct disk_file *f, uint64_t *bytes)
{
    return inner_of(d)->ops->size(inner_of(d), f, bytes);
}

static err_t dying_read(struct disk *d, struct disk_file *f, uint64_t at, void *out, size_t len, size_t *got)
{
    return inner_of(d)->ops->read(inner_of(d), f, at, out, len, got);
}

static err_t dying_write(struct disk *d, struct disk_file *f, uint64_t at, const struct bytes *parts, size_t count)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->write(inner_of(d), f, at, parts, count);
}

static err_t dying_sync(struct disk *d, struct disk_file *f)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->sync(inner_of(d), f);
}

static err_t dying_truncate(struct disk *d, struct disk_file *f, uint64_t bytes)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->truncate(inner_of(d), f, bytes);
}

static err_t dying_rename(struct disk *d, const char *from, const char *to)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->rename(inner_of(d), from, to);
}

static err_t dying_unlink(struct disk *d, const char *path)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->unlink(inner_of(d), path);
}

static err_t dying_mkdir(struct disk *d, const char *path)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->mkdir(inner_of(d), path);
}

static err_t dying_rmdir(struct disk *d, const char *path)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->rmdir(inner_of(d), path);
}

static err_t dying_sync_dir(struct disk *d, const char *path)
{
    return dead(d) ? ERR_IO : inner_of(d)->ops->sync_dir(inner_of(d), path);
}

static err_t dying_list(struct disk *d, const char *path, struct buf *names)
{
    return inner_of(d)->ops->list(inner_of(d), path, names);
}

static err_t dying_free_bytes(struct disk *d, uint64_t *bytes)
{
    return inner_of(d)->ops->free_bytes(inner_of(d), bytes);
}

static const struct disk_ops dying_ops = {
    .open = dying_open,
    .close = dying_close,
    .size = dying_size,
    .read = dying_read,
    .write = dying_write,
    .sync = dying_sync,
    .truncate = dying_truncate,
    .rename = dying_rename,
    .unlink = dying_unlink,
    .mkdir = dying_mkdir,
    .rmdir = dying_rmdir,
    .sync_dir = dying_sync_dir,
    .list = dying_list,
    .free_bytes = dying_free_bytes,
};

/* --- a member: tables and a log ---------------------------------------------------------------------------- */

struct member {
    bool rocksdb;
    char root[64];           /* RocksDB: the data directory */
    struct disk *disk;       /* the real one below, or in memory */
    struct dying_disk dying; /* what the member uses */
    struct kv_place place;
    struct kv_backend *backend;
    struct kv_store *store;
    struct raft_log *log;
    uint64_t next_write;
    struct raft_hard_state state;
};

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t report_size,
                         struct kv_backend **out)
{
    struct member *m = ctx;
    char path[128];
    struct rocksdb_backend_options o = {.path = path,
                                        .cache_bytes = 1 << 20,
                                        .write_buffer_bytes = 64 << 10,
                                        .create = !read_only,
                                        .read_only = read_only};

    snprintf(path, sizeof path, "%s%smember/%s", m->root, m->rocksdb ? "/" : "", name);
    if (m->rocksdb)
        return rocksdb_backend_open(&o, report, report_size, out);
    return memory_backend_open(&m->dying.base, path, 1, read_only, report, report_size, out);
}

static struct member *member_new(bool rocksdb, uint64_t seed)
{
    struct member *m = mem_zalloc(sizeof *m);

    m->rocksdb = rocksdb;
    if (rocksdb) {
        snprintf(m->root, sizeof m->root, "/tmp/orlop-kv-snapshot-XXXXXX");
        temp_dir_make(m->root);
        m->disk = disk_posix_new(m->root);
    } else {
        m->disk = disk_memory_new(seed);
    }
    m->dying = (struct dying_disk){.base.ops = &dying_ops, .inner = m->disk};
    m->place = (struct kv_place){.disk = &m->dying.base, .dir = "member", .open = open_tables, .ctx = m};
    cr_assert_eq(m->disk->ops->mkdir(m->disk, "member"), OK);
    cr_assert_eq(m->disk->ops->sync_dir(m->disk, "."), OK);
    return m;
}

static void member_stop(struct member *m)
{
    kv_store_close(m->store);
    if (m->backend != NULL)
        m->backend->ops->close(m->backend);
    raft_log_close(m->log);
    m->store = NULL;
    m->backend = NULL;
    m->log = NULL;
}

static void member_free(struct member *m)
{
    member_stop(m);
    disk_destroy(m->disk);
    if (m->rocksdb) {
        temp_dir_remove(m->root);
    }
    mem_free(m);
}

static err_t open_store(struct member *m, char *report, size_t size)
{
    err_t err = open_tables(m, "kv", false, report, size, &m->backend);
    struct kv_store_options o = {.backend = m->backend};

    return err == OK ? kv_store_open(&o, report, size, &m->store) : err;
}

static struct raft_log_options log_options(const struct member *m)
{
    return (struct raft_log_options){
        .disk = m->place.disk, .dir = "member/wal", .segment_bytes = 65536, .member_id = 1, .cluster_id = 2};
}

static void close_tables(struct member *m)
{
    kv_store_close(m->store);
    m->store = NULL;
    m->backend->ops->close(m->backend);
    m->backend = NULL;
}

static uint64_t applied(const struct member *m)
{
    struct kv_store_status s;

    kv_store_status(m->store, &s);
    return s.applied_index;
}

/* Once more after a swap at start. */
static err_t open_log(struct member *m, struct raft_log_recovered *rec)
{
    struct raft_log_options o = log_options(m);

    raft_log_close(m->log);
    m->log = NULL;
    return raft_log_open(&o, applied(m), rec, &m->log);
}

/* What a member does at start (kv_snapshot.h). */
static err_t member_start(struct member *m, bool *swapped, char *report, size_t size)
{
    struct raft_log_recovered rec = {0};
    err_t err = kv_swap_settle(&m->place);

    *swapped = false;
    if (err == OK)
        err = open_store(m, report, size);
    if (err == OK)
        err = open_log(m, &rec);
    if (err == OK && rec.restore_pending) {
        struct raft_log_snapshot want = rec.restore;

        *swapped = true;
        raft_log_recovered_deinit(&rec);
        close_tables(m);
        err = kv_swap_recover(&m->place, &want, report, size);
        if (err == OK)
            err = open_store(m, report, size);
        if (err == OK)
            err = open_log(m, &rec);
        if (err == OK)
            cr_expect_not(rec.restore_pending);
    }
    if (err == OK)
        err = kv_swap_clean(&m->place);
    m->next_write = rec.next_write_number;
    m->state = rec.state;
    raft_log_recovered_deinit(&rec);
    return err;
}

static void start_new(struct member *m)
{
    struct raft_log_options o = log_options(m);
    char report[512] = "";

    cr_assert_eq(open_store(m, report, sizeof report), OK, "%s", report);
    cr_assert_eq(raft_log_create(&o, &m->log), OK);
    m->next_write = 1;
}

/* One run at `index`: some keys of `count`, and the configuration. */
static void apply(struct member *m, uint64_t index, uint64_t term, unsigned count)
{
    struct prng p;
    struct arena arena = {0};
    struct kv_txn t;
    struct kv_view *v;

    prng_init(&p, index);
    kv_run_begin(m->store);
    kv_txn_begin(m->store, &t);
    for (unsigned i = 0; i < count; i++) {
        char key[32];
        uint8_t value[300];
        struct kv_pair now, prev;
        bool had;

        snprintf(key, sizeof key, "key-%04u", (unsigned)prng_below(&p, 4 * count));
        for (size_t b = 0; b < sizeof value; b++)
            value[b] = (uint8_t)prng_below(&p, 256);
        cr_assert_eq(kv_txn_put(&t, bytes_str(key), bytes_of(value, 100 + index % 200), 0, &arena, &now, &prev, &had),
                     OK);
    }
    kv_txn_end(&t);
    kv_run_meta_put(m->store, KV_META_CLUSTER, BYTES_LIT("confState"), BYTES_LIT("\x08\x07\x08\x08\x10\x09"));
    kv_run_meta_put(m->store, KV_META_CLUSTER, BYTES_LIT("clusterVersion"), BYTES_LIT("3.7.0"));
    cr_assert_eq(kv_run_commit(m->store, index, term, &v), OK);
    kv_view_unref(v);
    arena_deinit(&arena);
}

static uint32_t hash_of(struct member *m)
{
    struct kv_view *v = kv_store_view(m->store);
    uint32_t hash = 0;

    cr_assert_eq(kv_view_hash(v, &hash), OK);
    kv_view_unref(v);
    return hash;
}

/* --- carrying ---------------------------------------------------------------------------------------------- */

enum { STEP_BYTES = 100000 };

static struct kv_send *send_new(struct member *leader, uint64_t number)
{
    struct kv_send *s = NULL;
    char report[512] = "";

    cr_assert_eq(kv_send_new(&leader->place, leader->backend, number, report, sizeof report, &s), OK, "%s", report);
    if (leader->rocksdb) /* so that either hash is tried by all that follows */
        kv_send_hash_quickly(s);
    return s;
}

static const struct kv_manifest *hash_all(struct kv_send *s)
{
    bool more = true;

    while (more) {
        cr_expect_null(kv_send_manifest(s));
        cr_assert_eq(kv_send_step(s, STEP_BYTES, &more), OK);
    }
    return kv_send_manifest(s);
}

static struct kv_send *send_ready(struct member *leader, uint64_t number)
{
    struct kv_send *s = send_new(leader, number);

    hash_all(s);
    return s;
}

/* A manifest as it comes out of the wire. */
static struct kv_manifest over_the_wire(const struct kv_manifest *m)
{
    struct buf bytes = {0};
    struct kv_manifest out;

    kv_manifest_encode(m, &bytes);
    cr_assert_eq(kv_manifest_decode(buf_bytes(&bytes), &out), OK);
    cr_expect_eq(kv_manifest_bytes(&out), kv_manifest_bytes(m));
    buf_deinit(&bytes);
    return out;
}

static err_t read_part(const struct kv_send *s, uint32_t file, uint64_t offset, size_t len, struct buf *out)
{
    err_t err = kv_send_read(s, file, offset, len, buf_reserve(out, KV_CHUNK_BYTES_MAX));

    if (err == OK)
        buf_advance(out, len);
    return err;
}

/* Asks for up to `chunks` chunks and writes them, checking in between. *fetched counts bytes. */
static err_t fetch(struct kv_incoming *g, struct kv_send *s, size_t chunks, uint64_t *fetched)
{
    err_t err = OK;

    for (size_t done = 0; err == OK && !kv_incoming_complete(g) && done < chunks;) {
        struct kv_chunk c;
        struct buf data = {0};
        bool more;

        if (!kv_incoming_next(g, &c)) {
            err = kv_incoming_step(g, STEP_BYTES, &more);
            continue;
        }
        cr_assert_eq(read_part(s, c.file, c.offset, c.len, &data), OK);
        err = kv_incoming_write(g, &c, buf_bytes(&data));
        *fetched += c.len;
        done++;
        buf_deinit(&data);
    }
    return err;
}

/* From a complete incoming set to the new tables in use. */
static err_t take_over(struct member *m, struct kv_incoming *g, char *report, size_t size)
{
    struct raft_log_snapshot at = kv_incoming_manifest(g)->at;
    struct raft_log_write w = {
        .snapshot = &at, .restore = true, .state = {at.term, 0, at.index}, .number = m->next_write, .sync = true};
    err_t err = kv_incoming_finish(g, report, size);

    if (err == OK)
        err = raft_log_append(m->log, &w);
    if (err != OK)
        return err;
    m->next_write++;
    close_tables(m);
    err = kv_swap(&m->place);
    if (err == OK)
        err = open_store(m, report, size);
    return err == OK ? kv_swap_clean(&m->place) : err;
}

static err_t receive(struct member *m, struct kv_send *s, uint64_t *fetched, char *report, size_t size)
{
    struct kv_manifest manifest = over_the_wire(kv_send_manifest(s));
    struct kv_incoming *g = NULL;
    err_t err = kv_incoming_open(&m->place, &manifest, 0, &g);

    if (err == OK)
        err = fetch(g, s, SIZE_MAX, fetched);
    if (err == OK)
        err = take_over(m, g, report, size);
    kv_incoming_free(g);
    kv_manifest_deinit(&manifest);
    return err;
}

/* Only these are in the member's directory when nothing goes on. */
static void expect_tidy(struct member *m)
{
    struct buf names = {0};

    cr_assert_eq(m->disk->ops->list(m->disk, "member", &names), OK);
    cr_expect(bytes_eq(buf_bytes(&names), BYTES_LIT("kv\0wal\0")), "%s ...", (char *)names.data);
    buf_deinit(&names);
}

static void check_transfer(bool rocksdb)
{
    struct member *leader = member_new(rocksdb, 1), *follower = member_new(rocksdb, 2);
    struct kv_send *s;
    const struct kv_manifest *m;
    uint64_t fetched = 0;
    uint32_t hash;
    char report[512] = "";
    bool swapped, more = true;

    start_new(leader);
    start_new(follower);
    for (uint64_t i = 1; i <= 60; i++)
        apply(leader, i, 1 + i / 20, 50);
    apply(follower, 3, 1, 10);
    hash = hash_of(leader);
    s = send_new(leader, 1);
    for (uint64_t i = 61; more; i++) { /* the leader goes on */
        apply(leader, i, 4, 50);
        cr_assert_eq(leader->backend->ops->flush(leader->backend), OK);
        cr_assert_eq(kv_send_step(s, 50000, &more), OK);
    }
    m = kv_send_manifest(s);
    cr_assert_not_null(m);
    cr_expect_eq(m->at.index, 60u);
    cr_expect_eq(m->at.term, 4u);
    cr_expect_eq(m->revision, 61);
    cr_expect_eq(m->at.conf.voter_count, 2u);
    cr_expect_eq(m->at.conf.voters[1], 8u);
    cr_expect_eq(m->at.conf.learner_count, 1u);
    cr_expect_eq(m->at.conf.learners[0], 9u);
    cr_expect_gt(m->file_count, 3u);

    cr_assert_eq(receive(follower, s, &fetched, report, sizeof report), OK, "%s", report);
    cr_expect_eq(fetched, kv_manifest_bytes(m));
    cr_expect_eq(applied(follower), 60u);
    cr_expect_eq(hash_of(follower), hash);
    cr_expect_neq(hash_of(leader), hash);
    expect_tidy(follower);
    kv_send_free(s);
    expect_tidy(leader);

    /* It lives on, and starts again. */
    for (uint64_t i = 61; i < 70; i++)
        apply(follower, i, 4, 50);
    cr_assert_eq(follower->backend->ops->flush(follower->backend), OK);
    hash = hash_of(follower);
    {
        struct raft_log_entry e = {.term = 4, .index = 61};
        struct raft_log_write w = {.entries = &e, .entry_count = 1, .state = {4, 0, 61}, .sync = true};

        for (; e.index < 70; e.index++) {
            w.number = follower->next_write++;
            cr_assert_eq(raft_log_append(follower->log, &w), OK);
        }
    }
    member_stop(follower);
    cr_assert_eq(member_start(follower, &swapped, report, sizeof report), OK, "%s", report);
    cr_expect_not(swapped);
    cr_expect_eq(applied(follower), 69u);
    cr_expect_eq(hash_of(follower), hash);
    member_free(leader);
    member_free(follower);
}

Test(kv_snapshot, rocksdb_travels_by_chunks_while_writes_go_on)
{
    check_transfer(true);
}

Test(kv_snapshot, memory_travels_by_chunks_while_writes_go_on)
{
    check_transfer(false);
}

/* --- resuming ---------------------------------------------------------------------------------------------- */

/* The receiver stops in the middle, goes on, and is then told of a newer set, which shares files
 * with the first. */
static void check_resume(bool rocksdb)
{
    struct member *leader = member_new(rocksdb, 1), *follower = member_new(rocksdb, 2);
    struct kv_send *s;
    struct kv_incoming *g;
    uint64_t first = 0, second = 0, total;
    char report[512] = "";

    start_new(leader);
    start_new(follower);
    for (uint64_t i = 1; i <= 60; i++)
        apply(leader, i, 1, 50);
    s = send_ready(leader, 1);
    total = kv_manifest_bytes(kv_send_manifest(s));
    cr_assert_eq(kv_incoming_open(&follower->place, kv_send_manifest(s), 0, &g), OK);
    cr_assert_eq(fetch(g, s, kv_send_manifest(s)->file_count / 2, &first), OK);
    cr_expect_gt(first, 0u);
    cr_expect_lt(first, total);
    kv_incoming_free(g);
    cr_assert_eq(receive(follower, s, &second, report, sizeof report), OK, "%s", report);
    cr_expect_eq(first + second, total, "%lu + %lu of %lu", first, second, total);
    kv_send_free(s);
    member_free(leader);
    member_free(follower);
}

Test(kv_snapshot, rocksdb_goes_on_where_it_stopped)
{
    check_resume(true);
}

Test(kv_snapshot, memory_goes_on_where_it_stopped)
{
    check_resume(false);
}

/* Of the files of `now`, those that `before` did not have. */
static uint64_t bytes_new(const struct kv_manifest *now, const struct kv_manifest *before)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < now->file_count; i++) {
        const struct kv_manifest_file *f = &now->files[i];
        bool known = false;
        for (size_t k = 0; k < before->file_count && !known; k++)
            known = strcmp(before->files[k].name, f->name) == 0 &&
                    memcmp(before->files[k].hash, f->hash, sizeof f->hash) == 0;
        bytes += known ? 0 : f->bytes;
    }
    return bytes;
}

Test(kv_snapshot, a_newer_set_keeps_the_files_it_shares)
{
    struct member *leader = member_new(true, 1), *follower = member_new(true, 2);
    struct kv_send *s;
    struct kv_incoming *g;
    struct kv_manifest before;
    struct buf manifest = {0};
    uint64_t first = 0, second = 0;
    char report[512] = "";

    start_new(leader);
    start_new(follower);
    for (uint64_t i = 1; i <= 100; i++)
        apply(leader, i, 1, 50);
    s = send_ready(leader, 1);
    cr_assert_eq(kv_incoming_open(&follower->place, kv_send_manifest(s), 0, &g), OK);
    cr_assert_eq(fetch(g, s, SIZE_MAX, &first), OK);
    kv_incoming_free(g);
    kv_manifest_encode(kv_send_manifest(s), &manifest);
    cr_assert_eq(kv_manifest_decode(buf_bytes(&manifest), &before), OK);
    kv_send_free(s);
    apply(leader, 101, 1, 5);
    s = send_ready(leader, 2);
    cr_assert_eq(receive(follower, s, &second, report, sizeof report), OK, "%s", report);
    cr_expect_eq(second, bytes_new(kv_send_manifest(s), &before));
    cr_expect_lt(second, kv_manifest_bytes(kv_send_manifest(s)), "nothing is shared");
    cr_expect_eq(applied(follower), 101u);
    cr_expect_eq(hash_of(follower), hash_of(leader));
    kv_send_free(s);
    kv_manifest_deinit(&before);
    buf_deinit(&manifest);
    member_free(leader);
    member_free(follower);
}

/* The link breaks with chunks on their way: they are asked for again, and nothing else is taken. */
Test(kv_snapshot, only_the_oldest_unanswered_chunk_is_taken)
{
    struct member *leader = member_new(false, 1), *follower = member_new(false, 2);
    struct kv_send *s;
    struct kv_incoming *g;
    struct kv_chunk a, b, again, odd;
    struct buf data = {0};
    uint64_t fetched = 0;
    char report[512] = "";

    start_new(leader);
    start_new(follower);
    for (uint64_t i = 1; i <= 40; i++)
        apply(leader, i, 1, 50);
    s = send_ready(leader, 1);
    cr_assert_eq(kv_incoming_open(&follower->place, kv_send_manifest(s), 0, &g), OK);
    cr_expect_eq(kv_incoming_write(g, &(struct kv_chunk){0, 0, 0}, (struct bytes){0}), ERR_MALFORMED,
                 "nothing was asked");
    cr_assert(kv_incoming_next(g, &a));
    cr_assert(kv_incoming_next(g, &b));
    cr_assert_eq(read_part(s, b.file, b.offset, b.len, &data), OK);
    cr_expect_eq(kv_incoming_write(g, &b, buf_bytes(&data)), ERR_MALFORMED, "out of order");
    buf_clear(&data);
    cr_assert_eq(read_part(s, a.file, a.offset, a.len, &data), OK);
    cr_expect_eq(kv_incoming_write(g, &a, bytes_of(data.data, data.len - 1)), ERR_MALFORMED, "short");
    odd = a;
    odd.offset++;
    cr_expect_eq(kv_incoming_write(g, &odd, buf_bytes(&data)), ERR_MALFORMED, "elsewhere");
    cr_assert_eq(kv_incoming_write(g, &a, buf_bytes(&data)), OK);
    cr_expect_eq(kv_incoming_write(g, &a, buf_bytes(&data)), ERR_MALFORMED, "twice");
    kv_incoming_rewind(g);
    cr_assert(kv_incoming_next(g, &again));
    cr_expect(again.file == b.file && again.offset == b.offset && again.len == b.len);
    kv_incoming_rewind(g);
    cr_assert_eq(fetch(g, s, SIZE_MAX, &fetched), OK);
    cr_assert_eq(kv_incoming_finish(g, report, sizeof report), OK, "%s", report);
    kv_incoming_free(g);
    buf_deinit(&data);

    cr_expect_eq(read_part(s, 99999, 0, 1, &data), ERR_NOT_FOUND);
    cr_expect_eq(read_part(s, 0, 0, KV_CHUNK_BYTES_MAX + 1, &data), ERR_NOT_FOUND);
    cr_expect_eq(read_part(s, 0, kv_send_manifest(s)->files[0].bytes, 1, &data), ERR_NOT_FOUND);
    cr_expect_eq(read_part(s, 0, UINT64_MAX, 1, &data), ERR_NOT_FOUND);
    cr_expect_eq(data.len, 0u);
    buf_deinit(&data);
    kv_send_free(s);
    member_free(leader);
    member_free(follower);
}

Test(kv_snapshot, what_does_not_fit_on_the_disk_is_not_begun)
{
    struct member *leader = member_new(false, 1), *follower = member_new(false, 2);
    struct kv_send *s;
    struct kv_incoming *g = NULL;
    uint64_t bytes, fetched = 0;

    start_new(leader);
    start_new(follower);
    for (uint64_t i = 1; i <= 40; i++)
        apply(leader, i, 1, 50);
    s = send_ready(leader, 1);
    bytes = kv_manifest_bytes(kv_send_manifest(s));
    disk_memory_faults(follower->disk)->capacity_bytes = bytes + 10000;
    cr_expect_eq(kv_incoming_open(&follower->place, kv_send_manifest(s), 20000, &g), ERR_NO_SPACE);
    expect_tidy(follower);
    disk_memory_faults(follower->disk)->capacity_bytes = bytes + 40000;
    cr_assert_eq(kv_incoming_open(&follower->place, kv_send_manifest(s), 20000, &g), OK);

    /* Somebody else fills the disk, and makes room again. */
    disk_memory_faults(follower->disk)->capacity_bytes = bytes / 2;
    cr_expect_eq(fetch(g, s, SIZE_MAX, &fetched), ERR_NO_SPACE);
    disk_memory_faults(follower->disk)->capacity_bytes = 0;
    kv_incoming_rewind(g);
    cr_assert_eq(fetch(g, s, SIZE_MAX, &fetched), OK);
    cr_expect(kv_incoming_complete(g));
    kv_incoming_free(g);
    kv_send_free(s);
    member_free(leader);
    member_free(follower);
}

/* One file of many chunks, the last one short; some of them asked for at a time. */
Test(kv_snapshot, a_large_file_comes_in_many_chunks)
{
    struct member *leader = member_new(false, 1), *follower = member_new(false, 2);
    struct kv_manifest_file file = {.name = "large", .bytes = 9 * KV_CHUNK_BYTES_MAX + 77};
    struct kv_manifest m = {.at = {.index = 1, .term = 1}, .revision = 1, .files = &file, .file_count = 1};
    uint8_t *bytes = mem_alloc(file.bytes);
    struct kv_chunk asked[4];
    struct kv_incoming *g;
    struct prng p;
    uint64_t done = 0;
    bool more;

    prng_init(&p, 1);
    for (size_t i = 0; i < file.bytes; i++)
        bytes[i] = (uint8_t)prng_next(&p);
    digest_sha256(bytes_of(bytes, file.bytes), file.hash);
    cr_assert_eq(kv_incoming_open(&follower->place, &m, 0, &g), OK);
    while (done < file.bytes) {
        size_t count = 0;

        while (count < ARRAY_LEN(asked) && kv_incoming_next(g, &asked[count]))
            count++;
        cr_assert_gt(count, 0u);
        for (size_t i = 0; i < count; i++) {
            cr_assert_eq(asked[i].offset, done);
            cr_assert_leq(asked[i].len, (size_t)KV_CHUNK_BYTES_MAX);
            cr_assert_eq(kv_incoming_write(g, &asked[i], bytes_of(bytes + done, asked[i].len)), OK);
            done += asked[i].len;
        }
    }
    for (int steps = 1; !kv_incoming_complete(g); steps++) {
        cr_assert_lt(steps, 100);
        cr_assert_eq(kv_incoming_step(g, 300000, &more), OK);
    }
    kv_incoming_free(g);
    mem_free(bytes);
    member_free(leader);
    member_free(follower);
}

/* --- crashes ----------------------------------------------------------------------------------------------- */

/* A follower with tables of index 5 and a log up to 8. */
static struct member *old_follower(uint64_t seed)
{
    struct member *m = member_new(false, seed);
    struct raft_log_entry e = {.term = 1, .index = 1};
    struct raft_log_write w = {.entries = &e, .entry_count = 1, .sync = true};

    start_new(m);
    for (; e.index <= 8; e.index++) {
        w.state = (struct raft_hard_state){1, 0, e.index < 5 ? e.index : 5};
        w.number = m->next_write++;
        cr_assert_eq(raft_log_append(m->log, &w), OK);
    }
    for (uint64_t i = 1; i <= 5; i++)
        apply(m, i, 1, 30);
    cr_assert_eq(kv_store_flush(m->store), OK);
    return m;
}

/* What was acknowledged survives a power loss. */
static void check_durable(struct member *m, uint64_t target, uint32_t hash)
{
    char report[512] = "";
    bool swapped;
    err_t err;

    member_stop(m);
    disk_memory_crash(m->disk);
    m->dying.dies_at = 0;
    err = member_start(m, &swapped, report, sizeof report);
    cr_assert_eq(err, OK, "%s: %s", err_text(err), report);
    cr_assert_eq(applied(m), target);
    cr_assert_eq(hash_of(m), hash);
}

/* Starts, receives, and dies again and again; what it finds at a start is always one of the two
 * states. Returns the number of starts that had a swap to finish. */
static unsigned die_at(uint64_t at, uint64_t seed, struct kv_send *s, uint32_t hash, bool *survived)
{
    struct member *m = old_follower(seed);
    uint32_t old_hash = hash_of(m);
    unsigned finished = 0;
    uint64_t target = kv_send_manifest(s)->at.index, fetched = 0;
    err_t err;

    m->dying.dies_at = at;
    for (int life = 0;; life++) {
        char report[512] = "";
        bool swapped = false;

        cr_assert_lt(life, 5);
        err = life == 0 ? OK : member_start(m, &swapped, report, sizeof report);
        finished += swapped;
        if (err == OK) {
            cr_assert(applied(m) == 5 || applied(m) == target, "died at %lu, seed %lu: index %lu", at, seed,
                      applied(m));
            cr_assert_eq(hash_of(m), applied(m) == 5 ? old_hash : hash, "died at %lu, seed %lu", at, seed);
            if (applied(m) == 5)
                err = receive(m, s, &fetched, report, sizeof report);
        }
        *survived = life == 0 && err == OK;
        if (err == OK)
            break;
        cr_assert(m->dying.dies_at != 0 && m->dying.ops >= m->dying.dies_at, "died at %lu, seed %lu: %s: %s", at, seed,
                  err_text(err), report);
        member_stop(m);
        disk_memory_crash(m->disk);
        /* Maybe once more in the next life, soon. */
        m->dying.ops = 0;
        m->dying.dies_at = life == 0 && seed % 3 == 0 ? 1 + (at * 7 + seed) % 60 : 0;
    }
    cr_assert_eq(applied(m), target);
    cr_assert_eq(hash_of(m), hash);
    expect_tidy(m);
    check_durable(m, target, hash);
    member_free(m);
    return finished;
}

Test(kv_snapshot, a_crash_at_any_step_leaves_the_old_tables_or_the_new_ones)
{
    struct member *leader = member_new(false, 1);
    struct kv_send *s;
    uint32_t hash;
    unsigned finished = 0;
    uint64_t steps = 0;

    start_new(leader);
    for (uint64_t i = 1; i <= 30; i++)
        apply(leader, i, 1 + i / 10, 20);
    hash = hash_of(leader);
    s = send_ready(leader, 1);
    for (uint64_t at = 1; steps == 0; at++)
        for (uint64_t seed = 1; seed <= 6; seed++) {
            bool survived;

            finished += die_at(at, at * 100 + seed, s, hash, &survived);
            if (survived)
                steps = at;
        }
    fprintf(stderr, "%lu steps, %u starts finished a swap\n", steps, finished);
    cr_expect_gt(steps, 40u);
    cr_expect_gt(finished, 20u);
    kv_send_free(s);
    member_free(leader);
}

/* --- damage and lies --------------------------------------------------------------------------------------- */

static struct kv_send *small_set(struct member *leader)
{
    start_new(leader);
    for (uint64_t i = 1; i <= 20; i++)
        apply(leader, i, 2, 20);
    return send_ready(leader, 1);
}

/* A follower whose log has the snapshot record, and whose files wait for the swap. */
static struct member *half_done(struct kv_send *s, uint64_t seed)
{
    struct member *m = old_follower(seed);
    struct raft_log_snapshot at = kv_send_manifest(s)->at;
    struct raft_log_write w = {
        .snapshot = &at, .restore = true, .state = {at.term, 0, at.index}, .number = m->next_write, .sync = true};
    struct kv_incoming *g;
    uint64_t fetched = 0;
    char report[512] = "";

    cr_assert_eq(kv_incoming_open(&m->place, kv_send_manifest(s), 0, &g), OK);
    cr_assert_eq(fetch(g, s, SIZE_MAX, &fetched), OK);
    cr_assert_eq(kv_incoming_finish(g, report, sizeof report), OK, "%s", report);
    kv_incoming_free(g);
    cr_assert_eq(raft_log_append(m->log, &w), OK);
    member_stop(m);
    disk_memory_crash(m->disk);
    return m;
}

static uint64_t size_of(struct member *m, const char *path)
{
    struct disk_file *f;
    uint64_t bytes;

    cr_assert_eq(m->disk->ops->open(m->disk, path, DISK_READ_ONLY, &f), OK);
    cr_assert_eq(m->disk->ops->size(m->disk, f, &bytes), OK);
    m->disk->ops->close(m->disk, f);
    return bytes;
}

/* It does not start, says so, and changes nothing: a second start says the same. */
static void expect_stopped(struct member *m, const char *path, const char *word)
{
    for (int i = 0; i < 2; i++) {
        char report[512] = "";
        bool swapped;

        cr_assert_eq(member_start(m, &swapped, report, sizeof report), ERR_CORRUPT, "%s %s", path, word);
        cr_expect(swapped);
        cr_expect_not_null(strstr(report, path), "%s: %s", path, report);
        cr_expect_not_null(strstr(report, word), "%s: %s", word, report);
        cr_expect_not_null(strstr(report, "this member cannot start"), "%s", report);
        member_stop(m);
    }
}

Test(kv_snapshot, a_start_finishes_the_swap_or_stops)
{
    struct member *leader = member_new(false, 1);
    struct kv_send *s = small_set(leader);
    const struct kv_manifest *manifest = kv_send_manifest(s);
    char path[128], report[512] = "";
    struct member *m = half_done(s, 1);
    struct prng p;
    bool swapped;

    cr_assert_eq(member_start(m, &swapped, report, sizeof report), OK, "%s", report);
    cr_expect(swapped);
    cr_expect_eq(applied(m), 20u);
    cr_expect_eq(hash_of(m), hash_of(leader));
    member_free(m);

    prng_init(&p, 1);
    for (size_t i = 0; i <= manifest->file_count; i++) /* the last one is the manifest itself */
        for (int round = 0; round < 6; round++) {
            bool last = i == manifest->file_count;

            m = half_done(s, 10 * i + round);
            snprintf(path, sizeof path, "member/kv-stage%s%s", last ? ".manifest" : "/",
                     last ? "" : manifest->files[i].name);
            if (round == 0)
                cr_assert_eq(m->disk->ops->unlink(m->disk, path), OK);
            else
                disk_memory_flip(m->disk, path, prng_below(&p, 8 * size_of(m, path)));
            expect_stopped(m, path, round == 0 ? "is missing" : "is corrupt");
            member_free(m);
        }
    kv_send_free(s);
    member_free(leader);
}

/* Died between the two renames: the old tables are used again, also when the new ones turn out to
 * be damaged. */
static void check_half_swap(bool rocksdb)
{
    struct member *m = member_new(rocksdb, 1);
    uint32_t hash;
    char report[512] = "";

    start_new(m);
    apply(m, 1, 1, 50);
    cr_assert_eq(kv_store_flush(m->store), OK);
    hash = hash_of(m);
    member_stop(m);
    cr_assert_eq(m->disk->ops->rename(m->disk, "member/kv", "member/kv-old"), OK);
    /* as the member's directory is made at each start */
    cr_assert_eq(m->disk->ops->mkdir(m->disk, "member/kv"), OK);
    cr_assert_eq(kv_swap_settle(&m->place), OK);
    cr_assert_eq(open_store(m, report, sizeof report), OK, "%s", report);
    cr_expect_eq(applied(m), 1u);
    cr_expect_eq(hash_of(m), hash);
    cr_assert_eq(kv_swap_settle(&m->place), OK, "and it is there to stay");
    cr_assert_eq(kv_swap_clean(&m->place), OK);
    expect_tidy(m);
    close_tables(m);
    cr_expect_eq(kv_swap(&m->place), ERR_NOT_FOUND, "nothing came in");
    expect_tidy(m);
    member_free(m);
}

Test(kv_snapshot, half_a_swap_is_undone)
{
    check_half_swap(false);
    check_half_swap(true);
}

Test(kv_snapshot, a_start_does_not_take_another_snapshot_for_the_one_in_the_log)
{
    struct member *leader = member_new(false, 1);
    struct kv_send *s = small_set(leader), *newer;
    struct member *m = half_done(s, 3);
    struct kv_incoming *g;

    apply(leader, 21, 2, 20);
    newer = send_ready(leader, 2);
    cr_assert_eq(kv_incoming_open(&m->place, kv_send_manifest(newer), 0, &g), OK);
    kv_incoming_free(g);
    expect_stopped(m, "member/kv-stage", "index 21");
    member_free(m);
    kv_send_free(s);
    kv_send_free(newer);
    member_free(leader);
}

/* --- damaged tables ---------------------------------------------------------------------------------------- */

static bool is_set_aside(const struct member *m)
{
    bool is;

    cr_assert_eq(kv_is_set_aside(&m->place, &is), OK);
    return is;
}

Test(kv_snapshot, the_first_tables_set_aside_are_kept_until_others_are_in_use)
{
    struct member *m = member_new(false, 1);
    struct buf before = {0}, after = {0};
    char report[512];

    start_new(m);
    apply(m, 1, 1, 20);
    cr_assert_eq(kv_store_flush(m->store), OK);
    close_tables(m);
    cr_expect_not(is_set_aside(m));
    cr_assert_eq(m->disk->ops->list(m->disk, "member/kv", &before), OK);
    for (int times = 0; times < 2; times++) { /* the second ones hold nothing anybody wants */
        cr_assert_eq(kv_set_aside(&m->place), OK);
        cr_expect(is_set_aside(m));
        cr_assert_eq(open_store(m, report, sizeof report), OK, "%s", report);
        cr_expect_eq(applied(m), 0u);
        cr_assert_eq(kv_store_flush(m->store), OK);
        close_tables(m);
    }
    cr_assert_eq(m->disk->ops->list(m->disk, "member/kv-damaged", &after), OK);
    cr_expect(bytes_eq(buf_bytes(&before), buf_bytes(&after)));
    cr_assert_eq(kv_swap_clean(&m->place), OK);
    cr_expect_not(is_set_aside(m));
    buf_deinit(&before);
    buf_deinit(&after);
    member_free(m);
}

/* Else the others would have it in the end, too. */
Test(kv_snapshot, damaged_tables_are_not_sent)
{
    struct member *leader = member_new(true, 1);
    char command[256], report[512];
    struct kv_send *s;
    bool more = true;
    err_t err = OK;

    start_new(leader);
    for (uint64_t i = 1; i <= 20; i++)
        apply(leader, i, 2, 100);
    cr_assert_eq(kv_store_flush(leader->store), OK);
    snprintf(command, sizeof command,
             "f=$(ls -S %s/member/kv/*.sst | head -1) && printf '\\377\\376' | "
             "dd of=$f bs=1 seek=$(($(stat -c %%s $f) / 3)) conv=notrunc status=none",
             leader->root);
    cr_assert_eq(system(command), 0);
    cr_assert_eq(kv_send_new(&leader->place, leader->backend, 1, report, sizeof report, &s), OK, "%s", report);
    while (err == OK && more)
        err = kv_send_step(s, STEP_BYTES, &more);
    cr_expect_eq(err, ERR_CORRUPT);
    cr_expect(leader->backend->ops->is_damaged(leader->backend), "its owner can know");
    kv_send_free(s);
    member_free(leader);
}

Test(kv_snapshot, known_files_are_not_read_again)
{
    struct member *leader = member_new(true, 1);
    struct kv_send *first, *full, *next;
    const struct kv_manifest *expected, *got;
    size_t compared = 0;
    struct kv_view *oldest;
    bool more;

    start_new(leader);
    oldest = kv_store_view(leader->store); /* or RocksDB would rewrite the files, to clear their sequence numbers */
    apply(leader, 1, 2, 10000);
    first = send_new(leader, 1);
    apply(leader, 2, 2, 10);
    next = send_new(leader, 2);
    full = send_new(leader, 3);
    kv_send_reuse_hashes(next, hash_all(first));
    cr_assert_eq(kv_send_step(next, (size_t)kv_manifest_bytes(kv_send_manifest(first)) / 10, &more), OK);
    cr_assert_not(more, "a tenth of the bytes is enough");
    expected = hash_all(full);
    got = kv_send_manifest(next);
    for (const struct kv_manifest_file *f = got->files; f < got->files + got->file_count; f++) {
        const struct kv_manifest_file *same = kv_manifest_find(expected, f->name);

        if (same != NULL && strstr(f->name, ".sst") != NULL) {
            cr_expect_arr_eq(f->hash, same->hash, sizeof f->hash, "%s", f->name);
            compared++;
        }
    }
    cr_expect_geq(compared, 4);
    kv_view_unref(oldest);
    kv_send_free(next);
    kv_send_free(full);
    kv_send_free(first);
    member_free(leader);
}

/* One byte of one chunk is changed on the way: noticed, and the file can come again. */
static void check_flips(bool rocksdb)
{
    struct member *leader = member_new(rocksdb, 1), *follower = member_new(rocksdb, 2);
    struct kv_send *s = small_set(leader);
    const struct kv_manifest *m = kv_send_manifest(s);
    uint64_t fetched = 0;
    char report[512] = "";
    struct kv_incoming *g;
    struct prng p;

    prng_init(&p, 7);
    start_new(follower);
    cr_assert_eq(kv_incoming_open(&follower->place, m, 0, &g), OK);
    for (size_t i = 0; i < m->file_count; i++) {
        struct buf data = {0};
        struct kv_chunk c;
        bool more;

        if (m->files[i].bytes == 0)
            continue;
        cr_assert(kv_incoming_next(g, &c));
        cr_assert_eq(c.file, i);
        cr_assert_eq(c.len, m->files[i].bytes, "the test wants files of one chunk");
        cr_assert_eq(read_part(s, c.file, c.offset, c.len, &data), OK);
        data.data[prng_below(&p, data.len)] ^= (uint8_t)(1u << prng_below(&p, 8));
        cr_assert_eq(kv_incoming_write(g, &c, buf_bytes(&data)), OK);
        cr_expect_eq(kv_incoming_step(g, 1 << 20, &more), ERR_CORRUPT, "%s", m->files[i].name);
        buf_deinit(&data);
        kv_incoming_rewind(g);
        cr_assert_eq(fetch(g, s, 1, &fetched), OK);
        cr_assert_eq(kv_incoming_step(g, 1 << 20, &more), OK);
    }
    cr_assert(kv_incoming_complete(g));
    cr_assert_eq(kv_incoming_finish(g, report, sizeof report), OK, "%s", report);
    kv_incoming_free(g);
    kv_send_free(s);
    member_free(leader);
    member_free(follower);
}

Test(kv_snapshot, rocksdb_notices_a_flipped_bit_in_any_file)
{
    check_flips(true);
}

Test(kv_snapshot, memory_notices_a_flipped_bit_in_any_file)
{
    check_flips(false);
}

/* Right hashes, wrong words: what counts is what the tables say. */
Test(kv_snapshot, a_manifest_that_contradicts_its_tables_is_refused)
{
    for (int lie = 0; lie < 5; lie++) {
        struct member *leader = member_new(false, 1), *follower = member_new(false, 2);
        struct kv_send *s = small_set(leader);
        struct kv_manifest m = over_the_wire(kv_send_manifest(s));
        struct kv_incoming *g;
        uint64_t fetched = 0;
        char report[512] = "";

        start_new(follower);
        m.at.index += lie == 0;
        m.at.term += lie == 1;
        m.revision += lie == 2;
        m.at.conf.voters[0] += lie == 3;
        m.at.conf.learner_count -= lie == 4;
        cr_assert_eq(kv_incoming_open(&follower->place, &m, 0, &g), OK);
        cr_assert_eq(fetch(g, s, SIZE_MAX, &fetched), OK);
        cr_expect_eq(kv_incoming_finish(g, report, sizeof report), ERR_CORRUPT);
        cr_expect_not_null(strstr(report, "its manifest has"), "%s", report);
        expect_tidy(follower);
        kv_incoming_free(g);
        kv_manifest_deinit(&m);
        kv_send_free(s);
        member_free(leader);
        member_free(follower);
    }
}

Test(kv_snapshot, no_flipped_bit_of_a_manifest_goes_unnoticed)
{
    struct member *leader = member_new(false, 1);
    struct kv_send *s = small_set(leader);
    struct kv_manifest m;
    struct buf bytes = {0};

    kv_manifest_encode(kv_send_manifest(s), &bytes);
    for (size_t bit = 0; bit < 8 * bytes.len; bit++) {
        bytes.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        cr_assert_eq(kv_manifest_decode(buf_bytes(&bytes), &m), ERR_MALFORMED, "bit %zu", bit);
        bytes.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    for (size_t len = 0; len < bytes.len; len++)
        cr_assert_eq(kv_manifest_decode(bytes_of(bytes.data, len), &m), ERR_MALFORMED, "cut at %zu", len);
    cr_assert_eq(kv_manifest_decode(buf_bytes(&bytes), &m), OK);
    kv_manifest_deinit(&m);
    buf_deinit(&bytes);
    kv_send_free(s);
    member_free(leader);
}

/* Whole and well summed, but not what a member sends. */
Test(kv_snapshot, a_hostile_manifest_is_refused)
{
    static const struct {
        const char *what, *first, *second;
        uint64_t bytes, index, term;
        int64_t revision;
        size_t count;
        bool good;
    } rows[] = {
        {"a good one", "000007.sst", "CURRENT", 1, 1, 1, 1, 2, true},
        {"a path", "../000007.sst", "CURRENT", 1, 1, 1, 1, 2, false},
        {"a directory", "a/b", "b", 1, 1, 1, 1, 2, false},
        {"the directory itself", ".", "b", 1, 1, 1, 1, 2, false},
        {"a hidden file", ".x", "b", 1, 1, 1, 1, 2, false},
        {"no name", "", "b", 1, 1, 1, 1, 2, false},
        {"a name of ours", "a.part", "b", 1, 1, 1, 1, 2, false},
        {"a control byte", "a\n", "b", 1, 1, 1, 1, 2, false},
        {"one name twice", "b", "b", 1, 1, 1, 1, 2, false},
        {"out of order", "c", "b", 1, 1, 1, 1, 2, false},
        {"too much", "a", "b", KV_SNAPSHOT_BYTES_MAX, 1, 1, 1, 2, false},
        {"more than there is", "a", "b", UINT64_MAX, 1, 1, 1, 2, false},
        {"a wrong hash of nothing", "a", "b", 0, 1, 1, 1, 2, false},
        {"no file", "a", "b", 1, 1, 1, 1, 0, false},
        {"no index", "a", "b", 1, 0, 1, 1, 2, false},
        {"no term", "a", "b", 1, 1, 0, 1, 2, false},
        {"no revision", "a", "b", 1, 1, 1, 0, 2, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct kv_manifest_file files[2] = {{.bytes = rows[i].bytes}, {.bytes = 1}};
        struct kv_manifest m = {.at = {.index = rows[i].index, .term = rows[i].term},
                                .revision = rows[i].revision,
                                .files = files,
                                .file_count = rows[i].count};
        struct kv_manifest out;
        struct buf bytes = {0};
        err_t err;

        snprintf(files[0].name, sizeof files[0].name, "%s", rows[i].first);
        snprintf(files[1].name, sizeof files[1].name, "%s", rows[i].second);
        kv_manifest_encode(&m, &bytes);
        err = kv_manifest_decode(buf_bytes(&bytes), &out);
        cr_expect_eq(err, rows[i].good ? OK : ERR_MALFORMED, "%s", rows[i].what);
        if (err == OK)
            kv_manifest_deinit(&out);
        buf_deinit(&bytes);
    }
}

Test(kv_snapshot, leftovers_of_sending_go_at_start)
{
    for (int rocksdb = 0; rocksdb < 2; rocksdb++) {
        struct member *leader = member_new(rocksdb, 1);
        struct kv_send *s = small_set(leader);
        struct buf names = {0};
        char report[512] = "";
        struct kv_send *second = NULL;

        cr_expect_neq(kv_send_new(&leader->place, leader->backend, 1, report, sizeof report, &second), OK,
                      "number 1 twice");
        kv_send_free(s);
        cr_assert_eq(leader->backend->ops->checkpoint(leader->backend, "kv-send-7", false), OK);
        member_stop(leader);
        cr_assert_eq(leader->disk->ops->list(leader->disk, "member/kv-send-7", &names), OK);
        buf_deinit(&names);
        cr_assert_eq(kv_swap_settle(&leader->place), OK);
        expect_tidy(leader);
        member_free(leader);
    }
}

Test(kv_snapshot, nothing_applied_is_nothing_to_send)
{
    struct member *leader = member_new(false, 1);
    struct kv_send *s = NULL;
    char report[512] = "";

    start_new(leader);
    cr_expect_eq(kv_send_new(&leader->place, leader->backend, 1, report, sizeof report, &s), ERR_NOT_FOUND);
    expect_tidy(leader);
    member_free(leader);
}
