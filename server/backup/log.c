#include "server/backup/log.h"

#include <assert.h>
#include <limits.h>
#include <lz4.h>
#include <zlib.h>

#include "base/digest.h"
#include "base/min.h"

#define PLAIN_MAGIC "orloplog"
#define ZLIB_MAGIC  "orlopzip"
#define LZ4_MAGIC   "orloplz4"
enum {
    MAGIC_BYTES = 8,
    HEADER_BYTES = MAGIC_BYTES + 8, /* of format 3 */
    END_BYTES = 32,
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

static void append_zlib(struct buf *out, struct bytes in)
{
    const int level = in.len < BACKUP_SEGMENT_BYTES ? Z_DEFAULT_COMPRESSION : Z_BEST_SPEED;
    uLongf len = compressBound(in.len);
    const int status = compress2(buf_reserve(out, len), &len, in.data, in.len, level);

    assert(status == Z_OK);
    buf_advance(out, len);
}

static void append_lz4(struct buf *out, struct bytes in)
{
    const int room = LZ4_compressBound((int)in.len);
    const int len = LZ4_compress_default((const char *)in.data, (char *)buf_reserve(out, room), (int)in.len, room);

    assert(len > 0);
    buf_advance(out, len);
}

static void append_compressed(struct buf *out, struct bytes setting, const struct backup_log_content *c)
{
    struct buf records = {0};
    uint8_t numbers[8];

    buf_append_bytes(&records, setting);
    buf_append_bytes(&records, c->records);
    be32_encode(numbers, BACKUP_LOG_COMPRESSED);
    be32_encode(numbers + 4, (uint32_t)records.len);
    buf_append_str(out, c->quick ? LZ4_MAGIC : ZLIB_MAGIC);
    buf_append(out, numbers, sizeof numbers);
    (c->quick ? append_lz4 : append_zlib)(out, buf_bytes(&records));
    buf_deinit(&records);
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

/* Padding may follow the compressed bytes. */
static bool decompress(bool lz4, struct bytes in, uint8_t *out, size_t wanted)
{
    uLongf len = wanted;

    if (lz4)
        return LZ4_decompress_safe_partial((const char *)in.data, (char *)out, (int)min_size(in.len, INT_MAX),
                                           (int)wanted, (int)wanted) == (int)wanted;
    return uncompress(out, &len, in.data, in.len) == Z_OK && len == wanted;
}

static err_t decode_compressed(struct bytes object, struct buf *records)
{
    const bool lz4 = bytes_start_with(object, BYTES_LIT(LZ4_MAGIC));
    size_t len;

    if (object.len < HEADER_BYTES || !(lz4 || bytes_start_with(object, BYTES_LIT(ZLIB_MAGIC))))
        return ERR_CORRUPT;
    if (be32_decode(object.data + MAGIC_BYTES) != BACKUP_LOG_COMPRESSED)
        return ERR_VERSION;
    len = be32_decode(object.data + MAGIC_BYTES + 4);
    if (len == 0 || len > min_u64(BACKUP_LOG_BYTES_MAX, (uint64_t)object.len * INFLATE_RATIO_MAX) ||
        !decompress(lz4, bytes_of(object.data + HEADER_BYTES, object.len - HEADER_BYTES), buf_reserve(records, len),
                    len))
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
