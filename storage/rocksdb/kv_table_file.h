/* kv_table_file -- checksums in the files of RocksDB's tables, read without RocksDB.
 *
 * For two questions that it does not answer. Is what it found damaged still damaged, or was it a
 * passing fault of the disk? And are the blocks whole that no reader of rows needs, like filters,
 * without which it goes on?
 *
 *   file     data blocks, blocks about them, metaindex, index; footer
 *   block    bytes, compression 1, checksum 4 of both
 *   footer   checksum's kind 1; offset and size of metaindex and index, as varints, zeros up to byte 41; version 4; magic 8
 *
 * The metaindex names all blocks about the others: filter, or a list of its pieces, properties. Files are opened by path:
 * they lie beside the disk interface's reach, where RocksDB has them. */
#ifndef ORLOP_STORAGE_KV_TABLE_FILE_H
#define ORLOP_STORAGE_KV_TABLE_FILE_H

#include "base/bytes.h"
#include "base/err.h"

/* The footer's version, of every table that was ever written here. Files travel between members of
 * different versions; 5 is the newest that RocksDB 6.6 and later read. */
enum { KV_TABLE_FORMAT = 5 };

/* The block of `size` bytes at `offset`, as RocksDB's errors name it. ERR_CORRUPT: read, and
 * wrong. */
MUST_CHECK err_t kv_table_file_check_block(const char *path, uint64_t offset, uint64_t size);
/* Of a file whose footer names this kind of checksum. `block`: with its trailer. One of a kind that is
 * not known counts as good. */
enum { KV_TABLE_TRAILER_BYTES = 5, KV_TABLE_FOOTER_BYTES = 53 };
bool kv_table_block_good(int checksum, struct bytes block);
/* Footer, metaindex, index, and what the metaindex names. `report` names file and place on
 * error. */
MUST_CHECK err_t kv_table_file_check(const char *path, char *report, size_t report_size);

#endif
