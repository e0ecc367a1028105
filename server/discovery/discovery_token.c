/* discovery_token -- members find each other through an existing etcd cluster, as etcd's members do
 * (docs/etcd/raft-wire.md 9.4).
 *
 *   /_etcd/registry/TOKEN/_config/size     the initial cluster size, which the operator has written
 *   /_etcd/registry/TOKEN/members/ID       name=url,name=url: a member that has registered
 *
 * The first SIZE members, by create revision, form the cluster. A later one is told that the cluster is full. The list
 * is polled once a second until it is complete, without a timeout, because an operator may take long to start the
 * others. The service must give its first response within a few tries. After that the member retries through any
 * outage, and logs in again when its token expires. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "base/grpc_code.h"
#include "base/mem.h"
#include "base/status.h"
#include "base/value.h"
#include "client/grpc/client.h"
#include "proto/pb.h"
#include "proto/raft_state.h"
#include "server/apply/ids.h"
#include "server/discovery/discovery.h"

enum {
    TRIES_MAX = 5, /* of the first request, at all endpoints in turn; and of logins for one request */
    PAUSE_MS = 1000,
    STOP_CHECK_MS = 50,
    WARN_EVERY_TRIES = 60,
    VALUE_BYTES_MAX = 16 * 1024, /* of one member, with all its URLs */
};

struct registry {
    const struct config *config;
    const struct discovery_host *host;
    struct client_loop *loop;
    struct client *client; /* NULL: not connected */
    size_t next_endpoint;
    const char *endpoint;
    struct buf auth_token; /* with its NUL; empty: none */
    bool has_responded, has_waited;
    struct arena kept;  /* until the end */
    struct arena arena; /* for one poll of the registry */
    uint64_t size;
    char *report;
    size_t report_size;
};

/* --- waiting ---------------------------------------------------------------------------------- */

static bool is_stopped(const struct registry *r)
{
    return *r->host->stop != 0;
}

static void pause_unless_stopped(const struct registry *r)
{
    for (int ms = 0; ms < PAUSE_MS && !is_stopped(r); ms += STOP_CHECK_MS)
        usleep(STOP_CHECK_MS * 1000);
}

__attribute__((format(printf, 2, 3))) static void report_wait(struct registry *r, const char *format, ...)
{
    char reason[512];
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    r->has_waited = true;
    r->host->waiting(r->host->ctx, reason);
}

/* --- requests --------------------------------------------------------------------------------- */

struct answer {
    struct buf message;
    bool closed;
    uint32_t code;
    char why[256];
};

static void take_message(void *ctx, struct client_call *call, struct bytes message)
{
    struct answer *a = ctx;

    (void)call;
    buf_clear(&a->message);
    buf_append_bytes(&a->message, message);
}

static void take_status(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct answer *a = ctx;

    (void)call;
    a->closed = true;
    a->code = status->code;
    snprintf(a->why, sizeof a->why, "%.*s", (int)status->text.len, status->text.data);
}

static void ask_once(struct registry *r, const char *path, struct bytes request, struct answer *a)
{
    const struct client_header header = {"token", (const char *)r->auth_token.data};
    const struct client_call_options o = {
        .path = path,
        .timeout_ms = (uint64_t)r->config->discovery_request_timeout / 1000000,
        .headers = &header,
        .header_count = r->auth_token.len > 0,
        .message = take_message,
        .closed = take_status,
        .ctx = a,
    };
    struct client_call *call = client_call_start(r->client, &o);

    client_call_send(call, request, true);
    while (!a->closed && !is_stopped(r))
        client_loop_step(r->loop, STOP_CHECK_MS);
    if (!a->closed)
        client_call_cancel(call);
}

static const char *or_null(const char *text)
{
    return *text == '\0' ? NULL : text;
}

static bool connect_to_next(struct registry *r, struct answer *a)
{
    const struct config *c = r->config;
    const char *endpoint = c->discovery_endpoints.items[r->next_endpoint++ % c->discovery_endpoints.count];
    bool tls = !c->discovery_insecure_transport || *c->discovery_cert != '\0' || *c->discovery_cacert != '\0';
    char url[1024];
    struct client_options o = {
        .url = url,
        .ca_file = or_null(c->discovery_cacert),
        .cert_file = or_null(c->discovery_cert),
        .key_file = or_null(c->discovery_key),
        .skip_verify = c->discovery_insecure_skip_tls_verify,
        .connect_timeout_ms = (uint64_t)c->discovery_dial_timeout / 1000000,
        .keepalive_ms = (uint64_t)c->discovery_keepalive_time / 1000000,
        .keepalive_timeout_ms = (uint64_t)c->discovery_keepalive_timeout / 1000000,
    };
    err_t err;

    snprintf(url, sizeof url, "%s%s", strstr(endpoint, "://") != NULL ? "" : tls ? "https://" : "http://", endpoint);
    r->endpoint = endpoint;
    err = client_connect(r->loop, &o, a->why, sizeof a->why, &r->client);
    a->code = err == ERR_CONFIG ? GRPC_INVALID_ARGUMENT : GRPC_UNAVAILABLE;
    return err == OK;
}

static void disconnect(struct registry *r)
{
    client_close(r->client);
    r->client = NULL;
}

static bool may_pass(uint32_t code)
{
    return code == GRPC_UNAVAILABLE || code == GRPC_DEADLINE_EXCEEDED;
}

/* A request may be sent twice: all of them are idempotent. */
static void ask_until_answered(struct registry *r, const char *path, const ProtobufCMessage *request, struct answer *a)
{
    struct bytes encoded = pb_encode_arena(request, &r->arena);

    for (uint64_t tries = 1; !is_stopped(r); tries++) {
        a->closed = false;
        if (r->client != NULL || connect_to_next(r, a))
            ask_once(r, path, encoded, a);
        if (!may_pass(a->code))
            break;
        disconnect(r);
        if (!r->has_responded && tries == TRIES_MAX)
            return;
        if (r->has_responded && tries % WARN_EVERY_TRIES == 1)
            log_warn(r->host->logger, "the discovery service is unavailable; retrying", F_STR("endpoint", r->endpoint),
                     F_STR("error", a->why));
        if (r->has_responded)
            report_wait(r, "the discovery service %s is unavailable: %s", r->endpoint, a->why);
        pause_unless_stopped(r);
    }
    r->has_responded = true;
}

/* Frees the buffer of `a`. */
static err_t take_reply(struct registry *r, struct answer *a, const ProtobufCMessageDescriptor *kind, void *out)
{
    ProtobufCMessage *reply = a->code == GRPC_OK ? pb_decode(kind, &r->arena, buf_bytes(&a->message)) : NULL;

    buf_deinit(&a->message);
    if (is_stopped(r))
        return ERR_STOPPED;
    if (reply == NULL) {
        snprintf(r->report, r->report_size, "discovery service %s: %s", r->endpoint,
                 a->code == GRPC_OK ? "not a valid etcd response" : a->why);
        return ERR_CONFIG;
    }
    *(ProtobufCMessage **)out = reply;
    return OK;
}

static bool says(const struct answer *a, enum status status)
{
    return a->code != GRPC_OK && strcmp(a->why, status_text(status)) == 0;
}

static err_t log_in(struct registry *r)
{
    const char *given = r->config->discovery_user, *password = r->config->discovery_password;
    char *user = (char *)(uintptr_t)arena_copy(&r->arena, bytes_of(given, strlen(given) + 1)).data;
    char *colon = strchr(user, ':');
    Etcdserverpb__AuthenticateRequest q = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    Etcdserverpb__AuthenticateResponse *reply;
    struct answer a = {0};
    err_t err;

    if (*password == '\0' && colon != NULL) {
        password = colon + 1;
        *colon = '\0';
    }
    q.name = user;
    q.password = (char *)(uintptr_t)password;
    buf_clear(&r->auth_token);
    ask_until_answered(r, "/etcdserverpb.Auth/Authenticate", &q.base, &a);
    if (says(&a, STATUS_AUTH_OFF)) { /* no token is needed, so far */
        buf_deinit(&a.message);
        return OK;
    }
    err = take_reply(r, &a, &etcdserverpb__authenticate_response__descriptor, &reply);
    if (err == OK)
        buf_append(&r->auth_token, reply->token, strlen(reply->token) + 1);
    return err;
}

static bool needs_new_token(const struct registry *r, const struct answer *a)
{
    return *r->config->discovery_user != '\0' &&
           (says(a, STATUS_AUTH_BAD_TOKEN) || says(a, STATUS_AUTH_OLD_REVISION) || says(a, STATUS_AUTH_USER_EMPTY));
}

static err_t ask(struct registry *r, const char *path, const ProtobufCMessage *request,
                 const ProtobufCMessageDescriptor *kind, void *out)
{
    struct answer a = {0};

    ask_until_answered(r, path, request, &a);
    for (int logins = 0; logins < TRIES_MAX && needs_new_token(r, &a); logins++) {
        err_t err = log_in(r);

        if (err != OK) {
            buf_deinit(&a.message);
            return err;
        }
        ask_until_answered(r, path, request, &a);
    }
    return take_reply(r, &a, kind, out);
}

/* --- the registry ----------------------------------------------------------------------------- */

static err_t refuse(struct registry *r, const char *why)
{
    snprintf(r->report, r->report_size, "failed to join discovery cluster (discovery: %s)", why);
    return ERR_CONFIG;
}

static struct bytes key_of(const struct registry *r, struct arena *arena, const char *what)
{
    struct buf key = {0};
    struct bytes copy;

    buf_printf(&key, "/_etcd/registry/%s/%s", r->config->discovery_token, what);
    copy = arena_copy(arena, buf_bytes(&key));
    buf_deinit(&key);
    return copy;
}

/* Reads the cluster size, which also limits how many registered members are read. */
static err_t read_size(struct registry *r)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *reply;
    char text[16];
    err_t err;

    q.key = pb_binary(key_of(r, &r->arena, "_config/size"));
    err = ask(r, "/etcdserverpb.KV/Range", &q.base, &etcdserverpb__range_response__descriptor, &reply);
    if (err != OK)
        return err;
    if (reply->n_kvs == 0)
        return refuse(r, "size key not found");
    if (!bytes_to_str(pb_bytes(reply->kvs[0]->value), text, sizeof text) ||
        value_parse_uint(text, UINT32_MAX, &r->size) != NULL || r->size == 0)
        return refuse(r, "size key is bad");
    return r->size <= RAFT_VOTERS_MAX ? OK : refuse(r, "size key is bad: it exceeds the maximum cluster size");
}

static err_t read_members(struct registry *r, Etcdserverpb__RangeResponse **out)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;

    q.key = pb_binary(key_of(r, &r->arena, "members/"));
    q.range_end = pb_binary(key_of(r, &r->arena, "members0")); /* '0' comes after '/' */
    q.limit = (int64_t)r->size;
    q.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    q.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    return ask(r, "/etcdserverpb.KV/Range", &q.base, &etcdserverpb__range_response__descriptor, out);
}

static bool is_there(const Etcdserverpb__RangeResponse *members, struct bytes key)
{
    for (size_t i = 0; i < members->n_kvs; i++)
        if (bytes_eq(pb_bytes(members->kvs[i]->key), key))
            return true;
    return false;
}

static struct bytes own_key(struct registry *r)
{
    const struct config_list *urls = &r->config->initial_advertise_peer_urls;
    const char **copy = arena_alloc(&r->arena, (urls->count + 1) * sizeof *copy);
    char name[32];

    memcpy(copy, urls->items, urls->count * sizeof *copy);
    snprintf(name, sizeof name, "members/%" PRIx64, member_id_of(copy, urls->count, r->config->discovery_token));
    return key_of(r, &r->kept, name);
}

static err_t come(struct registry *r, struct bytes key)
{
    const struct config_list *urls = &r->config->initial_advertise_peer_urls;
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__PutResponse *reply;
    struct buf value = {0};
    err_t err;

    for (size_t i = 0; i < urls->count; i++)
        buf_printf(&value, "%s%s=%s", i == 0 ? "" : ",", r->config->name, urls->items[i]);
    q.key = pb_binary(key);
    q.value = pb_binary(buf_bytes(&value));
    err = ask(r, "/etcdserverpb.KV/Put", &q.base, &etcdserverpb__put_response__descriptor, &reply);
    buf_deinit(&value);
    return err;
}

static err_t join_values(struct registry *r, const Etcdserverpb__RangeResponse *members, struct discovered *out)
{
    for (size_t i = 0; i < members->n_kvs; i++) {
        struct bytes value = pb_bytes(members->kvs[i]->value);

        if (value.len == 0 || value.len > VALUE_BYTES_MAX || memchr(value.data, 0, value.len) != NULL)
            return refuse(r, "a member's registration is invalid");
        if (i > 0)
            buf_append_byte(&out->cluster, ',');
        buf_append_bytes(&out->cluster, value);
    }
    out->member_count = members->n_kvs;
    return OK;
}

static err_t wait_for_all(struct registry *r, struct bytes own, struct discovered *out)
{
    Etcdserverpb__RangeResponse *members;
    size_t seen = 0;
    err_t err;

    for (;;) {
        err = read_members(r, &members);
        if (err != OK)
            return err;
        if (!is_there(members, own))
            return refuse(r, "cluster is full");
        if (members->n_kvs >= r->size)
            return join_values(r, members, out);
        if (members->n_kvs != seen)
            log_info(r->host->logger, "waiting for peers from discovery service",
                     F_STR("discovery-token", r->config->discovery_token), F_UINT("clusterSize", r->size),
                     F_UINT("found-peers", members->n_kvs));
        seen = members->n_kvs;
        arena_reset(&r->arena);
        report_wait(r, "%zu of %" PRIu64 " members have registered with the discovery service", seen, r->size);
        pause_unless_stopped(r);
    }
}

static err_t join(struct registry *r, struct discovered *out)
{
    Etcdserverpb__RangeResponse *members;
    struct bytes own;
    err_t err = *r->config->discovery_user == '\0' ? OK : log_in(r);

    if (err == OK)
        err = read_size(r);
    if (err == OK)
        err = read_members(r, &members);
    if (err != OK)
        return err;
    own = own_key(r);
    if (!is_there(members, own)) {
        if (members->n_kvs >= r->size)
            return refuse(r, "cluster is full");
        err = come(r, own);
    }
    return err != OK ? err : wait_for_all(r, own, out);
}

err_t discovery_token(const struct config *c, const struct discovery_host *host, char *report, size_t report_size,
                      struct discovered *out)
{
    struct registry r = {
        .config = c, .host = host, .loop = client_loop_new(), .report = report, .report_size = report_size};
    err_t err;

    log_info(host->logger, "Bootstrapping cluster using v3 discovery.", F_STR("discovery-token", c->discovery_token),
             F_STRS("discovery-endpoints", c->discovery_endpoints.items, c->discovery_endpoints.count));
    err = join(&r, out);
    if (err == OK && r.has_waited)
        host->waiting(host->ctx, NULL);
    disconnect(&r);
    buf_deinit(&r.auth_token);
    client_loop_free(r.loop);
    arena_deinit(&r.arena);
    arena_deinit(&r.kept);
    return err;
}
