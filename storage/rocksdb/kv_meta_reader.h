/* kv_meta_reader -- reads the table `meta` of a database of which the other tables' SST files are missing.
 *
 * `disk` and `path` are as in struct rocksdb_backend_options. No file changes. Any failure is ERR_CORRUPT, and `report`
 * has RocksDB's words. */
#ifndef ORLOP_STORAGE_KV_META_READER_H
#define ORLOP_STORAGE_KV_META_READER_H

#include "storage/kv/kv_store.h"

struct kv_meta_reader;

/* Appends the names of the SST files that a reader needs, each with its NUL. None of them has to be there yet. */
err_t kv_meta_reader_list(struct disk *disk, const char *path, char *report, size_t report_size, struct buf *names);

err_t kv_meta_reader_open(struct disk *disk, const char *path, char *report, size_t report_size,
                          struct kv_meta_reader **out);
/* Passes the rows in key order, without the table's byte. An error of `each` ends the visit, and is returned. */
err_t kv_meta_reader_visit(struct kv_meta_reader *r, enum kv_meta table,
                           err_t (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx);
void kv_meta_reader_close(struct kv_meta_reader *r); /* NULL is fine */

#endif
