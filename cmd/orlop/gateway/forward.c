#include "cmd/orlop/gateway/forward.h"

#include <signal.h>
#include <stdio.h>
#include <uv.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/os/resolve.h"
#include "base/url.h"

enum { BUFFER_BYTES = 64 * 1024, CONNECT_TIMEOUT_MS = 5000, HOST_BYTES_MAX = 256, PORT_BYTES_MAX = 16 };
enum {
    HANDSHAKE_TURNS = 4, /* the client and the server each send twice */
    HANDSHAKE_MS = 250,  /* a slower one no longer counts, so that it cannot hold up the others */
};

struct forward {
    const struct forward_options *o;
    uv_loop_t loop;
    uv_tcp_t listener;
    uv_signal_t signals[2];
    uv_poll_t router_poll;
    uv_timer_t router_timer;
    struct list held, routed; /* struct pair */
    char *buffer;             /* for every read */
    int signal;
};

/* One of the two connections of a pair. */
struct side {
    uv_tcp_t tcp;
    struct pair *pair;
    uv_write_t write; /* of this side's input, to the other side */
    uv_shutdown_t shutdown;
    char *buffer; /* of that write */
    bool open;    /* `tcp` is a handle */
    bool ended;   /* it has sent EOF */
};

/* choose ─► resolve ─► connect ─► relay in both directions, until both have ended or one fails
 *  ▲  │                   │
 *  ├─ hold                │
 *  └──────── failed ──────┘ */
struct pair {
    struct list link;
    struct forward *f;
    struct side client, server;
    char *endpoint;       /* NULL: none is chosen yet */
    uint16_t source_port; /* of the connection to it; 0: there is none yet */
    size_t failures;
    uint64_t accepted_ms;
    uint64_t turns; /* how often the sender has changed; odd: the client has sent last */
    bool is_listed; /* by forward_next_ports() */
    uv_getaddrinfo_t lookup;
    uv_connect_t connect;
    uv_timer_t timer; /* of the connect */
    size_t pending;   /* handles and lookups that libuv has not released */
    bool closing;
};

/* --- closing ---------------------------------------------------------------------------------- */

static void settle(struct pair *p)
{
    if (--p->pending > 0 || !p->closing)
        return;
    list_remove(&p->link);
    mem_free(p->client.buffer);
    mem_free(p->server.buffer);
    mem_free(p->endpoint);
    mem_free(p);
}

static void on_side_closed(uv_handle_t *handle)
{
    struct side *s = handle->data;

    s->open = false;
    settle(s->pair);
}

static void on_timer_closed(uv_handle_t *handle)
{
    settle(handle->data);
}

static void close_side(struct side *s)
{
    if (s->open && !uv_is_closing((uv_handle_t *)&s->tcp))
        uv_close((uv_handle_t *)&s->tcp, on_side_closed);
}

static void close_pair(struct pair *p)
{
    if (p->closing)
        return;
    p->closing = true;
    close_side(&p->client);
    close_side(&p->server);
    uv_cancel((uv_req_t *)&p->lookup); /* fails if no lookup is in progress */
    uv_close((uv_handle_t *)&p->timer, on_timer_closed);
}

/* --- relaying --------------------------------------------------------------------------------- */

static struct side *other(struct side *s)
{
    return s == &s->pair->client ? &s->pair->server : &s->pair->client;
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf);

static void give_buffer(uv_handle_t *handle, size_t wanted, uv_buf_t *buf)
{
    struct side *s = handle->data;

    (void)wanted;
    *buf = uv_buf_init(s->pair->f->buffer, BUFFER_BYTES);
}

static void go_on_reading(struct side *s)
{
    if (uv_read_start((uv_stream_t *)&s->tcp, give_buffer, on_read) != 0)
        close_pair(s->pair);
}

static void on_written(uv_write_t *request, int status)
{
    struct side *s = request->data;

    if (s->pair->closing)
        return;
    mem_free(s->buffer);
    s->buffer = NULL;
    if (status < 0)
        close_pair(s->pair);
    else
        go_on_reading(s);
}

static void on_shut(uv_shutdown_t *request, int status)
{
    struct side *s = request->data;

    if (status < 0 || (s->ended && other(s)->ended))
        close_pair(s->pair);
}

/* What the other side does not take at once is copied, and this side is not read until it has. */
static void pass_on(struct side *s, uv_buf_t input)
{
    uv_stream_t *to = (uv_stream_t *)&other(s)->tcp;
    const int result = uv_try_write(to, &input, 1);
    const size_t written = result > 0 ? (size_t)result : 0, left = input.len - written;

    if (left == 0)
        return;
    uv_read_stop((uv_stream_t *)&s->tcp);
    s->buffer = memcpy(mem_alloc(left), input.base + written, left);
    s->write.data = s;
    if (uv_write(&s->write, to, &(uv_buf_t){s->buffer, left}, 1, on_written) != 0)
        close_pair(s->pair);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct side *s = stream->data;

    if (n > 0) {
        s->pair->turns += (s->pair->turns % 2 == 0) == (s == &s->pair->client);
        pass_on(s, uv_buf_init(buf->base, (unsigned)n));
    }
    if (n >= 0)
        return;
    uv_read_stop(stream);
    s->shutdown.data = s;
    s->ended = true;
    if (n != UV_EOF || uv_shutdown(&s->shutdown, (uv_stream_t *)&other(s)->tcp, on_shut) != 0)
        close_pair(s->pair);
}

/* --- to an endpoint --------------------------------------------------------------------------- */

static void try_next(struct pair *p);
static void wake_router(struct forward *f);

static bool split(const char *text, char host[HOST_BYTES_MAX], char port[PORT_BYTES_MAX])
{
    struct bytes h, p;

    return url_split(bytes_str(text), &h, &p) && p.len > 0 && bytes_to_str(h, host, HOST_BYTES_MAX) &&
           bytes_to_str(p, port, PORT_BYTES_MAX);
}

err_t forward_check_address(const char *text, char *report, size_t report_size)
{
    char host[HOST_BYTES_MAX], port[PORT_BYTES_MAX];

    if (split(text, host, port))
        return OK;
    snprintf(report, report_size, "%s is not of the form HOST:PORT", text);
    return ERR_CONFIG;
}

static void mark(struct pair *p, const char *error)
{
    struct forward_router *router = p->f->o->router;

    p->failures += error != NULL;
    router->dialled(router, p->endpoint, error);
    wake_router(p->f);
}

static uint16_t source_port_of(const uv_tcp_t *tcp)
{
    struct sockaddr_in6 address = {0}; /* IPv4 has its port at the same offset */

    uv_tcp_getsockname(tcp, (struct sockaddr *)&address, &(int){sizeof address});
    return ntohs(address.sin6_port);
}

static void on_failed_closed(uv_handle_t *handle)
{
    struct side *s = handle->data;
    struct pair *p = s->pair;

    s->open = false;
    if (!p->closing)
        try_next(p);
    settle(p);
}

static void on_connected(uv_connect_t *request, int status)
{
    struct pair *p = request->data;

    if (p->closing)
        return;
    uv_timer_stop(&p->timer);
    mark(p, status == 0 ? NULL : status == UV_ECANCELED ? "no response" : uv_strerror(status));
    if (status == 0) {
        p->source_port = source_port_of(&p->server.tcp);
        uv_tcp_nodelay(&p->server.tcp, 1);
        go_on_reading(&p->client);
        go_on_reading(&p->server);
    } else if (!uv_is_closing((uv_handle_t *)&p->server.tcp)) {
        uv_close((uv_handle_t *)&p->server.tcp, on_failed_closed);
    }
}

static void on_timeout(uv_timer_t *timer)
{
    struct pair *p = timer->data;

    uv_close((uv_handle_t *)&p->server.tcp, on_failed_closed); /* on_connected() is called first */
}

static void connect_to(struct pair *p, const struct sockaddr *address)
{
    int status;

    uv_tcp_init(&p->f->loop, &p->server.tcp);
    p->server.tcp.data = &p->server;
    p->server.open = true;
    p->pending++;
    p->connect.data = p;
    status = uv_tcp_connect(&p->connect, &p->server.tcp, address, on_connected);
    if (status != 0)
        on_connected(&p->connect, status);
    else
        uv_timer_start(&p->timer, on_timeout, CONNECT_TIMEOUT_MS, 0);
}

static const struct addrinfo by_stream = {.ai_socktype = SOCK_STREAM};

static void on_resolved(uv_getaddrinfo_t *request, int status, struct addrinfo *list)
{
    struct pair *p = request->data;
    char host[HOST_BYTES_MAX], port[PORT_BYTES_MAX];

    if (status != 0 && split(p->endpoint, host, port) && resolve_localhost(host, port, &by_stream, &list) == 0)
        status = 0;
    if (!p->closing && status == 0) {
        connect_to(p, list->ai_addr);
    } else if (!p->closing) {
        mark(p, uv_strerror(status));
        try_next(p);
    }
    uv_freeaddrinfo(list);
    settle(p);
}

/* An IP address does not wait behind lookups of names, which may hang. */
static void dial(struct pair *p)
{
    static const struct addrinfo numeric = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    char host[HOST_BYTES_MAX], port[PORT_BYTES_MAX];
    const bool is_valid = split(p->endpoint, host, port);
    struct addrinfo *list;

    p->lookup.data = p;
    if (is_valid && getaddrinfo(host, port, &numeric, &list) == 0) {
        connect_to(p, list->ai_addr);
        freeaddrinfo(list);
    } else if (is_valid && uv_getaddrinfo(&p->f->loop, &p->lookup, on_resolved, host, port, &by_stream) == 0) {
        p->pending++;
    } else {
        close_pair(p);
    }
}

static void try_next(struct pair *p)
{
    struct forward *f = p->f;
    const struct forward_choice choice =
        f->o->router->choose(f->o->router, p->failures, uv_now(&f->loop) - p->accepted_ms);

    list_remove(&p->link);
    list_add_tail(choice.holds ? &f->held : &f->routed, &p->link);
    mem_free(p->endpoint);
    p->endpoint = choice.endpoint == NULL ? NULL : mem_strdup(choice.endpoint);
    if (p->endpoint != NULL)
        dial(p);
    else if (!choice.holds)
        close_pair(p);
}

/* --- the router ------------------------------------------------------------------------------- */

static bool goes_to(const struct pair *p, const char *endpoint)
{
    return !p->closing && strcmp(p->endpoint, endpoint) == 0;
}

struct forward_counts forward_count(const struct forward *f, const char *endpoint)
{
    struct forward_counts counts = {0};

    for (const struct list *it = f->routed.next; it != &f->routed; it = it->next) {
        const struct pair *p = LIST_ENTRY(it, struct pair, link);

        if (!goes_to(p, endpoint))
            continue;
        counts.connections++;
        counts.unlisted += !p->is_listed;
        counts.handshakes += p->turns < HANDSHAKE_TURNS && uv_now(&f->loop) < p->accepted_ms + HANDSHAKE_MS;
    }
    return counts;
}

size_t forward_next_ports(struct forward *f, const char *endpoint, uint32_t *ports, size_t ports_max)
{
    struct list listed;
    size_t count = 0;

    list_init(&listed);
    LIST_EACH_SAFE(it, next, &f->routed) {
        struct pair *p = LIST_ENTRY(it, struct pair, link);

        if (count < ports_max && goes_to(p, endpoint)) {
            p->is_listed = true;
            ports[count++] = p->source_port;
            list_remove(it);
            list_add_tail(&listed, it);
        }
    }
    list_move_all(&f->routed, &listed);
    return count;
}

size_t forward_cut(struct forward *f, const char *endpoint)
{
    size_t count = 0;

    LIST_EACH(it, &f->routed) {
        struct pair *p = LIST_ENTRY(it, struct pair, link);

        if (!goes_to(p, endpoint))
            continue;
        if (p->source_port != 0)
            close_pair(p);
        else if (uv_is_active((uv_handle_t *)&p->timer))
            uv_timer_start(&p->timer, on_timeout, 0, 0);
        count += p->closing;
    }
    return count;
}

static void on_router_due(uv_timer_t *timer)
{
    struct forward *f = timer->data;
    const uint64_t timeout_ms = f->o->router->step(f->o->router, f);
    struct list waiting;

    uv_timer_start(timer, on_router_due, timeout_ms ?: 1, 0);
    list_init(&waiting);
    list_move_all(&waiting, &f->held);
    while (!list_empty(&waiting))
        try_next(LIST_ENTRY(waiting.next, struct pair, link));
}

static void on_router_readable(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    on_router_due(poll->data);
}

/* Not at once: a timer that is due again immediately would keep the loop from its sockets. */
static void wake_router(struct forward *f)
{
    if (f->o->router->step != NULL && uv_timer_get_due_in(&f->router_timer) > 1)
        uv_timer_start(&f->router_timer, on_router_due, 1, 0);
}

static void start_router(struct forward *f)
{
    uv_timer_init(&f->loop, &f->router_timer);
    uv_poll_init(&f->loop, &f->router_poll, f->o->router->fd);
    f->router_timer.data = f;
    f->router_poll.data = &f->router_timer;
    uv_poll_start(&f->router_poll, UV_READABLE, on_router_readable);
    on_router_due(&f->router_timer);
}

/* --- from clients ----------------------------------------------------------------------------- */

static void on_client(uv_stream_t *listener, int status)
{
    struct forward *f = listener->data;
    struct pair *p;

    if (status < 0) {
        log_warn(f->o->logger, "cannot accept a connection", F_STR("error", uv_strerror(status)));
        return;
    }
    p = mem_zalloc(sizeof *p);
    p->f = f;
    p->client.pair = p->server.pair = p;
    uv_tcp_init(&f->loop, &p->client.tcp);
    uv_timer_init(&f->loop, &p->timer);
    p->client.tcp.data = &p->client;
    p->client.open = true;
    p->timer.data = p;
    p->pending = 2;
    p->accepted_ms = uv_now(&f->loop);
    list_add_tail(&f->routed, &p->link);
    if (uv_accept(listener, (uv_stream_t *)&p->client.tcp) != 0) {
        close_pair(p);
        return;
    }
    uv_tcp_nodelay(&p->client.tcp, 1);
    try_next(p);
}

/* --- start and stop --------------------------------------------------------------------------- */

static void on_signal(uv_signal_t *handle, int number)
{
    struct forward *f = handle->data;

    if (f->signal != 0)
        return;
    f->signal = number;
    uv_close((uv_handle_t *)&f->listener, NULL);
    for (size_t i = 0; i < ARRAY_LEN(f->signals); i++)
        uv_close((uv_handle_t *)&f->signals[i], NULL);
    if (f->o->router->step != NULL) {
        uv_close((uv_handle_t *)&f->router_poll, NULL);
        uv_close((uv_handle_t *)&f->router_timer, NULL);
    }
    list_move_all(&f->routed, &f->held);
    LIST_EACH_SAFE(it, next, &f->routed)
        close_pair(LIST_ENTRY(it, struct pair, link));
}

static err_t start_listening(struct forward *f, char *report, size_t size)
{
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    char host[HOST_BYTES_MAX], port[PORT_BYTES_MAX];
    uv_getaddrinfo_t lookup;
    int rc;

    if (!split(f->o->listen, host, port))
        return forward_check_address(f->o->listen, report, size);
    uv_tcp_init(&f->loop, &f->listener);
    f->listener.data = f;
    rc = uv_getaddrinfo(&f->loop, &lookup, NULL, *host == '\0' ? NULL : host, port, &hints);
    if (rc != 0 && resolve_localhost(host, port, &hints, &lookup.addrinfo) == 0)
        rc = 0;
    if (rc == 0) {
        rc = uv_tcp_bind(&f->listener, lookup.addrinfo->ai_addr, 0);
        uv_freeaddrinfo(lookup.addrinfo);
    }
    if (rc == 0)
        rc = uv_listen((uv_stream_t *)&f->listener, SOMAXCONN, on_client);
    if (rc == 0)
        return OK;
    snprintf(report, size, "listen %s: %s", f->o->listen, uv_strerror(rc));
    uv_close((uv_handle_t *)&f->listener, NULL);
    return ERR_IO;
}

err_t forward_run(const struct forward_options *o, char *report, size_t report_size, int *signal)
{
    static const int numbers[] = {SIGINT, SIGTERM};
    struct forward f = {.o = o, .buffer = mem_alloc(BUFFER_BYTES)};
    err_t err;

    list_init(&f.held);
    list_init(&f.routed);
    uv_loop_init(&f.loop);
    err = start_listening(&f, report, report_size);
    for (size_t i = 0; i < ARRAY_LEN(numbers) && err == OK; i++) {
        uv_signal_init(&f.loop, &f.signals[i]);
        f.signals[i].data = &f;
        uv_signal_start(&f.signals[i], on_signal, numbers[i]);
    }
    if (err == OK && o->ready != NULL)
        o->ready(o->ctx);
    if (err == OK && o->router->step != NULL)
        start_router(&f);
    uv_run(&f.loop, UV_RUN_DEFAULT);
    uv_loop_close(&f.loop);
    mem_free(f.buffer);
    if (err == OK)
        *signal = f.signal;
    return err;
}
