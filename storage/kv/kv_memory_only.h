/* kv_memory_only -- reads for a thread that must not wait for the disk.
 *
 * While it is on, the thread's reads of a view use only memtables and caches. One that needs a file returns ERR_BUSY, which
 * says nothing about the data. The page cache does not count, because nobody can tell what it holds without a read. */
#ifndef ORLOP_STORAGE_KV_MEMORY_ONLY_H
#define ORLOP_STORAGE_KV_MEMORY_ONLY_H

#include <stdbool.h>

/* Both are about the calling thread. */
void kv_memory_only_set(bool on);
bool kv_memory_only_is_on(void);

#endif
