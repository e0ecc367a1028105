#include "server/rpc/audit.h"

#include "base/json/write.h"
#include "proto/pb_plain.h"
#include "server/apply/txn_check.h"
#include "server/auth/auth_log_name.h"
#include "server/rpc/rpc_private.h"

enum { KEYS_MAX = 1024, DECODED_BYTES_MAX = 16 << 20 };

/* A method that is not named here is logged. */
static const char *const reads[] = {"Probe",           "Range",       "RangeStream", "Watch",      "LeaseKeepAlive",
                                    "LeaseTimeToLive", "LeaseLeases", "Status",      "MemberList", "AuthStatus",
                                    "UserGet",         "UserList",    "RoleGet",     "RoleList",   "Leader",
                                    "Observe",         "Get",         "Check",       "List"};

/* What a request outside the KV service is about, by field number. */
static const struct subject {
    const char *method, *label;
    uint64_t field, inner_field; /* 0: the field itself */
    enum { TEXT, NUMBER, HEX, PERMISSION } kind;
} subjects[] = {
    {"Compact", "compact_revision", 1, 0, NUMBER},
    {"LeaseRevoke", "lease", 1, 0, HEX},
    {"MemberAdd", "peer_url", 1, 0, TEXT},
    {"MemberRemove", "member", 1, 0, HEX},
    {"MemberUpdate", "member", 1, 0, HEX},
    {"MemberPromote", "member", 1, 0, HEX},
    {"MoveLeader", "member", 1, 0, HEX},
    {"Alarm", "action", 1, 0, NUMBER},
    {"Authenticate", "name", 1, 0, TEXT},
    {"UserAdd", "name", 1, 0, TEXT},
    {"UserDelete", "name", 1, 0, TEXT},
    {"UserChangePassword", "name", 1, 0, TEXT},
    {"UserGrantRole", "name", 1, 0, TEXT},
    {"UserGrantRole", "role", 2, 0, TEXT},
    {"UserRevokeRole", "name", 1, 0, TEXT},
    {"UserRevokeRole", "role", 2, 0, TEXT},
    {"RoleAdd", "role", 1, 0, TEXT},
    {"RoleDelete", "role", 1, 0, TEXT},
    {"RoleGrantPermission", "role", 1, 0, TEXT},
    {"RoleGrantPermission", "permission", 2, 1, PERMISSION},
    {"RoleGrantPermission", "key", 2, 2, TEXT},
    {"RoleGrantPermission", "range_end", 2, 3, TEXT},
    {"RoleRevokePermission", "role", 1, 0, TEXT},
    {"RoleRevokePermission", "key", 2, 0, TEXT},
    {"RoleRevokePermission", "range_end", 3, 0, TEXT},
    {"Lock", "key", 1, 0, TEXT},
    {"Unlock", "key", 1, 0, TEXT},
    {"Campaign", "key", 1, 0, TEXT},
    {"Proclaim", "key", 1, 2, TEXT},
    {"Resign", "key", 1, 2, TEXT},
    {"Disconnect", "name", 1, 0, TEXT},
};

struct line {
    struct buf json;
    struct arena arena;
    size_t keys;
};

/* Takes fields from the message up to the next one with this number. */
static bool next_field(struct bytes *message, uint64_t number, struct wire_field *out)
{
    const char *why;

    while (message->len > 0 && wire_read_field(message, out, &why) == OK)
        if (out->number == number)
            return true;
    return false;
}

/* The last one counts, as for a decoder. Zeroed: there is none. */
static struct wire_field field_of(struct bytes message, uint64_t number)
{
    struct wire_field last = {0}, f = {0};

    while (next_field(&message, number, &f))
        last = f;
    return last;
}

static void write_name(struct buf *out, const char *label, struct bytes name)
{
    char text[AUTH_LOG_NAME_BYTES];

    json_write_text(out, label, auth_log_name(name, text));
}

static void add_key(struct line *l, const char *op, struct bytes key, struct bytes end)
{
    if (l->keys++ >= KEYS_MAX)
        return;
    json_begin_object(&l->json, NULL);
    json_write_text(&l->json, "op", op);
    write_name(&l->json, "key", key);
    if (end.len > 0)
        write_name(&l->json, "range_end", end);
    json_end_object(&l->json);
}

static void add_txn(struct line *l, const Etcdserverpb__TxnRequest *q, const struct bytes *response);

/* With a response only the writes are listed. */
static void add_ops(struct line *l, Etcdserverpb__RequestOp *const *ops, size_t count, const struct bytes *response)
{
    enum { TXN_RESPONSES = 3, RESPONSE_OP_TXN = 4 };
    struct bytes rest = response == NULL ? (struct bytes){0} : *response;

    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__RequestOp *op = ops[i];
        struct wire_field result = {0};
        const struct bytes nested = next_field(&rest, TXN_RESPONSES, &result)
                                        ? field_of(result.bytes, RESPONSE_OP_TXN).bytes
                                        : (struct bytes){0};

        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            add_key(l, "put", pb_bytes(op->request_put->key), (struct bytes){0});
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            add_key(l, "delete", pb_bytes(op->request_delete_range->key),
                    pb_bytes(op->request_delete_range->range_end));
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            add_txn(l, op->request_txn, response == NULL ? NULL : &nested);
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE && response == NULL)
            add_key(l, "read", pb_bytes(op->request_range->key), pb_bytes(op->request_range->range_end));
    }
}

/* The branch that ran, or without a response all that was asked for. */
static void add_txn(struct line *l, const Etcdserverpb__TxnRequest *q, const struct bytes *response)
{
    enum { TXN_SUCCEEDED = 2 };
    const bool succeeded = response != NULL && field_of(*response, TXN_SUCCEEDED).value != 0;

    for (size_t i = 0; i < q->n_compare && response == NULL; i++)
        add_key(l, "compare", pb_bytes(q->compare[i]->key), pb_bytes(q->compare[i]->range_end));
    if (response == NULL || succeeded)
        add_ops(l, q->success, q->n_success, response);
    if (!succeeded)
        add_ops(l, q->failure, q->n_failure, response);
}

static void begin_line(struct line *l, struct grpc_call *call)
{
    char client[CLIENT_NAME_BYTES];

    json_begin_object(&l->json, NULL);
    write_name(&l->json, "user", grpc_call_user(call));
    write_name(&l->json, "client", bytes_str(client_account_name(grpc_call_client(call), client)));
    json_write_text(&l->json, "remote", client_account_address(grpc_call_client(call)));
    json_write_text(&l->json, "method", grpc_call_method(call)->name);
    json_begin_array(&l->json, "keys");
}

static void add_subjects(struct line *l, const char *method, struct bytes request)
{
    static const char *const permissions[] = {"read", "write", "readwrite"};

    for (const struct subject *s = subjects; s < subjects + ARRAY_LEN(subjects); s++) {
        struct wire_field f;

        if (strcmp(s->method, method) != 0)
            continue;
        f = field_of(request, s->field);
        f = s->inner_field == 0 ? f : field_of(f.bytes, s->inner_field);
        if (s->kind == TEXT)
            write_name(&l->json, s->label, f.bytes);
        else if (s->kind == PERMISSION)
            json_write_text(&l->json, s->label, f.value < ARRAY_LEN(permissions) ? permissions[f.value] : "unknown");
        else
            (s->kind == HEX ? json_write_hex : json_write_uint)(&l->json, s->label, f.value);
    }
}

static void end_line(struct line *l, struct grpc_call *call, enum grpc_code code, const char *text)
{
    enum { HEADER = 1, HEADER_REVISION = 3, GRANT_ID = 2 };
    const struct rpc_server *s = grpc_call_server_ctx(call);
    const uint64_t revision = field_of(field_of(s->response, HEADER).bytes, HEADER_REVISION).value;

    json_end_array(&l->json);
    if (l->keys > KEYS_MAX)
        json_write_uint(&l->json, "more_keys", l->keys - KEYS_MAX);
    add_subjects(l, grpc_call_method(call)->name, grpc_call_head(call));
    if (code == GRPC_OK && strcmp(grpc_call_method(call)->name, "LeaseGrant") == 0)
        json_write_hex(&l->json, "lease", field_of(s->response, GRANT_ID).value);
    if (revision != 0)
        json_write_uint(&l->json, "revision", revision);
    write_name(&l->json, "status", bytes_str(code == GRPC_OK ? "OK" : text));
    json_end_object(&l->json);
    s->o.audit(s->o.audit_ctx, buf_bytes(&l->json));
    buf_deinit(&l->json);
}

static bool is_denial(enum status status)
{
    return status == STATUS_AUTH_DENIED || status == STATUS_AUTH_BAD_TOKEN || status == STATUS_AUTH_USER_EMPTY;
}

static bool only_reads(const char *method, struct bytes request, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < ARRAY_LEN(reads); i++)
        if (strcmp(method, reads[i]) == 0)
            return true;
    return txn != NULL ? txn_is_read_only(txn)
                       : strcmp(method, "Alarm") == 0 &&
                             field_of(request, 1).value == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
}

/* NULL: it is none, or is malformed. */
static const Etcdserverpb__TxnRequest *txn_of(const char *method, struct bytes request, struct arena *arena)
{
    const ProtobufCMessageDescriptor *kind = &etcdserverpb__txn_request__descriptor;

    if (strcmp(method, "Txn") != 0 || !pb_decodes_within(kind, request, DECODED_BYTES_MAX))
        return NULL;
    return (Etcdserverpb__TxnRequest *)pb_decode_request(kind, &(struct pb_place){arena, true}, &request, NULL);
}

void audit_call(struct grpc_call *call, enum grpc_code code, const char *text)
{
    const struct rpc_server *s = grpc_call_server_ctx(call);
    const char *method = grpc_call_method(call)->name;
    const struct bytes request = grpc_call_head(call);
    struct line l = {0};
    const Etcdserverpb__TxnRequest *txn = txn_of(method, request, &l.arena);

    if (!only_reads(method, request, txn) || is_denial(grpc_call_cause(call))) {
        begin_line(&l, call);
        if (txn != NULL)
            add_txn(&l, txn, code == GRPC_OK ? &s->response : NULL);
        else if (strcmp(method, "Put") == 0)
            add_key(&l, "put", field_of(request, 1).bytes, (struct bytes){0});
        else if (strstr(method, "Range") != NULL)
            add_key(&l, method[0] == 'D' ? "delete" : "read", field_of(request, 1).bytes, field_of(request, 2).bytes);
        end_line(&l, call, code, text);
    }
    arena_deinit(&l.arena);
}

void audit_denied_watch(struct grpc_call *call, struct bytes key, struct bytes end, enum status status)
{
    struct line l = {0};

    begin_line(&l, call);
    add_key(&l, "watch", key, end);
    end_line(&l, call, (enum grpc_code)status_code(status), status_text(status));
}

void rpc_audit_route(const struct rpc_server *s, const struct http_route *route, const struct route_use *use)
{
    struct buf json = {0};

    if (s->o.audit == NULL || route->audit == AUDIT_NONE || (route->audit == AUDIT_DENIALS && use->refusal == NULL))
        return;
    json_begin_object(&json, NULL);
    write_name(&json, "user", use->user);
    write_name(&json, "client", use->client);
    json_write_text(&json, "remote", use->remote);
    write_name(&json, "method", use->method);
    write_name(&json, "path", use->path);
    json_begin_array(&json, "keys");
    json_end_array(&json);
    json_write_text(&json, "status", use->refusal == NULL ? "admitted" : use->refusal);
    json_end_object(&json);
    s->o.audit(s->o.audit_ctx, buf_bytes(&json));
    buf_deinit(&json);
}
