#include "server/backup/log.h"

#include <assert.h>
#define ZLIB_CONST
#include <zlib.h>

#include "base/digest.h"
#include "base/min.h"

#define PLAIN_MAGIC      "orloplog"
#define COMPRESSED_MAGIC "orlopzip"
enum {
    MAGIC_BYTES = 8,
    HEADER_BYTES = MAGIC_BYTES + 8, /* of format 3 */
    END_BYTES = 32,
    SAMPLE_BYTES = 64 << 10,
    INFLATE_RATIO_MAX = 1032, /* of the deflate format */
};

struct record {
    uint64_t index, term_or_ms, revision;
    uint32_t type, len;
};
static_assert(sizeof(struct record) == 32, "on disk");

void backup_log_add(struct buf *b, const struct raft_log_entry *e)
{
    struct record r = {.index = e->index, .term_or_ms = e->term, .type = e->type, .len = (uint32_t)e->data.len};

    buf_append(b, &r, sizeof r);
    buf_append_bytes(b, e->data);
}

void backup_log_add_mark(struct buf *b, const struct backup_mark *m)
{
    struct record r = {m->index, m->unix_ms, (uint64_t)m->revision, BACKUP_LOG_MARK, 0};

    buf_append(b, &r, sizeof r);
}

uint64_t backup_log_bytes_min(uint64_t first, uint64_t last)
{
    uint64_t entries = last < first ? 0 : last - first + 1;

    return MAGIC_BYTES + entries * sizeof(struct record) + END_BYTES;
}

/* Appends one zlib stream with both parts. */
static void append_deflated(struct buf *out, struct bytes head, struct bytes rest, int level)
{
    z_stream z = {0};
    int status = deflateInit(&z, level);

    assert(status == Z_OK);
    z.avail_out = (uInt)deflateBound(&z, head.len + rest.len);
    z.next_out = buf_reserve(out, z.avail_out);
    z.next_in = head.data;
    z.avail_in = (uInt)head.len;
    deflate(&z, Z_NO_FLUSH);
    z.next_in = rest.data;
    z.avail_in = (uInt)rest.len;
    status = deflate(&z, Z_FINISH);
    assert(status == Z_STREAM_END);
    buf_advance(out, z.total_out);
    deflateEnd(&z);
}

/* Full segments come from heavy loads and from catching up, where the upload must not wait for the CPU. */
static int level_for(struct bytes records)
{
    struct buf sample = {0};
    bool shrinks;

    if (records.len < BACKUP_SEGMENT_BYTES)
        return Z_DEFAULT_COMPRESSION;
    append_deflated(&sample, (struct bytes){0}, bytes_of(records.data + records.len / 2, SAMPLE_BYTES), Z_BEST_SPEED);
    shrinks = sample.len < SAMPLE_BYTES - SAMPLE_BYTES / 32;
    buf_deinit(&sample);
    return shrinks ? Z_BEST_SPEED : Z_NO_COMPRESSION;
}

static void append_compressed(struct buf *out, struct bytes setting, const struct backup_log_content *c)
{
    uint8_t header[HEADER_BYTES] = COMPRESSED_MAGIC;

    be32_encode(header + MAGIC_BYTES, BACKUP_LOG_COMPRESSED);
    be32_encode(header + MAGIC_BYTES + 4, (uint32_t)(setting.len + c->records.len));
    buf_append(out, header, sizeof header);
    append_deflated(out, setting, c->records, level_for(c->records));
    while (out->len + END_BYTES < backup_log_bytes_min(c->first, c->last))
        buf_append_byte(out, 0);
}

void backup_log_encode(const struct backup_log_content *c, struct buf *out)
{
    const struct record setting = {UINT64_MAX, UINT64_MAX, (uint64_t)c->lease_min_ttl, BACKUP_LOG_MARK, 0};
    uint8_t sha256[END_BYTES];

    buf_clear(out);
    if (c->format == BACKUP_LOG_COMPRESSED) {
        append_compressed(out, bytes_of(&setting, sizeof setting), c);
    } else {
        buf_append_str(out, PLAIN_MAGIC);
        buf_append(out, &setting, sizeof setting);
        buf_append_bytes(out, c->records);
    }
    digest_sha256(buf_bytes(out), sha256);
    buf_append(out, sha256, sizeof sha256);
}

static err_t decode_compressed(struct bytes object, struct buf *records)
{
    uLongf len, wanted;

    if (object.len < HEADER_BYTES || !bytes_start_with(object, BYTES_LIT(COMPRESSED_MAGIC)))
        return ERR_CORRUPT;
    if (be32_decode(object.data + MAGIC_BYTES) != BACKUP_LOG_COMPRESSED)
        return ERR_VERSION;
    len = wanted = be32_decode(object.data + MAGIC_BYTES + 4);
    if (len == 0 || len > min_u64(BACKUP_LOG_BYTES_MAX, (uint64_t)object.len * INFLATE_RATIO_MAX))
        return ERR_CORRUPT;
    if (uncompress(buf_reserve(records, len), &len, object.data + HEADER_BYTES, object.len - HEADER_BYTES) != Z_OK ||
        len != wanted)
        return ERR_CORRUPT;
    buf_advance(records, len);
    return OK;
}

err_t backup_log_decode(struct bytes object, struct buf *records)
{
    uint8_t sha256[END_BYTES];

    buf_clear(records);
    if (object.len < MAGIC_BYTES + sizeof sha256)
        return ERR_CORRUPT;
    object.len -= sizeof sha256;
    digest_sha256(object, sha256);
    if (memcmp(sha256, object.data + object.len, sizeof sha256) != 0)
        return ERR_CORRUPT;
    if (!bytes_start_with(object, BYTES_LIT(PLAIN_MAGIC)))
        return decode_compressed(object, records);
    buf_append(records, object.data + MAGIC_BYTES, object.len - MAGIC_BYTES);
    return OK;
}

err_t backup_log_next(struct bytes *rest, struct backup_log_item *out)
{
    struct record r;

    if (rest->len == 0)
        return ERR_NOT_FOUND;
    if (rest->len < sizeof r)
        return ERR_CORRUPT;
    memcpy(&r, rest->data, sizeof r);
    if (r.len > rest->len - sizeof r)
        return ERR_CORRUPT;
    *out = (struct backup_log_item){.is_setting = r.type == BACKUP_LOG_MARK && r.index == UINT64_MAX};
    out->is_mark = r.type == BACKUP_LOG_MARK && !out->is_setting;
    if (out->is_setting)
        out->lease_min_ttl = (int64_t)r.revision;
    else if (out->is_mark)
        out->mark = (struct backup_mark){r.term_or_ms, r.index, (int64_t)r.revision};
    else
        out->entry = (struct raft_log_entry){r.term_or_ms, r.index, r.type, bytes_of(rest->data + sizeof r, r.len)};
    *rest = bytes_of(rest->data + sizeof r + r.len, rest->len - sizeof r - r.len);
    return OK;
}

uint64_t backup_entry_hash(const struct raft_log_entry *e)
{
    struct digest *d;
    uint8_t sha256[32];
    uint64_t hash;

    if (e->data.len == 0 || e->type != 0)
        return 0;
    d = digest_sha256_new();
    digest_add(d, bytes_of(&e->term, sizeof e->term));
    digest_add(d, bytes_of(&e->index, sizeof e->index));
    digest_add(d, e->data);
    digest_finish(d, sha256);
    memcpy(&hash, sha256, sizeof hash);
    return hash | 1; /* never 0 */
}
