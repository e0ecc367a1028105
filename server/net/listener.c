#include "server/net/listener_private.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/close_on_fork.h"
#include "base/os/descriptors.h"
#include "base/os/socket_owner.h"
#include "base/period.h"
#include "base/url.h"
#include "server/net/conn/connection_memory.h"
#include "server/net/grpc/h2.h"
#include "server/net/http/http1.h"
#include "server/net/listen_socket.h"
#include "server/net/spread.h"
#include "server/net/tls/tls.h"

enum {
    ACCEPTS_PER_TURN = 64, /* then the connections there are have their turn */
    ACCEPT_RETRY_MS = 100,
    CRL_CHECK_MS = 2000,
    MAKE_ROOM_MS = 1000,
    PROBE_CONNECTIONS = 8,
    TCP_KEEPALIVE_SECONDS = 30,
    TCP_KEEPALIVE_PROBES = 9,
    KEEPALIVE_MIN_MS = 5 * 60 * 1000,
    KEEPALIVE_INTERVAL_MS = 2 * 60 * 60 * 1000,
    KEEPALIVE_TIMEOUT_MS = 20 * 1000,
};

/* --- accepting ----------------------------------------------------------------------------------------------- */

static void on_acceptable(uv_poll_t *handle, int status, int events);

/* Of all loops together. */
static size_t connection_count(const struct listener *l)
{
    size_t count = l->port.loop->connections;

    for (size_t i = 0; i < l->io_listener_count; i++)
        count += l->io_listeners[i]->port.loop->connections;
    return count;
}

/* Members do not wait for clients. Their connections are handed on, and server/peers/ limits them. */
static bool is_full(const struct listener *l)
{
    struct connection_memory *memory = l->r->options.memory.connections;
    const unsigned extra = l->options.for_probes ? PROBE_CONNECTIONS : 0;

    if (l->options.accepted != NULL)
        return false;
    return connection_count(l) >= l->loop->connections_max + extra ||
           (memory != NULL &&
            connection_memory_is_full(memory, uv_now(&l->r->loop), extra * conn_memory_bytes(&l->port)));
}

struct listener_load listener_load(const struct listener *l)
{
    struct connection_memory *m = l->r->options.memory.connections;
    const size_t count = connection_count(l);
    const int64_t of_files = (int64_t)(count * 100 / l->loop->connections_max);
    const int64_t of_memory =
        m == NULL || count == 0 ? 0 : memory_used(&m->account) * 100 / connection_memory_limit(m, uv_now(&l->r->loop));

    if (of_memory > of_files)
        return (struct listener_load){count, of_memory, "raise --memory-budget"};
    return (struct listener_load){count, of_files, "raise the open file limit (ulimit -n, LimitNOFILE)"};
}

static bool has_waiting_client(const struct listener *l)
{
    return poll(&(struct pollfd){.fd = l->fd, .events = POLLIN}, 1, 0) > 0;
}

bool listener_refuses(const struct listener *l)
{
    return is_full(l) && has_waiting_client(l) && uv_now(&l->r->loop) >= l->accepted_ms + 2 * (uint64_t)MAKE_ROOM_MS;
}

static void update_poll(struct listener *l)
{
    bool accepts = l->serving && l->handle_open && !l->port.closing && l->retry.entry.place == 0;

    if (accepts && !l->polling)
        uv_poll_start(&l->poll, UV_READABLE, on_acceptable);
    else if (!accepts && l->polling)
        uv_poll_stop(&l->poll);
    l->polling = accepts;
}

static void set_tcp_options(const struct listener *l, int fd)
{
    const int on = 1, seconds = TCP_KEEPALIVE_SECONDS, probes = TCP_KEEPALIVE_PROBES;
    const unsigned user_timeout = (unsigned)l->options.grpc.keepalive_timeout_ms;
    bool native = l->port.tls == NULL || !l->options.serve_http;

    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
    if (native && l->options.serve_grpc && user_timeout > 0)
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_timeout, sizeof user_timeout);
}

/* A client that leaks connections must not keep the others waiting. One that has sent nothing gets a deadline. */
static void make_room(struct net_timer *t)
{
    struct listener *l = LIST_ENTRY(t, struct listener, make_room);
    const uint64_t next_ms = uv_now(&l->r->loop) + MAKE_ROOM_MS;

    if (l->port.closing || !has_waiting_client(l))
        return;
    LIST_EACH(it, &l->port.conns) {
        struct conn *c = LIST_ENTRY(it, struct conn, link);

        if (c->state == CONN_SNIFF && c->timer.entry.place == 0)
            net_timer_set(l->r, &c->timer, next_ms);
    }
    client_accounts_drain_idle(l->port.loop->accounts);
}

/* Neither other loops nor the memory's other users say when there is room again, so the listener retries. */
static void wait_for_room(struct listener *l)
{
    const uint64_t now_ms = uv_now(&l->r->loop);
    const struct listener_load load = listener_load(l);

    log_warn_limited(l->r->options.logger, &l->loop->full_log, now_ms,
                     "net: connection limit reached; new connections wait until others close",
                     F_UINT("connections", load.connections), F_STR("remedy", load.remedy));
    if (l->make_room.entry.place == 0)
        net_timer_set(l->r, &l->make_room, now_ms + MAKE_ROOM_MS);
    net_timer_set(l->r, &l->retry, now_ms + ACCEPT_RETRY_MS);
}

static bool is_shortage(int error)
{
    return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

static bool admits_user(struct listener *l, int fd)
{
    uid_t user = 0;
    const bool is_known = socket_owner_find(l->diag_fd, fd, &user);

    if (is_known && (user == geteuid() || user == 0))
        return true;
    log_warn_limited(l->r->options.logger, &l->loop->stranger_log, uv_now(&l->r->loop),
                     "net: refused a connection: this port serves only the program's user and root",
                     F_STR("url", l->options.url),
                     is_known ? F_UINT("uid", user) : F_STR("uid", "unknown: the client has closed its socket"),
                     F_STR("remedy", "to serve other users, set --listen-client-urls"));
    return false;
}

static void take_connection(struct listener *l, int fd)
{
    close_on_fork(fd);
    l->accepted_ms = uv_now(&l->r->loop);
    if (!url_is_unix(l->options.url))
        set_tcp_options(l, fd);
    if (l->options.own_user_only && !admits_user(l, fd))
        close(fd);
    else if (l->options.accepted != NULL)
        l->options.accepted(l->options.accepted_ctx, fd);
    else
        conn_open(&l->port, fd);
}

static void on_acceptable(uv_poll_t *handle, int status, int events)
{
    struct listener *l = LIST_ENTRY(handle, struct listener, poll);
    struct runtime *r = l->r;

    (void)status, (void)events;
    descriptors_fill_standard();
    for (int i = 0; i < ACCEPTS_PER_TURN && !is_full(l); i++) {
        int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            take_connection(l, fd);
            continue;
        }
        if (is_shortage(errno)) {
            log_warn_limited(r->options.logger, &l->loop->accept_log, uv_now(&r->loop),
                             "net: cannot accept a connection; retrying in 100 ms", F_STR("error", strerror(errno)));
            net_timer_set(r, &l->retry, uv_now(&r->loop) + ACCEPT_RETRY_MS);
        }
        if (errno != ECONNABORTED && errno != EINTR)
            break;
    }
    if (is_full(l))
        wait_for_room(l);
    update_poll(l);
}

static void on_retry(struct net_timer *t)
{
    update_poll(LIST_ENTRY(t, struct listener, retry));
}

/* --- revoked certificates ------------------------------------------------------------------------------------ */

/* False: a handshake is under way, perhaps with the previous CRL. */
static bool close_revoked(struct listener *l)
{
    bool checked_all = true;

    LIST_EACH(it, &l->port.conns) {
        struct conn *c = LIST_ENTRY(it, struct conn, link);
        char name[CLIENT_NAME_BYTES];

        checked_all &= c->state != CONN_TLS;
        if (c->state != CONN_OPEN || c->tls == NULL || !tls_is_revoked(l->port.tls, c->tls))
            continue;
        log_warn(l->r->options.logger, "closed a connection: its client certificate has been revoked",
                 F_STR("client", client_account_name(c->account, name)),
                 F_STR("remote", client_account_address(c->account)));
        conn_fail(c);
    }
    return checked_all;
}

static void check_crl(struct net_timer *t)
{
    struct listener *l = LIST_ENTRY(t, struct listener, crl_check);
    const uint64_t crl = tls_refresh(l->port.tls);

    if (crl != l->checked_crl && close_revoked(l))
        l->checked_crl = crl;
    net_timer_set(l->r, t, period_next_ms(uv_now(&l->r->loop), CRL_CHECK_MS));
}

/* --- life ---------------------------------------------------------------------------------------------------- */

static const char *copy_string(struct arena *a, const char *s)
{
    return s == NULL ? NULL : (const char *)arena_copy(a, bytes_of(s, strlen(s) + 1)).data;
}

static const char *const *copy_strings(struct arena *a, const char *const *list, size_t count)
{
    const char **out = arena_alloc(a, (count + 1) * sizeof *out);

    for (size_t i = 0; i < count; i++)
        out[i] = copy_string(a, list[i]);
    return out;
}

static void copy_options(struct listener *l, const struct listener_options *o)
{
    l->options = *o;
    if (o->http.body_bytes_max == 0)
        l->options.http.body_bytes_max = HTTP_BODY_BYTES_MAX;
    l->options.tls = NULL;
    l->options.url = copy_string(&l->memory, o->url);
    /* As the reference's library reads a zero. */
    if (l->options.grpc.keepalive_min_ms == 0)
        l->options.grpc.keepalive_min_ms = KEEPALIVE_MIN_MS;
    if (l->options.grpc.keepalive_interval_ms == 0)
        l->options.grpc.keepalive_interval_ms = KEEPALIVE_INTERVAL_MS;
    if (l->options.grpc.keepalive_timeout_ms == 0)
        l->options.grpc.keepalive_timeout_ms = KEEPALIVE_TIMEOUT_MS;
    l->options.cors = copy_strings(&l->memory, o->cors, o->cors_count);
    l->options.host_whitelist = copy_strings(&l->memory, o->host_whitelist, o->host_whitelist_count);
    l->options.advertised_urls = copy_strings(&l->memory, o->advertised_urls, o->advertised_url_count);
}

static void free_listener(struct listener *l)
{
    if (l->diag_fd >= 0)
        close(l->diag_fd);
    tls_context_free(l->port.tls);
    method_table_deinit(&l->grpc.methods);
    arena_deinit(&l->memory);
    mem_free(l->unix_path);
    mem_free(l);
}

static err_t open_socket(struct listener *l, const struct url *url, bool is_io_listener, char *report,
                         size_t report_size)
{
    const struct listener_options *o = &l->options;
    const bool binds = !is_io_listener && o->socket == NULL;

    l->fd = binds ? listen_socket_open(&(struct listen_socket_options){.url = o->url, .reuse_port = o->reuse_port},
                                       report, report_size)
            : is_io_listener ? eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)
                             : fcntl(*o->socket, F_DUPFD_CLOEXEC, 0);
    if (l->fd < 0 && !binds) {
        const int error = errno;

        snprintf(report, report_size, "listen %s: %s", o->url, strerror(error));
        return err_of_errno(error);
    }
    if (l->fd < 0)
        return ERR_IO;
    if (url->is_unix && binds)
        l->unix_path = mem_strdup(url->rest);
    if (uv_poll_init(&l->r->loop, &l->poll, l->fd) != 0) {
        snprintf(report, report_size, "listen %s: cannot poll the socket", l->options.url);
        close(l->fd);
        return ERR_IO;
    }
    return OK;
}

/* Opened once, so that a later lack of descriptors refuses nobody. */
static err_t open_diag(struct listener *l, char *report, size_t report_size)
{
    int error;

    assert(l->options.socket != NULL);
    l->diag_fd = socket_owner_open(*l->options.socket);
    if (l->diag_fd >= 0)
        return OK;
    error = errno;
    if (is_shortage(error)) {
        snprintf(report, report_size, "listen %s: %s", l->options.url, strerror(error));
        return err_of_errno(error);
    }
    snprintf(report, report_size,
             "cannot keep other users off a loopback port, because the kernel does not tell who connects "
             "(sock_diag: %s); to open a port for every local user, set --listen-client-urls",
             strerror(error));
    return ERR_CONFIG;
}

static void on_listener_closed(uv_handle_t *handle)
{
    struct listener *l = LIST_ENTRY(handle, struct listener, poll);

    list_remove(&l->link);
    close(l->fd);
    if (l->closed != NULL)
        l->closed(l->closed_ctx);
    free_listener(l);
}

/* The socket is closed last, when nobody is connected any more, so that `closed` means: all over. */
static void finish_closing(struct listener *l)
{
    if (!l->handle_open || !list_empty(&l->port.conns))
        return;
    l->handle_open = false;
    net_timer_off(l->r, &l->retry);
    net_timer_off(l->r, &l->grace);
    net_timer_off(l->r, &l->make_room);
    net_timer_off(l->r, &l->crl_check);
    uv_close((uv_handle_t *)&l->poll, on_listener_closed);
}

static void close_socket(struct listener *l)
{
    l->port.closing = true;
    update_poll(l);
    uv_poll_stop(&l->poll);
    /* Frees the port, and keeps the number until the handle is closed: libuv takes it out of epoll once more then, when it
     * could be another's. */
    dup3(uv_backend_fd(&l->r->loop), l->fd, O_CLOEXEC);
    if (l->unix_path != NULL)
        unlink(l->unix_path);
}

static void close_conns(struct listener *l)
{
    LIST_EACH_SAFE(it, next, &l->port.conns)
        conn_close(LIST_ENTRY(it, struct conn, link));
}

/* A gRPC client takes a closed connection as UNAVAILABLE; an HTTP client needs a response. True: more will be sent. */
static bool cut_off_requests(struct listener *l)
{
    bool any = false;

    LIST_EACH_SAFE(it, next, &l->port.conns) {
        struct conn *c = LIST_ENTRY(it, struct conn, link);

        if (c->state == CONN_OPEN && c->protocol->cut_off(c))
            any = true;
    }
    return any;
}

static void on_grace_over(struct net_timer *t)
{
    enum { LAST_RESPONSES_MS = 100 };
    struct listener *l = LIST_ENTRY(t, struct listener, grace);

    if (list_empty(&l->port.conns))
        finish_closing(l);
    else if (cut_off_requests(l))
        net_timer_set(l->r, &l->grace, uv_now(&l->r->loop) + LAST_RESPONSES_MS);
    else
        close_conns(l);
}

void listener_close(struct listener *l, uint64_t grace_ms, void (*closed)(void *ctx), void *ctx)
{
    assert(!l->port.closing);
    l->closed = closed;
    l->closed_ctx = ctx;
    close_socket(l);
    LIST_EACH_SAFE(it, next, &l->port.conns) {
        struct conn *c = LIST_ENTRY(it, struct conn, link);
        if (c->state == CONN_OPEN)
            c->protocol->shutdown(c);
        else
            conn_fail(c);
    }
    net_timer_set(l->r, &l->grace, uv_now(&l->r->loop) + (list_empty(&l->port.conns) ? 0 : grace_ms));
}

static void on_conn_closed(struct conn_port *port)
{
    struct listener *l = LIST_ENTRY(port, struct listener, port);

    LIST_EACH(it, &l->loop->listeners) { /* there is room for a connection again */
        struct listener *other = LIST_ENTRY(it, struct listener, link);

        net_timer_off(other->r, &other->retry);
        update_poll(other);
    }
    if (l->port.closing)
        finish_closing(l);
}

static void close_all(struct runtime_part *part)
{
    struct listener_loop *loop = LIST_ENTRY(part, struct listener_loop, part);

    LIST_EACH_SAFE(it, next, &loop->listeners) {
        struct listener *l = LIST_ENTRY(it, struct listener, link);
        if (!l->port.closing)
            close_socket(l);
        close_conns(l);
        finish_closing(l);
    }
}

static void free_loop(struct runtime_part *part)
{
    mem_free(LIST_ENTRY(part, struct listener_loop, part));
}

static struct listener_loop *loop_of(struct runtime *r)
{
    static const struct runtime_part_ops ops = {.close = close_all, .free = free_loop};
    struct runtime_part *part = runtime_find_part(r, &ops);
    struct listener_loop *loop;

    if (part != NULL)
        return LIST_ENTRY(part, struct listener_loop, part);
    loop = mem_zalloc(sizeof *loop);
    list_init(&loop->listeners);
    loop->connections_max = descriptors_of_process().connections;
    runtime_add_part(r, &loop->part, &ops);
    return loop;
}

/* After copy_options(). */
static void init_port(struct listener *l, bool is_secure)
{
    const struct listener_options *o = &l->options;

    l->http = (struct http_site){.http = o->http,
                                 .cors = o->cors,
                                 .cors_count = o->cors_count,
                                 .host_whitelist = o->host_whitelist,
                                 .host_whitelist_count = o->host_whitelist_count,
                                 .advertised_urls = o->advertised_urls,
                                 .advertised_url_count = o->advertised_url_count,
                                 .passes_options = o->passes_options};
    l->grpc = (struct grpc_service){.loop = grpc_loop_of(l->r), .options = o->grpc};
    l->port = (struct conn_port){.r = l->r,
                                 .loop = conn_loop_of(l->r),
                                 .sniff = !is_secure,
                                 .serve_grpc = o->serve_grpc,
                                 .serve_http = o->serve_http,
                                 .http1 = &http1_protocol,
                                 .h2 = &h2_protocol,
                                 .http = &l->http,
                                 .grpc = &l->grpc,
                                 .move = spread_conn,
                                 .conn_closed = on_conn_closed};
    list_init(&l->port.conns);
}

/* `of`: whose I/O listener it is, or NULL. */
static err_t open_listener(struct runtime *r, const struct listener_options *o, const struct listener *of, char *report,
                           size_t report_size, struct listener **out)
{
    struct url url;
    struct listener *l;
    err_t err = OK;

    if (!url_parse(o->url, &url)) {
        snprintf(report, report_size, "listen %s: not an http, https, unix or unixs URL", o->url);
        return ERR_CONFIG;
    }
    if (url.secure && o->tls == NULL) {
        snprintf(report, report_size, "listen %s: TLS requires a certificate and a key", o->url);
        return ERR_CONFIG;
    }
    if (loop_of(r)->connections_max == 0) {
        snprintf(report, report_size, "listen %s: the open file limit (ulimit -n) must be above %d", o->url,
                 DESCRIPTORS_RESERVED);
        return ERR_CONFIG;
    }
    l = mem_zalloc(sizeof *l);
    l->r = r;
    l->diag_fd = -1;
    l->loop = loop_of(r);
    list_init(&l->link);
    net_timer_init(r, &l->retry, on_retry);
    net_timer_init(r, &l->grace, on_grace_over);
    net_timer_init(r, &l->make_room, make_room);
    copy_options(l, o);
    init_port(l, url.secure);
    if (of != NULL && of->port.tls != NULL)
        l->port.tls = tls_context_share(of->port.tls);
    else if (o->tls != NULL)
        err = tls_context_new(o->tls, r->options.logger, report, report_size, &l->port.tls);
    if (err == OK && o->own_user_only && of == NULL)
        err = open_diag(l, report, report_size);
    if (err == OK)
        err = open_socket(l, &url, of != NULL, report, report_size);
    if (err != OK) {
        free_listener(l);
        return err;
    }
    if (o->serve_grpc) {
        method_table_init(&l->grpc.methods, o->grpc.methods, o->grpc.method_count);
        grpc_loop_share_methods(l->grpc.loop, &o->grpc);
    }
    net_timer_init(r, &l->crl_check, check_crl);
    if (l->port.tls != NULL && tls_has_crl(l->port.tls))
        net_timer_set(r, &l->crl_check, uv_now(&r->loop) + CRL_CHECK_MS);
    close_on_fork(l->fd);
    l->handle_open = true;
    list_add_tail(&l->loop->listeners, &l->link);
    *out = l;
    return OK;
}

err_t listener_open(struct runtime *r, const struct listener_options *o, char *report, size_t report_size,
                    struct listener **out)
{
    return open_listener(r, o, NULL, report, report_size, out);
}

err_t listener_add_io_listener(struct listener *l, struct runtime *r, const struct listener_options *o, char *report,
                               size_t report_size, struct listener **out)
{
    err_t err = open_listener(r, o, l, report, report_size, out);

    assert(l->io_listener_count < IO_LISTENERS_MAX);
    if (err == OK)
        l->io_listeners[l->io_listener_count++] = *out;
    return err;
}

void listener_serve_probes(struct listener *l, struct http_options http)
{
    l->http.http.handle = http.handle;
    l->http.http.ctx = http.ctx;
    l->port.http1_only = l->serving = true;
    update_poll(l);
}

void listener_serve(struct listener *l)
{
    if (l->port.http1_only && !l->port.serve_http) /* the connections of probes must not reach the other pages */
        close_conns(l);
    l->http.http = l->options.http;
    l->port.http1_only = false;
    l->serving = true;
    update_poll(l);
}
