#include "storage/rocksdb/rocksdb_memory.h"

#include <stdio.h>

#include "base/min.h"
#include "base/os/clock.h"
#include "storage/rocksdb/rocksdb_private.h"

enum {
    CACHE_BYTES_MIN = 4 << 20,
    LARGE = 48,              /* times the cache: in a smaller database, indexes and filters fit into 1/4 of it */
    READS_PER_SECOND = 2000, /* 2% of a core; up to this rate more memory is not worthwhile */
    IDLE_S = 30,
    GETS_PER_SAMPLE = 32, /* counting makes a get slower */
    COUNT_READS = rocksdb_enable_count,
    BUFFER_BYTES_MIN = 4 << 20,
    BUSY_BYTES_PER_MS = 8 << 10,
    SMALL_TABLE_BYTES = 2 << 20,     /* with n times as much, 1/n of that rate is busy, */
    TABLE_FACTOR_MAX = 16,           /* up to this n */
    BUSY_S = 2,                      /* a short burst does not need larger buffers, and would keep them */
    READ_AHEAD_BYTES_MIN = 16 << 20, /* a smaller database is cached after a thousand gets */
};

/* --- blocks -------------------------------------------------------------------------------------------- */

void kv_blocks_init(struct kv_blocks *c, size_t bytes_max, uint64_t now_ms)
{
    c->share = c->bytes_max = bytes_max;
    c->bytes = min_size(CACHE_BYTES_MIN, bytes_max);
    c->cache = rocksdb_cache_create_lru(c->bytes);
    c->since_ms = c->idle_since_ms = now_ms;
    pthread_mutex_init(&c->lock, NULL);
}

void kv_blocks_deinit(struct kv_blocks *c)
{
    if (c->cache == NULL)
        return;
    rocksdb_cache_destroy(c->cache);
    pthread_mutex_destroy(&c->lock);
}

struct kv_block_count kv_blocks_of_thread(void)
{
    rocksdb_perfcontext_t *c = rocksdb_perfcontext_create();
    struct kv_block_count n = {.read = rocksdb_perfcontext_metric(c, rocksdb_block_read_count),
                               .found = rocksdb_perfcontext_metric(c, rocksdb_block_cache_hit_count),
                               .read_bytes = rocksdb_perfcontext_metric(c, rocksdb_block_read_byte),
                               .steps = rocksdb_perfcontext_metric(c, rocksdb_internal_key_skipped_count) +
                                        rocksdb_perfcontext_metric(c, rocksdb_internal_delete_skipped_count)};

    rocksdb_perfcontext_destroy(c);
    return n;
}

static void resize(struct kv_blocks *c, size_t bytes)
{
    c->bytes = bytes;
    rocksdb_cache_set_capacity(c->cache, bytes);
}

bool kv_blocks_add(struct kv_blocks *c, uint64_t read, uint64_t asked)
{
    if (asked > 0)
        atomic_fetch_add_explicit(&c->asked, asked, memory_order_relaxed);
    return read > 0 && atomic_fetch_add_explicit(&c->read, read, memory_order_relaxed) + read >= READS_PER_SECOND;
}

void kv_blocks_judge(struct kv_blocks *c, uint64_t now_ms)
{
    if (pthread_mutex_trylock(&c->lock) != 0)
        return;
    if (now_ms - c->since_ms < 1000 && c->bytes < c->bytes_max)
        resize(c, min_size(2 * c->bytes, c->bytes_max));
    c->since_ms = now_ms;
    atomic_store_explicit(&c->read, 0, memory_order_relaxed);
    pthread_mutex_unlock(&c->lock);
}

void kv_blocks_note(struct kv_blocks *c, struct kv_block_count before, struct kv_block_count now, unsigned times)
{
    uint64_t read = (now.read - before.read) * times, asked = read + (now.found - before.found) * times;

    if (kv_blocks_add(c, read, asked))
        kv_blocks_judge(c, clock_coarse_ms());
}

bool kv_blocks_begin_get(struct kv_block_count *before)
{
    static _Thread_local unsigned gets;
    bool counted = ++gets % GETS_PER_SAMPLE == 0;

    rocksdb_set_perf_level(counted ? COUNT_READS : rocksdb_disable);
    if (counted)
        *before = kv_blocks_of_thread();
    return counted;
}

void kv_blocks_end_get(struct kv_blocks *c, struct kv_block_count before)
{
    kv_blocks_note(c, before, kv_blocks_of_thread(), GETS_PER_SAMPLE);
}

bool kv_blocks_are_due(const struct kv_blocks *c, uint64_t now_ms)
{
    return now_ms - c->idle_since_ms >= IDLE_S * 1000;
}

void kv_blocks_tend(struct kv_blocks *c, uint64_t index_bytes, uint64_t now_ms)
{
    size_t least = min_size(CACHE_BYTES_MIN, c->share);

    pthread_mutex_lock(&c->lock);
    c->bytes_max = index_bytes + least < c->share ? c->share - (size_t)index_bytes : least;
    if (atomic_exchange_explicit(&c->asked, 0, memory_order_relaxed) < IDLE_S * READS_PER_SECOND &&
        c->bytes / 2 >= CACHE_BYTES_MIN)
        resize(c, c->bytes / 2);
    if (c->bytes > c->bytes_max)
        resize(c, c->bytes_max);
    c->idle_since_ms = now_ms;
    pthread_mutex_unlock(&c->lock);
}

bool kv_blocks_hold_indexes(const struct kv_blocks *c, uint64_t table_bytes)
{
    return table_bytes >= (uint64_t)LARGE * c->share;
}

/* --- write buffers ------------------------------------------------------------------------------------- */

void kv_buffers_init(struct kv_buffers *w, size_t bytes_max, uint64_t now_ms)
{
    w->bytes_max = bytes_max;
    w->bytes = min_size(BUFFER_BYTES_MIN, bytes_max);
    w->since_ms = w->busy_ms = w->calm_ms = now_ms;
}

int kv_buffers_count(const struct kv_buffers *w, size_t bytes)
{
    return bytes == 0 ? 1 : 1 + (int)(2 * w->bytes_max / bytes); /* a read-only database may have none */
}

size_t kv_buffers_judge(struct kv_buffers *w, uint64_t table_bytes, uint64_t now_ms)
{
    const uint64_t factor =
        table_bytes < SMALL_TABLE_BYTES ? 1 : min_u64(table_bytes / SMALL_TABLE_BYTES, TABLE_FACTOR_MAX);
    uint64_t elapsed = now_ms - w->since_ms;
    bool busy;

    if (elapsed < 500)
        return w->bytes;
    busy = atomic_exchange_explicit(&w->written, 0, memory_order_relaxed) / elapsed > BUSY_BYTES_PER_MS / factor;
    w->since_ms = now_ms;
    *(busy ? &w->busy_ms : &w->calm_ms) = now_ms;
    if (now_ms - w->calm_ms > BUSY_S * 1000)
        return w->bytes_max;
    return now_ms - w->busy_ms > IDLE_S * 1000 ? min_size(BUFFER_BYTES_MIN, w->bytes_max) : w->bytes;
}

/* If RocksDB rejects the change, the size stays as it is. */
static void resize_buffers(struct rocksdb_backend *b, size_t bytes)
{
    static const int large[] = {KV_LATEST, KV_HISTORY, KV_KEY_HISTORY};
    const char *names[] = {"write_buffer_size", "max_write_buffer_number"};
    char size[24], count[24];
    const char *values[] = {size, count};

    snprintf(size, sizeof size, "%zu", bytes);
    snprintf(count, sizeof count, "%d", kv_buffers_count(&b->buffers, bytes));
    for (size_t i = 0; i < ARRAY_LEN(large); i++) {
        char *refusal = NULL;
        rocksdb_set_options_cf(b->db, b->families[large[i]], (int)ARRAY_LEN(names), names, values, &refusal);
        rocksdb_free(refusal);
    }
    b->buffers.bytes = bytes;
}

uint64_t kv_rocksdb_index_bytes(struct kv_backend *base)
{
    return kv_rocksdb_sum(kv_rocksdb_self(base), "rocksdb.estimate-table-readers-mem");
}

void kv_rocksdb_tend_memory(struct rocksdb_backend *b)
{
    uint64_t now = clock_coarse_ms(), table_bytes = 0;
    size_t bytes;

    (void)rocksdb_property_int_cf(b->db, b->families[KV_KEY_HISTORY], "rocksdb.live-sst-files-size", &table_bytes);
    bytes = kv_buffers_judge(&b->buffers, table_bytes, now);
    kv_rocksdb_tend_records(b, now);
    if (bytes != b->buffers.bytes && !b->postpones_resizing)
        resize_buffers(b, bytes);
    if (kv_blocks_are_due(&b->blocks, now))
        kv_blocks_tend(&b->blocks, kv_rocksdb_index_bytes(&b->base), now);
}

/* --- the page cache ------------------------------------------------------------------------------------ */

/* Returns the bytes of the table's files. */
static uint64_t append_paths(const struct rocksdb_backend *b, const rocksdb_livefiles_t *files, enum kv_table t,
                             struct buf *paths)
{
    uint64_t bytes = 0;

    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        if (!kv_rocksdb_is_file_of(files, i, t))
            continue;
        buf_printf(paths, "%s%s", b->dir.own.path, rocksdb_livefiles_name(files, i));
        buf_append_byte(paths, 0);
        bytes += rocksdb_livefiles_size(files, i);
    }
    return bytes;
}

/* Gets and puts read `latest` at random. `history` is read that way only if it alone holds the values, which shows in
 * its size. */
void kv_rocksdb_read_ahead(struct rocksdb_backend *b, uint64_t bytes_max)
{
    enum { HISTORY_PER_LATEST_MIN = 4 };
    const rocksdb_livefiles_t *const files = rocksdb_livefiles(b->db);
    struct buf paths = {0};
    uint64_t bytes = append_paths(b, files, KV_LATEST, &paths);
    const size_t latest_len = paths.len;
    const uint64_t history_bytes = append_paths(b, files, KV_HISTORY, &paths);

    rocksdb_livefiles_destroy(files);
    if (history_bytes >= HISTORY_PER_LATEST_MIN * bytes)
        bytes += history_bytes;
    else
        paths.len = latest_len;
    if (bytes >= READ_AHEAD_BYTES_MIN)
        b->read_ahead = read_ahead_start(buf_bytes(&paths), bytes_max);
    buf_deinit(&paths);
}
