/* The leader's side of the lease calls that other members forward (node_lease_private.h). */
#include "server/node/node_lease_private.h"

/* --- one call, as etcd forwards it ------------------------------------------------------------ */

static void asked_reply(struct node_asked *a, int http_status, const char *text)
{
    a->done(a, http_status, bytes_str(text));
}

static void asked_done(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct node_asked *a = LIST_ENTRY(c, struct node_asked, lease);
    struct wire_header header = node_header(c->node);
    struct buf out = {0};

    if (status != STATUS_OK) {
        asked_reply(a, 408, status_text(status));
        return;
    }
    if (c->kind == ASK_LEASE_RENEW && reply->ttl == 0) {
        asked_reply(a, 404, "lease not found");
        return;
    }
    if (c->kind == ASK_LEASE_RENEW) {
        wire_append_header(&out, WIRE_TAG(1), &header);
        wire_append_uint(&out, 2, (uint64_t)reply->id);
        wire_append_uint(&out, 3, (uint64_t)reply->ttl);
    } else {
        Internalpb__LeaseInternalResponse outer = INTERNALPB__LEASE_INTERNAL_RESPONSE__INIT;
        Etcdserverpb__ResponseHeader h = pb_of_header(header);
        reply->header = &h;
        outer.time_to_live_response = reply;
        pb_encode(&outer.base, &out);
    }
    a->done(a, 200, buf_bytes(&out));
    buf_deinit(&out);
}

/* false: not one. */
static bool decode_question(enum node_question kind, struct bytes body, struct lease_call *c)
{
    struct arena arena = {0};
    ProtobufCMessage *m = pb_decode(kind == ASK_LEASE_RENEW ? &etcdserverpb__lease_keep_alive_request__descriptor
                                                            : &internalpb__lease_internal_request__descriptor,
                                    &arena, body);
    bool good = m != NULL;

    if (good && kind == ASK_LEASE_RENEW) {
        c->id = ((Etcdserverpb__LeaseKeepAliveRequest *)m)->id;
    } else if (good) {
        const Etcdserverpb__LeaseTimeToLiveRequest *q = ((Internalpb__LeaseInternalRequest *)m)->time_to_live_request;
        good = q != NULL;
        if (good) {
            c->id = q->id;
            c->want_keys = q->keys;
        }
    }
    arena_deinit(&arena);
    return good;
}

/* --- a batch ---------------------------------------------------------------------------------- */

static bool is_batch(struct bytes body)
{
    if (body.len % LEASE_BATCH_RECORD_BYTES != 0 || body.len / LEASE_BATCH_RECORD_BYTES > LEASE_BATCH_CALLS_MAX)
        return false;
    for (size_t at = 0; at < body.len; at += LEASE_BATCH_RECORD_BYTES)
        if (be64_decode(body.data + at) > LEASE_BATCH_TTL)
            return false;
    return true;
}

/* Replaces the request's record with the response's. */
static void answer_record(const struct lease_call *c, uint8_t *record)
{
    const enum node_question kind = be64_decode(record) == LEASE_BATCH_RENEW ? ASK_LEASE_RENEW : ASK_LEASE_TTL;
    Etcdserverpb__LeaseTimeToLiveResponse reply;

    if (!lease_call_answer(c->node, kind, (int64_t)be64_decode(record + 8), c->arrived_ms, &reply))
        reply.grantedttl = LEASE_BATCH_DEFERRED;
    be64_encode(record, (uint64_t)reply.ttl);
    be64_encode(record + 8, (uint64_t)reply.grantedttl);
}

static void batch_confirmed(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct node_asked *a = LIST_ENTRY(c, struct node_asked, lease);
    struct buf batch = a->lease_batch;

    (void)reply;
    a->lease_batch = (struct buf){0};
    if (status == STATUS_OK) {
        for (size_t at = 0; at < batch.len; at += LEASE_BATCH_RECORD_BYTES)
            answer_record(c, batch.data + at);
        a->done(a, 200, buf_bytes(&batch));
    } else {
        asked_reply(a, 408, status_text(status));
    }
    buf_deinit(&batch);
}

static void take_batch(struct node *n, struct node_asked *a, struct bytes body)
{
    for (size_t at = 0; at < body.len; at += LEASE_BATCH_RECORD_BYTES)
        if (be64_decode(body.data + at) == LEASE_BATCH_RENEW)
            lease_call_stamp(n, (int64_t)be64_decode(body.data + at + 8));
    buf_append_bytes(&a->lease_batch, body);
}

/* --- both ------------------------------------------------------------------------------------- */

/* A member that does not lead refuses the request: two members that take each other for the leader would pass it to and
 * fro. */
void node_lease_asked(struct node *n, struct node_asked *a, struct bytes body)
{
    const bool batched = a->kind == ASK_LEASE_BATCH;

    if (batched ? !is_batch(body) : !decode_question(a->kind, body, &a->lease)) {
        asked_reply(a, 400, "error unmarshalling request");
        return;
    }
    if (n->status.role != RAFT_LEADER) {
        asked_reply(a, 500, "not a primary lessor");
        return;
    }
    if (batched)
        take_batch(n, a, body);
    a->lease.kind = a->kind;
    a->lease.done = batched ? batch_confirmed : asked_done;
    node_lease_call(n, &a->lease);
}

void lease_asked_forget(struct node *n, struct node_asked *a)
{
    (void)n;
    node_lease_forget(&a->lease);
    buf_deinit(&a->lease_batch);
}
