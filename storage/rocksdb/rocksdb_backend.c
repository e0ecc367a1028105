/* rocksdb_backend -- the store's backend on RocksDB.
 *
 * There is one column family per table, plus `default`, which holds only a flush counter. RocksDB's own WAL is disabled
 * (the Raft log replaces it) and atomic_flush is on, so a crash keeps the same prefix of the batches in all column
 * families.
 *
 * Explicit flush. rocksdb_flush_cf() flushes one family alone even with atomic_flush, and
 * rocksdb_flush() only `default`: a crash afterwards would keep the applied index and lose the
 * data. A manual compaction flushes every family together first; so kv_rocksdb_flush() changes the
 * counter in `default` and compacts that family, which never holds more than the counter.
 * rocksdb_compact_range_cf_opt() reports no error: the counter read back from the persisted tier
 * tells whether it worked.
 *
 * Checkpoints. rocksdb_checkpoint_create() flushes every family together and links the files; where
 * a link is refused (EPERM, EMLINK, EXDEV) they are copied instead (kv_copy.h), with deletions off.
 *
 * RocksDB's error texts are classified by kv_fault.h, and go no further. rocksdb_write.c says what follows a failed flush.
 *
 * Reads without a snapshot come from the writer, which cannot continue without a result. They retry until a disk fault
 * has passed or is known to be corruption. */
#include "storage/rocksdb/rocksdb_private.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/descriptors.h"
#include "base/os/thread.h"
#include "storage/disk/dir_files.h"
#include "storage/kv/kv_memory_only.h"
#include "storage/rocksdb/record_reader.h"

enum {
    BACKGROUND_JOBS = 2,    /* a flush and a compaction */
    COMPACTION_THREADS = 2, /* where compactions may lag */
    COMPACTION_NICE = 5,    /* a third of the CPU share of another thread */
    OPENING_THREADS = 2,    /* an open reads 16 files at most; the default starts 15 needless threads */
    THREADS_OF_OPEN = COMPACTION_THREADS + OPENING_THREADS + 2, /* with those for flushes and for timers */
    BYTES_PER_SYNC = 1 << 20, /* avoids write-back bursts that would delay the WAL's fsync */
    /* Under a small memory budget, malloc maps blocks of this size (main.c). With smaller ones a flush
     * would leave the heap full of holes, as large as the memtables were. */
    ARENA_BLOCK_BYTES = 256 << 10,
    ARENA_BLOCKS_MIN = 8,         /* of a write buffer; it is full one block before its end */
    BATCH_BYTES_KEPT = 512 << 10, /* more is kept only while batches are large */
    SMALL_BATCHES_MAX = 16,       /* in a row, before that ends */
    /* RocksDB's default of 1 MiB is mapped, faulted in and unmapped for every file. */
    FILE_BUFFER_BYTES = 128 << 10,
    JOIN_BYTES_MAX = 8 << 10, /* up to here one memcpy is cheaper than RocksDB's gathered put */
    READ_TIER_BLOCK_CACHE = 1,
    READ_TIER_PERSISTED = 2,
    /* RocksDB's info log (member/kv/LOG) gets only its header. It is the only file whose failed write RocksDB does not
     * survive: the next line trips an assertion in file/writable_file_writer.h (7.8.3), and a full disk causes both.
     * The header has the path that RocksDB was given, so the file is removed after the open.
     * Errors that matter arrive as the status of an operation; see kv_rocksdb_take_error(). */
    LOG_LEVEL_HEADER = 5,
    OPEN_BYTES = 256 << 10, /* more than any of the files that an open writes */
};

const char *const kv_rocksdb_families[FAMILY_COUNT] = {
    [KV_META] = "meta",         [KV_LATEST] = "latest", [KV_HISTORY] = "history", [KV_KEY_HISTORY] = "key_history",
    [FAMILY_FLUSH] = "default",
};

struct kv_batch {
    struct rocksdb_backend *backend;
    rocksdb_writebatch_t *writes;
    struct buf joined;
    size_t largest_bytes; /* that `writes` has held */
    unsigned small_count; /* batches since the last large one */
    bool deletes_history;
};

/* --- errors -------------------------------------------------------------------------------------------- */

/* RocksDB's status for a read that needs a file, and may not read one. */
static bool needs_file(const char *text)
{
    return kv_memory_only_is_on() && strstr(text, "Result incomplete") == text;
}

/* Takes `text`, which may be NULL: then OK. */
err_t kv_rocksdb_take_error(struct rocksdb_backend *b, const char *doing, char *text)
{
    err_t err;

    if (text == NULL)
        return OK;
    err = needs_file(text) ? ERR_BUSY : kv_faults_note(&b->faults, doing, text);
    rocksdb_free(text);
    return err;
}

static bool is_damaged(const struct kv_backend *base)
{
    return LIST_ENTRY(base, const struct rocksdb_backend, base)->faults.damaged;
}

static void note_damage(struct kv_backend *base)
{
    kv_faults_note_damage(&kv_rocksdb_self(base)->faults);
}

/* By default RocksDB counts every key comparison in thread-local storage. The count is unused, and costs a tenth of a
 * put. The level is per thread, and threads come and go, so it is set wherever the work is done. */
void kv_rocksdb_count_nothing(void)
{
    rocksdb_set_perf_level(rocksdb_disable);
}

/* orlop uses no range deletions. An iterator that looks for them ends early and without an error if the first block of
 * a file is corrupt, unless that file is the column family's first (7.8.3, fixed in 8.5). */
rocksdb_readoptions_t *kv_rocksdb_read_options_new(void)
{
    rocksdb_readoptions_t *o = rocksdb_readoptions_create();

    rocksdb_readoptions_set_ignore_range_deletions(o, 1);
    return o;
}

rocksdb_readoptions_t *kv_rocksdb_memory_options_new(void)
{
    rocksdb_readoptions_t *o = kv_rocksdb_read_options_new();

    rocksdb_readoptions_set_read_tier(o, READ_TIER_BLOCK_CACHE);
    return o;
}

/* --- batches ------------------------------------------------------------------------------------------- */

static struct kv_batch *batch_new(struct kv_backend *base)
{
    struct kv_batch *w = mem_zalloc(sizeof *w);

    w->backend = kv_rocksdb_self(base);
    w->writes = rocksdb_writebatch_create();
    return w;
}

static void batch_put(struct kv_batch *w, enum kv_table t, struct bytes key, struct bytes value)
{
    rocksdb_writebatch_put_cf(w->writes, w->backend->families[t], (const char *)key.data, key.len,
                              (const char *)value.data, value.len);
}

static void batch_put2(struct kv_batch *w, enum kv_table t, struct bytes key, struct bytes value1, struct bytes value2)
{
    const char *keys[1] = {(const char *)key.data};
    const char *values[2] = {(const char *)value1.data, (const char *)value2.data};
    size_t key_lens[1] = {key.len}, value_lens[2] = {value1.len, value2.len};

    if (value1.len + value2.len <= JOIN_BYTES_MAX) {
        buf_clear(&w->joined);
        buf_append_bytes(&w->joined, value1);
        buf_append_bytes(&w->joined, value2);
        batch_put(w, t, key, buf_bytes(&w->joined));
        return;
    }
    rocksdb_writebatch_putv_cf(w->writes, w->backend->families[t], 1, keys, key_lens, 2, values, value_lens);
}

static void batch_delete(struct kv_batch *w, enum kv_table t, struct bytes key)
{
    w->deletes_history |= t == KV_HISTORY;
    rocksdb_writebatch_delete_cf(w->writes, w->backend->families[t], (const char *)key.data, key.len);
}

/* RocksDB's clear keeps as much memory as the largest run took. Growing it again for every run would take a tenth of the CPU
 * time of a large put, so a batch of up to half a write buffer stays while the next ones need it. */
static void batch_clear(struct kv_batch *w)
{
    size_t bytes;

    (void)rocksdb_writebatch_data(w->writes, &bytes);
    w->deletes_history = false;
    if (bytes > w->largest_bytes)
        w->largest_bytes = bytes;
    w->small_count = bytes < w->largest_bytes / 4 ? w->small_count + 1 : 0;
    if (w->largest_bytes <= BATCH_BYTES_KEPT ||
        (w->largest_bytes <= w->backend->buffers.bytes_max / 2 && w->small_count < SMALL_BATCHES_MAX)) {
        rocksdb_writebatch_clear(w->writes);
        return;
    }
    rocksdb_writebatch_destroy(w->writes);
    w->writes = rocksdb_writebatch_create();
    w->largest_bytes = 0;
}

static void batch_free(struct kv_batch *w)
{
    if (w == NULL)
        return;
    rocksdb_writebatch_destroy(w->writes);
    buf_deinit(&w->joined);
    mem_free(w);
}

/* --- sizes --------------------------------------------------------------------------------------------- */

uint64_t kv_rocksdb_sum(struct rocksdb_backend *b, const char *property)
{
    uint64_t sum = 0;

    for (int f = 0; f < FAMILY_COUNT; f++) {
        uint64_t value = 0;
        if (rocksdb_property_int_cf(b->db, b->families[f], property, &value) == 0)
            sum += value;
    }
    return sum;
}

static uint64_t disk_bytes(struct kv_backend *base)
{
    return kv_rocksdb_sum(kv_rocksdb_self(base), "rocksdb.total-sst-files-size");
}

static uint64_t flush_bytes_max(struct kv_backend *base)
{
    enum { BUFFERS = 4 }; /* two tables hold values, each with a memtable that fills and one that is being flushed */
    struct rocksdb_backend *const b = kv_rocksdb_self(base);
    const uint64_t full = (uint64_t)BUFFERS * b->buffers.bytes, now = kv_rocksdb_unflushed_bytes(b);

    return now > full ? now : full;
}

bool kv_rocksdb_is_positive(struct rocksdb_backend *b, const char *property)
{
    uint64_t count = 0;

    return rocksdb_property_int(b->db, property, &count) == 0 && count > 0;
}

static bool is_flushing(struct kv_backend *base)
{
    return kv_rocksdb_is_positive(kv_rocksdb_self(base), "rocksdb.num-running-flushes");
}

/* The total size of the SST files; UINT64_MAX: see errno. *headless: there are SST files but no CURRENT file, so RocksDB would see an empty
 * database and delete them. */
uint64_t kv_rocksdb_stored_bytes(const char *path, bool *headless)
{
    DIR *dir = opendir(path);
    struct dirent *entry;
    uint64_t bytes = 0;
    struct stat st;
    bool any = false;

    *headless = false;
    if (dir == NULL)
        return UINT64_MAX;
    while ((entry = readdir(dir)) != NULL) {
        size_t len = strlen(entry->d_name);
        if (len <= 4 || strcmp(entry->d_name + len - 4, ".sst") != 0)
            continue;
        any = true;
        bytes += fstatat(dirfd(dir), entry->d_name, &st, 0) == 0 ? (uint64_t)st.st_size : 1; /* 0 means: no file */
    }
    *headless = any && faccessat(dirfd(dir), "CURRENT", F_OK, 0) != 0 && errno == ENOENT;
    closedir(dir);
    return bytes;
}

/* --- writing ------------------------------------------------------------------------------------------- */

/* Without /proc, RocksDB would write to a store that has taken its path, and delete that store's files. */
err_t kv_rocksdb_check_path(struct rocksdb_backend *b)
{
    char *text = NULL;

    if (!b->has_lost_path && kv_dir_locate(&b->dir) != KV_DIR_TAKEN)
        return OK;
    if (atomic_exchange(&b->has_lost_path, true))
        return ERR_IO;
    rocksdb_disable_file_deletions(b->db, &text);
    rocksdb_free(text); /* a read-only database refuses, and deletes nothing */
    log_error(b->faults.logger,
              "another store has taken the path of the database, and without /proc its own files cannot be reached; "
              "start again to use that store",
              F_STR("path", b->dir.own.name));
    return ERR_IO;
}

static void note_write(struct rocksdb_backend *b, const struct kv_batch *w)
{
    size_t bytes;

    (void)rocksdb_writebatch_data(w->writes, &bytes);
    atomic_fetch_add_explicit(&b->buffers.written, bytes, memory_order_relaxed);
    if (w->deletes_history)
        b->tidy.deleted_sequence = rocksdb_get_latest_sequence_number(b->db);
    b->tidy.written_bytes += bytes;
    if (b->tidy.written_bytes >= b->buffers.bytes)
        kv_rocksdb_tend_level0(b);
}

static err_t try_write_batch(struct kv_backend *base, struct kv_batch *w)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    err_t err;

    if (is_damaged(base))
        return ERR_CORRUPT;
    if (kv_rocksdb_check_path(b) != OK)
        return ERR_IO;
    kv_rocksdb_count_nothing();
    err = kv_rocksdb_try_write(b, "write", w->writes);
    if (err == OK)
        note_write(b, w);
    return err;
}

static err_t write_batch(struct kv_backend *base, struct kv_batch *w)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    err_t err = try_write_batch(base, w);

    if (err != ERR_BUSY)
        return err;
    b->stalled_ms -= (int64_t)clock_coarse_ms();
    base->is_stalled = true;
    err = kv_rocksdb_write_after_stall(b, "write", w->writes);
    base->is_stalled = false;
    b->stalled_ms += (int64_t)clock_coarse_ms();
    if (err == OK)
        note_write(b, w);
    return err;
}

/* --- point reads and snapshots ------------------------------------------------------------------------- */

static struct bytes slice_bytes(const rocksdb_pinnableslice_t *slice)
{
    size_t len;
    const char *data = rocksdb_pinnableslice_value(slice, &len);

    return bytes_of(data, len);
}

static err_t get_once(struct rocksdb_backend *b, const rocksdb_readoptions_t *options, int family, struct bytes key,
                      rocksdb_pinnableslice_t **out)
{
    struct kv_block_count before;
    bool counted = kv_blocks_begin_get(&before);
    rocksdb_pinnableslice_t *slice;
    char *text = NULL;

    slice = rocksdb_get_pinned_cf(b->db, options, b->families[family], (const char *)key.data, key.len, &text);
    if (counted)
        kv_blocks_end_get(&b->blocks, before);
    if (text != NULL)
        return kv_rocksdb_take_error(b, "get", text);
    if (slice == NULL)
        return ERR_NOT_FOUND;
    /* For a file that is not open, RocksDB 7.8.3 reports no error but an empty value, which stands for "may exist". */
    if (slice_bytes(slice).len == 0 && kv_memory_only_is_on()) {
        rocksdb_pinnableslice_destroy(slice);
        return ERR_BUSY;
    }
    *out = slice;
    return OK;
}

static err_t get_pinned(struct rocksdb_backend *b, const rocksdb_readoptions_t *options, int family, struct bytes key,
                        rocksdb_pinnableslice_t **out)
{
    err_t err = get_once(b, options, family, key, out), known = OK;

    for (unsigned tries = 0; err == ERR_IO && options == b->read_options && known == OK; tries++) {
        known = kv_faults_wait(&b->faults, tries);
        err = known == OK ? get_once(b, options, family, key, out) : known;
    }
    return err;
}

err_t kv_rocksdb_get_with(struct rocksdb_backend *b, const rocksdb_readoptions_t *options, int family, struct bytes key,
                          struct buf *value)
{
    rocksdb_pinnableslice_t *slice = NULL;
    err_t err = get_pinned(b, options, family, key, &slice);

    if (err != OK)
        return err;
    buf_append_bytes(value, slice_bytes(slice));
    rocksdb_pinnableslice_destroy(slice);
    return OK;
}

static const rocksdb_readoptions_t *options_of(const struct rocksdb_backend *b, const struct kv_snapshot *snap)
{
    if (snap == NULL)
        return b->read_options;
    return kv_memory_only_is_on() ? snap->memory_options : snap->read_options;
}

static err_t get(struct kv_backend *base, const struct kv_snapshot *snap, enum kv_table t, struct bytes key,
                 struct buf *value)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);

    return kv_rocksdb_get_with(b, options_of(b, snap), (int)t, key, value);
}

static err_t get_arena(struct kv_backend *base, const struct kv_snapshot *snap, enum kv_table t, struct bytes key,
                       struct arena *arena, struct bytes *value)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    rocksdb_pinnableslice_t *slice = NULL;
    err_t err = get_pinned(b, options_of(b, snap), (int)t, key, &slice);

    if (err != OK)
        return err;
    *value = arena_copy(arena, slice_bytes(slice));
    rocksdb_pinnableslice_destroy(slice);
    return OK;
}

static err_t get_persisted(struct kv_backend *base, enum kv_table t, struct bytes key, struct buf *value)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);

    if (kv_faults_look(&b->faults) == ERR_CORRUPT)
        return ERR_CORRUPT;
    if (kv_rocksdb_may_do_upkeep(b))
        kv_rocksdb_tend_memory(b); /* background maintenance calls this every second */
    return kv_rocksdb_get_with(b, b->persisted_options, (int)t, key, value);
}

/* Every run takes a snapshot, at about the time that the previous one is released, so the wrapper is reused. */
static struct kv_snapshot *snapshot(struct kv_backend *base)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    struct kv_snapshot *s = atomic_exchange(&b->spare_snapshot, NULL);

    if (s == NULL) {
        s = mem_zalloc(sizeof *s);
        s->read_options = kv_rocksdb_read_options_new();
        s->memory_options = kv_rocksdb_memory_options_new();
    }
    s->snapshot = rocksdb_create_snapshot(b->db);
    rocksdb_readoptions_set_snapshot(s->read_options, s->snapshot);
    rocksdb_readoptions_set_snapshot(s->memory_options, s->snapshot);
    return s;
}

static void snapshot_destroy(struct kv_snapshot *s)
{
    if (s == NULL)
        return;
    rocksdb_readoptions_destroy(s->read_options);
    rocksdb_readoptions_destroy(s->memory_options);
    mem_free(s);
}

static void snapshot_free(struct kv_backend *base, struct kv_snapshot *s)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);

    if (s == NULL)
        return;
    rocksdb_release_snapshot(b->db, s->snapshot);
    snapshot_destroy(atomic_exchange(&b->spare_snapshot, s));
}

static void postpone_resizing(struct kv_backend *base, bool on)
{
    kv_rocksdb_self(base)->postpones_resizing = on;
}

/* --- open and close ------------------------------------------------------------------------------------ */

static void stop_jobs(struct rocksdb_backend *b)
{
    if (b->db != NULL)
        (void)!kv_rocksdb_check_path(b);
    b->merger.job.should_stop = true;
    job_stop(&b->flusher);
    if (job_is_running(&b->merger.job))
        rocksdb_disable_manual_compaction(b->db); /* also ends the one that runs */
    job_stop(&b->merger.job);
}

static void freeze(struct kv_backend *base)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);

    if (b->is_frozen)
        return;
    stop_jobs(b);
    b->is_frozen = true;
    rocksdb_cancel_all_background_work(b->db, 1);
}

static void backend_close(struct kv_backend *base)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);

    /* RocksDB 9 checks its MANIFEST by path when it closes, and would write a new one into the other store. */
    if (b->db != NULL && kv_rocksdb_check_path(b) != OK)
        freeze(base);
    if (b->is_frozen) /* otherwise the process is ending, and closing needs the thread pools */
        return;
    stop_jobs(b);
    read_ahead_free(b->read_ahead);
    /* RocksDB asserts that no handle outlives the database. */
    for (int f = 0; f < FAMILY_COUNT; f++)
        if (b->families[f] != NULL)
            rocksdb_column_family_handle_destroy(b->families[f]);
    if (b->db != NULL)
        rocksdb_close(b->db);
    rocksdb_writeoptions_destroy(b->write_options);
    rocksdb_readoptions_destroy(b->read_options);
    rocksdb_readoptions_destroy(b->persisted_options);
    rocksdb_compactoptions_destroy(b->compact_options);
    snapshot_destroy(b->spare_snapshot);
    kv_faults_deinit(&b->faults);
    kv_blocks_deinit(&b->blocks);
    job_stop(&b->records.closer);
    record_reader_free(b->records.reader);
    pthread_mutex_destroy(&b->records.listing);
    pthread_mutex_destroy(&b->flush_lock);
    kv_dir_close(&b->dir);
    mem_free(b);
}

static const struct kv_backend_ops rocksdb_ops = {
    .batch_new = batch_new,
    .batch_put = batch_put,
    .batch_put2 = batch_put2,
    .batch_delete = batch_delete,
    .batch_clear = batch_clear,
    .batch_free = batch_free,
    .write = write_batch,
    .try_write = try_write_batch,
    .bulk_new = kv_rocksdb_bulk_new,
    .bulk_put = kv_rocksdb_bulk_put,
    .bulk_finish = kv_rocksdb_bulk_finish,
    .bulk_free = kv_rocksdb_bulk_free,
    .get = get,
    .get_arena = get_arena,
    .get_record = kv_rocksdb_get_record,
    .release_record = kv_rocksdb_release_record,
    .get_persisted = get_persisted,
    .snapshot = snapshot,
    .snapshot_free = snapshot_free,
    .iter_new = kv_rocksdb_iter_new,
    .iter_once = kv_rocksdb_iter_once,
    .iter_seek = kv_rocksdb_iter_seek,
    .iter_seek_last = kv_rocksdb_iter_seek_last,
    .iter_seek_before = kv_rocksdb_iter_seek_before,
    .iter_next = kv_rocksdb_iter_next,
    .iter_prev = kv_rocksdb_iter_prev,
    .iter_valid = kv_rocksdb_iter_valid,
    .iter_key = kv_rocksdb_iter_key,
    .iter_value = kv_rocksdb_iter_value,
    .iter_error = kv_rocksdb_iter_error,
    .iter_read_files = kv_rocksdb_iter_read_files,
    .iter_free = kv_rocksdb_iter_free,
    .flush = kv_rocksdb_flush,
    .flush_soon = kv_rocksdb_flush_soon,
    .is_flushing = is_flushing,
    .tidy = kv_rocksdb_tidy,
    .settle = kv_rocksdb_settle,
    .postpone_resizing = postpone_resizing,
    .backlog = kv_rocksdb_backlog,
    .compact_tables = kv_rocksdb_compact_tables,
    .disk_bytes = disk_bytes,
    .flush_bytes_max = flush_bytes_max,
    .space_needs = kv_rocksdb_space_needs,
    .verify = kv_rocksdb_verify,
    .is_damaged = is_damaged,
    .note_damage = note_damage,
    .checkpoint = kv_rocksdb_checkpoint,
    .freeze = freeze,
    .close = backend_close,
};

static size_t file_bytes(const struct rocksdb_backend_options *from)
{
    return from->file_bytes != 0 ? from->file_bytes : KV_FILE_BYTES;
}

static size_t arena_block_bytes(size_t write_buffer_bytes)
{
    return min_size(ARENA_BLOCK_BYTES, write_buffer_bytes / ARENA_BLOCKS_MIN);
}

/* Options that have no function in the C API.
 *   hint    An insert searches from the position of the previous one, which in history is its predecessor. The
 *           marker, whose key is empty, needs its own hint: otherwise the two would alternate, and each insert
 *           would search from the start.
 *   allow   RocksDB would preallocate 70 MB for each file that a compaction writes, however small.
 *   2pc     A compaction that finds the disk full then ends all writing. Otherwise writes would go on, and before RocksDB 8.7
 *           the next atomic flush would make every later one hang, and the close too.
 *   io      The last iterator of an obsolete file would delete it, on the event loop.
 *   flush   kv_backend.h: close_as_is */
static rocksdb_options_t *options_by_name(bool close_as_is)
{
    rocksdb_options_t *defaults = rocksdb_options_create(), *o = rocksdb_options_create();
    char text[256], *refusal = NULL;

    snprintf(text, sizeof text,
             "memtable_insert_with_hint_prefix_extractor=fixed:1;allow_fallocate=false;"
             "allow_2pc=true;avoid_unnecessary_blocking_io=true;avoid_flush_during_shutdown=%s",
             close_as_is ? "true" : "false");
    rocksdb_get_options_from_string(defaults, text, o, &refusal);
    rocksdb_free(refusal);
    rocksdb_options_destroy(defaults);
    return o;
}

static void create_nice_threads(void *env)
{
    (void)!nice(COMPACTION_NICE); /* on Linux, of this thread and those that it creates */
    rocksdb_env_set_low_priority_background_threads(env, COMPACTION_THREADS);
}

/* Requests get the CPU before compactions. RocksDB itself offers only nice 19, which an unprivileged process cannot undo: on
 * busy cores, a close would wait for seconds for the running compaction. */
static void start_compaction_threads(rocksdb_env_t *env)
{
    struct job creator = {0};

    if (rocksdb_env_get_low_priority_background_threads(env) < COMPACTION_THREADS &&
        job_start(&creator, "nice", create_nice_threads, env))
        job_stop(&creator);
}

static rocksdb_options_t *make_options(const struct rocksdb_backend *b, const struct rocksdb_backend_options *from,
                                       int family)
{
    rocksdb_options_t *o = options_by_name(from->close_as_is);
    rocksdb_env_t *env = rocksdb_create_default_env();

    rocksdb_options_set_create_if_missing(o, from->create && !b->has_files);
    rocksdb_options_set_create_missing_column_families(o, 1);
    rocksdb_options_set_atomic_flush(o, 1);
    rocksdb_options_set_max_background_jobs(o, BACKGROUND_JOBS);
    rocksdb_options_set_bytes_per_sync(o, BYTES_PER_SYNC);
    rocksdb_options_set_writable_file_max_buffer_size(o, FILE_BUFFER_BYTES);
    rocksdb_options_set_write_buffer_size(o, b->buffers.bytes);
    rocksdb_options_set_max_write_buffer_number(o, kv_buffers_count(&b->buffers, b->buffers.bytes));
    rocksdb_options_set_target_file_size_base(o, file_bytes(from));
    rocksdb_options_set_max_compaction_bytes(o, (uint64_t)KV_COMPACTION_BYTES_MAX);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 1);
    rocksdb_options_set_max_open_files(o, (int)descriptors_of_process().tables);
    rocksdb_options_set_max_file_opening_threads(o, OPENING_THREADS);
    rocksdb_options_set_arena_block_size(o, arena_block_bytes(b->buffers.bytes));
    rocksdb_options_set_allow_concurrent_memtable_write(o, 0); /* one writer; saves its atomics */
    rocksdb_options_set_skip_stats_update_on_db_open(o, 1);
#ifdef HAVE_SKIP_CHECKING_SST_FILE_SIZES /* removed in RocksDB 11 */
    rocksdb_options_set_skip_checking_sst_file_sizes_on_db_open(o, 1);
#endif
    rocksdb_options_set_stats_dump_period_sec(o, 0); /* no wake-ups while idle */
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    rocksdb_options_set_info_log_level(o, LOG_LEVEL_HEADER);
    rocksdb_options_set_keep_log_file_num(o, 2);
    rocksdb_options_set_max_manifest_file_size(o, 4 << 20);
    if (kv_rocksdb_compaction_may_lag(b->buffers.bytes_max)) {
        /* RocksDB starts the second compaction only when level 0 grows, as it does while history is rewritten. */
        rocksdb_options_set_max_background_jobs(o, 1 + COMPACTION_THREADS);
        start_compaction_threads(env);
    }
    rocksdb_options_set_env(o, env);
    rocksdb_env_destroy(env);
    kv_rocksdb_set_compression(o);
    kv_rocksdb_set_merging(o, family, b->buffers.bytes_max);
    if (family < KV_TABLE_COUNT && b->is_paused[family])
        rocksdb_options_set_disable_auto_compactions(o, 1);
    kv_rocksdb_set_table_options(o, family, b->blocks.cache, b->large);
    if (family == FAMILY_FLUSH)
        kv_rocksdb_disable_recovery(b, o);
    return o;
}

static struct rocksdb_backend *backend_new(const struct rocksdb_backend_options *from)
{
    struct rocksdb_backend *b = mem_zalloc(sizeof *b);

    b->base.ops = &rocksdb_ops;
    kv_faults_init(&b->faults, from->logger);
    pthread_mutex_init(&b->flush_lock, NULL);
    b->faults.dir = &b->dir;
    b->file_bytes = file_bytes(from);
    kv_blocks_init(&b->blocks, from->cache_bytes, clock_coarse_ms());
    kv_buffers_init(&b->buffers, from->write_buffer_bytes, clock_coarse_ms());
    b->records.reader = record_reader_new(from->record_bytes, descriptors_of_process().records);
    pthread_mutex_init(&b->records.listing, NULL);
    b->write_options = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(b->write_options, 1);
    rocksdb_writeoptions_set_no_slowdown(b->write_options, 1);
    b->read_options = kv_rocksdb_read_options_new();
    b->persisted_options = kv_rocksdb_read_options_new();
    rocksdb_readoptions_set_read_tier(b->persisted_options, READ_TIER_PERSISTED);
    b->compact_options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(b->compact_options, 0);
    return b;
}

static bool is_wal_name(const char *name)
{
    size_t digits = strspn(name, "0123456789");

    return digits > 0 && strcmp(name + digits, ".log") == 0;
}

/* RocksDB creates a WAL file at every open, although nothing is written to it, and removes it after the next flush. A
 * member that is repeatedly killed before it flushes would leave one each time. An empty file holds nothing that the
 * open needs, and any other is left to RocksDB. A failed removal does no harm. */
static void remove_empty_wals(const char *path)
{
    DIR *dir = opendir(path);
    struct dirent *entry;
    struct stat st;

    if (dir == NULL)
        return;
    while ((entry = readdir(dir)) != NULL)
        if (is_wal_name(entry->d_name) && fstatat(dirfd(dir), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISREG(st.st_mode) && st.st_size == 0)
            (void)unlinkat(dirfd(dir), entry->d_name, 0);
    closedir(dir);
}

/* A missing directory is reported as RocksDB would: by the first file that it reads. */
static err_t open_directory(struct rocksdb_backend *b, const struct rocksdb_backend_options *from, char *report,
                            size_t report_size)
{
    int error = kv_dir_open(&b->dir, from->disk, from->path, !from->read_only);
    uint64_t bytes = 0;
    bool headless = false;

    if (error == 0 && access(b->dir.own.path, F_OK) != 0 && err_passes(err_of_errno(errno)))
        error = errno;
    if (error == 0 && kv_dir_locate(&b->dir) != KV_DIR_IN_PLACE) {
        snprintf(report, report_size, "%s was moved, and without /proc it cannot be reached: move it back",
                 b->dir.own.name);
        return ERR_IO;
    }
    if (error == 0)
        bytes = kv_rocksdb_stored_bytes(b->dir.own.path, &headless);
    if (bytes == UINT64_MAX) {
        error = err_passes(err_of_errno(errno)) ? errno : 0; /* RocksDB reports the others */
        bytes = 0;
    }
    b->large = kv_blocks_hold_indexes(&b->blocks, bytes);
    b->has_files = bytes > 0; /* so it is not created anew; see denies_seen_files() */
    b->reserve_bytes = from->reserve_bytes;
    kv_rocksdb_pause_before_open(b, bytes);
    if (headless || error == ENOENT) {
        snprintf(report, report_size, "%s/CURRENT: %s", b->dir.own.name, strerror(ENOENT));
        return ERR_CORRUPT;
    }
    if (error == 0)
        return OK;
    snprintf(report, report_size, "%s: %s", b->dir.own.name, strerror(error));
    return err_of_errno(error);
}

/* RocksDB aborts if it cannot write the header of its info log; see LOG_LEVEL_HEADER. */
static err_t check_writable(struct rocksdb_backend *b, char *report, size_t report_size)
{
    const err_t err = kv_rocksdb_probe(b, OPEN_BYTES);

    if (!err_passes(err))
        return OK; /* RocksDB's own message names the file */
    snprintf(report, report_size, "cannot write to %s: %s", b->dir.own.name, err_text(err));
    return err;
}

/* RocksDB takes a file or a directory that it may not look at for a missing one. */
static bool denies_seen_files(const struct rocksdb_backend *b, const char *text)
{
    static const char *const phrases[] = {"(create_if_missing is false)", "exists but is not a directory",
                                          "wal_dir not found"};
    bool denies = strcmp(text, "NotFound: ") == 0 ||
                  (strstr(text, "Can't list files in ") != NULL && strstr(text, ": NotFound") != NULL);

    for (size_t i = 0; i < ARRAY_LEN(phrases); i++)
        denies |= strstr(text, phrases[i]) != NULL;
    return denies && b->has_files;
}

/* The error number of a shortage that RocksDB has not named in `text`; 0: there is none. */
static int hidden_shortage(struct rocksdb_backend *b, const char *text)
{
    struct kv_fault_place place;
    bool headless;

    if (err_passes(kv_fault_kind(text, &place)))
        return 0;
    if (access(b->dir.own.path, F_OK) != 0 || kv_rocksdb_stored_bytes(b->dir.own.path, &headless) == UINT64_MAX)
        return err_passes(err_of_errno(errno)) ? errno : 0;
    return denies_seen_files(b, text) ? EACCES : 0;
}

/* Takes `text`. A shortage must not be taken for damage, because the database would then be set aside. */
static err_t explain_failed_open(struct rocksdb_backend *b, char *text, char *report, size_t report_size)
{
    const int error = hidden_shortage(b, text);

    if (error != 0) {
        snprintf(report, report_size, "%s: %s", b->dir.own.name, strerror(error));
        rocksdb_free(text);
        return err_of_errno(error);
    }
    kv_fault_words(text, report, report_size);
    kv_dir_name_files(&b->dir, report, report_size);
    return kv_rocksdb_take_error(b, "open", text);
}

static void open_database(struct rocksdb_backend *b, const struct rocksdb_backend_options *from,
                          rocksdb_options_t *const options[FAMILY_COUNT], char **text)
{
    const rocksdb_options_t *const *of_families = (const rocksdb_options_t *const *)options;

    if (from->read_only)
        b->db = rocksdb_open_for_read_only_column_families(options[FAMILY_FLUSH], b->dir.own.path, FAMILY_COUNT,
                                                           kv_rocksdb_families, of_families, b->families, 0, text);
    else
        b->db = rocksdb_open_column_families(options[FAMILY_FLUSH], b->dir.own.path, FAMILY_COUNT, kv_rocksdb_families,
                                             of_families, b->families, text);
    if (!from->read_only && b->dir.own.fd >= 0)
        (void)unlinkat(b->dir.own.fd, "LOG", 0); /* see LOG_LEVEL_HEADER */
}

err_t rocksdb_backend_open(const struct rocksdb_backend_options *from, char *report, size_t report_size,
                           struct kv_backend **out)
{
    struct rocksdb_backend *b = backend_new(from);
    rocksdb_options_t *options[FAMILY_COUNT];
    char *text = NULL;
    err_t err = open_directory(b, from, report, report_size);

    if (err == OK && !from->read_only)
        err = check_writable(b, report, report_size);
    if (err != OK)
        goto fail;
    if (!thread_can_start(THREADS_OF_OPEN)) { /* RocksDB would throw an exception, which C cannot catch */
        snprintf(report, report_size, "cannot start the database's threads: " THREAD_SHORTAGE);
        err = ERR_NO_MEMORY; /* it passes, and is no sign of damage */
        goto fail;
    }
    for (int f = 0; f < FAMILY_COUNT; f++)
        options[f] = make_options(b, from, f);
    if (!from->read_only)
        remove_empty_wals(b->dir.own.path);
    open_database(b, from, options, &text);
    for (int f = 0; f < FAMILY_COUNT; f++)
        rocksdb_options_destroy(options[f]);
    if (text != NULL) {
        err = explain_failed_open(b, text, report, report_size);
        goto fail;
    }
    err = kv_rocksdb_load_flush_count(b);
    if (err != OK) {
        snprintf(report, report_size, "cannot read the flush counter: %s", err_text(err));
        goto fail;
    }
    if (from->page_cache_bytes > 0)
        kv_rocksdb_read_ahead(b, from->page_cache_bytes);
    *out = &b->base;
    return OK;

fail:
    backend_close(&b->base);
    return err;
}
