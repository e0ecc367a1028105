/* client_connect -- from a URL to a connection that is up, without ever waiting. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "base/known_texts.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/proxy.h"
#include "client/grpc/client_private.h"

enum { TCP_KEEPALIVE_SECONDS = 15, TCP_KEEPALIVE_PROBES = 4, PROXY_RESPONSE_BYTES_MAX = 16 * 1024 };

/* --- sockets ---------------------------------------------------------------------------------- */

static void reached_server(struct client *c)
{
    CLIENT_OWN_ERRORS(c->ssl != NULL);

    c->state = CLIENT_SECURING;
    client_set_events(c, EPOLLIN);
    if (c->ssl == NULL)
        client_secured(c);
    else
        client_shake_hands(c);
    client_mark_dirty(c); /* what has been queued */
}

static void connected(struct client *c)
{
    if (c->tunnel.len == 0) {
        reached_server(c);
        return;
    }
    c->state = CLIENT_TUNNELING;
    client_set_events(c, EPOLLIN);
    if (send(c->fd, c->tunnel.data, c->tunnel.len, MSG_NOSIGNAL) != (ssize_t)c->tunnel.len)
        client_lose(c, TEXT_PROXY_FAILED "it took no request");
    buf_clear(&c->tunnel);
}

static void proxy_responded(struct client *c)
{
    char text[160];
    const char *head;

    buf_append_byte(&c->tunnel, 0);
    head = (const char *)c->tunnel.data;
    if (strncmp(head + strcspn(head, " "), " 200", 4) == 0) {
        reached_server(c);
        return;
    }
    snprintf(text, sizeof text, TEXT_PROXY_FAILED "it refused the connection with status %lu",
             strtoul(head + strcspn(head, " "), NULL, 10));
    client_lose(c, text);
}

/* Byte by byte, because the server's first bytes may follow the proxy's response. */
static void read_proxy(struct client *c)
{
    uint8_t byte;
    ssize_t n;

    while ((n = recv(c->fd, &byte, 1, 0)) == 1 && c->tunnel.len < PROXY_RESPONSE_BYTES_MAX) {
        buf_append_byte(&c->tunnel, byte);
        if (c->tunnel.len >= 4 && memcmp(c->tunnel.data + c->tunnel.len - 4, "\r\n\r\n", 4) == 0) {
            proxy_responded(c);
            return;
        }
    }
    if (n >= 0 || (errno != EAGAIN && errno != EINTR))
        client_lose(c, TEXT_PROXY_FAILED "it sent no HTTP response");
}

/* Begins with an address; 0, or an errno. */
static int try_address(struct client *c, const struct client_address *a)
{
    const int on = 1, idle = TCP_KEEPALIVE_SECONDS, probes = TCP_KEEPALIVE_PROBES;

    client_close_fd(c);
    c->fd = socket(a->at.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0)
        return errno;
    if (a->at.any.sa_family != AF_UNIX) {
        setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        /* a watch must notice a host that is gone */
        setsockopt(c->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
        setsockopt(c->fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
        setsockopt(c->fd, IPPROTO_TCP, TCP_KEEPINTVL, &idle, sizeof idle);
        setsockopt(c->fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
    }
    if (connect(c->fd, &a->at.any, a->len) == 0)
        connected(c);
    else if (errno == EINPROGRESS)
        client_set_events(c, EPOLLOUT);
    else
        return errno;
    return 0;
}

/* Goes through the addresses until one begins; `error` is what the last one ended with. */
static void try_next(struct client *c, int error)
{
    char text[128];

    while (c->address_next < c->address_count) {
        error = try_address(c, &c->addresses[c->address_next++]);
        if (error == 0)
            return;
    }
    c->absent = error == ECONNREFUSED || error == ENOENT;
    snprintf(text, sizeof text, "%s%s", c->tunnel.len > 0 ? TEXT_PROXY_FAILED "cannot reach it: " : "",
             error == ECONNREFUSED ? TEXT_CONNECTION_REFUSED : strerror(error));
    client_lose(c, text);
}

static void found(void *ctx, const struct client_address *list, size_t count, const char *why)
{
    struct client *c = ctx;

    c->lookup = NULL;
    if (why != NULL) {
        client_lose(c, why);
        return;
    }
    c->addresses = mem_realloc_array(NULL, count, sizeof *list);
    memcpy(c->addresses, list, count * sizeof *list);
    c->address_count = count;
    client_timer_set(c->loop, &c->connect_timer, client_now_ms() + c->connect_timeout_ms);
    try_next(c, EHOSTUNREACH);
}

void client_connect_ready(struct client *c)
{
    int error = 0;
    socklen_t size = sizeof error;

    if (c->state == CLIENT_TUNNELING) {
        read_proxy(c);
        return;
    }
    getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &size);
    if (error == 0)
        connected(c);
    else
        try_next(c, error);
}

/* --- life ------------------------------------------------------------------------------------- */

void client_connect_stop(struct client *c)
{
    client_timer_clear(c->loop, &c->connect_timer);
    client_timer_clear(c->loop, &c->keepalive_timer);
    client_timer_clear(c->loop, &c->silence_timer);
    client_lookup_cancel(c->lookup);
    mem_free(c->addresses);
    buf_deinit(&c->tunnel);
    c->lookup = NULL;
    c->addresses = NULL;
    c->address_count = 0;
}

void client_secured(struct client *c)
{
    c->state = CLIENT_GREETING;
}

void client_up(struct client *c)
{
    client_connect_stop(c);
    c->state = CLIENT_UP;
    c->heard_ms = client_now_ms();
    if (c->keepalive_ms > 0)
        client_timer_set(c->loop, &c->keepalive_timer, c->heard_ms + c->keepalive_ms);
    c->was_full = true;
    client_tell_ready(c);
}

static void connect_timed_out(struct client_timer *t)
{
    client_lose(LIST_ENTRY(t, struct client, connect_timer), TEXT_CONNECT_TIMED_OUT);
}

/* The keepalive and the check for silence share an unanswered ping. */
static void ping_once(struct client *c)
{
    if (!c->pinged && !c->probing)
        client_ping(c);
}

static void keepalive_due(struct client_timer *t)
{
    struct client *c = LIST_ENTRY(t, struct client, keepalive_timer);
    uint64_t now = client_now_ms(), next = c->heard_ms + c->keepalive_ms;

    if (c->pinged) {
        client_lose(c, "the server did not respond to a keepalive ping");
        return;
    }
    if (now >= next && c->call_count > 0) {
        ping_once(c);
        c->pinged = true;
    }
    if (now >= next) /* nothing to ask, or the answer is awaited */
        next = now + (c->pinged ? c->keepalive_timeout_ms : c->keepalive_ms);
    client_timer_set(c->loop, t, next);
}

/* --- a server that hangs ---------------------------------------------------------------------- */

/* A gRPC server closes the connection at the third early ping since its last response. So only two messages in a row are
 * followed by an early ping. All other pings are far enough apart, and also cover calls that only wait, like a watch. */
enum { EARLY_PROBES_MAX = 2, SILENCES_PER_PROBE = 10, PROBES_PER_KEEPALIVE = 3 };

static bool may_probe_early(const struct client *c)
{
    return c->asked_ms != 0 && c->early_probes < EARLY_PROBES_MAX;
}

static uint64_t next_probe_ms(const struct client *c)
{
    if (may_probe_early(c))
        return c->asked_ms + c->silence_ms;
    return c->heard_ms + max_u64(SILENCES_PER_PROBE * c->silence_ms, c->keepalive_ms / PROBES_PER_KEEPALIVE);
}

void client_asked(struct client *c)
{
    if (c->silence_ms == 0)
        return;
    if (c->asked_ms == 0 || c->call_count == 1)
        c->asked_ms = client_now_ms();
    if (c->silence_timer.entry.place == 0 || (!c->probing && c->silence_timer.entry.key > c->asked_ms + c->silence_ms))
        client_timer_set(c->loop, &c->silence_timer, c->asked_ms + c->silence_ms);
}

static void silence_due(struct client_timer *t)
{
    struct client *c = LIST_ENTRY(t, struct client, silence_timer);
    uint64_t now = client_now_ms(), next = next_probe_ms(c);

    if (c->call_count == 0)
        return;
    if (c->probing) {
        c->retired = true;
        client_end_repeatable(c);
        return;
    }
    if (now >= next) {
        ping_once(c);
        c->early_probes += may_probe_early(c);
        c->asked_ms = 0;
        c->probing = true;
        next = now + c->silence_ms;
    }
    client_timer_set(c->loop, t, next);
}

struct client *client_open(struct client_loop *loop, const struct client_options *o)
{
    struct client *c = mem_zalloc(sizeof *c);
    struct client_target t;
    bool is_url = client_parse_url(o->url, &t);
    CLIENT_OWN_ERRORS(is_url && t.url.secure);

    c->loop = loop;
    c->fd = -1;
    c->url = mem_strdup(o->url);
    c->authority = mem_strdup(t.authority);
    c->on_lost = o->lost;
    c->on_ready = o->ready;
    c->on_too_many_pings = o->too_many_pings;
    c->ctx = o->ctx;
    c->keepalive_ms = o->keepalive_ms;
    c->keepalive_timeout_ms = o->keepalive_timeout_ms;
    c->connect_timer.due = connect_timed_out;
    c->keepalive_timer.due = keepalive_due;
    c->silence_ms = o->silence_ms;
    c->silence_timer.due = silence_due;
    list_init(&c->dirty);
    list_init(&c->calls);
    list_add_tail(&loop->clients, &c->link);
    if (loop->read_buffer == NULL)
        loop->read_buffer = mem_alloc(CLIENT_READ_BYTES);
    if (is_url && t.url.secure)
        client_tls_setup(c, o, t.host);
    client_h2_start(c);
    if (!is_url) {
        c->lost_err = ERR_CONFIG;
        client_lose(c, CLIENT_NO_URL);
    }
    if (c->lost)
        return c;
    c->connect_timeout_ms = o->connect_timeout_ms > 0 ? o->connect_timeout_ms : CLIENT_CONNECT_TIMEOUT_MS;
    if (o->proxy != NULL)
        proxy_request(o->proxy, c->authority, &c->tunnel);
    if (o->address != NULL)
        found(c, o->address, 1, NULL);
    else
        c->lookup = client_look_up(loop, o->url, found, c);
    return c;
}

err_t client_connect(struct client_loop *loop, const struct client_options *o, char *report, size_t report_size,
                     struct client **out)
{
    struct client_options silent = *o;
    struct client *c;
    err_t err;

    silent.lost = NULL;
    c = client_open(loop, &silent);
    while (c->state != CLIENT_UP && !c->lost)
        client_loop_step(loop, -1);
    if (!c->lost) {
        c->on_lost = o->lost;
        *out = c;
        return OK;
    }
    err = c->lost_err;
    snprintf(report, report_size, "%s", c->lost_why);
    client_close(c);
    return err;
}

void client_free(struct client *c)
{
    list_remove(&c->link);
    nghttp2_session_del(c->session);
    if (c->ssl != NULL)
        SSL_set_shutdown(c->ssl, SSL_SENT_SHUTDOWN); /* else OpenSSL makes the ticket void */
    SSL_free(c->ssl);
    tls_wire_deinit(&c->wire);
    buf_deinit(&c->kept);
    mem_free(c->url);
    mem_free(c->authority);
    mem_free(c->server_name);
    mem_free(c);
}

void client_close(struct client *c)
{
    if (c == NULL)
        return;
    c->lost = true;
    list_remove(&c->dirty);
    client_connect_stop(c);
    while (!list_empty(&c->calls))
        client_end_call(LIST_ENTRY(c->calls.next, struct client_call, link), GRPC_CANCELLED,
                        "the connection was closed");
    client_close_fd(c);
    list_remove(&c->link);
    list_add_tail(&c->loop->closed, &c->link);
}

bool client_is_lost(const struct client *c)
{
    return c->lost;
}

bool client_is_up(const struct client *c)
{
    return !c->lost && c->state == CLIENT_UP;
}

bool client_is_retired(const struct client *c)
{
    return c->lost || c->retired;
}

bool client_takes_calls(struct client *c)
{
    if (!client_is_up(c) || c->retired)
        return false;
    c->was_full =
        !client_could_reset_another(c) ||
        c->call_count >= nghttp2_session_get_remote_settings(c->session, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
    return !c->was_full;
}

void client_tell_ready(struct client *c)
{
    if (c->was_full && client_takes_calls(c) && c->on_ready != NULL)
        c->on_ready(c->ctx, c);
}

bool client_is_idle(const struct client *c)
{
    return c->call_count == 0;
}

void client_retire(struct client *c)
{
    c->retired = true;
    if (c->call_count == 0)
        client_lose(c, "the connection is no longer in use");
}
