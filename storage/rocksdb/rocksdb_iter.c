/* Iterators. The writer's iterators, which have no snapshot, retry a step until a disk fault has passed. */
#include "storage/rocksdb/rocksdb_private.h"

#include "base/mem.h"
#include "storage/kv/kv_memory_only.h"

enum { COUNT_READS = rocksdb_enable_count /* otherwise kv_blocks_of_thread() does not advance */ };
enum { READ_AHEAD_BYTES = 64 << 10 }; /* of a long pass, for each file that it reads: one pread() for many blocks */

struct kv_iter {
    rocksdb_iterator_t *it;
    struct rocksdb_backend *backend;
    rocksdb_readoptions_t *read_options;
    uint8_t *bounds;              /* lower, then upper: RocksDB borrows both */
    const void *thread;           /* that created it, */
    struct kv_block_count before; /* and that thread's counters at the time */
    uint64_t nexts_before;
    uint64_t moves, seeks;
    bool fills_cache;
    int family;
    /* For the writer's iterators: the last step, to retry it after a fault. */
    bool patient;
    enum step { STEP_SEEK, STEP_SEEK_LAST, STEP_SEEK_BEFORE, STEP_NEXT, STEP_PREV } step;
    struct buf from;
};

/* Calls of next() by all iterators of a thread: RocksDB counts their steps together, too. */
static _Thread_local uint64_t nexts;

static const void *this_thread(void)
{
    return &nexts;
}

struct kv_iter *kv_rocksdb_family_iter(struct rocksdb_backend *b, const struct kv_snapshot *snap, int family,
                                       struct bytes lower, struct bytes upper, bool fill_cache)
{
    struct kv_iter *i = mem_zalloc(sizeof *i);

    i->backend = b;
    i->patient = snap == NULL;
    i->thread = this_thread();
    i->before = kv_blocks_of_thread();
    i->nexts_before = nexts;
    i->fills_cache = fill_cache;
    i->family = family;
    i->read_options = kv_memory_only_is_on() ? kv_rocksdb_memory_options_new() : kv_rocksdb_read_options_new();
    rocksdb_readoptions_set_fill_cache(i->read_options, fill_cache);
    if (!fill_cache)
        rocksdb_readoptions_set_readahead_size(i->read_options, READ_AHEAD_BYTES);
    if (snap != NULL)
        rocksdb_readoptions_set_snapshot(i->read_options, snap->snapshot);
    i->bounds = mem_alloc(lower.len + upper.len + 1);
    if (lower.len > 0) {
        memcpy(i->bounds, lower.data, lower.len);
        rocksdb_readoptions_set_iterate_lower_bound(i->read_options, (char *)i->bounds, lower.len);
    }
    if (upper.len > 0) {
        memcpy(i->bounds + lower.len, upper.data, upper.len);
        rocksdb_readoptions_set_iterate_upper_bound(i->read_options, (char *)i->bounds + lower.len, upper.len);
    }
    i->it = rocksdb_create_iterator_cf(b->db, i->read_options, b->families[family]);
    return i;
}

struct kv_iter *kv_rocksdb_iter_new(struct kv_backend *base, const struct kv_snapshot *snap, enum kv_table t,
                                    struct bytes lower, struct bytes upper)
{
    return kv_rocksdb_family_iter(kv_rocksdb_self(base), snap, (int)t, lower, upper, true);
}

struct kv_iter *kv_rocksdb_iter_once(struct kv_backend *base, const struct kv_snapshot *snap, enum kv_table t,
                                     struct bytes lower, struct bytes upper)
{
    return kv_rocksdb_family_iter(kv_rocksdb_self(base), snap, (int)t, lower, upper, false);
}

bool kv_rocksdb_iter_valid(const struct kv_iter *i)
{
    return rocksdb_iter_valid(i->it) != 0;
}

struct bytes kv_rocksdb_iter_key(const struct kv_iter *i)
{
    size_t len;
    const char *data = rocksdb_iter_key(i->it, &len);

    return bytes_of(data, len);
}

struct bytes kv_rocksdb_iter_value(const struct kv_iter *i)
{
    size_t len;
    const char *data = rocksdb_iter_value(i->it, &len);

    return bytes_of(data, len);
}

static void take_step(struct kv_iter *i, enum step step, struct bytes key)
{
    const char *data = (const char *)key.data;

    rocksdb_set_perf_level(COUNT_READS);
    i->moves++;
    i->seeks += step != STEP_NEXT && step != STEP_PREV;
    switch (step) {
    case STEP_SEEK:
        rocksdb_iter_seek(i->it, data, key.len);
        break;
    case STEP_SEEK_LAST:
        rocksdb_iter_seek_to_last(i->it);
        break;
    case STEP_SEEK_BEFORE:
        rocksdb_iter_seek_for_prev(i->it, data, key.len);
        if (kv_rocksdb_iter_valid(i) && bytes_eq(kv_rocksdb_iter_key(i), key))
            rocksdb_iter_prev(i->it);
        break;
    case STEP_NEXT:
        nexts++;
        rocksdb_iter_next(i->it);
        break;
    case STEP_PREV:
        rocksdb_iter_prev(i->it);
        break;
    }
}

char *kv_rocksdb_iter_error_text(const struct kv_iter *i)
{
    char *text = NULL;

    rocksdb_iter_get_error(i->it, &text);
    return text;
}

err_t kv_rocksdb_iter_error(const struct kv_iter *i)
{
    return kv_rocksdb_take_error(i->backend, "iterate", kv_rocksdb_iter_error_text(i));
}

/* `from` has the key where the step began. */
static void repeat_step(struct kv_iter *i)
{
    if (i->step == STEP_NEXT || i->step == STEP_PREV)
        take_step(i, STEP_SEEK, buf_bytes(&i->from));
    if ((i->step != STEP_NEXT && i->step != STEP_PREV) || kv_rocksdb_iter_valid(i))
        take_step(i, i->step, buf_bytes(&i->from));
}

static void wait_for_step(struct kv_iter *i)
{
    err_t known = OK;

    for (unsigned tries = 0; known == OK && !kv_rocksdb_iter_valid(i) && kv_rocksdb_iter_error(i) == ERR_IO; tries++) {
        known = kv_faults_wait(&i->backend->faults, tries);
        if (known == OK)
            repeat_step(i);
    }
}

static void move(struct kv_iter *i, enum step step, struct bytes key)
{
    if (i->patient) {
        i->step = step;
        buf_clear(&i->from);
        buf_append_bytes(&i->from, key);
    }
    take_step(i, step, key);
    if (i->patient && !kv_rocksdb_iter_valid(i))
        wait_for_step(i);
}

void kv_rocksdb_iter_seek(struct kv_iter *i, struct bytes key)
{
    move(i, STEP_SEEK, key);
}

void kv_rocksdb_iter_seek_last(struct kv_iter *i)
{
    move(i, STEP_SEEK_LAST, (struct bytes){0});
}

void kv_rocksdb_iter_seek_before(struct kv_iter *i, struct bytes key)
{
    move(i, STEP_SEEK_BEFORE, key);
}

void kv_rocksdb_iter_next(struct kv_iter *i)
{
    move(i, STEP_NEXT, i->patient ? kv_rocksdb_iter_key(i) : (struct bytes){0});
}

void kv_rocksdb_iter_prev(struct kv_iter *i)
{
    move(i, STEP_PREV, i->patient ? kv_rocksdb_iter_key(i) : (struct bytes){0});
}

bool kv_rocksdb_iter_read_files(const struct kv_iter *i)
{
    return i->thread != this_thread() || i->before.read != kv_blocks_of_thread().read;
}

/* Records the iterator's cost, for sizing the cache and for rocksdb_merge.c. */
static void note_use(const struct kv_iter *i, struct kv_block_count now)
{
    const uint64_t steps = now.steps - i->before.steps, wanted = nexts - i->nexts_before;

    kv_blocks_note(&i->backend->blocks, i->before, now, 1);
    if (i->family == KV_LATEST && steps > wanted)
        atomic_fetch_add_explicit(&i->backend->stale_steps, steps - wanted, memory_order_relaxed);
}

/* RocksDB counts for each thread, so this adds what all its iterators have done since the last call. */
static void note_work(const struct kv_iter *i, struct kv_block_count now)
{
    static _Thread_local struct kv_block_count noted;

    kv_work_add(&i->backend->base.work, (struct kv_cost){.rows = now.steps - noted.steps + i->seeks,
                                                         .records = i->family == KV_HISTORY ? i->moves : 0,
                                                         .block_bytes = now.read_bytes - noted.read_bytes});
    noted = now;
}

void kv_rocksdb_iter_free(struct kv_iter *i)
{
    struct kv_block_count now;

    if (i == NULL)
        return;
    now = kv_blocks_of_thread();
    note_work(i, now);
    if (i->fills_cache && i->thread == this_thread())
        note_use(i, now);
    rocksdb_iter_destroy(i->it);
    rocksdb_readoptions_destroy(i->read_options);
    mem_free(i->bounds);
    buf_deinit(&i->from);
    mem_free(i);
}
