/* rocksdb_memory -- RocksDB's memory is as large as it is worth.
 *
 * Indexes and filters of the files. In memory as a whole they cost the least time and some three
 * bytes per key. So the files of tables that are large when they are opened, or become so while they
 * are filled, have theirs in pieces, which are cached blocks like all others. What the tables of a
 * smaller store take, and of one that grows large before its next start, the cache gives up.
 *
 * Cached blocks. One that has to be read again costs some ten microseconds, most of them for
 * decompression: its file is in the system's memory. So the cache begins small, doubles while many
 * are read, and is halved when so few are asked for that it could do without.
 *
 * Write buffers. Small ones are written out more often, into more and smaller files, which costs
 * more merging. With few writes that is little: only who goes on writing much gets large ones.
 *
 * Nothing here looks at a clock but what begins with kv_rocksdb_. */
#ifndef ORLOP_STORAGE_ROCKSDB_MEMORY_H
#define ORLOP_STORAGE_ROCKSDB_MEMORY_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "storage/kv/kv_backend.h"

/* The cache of blocks of table files. Any thread, but for kv_blocks_tend(): one at a time. */
struct kv_blocks {
    struct rocksdb_cache_t *cache;
    size_t share;                 /* of all memory; for indexes outside of the cache, too */
    size_t bytes, bytes_max;      /* under the lock */
    _Atomic uint64_t read, asked; /* blocks since since_ms, idle_since_ms */
    uint64_t since_ms, idle_since_ms;
    pthread_mutex_t lock;
};

struct kv_buffers { /* each table's */
    size_t bytes, bytes_max;
    _Atomic uint64_t written; /* since since_ms */
    uint64_t since_ms;
    uint64_t busy_ms, calm_ms; /* when much and when little was written last */
};

void kv_blocks_init(struct kv_blocks *c, size_t bytes_max, uint64_t now_ms);
void kv_blocks_deinit(struct kv_blocks *c);
/* True: so many were read that kv_blocks_judge() should see whether that was quick. */
bool kv_blocks_add(struct kv_blocks *c, uint64_t read, uint64_t asked);
void kv_blocks_judge(struct kv_blocks *c, uint64_t now_ms);
bool kv_blocks_are_due(const struct kv_blocks *c, uint64_t now_ms);
/* `index_bytes`: of indexes and filters that are not among the cached blocks. */
void kv_blocks_tend(struct kv_blocks *c, uint64_t index_bytes, uint64_t now_ms);
/* Whether files of tables of this size have their indexes and filters there. */
bool kv_blocks_hold_indexes(const struct kv_blocks *c, uint64_t table_bytes);
void kv_buffers_init(struct kv_buffers *w, size_t bytes_max, uint64_t now_ms);
size_t kv_buffers_judge(struct kv_buffers *w, uint64_t now_ms); /* how large they should be */

/* Of indexes and filters that are not among the cached blocks. */
uint64_t kv_rocksdb_index_bytes(struct kv_backend *b);

#endif
