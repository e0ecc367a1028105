/* wire -- hand-written encoders for the few messages that are made millions of times, and a reader
 * of fields.
 *
 * They write exactly what the generated encoders would: fields in order, zero fields left out. Each
 * takes the bytes of the tag that leads it, so that a message can stand as any field of another
 * (tag 0: no tag and no length). */
#ifndef ORLOP_PROTO_WIRE_H
#define ORLOP_PROTO_WIRE_H

#include "base/buf.h"
#include "base/err.h"

struct wire_kv { /* mvccpb.KeyValue */
    struct bytes key, value;
    int64_t create_revision, mod_revision, version, lease;
};

struct wire_header { /* etcdserverpb.ResponseHeader */
    uint64_t cluster_id, member_id;
    int64_t revision;
    uint64_t raft_term, leader_id;
};

/* tag of field `n` with length-delimited contents, for n < 16 one byte */
#define WIRE_TAG(n) ((uint64_t)(n) << 3 | 2)

static inline size_t wire_varint_bytes(uint64_t v)
{
    return (size_t)(70 - __builtin_clzll(v | 1)) / 7;
}

size_t wire_kv_bytes(const struct wire_kv *kv); /* of the message itself */
void wire_append_kv(struct buf *out, uint64_t tag, const struct wire_kv *kv);
void wire_append_header(struct buf *out, uint64_t tag, const struct wire_header *h);
void wire_append_bytes(struct buf *out, uint64_t tag, struct bytes b); /* also when empty */
void wire_append_uint(struct buf *out, unsigned field, uint64_t v);    /* left out when 0 */

enum { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

struct wire_field {
    uint64_t number;
    unsigned kind;
    uint64_t value;     /* WIRE_VARINT */
    struct bytes bytes; /* the others; borrowed from the message */
};

/* Takes the next field of a message that is not at its end. ERR_MALFORMED: *why says how. */
MUST_CHECK err_t wire_read_field(struct bytes *in, struct wire_field *f, const char **why);
MUST_CHECK err_t wire_read_varint(struct bytes *in, uint64_t *out, const char **why);

#endif
