#include "server/tracing/tracing_private.h"

#include "proto/pb_plain.h"

enum { DECODED_BYTES_MAX = 1 << 20 }; /* a request with more elements is traced without its attributes */

#include "base/utf8.h"

static Otlp__Value *add(struct tracing_attributes *a, const char *key)
{
    size_t i = a->count++;

    otlp__attribute__init(&a->rows[i]);
    otlp__value__init(&a->values[i]);
    a->rows[i].key = (char *)(uintptr_t)key;
    a->rows[i].value = &a->values[i];
    a->list[i] = &a->rows[i];
    return &a->values[i];
}

/* Keys may hold any bytes, but OTLP strings must be UTF-8: a collector rejects the whole request for one invalid
 * string. */
ProtobufCBinaryData tracing_utf8(struct arena *arena, struct bytes value)
{
    const size_t max = value.len < TRACING_TEXT_BYTES_MAX ? value.len : TRACING_TEXT_BYTES_MAX;
    uint8_t *text = arena_alloc(arena, max + 1);
    size_t len = 0;

    while (len < max) {
        const size_t bytes = utf8_length(value.data + len, value.len - len);

        if (bytes == 0) {
            text[len++] = '?';
        } else if (len + bytes <= max) {
            memcpy(text + len, value.data + len, bytes);
            len += bytes;
        } else {
            break;
        }
    }
    text[len] = '\0';
    return (ProtobufCBinaryData){len, text};
}

void tracing_text(struct tracing_attributes *a, struct arena *arena, const char *key, struct bytes value)
{
    Otlp__Value *v = add(a, key);

    v->value_case = OTLP__VALUE__VALUE_TEXT;
    v->text = tracing_utf8(arena, value);
}

void tracing_number(struct tracing_attributes *a, const char *key, int64_t value)
{
    Otlp__Value *v = add(a, key);

    v->value_case = OTLP__VALUE__VALUE_NUMBER;
    v->number = value;
}

void tracing_truth(struct tracing_attributes *a, const char *key, bool value)
{
    Otlp__Value *v = add(a, key);

    v->value_case = OTLP__VALUE__VALUE_TRUTH;
    v->truth = value;
}

/* --- one function for each request that has a span -------------------------------------------- */

static bool range(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__RangeRequest *q = message;

    tracing_text(a, arena, "range_begin", pb_bytes(q->key));
    tracing_text(a, arena, "range_end", pb_bytes(q->range_end));
    tracing_number(a, "rev", q->revision);
    tracing_number(a, "limit", q->limit);
    tracing_truth(a, "count_only", q->count_only);
    tracing_truth(a, "keys_only", q->keys_only);
    return false;
}

static bool put(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__PutRequest *q = message;

    tracing_text(a, arena, "key", pb_bytes(q->key));
    return true;
}

static bool delete_range(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__DeleteRangeRequest *q = message;

    tracing_text(a, arena, "range_begin", pb_bytes(q->key));
    tracing_text(a, arena, "range_end", pb_bytes(q->range_end));
    return true;
}

struct first_op {
    const char *type;
    struct bytes key;
    int64_t lease;
};

static struct first_op first_op(const Etcdserverpb__TxnRequest *q)
{
    const Etcdserverpb__RequestOp *op = q->n_success == 0 ? NULL : q->success[0];

    switch (op == NULL ? ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET : op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return (struct first_op){"range", pb_bytes(op->request_range->key), 0};
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return (struct first_op){"put", pb_bytes(op->request_put->key), op->request_put->lease};
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return (struct first_op){"delete_range", pb_bytes(op->request_delete_range->key), 0};
    default:
        return (struct first_op){"", {0}, -1};
    }
}

static bool only_reads(Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            return false;
    return true;
}

static bool txn(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__TxnRequest *q = message;
    struct first_op first = first_op(q);
    bool reads = only_reads(q->success, q->n_success) && only_reads(q->failure, q->n_failure);

    tracing_text(a, arena, "compare_first_key", q->n_compare == 0 ? (struct bytes){0} : pb_bytes(q->compare[0]->key));
    tracing_text(a, arena, "success_first_key", first.key);
    tracing_text(a, arena, "success_first_type", bytes_str(first.type));
    tracing_number(a, "success_first_lease", first.lease);
    tracing_number(a, "compare_len", (int64_t)q->n_compare);
    tracing_number(a, "success_len", (int64_t)q->n_success);
    tracing_number(a, "failure_len", (int64_t)q->n_failure);
    tracing_truth(a, "read_only", reads);
    return !reads;
}

static bool compact(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__CompactionRequest *q = message;

    (void)arena;
    tracing_truth(a, "is_physical", q->physical);
    tracing_number(a, "rev", q->revision);
    return true;
}

static bool lease_grant(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__LeaseGrantRequest *q = message;

    (void)arena;
    if (q->id != 0) /* else it is chosen later */
        tracing_number(a, "id", q->id);
    tracing_number(a, "ttl", q->ttl);
    return true;
}

static bool lease_revoke(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__LeaseRevokeRequest *q = message;

    (void)arena;
    tracing_number(a, "id", q->id);
    return true;
}

static bool lease_renew(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__LeaseKeepAliveRequest *q = message;

    (void)arena;
    tracing_number(a, "id", q->id);
    return false;
}

static bool watch(struct tracing_attributes *a, struct arena *arena, const void *message)
{
    const Etcdserverpb__WatchRequest *w = message;
    const Etcdserverpb__WatchCreateRequest *q = w->create_request;

    if (w->request_union_case != ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST)
        return false;
    tracing_text(a, arena, "key", pb_bytes(q->key));
    tracing_text(a, arena, "range_end", pb_bytes(q->range_end));
    tracing_number(a, "start_rev", q->start_revision);
    tracing_truth(a, "progress_notify", q->progress_notify);
    tracing_truth(a, "prev_kv", q->prev_kv);
    tracing_truth(a, "fragment", q->fragment);
    return false;
}

static const struct {
    const char *method, *span;
    const ProtobufCMessageDescriptor *kind;
    /* true: it proposes */
    bool (*describe)(struct tracing_attributes *a, struct arena *arena, const void *message);
} requests[] = {
    {"Range", "range", &etcdserverpb__range_request__descriptor, range},
    {"Put", "put", &etcdserverpb__put_request__descriptor, put},
    {"DeleteRange", "delete_range", &etcdserverpb__delete_range_request__descriptor, delete_range},
    {"Txn", "txn", &etcdserverpb__txn_request__descriptor, txn},
    {"Compact", "compact", &etcdserverpb__compaction_request__descriptor, compact},
    {"LeaseGrant", "lease_grant", &etcdserverpb__lease_grant_request__descriptor, lease_grant},
    {"LeaseRevoke", "lease_revoke", &etcdserverpb__lease_revoke_request__descriptor, lease_revoke},
    {"LeaseKeepAlive", "lease_renew", &etcdserverpb__lease_keep_alive_request__descriptor, lease_renew},
    {"Watch", "watch", &etcdserverpb__watch_request__descriptor, watch},
};

const char *tracing_request(const struct grpc_method *m, struct arena *arena, struct bytes message,
                            struct tracing_attributes *out, bool *proposes)
{
    for (size_t i = 0; i < ARRAY_LEN(requests); i++) {
        ProtobufCMessage *decoded;

        if (strcmp(m->name, requests[i].method) != 0 || strncmp(m->service, "etcdserverpb.", 13) != 0)
            continue;
        if (!pb_decodes_within(requests[i].kind, message, DECODED_BYTES_MAX))
            return NULL;
        decoded = pb_decode(requests[i].kind, arena, message);
        if (decoded == NULL)
            return NULL;
        *proposes = requests[i].describe(out, arena, decoded);
        return out->count > 0 ? requests[i].span : NULL;
    }
    return NULL;
}
