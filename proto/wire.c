#include "proto/wire.h"

#include "base/encoding/varint.h"

static size_t uint_bytes(uint64_t v)
{
    return v == 0 ? 0 : 1 + wire_varint_bytes(v);
}

static uint8_t *put_uint(uint8_t *p, unsigned field, uint64_t v)
{
    if (v == 0)
        return p;
    *p++ = (uint8_t)(field << 3);
    return varint_put(p, v);
}

static size_t bytes_bytes(struct bytes b)
{
    return b.len == 0 ? 0 : 1 + wire_varint_bytes(b.len) + b.len;
}

static uint8_t *put_bytes(uint8_t *p, unsigned field, struct bytes b)
{
    if (b.len == 0)
        return p;
    *p++ = (uint8_t)(field << 3 | 2);
    p = varint_put(p, b.len);
    memcpy(p, b.data, b.len);
    return p + b.len;
}

/* Room for tag, length and `size` bytes; returns where the message goes. */
static uint8_t *begin(struct buf *out, uint64_t tag, size_t size)
{
    uint8_t *p = buf_reserve(out, size + 20);

    if (tag != 0) {
        p = varint_put(p, tag);
        p = varint_put(p, size);
    }
    return p;
}

static void end(struct buf *out, const uint8_t *p)
{
    out->len = (size_t)(p - out->data);
}

size_t wire_kv_bytes(const struct wire_kv *kv)
{
    return bytes_bytes(kv->key) + uint_bytes((uint64_t)kv->create_revision) + uint_bytes((uint64_t)kv->mod_revision) +
           uint_bytes((uint64_t)kv->version) + bytes_bytes(kv->value) + uint_bytes((uint64_t)kv->lease);
}

void wire_append_kv(struct buf *out, uint64_t tag, const struct wire_kv *kv)
{
    uint8_t *p = begin(out, tag, wire_kv_bytes(kv));

    p = put_bytes(p, 1, kv->key);
    p = put_uint(p, 2, (uint64_t)kv->create_revision);
    p = put_uint(p, 3, (uint64_t)kv->mod_revision);
    p = put_uint(p, 4, (uint64_t)kv->version);
    p = put_bytes(p, 5, kv->value);
    p = put_uint(p, 6, (uint64_t)kv->lease);
    end(out, p);
}

void wire_append_header(struct buf *out, uint64_t tag, const struct wire_header *h)
{
    size_t size = uint_bytes(h->cluster_id) + uint_bytes(h->member_id) + uint_bytes((uint64_t)h->revision) +
                  uint_bytes(h->raft_term) + uint_bytes(h->leader_id);
    uint8_t *p = begin(out, tag, size);

    p = put_uint(p, 1, h->cluster_id);
    p = put_uint(p, 2, h->member_id);
    p = put_uint(p, 3, (uint64_t)h->revision);
    p = put_uint(p, 4, h->raft_term);
    p = put_uint(p, 5, h->leader_id);
    end(out, p);
}

void wire_append_bytes(struct buf *out, uint64_t tag, struct bytes b)
{
    uint8_t *p = begin(out, tag, b.len);

    if (b.len > 0)
        memcpy(p, b.data, b.len);
    end(out, p + b.len);
}

void wire_append_uint(struct buf *out, unsigned field, uint64_t v)
{
    uint8_t *p;

    if (v == 0)
        return;
    p = buf_reserve(out, 20);
    p = varint_put(p, (uint64_t)field << 3);
    end(out, varint_put(p, v));
}

/* --- reading -------------------------------------------------------------------------------------------------- */

static const char truncated[] = "the message is truncated inside a field",
                  bad_kind[] = "a field has the wrong wire type", bad_varint[] = "a varint is longer than 64 bits";

static err_t malformed(const char **why, const char *text)
{
    *why = text;
    return ERR_MALFORMED;
}

err_t wire_read_varint(struct bytes *in, uint64_t *out, const char **why)
{
    if (varint_read(in, VARINT_BYTES_MAX, out))
        return OK;
    return malformed(why, in->len < VARINT_BYTES_MAX ? truncated : bad_varint);
}

static err_t take(struct bytes *in, uint64_t len, struct bytes *out, const char **why)
{
    if (len > in->len)
        return malformed(why, truncated);
    *out = bytes_of(in->data, (size_t)len);
    *in = bytes_of(in->data + len, in->len - (size_t)len);
    return OK;
}

err_t wire_read_field(struct bytes *in, struct wire_field *f, const char **why)
{
    uint64_t tag, len;
    err_t err = wire_read_varint(in, &tag, why);

    if (err != OK)
        return err;
    *f = (struct wire_field){.number = tag >> 3, .kind = tag & 7};
    if (f->number == 0)
        return malformed(why, "invalid field number 0");
    switch (f->kind) {
    case WIRE_VARINT:
        return wire_read_varint(in, &f->value, why);
    case WIRE_FIXED64:
        return take(in, 8, &f->bytes, why);
    case WIRE_FIXED32:
        return take(in, 4, &f->bytes, why);
    case WIRE_BYTES:
        err = wire_read_varint(in, &len, why);
        return err != OK ? err : take(in, len, &f->bytes, why);
    default:
        return malformed(why, bad_kind);
    }
}
