#include "storage/rocksdb/kv_table_file.h"

#define XXH_INLINE_ALL /* only its header is needed */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/buf.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/os/descriptors.h"
#include "storage/rocksdb/kv_table_list.h"

enum {
    TRAILER_BYTES = KV_TABLE_TRAILER_BYTES,
    FOOTER_BYTES = KV_TABLE_FOOTER_BYTES,
    CHECKSUM_CRC32C = 1,
};

#define CRC_MASK 0xa282ead8u /* a checksum of data that holds checksums says little: they are stored in another form */
#define LAST_BYTE_MIX 0x6b9083d9u

struct table_file {
    const char *path;
    int fd;
    uint64_t bytes;
    int checksum;
    char *report;
    size_t report_size;
};

static err_t bad(struct table_file *f, uint64_t at, const char *what)
{
    snprintf(f->report, f->report_size, "%s: corrupt at byte %llu: %s", f->path, (unsigned long long)at, what);
    return ERR_CORRUPT;
}

static err_t unreadable(struct table_file *f, int number)
{
    snprintf(f->report, f->report_size, "%s: %s", f->path, strerror(number));
    return err_of_errno(number);
}

static err_t read_at(struct table_file *f, uint64_t offset, uint8_t *out, size_t len)
{
    while (len > 0) {
        ssize_t n = pread(f->fd, out, len, (off_t)offset);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return unreadable(f, errno);
        if (n == 0)
            return bad(f, offset, "the file is truncated");
        out += n;
        offset += (uint64_t)n;
        len -= (size_t)n;
    }
    return OK;
}

static uint32_t number_at(const uint8_t *p)
{
    uint32_t v;

    memcpy(&v, p, sizeof v);
    return v;
}

/* --- blocks ---------------------------------------------------------------------------------------------- */

/* False: a kind that is not known here, and nobody's damage. */
static bool checksum_of(const struct table_file *f, struct bytes block, uint8_t compression, uint32_t *out)
{
    uint32_t crc;

    switch (f->checksum) {
    case CHECKSUM_CRC32C:
        crc = crc32c_update(crc32c_update(0, block.data, block.len), &compression, 1);
        *out = (crc >> 15 | crc << 17) + CRC_MASK;
        return true;
    case KV_TABLE_CHECKSUM_XXH3:
        *out = (uint32_t)XXH3_64bits(block.data, block.len) ^ compression * LAST_BYTE_MIX;
        return true;
    default:
        return false;
    }
}

bool kv_table_block_good(int checksum, struct bytes block)
{
    const struct table_file f = {.checksum = checksum};
    size_t len = block.len - TRAILER_BYTES;
    uint32_t found;

    return !checksum_of(&f, bytes_of(block.data, len), block.data[len], &found) ||
           found == number_at(block.data + len + 1);
}

/* *out (optional) gets the block's bytes. */
static err_t check_block(struct table_file *f, struct kv_table_handle h, struct buf *out)
{
    size_t len = (size_t)h.size + TRAILER_BYTES;
    uint32_t found;
    uint8_t *block;
    err_t err;

    if (h.size > f->bytes || h.offset > f->bytes - h.size || f->bytes - h.size - h.offset < TRAILER_BYTES)
        return bad(f, h.offset, "a block extends past the end of the file");
    if (h.size > SIZE_MAX / 4)
        return bad(f, h.offset, "a block is too large for the address space");
    block = mem_alloc(len);
    err = read_at(f, h.offset, block, len);
    if (err == OK && checksum_of(f, bytes_of(block, len - TRAILER_BYTES), block[h.size], &found) &&
        found != number_at(block + h.size + 1))
        err = bad(f, h.offset, "checksum mismatch");
    if (err == OK && out != NULL)
        buf_append(out, block, len - TRAILER_BYTES);
    mem_free(block);
    return err;
}

/* --- the ends of the file -------------------------------------------------------------------------------- */

static err_t read_footer(struct table_file *f, struct kv_table_handle *metaindex, struct kv_table_handle *index)
{
    uint8_t raw[FOOTER_BYTES];
    struct kv_table_footer footer;
    uint64_t at = f->bytes - FOOTER_BYTES;
    err_t err;

    if (f->bytes < FOOTER_BYTES)
        return bad(f, f->bytes, "the file is too short to be an SST file");
    err = read_at(f, at, raw, sizeof raw);
    if (err != OK)
        return err;
    if (!kv_table_footer_decode(raw, &footer))
        return bad(f, at, "invalid SST footer");
    if (!footer.zero_padded)
        return bad(f, at, "unexpected bytes in the SST footer");
    f->checksum = footer.checksum;
    *metaindex = footer.metaindex;
    *index = footer.index;
    return OK;
}

static err_t bad_list(struct table_file *f, uint64_t at)
{
    return bad(f, at, "invalid block index");
}

static err_t check_pieces(struct table_file *f, struct kv_table_handle list)
{
    struct kv_table_handle piece = {0};
    struct buf block = {0};
    struct bytes in;
    err_t err = check_block(f, list, &block);

    if (err == OK && !kv_table_entries(buf_bytes(&block), &in))
        err = bad_list(f, list.offset);
    while (err == OK && in.len > 0)
        err = kv_table_take_next(&in, NULL, &piece) ? check_block(f, piece, NULL) : bad_list(f, list.offset);
    buf_deinit(&block);
    return err;
}

static err_t check_named(struct table_file *f, struct bytes metaindex, uint64_t at)
{
    struct kv_table_handle named;
    struct bytes in, name;
    err_t err = OK;

    if (!kv_table_entries(metaindex, &in))
        return bad_list(f, at);
    while (err == OK && in.len > 0) {
        if (!kv_table_take_named(&in, &name, &named))
            return bad_list(f, at);
        err = kv_table_names_list(name) ? check_pieces(f, named) : check_block(f, named, NULL);
    }
    return err;
}

/* --- files ----------------------------------------------------------------------------------------------- */

static err_t open_file(struct table_file *f, struct kv_table_handle *metaindex, struct kv_table_handle *index)
{
    struct stat st;

    f->fd = descriptors_open_to_read(f->path);
    if (f->fd < 0 || fstat(f->fd, &st) != 0)
        return unreadable(f, errno);
    f->bytes = (uint64_t)st.st_size;
    return read_footer(f, metaindex, index);
}

static void close_file(struct table_file *f)
{
    if (f->fd >= 0)
        close(f->fd);
}

err_t kv_table_file_check_block(const char *path, uint64_t offset, uint64_t size)
{
    char report[256]; /* unread */
    struct table_file f = {.path = path, .report = report, .report_size = sizeof report};
    struct kv_table_handle metaindex, index;
    err_t err = open_file(&f, &metaindex, &index);

    if (err == OK)
        err = check_block(&f, (struct kv_table_handle){offset, size}, NULL);
    close_file(&f);
    return err;
}

err_t kv_table_file_check(const char *path, char *report, size_t report_size)
{
    struct table_file f = {.path = path, .report = report, .report_size = report_size};
    struct kv_table_handle metaindex, index;
    struct buf names = {0};
    err_t err = open_file(&f, &metaindex, &index);

    if (err == OK)
        err = check_block(&f, index, NULL);
    if (err == OK)
        err = check_block(&f, metaindex, &names);
    if (err == OK)
        err = check_named(&f, buf_bytes(&names), metaindex.offset);
    buf_deinit(&names);
    close_file(&f);
    return err;
}
