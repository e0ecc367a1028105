#include "storage/kv/kv_row.h"

#include <assert.h>

#include "base/encoding/varint.h"

/* --- latest -------------------------------------------------------------------------------------------- */

static void le64_put(uint8_t *out, int64_t v)
{
    memcpy(out, &v, 8);
}

static int64_t le64_get(const uint8_t *in)
{
    int64_t v;

    memcpy(&v, in, 8);
    return v;
}

void kv_latest_encode(const struct kv_version *v, uint8_t out[KV_LATEST_HEADER_BYTES])
{
    le64_put(out, v->create);
    le64_put(out + 8, v->main);
    le64_put(out + 16, v->version);
    le64_put(out + 24, v->lease);
    memcpy(out + 32, &v->sub, 4);
}

struct bytes kv_reference_encode(const struct kv_version *v, uint8_t out[KV_REFERENCE_BYTES])
{
    assert(kv_version_alive(v) && v->value_len > 0);
    kv_latest_encode(v, out);
    le64_put(out, v->create | INT64_MIN);
    memcpy(out + KV_LATEST_HEADER_BYTES, &v->value_len, 4);
    return bytes_of(out, KV_REFERENCE_BYTES);
}

static err_t decode_reference(struct bytes row, struct kv_version *v, struct bytes *value)
{
    if (row.len != KV_REFERENCE_BYTES)
        return ERR_CORRUPT;
    v->create &= INT64_MAX;
    memcpy(&v->value_len, row.data + KV_LATEST_HEADER_BYTES, 4);
    *value = bytes_of(row.data + row.len, 0);
    return kv_version_alive(v) && v->value_len > 0 ? OK : ERR_CORRUPT;
}

err_t kv_latest_decode(struct bytes row, struct kv_version *v, struct bytes *value)
{
    if (row.len < KV_LATEST_HEADER_BYTES || row.len - KV_LATEST_HEADER_BYTES > UINT32_MAX)
        return ERR_CORRUPT;
    v->create = le64_get(row.data);
    v->main = le64_get(row.data + 8);
    v->version = le64_get(row.data + 16);
    v->lease = le64_get(row.data + 24);
    memcpy(&v->sub, row.data + 32, 4);
    if (v->create < 0)
        return decode_reference(row, v, value);
    v->value_len = (uint32_t)(row.len - KV_LATEST_HEADER_BYTES);
    *value = bytes_of(row.data + KV_LATEST_HEADER_BYTES, row.len - KV_LATEST_HEADER_BYTES);
    return OK;
}

/* --- key_history --------------------------------------------------------------------------------------- */

void kv_key_escape(struct bytes key, struct buf *out)
{
    while (key.len > 0) {
        const uint8_t *zero = memchr(key.data, 0, key.len);
        size_t plain = zero != NULL ? (size_t)(zero - key.data) : key.len;
        buf_append(out, key.data, plain);
        if (zero == NULL)
            break;
        buf_append(out, "\x00\xff", 2);
        key = bytes_of(key.data + plain + 1, key.len - plain - 1);
    }
    buf_append(out, "\x00\x01", 2);
}

void kv_version_key_append(int64_t main, uint32_t sub, struct buf *escaped_key)
{
    uint8_t *out = buf_reserve(escaped_key, KV_VERSION_SUFFIX_BYTES);

    be64_encode(out, ~(uint64_t)main);
    be32_encode(out + 8, ~sub);
    buf_advance(escaped_key, KV_VERSION_SUFFIX_BYTES);
}

err_t kv_version_key_decode(struct bytes row_key, struct bytes *escaped, int64_t *main, uint32_t *sub)
{
    const uint8_t *suffix;

    if (row_key.len < KV_VERSION_SUFFIX_BYTES + 2)
        return ERR_CORRUPT;
    suffix = row_key.data + row_key.len - KV_VERSION_SUFFIX_BYTES;
    if (suffix[-2] != 0 || suffix[-1] != 1)
        return ERR_CORRUPT;
    *escaped = bytes_of(row_key.data, row_key.len - KV_VERSION_SUFFIX_BYTES);
    *main = (int64_t)~be64_decode(suffix);
    *sub = ~be32_decode(suffix + 8);
    return *main >= 0 ? OK : ERR_CORRUPT;
}

err_t kv_key_unescape(struct bytes escaped, struct buf *out)
{
    size_t at = 0;

    for (;;) {
        const uint8_t *zero = memchr(escaped.data + at, 0, escaped.len - at);
        size_t zero_at;
        if (zero == NULL)
            return ERR_CORRUPT;
        zero_at = (size_t)(zero - escaped.data);
        if (zero_at + 1 >= escaped.len)
            return ERR_CORRUPT;
        buf_append(out, escaped.data + at, zero_at - at);
        if (escaped.data[zero_at + 1] == 0x01)
            return zero_at + 2 == escaped.len ? OK : ERR_CORRUPT;
        if (escaped.data[zero_at + 1] != 0xff)
            return ERR_CORRUPT;
        buf_append_byte(out, 0);
        at = zero_at + 2;
    }
}

struct bytes kv_version_row_encode(const struct kv_version *v, uint8_t out[KV_VERSION_ROW_BYTES])
{
    if (!kv_version_alive(v))
        return (struct bytes){0};
    le64_put(out, v->create);
    le64_put(out + 8, v->version);
    le64_put(out + 16, v->lease);
    memcpy(out + 24, &v->value_len, 4);
    return bytes_of(out, KV_VERSION_ROW_BYTES);
}

err_t kv_version_row_decode(struct bytes row, struct kv_version *v)
{
    v->create = v->version = v->lease = 0;
    v->value_len = 0;
    if (row.len == 0)
        return OK;
    if (row.len != KV_VERSION_ROW_BYTES)
        return ERR_CORRUPT;
    v->create = le64_get(row.data);
    v->version = le64_get(row.data + 8);
    v->lease = le64_get(row.data + 16);
    memcpy(&v->value_len, row.data + 24, 4);
    return v->version != 0 ? OK : ERR_CORRUPT;
}

/* --- history ------------------------------------------------------------------------------------------- */

struct bytes kv_revision_encode(int64_t main, uint32_t sub, bool tombstone, uint8_t out[KV_TOMBSTONE_REVISION_BYTES])
{
    be64_encode(out, (uint64_t)main);
    out[8] = '_';
    be64_encode(out + 9, sub);
    out[17] = 't';
    return bytes_of(out, tombstone ? KV_TOMBSTONE_REVISION_BYTES : KV_REVISION_BYTES);
}

err_t kv_revision_decode(struct bytes key, int64_t *main, uint32_t *sub, bool *tombstone)
{
    uint64_t main_bits, sub_bits;

    if (key.len != KV_REVISION_BYTES && key.len != KV_TOMBSTONE_REVISION_BYTES)
        return ERR_CORRUPT;
    if (key.data[8] != '_' || (key.len == KV_TOMBSTONE_REVISION_BYTES && key.data[17] != 't'))
        return ERR_CORRUPT;
    main_bits = be64_decode(key.data);
    sub_bits = be64_decode(key.data + 9);
    if (main_bits > INT64_MAX || sub_bits > UINT32_MAX)
        return ERR_CORRUPT;
    *main = (int64_t)main_bits;
    *sub = (uint32_t)sub_bits;
    *tombstone = key.len == KV_TOMBSTONE_REVISION_BYTES;
    return OK;
}

enum { TAG_KEY = 0x0a, TAG_CREATE = 0x10, TAG_MOD = 0x18, TAG_VERSION = 0x20, TAG_VALUE = 0x2a, TAG_LEASE = 0x30 };

static int64_t varint_bytes(uint64_t v)
{
    int bits = 64 - __builtin_clzll(v | 1);

    return (bits + 6) / 7;
}

static uint8_t *number_put(uint8_t *p, uint8_t tag, int64_t v)
{
    if (v == 0)
        return p;
    *p++ = tag;
    return varint_put(p, (uint64_t)v);
}

static int64_t number_bytes(int64_t v)
{
    return v == 0 ? 0 : 1 + varint_bytes((uint64_t)v);
}

void kv_record_head(struct bytes key, const struct kv_version *v, struct buf *out)
{
    uint8_t *start = buf_reserve(out, key.len + KV_RECORD_HEAD_BYTES_MAX), *p = start;

    assert(key.len > 0);
    *p++ = TAG_KEY;
    p = varint_put(p, key.len);
    memcpy(p, key.data, key.len);
    p += key.len;
    if (kv_version_alive(v)) {
        p = number_put(p, TAG_CREATE, v->create);
        p = number_put(p, TAG_MOD, v->main);
        p = number_put(p, TAG_VERSION, v->version);
        if (v->value_len > 0) {
            *p++ = TAG_VALUE;
            p = varint_put(p, v->value_len);
        }
    }
    buf_advance(out, (size_t)(p - start));
}

void kv_record_tail(const struct kv_version *v, struct buf *out)
{
    uint8_t *start = buf_reserve(out, 11);

    buf_advance(out, (size_t)(number_put(start, TAG_LEASE, v->lease) - start));
}

int64_t kv_record_bytes(size_t key_len, const struct kv_version *v)
{
    int64_t bytes = 1 + varint_bytes(key_len) + (int64_t)key_len;

    if (!kv_version_alive(v))
        return KV_TOMBSTONE_REVISION_BYTES + bytes;
    bytes += number_bytes(v->create) + number_bytes(v->main) + number_bytes(v->version) + number_bytes(v->lease);
    if (v->value_len > 0)
        bytes += 1 + varint_bytes(v->value_len) + v->value_len;
    return KV_REVISION_BYTES + bytes;
}

static bool varint_take(struct bytes *in, uint64_t *v)
{
    uint64_t value = 0;

    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte;
        if (in->len == 0)
            return false;
        byte = *in->data++;
        in->len--;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *v = value;
            return true;
        }
    }
    return false;
}

err_t kv_record_decode(struct bytes record, struct bytes *key, struct kv_version *v, struct bytes *value)
{
    *v = (struct kv_version){0};
    *key = *value = (struct bytes){0};
    while (record.len > 0) {
        uint8_t tag = *record.data++;
        uint64_t n;
        record.len--;
        if (!varint_take(&record, &n))
            return ERR_CORRUPT;
        if (tag == TAG_KEY || tag == TAG_VALUE) {
            struct bytes *field = tag == TAG_KEY ? key : value;
            if (n > record.len || n > UINT32_MAX)
                return ERR_CORRUPT;
            *field = bytes_of(record.data, (size_t)n);
            record = bytes_of(record.data + n, record.len - (size_t)n);
        } else if (tag == TAG_CREATE) {
            v->create = (int64_t)n;
        } else if (tag == TAG_MOD) {
            v->main = (int64_t)n;
        } else if (tag == TAG_VERSION) {
            v->version = (int64_t)n;
        } else if (tag == TAG_LEASE) {
            v->lease = (int64_t)n;
        } else {
            return ERR_CORRUPT;
        }
    }
    v->value_len = (uint32_t)value->len;
    return key->len > 0 ? OK : ERR_CORRUPT;
}
