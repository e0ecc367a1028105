#include "bench/calls.h"

#include "bench/die.h"

static void print_failure(const char *what, uint32_t code, struct bytes text)
{
    fprintf(stderr, "%s: %s: code %u: %.*s\n", program_invocation_short_name, what, code, (int)text.len,
            (const char *)text.data);
}

void call_unary(struct client *conn, const char *path, const ProtobufCMessage *request, struct arena *arena,
                struct buf *reply)
{
    struct buf text = {0};
    uint32_t code;

    buf_clear(reply);
    code = client_unary(conn, path, pb_encode_arena(request, arena), 0, reply, &text);
    if (code != GRPC_OK) {
        print_failure(path, code, buf_bytes(&text));
        exit(1);
    }
    buf_deinit(&text);
}

bool call_succeeded(const struct client_status *status, const char *what, uint64_t *errors)
{
    if (status->code == GRPC_OK)
        return true;
    if ((*errors)++ == 0)
        print_failure(what, status->code, status->text);
    return false;
}

bool call_learn(struct bytes answer, struct arena *arena, int64_t *mod_rev, int64_t *revision)
{
    const Etcdserverpb__TxnResponse *r =
        (const Etcdserverpb__TxnResponse *)pb_decode(&etcdserverpb__txn_response__descriptor, arena, answer);

    if (r == NULL || r->header == NULL)
        return false;
    *revision = r->header->revision;
    if (r->succeeded)
        *mod_rev = r->header->revision;
    else if (r->n_responses == 1 && r->responses[0]->response_range != NULL &&
             r->responses[0]->response_range->n_kvs == 1)
        *mod_rev = r->responses[0]->response_range->kvs[0]->mod_revision;
    return true;
}
