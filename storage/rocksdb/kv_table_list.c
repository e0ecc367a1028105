#include "storage/rocksdb/kv_table_list.h"

#include <lz4.h>

#include "base/encoding/varint.h"
#include "storage/rocksdb/kv_table_file.h"

static bool take(struct bytes *in, uint64_t *out)
{
    return varint_read(in, VARINT_BYTES_MAX, out);
}

/* The uncompressed length as a varint, followed by the LZ4 data. No block is empty. */
bool kv_table_unpacked_bytes(struct bytes packed, size_t *bytes)
{
    uint64_t size;

    if (!take(&packed, &size) || size == 0 || size > KV_TABLE_BLOCK_BYTES_MAX || packed.len > KV_TABLE_BLOCK_BYTES_MAX)
        return false;
    *bytes = (size_t)size;
    return true;
}

bool kv_table_unpack(struct bytes packed, uint8_t *out)
{
    uint64_t size;

    return take(&packed, &size) &&
           LZ4_decompress_safe((const char *)packed.data, (char *)out, (int)packed.len, (int)size) == (int)size;
}

/* The entries are followed by the offsets of the restart points, and their count. */
bool kv_table_entries(struct bytes block, struct bytes *out)
{
    uint32_t offsets;

    if (block.len < sizeof offsets)
        return false;
    memcpy(&offsets, block.data + block.len - sizeof offsets, sizeof offsets);
    if (offsets >= block.len / sizeof offsets)
        return false;
    *out = bytes_of(block.data, block.len - sizeof offsets * ((size_t)offsets + 1));
    return true;
}

size_t kv_table_restart_count(struct bytes block)
{
    uint32_t count;

    memcpy(&count, block.data + block.len - sizeof count, sizeof count);
    return count;
}

struct bytes kv_table_from_restart(struct bytes entries, size_t number)
{
    uint32_t offset;

    memcpy(&offset, entries.data + entries.len + number * sizeof offset, sizeof offset);
    return offset < entries.len ? bytes_of(entries.data + offset, entries.len - offset) : bytes_of(entries.data, 0);
}

/* `shared` bytes of the key stay, and `others` follow in *in. */
static bool take_key(struct bytes *in, uint64_t shared, uint64_t others, struct kv_table_key *key)
{
    if (others > in->len || (key != NULL && (shared > key->len || others > sizeof key->data - shared)))
        return false;
    if (key != NULL) {
        memcpy(key->data + shared, in->data, (size_t)others);
        key->len = (size_t)(shared + others);
    }
    *in = bytes_of(in->data + others, in->len - (size_t)others);
    return true;
}

bool kv_table_take_row(struct bytes *in, struct kv_table_key *key, struct bytes *value)
{
    uint64_t shared, others, len;

    if (!take(in, &shared) || !take(in, &others) || !take(in, &len) || !take_key(in, shared, others, key) ||
        len > in->len)
        return false;
    *value = bytes_of(in->data, (size_t)len);
    *in = bytes_of(in->data + len, in->len - (size_t)len);
    return true;
}

static bool take_handle(struct bytes *in, struct kv_table_handle *out)
{
    return take(in, &out->offset) && take(in, &out->size);
}

bool kv_table_footer_decode(const uint8_t *in, struct kv_table_footer *out)
{
    static const uint8_t version_and_magic[] = {
        KV_TABLE_FORMAT, 0, 0, 0, 0xf7, 0xcf, 0xf4, 0x85, 0xb7, 0x41, 0xe2, 0x88};
    const size_t version_at = KV_TABLE_FOOTER_BYTES - sizeof version_and_magic;
    struct kv_table_footer footer = {.checksum = in[0], .zero_padded = true};
    struct bytes handles = bytes_of(in + 1, version_at - 1);

    if (memcmp(in + version_at, version_and_magic, sizeof version_and_magic) != 0 ||
        !take_handle(&handles, &footer.metaindex) || !take_handle(&handles, &footer.index))
        return false;
    for (size_t i = 0; i < handles.len; i++)
        footer.zero_padded &= handles.data[i] == 0;
    *out = footer;
    return true;
}

/* Layout: bytes shared with the previous name, unshared length, handle length, unshared bytes, handle. */
bool kv_table_take_named(struct bytes *in, struct bytes *name, struct kv_table_handle *out)
{
    uint64_t shared, others, len;
    struct bytes handle;

    if (!take(in, &shared) || !take(in, &others) || !take(in, &len) || others > in->len || len > in->len - others)
        return false;
    *name = bytes_of(in->data, (size_t)others);
    handle = bytes_of(in->data + others, (size_t)len);
    *in = bytes_of(handle.data + len, in->len - (size_t)(others + len));
    return take_handle(&handle, out);
}

bool kv_table_names_list(struct bytes name)
{
    return bytes_start_with(name, BYTES_LIT("partitionedfilter."));
}

/* Layout: bytes shared with the previous key, unshared length, unshared bytes, handle. If any bytes are shared, the
 * handle is only the size difference from the previous block, which this one follows. */
bool kv_table_take_next(struct bytes *in, struct kv_table_key *key, struct kv_table_handle *block)
{
    uint64_t shared, others, larger;

    if (!take(in, &shared) || !take(in, &others) || !take_key(in, shared, others, key))
        return false;
    if (shared == 0)
        return take_handle(in, block);
    block->offset += block->size + KV_TABLE_TRAILER_BYTES;
    if (!take(in, &larger))
        return false;
    block->size += larger >> 1 ^ -(larger & 1);
    return true;
}
