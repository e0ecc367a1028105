/* rocksdb_private -- the open database, shared only by the files of the RocksDB backend.
 *
 *   rocksdb_backend  open, close, batches, single rows     rocksdb_files   flush, checkpoints, verification
 *   rocksdb_iter     iterators                             rocksdb_tables  SST file options, and bulk loading
 *   rocksdb_memory   sizes of cache and write buffers      rocksdb_records single records of history
 *   rocksdb_merge    compactions for space and lists       rocksdb_history the compactions of history
 *   rocksdb_space    the disk space that compactions need  rocksdb_write   stalls, and failed flushes
 *
 * RocksDB's own functions are called rocksdb_*; ours kv_rocksdb_*. */
#ifndef ORLOP_STORAGE_ROCKSDB_PRIVATE_H
#define ORLOP_STORAGE_ROCKSDB_PRIVATE_H

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <string.h>

#include "base/list.h"
#include "base/os/job.h"
#include "storage/disk/read_ahead.h"
#include "storage/kv/kv_backend.h"
#include "storage/rocksdb/kv_dir.h"
#include "storage/rocksdb/kv_fault.h"
#include "storage/rocksdb/rocksdb_memory.h"

enum {
    FAMILY_COUNT = KV_TABLE_COUNT + 1,
    FAMILY_FLUSH = KV_TABLE_COUNT, /* `default` */
    KV_HISTORY_LEVEL0_FILES = 16,  /* so many are compacted together, */
    KV_HISTORY_MOVED_FILES = 4,    /* or moved, before a later file with deletions overlaps them */
    KV_LAST_LEVEL = 6,
    KV_FILE_BYTES = 64 << 20,
    KV_COMPACTION_BYTES_MAX = 8 * KV_FILE_BYTES, /* so that no compaction keeps the others waiting for minutes */
};
extern const char *const kv_rocksdb_families[FAMILY_COUNT];

struct kv_block_count { /* a thread's counters, since it started */
    uint64_t read, found;
    uint64_t read_bytes;
    uint64_t steps; /* from one row to the next, including rows that iterators hide */
};

struct kv_garbage { /* the state at the end of a removal */
    struct kv_sizes sizes;
    uint64_t sequence; /* of the last deletion in `history` */
};

struct rocksdb_backend {
    struct kv_backend base;
    struct kv_dir dir;
    uint64_t reserve_bytes;     /* as in the options */
    _Atomic bool has_lost_path; /* see kv_rocksdb_check_path() */
    rocksdb_t *db;
    rocksdb_column_family_handle_t *families[FAMILY_COUNT];
    rocksdb_writeoptions_t *write_options;
    rocksdb_readoptions_t *read_options, *persisted_options;
    rocksdb_compactoptions_t *compact_options;
    pthread_mutex_t flush_lock; /* one explicit flush at a time; guards flush_count */
    uint64_t flush_count;
    struct job flusher; /* kv_rocksdb_flush_soon() */
    err_t flush_err;    /* its result */
    atomic_bool is_frozen;
    bool postpones_resizing;
    bool has_files;                 /* SST files, before the open */
    bool is_paused[KV_TABLE_COUNT]; /* its automatic compactions, for lack of room; the writer's */
    /* steps of readers of `latest` over old and deleted rows, since the last compaction for that reason */
    _Atomic uint64_t stale_steps;
    struct {                       /* the writer's: when to start `merger` */
        uint64_t deleted_sequence; /* of the last deletion in `history` */
        uint64_t written_bytes;    /* since the last look at level 0 */
        struct kv_garbage garbage;
        bool has_new_garbage;
        unsigned pause, waited; /* calls between two measurements */
    } tidy;
    struct { /* compacts `history`, and measures garbage; the job's while it runs */
        struct job job;
        bool measures;
        struct kv_garbage garbage;
        bool is_clean, is_collected; /* nothing is left to do for that garbage; the same for `history` alone */
        bool has_narrow_groups;      /* see rocksdb_history.c */
        uint64_t level0_files;       /* of `history`, that the job last left alone */
        _Atomic uint64_t left_bytes; /* of the files that a collection has still to look at */
        _Atomic bool merges_latest;  /* after the next flush */
    } merger;
    /* Milliseconds of write stalls. During one, the clock at its start is subtracted, which makes it negative. */
    _Atomic int64_t stalled_ms;
    struct {
        struct record_reader *reader;
        pthread_mutex_t listing;
        uint64_t version;          /* of the files that the reader knows; under `listing` */
        _Atomic uint64_t asked_ms; /* when that version was last checked */
        uint64_t aged_ms;          /* of the writer's thread */
        struct job closer;
    } records;
    size_t file_bytes;
    bool large; /* new files keep their indexes and filters in the block cache */
    struct kv_blocks blocks;
    struct kv_buffers buffers;
    struct read_ahead *read_ahead;                /* or NULL */
    _Atomic(struct kv_snapshot *) spare_snapshot; /* a released one, kept for reuse */
    /* Once any reader has found corruption, writes and get_persisted return ERR_CORRUPT. The member calls one of them
     * every second and so notices, and readers need no way to report it. */
    struct kv_faults faults;
};

struct kv_snapshot {
    const rocksdb_snapshot_t *snapshot;
    rocksdb_readoptions_t *read_options, *memory_options; /* the second for kv_memory_only.h */
};

static inline struct rocksdb_backend *kv_rocksdb_self(struct kv_backend *b)
{
    return LIST_ENTRY(b, struct rocksdb_backend, base);
}

static inline bool kv_rocksdb_is_file_of(const rocksdb_livefiles_t *files, int i, enum kv_table t)
{
    return strcmp(rocksdb_livefiles_column_family_name(files, i), kv_rocksdb_families[t]) == 0;
}

static inline struct bytes kv_rocksdb_first_key(const rocksdb_livefiles_t *files, int i)
{
    size_t len;
    const char *key = rocksdb_livefiles_smallestkey(files, i, &len);

    return bytes_of(key, len);
}

static inline struct bytes kv_rocksdb_last_key(const rocksdb_livefiles_t *files, int i)
{
    size_t len;
    const char *key = rocksdb_livefiles_largestkey(files, i, &len);

    return bytes_of(key, len);
}

/* rocksdb_backend.c: `text` is taken, and may be NULL: then OK */
MUST_CHECK err_t kv_rocksdb_take_error(struct rocksdb_backend *b, const char *doing, char *text);
void kv_rocksdb_count_nothing(void);
rocksdb_readoptions_t *kv_rocksdb_read_options_new(void);
rocksdb_readoptions_t *kv_rocksdb_memory_options_new(void); /* a read that needs a file gives ERR_BUSY */
MUST_CHECK err_t kv_rocksdb_check_path(struct rocksdb_backend *b);
MUST_CHECK err_t kv_rocksdb_get_with(struct rocksdb_backend *b, const rocksdb_readoptions_t *options, int family,
                                     struct bytes key, struct buf *value);
uint64_t kv_rocksdb_sum(struct rocksdb_backend *b, const char *property); /* over all column families */
bool kv_rocksdb_is_positive(struct rocksdb_backend *b, const char *property);
uint64_t kv_rocksdb_stored_bytes(const char *path, bool *headless);

/* rocksdb_write.c */
void kv_rocksdb_disable_recovery(const struct rocksdb_backend *b, rocksdb_options_t *flush_family);
/* ERR_BUSY: writes are stalled, and nothing was written. */
MUST_CHECK err_t kv_rocksdb_try_write(struct rocksdb_backend *b, const char *doing, rocksdb_writebatch_t *writes);
/* After ERR_BUSY: waits until the stall ends, or a background job fails. */
MUST_CHECK err_t kv_rocksdb_write_after_stall(struct rocksdb_backend *b, const char *doing,
                                              rocksdb_writebatch_t *writes);
/* What a write would return now, if that is a passing error or follows from one. Otherwise OK. */
MUST_CHECK err_t kv_rocksdb_check_shortage(struct rocksdb_backend *b);

/* rocksdb_space.c */
uint64_t kv_rocksdb_unflushed_bytes(struct rocksdb_backend *b);
struct kv_space_needs kv_rocksdb_space_needs(struct kv_backend *base);
uint64_t kv_rocksdb_rewrite_bytes(struct rocksdb_backend *b, enum kv_table t); /* at most, of one compaction */
bool kv_rocksdb_has_room(struct rocksdb_backend *b, uint64_t bytes);           /* for a compaction that writes them */
void kv_rocksdb_set_option(struct rocksdb_backend *b, enum kv_table t, const char *name, const char *value);
void kv_rocksdb_pause_before_open(struct rocksdb_backend *b, uint64_t stored_bytes);
void kv_rocksdb_tend_pauses(struct rocksdb_backend *b); /* on the writer's thread, about once a second */
MUST_CHECK err_t kv_rocksdb_probe(struct rocksdb_backend *b, uint64_t bytes); /* writes and deletes such a file */
/* OK: a reopen can help, after a background job has failed with `cause`. */
MUST_CHECK err_t kv_rocksdb_probe_reopen(struct rocksdb_backend *b, err_t cause);

/* rocksdb_memory.c */
struct kv_block_count kv_blocks_of_thread(void);
/* Records this thread's block lookups between `before` and `now`. `times`: the sampling factor. */
void kv_blocks_note(struct kv_blocks *c, struct kv_block_count before, struct kv_block_count now, unsigned times);
/* Call these around a get. Gets are sampled: false means that this one is not, so skip kv_blocks_end_get(). */
bool kv_blocks_begin_get(struct kv_block_count *before);
void kv_blocks_end_get(struct kv_blocks *c, struct kv_block_count before);
void kv_rocksdb_tend_memory(struct rocksdb_backend *b); /* about once a second */
void kv_rocksdb_read_ahead(struct rocksdb_backend *b, uint64_t bytes_max);

/* rocksdb_records.c */
MUST_CHECK err_t kv_rocksdb_get_record(struct kv_backend *base, const struct kv_snapshot *snap, struct bytes key,
                                       struct kv_record *r);
void kv_rocksdb_release_record(struct kv_record *r);
MUST_CHECK err_t kv_rocksdb_verify_records(struct rocksdb_backend *b, struct kv_revisions revisions);
void kv_rocksdb_tend_records(struct rocksdb_backend *b, uint64_t now_ms); /* about once a second */

/* rocksdb_iter.c */
struct kv_iter *kv_rocksdb_family_iter(struct rocksdb_backend *b, const struct kv_snapshot *snap, int family,
                                       struct bytes lower, struct bytes upper, bool fill_cache);
struct kv_iter *kv_rocksdb_iter_new(struct kv_backend *base, const struct kv_snapshot *snap, enum kv_table t,
                                    struct bytes lower, struct bytes upper);
struct kv_iter *kv_rocksdb_iter_once(struct kv_backend *base, const struct kv_snapshot *snap, enum kv_table t,
                                     struct bytes lower, struct bytes upper);
void kv_rocksdb_iter_seek(struct kv_iter *i, struct bytes key);
void kv_rocksdb_iter_seek_last(struct kv_iter *i);
void kv_rocksdb_iter_seek_before(struct kv_iter *i, struct bytes key);
void kv_rocksdb_iter_next(struct kv_iter *i);
void kv_rocksdb_iter_prev(struct kv_iter *i);
bool kv_rocksdb_iter_valid(const struct kv_iter *i);
struct bytes kv_rocksdb_iter_key(const struct kv_iter *i);
struct bytes kv_rocksdb_iter_value(const struct kv_iter *i);
char *kv_rocksdb_iter_error_text(const struct kv_iter *i); /* RocksDB's; NULL: none */
MUST_CHECK err_t kv_rocksdb_iter_error(const struct kv_iter *i);
bool kv_rocksdb_iter_read_files(const struct kv_iter *i);
void kv_rocksdb_iter_free(struct kv_iter *i);

/* rocksdb_files.c. link_refused: the file system does not allow the hard link, which is not an error. */
bool kv_rocksdb_link_refused(const char *text);
MUST_CHECK err_t kv_rocksdb_load_flush_count(struct rocksdb_backend *b);
bool kv_rocksdb_may_do_upkeep(struct rocksdb_backend *b); /* which writes files */
MUST_CHECK err_t kv_rocksdb_flush(struct kv_backend *base);
MUST_CHECK err_t kv_rocksdb_flush_soon(struct kv_backend *base);
MUST_CHECK err_t kv_rocksdb_compact_tables(struct kv_backend *base, enum kv_table t, struct bytes lower,
                                           struct bytes upper);
MUST_CHECK err_t kv_rocksdb_verify(struct kv_backend *base, const struct kv_revisions *only, char *report,
                                   size_t report_size);
MUST_CHECK err_t kv_rocksdb_checkpoint(struct kv_backend *base, const char *name, bool copy);

/* rocksdb_merge.c */
/* Compacts where worthwhile, after a flush. That may take a second, or with `at_once` as long as the compactions do. */
void kv_rocksdb_merge(struct rocksdb_backend *b, bool at_once);
void kv_rocksdb_settle(struct kv_backend *base, const struct kv_sizes *sizes);
MUST_CHECK err_t kv_rocksdb_tidy(struct kv_backend *base, const struct kv_sizes *sizes);
void kv_rocksdb_tend_level0(struct rocksdb_backend *b); /* on the writer's thread, when there may be new files */
/* For `merger`: `bytes`, or less if the store had less left after its last removal. */
uint64_t kv_rocksdb_surviving_bytes(const struct rocksdb_backend *b, uint64_t bytes);
/* Both keys are included. `force`: also files of the last level that have nothing above them. */
void kv_rocksdb_merge_range(struct rocksdb_backend *b, enum kv_table t, struct bytes first, struct bytes last,
                            bool force);

/* rocksdb_history.c; the last two block, and are for `merger` */
uint64_t kv_rocksdb_failures(struct rocksdb_backend *b); /* of flushes and compactions, since the open */
void kv_rocksdb_set_history_merging(rocksdb_options_t *o, size_t write_buffer_bytes);
void kv_rocksdb_lower_history(struct rocksdb_backend *b, size_t files_min); /* empties level 0, if it has so many */
/* Frees the space of flushed deletions. False: a compaction has failed, or had no room. */
bool kv_rocksdb_collect_history(struct rocksdb_backend *b);

/* rocksdb_tables.c */
/* `large`: see kv_blocks_hold_indexes(). */
void kv_rocksdb_set_table_options(rocksdb_options_t *o, int family, rocksdb_cache_t *cache, bool large);
void kv_rocksdb_set_compression(rocksdb_options_t *o);
/* False: so few level-0 files are allowed that compactions at idle priority would stall writes on a busy machine. */
bool kv_rocksdb_compaction_may_lag(size_t write_buffer_bytes);
void kv_rocksdb_set_merging(rocksdb_options_t *o, int family, size_t write_buffer_bytes);
uint64_t kv_rocksdb_level0_files(struct rocksdb_backend *b, enum kv_table t);
void kv_rocksdb_backlog(struct kv_backend *base, struct kv_backlog *out);
struct kv_bulk *kv_rocksdb_bulk_new(struct kv_backend *base, enum kv_table t);
MUST_CHECK err_t kv_rocksdb_bulk_put(struct kv_bulk *f, struct bytes key, struct bytes value);
MUST_CHECK err_t kv_rocksdb_bulk_finish(struct kv_bulk *f);
void kv_rocksdb_bulk_free(struct kv_bulk *f);

#endif
