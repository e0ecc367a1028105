#include "server/apply/request.h"

#include <assert.h>

#include "base/encoding/varint.h"
#include "proto/pb.h"
#include "proto/wire.h"

static const uint32_t header_field = 100;
static const uint8_t by_quota_field[] = {0x90, 0x7d, 1}; /* 2002: true */

enum request_kind request_kind_of(const Internalpb__InternalRaftRequest *q)
{
    const ProtobufCMessageDescriptor *d = &internalpb__internal_raft_request__descriptor;

    for (unsigned i = 0; i < d->n_fields; i++) { /* by number: what writes keys comes first */
        const ProtobufCFieldDescriptor *f = &d->fields[i];
        const void *body;
        if (f->type != PROTOBUF_C_TYPE_MESSAGE || f->id == header_field)
            continue;
        memcpy(&body, (const char *)q + f->offset, sizeof body);
        if (body != NULL)
            return (enum request_kind)f->id;
    }
    return (enum request_kind)0;
}

/* { ID = 1, username = 2, auth_revision = 3 } */
static size_t header_body_bytes(const struct request_header *h)
{
    size_t bytes = 1 + wire_varint_bytes(h->id);

    if (h->by.name.len > 0)
        bytes += 1 + wire_varint_bytes(h->by.name.len) + h->by.name.len;
    return h->by.revision == 0 ? bytes : bytes + 1 + wire_varint_bytes(h->by.revision);
}

static size_t header_bytes(const struct request_header *h)
{
    size_t body = header_body_bytes(h);

    return 2 + wire_varint_bytes(body) + body;
}

size_t request_bytes(const struct request_header *h, enum request_kind kind, struct bytes body)
{
    return header_bytes(h) + wire_varint_bytes(WIRE_TAG(kind)) + wire_varint_bytes(body.len) + body.len +
           (h->by_quota ? sizeof by_quota_field : 0);
}

static uint8_t *put_header(uint8_t *p, const struct request_header *h)
{
    p = varint_put(p, WIRE_TAG(header_field));
    p = varint_put(p, header_body_bytes(h));
    *p++ = 1 << 3 | WIRE_VARINT;
    p = varint_put(p, h->id);
    if (h->by.name.len > 0) {
        *p++ = WIRE_TAG(2);
        p = varint_put(p, h->by.name.len);
        memcpy(p, h->by.name.data, h->by.name.len);
        p += h->by.name.len;
    }
    if (h->by.revision == 0)
        return p;
    *p++ = 3 << 3 | WIRE_VARINT;
    return varint_put(p, h->by.revision);
}

static uint8_t *put_body(uint8_t *p, enum request_kind kind, struct bytes body)
{
    p = varint_put(p, WIRE_TAG(kind));
    p = varint_put(p, body.len);
    if (body.len > 0)
        memcpy(p, body.data, body.len);
    return p + body.len;
}

struct raft_block *request_encode(const struct request_header *h, enum request_kind kind, struct bytes body)
{
    struct raft_block *block = raft_block_new(request_bytes(h, kind, body));
    uint8_t *p = block->data;

    /* Fields in any order decode alike; etcd's own order (ascending) keeps its dump tools happy. */
    if ((uint32_t)kind < header_field)
        p = put_body(p, kind, body);
    p = put_header(p, h);
    if ((uint32_t)kind > header_field)
        p = put_body(p, kind, body);
    if (h->by_quota)
        p = mempcpy(p, by_quota_field, sizeof by_quota_field);
    assert(p == block->data + block->len);
    return block;
}

struct raft_block *request_encode_again(const struct request_header *h, struct bytes envelope)
{
    struct wire_field body;
    const char *why;

    do {
        const err_t err = wire_read_field(&envelope, &body, &why);

        assert(err == OK);
    } while (body.number == header_field);
    return request_encode(h, (enum request_kind)body.number, body.bytes);
}

static bool begins_with(struct bytes envelope, enum request_kind kind)
{
    return envelope.len > 0 && envelope.data[0] == WIRE_TAG(kind);
}

bool request_writes_keys(struct bytes envelope)
{
    return begins_with(envelope, REQUEST_PUT) || begins_with(envelope, REQUEST_TXN);
}

bool request_is_alarm(struct bytes envelope)
{
    return begins_with(envelope, REQUEST_ALARM);
}

struct bytes request_revision_bump(struct arena *arena, uint32_t amount, int64_t raised_from)
{
    Internalpb__RevisionBumpRequest bump = INTERNALPB__REVISION_BUMP_REQUEST__INIT;
    Internalpb__InternalRaftRequest q = INTERNALPB__INTERNAL_RAFT_REQUEST__INIT;

    bump.amount = amount;
    bump.raised_from = raised_from;
    q.revision_bump = &bump;
    return pb_encode_arena(&q.base, arena);
}

bool request_is_revision_bump(struct bytes envelope)
{
    struct wire_field first;
    const char *why;

    return envelope.len > 0 && wire_read_field(&envelope, &first, &why) == OK && first.number == REQUEST_REVISION_BUMP;
}

static int64_t number_in(struct bytes envelope, enum request_kind kind, uint32_t number_field)
{
    struct wire_field body, field;
    const char *why;
    int64_t number = 0;

    if (!begins_with(envelope, kind) || wire_read_field(&envelope, &body, &why) != OK)
        return 0;
    while (body.bytes.len > 0 && wire_read_field(&body.bytes, &field, &why) == OK)
        if (field.number == number_field && field.kind == WIRE_VARINT)
            number = (int64_t)field.value;
    return number;
}

int64_t request_ended_lease(struct bytes envelope)
{
    return number_in(envelope, REQUEST_LEASE_REVOKE, 1);
}

int64_t request_granted_lease(struct bytes envelope)
{
    return number_in(envelope, REQUEST_LEASE_GRANT, 2);
}

int64_t request_granted_ttl(struct bytes envelope)
{
    return number_in(envelope, REQUEST_LEASE_GRANT, 1);
}

/* Reads the wire format, because a decoded transaction takes many times its size. */
static bool each_put_lease(const ProtobufCMessageDescriptor *kind, struct bytes message,
                           void (*each)(void *ctx, int64_t lease), void *ctx)
{
    enum { PUT_FIELD_LEASE = 3 };
    struct wire_field w;
    const char *why;

    while (message.len > 0) {
        const ProtobufCFieldDescriptor *f;

        if (wire_read_field(&message, &w, &why) != OK)
            return false;
        f = protobuf_c_message_descriptor_get_field(kind, (unsigned)w.number);
        if (kind == &etcdserverpb__put_request__descriptor && w.number == PUT_FIELD_LEASE && w.kind == WIRE_VARINT)
            each(ctx, (int64_t)w.value);
        else if (f != NULL && f->type == PROTOBUF_C_TYPE_MESSAGE && w.kind == WIRE_BYTES &&
                 !each_put_lease(f->descriptor, w.bytes, each, ctx))
            return false;
    }
    return true;
}

bool request_each_put_lease(struct bytes envelope, void (*each)(void *ctx, int64_t lease), void *ctx)
{
    return each_put_lease(&internalpb__internal_raft_request__descriptor, envelope, each, ctx);
}

static bool ops_are_brief(Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__RequestOp *op = ops[i];
        bool brief = op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT ||
                     (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE &&
                      op->request_range->range_end.len == 0) ||
                     (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE &&
                      op->request_delete_range->range_end.len == 0);
        if (!brief)
            return false;
    }
    return true;
}

static bool txn_is_brief(const Etcdserverpb__TxnRequest *q)
{
    for (size_t i = 0; i < q->n_compare; i++)
        if (q->compare[i]->range_end.len != 0)
            return false;
    return ops_are_brief(q->success, q->n_success) && ops_are_brief(q->failure, q->n_failure);
}

bool request_is_brief(struct bytes envelope, struct arena *arena)
{
    const Internalpb__InternalRaftRequest *q;

    if (begins_with(envelope, REQUEST_PUT) || begins_with(envelope, REQUEST_COMPACTION)) /* no need to decode it */
        return true;
    q = (const Internalpb__InternalRaftRequest *)pb_decode_in_place(&internalpb__internal_raft_request__descriptor,
                                                                    arena, envelope);
    return q != NULL && (q->put != NULL || (q->txn != NULL && txn_is_brief(q->txn)));
}
