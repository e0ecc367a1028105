/* Rows of the tables, as a damaged disk may hold them: the decoders read no further than the row,
 * and what they accept as a key of key_history is written again as the same bytes. */
#include <stdlib.h>

#include "storage/kv/kv_row.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void escaped_key(struct bytes escaped)
{
    struct buf key = {0}, again = {0};

    if (kv_key_unescape(escaped, &key) == OK) {
        kv_key_escape(buf_bytes(&key), &again);
        if (!bytes_eq(buf_bytes(&again), escaped))
            abort();
    }
    buf_deinit(&key);
    buf_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes row = bytes_of(data, size), key, value;
    struct kv_version v = {0};
    bool tombstone;
    err_t err = kv_latest_decode(row, &v, &value);

    if (err == OK && value.data + value.len != data + size)
        abort();
    err = kv_version_row_decode(row, &v);
    err = kv_revision_decode(row, &v.main, &v.sub, &tombstone);
    err = kv_record_decode(row, &key, &v, &value);
    if (err == OK && (key.data < data || key.data + key.len > data + size))
        abort();
    if (kv_version_key_decode(row, &value, &v.main, &v.sub) == OK)
        escaped_key(value);
    escaped_key(row);
    return 0;
}
