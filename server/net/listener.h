/* listener -- a bound socket and its connections; the public half is in runtime.h.
 *
 *   bound ──listener_serve()──► accepting ──listener_close()──► closing ──last connection gone, or grace over──► freed
 *
 * An I/O listener is a listener on another loop whose socket nobody connects to: it is given connections (spread.h). */
#ifndef ORLOP_SERVER_NET_LISTENER_H
#define ORLOP_SERVER_NET_LISTENER_H

#include "server/net/grpc/method_table.h"
#include "server/net/loop/runtime_private.h"

struct tls_context;

enum { IO_LISTENERS_MAX = 63 };

struct listener {
    struct list link; /* runtime's listeners */
    struct runtime *r;
    struct listener_options options; /* strings and lists are copies in `memory`; tls is NULL here */
    struct arena memory;
    struct tls_context *tls; /* NULL: cleartext */
    bool sniff;              /* cleartext rules come first */
    uv_poll_t poll;
    int fd;
    bool serving; /* listener_serve() was called: until then the kernel keeps who connects waiting */
    bool polling, handle_open, closing;
    struct net_timer retry; /* accept again after the process ran out of descriptors */
    struct net_timer grace;
    struct list conns;
    struct listener *io_listeners[IO_LISTENERS_MAX]; /* their `r` and `link` are looked at, no more */
    size_t io_listener_count;
    struct method_table methods;
    char *unix_path; /* unlinked at the end */
    void (*closed)(void *ctx);
    void *closed_ctx;
};

/* A connection of `l` is gone. */
void listener_conn_closed(struct listener *l);

#endif
