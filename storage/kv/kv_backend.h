/* kv_backend -- the ordered key-value tables under the key space.
 *
 * RocksDB in production (storage/rocksdb/, the only directory that uses <rocksdb/c.h>), an in-memory
 * map with the same crash behaviour in tests (memory_backend.c): batches are atomic across tables,
 * nothing is durable until a flush, and a crash keeps some prefix of the batches, not shorter than
 * the last flush. Explicit flush goes the one safe way that RocksDB has, for all tables together:
 * rocksdb_flush* makes one of them durable without the others.
 *
 * Reads and snapshots may be used from any thread; write, flush and close from one at a time. */
#ifndef ORLOP_STORAGE_KV_BACKEND_H
#define ORLOP_STORAGE_KV_BACKEND_H

#include <stdatomic.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/logger.h"
#include "storage/disk/disk.h"
#include "storage/kv/kv_work.h"

enum kv_table { KV_META, KV_LATEST, KV_HISTORY, KV_KEY_HISTORY, KV_TABLE_COUNT };

struct kv_backend;
struct kv_batch;    /* an ordered list of puts and deletes */
struct kv_snapshot; /* a frozen state of all tables */
struct kv_iter;
struct kv_bulk; /* a table that is being filled */

/* One record of `history` at a time. Starts zeroed. */
struct kv_record {
    struct bytes bytes; /* valid until the next get_record or release_record */
    void *pinned;       /* the backend's */
    struct buf copy;
};

struct kv_revisions { /* inclusive */
    int64_t first, last;
};

struct kv_sizes {
    uint64_t history_bytes;      /* keys and values of the rows that KV_HISTORY has */
    uint64_t latest_value_bytes; /* an upper bound of the values in KV_LATEST */
    bool disk_is_full;           /* so even a little garbage is worth rewriting files */
    bool may_keep_garbage;       /* nobody has asked for the space, so files can wait for more garbage */
};

struct kv_space_needs {       /* free disk space that the backend needs before it can return any */
    uint64_t unflushed_bytes; /* an upper bound of the next flush */
    uint64_t margin_bytes;    /* for that flush and the largest compactions, less what they have written so far */
};

struct kv_backlog {         /* of the backend's own compactions */
    uint64_t level0_files;  /* of the table that has most */
    unsigned percent;       /* 0: a compaction is only just due. 100: writes stall */
    uint64_t pending_bytes; /* that compactions must rewrite */
    uint64_t stalled_ms;    /* that writes have waited since the open, including one that still does */
};

struct kv_backend_ops {
    /* A batch may be reused after clear. */
    struct kv_batch *(*batch_new)(struct kv_backend *b);
    void (*batch_put)(struct kv_batch *w, enum kv_table t, struct bytes key, struct bytes value);
    /* The value is the two parts one after the other: saves a copy for large values. */
    void (*batch_put2)(struct kv_batch *w, enum kv_table t, struct bytes key, struct bytes value1, struct bytes value2);
    void (*batch_delete)(struct kv_batch *w, enum kv_table t, struct bytes key);
    void (*batch_clear)(struct kv_batch *w);
    void (*batch_free)(struct kv_batch *w);
    /* Atomic; not durable until flushed. ERR_REOPEN: a flush or a compaction has failed, and files can be written
     * again; close the database and open it again. */
    err_t (*write)(struct kv_backend *b, struct kv_batch *w);
    /* ERR_BUSY: nothing was written, write() would have to wait until memory has become files. */
    err_t (*try_write)(struct kv_backend *b, struct kv_batch *w);

    /* Fills an empty table with rows in the order of their keys: they become its files at once,
     * without a memtable before them and a compaction behind them. They are in the table after
     * bulk_finish, and some of them earlier, also after a crash: so it is for tables that nobody
     * uses yet. */
    struct kv_bulk *(*bulk_new)(struct kv_backend *b, enum kv_table t);
    err_t (*bulk_put)(struct kv_bulk *f, struct bytes key, struct bytes value);
    err_t (*bulk_finish)(struct kv_bulk *f);
    void (*bulk_free)(struct kv_bulk *f); /* NULL is fine */

    /* `snap` NULL = newest. ERR_NOT_FOUND leaves *value empty. The bytes are appended to `value`. */
    err_t (*get)(struct kv_backend *b, const struct kv_snapshot *snap, enum kv_table t, struct bytes key,
                 struct buf *value);
    /* The same, copied into an arena: one copy for values that outlive the call. */
    err_t (*get_arena)(struct kv_backend *b, const struct kv_snapshot *snap, enum kv_table t, struct bytes key,
                       struct arena *arena, struct bytes *value);
    /* A row of KV_HISTORY that `snap` is known to have. Much faster than get, but it may also find a deleted row. */
    err_t (*get_record)(struct kv_backend *b, const struct kv_snapshot *snap, struct bytes key, struct kv_record *r);
    void (*release_record)(struct kv_record *r);
    err_t (*get_persisted)(struct kv_backend *b, enum kv_table t, struct bytes key,
                           struct buf *value); /* what a crash now keeps */
    struct kv_snapshot *(*snapshot)(struct kv_backend *b);
    void (*snapshot_free)(struct kv_backend *b, struct kv_snapshot *s);

    /* [lower, upper); an empty upper means to the end. The iterator copies the bounds; with `snap`
     * NULL it is pinned to the moment of its creation. Starts unpositioned. */
    struct kv_iter *(*iter_new)(struct kv_backend *b, const struct kv_snapshot *snap, enum kv_table t,
                                struct bytes lower, struct bytes upper);
    /* The same for one pass over much: what it reads does not push out what others have in the
     * caches. */
    struct kv_iter *(*iter_once)(struct kv_backend *b, const struct kv_snapshot *snap, enum kv_table t,
                                 struct bytes lower, struct bytes upper);
    void (*iter_seek)(struct kv_iter *i, struct bytes key);        /* first >= key */
    void (*iter_seek_last)(struct kv_iter *i);                     /* last of the bounds */
    void (*iter_seek_before)(struct kv_iter *i, struct bytes key); /* last < key */
    void (*iter_next)(struct kv_iter *i);
    void (*iter_prev)(struct kv_iter *i);
    bool (*iter_valid)(const struct kv_iter *i);
    struct bytes (*iter_key)(const struct kv_iter *i); /* borrowed until the iterator moves */
    struct bytes (*iter_value)(const struct kv_iter *i);
    err_t (*iter_error)(const struct kv_iter *i); /* check when it becomes invalid */
    /* Whether a file was read since it was made. If not, no damage can be hidden behind an end
     * without an error. */
    bool (*iter_read_files)(const struct kv_iter *i);
    void (*iter_free)(struct kv_iter *i);

    /* everything written so far becomes durable, all tables together */
    err_t (*flush)(struct kv_backend *b);
    /* The same for one who need not wait for it, as get_persisted will tell. What went wrong is the
     * answer to the next call. */
    err_t (*flush_soon)(struct kv_backend *b);
    bool (*is_flushing)(struct kv_backend *b); /* also by itself. NULL: a flush takes no time. */
    /* Now and then, while the disk has room: begins what makes reading cheaper or frees disk
     * space, if that is worth it. `sizes` NULL: rows are being removed, so it is too early to measure the garbage.
     * Errors as of flush_soon. NULL: nothing does. */
    err_t (*tidy)(struct kv_backend *b, const struct kv_sizes *sizes);
    /* After the last flush of a close or an exit: does what `tidy` would begin, and waits for it, for at most two
     * seconds. May be NULL. */
    void (*settle)(struct kv_backend *b, const struct kv_sizes *sizes);
    /* A new size of the write buffers takes a dozen fsyncs on the writer's thread. NULL: it never changes. */
    void (*postpone_resizing)(struct kv_backend *b, bool on);
    void (*backlog)(struct kv_backend *b, struct kv_backlog *out); /* any thread. NULL: there is never any */
    err_t (*compact_tables)(struct kv_backend *b, enum kv_table t, struct bytes lower,
                            /* gives space back; blocking */
                            struct bytes upper);
    uint64_t (*disk_bytes)(struct kv_backend *b); /* physical size */
    /* The disk space that flushes may need once the memtables have filled. On the writer's thread. */
    uint64_t (*flush_bytes_max)(struct kv_backend *b);
    struct kv_space_needs (*space_needs)(struct kv_backend *b); /* any thread. NULL: none */
    /* All checksums of the tables on disk. With `only`, just those of the blocks of KV_HISTORY that hold these revisions,
     * without decompressing them. An error then has no report and marks no damage: read the rows to learn its cause. */
    err_t (*verify)(struct kv_backend *b, const struct kv_revisions *only, char *report, size_t report_size);
    /* Whether anybody has read something damaged since the open: then write and get_persisted fail,
     * too. Any thread. */
    bool (*is_damaged)(const struct kv_backend *b);
    void (*note_damage)(struct kv_backend *b); /* a reader knows of more rows than it got */
    /* A copy of everything written so far, all tables together, that can be opened as a backend: in
     * a new directory `name` beside the tables' own. Links where it can; `copy` forbids that. May
     * run while another thread writes. On error some of it may be left. */
    err_t (*checkpoint)(struct kv_backend *b, const char *name, bool copy);
    /* For exit(), which is about to destroy RocksDB's thread pools: flushes, and ends all background work for good. Reads
     * still work, and writes while the memtables have room. Whatever would write a file then does nothing, or fails
     * with ERR_REOPEN. On the writer's thread. NULL: there is no background work. */
    void (*freeze)(struct kv_backend *b);
    void (*close)(struct kv_backend *b);
};

struct kv_backend {
    const struct kv_backend_ops *ops;
    struct kv_work work;
    _Atomic err_t reopen_cause; /* after a write has returned ERR_REOPEN: the error of that flush or compaction */
    _Atomic bool is_stalled;    /* a write waits for a flush or a compaction; any thread may read this */
};

struct disk;
struct rocksdb_backend_options {
    /* From disk_posix_new(); it resolves `path`. The database then stays in that directory, wherever the path may lead
     * later. NULL: it follows the path. */
    struct disk *disk;
    const char *path;          /* created when missing */
    size_t cache_bytes;        /* block cache, all tables */
    size_t record_bytes;       /* for record_reader.h; 0: RocksDB looks up every record */
    size_t write_buffer_bytes; /* per table */
    size_t file_bytes;         /* about, of a table file; 0: 64 MiB */
    uint64_t page_cache_bytes; /* up to so much of the tables is read ahead: read_ahead.h */
    uint64_t reserve_bytes;    /* of the disk, which compactions leave free */
    struct logger *logger;
    bool create;    /* false: must exist */
    bool read_only; /* nothing in the directory changes; writes fail */
    /* A close writes no files, as any other end: what was not flushed can be had from elsewhere. */
    bool close_as_is;
};
/* `report` gets RocksDB's own words on error (file names in them). */
MUST_CHECK err_t rocksdb_backend_open(const struct rocksdb_backend_options *o, char *report, size_t report_size,
                                      struct kv_backend **out);

#endif
