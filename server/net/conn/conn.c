#include "server/net/conn/conn.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "server/net/conn/client_certificates.h"
#include "server/net/conn/connection_memory.h"
#include "server/net/tls/tls.h"

enum {
    SUSPECT_READ_BYTES = 4096,       /* per iteration, from a client that mostly causes useless work */
    FLUSH_ROUNDS = 4,                /* rounds over the dirty list per loop iteration */
    CROWDED_FLUSH_BYTES = 16 * 1024, /* when memory is short: a full socket leaves a copy of this much */
    HANDSHAKE_STEPS = 4,             /* per iteration; each takes up to a millisecond */
    HANDSHAKE_READ_BYTES = 4096,     /* per step; a ClientHello fits */
    CLIENT_HANDSHAKE_MS = 30 * 1000, /* from its first bytes; a gRPC client gives up after 20 s */
    CONNECTION_BYTES = 16 * 1024,
    TLS_CONNECTION_BYTES = 44 * 1024,
    /* One connection's part of each account, as a divisor. */
    REQUESTS_SHARE = 2,
    CALLS_SHARE = 2,
};

static const char h2_preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

static void on_poll(uv_poll_t *handle, int status, int events);

/* --- poll events ----------------------------------------------------------------------------------------------- */

static bool is_sequential(const struct conn *c)
{
    return c->protocol != NULL && c->protocol->is_sequential;
}

static bool is_multiplexed(const struct conn *c)
{
    return c->protocol != NULL && !c->protocol->is_sequential;
}

static bool is_blocked(const struct conn *c)
{
    return c->kept.len > 0;
}

/* HTTP/2 keeps reading while output is blocked, until the backlog is too large: the client may cancel a response, open
 * windows, or send other requests. HTTP/1 responses are sequential, so there the next request can wait. */
static bool may_read(const struct conn *c)
{
    if (c->read_closed || c->read_paused || (c->input_held && !c->draining) || !list_empty(&c->handshake))
        return false;
    return !is_blocked(c) || (is_multiplexed(c) && !c->protocol->has_backlog(c));
}

/* A connection that is not being read would not notice a disconnect, and an HTTP/1 response may stream for days. */
static bool wants_end(const struct conn *c)
{
    return is_sequential(c) && !c->read_closed && !c->end_known && !may_read(c);
}

void conn_update_poll(struct conn *c)
{
    int events =
        (may_read(c) ? UV_READABLE : 0) | (is_blocked(c) ? UV_WRITABLE : 0) | (wants_end(c) ? UV_DISCONNECT : 0);

    if (events == c->poll_events || c->state == CONN_CLOSED)
        return;
    c->poll_events = events;
    if (events == 0)
        uv_poll_stop(&c->poll);
    else
        uv_poll_start(&c->poll, events, on_poll);
}

void conn_pause_read(struct conn *c, bool pause)
{
    c->read_paused = pause;
    conn_update_poll(c);
}

void conn_mark_dirty(struct conn *c)
{
    c->r->unsettled = true;
    if (list_empty(&c->dirty) && c->state != CONN_CLOSED)
        list_add_tail(&c->loop->dirty, &c->dirty);
}

void conn_fail(struct conn *c)
{
    c->failed = true;
    conn_mark_dirty(c);
}

void conn_evict(struct response_queue *q)
{
    conn_fail(q->c);
}

void conn_finish(struct conn *c)
{
    if (!c->finishing)
        net_timer_set(c->r, &c->timer, uv_now(&c->r->loop) + LINGER_TIMEOUT_MS);
    c->finishing = true;
    c->read_paused = is_sequential(c);
    conn_update_poll(c);
    conn_mark_dirty(c);
}

/* --- input --------------------------------------------------------------------------------------------------- */

static void obey(void *ctx, unsigned orders)
{
    struct conn *c = ctx;

    if ((orders & CLIENT_DISCONNECT) != 0 || ((orders & CLIENT_SHED) != 0 && !is_multiplexed(c)))
        conn_fail(c);
    else if ((orders & CLIENT_SHED) != 0)
        c->protocol->shed(c);
    else if ((orders & CLIENT_DRAIN) != 0)
        c->protocol->shutdown(c);
    if ((orders & CLIENT_SEND_AWAY) != 0 && is_multiplexed(c) && !c->changes_members)
        c->protocol->shutdown(c);
}

static void open_client_account(struct conn *c)
{
    char address[PEER_ADDRESS_BYTES];
    const struct client_account_options o = {.address = peer_address(c->fd, address),
                                             .name = c->tls == NULL ? (struct bytes){0} : tls_common_name(c->tls),
                                             .calls = &c->calls,
                                             .runtime = c->r,
                                             .obey = obey,
                                             .ctx = c};

    c->account = client_account_open(c->loop->accounts, &o);
}

void conn_start(struct conn *c, const struct conn_protocol *protocol)
{
    open_client_account(c);
    net_timer_off(c->r, &c->timer);
    c->state = CONN_OPEN;
    c->protocol = protocol;
    protocol->start(c);
}

static void start_tls(struct conn *c)
{
    c->secure = true;
    c->native = !c->port->serve_http;
    c->state = CONN_TLS;
    c->tls = tls_session_new(c->port->tls);
    net_timer_set(c->r, &c->timer, uv_now(&c->r->loop) + HANDSHAKE_TIMEOUT_MS);
    if (c->tls == NULL)
        conn_fail(c);
    else if (c->port->http1_only || client_accounts_are_sent_away(c->loop->accounts))
        tls_session_prefer_http1(c->tls);
}

static void read_decrypted(struct conn *c)
{
    int n;

    while ((n = tls_read(c->tls, c->r->plain_buffer, READ_BYTES)) > 0) {
        conn_input(c, bytes_of(c->r->plain_buffer, (size_t)n));
        if (c->failed)
            return;
    }
    if (n < 0)
        conn_finish(c);
    if (tls_has_output(c->tls))
        conn_mark_dirty(c);
}

static void note_certificate(struct conn *c)
{
    struct client_certificates *all = c->r->options.memory.certificates;
    const struct tls_client_certificate *shown = tls_client_certificate(c->tls);
    char address[PEER_ADDRESS_BYTES];

    if (all != NULL && shown != NULL)
        c->certificate =
            client_certificates_add(all, buf_bytes(&shown->name), peer_address(c->fd, address), shown->period);
}

static void receive_encrypted(struct conn *c, struct bytes in)
{
    enum tls_event event;

    if (tls_is_broken(c->tls) || c->finishing)
        return;
    event = tls_input(c->tls, in, c->r->options.logger, c->fd);
    switch (event) {
    case TLS_HANDSHAKE_CONTINUES:
        conn_mark_dirty(c);
        break;
    case TLS_HANDSHAKE_FAILED:
        note_certificate(c);
        conn_finish(c);
        break;
    case TLS_CLIENT_REJECTED:
        conn_fail(c);
        break;
    case TLS_STARTS_HTTP1:
    case TLS_STARTS_H2:
        if (event == TLS_STARTS_H2 && c->port->http1_only) {
            conn_fail(c);
            break;
        }
        conn_mark_dirty(c);
        note_certificate(c);
        conn_start(c, event == TLS_STARTS_H2 ? c->port->h2 : c->port->http1);
        read_decrypted(c);
        break;
    case TLS_RECORDS_RECEIVED:
        read_decrypted(c);
        break;
    }
}

/* For the input in c->early. Nothing more is read until that has had its turn. */
static void queue_handshake(struct conn *c)
{
    if (!c->has_hello)
        net_timer_set(c->r, &c->timer, uv_now(&c->r->loop) + CLIENT_HANDSHAKE_MS);
    c->has_hello = true;
    c->r->unsettled = true;
    list_add_tail(&c->loop->handshakes, &c->handshake);
    conn_update_poll(c);
}

static void step_handshakes(struct conn_loop *loop)
{
    for (int step = 0; step < HANDSHAKE_STEPS && !list_empty(&loop->handshakes); step++) {
        struct conn *c = LIST_ENTRY(loop->handshakes.next, struct conn, handshake);
        struct buf early = buf_take(&c->early);

        list_remove(&c->handshake);
        if (!c->failed)
            receive_encrypted(c, buf_bytes(&early));
        buf_deinit(&early);
        conn_update_poll(c);
    }
}

/* "GET /path HTTP/1.x": three words, the last one the protocol. */
static bool is_request_line(struct bytes line)
{
    const uint8_t *last = memrchr(line.data, ' ', line.len);
    size_t head;

    if (last == NULL)
        return false;
    head = (size_t)(last - line.data);
    return memchr(line.data, ' ', head) != NULL && line.len - head - 1 >= 8 && memcmp(last + 1, "HTTP/1.", 7) == 0;
}

static void sniff(struct conn *c, struct bytes in)
{
    size_t preface = sizeof h2_preface - 1, n;
    struct bytes seen;
    const uint8_t *line_end;
    struct buf early;

    buf_append_bytes(&c->early, in);
    seen = buf_bytes(&c->early);
    if (c->port->tls != NULL && seen.data[0] == 0x16) { /* a TLS handshake record */
        start_tls(c);
        queue_handshake(c);
        return;
    }
    n = seen.len < preface ? seen.len : preface;
    if (c->port->serve_grpc && !c->port->http1_only && memcmp(seen.data, h2_preface, n) == 0) {
        if (n < preface)
            return;
        conn_start(c, c->port->h2);
    } else if (!c->port->serve_grpc) {
        conn_start(c, c->port->http1);
    } else {
        line_end = memchr(seen.data, '\n', seen.len);
        if (line_end == NULL && seen.len < SNIFF_BYTES_MAX)
            return;
        if (line_end == NULL || !(c->port->serve_http || c->port->http1_only) ||
            !is_request_line(bytes_of(seen.data, (size_t)(line_end - seen.data)))) {
            conn_fail(c); /* closed without a response */
            return;
        }
        conn_start(c, c->port->http1);
    }
    early = buf_take(&c->early);
    conn_input(c, buf_bytes(&early));
    buf_deinit(&early);
}

void conn_input(struct conn *c, struct bytes in)
{
    if (in.len == 0 || c->failed || c->draining)
        return;
    if (c->state == CONN_OPEN)
        c->protocol->input(c, in);
    else if (c->state == CONN_SNIFF)
        sniff(c, in);
}

/* The peer has closed its sending side. HTTP/1 may still have a response to send; any other connection ends. */
static void input_ended(struct conn *c)
{
    c->read_closed = true;
    if (is_sequential(c) && !c->secure && c->protocol->busy(c))
        c->protocol->input_ended(c);
    else
        conn_fail(c);
    conn_update_poll(c);
}

void conn_receive(struct conn *c, struct bytes in)
{
    if (c->state == CONN_TLS) {
        buf_append_bytes(&c->early, in);
        queue_handshake(c);
    } else if (c->tls != NULL) {
        receive_encrypted(c, in);
    } else {
        conn_input(c, in);
    }
}

static size_t read_bytes_max(const struct conn *c)
{
    if (c->state == CONN_TLS)
        return HANDSHAKE_READ_BYTES;
    return is_multiplexed(c) && c->protocol->suspect(c) ? SUSPECT_READ_BYTES : READ_BYTES;
}

/* One read per loop iteration, so that one client delays the others by at most the work for READ_BYTES. */
static void read_socket(struct conn *c)
{
    struct runtime *r = c->r;
    ssize_t n = recv(c->fd, r->read_buffer, read_bytes_max(c), 0);

    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
        return;
    if (n < 0)
        conn_fail(c);
    else if (n == 0)
        input_ended(c);
    else if (c->draining)
        return;
    else if (c->placed || !c->port->move(c, bytes_of(r->read_buffer, (size_t)n)))
        conn_receive(c, bytes_of(r->read_buffer, (size_t)n));
}

static void end_seen(struct conn *c)
{
    c->end_known = true;
    if (c->secure) /* as in input_ended() */
        conn_fail(c);
    else
        c->protocol->hung_up(c);
    conn_update_poll(c);
}

static void on_poll(uv_poll_t *handle, int status, int events)
{
    struct conn *c = LIST_ENTRY(handle, struct conn, poll);

    if (status < 0) {
        conn_fail(c);
        return;
    }
    if (events & UV_READABLE)
        read_socket(c);
    if (events & UV_DISCONNECT)
        end_seen(c);
    if (events & UV_WRITABLE) {
        c->full = false;
        conn_mark_dirty(c);
    }
}

/* --- output -------------------------------------------------------------------------------------------------- */

/* Writes as much as the kernel accepts. Returns that number of bytes, or -1: the connection is broken. */
static ssize_t write_socket(struct conn *c, struct bytes out)
{
    size_t done = 0;

    while (done < out.len) {
        ssize_t n = send(c->fd, out.data + done, out.len - done, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
            c->full = true;
            break;
        }
        if (n < 0)
            return -1;
        done += (size_t)n;
    }
    c->written += (int64_t)done;
    return (ssize_t)done;
}

struct conn_progress conn_progress(const struct conn *c)
{
    int in_kernel = 0;

    (void)ioctl(c->fd, SIOCOUTQ, &in_kernel); /* cannot fail on a socket */
    return (struct conn_progress){c->written - in_kernel, (size_t)in_kernel + c->kept.len};
}

/* True: all buffered output is written. */
static bool write_kept(struct conn *c)
{
    ssize_t n;

    if (!is_blocked(c))
        return true;
    if (c->full) { /* more output was queued meanwhile, so reading may have to stop */
        conn_update_poll(c);
        return false;
    }
    n = write_socket(c, response_queue_front(&c->kept));
    if (n < 0) {
        conn_close(c);
        return false;
    }
    response_queue_advance(&c->kept, (size_t)n);
    conn_update_poll(c);
    return !is_blocked(c);
}

/* True: the kernel accepted all of it. */
static bool write_out(struct conn *c, struct bytes out)
{
    ssize_t n = write_socket(c, out);

    if (n < 0) {
        conn_close(c);
        return false;
    }
    if ((size_t)n == out.len)
        return true;
    response_queue_append(&c->kept, bytes_of(out.data + n, out.len - (size_t)n));
    conn_update_poll(c);
    return false;
}

/* Collects the protocol's output. True: there is more. */
static bool produce(struct conn *c, struct buf *out)
{
    c->loop->gather_bytes_max = response_memory_is_crowded(c->r) ? CROWDED_FLUSH_BYTES : FLUSH_BYTES;
    return c->state == CONN_OPEN && c->protocol->output(c, out, c->loop->gather_bytes_max);
}

/* The wire bytes for `plain`, borrowed until another connection writes. */
static struct bytes wire_of(struct conn *c, struct bytes plain)
{
    if (c->tls == NULL)
        return plain;
    buf_clear(&c->loop->sealed);
    tls_output(c->tls, plain, &c->loop->sealed);
    return buf_bytes(&c->loop->sealed);
}

static void close_when_done(struct conn *c)
{
    if (is_multiplexed(c))
        c->finishing |= c->protocol->finished(c);
    if (!c->finishing || c->draining || (is_sequential(c) && c->protocol->queued(c) > 0)) /* to waiting requests */
        return;
    if (c->tls != NULL) {
        tls_shutdown(c->tls);
        (void)write_socket(c, wire_of(c, (struct bytes){0})); /* closing anyway */
    }
    shutdown(c->fd, SHUT_WR);
    if (c->read_closed || c->port->closing || c->state == CONN_TLS) {
        conn_close(c);
        return;
    }
    c->draining = true;
    net_timer_set(c->r, &c->timer, uv_now(&c->r->loop) + DRAIN_TIMEOUT_MS);
    conn_pause_read(c, false);
}

static void flush(struct conn *c)
{
    struct buf *gather = &c->loop->gather;
    bool more, taken;

    if (c->failed) {
        conn_close(c);
        return;
    }
    if (!write_kept(c))
        return;
    buf_clear(gather);
    more = produce(c, gather);
    taken = write_out(c, wire_of(c, buf_bytes(gather)));
    if (c->state == CONN_CLOSED)
        return;
    if (more)
        conn_mark_dirty(c);
    if (c->state == CONN_OPEN)
        c->protocol->after_output(c);
    if (c->failed)
        conn_close(c);
    else if (taken && !more)
        close_when_done(c);
}

/* True: some connections need another iteration soon. */
static bool flush_dirty(struct net_flusher *f)
{
    struct conn_loop *loop = LIST_ENTRY(f, struct conn_loop, flusher);

    step_handshakes(loop);
    for (int round = 0; round < FLUSH_ROUNDS && !list_empty(&loop->dirty); round++) {
        struct list batch;

        list_init(&batch);
        list_move_all(&batch, &loop->dirty);
        while (!list_empty(&batch)) {
            struct conn *c = LIST_ENTRY(batch.next, struct conn, dirty);
            list_remove(&c->dirty);
            flush(c);
        }
    }
    slow_readers_after_output(&loop->slow_readers);
    return !list_empty(&loop->dirty) || !list_empty(&loop->handshakes);
}

/* --- the connections of a loop -------------------------------------------------------------------------------- */

static void free_loop(struct runtime_part *part)
{
    struct conn_loop *loop = LIST_ENTRY(part, struct conn_loop, part);

    buf_deinit(&loop->gather);
    buf_deinit(&loop->sealed);
    client_accounts_free(loop->own_accounts);
    mem_free(loop);
}

static const struct runtime_part_ops loop_ops = {.free = free_loop};

const struct conn_loop *conn_loop_find(const struct runtime *r)
{
    const struct runtime_part *part = runtime_find_part(r, &loop_ops);

    return part == NULL ? NULL : LIST_ENTRY(part, const struct conn_loop, part);
}

struct conn_loop *conn_loop_of(struct runtime *r)
{
    struct runtime_part *part = runtime_find_part(r, &loop_ops);
    struct conn_loop *loop;

    if (part != NULL)
        return LIST_ENTRY(part, struct conn_loop, part);
    loop = mem_zalloc(sizeof *loop);
    list_init(&loop->dirty);
    list_init(&loop->handshakes);
    reservations_init(&loop->reservations, r);
    slow_readers_init(&loop->slow_readers, r);
    loop->blocks.r = r;
    loop->accounts = r->options.memory.accounts;
    if (loop->accounts == NULL)
        loop->accounts = loop->own_accounts = client_accounts_new();
    loop->flusher.flush = flush_dirty;
    r->output = &loop->flusher;
    runtime_add_part(r, &loop->part, &loop_ops);
    return loop;
}

/* --- open and close ------------------------------------------------------------------------------------------ */

/* Whether the client makes progress: a large response may take longer than any timeout. */
static bool is_being_read(struct conn *const c)
{
    const struct conn_progress now = conn_progress(c);
    const bool more = now.taken > c->taken_at_timer;

    c->taken_at_timer = now.taken;
    return more && (is_blocked(c) || !list_empty(&c->dirty));
}

static void on_timer(struct net_timer *t)
{
    struct conn *c = LIST_ENTRY(t, struct conn, timer);

    if ((c->finishing || is_sequential(c)) && is_being_read(c))
        net_timer_set(c->r, &c->timer, uv_now(&c->r->loop) + LINGER_TIMEOUT_MS);
    else if (c->finishing)
        conn_fail(c);
    else if (is_multiplexed(c))
        c->protocol->timer(c);
    else
        conn_fail(c); /* handshake or request head took too long */
}

int64_t conn_memory_bytes(const struct conn_port *port)
{
    return port->tls == NULL ? CONNECTION_BYTES : TLS_CONNECTION_BYTES;
}

static void charge_connection(const struct conn *c, int64_t bytes)
{
    if (c->r->options.memory.connections != NULL)
        memory_charge_shared(&c->r->options.memory.connections->account, bytes);
}

static void open_accounts(struct conn *c)
{
    const struct memory_account *clients = c->r->options.memory.clients;

    c->requests.limit = c->r->requests.limit / REQUESTS_SHARE;
    c->responses.limit = response_memory_connection_limit(c->r);
    c->calls.limit = clients == NULL ? INT64_MAX : clients->limit / CALLS_SHARE;
    charge_connection(c, conn_memory_bytes(c->port));
}

struct conn *conn_open(struct conn_port *port, int fd)
{
    struct runtime *r = port->r;
    struct conn *c = mem_zalloc(sizeof *c);
    bool ok = uv_poll_init(&r->loop, &c->poll, fd) == 0;
    const int unsent = UNSENT_BYTES;

    if (!ok) { /* epoll is out of memory or watches */
        close(fd);
        mem_free(c);
        return NULL;
    }
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent); /* not for unix sockets */
    c->r = r;
    c->loop = port->loop;
    c->port = port;
    c->fd = fd;
    c->kept = (struct response_queue){.c = c, .evict = conn_evict};
    open_accounts(c);
    list_init(&c->dirty);
    list_init(&c->handshake);
    list_add_tail(&port->conns, &c->link);
    c->loop->connections++;
    net_timer_init(r, &c->timer, on_timer);
    c->native = true;
    conn_update_poll(c);
    if (!port->sniff)
        start_tls(c);
    return c;
}

static void free_conn(uv_handle_t *handle)
{
    mem_free(LIST_ENTRY(handle, struct conn, poll));
}

void conn_close(struct conn *c)
{
    struct conn_port *port = c->port;

    if (c->state == CONN_CLOSED)
        return;
    if (c->state == CONN_OPEN) {
        c->protocol->close(c);
        client_account_close(c->account);
    }
    c->account = NULL;
    c->protocol = NULL;
    c->input_held = false;
    c->state = CONN_CLOSED;
    list_remove(&c->dirty);
    list_remove(&c->handshake);
    list_remove(&c->link);
    net_timer_off(c->r, &c->timer);
    client_certificates_release(c->r->options.memory.certificates, c->certificate, uv_now(&c->r->loop));
    tls_session_free(c->tls);
    buf_deinit(&c->early);
    response_queue_clear(&c->kept);
    buf_deinit(&c->kept.own);
    charge_connection(c, -conn_memory_bytes(port));
    c->loop->connections -= !c->moved;
    uv_close((uv_handle_t *)&c->poll, free_conn);
    close(c->fd);
    port->conn_closed(port);
}
