/* kv_table_blocks -- the block boundaries of an SST file, for a reader that reads the whole file anyway.
 *
 * Each block has a checksum (kv_table_file.h), which a sequential reader can verify on the way. That finds all
 * corruption that reading every row would, for a tenth of the work.
 *
 * The index lists the data blocks, or index partitions that list them. The metaindex lists the other blocks, one of
 * which may be a list too. The layout counts as known only if these blocks cover the file without a gap. */
#ifndef ORLOP_STORAGE_KV_TABLE_BLOCKS_H
#define ORLOP_STORAGE_KV_TABLE_BLOCKS_H

#include "storage/disk/disk.h"

struct kv_table_blocks;

/* *out NULL on success: it is not an SST file, or has an unknown layout. ERR_CORRUPT: a block that lists others is
 * corrupt. */
MUST_CHECK err_t kv_table_blocks_open(struct disk *d, struct disk_file *f, uint64_t bytes,
                                      struct kv_table_blocks **out);
void kv_table_blocks_free(struct kv_table_blocks *b); /* NULL is fine */
/* How many bytes to read next from the block boundary `at`: as many whole blocks as fit into `about` bytes, but at
 * least one. After the last block: `about`. */
size_t kv_table_blocks_next(const struct kv_table_blocks *b, uint64_t at, size_t about);
/* Verifies the checksums of the blocks that were read this way. */
bool kv_table_blocks_good(const struct kv_table_blocks *b, uint64_t at, struct bytes read);

#endif
