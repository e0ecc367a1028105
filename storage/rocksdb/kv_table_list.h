/* kv_table_list -- decodes the footer and the blocks of an SST file: rows, the index and its partitions, the metaindex,
 * and the list of filter partitions (kv_table_file.h describes the whole file). Each `take` advances *in by one entry;
 * false: the entry is invalid. */
#ifndef ORLOP_STORAGE_KV_TABLE_LIST_H
#define ORLOP_STORAGE_KV_TABLE_LIST_H

#include <stdbool.h>

#include "base/bytes.h"

enum { KV_TABLE_NOT_COMPRESSED = 0, KV_TABLE_LZ4 = 4 }; /* the first byte of a block's trailer */
enum {
    KV_TABLE_CHECKSUM_XXH3 = 4,          /* used by every SST file that orlop has written */
    KV_TABLE_BLOCK_BYTES_MAX = 64 << 20, /* larger ones are left to RocksDB */
};

/* An entry stores only how its key differs from the one before. Starts zeroed. A longer key is invalid. */
struct kv_table_key {
    size_t len;
    uint8_t data[96];
};

struct kv_table_handle { /* a block, without its trailer */
    uint64_t offset, size;
};

struct kv_table_footer {
    int checksum; /* the checksum type */
    struct kv_table_handle metaindex, index;
    bool zero_padded; /* RocksDB writes zeros after the handles, and never reads them */
};

/* `in`: the last KV_TABLE_FOOTER_BYTES of a file. False: it is not a footer of KV_TABLE_FORMAT. */
bool kv_table_footer_decode(const uint8_t *in, struct kv_table_footer *out);
/* An LZ4 block, without its trailer. `out` has room for *bytes. */
bool kv_table_unpacked_bytes(struct bytes packed, size_t *bytes);
bool kv_table_unpack(struct bytes packed, uint8_t *out);
/* The entries of an uncompressed block, which is passed without its trailer. */
bool kv_table_entries(struct bytes block, struct bytes *out);
/* After kv_table_entries() has accepted the block. The entry at a restart point has its whole key. */
size_t kv_table_restart_count(struct bytes block);
struct bytes kv_table_from_restart(struct bytes entries, size_t number);
/* Of a data block, or of the properties. */
bool kv_table_take_row(struct bytes *in, struct kv_table_key *key, struct bytes *value);
/* Of the metaindex. */
bool kv_table_take_named(struct bytes *in, struct bytes *name, struct kv_table_handle *out);
/* Whether a block of this name lists partitions. */
bool kv_table_names_list(struct bytes name);
/* Of any other list. *block: the previous handle, at first zeroed. `key` may be NULL. */
bool kv_table_take_next(struct bytes *in, struct kv_table_key *key, struct kv_table_handle *block);

#endif
