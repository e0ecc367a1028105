/* client_socket -- moving bytes, through TLS where there is some. */
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "client/grpc/client_private.h"

static void decrypt(struct client *c)
{
    CLIENT_OWN_ERRORS(true);
    uint8_t *plain;

    if (c->state == CLIENT_SECURING)
        client_shake_hands(c);
    if (c->state < CLIENT_GREETING)
        return;
    if (c->loop->plain_buffer == NULL)
        c->loop->plain_buffer = mem_alloc(CLIENT_READ_BYTES);
    plain = c->loop->plain_buffer;
    while (!c->lost) {
        int n = SSL_read(c->ssl, plain, CLIENT_READ_BYTES);
        if (n > 0) {
            client_h2_input(c, bytes_of(plain, (size_t)n));
            continue;
        }
        if (SSL_get_error(c->ssl, n) != SSL_ERROR_WANT_READ)
            client_lose_tls(c, "the server closed the TLS session");
        return;
    }
}

/* Servers of another protocol do that, without a word that we understand. */
static const char *why_closed(const struct client *c)
{
    return c->state == CLIENT_UP ? "the server closed the connection"
                                 : TEXT_CLOSED_AT_ONCE
               ": check the address, whether it "
               "expects http or https, whether the member is still waiting to join a cluster, and "
               "whether a client certificate is revoked";
}

void client_read(struct client *c)
{
    uint8_t *buffer = c->loop->read_buffer;

    c->heard_ms = c->keepalive_ms > 0 || c->silence_ms > 0 ? client_now_ms() : 0;
    c->pinged = false;
    c->probing = false;
    if (c->asked_ms != 0) /* a sign of life may not be the answer: the wait begins anew */
        c->asked_ms = client_now_ms();
    while (!c->lost) {
        ssize_t n = recv(c->fd, buffer, CLIENT_READ_BYTES, 0);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EAGAIN)
            return;
        if (n <= 0) {
            client_lose(c, n == 0 ? why_closed(c) : "the connection was reset");
            return;
        }
        if (c->ssl != NULL) {
            tls_wire_receive(&c->wire, bytes_of(buffer, (size_t)n));
            decrypt(c);
        } else {
            client_h2_input(c, bytes_of(buffer, (size_t)n));
        }
        if (n < CLIENT_READ_BYTES)
            return;
    }
}

/* True: all of it is on its way. */
static bool write_some(struct client *c, struct bytes out, size_t *done)
{
    for (*done = 0; *done < out.len;) {
        ssize_t n = send(c->fd, out.data + *done, out.len - *done, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EAGAIN)
            return false;
        /* An unread GOAWAY may show that the server has not handled these calls, so the next read ends the connection. */
        if (n < 0 && errno == EPIPE && shutdown(c->fd, SHUT_RD) == 0)
            return false;
        if (n < 0) {
            client_lose(c, "the connection was reset");
            return false;
        }
        *done += (size_t)n;
    }
    return true;
}

static bool write_kept(struct client *c)
{
    size_t done;

    if (c->kept_at == c->kept.len)
        return true;
    if (!write_some(c, bytes_of(c->kept.data + c->kept_at, c->kept.len - c->kept_at), &done)) {
        c->kept_at += done;
        return false;
    }
    buf_deinit(&c->kept);
    c->kept_at = 0;
    client_set_events(c, EPOLLIN);
    return true;
}

static void call_writable(struct client *c)
{
    c->has_writable = false;
    LIST_EACH_SAFE(it, next, &c->calls) {
        struct client_call *call = LIST_ENTRY(it, struct client_call, link);
        if (!call->wants_writable)
            continue;
        call->wants_writable = false;
        call->o.writable(call->o.ctx, call);
    }
}

void client_write(struct client *c)
{
    struct buf *gather = &c->loop->gather;
    struct bytes wire;
    size_t done;
    bool more;

    if (c->state < CLIENT_SECURING || !write_kept(c))
        return;
    buf_clear(gather);
    more = c->state >= CLIENT_GREETING && client_h2_output(c, gather);
    wire = buf_bytes(gather);
    if (c->ssl != NULL) {
        CLIENT_OWN_ERRORS(true);
        if (wire.len > 0 && SSL_write(c->ssl, wire.data, (int)wire.len) <= 0)
            client_lose(c, "TLS output failed");
        wire = buf_bytes(&c->wire.out);
    }
    if (!write_some(c, wire, &done) && !c->lost) {
        buf_append(&c->kept, wire.data + done, wire.len - done);
        client_set_events(c, EPOLLIN | EPOLLOUT);
    }
    tls_wire_sent(&c->wire);
    if (more)
        client_mark_dirty(c);
    if (c->has_writable)
        call_writable(c);
}
