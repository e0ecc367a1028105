/* record_file -- finds a record of `history` in one SST file, without RocksDB.
 *
 * The file's index becomes an array of revisions and offsets, so a lookup is a binary search, one pread(), a checksum and
 * one decompression. Nothing here reports an error: whatever is unreadable, corrupt or of an unknown form is "not found",
 * and the caller then asks RocksDB, which says why. */
#ifndef ORLOP_STORAGE_RECORD_FILE_H
#define ORLOP_STORAGE_RECORD_FILE_H

#include "base/buf.h"

struct record_position { /* the key of a record, as numbers */
    uint64_t main;
    uint32_t sub;
};

static inline int record_position_cmp(struct record_position a, struct record_position b)
{
    return a.main != b.main ? (a.main < b.main ? -1 : 1) : (a.sub > b.sub) - (a.sub < b.sub);
}

/* The last position whose key is not above `key`, which may be shortened, as separators in an index are. */
struct record_position record_position_of(struct bytes key);

struct record_index_entry { /* one data block */
    uint64_t main;          /* with `sub`: no key of the block is above it */
    uint32_t sub;
    uint32_t end;              /* offset in the file; a block begins where the one before ends */
    struct record_block *kept; /* for the caller's cache */
};

struct record_file {
    int fd;
    struct record_index_entry *blocks;
    size_t block_count;
};

struct record_totals { /* of all rows, before compression */
    uint64_t rows, key_bytes, value_bytes;
    uint64_t deletions; /* of these rows */
};

/* Adds those of an SST file of any column family. False: it cannot be read. */
bool record_file_add_totals(const char *path, struct record_totals *sum);
/* False: it cannot be read, or its index takes more than `index_bytes_max`. */
bool record_file_open(const char *path, size_t index_bytes_max, struct record_file *out);
void record_file_close(struct record_file *f);
/* The only block that can hold the position; block_count: none. */
size_t record_file_find(const struct record_file *f, struct record_position at);
/* The verified and decompressed block, behind `head_bytes` that are left to the caller, who frees it. NULL: unreadable.
 * *stored_bytes: its size in the file. */
void *record_file_read(const struct record_file *f, size_t block, size_t head_bytes, size_t *len, size_t *stored_bytes);
/* Whether the blocks that can hold [first, last] have the right checksums. *stored_bytes grows by what was read. */
bool record_file_verify(const struct record_file *f, struct record_position first, struct record_position last,
                        uint64_t *stored_bytes);
/* Appends the key of the row at this fraction, in [0, 1), of the file's bytes. False: it cannot be read. */
bool record_file_sample(const struct record_file *f, double where, struct buf *key);
/* *record borrows from `block`. */
bool record_block_find(struct bytes block, struct bytes key, struct bytes *record);

#endif
