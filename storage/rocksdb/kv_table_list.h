/* kv_table_list -- the parts of a table file that list blocks: the footer, the index and its pieces, the metaindex, the
 * pieces of a filter (kv_table_file.h has the whole file). Each `take` moves *in behind one entry; false: it is invalid. */
#ifndef ORLOP_STORAGE_KV_TABLE_LIST_H
#define ORLOP_STORAGE_KV_TABLE_LIST_H

#include <stdbool.h>

#include "base/bytes.h"

struct kv_table_handle { /* a block, without its trailer */
    uint64_t offset, size;
};

struct kv_table_footer {
    int checksum; /* its kind */
    struct kv_table_handle metaindex, index;
    bool zero_padded; /* RocksDB writes zeros behind the handles, and never reads them */
};

/* `in`: the last KV_TABLE_FOOTER_BYTES of a file. False: this is no footer of KV_TABLE_FORMAT. */
bool kv_table_footer_decode(const uint8_t *in, struct kv_table_footer *out);
/* What is in such a block, without its trailer and not compressed. */
bool kv_table_entries(struct bytes block, struct bytes *out);
/* Of the metaindex. */
bool kv_table_take_named(struct bytes *in, struct bytes *name, struct kv_table_handle *out);
/* Whether a block of this name lists pieces. */
bool kv_table_names_list(struct bytes name);
/* Of any other list. *block: the one before, at first zeros. */
bool kv_table_take_next(struct bytes *in, struct kv_table_handle *block);

#endif
