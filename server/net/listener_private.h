/* listener_private -- a bound socket and its connections. It connects them to the protocols.
 *
 *   bound ──listener_serve()──► accepting ──listener_close()──► closing ──last connection gone, or grace over──► freed
 *
 * An I/O listener is a listener on an I/O loop. It accepts no connections itself, but gets them from the main loop
 * (spread.h). */
#ifndef ORLOP_SERVER_NET_LISTENER_PRIVATE_H
#define ORLOP_SERVER_NET_LISTENER_PRIVATE_H

#include "server/net/conn/conn.h"
#include "server/net/grpc/grpc_loop.h"
#include "server/net/http/http_private.h"
#include "server/net/listener.h"

enum { IO_LISTENERS_MAX = 63 };

/* What the listeners of one loop share. */
struct listener_loop {
    struct runtime_part part;
    struct list listeners;
    size_t connections_max;
    struct log_limit full_log, accept_log, stranger_log;
    struct spread_lately { /* spread.c */
        uint64_t at_ns, used_ns;
        uint32_t busy; /* CPU use, in tenths of a core */
    } lately;
};

struct listener {
    struct list link; /* loop's listeners */
    struct runtime *r;
    struct listener_loop *loop;
    struct conn_port port;
    struct http_site http;
    struct grpc_service grpc;
    struct listener_options options; /* strings and lists are copies in `memory`; tls is NULL here */
    struct arena memory;
    uv_poll_t poll;
    int fd;
    int diag_fd;  /* for options.own_user_only; -1: none */
    bool serving; /* listener_serve() was called; until then connections wait in the kernel's backlog */
    bool polling, handle_open;
    struct net_timer retry; /* accept again after there was no room */
    uint64_t accepted_ms;
    struct net_timer grace;
    struct net_timer make_room; /* while the connection limit is reached */
    struct net_timer crl_check;
    uint64_t checked_crl;                            /* tls_refresh() when the connections were last checked */
    struct listener *io_listeners[IO_LISTENERS_MAX]; /* only their loops are used from here */
    size_t io_listener_count;
    char *unix_path; /* unlinked at the end */
    void (*closed)(void *ctx);
    void *closed_ctx;
};

#endif
