/* kv_copy -- copies RocksDB's files where the file system has no links: first CURRENT is read, then
 * the manifest it names is copied as far as it goes, then every table file there is. Those the
 * manifest does not know are removed by whoever opens the copy. */
#ifndef ORLOP_STORAGE_KV_COPY_H
#define ORLOP_STORAGE_KV_COPY_H

#include "storage/disk/disk.h"

/* `d` is the tables' directory, from which nothing is removed meanwhile. CURRENT goes last into the copy, which opens with it only. */
MUST_CHECK err_t kv_copy_tables(struct disk *d, const char *to);

#endif
