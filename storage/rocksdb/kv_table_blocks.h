/* kv_table_blocks -- where the blocks of a table file begin, for one who reads all of it anyway.
 *
 * Each block has a checksum (kv_table_file.h). Whoever takes the file's bytes from its first to its last
 * can compare them on the way: that finds all that reading every row would, for a tenth of the
 * work.
 *
 * The index lists the data blocks, or pieces of an index that do; the metaindex names the others, and
 * one of them may be a list, too. Only if what is found that way covers the file without a gap it
 * counts as known. */
#ifndef ORLOP_STORAGE_KV_TABLE_BLOCKS_H
#define ORLOP_STORAGE_KV_TABLE_BLOCKS_H

#include "storage/disk/disk.h"

struct kv_table_blocks;

/* *out NULL on success: this is no table, or of a form that is not known here. ERR_CORRUPT: a block that lists
 * others is damaged. */
MUST_CHECK err_t kv_table_blocks_open(struct disk *d, struct disk_file *f, uint64_t bytes,
                                      struct kv_table_blocks **out);
void kv_table_blocks_free(struct kv_table_blocks *b); /* NULL is fine */
/* What to read next from `at`, where a block begins: as many whole ones as fit into `about` bytes, or
 * one. Behind the last block: `about`. */
size_t kv_table_blocks_next(const struct kv_table_blocks *b, uint64_t at, size_t about);
/* Whether what was read so is what was written. */
bool kv_table_blocks_good(const struct kv_table_blocks *b, uint64_t at, struct bytes read);

#endif
