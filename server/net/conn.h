/* conn -- one accepted connection: socket, TLS, and what speaks on it.
 *
 *   SNIFF ──request line──► HTTP1        cleartext listeners decide by the first bytes
 *     │────"PRI * HTTP/2"──► H2
 *     └────0x16, if TLS is set up too──► TLS ──ALPN h2──► H2
 *                                         └───otherwise──► HTTP1
 *
 * Input is handed to the protocol at once. Output is only queued by it: conn_mark_dirty() puts the connection on
 * the runtime's list and conn_flush_dirty() asks the protocol for bytes when the turn settles, writes them in one call and keeps
 * what the kernel does not take. While something is kept nothing more is produced, so a slow reader costs FLUSH_BYTES here
 * and what its calls may queue, and what is urgent waits behind FLUSH_BYTES and UNSENT_BYTES at most. Reading goes on until
 * h2_has_backlog(), or until HTTP/2 pauses its input (h2.h).
 *
 * A connection is closed only from conn_flush_dirty(), a timer or its listener, never inside a protocol's callback: those call
 * conn_fail() (now, unwritten output is lost) or conn_finish() (once everything is written). */
#ifndef ORLOP_SERVER_NET_CONN_H
#define ORLOP_SERVER_NET_CONN_H

#include "server/net/loop/runtime_private.h"

enum {
    FLUSH_BYTES = 256 * 1024,  /* produced per connection and round; then others have their turn */
    UNSENT_BYTES = 512 * 1024, /* in the kernel and not on its way yet: enough for a fast line until we write again */
    SNIFF_BYTES_MAX = 4096,    /* a request line must end within this */
    HANDSHAKE_TIMEOUT_MS = 10 * 1000,
    LINGER_TIMEOUT_MS = 60 * 1000, /* for a client that does not read the last bytes */
    DRAIN_TIMEOUT_MS = 500,        /* unread input behind our last words: closing on it would reset them away */
};

enum conn_state { CONN_SNIFF, CONN_TLS, CONN_HTTP1, CONN_H2, CONN_CLOSED };

/* How far the client has come with our output. */
struct conn_progress {
    int64_t taken;  /* bytes that arrived at its side */
    size_t waiting; /* bytes that did not */
};

struct listener;
struct tls_session;
struct h2;
struct http1;

struct conn {
    struct list link;  /* listener's connections */
    struct list dirty; /* runtime's dirty list, or alone */
    struct runtime *r;
    struct listener *l;
    uv_poll_t poll;
    int fd, poll_events;
    enum conn_state state;
    bool secure;      /* TLS */
    bool placed;      /* it has sent something, and stays on this loop */
    bool moved;       /* to another loop, where it is counted */
    bool native;      /* gRPC speaks for itself; false: gRPC behind the HTTP server of a shared TLS port */
    bool failed;      /* close in the next flush */
    bool finishing;   /* close when everything is written */
    bool draining;    /* everything is written, FIN sent; input is thrown away until the client closes */
    bool read_closed; /* the peer sent FIN */
    bool end_known;   /* the same, but there is something to read before it */
    bool read_paused; /* by the protocol */
    struct tls_session *tls;
    struct h2 *h2;
    struct http1 *http1;
    struct buf early; /* bytes of the sniffing phase */
    struct buf kept;  /* bytes for the wire that the kernel did not take */
    size_t kept_at;
    bool full;              /* the kernel takes no more of it until poll says so */
    int64_t written;        /* bytes that the kernel took */
    int64_t taken_at_timer; /* by the client, when the time was last over */
    struct net_timer timer; /* handshake, request head, keepalive, linger: one at a time */
    /* This connection's part of the loop's memory: */
    struct memory_account requests;        /* reservations */
    struct memory_account responses;       /* waiting for the client */
    struct memory_account unary_responses; /* of them, those of unary calls */
    struct memory_account calls;           /* held by open calls: grpc_held.c */
};

/* What an idle connection of this listener takes. */
int64_t conn_memory_bytes(const struct listener *l);
/* Takes `fd`. NULL: it cannot be served, and is closed. */
struct conn *conn_open(struct listener *l, int fd);
void conn_receive(struct conn *c, struct bytes in); /* from the socket */
void conn_close(struct conn *c);
void conn_mark_dirty(struct conn *c);
void conn_fail(struct conn *c);
void conn_finish(struct conn *c);
void conn_pause_read(struct conn *c, bool pause);
void conn_update_poll(struct conn *c); /* after h2's `paused` has changed */
struct conn_progress conn_progress(const struct conn *c);
/* Decrypted input. */
void conn_input(struct conn *c, struct bytes in);
/* After the TLS handshake: which protocol. */
void conn_start_h2(struct conn *c);
void conn_start_http1(struct conn *c);

#endif
