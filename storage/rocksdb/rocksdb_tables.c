/* The options of SST files, and bulk loading by ingesting external files. */
#include "storage/rocksdb/rocksdb_private.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "storage/rocksdb/kv_table_file.h"

enum {
    BLOCK_BYTES = 16 << 10, /* the in-memory index is a quarter of the size that 4 KiB gives */
    /* A list reads one block of history for each reference, because neighbouring keys have distant revisions. A block ends
     * before the record that would overfill it, so a value of 4 KiB or more is read and decompressed alone. */
    HISTORY_BLOCK_BYTES = 8 << 10,
    HISTORY_BLOCK_UNUSED_PERCENT_MAX = 75,
    BLOOM_BITS = 10,
    RESTART_INTERVAL = 4, /* in blocks of latest: less to decode per lookup */
    /* The index is a third of the size that 1 gives. The hash index in the data blocks makes up for the slower
     * search. */
    INDEX_RESTART_INTERVAL = 4,
    BINARY_AND_HASH = rocksdb_block_based_table_data_block_index_type_binary_search_and_hash,
    INDEX_IN_PIECES = rocksdb_block_based_table_index_type_two_level_index_search,
    /* The number of level-0 files that triggers a compaction. */
    YOUNG_FILES = 8,
    /* Writes stop at this many level-0 files, and stall at five sixths of that. The pacer slows them earlier. */
    YOUNG_FILES_STOP_MIN = 15,
    YOUNG_FILES_STOP_MAX = 60,
    /* The first level takes level 0 whole, so it is rewritten each time. Rows of key_history are small and many:
     * RocksDB's default of 256 MiB would hold ten million. */
    KEY_HISTORY_LEVEL_BYTES = 32 << 20,
    CHECKSUM_XXH3 = 4,
    /* In a bulk load, LZ4 costs as much as everything else. It is skipped where it saves nothing, except for an
     * occasional small file that tests it again. */
    ASKING_BYTES = 4 << 20,
    PLAIN_FILES = 8,
};
/* From this size on, a member with the usual memory budget uses partitioned indexes and filters too. */
static const uint64_t large_fill_bytes = 3ull << 30;

/* As a fraction of the write buffer. 4 MiB hold about 10,000 rows, which gives about 30 bits per row. Saves a search of
 * the skip list. */
#define MEMTABLE_BLOOM_RATIO 0.01

/* The table options take their own reference to the cache, the family options one to the table
 * options. */
void kv_rocksdb_set_table_options(rocksdb_options_t *o, int family, rocksdb_cache_t *cache, bool large)
{
    rocksdb_block_based_table_options_t *t = rocksdb_block_based_options_create();

    rocksdb_block_based_options_set_format_version(t, KV_TABLE_FORMAT);
    rocksdb_block_based_options_set_checksum(t, CHECKSUM_XXH3);
    rocksdb_block_based_options_set_block_size(t, BLOCK_BYTES);
    rocksdb_block_based_options_set_block_cache(t, cache);
    rocksdb_block_based_options_set_index_block_restart_interval(t, INDEX_RESTART_INTERVAL);
    if (large) {
        rocksdb_block_based_options_set_index_type(t, INDEX_IN_PIECES);
        rocksdb_block_based_options_set_partition_filters(t, 1);
        /* Every lookup checks the level-0 files. */
        rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(t, 1);
    }
    if (family == KV_LATEST) {
        /* Every get and every put looks one key up here, and half of the time it is new. */
        rocksdb_block_based_options_set_filter_policy(t, rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS));
        rocksdb_block_based_options_set_block_restart_interval(t, RESTART_INTERVAL);
        rocksdb_block_based_options_set_data_block_index_type(t, BINARY_AND_HASH);
        rocksdb_options_set_memtable_whole_key_filtering(o, 1);
        rocksdb_options_set_memtable_prefix_bloom_size_ratio(o, MEMTABLE_BLOOM_RATIO);
    }
    if (family == KV_HISTORY) {
        /* A reference is looked up in every newer file first, and the deletions of a compaction make their ranges wide. What
         * reaches the last level is there, so that level needs no filter. */
        rocksdb_block_based_options_set_filter_policy(t, rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS));
        rocksdb_options_set_optimize_filters_for_hits(o, 1);
        rocksdb_block_based_options_set_block_size(t, HISTORY_BLOCK_BYTES);
        rocksdb_block_based_options_set_block_size_deviation(t, HISTORY_BLOCK_UNUSED_PERCENT_MAX);
    }
    rocksdb_options_set_block_based_table_factory(o, t);
    rocksdb_block_based_options_destroy(t);
}

/* Compresses even level-0 files, which are rewritten soon: the extra bytes would cost the disk more than LZ4 costs the
 * CPU, and values of one kind, such as Kubernetes objects, have much in common. */
void kv_rocksdb_set_compression(rocksdb_options_t *o)
{
    rocksdb_options_set_compression(o, rocksdb_lz4_compression);
}

/* A compaction or a scan holds one block of each overlapping level-0 file, and a block is as large as its largest value. So
 * a small memory budget, which the write buffer stands for, allows fewer such files. */
static int young_files_max(int family, size_t write_buffer_bytes)
{
    enum { BUFFER_BYTES_PER_FILE = 128 << 10 };
    const size_t files = write_buffer_bytes / BUFFER_BYTES_PER_FILE;

    if (family == KV_HISTORY || files > YOUNG_FILES_STOP_MAX)
        return YOUNG_FILES_STOP_MAX;
    return files < YOUNG_FILES_STOP_MIN ? YOUNG_FILES_STOP_MIN : (int)files;
}

bool kv_rocksdb_compaction_may_lag(size_t write_buffer_bytes)
{
    return young_files_max(KV_LATEST, write_buffer_bytes) == YOUNG_FILES_STOP_MAX;
}

static int stalling_files(int family, size_t write_buffer_bytes)
{
    return young_files_max(family, write_buffer_bytes) * 5 / 6;
}

/* A compaction rewrites all of a small column family, and twice the default number of level-0 files halves that cost.
 * Their filters let a get read only one of them. The largest write buffers stand for a large database, where it is halved again. */
static int due_files(int family, size_t write_buffer_bytes)
{
    enum { LARGE_BUFFER_BYTES = 32 << 20 };

    if (family == KV_HISTORY)
        return KV_HISTORY_LEVEL0_FILES;
    return write_buffer_bytes < LARGE_BUFFER_BYTES ? YOUNG_FILES : 2 * YOUNG_FILES;
}

void kv_rocksdb_set_merging(rocksdb_options_t *o, int family, size_t write_buffer_bytes)
{
    rocksdb_options_set_level0_file_num_compaction_trigger(o, due_files(family, write_buffer_bytes));
    rocksdb_options_set_level0_slowdown_writes_trigger(o, stalling_files(family, write_buffer_bytes));
    rocksdb_options_set_level0_stop_writes_trigger(o, young_files_max(family, write_buffer_bytes));
    if (family == KV_KEY_HISTORY)
        rocksdb_options_set_max_bytes_for_level_base(o, KEY_HISTORY_LEVEL_BYTES);
    if (family == KV_HISTORY)
        kv_rocksdb_set_history_merging(o, write_buffer_bytes);
}

uint64_t kv_rocksdb_level0_files(struct rocksdb_backend *b, enum kv_table t)
{
    char *text = rocksdb_property_value_cf(b->db, b->families[t], "rocksdb.num-files-at-level0");
    const uint64_t count = text == NULL ? 0 : strtoull(text, NULL, 10);

    rocksdb_free(text);
    return count;
}

void kv_rocksdb_backlog(struct kv_backend *base, struct kv_backlog *out)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    const int64_t stalled_ms = b->stalled_ms;

    *out =
        (struct kv_backlog){.pending_bytes = b->merger.left_bytes,
                            .stalled_ms = (uint64_t)(stalled_ms + (stalled_ms < 0 ? (int64_t)clock_coarse_ms() : 0))};
    for (enum kv_table t = 0; t < KV_TABLE_COUNT; t++) {
        const uint64_t files = kv_rocksdb_level0_files(b, t), due = (uint64_t)due_files((int)t, b->buffers.bytes_max);
        const uint64_t limit = (uint64_t)stalling_files((int)t, b->buffers.bytes_max);
        uint64_t bytes = 0;

        if (files > due)
            out->percent = (unsigned)max_u64(out->percent, 100 * (min_u64(files, limit) - due) / (limit - due));
        if (t != KV_HISTORY)
            (void)rocksdb_property_int_cf(b->db, b->families[t], "rocksdb.estimate-pending-compaction-bytes", &bytes);
        out->pending_bytes += bytes;
        out->level0_files = max_u64(out->level0_files, files);
    }
}

/* --- bulk loading ---------------------------------------------------------------------------------------- */

struct kv_bulk {
    struct rocksdb_backend *backend;
    enum kv_table table;
    rocksdb_sstfilewriter_t *compressing, *plain;
    unsigned plain_files; /* uncompressed files to write before compression is tested again */
    bool saves;           /* the last test showed that compression saves space */
    /* Of the file being written: in the database directory, under a name that RocksDB does not use. */
    char *path;
    size_t bytes;
    uint64_t filled; /* bytes of the files before it */
    bool open;
    bool large; /* see kv_blocks_hold_indexes() */
};

static rocksdb_sstfilewriter_t *writer_new(enum kv_table t, bool compressing, bool large)
{
    rocksdb_envoptions_t *env = rocksdb_envoptions_create();
    rocksdb_options_t *o = rocksdb_options_create();
    rocksdb_sstfilewriter_t *w;

    if (compressing)
        kv_rocksdb_set_compression(o);
    else
        rocksdb_options_set_compression(o, rocksdb_no_compression);
    kv_rocksdb_set_table_options(o, (int)t, NULL, large);
    w = rocksdb_sstfilewriter_create(env, o);
    rocksdb_options_destroy(o);
    rocksdb_envoptions_destroy(env);
    return w;
}

static void make_writers(struct kv_bulk *f, bool large)
{
    f->compressing = writer_new(f->table, true, large);
    f->plain = writer_new(f->table, false, large);
    f->large = large;
}

static void destroy_writers(struct kv_bulk *f)
{
    rocksdb_sstfilewriter_destroy(f->compressing);
    rocksdb_sstfilewriter_destroy(f->plain);
}

struct kv_bulk *kv_rocksdb_bulk_new(struct kv_backend *base, enum kv_table t)
{
    struct kv_bulk *f = mem_zalloc(sizeof *f);
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    struct buf path = {0};

    f->backend = b;
    f->table = t;
    make_writers(f, b->large);
    buf_printf(&path, "%s/%s.bulk", b->dir.own.path, kv_rocksdb_families[t]);
    buf_append_byte(&path, 0);
    f->path = (char *)path.data;
    return f;
}

static rocksdb_sstfilewriter_t *writer_of(const struct kv_bulk *f)
{
    return f->plain_files > 0 ? f->plain : f->compressing;
}

static bool is_full(const struct kv_bulk *f)
{
    bool asks = f->plain_files == 0 && !f->saves;

    return f->bytes >= (asks ? ASKING_BYTES : f->backend->file_bytes);
}

static void choose_writer(struct kv_bulk *f)
{
    uint64_t bytes;

    if (f->plain_files > 0) {
        f->plain_files--;
        return;
    }
    rocksdb_sstfilewriter_file_size(f->compressing, &bytes);
    f->saves = bytes < f->bytes - f->bytes / 8;
    f->plain_files = f->saves ? 0 : PLAIN_FILES;
}

/* *refused: the file system does not allow the hard link, which is not an error. */
static err_t ingest(struct kv_bulk *f, bool move, bool *refused)
{
    struct rocksdb_backend *b = f->backend;
    rocksdb_ingestexternalfileoptions_t *o = rocksdb_ingestexternalfileoptions_create();
    const char *files[1] = {f->path};
    char *text = NULL;

    rocksdb_ingestexternalfileoptions_set_move_files(o, move);
    rocksdb_ingest_external_file_cf(b->db, b->families[f->table], files, 1, o, &text);
    rocksdb_ingestexternalfileoptions_destroy(o);
    *refused = text != NULL && kv_rocksdb_link_refused(text);
    if (!*refused)
        return kv_rocksdb_take_error(b, "ingest", text);
    rocksdb_free(text);
    return OK;
}

/* Finishes the file, and ingests it into the column family. */
static err_t end_file(struct kv_bulk *f)
{
    char *text = NULL;
    bool refused = false;
    err_t err;

    rocksdb_sstfilewriter_finish(writer_of(f), &text); /* and syncs it */
    err = kv_rocksdb_take_error(f->backend, "finish a file", text);
    if (err == OK)
        err = ingest(f, true, &refused);
    if (err == OK && refused)
        err = ingest(f, false, &refused);
    unlink(f->path); /* unless it was moved */
    if (err == OK)
        choose_writer(f);
    f->open = false;
    f->filled += f->bytes;
    f->bytes = 0;
    if (!f->large && f->filled >= large_fill_bytes) {
        destroy_writers(f);
        make_writers(f, true);
    }
    return err;
}

err_t kv_rocksdb_bulk_put(struct kv_bulk *f, struct bytes key, struct bytes value)
{
    char *text = NULL;
    err_t err = is_full(f) ? end_file(f) : OK;

    if (err == OK && !f->open) {
        kv_rocksdb_count_nothing();
        rocksdb_sstfilewriter_open(writer_of(f), f->path, &text);
        err = kv_rocksdb_take_error(f->backend, "create a file", text);
        f->open = err == OK;
    }
    if (err != OK)
        return err;
    f->bytes += key.len + value.len;
    rocksdb_sstfilewriter_put(writer_of(f), (const char *)key.data, key.len, (const char *)value.data, value.len,
                              &text);
    return kv_rocksdb_take_error(f->backend, "fill", text);
}

err_t kv_rocksdb_bulk_finish(struct kv_bulk *f)
{
    return f->open ? end_file(f) : OK;
}

void kv_rocksdb_bulk_free(struct kv_bulk *f)
{
    if (f == NULL)
        return;
    destroy_writers(f);
    if (f->open)
        unlink(f->path);
    mem_free(f->path);
    mem_free(f);
}
