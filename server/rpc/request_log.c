#include "server/rpc/request_log.h"

#include <stdio.h>

#include "base/min.h"
#include "server/auth/auth_log_name.h"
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

/* Only the KV service has keys. Other requests begin with user names and passwords. */
struct request_part request_log_key(const struct grpc_method *method, struct bytes head)
{
    const struct request_part request = {.bytes = head};
    const char *name = method->name;

    if (strcmp(method->service, "etcdserverpb.KV") != 0 || strcmp(name, "Compact") == 0)
        return (struct request_part){0};
    return strcmp(name, "Txn") == 0 ? key_of_txn(request) : field_of(request, 1);
}

static const char *method_text(const struct grpc_method *method, char out[METHOD_BYTES])
{
    snprintf(out, METHOD_BYTES, "/%s/%s", method->service, method->name);
    return out;
}

/* The message and the names of the fields are etcd's, apart from the last two. */
void request_log_slow(struct logger *logger, const struct grpc_slow_call *call)
{
    char method[METHOD_BYTES], key[AUTH_LOG_NAME_BYTES], name[AUTH_LOG_NAME_BYTES];

    log_warn(logger, "request stats", F_NS("time spent", (int64_t)call->took_ns), F_STR("remote", call->remote),
             F_STR("response type", method_text(call->method, method)), F_UINT("request size", call->request_bytes),
             F_UINT("response size", call->response_bytes),
             F_STR("key", auth_log_name(request_log_key(call->method, call->head).bytes, key)),
             F_STR("common-name", auth_log_name(call->common_name, name)));
}

static const char *user_text(struct grpc_call *call, struct rpc_server *s, char out[AUTH_LOG_NAME_BYTES])
{
    struct auth_caller who;

    return rpc_caller(call, s, &who) == STATUS_OK ? auth_log_name(who.name, out) : "";
}

void request_log_denial(struct grpc_call *call, struct rpc_server *s)
{
    const struct grpc_method *m = grpc_call_method(call);
    char method[METHOD_BYTES], key[AUTH_LOG_NAME_BYTES], user[AUTH_LOG_NAME_BYTES];

    log_warn_limited(s->o.logger, &s->denials, rpc_server_now_ms(s), "refused a request: permission denied",
                     F_STR("user", user_text(call, s, user)), F_STR("remote", grpc_call_remote(call)),
                     F_STR("method", method_text(m, method)),
                     F_STR("key", auth_log_name(request_log_key(m, grpc_call_head(call)).bytes, key)));
}
