#include "server/net/codec/gzip.h"

#include <assert.h>
#include <limits.h>
#include <zlib.h>

enum { GZIP_WRAPPER = 15 + 16, GZIP_CHUNK = 16 * 1024, GZIP_HEADER_BYTES = 10 };

/* The reference looks at the header when it sets up, and at the rest when it reads. NULL: the header is fine. */
static const char *header_trouble(struct bytes in)
{
    if (in.len == 0)
        return "decompress the message: EOF";
    if (in.len < GZIP_HEADER_BYTES)
        return "decompress the message: unexpected EOF";
    if (in.data[0] != 0x1f || in.data[1] != 0x8b || in.data[2] != Z_DEFLATED)
        return "decompress the message: gzip: invalid header";
    return NULL;
}

static const char *body_trouble(int rc, const z_stream *z)
{
    if (rc == Z_BUF_ERROR)
        return "read decompressed data: unexpected EOF";
    if (z->msg != NULL && strncmp(z->msg, "incorrect", 9) == 0) /* data check, length check */
        return "read decompressed data: gzip: invalid checksum";
    if (z->msg != NULL && strstr(z->msg, "header") != NULL)
        return "read decompressed data: gzip: invalid header";
    return "read decompressed data: flate: corrupt input";
}

err_t gzip_decode(struct bytes in, size_t max, struct buf *out, const char **why)
{
    z_stream z = {.next_in = (Bytef *)(uintptr_t)in.data, .avail_in = (uInt)in.len};
    size_t start = out->len;
    int rc;

    assert(in.len <= UINT_MAX);
    *why = header_trouble(in);
    if (*why != NULL)
        return ERR_MALFORMED;
    rc = inflateInit2(&z, GZIP_WRAPPER);
    assert(rc == Z_OK); /* anything else is out of memory */
    for (;;) {
        z.next_out = buf_reserve(out, GZIP_CHUNK);
        z.avail_out = GZIP_CHUNK;
        rc = inflate(&z, Z_NO_FLUSH);
        buf_advance(out, GZIP_CHUNK - z.avail_out);
        if (out->len - start > max) {
            inflateEnd(&z);
            return ERR_TOO_LARGE;
        }
        if (rc == Z_STREAM_END && z.avail_in > 0)
            rc = inflateReset(&z); /* a gzip file may hold several members */
        else if (rc != Z_OK)
            break;
    }
    if (rc != Z_STREAM_END)
        *why = body_trouble(rc, &z);
    inflateEnd(&z);
    return rc == Z_STREAM_END ? OK : ERR_MALFORMED;
}

void gzip_encode(struct bytes in, struct buf *out)
{
    z_stream z = {.next_in = (Bytef *)(uintptr_t)in.data, .avail_in = (uInt)in.len};
    uLong bound;
    int rc;

    assert(in.len <= UINT_MAX);
    rc = deflateInit2(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WRAPPER, 8, Z_DEFAULT_STRATEGY);
    assert(rc == Z_OK); /* anything else is out of memory */
    bound = deflateBound(&z, (uLong)in.len);
    z.next_out = buf_reserve(out, bound);
    z.avail_out = (uInt)bound;
    rc = deflate(&z, Z_FINISH);
    assert(rc == Z_STREAM_END); /* the bound is the most it needs */
    buf_advance(out, bound - z.avail_out);
    deflateEnd(&z);
}
