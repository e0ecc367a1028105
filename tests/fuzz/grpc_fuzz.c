/* A connection fed with arbitrary bytes: sniffing, HTTP/1, HTTP/2, gRPC framing, gzip, and the HTTP
 * endpoints over both.
 *
 * Byte 0 chooses the port (cleartext, shared TLS port, gRPC only, HTTP only) and whether the
 * preface is given; byte 1 how the input is cut. The rest goes to the connection past its socket,
 * so that nothing waits. What must hold besides not crashing: every call begun is closed, and
 * nothing is charged to anybody when the connection is gone. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/net/conn/conn.h"
#include "server/net/listener_private.h"
#include "server/net/loop/runtime_private.h"

static size_t engaged, closed;

static void on_start(struct grpc_call *c)
{
    (void)c;
    engaged++;
}

static void on_closed(struct grpc_call *c)
{
    (void)c;
    closed++;
}

static void answer(struct grpc_call *c, struct bytes m)
{
    engaged++;
    if (m.len > 0 && m.data[0] == 'h')
        return; /* holds the call */
    if (m.len > 0 && m.data[0] == 'f') {
        grpc_call_finish(c, GRPC_NOT_FOUND, "no \x80%");
        return;
    }
    if (m.len > 0 && m.data[0] == 'p') {
        grpc_call_send_begin(c, m.len);
        grpc_call_send_part(c, bytes_of(m.data, m.len - 1));
    } else {
        grpc_call_send(c, m);
    }
    grpc_call_finish(c, GRPC_OK, "");
}

static void echo(struct grpc_call *c, struct bytes m)
{
    if (grpc_call_metadata(c, "token").len > 0)
        grpc_call_send(c, grpc_call_metadata(c, "token"));
    grpc_call_send(c, m);
}

static void end(struct grpc_call *c)
{
    grpc_call_finish(c, GRPC_OK, "");
}

static const struct grpc_method methods[] = {
    {.service = "a.B", .name = "U", .kind = GRPC_UNARY, .message = answer, .closed = on_closed},
    {.service = "a.B", .name = "S", .kind = GRPC_SERVER_STREAM, .message = answer, .closed = on_closed},
    {.service = "a.B",
     .name = "W",
     .kind = GRPC_BIDI,
     .start = on_start,
     .message = echo,
     .half_close = end,
     .closed = on_closed},
};

static void on_http(void *ctx, struct http_request *r)
{
    bool found;

    (void)ctx;
    http_query_value(r, "a", &found);
    http_reply(r, found ? 200 : 404, "text/plain", "X-A: b\r\n", r->body);
}

static bool run(void *ctx, struct list *items, struct list *done)
{
    (void)ctx, (void)items, (void)done;
    return false;
}

static void done(void *ctx, struct list *items)
{
    (void)ctx, (void)items;
}

static struct runtime *runtime;
static struct listener *listeners[3]; /* both, gRPC only, HTTP only */

static void set_up(void)
{
    static const char *const any = "*";
    char dir[] = "/tmp/orlop-fuzz-XXXXXX", url[64], report[256];

    if (mkdtemp(dir) == NULL ||
        runtime_new(&(struct runtime_options){.worker = {.run = run, .done = done}}, &runtime) != OK)
        abort();
    for (int i = 0; i < 3; i++) {
        struct listener_options o = {
            .url = url,
            .serve_grpc = i != 2,
            .serve_http = i != 1,
            .cors = &any,
            .cors_count = 1,
            .grpc = {.methods = methods,
                     .method_count = ARRAY_LEN(methods),
                     .receive_bytes_max = 65536,
                     .concurrent_streams_max = 100},
            .http = {.handle = on_http},
        };
        snprintf(url, sizeof url, "unix://%s/%d", dir, i);
        if (listener_open(runtime, &o, report, sizeof report, &listeners[i]) != OK)
            abort();
        unlink(url + 7);
    }
    rmdir(dir);
}

/* Takes what the server wrote, so that it never blocks. */
static void drain(int fd)
{
    char sink[65536];

    while (recv(fd, sink, sizeof sink, MSG_DONTWAIT) > 0)
        ;
}

static void settle(int fd)
{
    for (int i = 0; i < 2; i++) {
        runtime->output->flush(runtime->output);
        drain(fd);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
    struct conn *c;
    struct listener *l;
    size_t chunk, before = engaged - closed;
    int fds[2];

    if (size < 2)
        return 0;
    if (runtime == NULL)
        set_up();
    l = listeners[data[0] % 3];
    chunk = data[1] == 0 ? size : data[1];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) != 0)
        abort();
    conn_open(&l->port, fds[0]);
    assert(!list_empty(&l->port.conns));
    c = LIST_ENTRY(l->port.conns.next, struct conn, link);
    if (data[0] & 4) { /* what a shared TLS port looks like behind its TLS */
        c->native = false;
        conn_start(c, l->port.h2);
    }
    if (data[0] & 8)
        conn_input(c, bytes_of(preface, sizeof preface - 1));
    data += 2;
    size -= 2;
    while (size > 0 && c->state != CONN_CLOSED && !c->finishing) {
        size_t n = size < chunk ? size : chunk;
        conn_input(c, bytes_of(data, n));
        settle(fds[1]);
        data += n;
        size -= n;
    }
    conn_close(c);
    assert(engaged - closed == before);
    assert(memory_used(&runtime->requests) == 0 && memory_used(&runtime->responses) == 0 &&
           l->port.loop->connections == 0);
    uv_run(&runtime->loop, UV_RUN_NOWAIT); /* frees the connection */
    close(fds[1]);
    return 0;
}
