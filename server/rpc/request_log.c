#include "server/rpc/request_log.h"

#include <stdio.h>

#include "base/min.h"
#include "server/auth/auth_log_name.h"
#include "server/rpc/audit.h"
#include "server/rpc/caller.h"

enum { METHOD_BYTES = 128 };

/* The first length-delimited field with this number; empty: there is none. */
static struct request_part field_of(struct request_part message, uint64_t number)
{
    struct bytes in = message.bytes;
    const char *why;
    uint64_t tag, value;

    while (wire_read_varint(&in, &tag, &why) == OK && wire_read_varint(&in, &value, &why) == OK) {
        const size_t len = (size_t)min_u64(value, in.len);

        if (tag == WIRE_TAG(number))
            return (struct request_part){bytes_of(in.data, len), value > in.len};
        if ((tag & 7) == WIRE_BYTES)
            in = bytes_of(in.data + len, in.len - len);
        else if ((tag & 7) != WIRE_VARINT)
            break;
    }
    return (struct request_part){0};
}

/* The key of the first comparison, or else of the first operation. */
static struct request_part key_of_txn(struct request_part txn)
{
    enum { TXN_COMPARE = 1, TXN_SUCCESS = 2, COMPARE_KEY = 3, OP_RANGE = 1, OP_DELETE_RANGE = 3 };
    struct request_part key = field_of(field_of(txn, TXN_COMPARE), COMPARE_KEY);

    for (uint64_t op = OP_RANGE; op <= OP_DELETE_RANGE && key.bytes.len == 0; op++)
        key = field_of(field_of(field_of(txn, TXN_SUCCESS), op), 1);
    return key;
}

/* Only the KV service and the put with a TTL have keys. Other requests begin with user names and passwords. */
struct request_part request_log_key(const struct grpc_method *method, struct bytes head)
{
    const struct request_part request = {.bytes = head};
    const char *name = method->name;

    if ((strcmp(method->service, "etcdserverpb.KV") != 0 && strcmp(name, "Put") != 0) || strcmp(name, "Compact") == 0)
        return (struct request_part){0};
    return strcmp(name, "Txn") == 0 ? key_of_txn(request) : field_of(request, 1);
}

static const char *method_text(const struct grpc_method *method, char out[METHOD_BYTES])
{
    snprintf(out, METHOD_BYTES, "/%s/%s", method->service, method->name);
    return out;
}

/* The message and the names of the fields are etcd's, apart from the last three. */
void request_log_slow(struct logger *logger, const struct grpc_slow_call *call)
{
    char method[METHOD_BYTES], key[AUTH_LOG_NAME_BYTES], name[AUTH_LOG_NAME_BYTES];

    log_warn(logger, "request stats", F_NS("time spent", (int64_t)call->took_ns), F_STR("remote", call->remote),
             F_STR("response type", method_text(call->method, method)), F_UINT("request size", call->request_bytes),
             F_UINT("response size", call->response_bytes),
             F_STR("key", auth_log_name(request_log_key(call->method, call->head).bytes, key)),
             F_STR("common-name", auth_log_name(call->common_name, name)), F_STR("client", call->client));
}

void request_log_example(struct grpc_call *call, struct bytes key)
{
    if (client_account_wants_example(grpc_call_client(call))) {
        const struct grpc_method *m = grpc_call_method(call);
        char text[CLIENT_EXAMPLE_BYTES + AUTH_LOG_NAME_BYTES], shown[AUTH_LOG_NAME_BYTES];

        key = key.len > 0 ? key : request_log_key(m, grpc_call_head(call)).bytes;
        snprintf(text, sizeof text, "%s%s%s", m->name, key.len > 0 ? " " : "", auth_log_name(key, shown));
        client_account_set_example(grpc_call_client(call), text);
    }
}

struct caller_texts {
    char method[METHOD_BYTES], user[AUTH_LOG_NAME_BYTES], client[CLIENT_NAME_BYTES];
};
#define CALLER_FIELDS(call, texts)                                                                                     \
    F_STR("user", auth_log_name(grpc_call_user(call), (texts).user)),                                                  \
        F_STR("client", client_account_name(grpc_call_client(call), (texts).client)),                                  \
        F_STR("remote", client_account_address(grpc_call_client(call))),                                               \
        F_STR("method", method_text(grpc_call_method(call), (texts).method))

/* Quotas and full disks have their own findings. Anybody can send too many logins. */
static bool is_overload(struct grpc_call *call, enum status cause)
{
    return strcmp(grpc_call_method(call)->name, "Authenticate") != 0 &&
           (cause == STATUS_TOO_MANY_REQUESTS || cause == STATUS_TOO_MANY_LEASES || cause == STATUS_LEASE_TOO_LARGE ||
            cause == STATUS_TOO_MUCH_HELD);
}

static void note_refusal(struct grpc_call *call, enum status cause, struct bytes key, const char *text)
{
    const bool is_denial = cause == STATUS_AUTH_DENIED;
    struct rpc_server *s = grpc_call_server_ctx(call);
    struct caller_texts texts;
    char shown[AUTH_LOG_NAME_BYTES];

    client_account_add(grpc_call_client(call), CLIENT_REFUSALS, 1);
    if (is_overload(call, cause))
        client_account_note_overload(grpc_call_client(call));
    log_warn_limited(s->o.logger, is_denial ? &s->denials : &s->refusals, rpc_server_now_ms(s),
                     is_denial ? "refused a request: permission denied" : "refused a request: a limit is reached",
                     CALLER_FIELDS(call, texts), F_STR("key", auth_log_name(key, shown)), F_STR("error", text));
}

static bool is_costly_administration(const struct grpc_method *m)
{
    static const char *const names[] = {"Snapshot", "Compact", "Defragment", "Disconnect"};

    for (size_t i = 0; i < ARRAY_LEN(names) && ((const struct rpc_row *)m->rpc)->auth == AUTH_ROOT; i++)
        if (strcmp(m->name, names[i]) == 0)
            return true;
    return false;
}

void request_log_ended(struct grpc_call *call, enum grpc_code code, const char *text)
{
    const struct rpc_server *s = grpc_call_server_ctx(call);
    const struct grpc_method *m = grpc_call_method(call);
    const enum status cause = grpc_call_cause(call);

    if (cause == STATUS_AUTH_DENIED || cause == STATUS_TOO_MANY_REQUESTS || code == GRPC_RESOURCE_EXHAUSTED) {
        note_refusal(call, cause, request_log_key(m, grpc_call_head(call)).bytes, text);
    } else if (is_costly_administration(m)) {
        struct caller_texts texts;

        log_info(s->o.logger, "served an administrative request", CALLER_FIELDS(call, texts), F_STR("error", text));
    }
    if (s->o.audit != NULL)
        audit_call(call, code, text);
}

void request_log_watch(struct grpc_call *call, struct bytes key, struct bytes end, enum status status)
{
    const struct rpc_server *s = grpc_call_server_ctx(call);

    request_log_example(call, key);
    if (status == STATUS_TOO_MUCH_HELD || status == STATUS_AUTH_DENIED)
        note_refusal(call, status, key, status_text(status));
    if (status != STATUS_OK && status != STATUS_TOO_MUCH_HELD && s->o.audit != NULL)
        audit_denied_watch(call, key, end, status);
}
