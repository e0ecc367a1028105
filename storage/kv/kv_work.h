/* kv_work -- counts the work of reads. Tests compare it with the size of a response.
 *
 * A prefetch reads what a request is about to read. Whether it runs depends on the page cache, and it may end after the
 * response. So it is counted apart, and the other counters do not depend on it. Any thread. */
#ifndef ORLOP_STORAGE_KV_WORK_H
#define ORLOP_STORAGE_KV_WORK_H

#include <stdbool.h>
#include <stdint.h>

struct kv_cost {
    uint64_t rows;        /* that iterators stepped over or sought, hidden and deleted ones included */
    uint64_t records;     /* of `history`, each with its value */
    uint64_t fallbacks;   /* records that RocksDB looked up, because record_reader.h did not find them */
    uint64_t block_bytes; /* read from SST files and decompressed, as stored; without RocksDB's point lookups */
};

struct kv_work { /* the sums since the open */
    _Atomic uint64_t rows, records, fallbacks, block_bytes;
    _Atomic uint64_t prefetched_records;
};

void kv_work_add(struct kv_work *w, struct kv_cost cost);
/* Whether the calling thread's reads are prefetches from now on. */
void kv_work_set_prefetching(bool on);

#endif
