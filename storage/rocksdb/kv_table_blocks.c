#include "storage/rocksdb/kv_table_blocks.h"

#include <stdlib.h>

#include "base/mem.h"
#include "storage/rocksdb/kv_table_file.h"
#include "storage/rocksdb/kv_table_list.h"

struct span { /* a block with its trailer */
    uint64_t from, to;
};

struct kv_table_blocks {
    struct span *spans; /* ascending and contiguous */
    size_t count, cap;
    uint64_t end; /* where the footer begins */
};

/* --- lists of blocks --------------------------------------------------------------------------------------- */

struct reader {
    struct disk *disk;
    struct disk_file *file;
    struct kv_table_blocks *blocks;
    struct buf block, plain; /* the last block read, and its decompressed form */
};

static bool add(struct kv_table_blocks *b, struct kv_table_handle h)
{
    if (h.offset >= b->end || h.size > b->end - h.offset || b->end - h.offset - h.size < KV_TABLE_TRAILER_BYTES)
        return false;
    if (b->count == b->cap) {
        b->cap = b->cap == 0 ? 256 : b->cap * 2;
        b->spans = mem_realloc_array(b->spans, b->cap, sizeof *b->spans);
    }
    b->spans[b->count++] = (struct span){h.offset, h.offset + h.size + KV_TABLE_TRAILER_BYTES};
    return true;
}

static bool unpack(struct bytes in, struct buf *out)
{
    size_t size;

    buf_clear(out);
    if (!kv_table_unpacked_bytes(in, &size) || !kv_table_unpack(in, buf_reserve(out, size)))
        return false;
    buf_advance(out, size);
    return true;
}

/* The entries of a block that lists others. */
static err_t read_list(struct reader *r, struct span s, struct bytes *entries)
{
    size_t len = (size_t)(s.to - s.from), got = 0;
    struct bytes list;
    err_t err;

    if (len > KV_TABLE_BLOCK_BYTES_MAX || len < KV_TABLE_TRAILER_BYTES + sizeof(uint32_t))
        return ERR_MALFORMED;
    buf_clear(&r->block);
    err = r->disk->ops->read(r->disk, r->file, s.from, buf_reserve(&r->block, len), len, &got);
    if (err != OK)
        return err;
    if (got < len || !kv_table_block_good(KV_TABLE_CHECKSUM_XXH3, bytes_of(r->block.data, len)))
        return ERR_CORRUPT;
    list = bytes_of(r->block.data, len - KV_TABLE_TRAILER_BYTES);
    if (list.data[list.len] == KV_TABLE_LZ4 && unpack(list, &r->plain))
        list = buf_bytes(&r->plain);
    else if (list.data[list.len] != 0)
        return ERR_MALFORMED;
    return kv_table_entries(list, entries) ? OK : ERR_MALFORMED;
}

static err_t add_listed(struct reader *r, struct span list)
{
    struct kv_table_handle block = {0};
    struct bytes in;
    err_t err = read_list(r, list, &in);

    while (err == OK && in.len > 0)
        if (!kv_table_take_next(&in, NULL, &block) || !add(r->blocks, block))
            return ERR_MALFORMED;
    return err;
}

/* Adds the blocks that the metaindex names. One of them may be a list, which is returned in *list. */
static err_t add_named(struct reader *r, struct span metaindex, struct span *list)
{
    struct kv_table_handle named;
    struct bytes in, name;
    err_t err = read_list(r, metaindex, &in);

    while (err == OK && in.len > 0) {
        if (!kv_table_take_named(&in, &name, &named) || !add(r->blocks, named))
            return ERR_MALFORMED;
        if (kv_table_names_list(name))
            *list = r->blocks->spans[r->blocks->count - 1];
    }
    return err;
}

/* --- the whole file ---------------------------------------------------------------------------------------- */

static int span_cmp(const void *a, const void *b)
{
    const struct span *x = a, *y = b;

    return (x->from > y->from) - (x->from < y->from);
}

static bool covers_all(struct kv_table_blocks *b)
{
    uint64_t at = 0;

    qsort(b->spans, b->count, sizeof *b->spans, span_cmp);
    for (size_t i = 0; i < b->count; i++) {
        if (b->spans[i].from != at)
            return false;
        at = b->spans[i].to;
    }
    return at == b->end;
}

/* Adds metaindex and index, in this order. */
static err_t read_footer(struct reader *r)
{
    uint8_t raw[KV_TABLE_FOOTER_BYTES];
    struct kv_table_footer footer;
    size_t got;
    err_t err = r->disk->ops->read(r->disk, r->file, r->blocks->end, raw, sizeof raw, &got);

    if (err != OK)
        return err;
    if (got < sizeof raw || !kv_table_footer_decode(raw, &footer) || footer.checksum != KV_TABLE_CHECKSUM_XXH3)
        return ERR_MALFORMED;
    return add(r->blocks, footer.metaindex) && add(r->blocks, footer.index) ? OK : ERR_MALFORMED;
}

static uint64_t covered(const struct kv_table_blocks *b)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < b->count; i++)
        sum += b->spans[i].to - b->spans[i].from;
    return sum;
}

static err_t find_blocks(struct reader *r)
{
    struct kv_table_blocks *b = r->blocks;
    struct span filter = {0};
    size_t first, last;
    err_t err = read_footer(r);

    if (err == OK)
        err = add_named(r, b->spans[0], &filter);
    if (err == OK && filter.to > 0)
        err = add_listed(r, filter);
    first = b->count;
    if (err == OK)
        err = add_listed(r, b->spans[1]);
    last = b->count;
    if (err == OK && covered(b) < b->end) /* those were index partitions */
        for (size_t i = first; err == OK && i < last; i++)
            err = add_listed(r, b->spans[i]);
    return err != OK || covers_all(b) ? err : ERR_MALFORMED;
}

err_t kv_table_blocks_open(struct disk *d, struct disk_file *f, uint64_t bytes, struct kv_table_blocks **out)
{
    struct reader r = {.disk = d, .file = f};
    err_t err = ERR_MALFORMED;

    r.blocks = mem_zalloc(sizeof *r.blocks);
    if (bytes > KV_TABLE_FOOTER_BYTES) {
        r.blocks->end = bytes - KV_TABLE_FOOTER_BYTES;
        err = find_blocks(&r);
    }
    buf_deinit(&r.block);
    buf_deinit(&r.plain);
    *out = err == OK ? r.blocks : NULL;
    if (err != OK)
        kv_table_blocks_free(r.blocks);
    return err == ERR_MALFORMED ? OK : err;
}

void kv_table_blocks_free(struct kv_table_blocks *b)
{
    if (b == NULL)
        return;
    mem_free(b->spans);
    mem_free(b);
}

/* --- reading ----------------------------------------------------------------------------------------------- */

/* The first block that begins at or after `at`. */
static size_t block_from(const struct kv_table_blocks *b, uint64_t at)
{
    size_t low = 0, high = b->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (b->spans[middle].from < at)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

size_t kv_table_blocks_next(const struct kv_table_blocks *b, uint64_t at, size_t about)
{
    size_t i = block_from(b, at);
    uint64_t to = at;

    if (i == b->count)
        return about;
    do
        to = b->spans[i++].to;
    while (i < b->count && b->spans[i].to - at <= about);
    return (size_t)(to - at);
}

bool kv_table_blocks_good(const struct kv_table_blocks *b, uint64_t at, struct bytes read)
{
    for (size_t i = block_from(b, at); i < b->count && b->spans[i].to <= at + read.len; i++) {
        const struct span *s = &b->spans[i];
        if (!kv_table_block_good(KV_TABLE_CHECKSUM_XXH3,
                                 bytes_of(read.data + (s->from - at), (size_t)(s->to - s->from))))
            return false;
    }
    return true;
}
