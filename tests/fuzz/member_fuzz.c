/* Starts a real member with authentication, and plays the input against its sockets: every RPC and route, on several
 * connections, with streams, cancellations, deadlines and lost connections.
 *
 *   1. At the end, the memory accounts of requests, responses, writes and clients are zero.
 *   2. Unless the first byte allows root's token and the cluster's ID, no response has the secret value, and the keys,
 *      users, members and alarms are unchanged.
 *
 * The member has its own threads, so a finding may need several runs of its input. */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "client/grpc/client.h"
#include "pages.pb-c.h"
#include "server/config/config.h"
#include "server/json_gateway/json_encode.h"
#include "server/json_gateway/routes.h"
#include "server/net/loop/runtime_private.h"
#include "server/rpc/rpc_private.h"
#include "server/rpc/rpc_table.h"
#include "server/start/start.h"
#include "tests/fuzz/member_input.h"
#include "tests/lib/c/temp_dir.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define DIRECTORY     "/tmp/orlop-member-fuzz-"
#define SECRET        "classified!!"
#define SECRET_BASE64 "Y2xhc3NpZmllZCEh"

enum { CONNECTIONS = 6, CALLS = 8, SOCKETS = 4, STEPS_MAX = 200, WAIT_MS = 1, PATIENCE_MS = 120000 };
enum caller { ANONYMOUS, FORGED, GUEST, ROOT, CALLERS };

struct call {
    struct client_call *open; /* NULL: it has ended */
    const ProtobufCMessageDescriptor *kind;
    bool half_closed, may_see_secret;
    uint32_t code;
    struct buf response; /* the last one */
};

struct run {
    struct input in;
    bool has_rights;
    char dir[sizeof DIRECTORY "XXXXXX"];
    struct arena arena;
    struct config *config;
    struct start *member;
    pthread_t thread;
    sem_t ready;
    uint64_t cluster_id;
    const char *tokens[CALLERS];
    struct client_loop *loop;
    struct client *connections[CONNECTIONS];
    struct call calls[CALLS];
    int sockets[SOCKETS]; /* of HTTP requests; 0: none */
};

/* --- isolation: an input can name any peer URL, so the process reaches only its own sockets --- */

int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t len)
{
    const struct sockaddr_un *a = address.__sockaddr_un__;

    if (a->sun_family == AF_UNIX && strncmp(a->sun_path, DIRECTORY, strlen(DIRECTORY)) == 0 &&
        strstr(a->sun_path, "..") == NULL)
        return (int)syscall(SYS_connect, fd, a, len);
    errno = ECONNREFUSED;
    return -1;
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    (void)name, (void)service, (void)hints, (void)out;
    return EAI_NONAME;
}

/* --- speed: even with --unsafe-no-fsync, creating and closing a member takes a hundred syncs --- */

int fsync(int fd)
{
    (void)fd;
    return 0;
}

int fdatasync(int fd)
{
    return fsync(fd);
}

/* --- the memory accounts, checked where the member frees them --- */

void __real_runtime_memory_deinit(struct runtime *r), __wrap_runtime_memory_deinit(struct runtime *r);
void __real_write_turns_deinit(struct write_turns *t), __wrap_write_turns_deinit(struct write_turns *t);
void __real_client_accounts_free(struct client_accounts *all), __wrap_client_accounts_free(struct client_accounts *all);

static struct net_memory shared; /* by the loops that have ended */
static bool accounts_checked;

void __wrap_runtime_memory_deinit(struct runtime *r)
{
    assert(memory_used(&r->requests) == 0 && memory_used(&r->responses) == 0);
    if (r->options.memory.clients != NULL) {
        shared = r->options.memory;
        memory_charge_shared(shared.clients, r->clients_untold);
    }
    __real_runtime_memory_deinit(r);
}

void __wrap_write_turns_deinit(struct write_turns *t)
{
    assert(memory_used(&t->memory) == 0);
    __real_write_turns_deinit(t);
}

void __wrap_client_accounts_free(struct client_accounts *all)
{
    if (all != NULL && all == shared.accounts) {
        assert(memory_used(shared.clients) == 0);
        shared = (struct net_memory){0};
        accounts_checked = true;
    }
    __real_client_accounts_free(all);
}

/* --- gRPC --- */

static bool has_secret(struct bytes b)
{
    return b.len > 0 && (memmem(b.data, b.len, SECRET, strlen(SECRET)) != NULL ||
                         memmem(b.data, b.len, SECRET_BASE64, strlen(SECRET_BASE64)) != NULL);
}

static char *in_dir(struct run *r, const char *before, const char *name)
{
    enum { BYTES = 128 };
    char *text = arena_alloc(&r->arena, BYTES);

    snprintf(text, BYTES, "%s%s/%s", before, r->dir, name);
    return text;
}

static void on_message(void *ctx, struct client_call *open, struct bytes message)
{
    struct call *c = ctx;

    (void)open;
    assert(c->may_see_secret || !has_secret(message));
    buf_clear(&c->response);
    buf_append_bytes(&c->response, message);
}

static void on_closed(void *ctx, struct client_call *open, const struct client_status *status)
{
    struct call *c = ctx;

    (void)open;
    assert(c->may_see_secret || !has_secret(status->text));
    c->open = NULL;
    c->code = status->code;
}

static void disconnect(struct run *r, size_t connection)
{
    client_close(r->connections[connection]);
    r->connections[connection] = NULL;
}

static void open_call(struct run *r, struct call *c, size_t connection, enum caller who, const char *path,
                      uint64_t timeout_ms)
{
    const struct client_header token = {"token", r->tokens[who]};

    if (r->connections[connection] == NULL)
        r->connections[connection] =
            client_open(r->loop, &(struct client_options){.url = in_dir(r, "unix://", "client"),
                                                          .connect_timeout_ms = PATIENCE_MS});
    c->half_closed = false;
    c->may_see_secret = r->has_rights || who == ROOT;
    c->open =
        client_call_start(r->connections[connection], &(struct client_call_options){.path = path,
                                                                                    .timeout_ms = timeout_ms,
                                                                                    .headers = &token,
                                                                                    .header_count = token.value != NULL,
                                                                                    .message = on_message,
                                                                                    .closed = on_closed,
                                                                                    .ctx = c});
}

/* A call of root that must succeed. */
static struct bytes ask(struct run *r, const char *path, struct bytes request)
{
    struct call c = {0};
    struct bytes response;

    open_call(r, &c, 0, ROOT, path, PATIENCE_MS);
    client_call_send(c.open, request, true);
    while (c.open != NULL)
        client_loop_step(r->loop, -1);
    assert(c.code == GRPC_OK);
    response = arena_copy(&r->arena, buf_bytes(&c.response));
    buf_deinit(&c.response);
    return response;
}
#define ASK(r, method, request) ask(r, "/etcdserverpb." method, BYTES_LIT(request))

static enum caller choose_caller(struct run *r)
{
    if (input_choose(&r->in, 4) == 1)
        return (enum caller)input_choose(&r->in, ROOT);
    return r->has_rights ? ROOT : GUEST;
}

/* RangeStream takes Range's request, and the put with a TTL takes Put's. The other methods that the gateway lacks take
 * one string. */
static const ProtobufCMessageDescriptor *request_of(const char *path)
{
    size_t count;
    const struct route *routes = gateway_routes(&count);

    for (size_t i = 0; i < count; i++)
        if (strcmp(routes[i].method, path) == 0)
            return routes[i].request;
    if (strstr(path, "/Put") != NULL)
        return &etcdserverpb__put_request__descriptor;
    return strstr(path, "Range") != NULL ? &etcdserverpb__range_request__descriptor
                                         : &orloppb__page_request__descriptor;
}

static void send_message(struct run *r, struct call *c, bool last)
{
    struct buf message = {0};

    input_message(&r->in, c->kind, &message);
    if (input_choose(&r->in, 16) == 1)
        buf_append_bytes(&message, input_raw(&r->in));
    c->half_closed = last;
    client_call_send(c->open, buf_bytes(&message), last);
    buf_deinit(&message);
}

static void start_call(struct run *r, struct call *c)
{
#define UNARY(service, name, ...) {"/" service "/" name, false},
#define BIDI(service, name, ...)  {"/" service "/" name, true},
    static const struct {
        const char *path;
        bool streams;
    } methods[] = {RPC_BIDI_LIST(BIDI) RPC_LIST(UNARY)};
    enum { COMMON = 10 }; /* watches, keys and leases come first */
    const size_t method = input_choose(&r->in, input_choose(&r->in, 2) == 0 ? COMMON : ARRAY_LEN(methods));
    const size_t connection = input_choose(&r->in, CONNECTIONS);
    const enum caller who = choose_caller(r);

    c->kind = request_of(methods[method].path);
    open_call(r, c, connection, who, methods[method].path,
              input_choose(&r->in, 8) == 1 ? 1 + input_choose(&r->in, 8) : 0);
    send_message(r, c, methods[method].streams == (input_choose(&r->in, 16) == 1));
}

static void step_call(struct run *r)
{
    struct call *c = &r->calls[input_choose(&r->in, CALLS)];
    const size_t action = input_choose(&r->in, 8);

    if (c->open == NULL)
        start_call(r, c);
    else if (action == 1)
        client_call_pause(c->open, input_choose(&r->in, 2));
    else if (action == 2 || c->half_closed)
        client_call_cancel(c->open);
    else
        send_message(r, c, action == 3);
}

/* --- HTTP and the peer port --- */

static void close_socket(struct run *r, size_t index)
{
    static uint8_t response[256 << 10];
    ssize_t len;

    if (r->sockets[index] == 0)
        return;
    len = recv(r->sockets[index], response, sizeof response, MSG_DONTWAIT);
    assert(r->has_rights || len <= 0 || !has_secret(bytes_of(response, (size_t)len)));
    close(r->sockets[index]);
    r->sockets[index] = 0;
}

static void send_request(struct run *r, const char *port, struct bytes request)
{
    const size_t index = input_choose(&r->in, SOCKETS);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    assert(fd > 0);
    close_socket(r, index);
    r->sockets[index] = fd;
    snprintf(address.sun_path, sizeof address.sun_path, "%s/%s", r->dir, port);
    if (connect(fd, (struct sockaddr *)&address, sizeof address) == 0 &&
        send(fd, request.data, request.len, MSG_NOSIGNAL) > 0)
        poll(&(struct pollfd){fd, POLLIN, 0}, 1, WAIT_MS);
}

static void step_http(struct run *r, bool to_gateway)
{
#define ROW(id, ports_, method_, path_, ...) {.ports = (ports_), .method = (method_), .path = (path_)},
    static const struct http_route routes[] = {ROUTE_LIST(ROW)};
    const struct http_route *route = &routes[to_gateway ? ROUTE_GATEWAY : input_choose(&r->in, ARRAY_LEN(routes))];
    const char *token = r->tokens[choose_caller(r)];
    size_t count;
    const struct route *rpcs = gateway_routes(&count), *rpc = &rpcs[input_choose(&r->in, count)];
    struct buf request = {0}, message = {0}, body = {0};

    input_message(&r->in, rpc->request, &message);
    if (to_gateway || input_choose(&r->in, 4) == 1)
        json_encode(rpc->request, buf_bytes(&message), &body);
    else
        buf_append_bytes(&body, input_choose(&r->in, 2) == 0 ? buf_bytes(&message) : input_raw(&r->in));
    buf_printf(&request, "%s %s", route->method[0] == '\0' ? "POST" : route->method,
               to_gateway ? rpc->path : route->path);
    if (input_choose(&r->in, 8) == 1)
        buf_append_bytes(&request, input_raw(&r->in));
    buf_printf(&request, " HTTP/1.1\r\nHost: localhost\r\nX-Server-Version: 3.7.0\r\nContent-Length: %zu\r\n",
               body.len);
    if (token != NULL)
        buf_printf(&request, "Authorization: %s\r\n", token);
    if (r->has_rights)
        buf_printf(&request, "X-Etcd-Cluster-ID: %" PRIx64 "\r\nX-Server-From: %" PRIx64 "\r\n", r->cluster_id,
                   r->in.member_id);
    buf_append_str(&request, "\r\n");
    buf_append_bytes(&request, buf_bytes(&body));
    request.len -= input_choose(&r->in, 16) == 1; /* it never becomes complete */
    send_request(r,
                 route->ports & ON_PEER     ? "peer"
                 : route->ports & ON_CLIENT ? "client"
                                            : "metrics",
                 buf_bytes(&request));
    buf_deinit(&request);
    buf_deinit(&message);
    buf_deinit(&body);
}

/* --- the member --- */

static void on_ready(void *semaphore)
{
    sem_post(semaphore);
}

static void *run_member(void *member)
{
    const enum start_end end = start_run(member);

    if (end != START_STOPPED)
        fprintf(stderr, "the member failed: %s\n", start_why(member));
    assert(end == START_STOPPED);
    return NULL;
}

static void start_member(struct run *r)
{
    const char *argv[] = {"orlop",
                          in_dir(r, "--data-dir=", "data"),
                          in_dir(r, "--audit-log=", "audit"),
                          in_dir(r, "--listen-client-urls=unix://", "client"),
                          in_dir(r, "--advertise-client-urls=unix://", "client"),
                          in_dir(r, "--listen-peer-urls=unix://", "peer"),
                          in_dir(r, "--initial-advertise-peer-urls=unix://", "peer"),
                          in_dir(r, "--initial-cluster=default=unix://", "peer"),
                          in_dir(r, "--listen-metrics-urls=unix://", "metrics"),
                          "--enable-dashboard",
                          "--usage-prefix-depth=1",
                          "--bcrypt-cost=4",
                          "--unsafe-no-fsync",
                          "--memory-budget=64MiB",
                          "--election-timeout=5000", /* a pause of the machine is no stalled disk */
                          input_choose(&r->in, 2) == 0 ? "--io-threads=1" : "--io-threads=2"};
    struct config_exit refusal;
    bool ok =
        config_load(ARRAY_LEN(argv), (char **)(uintptr_t)argv, (char *[]){NULL}, &r->config, &refusal) == CONFIG_OK;

    assert(ok);
    sem_init(&r->ready, 0, 0);
    r->member = start_new(&(struct start_options){.host = {.config = r->config, .ready = on_ready, .ctx = &r->ready}});
    ok = pthread_create(&r->thread, NULL, run_member, r->member) == 0;
    assert(ok);
    while (sem_wait(&r->ready) != 0) /* libFuzzer's timer */
        assert(errno == EINTR);
    r->loop = client_loop_new();
}

static const char *log_in(struct run *r, struct bytes request)
{
    const Etcdserverpb__AuthenticateResponse *response =
        (Etcdserverpb__AuthenticateResponse *)pb_decode(&etcdserverpb__authenticate_response__descriptor, &r->arena,
                                                        ask(r, "/etcdserverpb.Auth/Authenticate", request));

    r->cluster_id = response->header->cluster_id;
    r->in.member_id = response->header->member_id;
    return response->token;
}

/* The key s/9 has lease 9, and so also leads the election s. The user guest has no role. */
static void fill_member(struct run *r)
{
    ASK(r, "Lease/LeaseGrant", "\x08\xff\x7f\x10\x09");
    ASK(r, "KV/Put", "\n\1s\x12\014" SECRET);
    ASK(r, "KV/Put", "\n\3s/9\x12\014" SECRET "\x18\x09");
    ASK(r, "Auth/UserAdd", "\n\4root\x12\1p");
    ASK(r, "Auth/UserAdd", "\n\5guest\x12\1p");
    ASK(r, "Auth/UserGrantRole", "\n\4root\x12\4root");
    ASK(r, "Auth/AuthEnable", "");
    r->tokens[FORGED] = "forged.1";
    r->tokens[GUEST] = log_in(r, BYTES_LIT("\n\5guest\x12\1p"));
    r->tokens[ROOT] = log_in(r, BYTES_LIT("\n\4root\x12\1p"));
}

static void read_state(struct run *r, struct buf *out)
{
    (void)log_in(r, BYTES_LIT("\n\4root\x12\1p")); /* a log entry, after all that were proposed */
    buf_append_bytes(out, ASK(r, "KV/Range", "\n\1\0\x12\1\0"));
    buf_append_bytes(out, ASK(r, "KV/Range", "\n\1s\x20\1")); /* fails after a compaction */
    buf_append_bytes(out, ASK(r, "Auth/AuthStatus", ""));
    buf_append_bytes(out, ASK(r, "Cluster/MemberList", ""));
    buf_append_bytes(out, ASK(r, "Maintenance/Alarm", ""));
    assert(has_secret(buf_bytes(out)));
}

static void play(struct run *r)
{
    for (size_t i = 0; i < STEPS_MAX && r->in.rest.len > 0; i++) {
        const size_t action = input_choose(&r->in, 16);

        if (action == 1)
            disconnect(r, input_choose(&r->in, CONNECTIONS));
        else if (action >= 12)
            step_http(r, action == 12);
        else
            step_call(r);
        client_loop_flush(r->loop);
        client_loop_step(r->loop, action % 2 == 0 && action < 12 ? WAIT_MS : 0);
    }
    client_loop_step(r->loop, WAIT_MS);
    for (size_t i = 0; i < SOCKETS; i++)
        close_socket(r, i);
    for (size_t i = 0; i < CONNECTIONS; i++)
        disconnect(r, i);
}

static void stop_member(struct run *r)
{
    client_loop_free(r->loop);
    start_stop(r->member);
    pthread_join(r->thread, NULL);
    start_free(r->member);
    config_free(r->config);
    assert(accounts_checked);
    accounts_checked = false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct run r = {.in.rest = {data, size}, .dir = DIRECTORY "XXXXXX"};
    struct buf before = {0}, after = {0};

    if (has_secret(r.in.rest)) /* an error may quote it */
        return 0;
    signal(SIGPIPE, SIG_IGN);
    r.has_rights = input_choose(&r.in, 2);
    temp_dir_make(r.dir);
    start_member(&r);
    fill_member(&r);
    if (!r.has_rights)
        read_state(&r, &before);
    play(&r);
    if (!r.has_rights)
        read_state(&r, &after);
    assert(bytes_eq(buf_bytes(&before), buf_bytes(&after)));
    stop_member(&r);
    for (size_t i = 0; i < CALLS; i++)
        buf_deinit(&r.calls[i].response);
    buf_deinit(&before);
    buf_deinit(&after);
    arena_deinit(&r.arena);
    temp_dir_remove(r.dir);
    return 0;
}
