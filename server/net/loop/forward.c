#include "server/net/loop/forward.h"

#include <signal.h>
#include <stdio.h>
#include <uv.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/os/resolve.h"
#include "base/url.h"

enum { BUFFER_BYTES = 64 * 1024, CONNECT_TIMEOUT_MS = 5000, HOST_BYTES_MAX = 256, PORT_BYTES_MAX = 16 };

struct endpoint {
    const char *text;
    char host[HOST_BYTES_MAX], port[PORT_BYTES_MAX];
    uint64_t down_until_ms; /* 0: it accepted the last connection */
};

struct forward {
    const struct forward_options *o;
    uv_loop_t loop;
    uv_tcp_t listener;
    uv_signal_t signals[2];
    struct endpoint *endpoints;
    size_t next;
    struct list pairs;
    int signal;
};

/* One of the two connections of a pair. */
struct side {
    uv_tcp_t tcp;
    struct pair *pair;
    uv_write_t write; /* of this side's input, to the other side */
    uv_shutdown_t shutdown;
    uint8_t *buffer;
    bool open;  /* `tcp` is a handle */
    bool ended; /* it has sent EOF */
};

/* resolve ─► connect ─► relay in both directions, until both have ended or one fails
 *    ▲          │
 *    └─ next ───┘ */
struct pair {
    struct list link;
    struct forward *f;
    struct side client, server;
    struct endpoint *to;
    size_t tries;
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
    if (s->buffer == NULL)
        s->buffer = mem_alloc(BUFFER_BYTES);
    *buf = uv_buf_init((char *)s->buffer, BUFFER_BYTES);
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

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct side *s = stream->data, *to = other(s);
    uv_buf_t out = uv_buf_init(buf->base, (unsigned)(n > 0 ? n : 0));

    if (n == 0)
        return;
    uv_read_stop(stream);
    s->write.data = s;
    s->shutdown.data = s;
    if (n > 0) {
        if (uv_write(&s->write, (uv_stream_t *)&to->tcp, &out, 1, on_written) != 0)
            close_pair(s->pair);
        return;
    }
    s->ended = true;
    if (n != UV_EOF || uv_shutdown(&s->shutdown, (uv_stream_t *)&to->tcp, on_shut) != 0)
        close_pair(s->pair);
}

/* --- to an endpoint --------------------------------------------------------------------------- */

static void try_next(struct pair *p);

/* Round-robin. An endpoint that is down is chosen only if all are. */
static struct endpoint *choose(struct forward *f)
{
    size_t count = f->o->endpoint_count, first = f->next;

    f->next = (f->next + 1) % count;
    for (size_t i = 0; i < count; i++) {
        struct endpoint *e = &f->endpoints[(first + i) % count];
        if (e->down_until_ms <= uv_now(&f->loop))
            return e;
    }
    return &f->endpoints[first];
}

static void mark(struct pair *p, const char *why)
{
    struct endpoint *e = p->to;
    bool was_up = e->down_until_ms == 0;

    e->down_until_ms = why == NULL ? 0 : uv_now(&p->f->loop) + p->f->o->retry_ms;
    if (why != NULL && was_up)
        log_warn(p->f->o->logger, "endpoint is not accepting connections", F_STR("endpoint", e->text),
                 F_STR("error", why));
    else if (why == NULL && !was_up)
        log_info(p->f->o->logger, "endpoint is accepting connections again", F_STR("endpoint", e->text));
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
    uv_tcp_init(&p->f->loop, &p->server.tcp);
    p->server.tcp.data = &p->server;
    p->server.open = true;
    p->pending++;
    p->connect.data = p;
    if (uv_tcp_connect(&p->connect, &p->server.tcp, address, on_connected) != 0)
        uv_close((uv_handle_t *)&p->server.tcp, on_failed_closed);
    else
        uv_timer_start(&p->timer, on_timeout, CONNECT_TIMEOUT_MS, 0);
}

static const struct addrinfo by_stream = {.ai_socktype = SOCK_STREAM};

static void on_resolved(uv_getaddrinfo_t *request, int status, struct addrinfo *list)
{
    struct pair *p = request->data;

    if (status != 0 && resolve_localhost(p->to->host, p->to->port, &by_stream, &list) == 0)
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

/* Tries each endpoint once, and then closes the client's connection. */
static void try_next(struct pair *p)
{
    if (p->tries++ == p->f->o->endpoint_count) {
        close_pair(p);
        return;
    }
    p->to = choose(p->f);
    p->lookup.data = p;
    if (uv_getaddrinfo(&p->f->loop, &p->lookup, on_resolved, p->to->host, p->to->port, &by_stream) != 0)
        close_pair(p);
    else
        p->pending++;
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
    list_add_tail(&f->pairs, &p->link);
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
    LIST_EACH_SAFE(it, next, &f->pairs)
        close_pair(LIST_ENTRY(it, struct pair, link));
}

static err_t split(const char *text, char *host, char *port, char *report, size_t size)
{
    struct bytes h, p;

    if (url_split(bytes_str(text), &h, &p) && p.len > 0 && bytes_to_str(h, host, HOST_BYTES_MAX) &&
        bytes_to_str(p, port, PORT_BYTES_MAX))
        return OK;
    snprintf(report, size, "%s is not of the form HOST:PORT", text);
    return ERR_CONFIG;
}

static err_t start_listening(struct forward *f, char *report, size_t size)
{
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    char host[HOST_BYTES_MAX], port[PORT_BYTES_MAX];
    uv_getaddrinfo_t lookup;
    int rc;

    if (split(f->o->listen, host, port, report, size) != OK)
        return ERR_CONFIG;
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
    struct forward f = {.o = o, .endpoints = mem_zalloc(o->endpoint_count * sizeof *f.endpoints)};
    err_t err = OK;

    list_init(&f.pairs);
    uv_loop_init(&f.loop);
    for (size_t i = 0; i < o->endpoint_count && err == OK; i++) {
        f.endpoints[i].text = o->endpoints[i];
        err = split(o->endpoints[i], f.endpoints[i].host, f.endpoints[i].port, report, report_size);
    }
    if (err == OK)
        err = start_listening(&f, report, report_size);
    for (size_t i = 0; i < ARRAY_LEN(numbers) && err == OK; i++) {
        uv_signal_init(&f.loop, &f.signals[i]);
        f.signals[i].data = &f;
        uv_signal_start(&f.signals[i], on_signal, numbers[i]);
    }
    if (err == OK && o->ready != NULL)
        o->ready(o->ctx);
    uv_run(&f.loop, UV_RUN_DEFAULT);
    uv_loop_close(&f.loop);
    mem_free(f.endpoints);
    if (err == OK)
        *signal = f.signal;
    return err;
}
