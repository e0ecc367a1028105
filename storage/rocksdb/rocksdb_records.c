/* Single records of `history`: from record_reader.h where it has them, else from RocksDB. Keeps the reader's list of files
 * up to date. */
#include "storage/rocksdb/rocksdb_private.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/os/clock.h"
#include "storage/rocksdb/record_reader.h"

enum { AGE_MS = 30000 };

struct listed_file {
    struct record_reader_file file;
    int level;
};

/* Deeper levels have older data. Within a level only the files of level 0 overlap. */
static int oldest_first(const void *left, const void *right)
{
    const struct listed_file *a = left, *b = right;

    return a->level != b->level ? b->level - a->level : strcmp(a->file.path, b->file.path);
}

static struct listed_file describe(const struct rocksdb_backend *b, const rocksdb_livefiles_t *live, int i,
                                   struct arena *arena)
{
    const char *name = rocksdb_livefiles_name(live, i);
    char *path = arena_alloc(arena, strlen(b->dir.own.path) + strlen(name) + 1);

    (void)stpcpy(stpcpy(path, b->dir.own.path), name);
    return (struct listed_file){
        {path, record_position_of(kv_rocksdb_first_key(live, i)), record_position_of(kv_rocksdb_last_key(live, i))},
        rocksdb_livefiles_level(live, i)};
}

static void list_files(struct rocksdb_backend *b)
{
    const rocksdb_livefiles_t *live = rocksdb_livefiles(b->db);
    const size_t all = (size_t)rocksdb_livefiles_count(live);
    struct arena arena = {0};
    struct listed_file *listed = arena_alloc(&arena, (all + 1) * sizeof *listed);
    struct record_reader_file *files = arena_alloc(&arena, (all + 1) * sizeof *files);
    size_t count = 0;

    for (int i = 0; i < (int)all; i++)
        if (kv_rocksdb_is_file_of(live, i, KV_HISTORY))
            listed[count++] = describe(b, live, i, &arena);
    rocksdb_livefiles_destroy(live);
    qsort(listed, count, sizeof *listed, oldest_first);
    for (size_t i = 0; i < count; i++)
        files[i] = listed[i].file;
    record_reader_set_files(b->records.reader, files, count);
    arena_deinit(&arena);
}

/* True: the list of files has changed. Most misses are records in a memtable, so it checks at most once per clock
 * tick. */
static bool refresh_files(struct rocksdb_backend *b, uint64_t now_ms)
{
    uint64_t version = 0;
    bool changed;

    if (atomic_exchange(&b->records.asked_ms, now_ms) == now_ms || pthread_mutex_trylock(&b->records.listing) != 0)
        return false;
    (void)rocksdb_property_int_cf(b->db, b->families[KV_HISTORY], "rocksdb.current-super-version-number", &version);
    changed = version != b->records.version;
    if (changed)
        list_files(b);
    b->records.version = version;
    pthread_mutex_unlock(&b->records.listing);
    return changed;
}

static void close_obsolete(void *reader)
{
    record_reader_close_obsolete(reader);
}

/* An open file keeps its disk space after RocksDB has deleted it. */
void kv_rocksdb_tend_records(struct rocksdb_backend *b, uint64_t now_ms)
{
    (void)refresh_files(b, now_ms);
    if (record_reader_has_obsolete(b->records.reader) && !job_is_running(&b->records.closer))
        (void)job_start(&b->records.closer, "close", close_obsolete, b->records.reader);
    if (now_ms - b->records.aged_ms < AGE_MS)
        return;
    b->records.aged_ms = now_ms;
    record_reader_age(b->records.reader);
}

static bool read_directly(struct rocksdb_backend *b, struct bytes key, struct kv_record *r)
{
    struct record_block *block = r->pinned;
    uint64_t read_bytes = 0;
    const bool found = record_reader_get(b->records.reader, key, &block, &r->bytes, &read_bytes);

    r->pinned = block;
    kv_work_add(&b->base.work, (struct kv_cost){.block_bytes = read_bytes});
    return found;
}

err_t kv_rocksdb_get_record(struct kv_backend *base, const struct kv_snapshot *snap, struct bytes key,
                            struct kv_record *r)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    err_t err;

    kv_work_add(&base->work, (struct kv_cost){.records = 1});
    if (read_directly(b, key, r) || (refresh_files(b, clock_coarse_ms()) && read_directly(b, key, r)))
        return OK;
    kv_work_add(&base->work, (struct kv_cost){.fallbacks = 1});
    buf_clear(&r->copy);
    err = base->ops->get(base, snap, KV_HISTORY, key, &r->copy);
    r->bytes = buf_bytes(&r->copy);
    return err;
}

void kv_rocksdb_release_record(struct kv_record *r)
{
    record_block_unref(r->pinned);
    buf_deinit(&r->copy);
    *r = (struct kv_record){0};
}

static bool is_live(struct rocksdb_backend *b, const char *path)
{
    const rocksdb_livefiles_t *live = rocksdb_livefiles(b->db);
    bool found = false;

    for (int i = 0; !found && i < rocksdb_livefiles_count(live); i++)
        found = strcmp(rocksdb_livefiles_name(live, i), path + strlen(b->dir.own.path)) == 0;
    rocksdb_livefiles_destroy(live);
    return found;
}

/* A file may have been merged since it was listed, and RocksDB has verified it then. */
static bool verify_file(struct rocksdb_backend *b, struct record_reader_file f, struct kv_revisions revisions)
{
    const struct record_position first = {(uint64_t)revisions.first, 0}, last = {(uint64_t)revisions.last, UINT32_MAX};
    struct kv_cost cost = {0};
    struct record_file file;
    bool good;

    if (record_position_cmp(f.last, first) < 0 || record_position_cmp(f.first, last) > 0)
        return true;
    if (!record_file_open(f.path, SIZE_MAX, &file))
        return !is_live(b, f.path);
    good = record_file_verify(&file, first, last, &cost.block_bytes);
    record_file_close(&file);
    kv_work_add(&b->base.work, cost);
    return good;
}

err_t kv_rocksdb_verify_records(struct rocksdb_backend *b, struct kv_revisions revisions)
{
    const rocksdb_livefiles_t *live = rocksdb_livefiles(b->db);
    struct arena arena = {0};
    bool good = true;

    for (int i = 0; good && i < rocksdb_livefiles_count(live); i++)
        good =
            !kv_rocksdb_is_file_of(live, i, KV_HISTORY) || verify_file(b, describe(b, live, i, &arena).file, revisions);
    rocksdb_livefiles_destroy(live);
    arena_deinit(&arena);
    return good ? OK : ERR_CORRUPT;
}
