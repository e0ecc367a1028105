#include "cmd/orloputl/k3s/zip.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include "base/mem.h"
#include "base/os/whole_file.h"
#include "server/etcd/bbolt.h"

#define END_MAGIC "PK\5\6"
enum {
    CHUNK_BYTES = 128 << 10, /* more than the end record with the longest comment */
    END_BYTES = 22,
    END_ENTRIES_AT = 10,
    FLAG_ENCRYPTED = 1,
    FLAG_DESCRIPTOR = 8, /* the CRC follows the data */
    DESCRIPTOR_MAGIC = 0x08074b50,
    METHOD_STORED = 0,
    METHOD_DEFLATE = 8,
};

struct __attribute__((packed)) local_header { /* little-endian; the name, extra fields and the data follow */
    uint8_t magic[4];
    uint16_t version, flags, method, time, date;
    uint32_t crc, packed_bytes, bytes;
    uint16_t name_len, extra_len;
};

struct archive {
    struct utl *u;
    const char *path;
    int in, out;
    uint64_t size, at;
    uint32_t crc;
    bool has_begun; /* the first chunk was written */
    uint8_t packed[CHUNK_BYTES], plain[CHUNK_BYTES];
};

static err_t unreadable(const struct archive *a)
{
    return utl_fail(a->u, err_of_errno(errno), "cannot read %s: %s", a->path, strerror(errno));
}

static err_t corrupt(const struct archive *a)
{
    return utl_fail(a->u, ERR_CORRUPT, "%s is a truncated or corrupt zip file: copy it again, or use another snapshot",
                    a->path);
}

static err_t unsupported(const struct archive *a, const char *why)
{
    return utl_fail(a->u, ERR_VERSION, "%s %s: extract the snapshot with unzip, and use that file", a->path, why);
}

/* Reads at least one byte into a->packed. */
static err_t read_chunk(struct archive *a, uint64_t bytes_max, size_t *len)
{
    const ssize_t got =
        pread(a->in, a->packed, bytes_max < CHUNK_BYTES ? (size_t)bytes_max : CHUNK_BYTES, (off_t)a->at);

    if (got <= 0)
        return got < 0 ? unreadable(a) : corrupt(a);
    *len = (size_t)got;
    a->at += *len;
    return OK;
}

static err_t write_chunk(struct archive *a, const uint8_t *data, size_t len)
{
    if (!a->has_begun && !bbolt_may_begin_with(bytes_of(data, len)))
        return utl_fail(a->u, ERR_CORRUPT, "%s holds no etcd snapshot: use a file from `k3s etcd-snapshot ls`",
                        a->path);
    a->has_begun = true;
    a->crc = (uint32_t)crc32(a->crc, data, (uInt)len);
    if (!whole_file_write_all(a->out, bytes_of(data, len)))
        return utl_fail(a->u, err_of_errno(errno), "cannot extract %s: %s", a->path, strerror(errno));
    return task_progress(&a->u->task, a->at, a->size);
}

static err_t check_one_entry(struct archive *a)
{
    size_t len = 0;
    err_t err;

    a->at = a->size > CHUNK_BYTES ? a->size - CHUNK_BYTES : 0;
    err = read_chunk(a, CHUNK_BYTES, &len);
    for (; err == OK && len >= END_BYTES; len--) {
        const uint8_t *end = a->packed + len - END_BYTES;
        const unsigned entries = end[END_ENTRIES_AT] | end[END_ENTRIES_AT + 1] << 8;

        /* A zip64 archive may leave the count out. */
        if (memcmp(end, END_MAGIC, strlen(END_MAGIC)) == 0)
            return entries == 1 || entries == UINT16_MAX ? OK : unsupported(a, "holds more than one file");
    }
    return err == OK ? corrupt(a) : err;
}

static err_t copy_stored(struct archive *a, uint64_t bytes)
{
    err_t err = OK;

    for (size_t len = 0; err == OK && bytes > 0; bytes -= len) {
        err = read_chunk(a, bytes, &len);
        if (err == OK)
            err = write_chunk(a, a->packed, len);
    }
    return err;
}

/* A deflate stream marks its own end, so the sizes, which streaming writers put after it, are not needed. */
static err_t copy_deflated(struct archive *a)
{
    z_stream z = {0};
    int code = inflateInit2(&z, -MAX_WBITS);
    size_t len = 0;
    err_t err = OK;

    while (err == OK && code == Z_OK) {
        if (z.avail_in == 0) {
            err = read_chunk(a, CHUNK_BYTES, &len);
            if (err != OK)
                break;
            z.next_in = a->packed;
            z.avail_in = (uInt)len;
        }
        z.next_out = a->plain;
        z.avail_out = CHUNK_BYTES;
        code = inflate(&z, Z_NO_FLUSH);
        err = write_chunk(a, a->plain, CHUNK_BYTES - z.avail_out);
    }
    a->at -= z.avail_in;
    inflateEnd(&z);
    return err == OK && code != Z_STREAM_END ? corrupt(a) : err;
}

static err_t check_crc(const struct archive *a, const struct local_header *h)
{
    uint32_t descriptor[2]; /* its magic number is optional */

    if (!(h->flags & FLAG_DESCRIPTOR))
        return h->crc == a->crc ? OK : corrupt(a);
    if (pread(a->in, descriptor, sizeof descriptor, (off_t)a->at) != sizeof descriptor)
        return corrupt(a);
    return descriptor[descriptor[0] == DESCRIPTOR_MAGIC] == a->crc ? OK : corrupt(a);
}

static err_t extract(struct archive *a)
{
    struct local_header h;
    err_t err;

    if (pread(a->in, &h, sizeof h, 0) != sizeof h)
        return corrupt(a);
    a->at = sizeof h + h.name_len + h.extra_len;
    if (h.flags & FLAG_ENCRYPTED)
        return unsupported(a, "is encrypted");
    if (h.method == METHOD_DEFLATE)
        err = copy_deflated(a);
    else if (h.method == METHOD_STORED && h.bytes != 0 && h.bytes != UINT32_MAX)
        err = copy_stored(a, h.bytes);
    else
        err = unsupported(a, "is not compressed with deflate");
    return err == OK ? check_crc(a, &h) : err;
}

err_t zip_extract(struct utl *u, const char *path, int out)
{
    struct archive *a = mem_zalloc(sizeof *a);
    struct stat st;
    err_t err;

    a->u = u;
    a->path = path;
    a->out = out;
    a->in = open(path, O_RDONLY | O_CLOEXEC);
    if (a->in < 0 || fstat(a->in, &st) != 0) {
        err = unreadable(a);
    } else {
        a->size = (uint64_t)st.st_size;
        err = check_one_entry(a);
    }
    if (err == OK)
        err = extract(a);
    if (a->in >= 0)
        close(a->in);
    mem_free(a);
    return err;
}
