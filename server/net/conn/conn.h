/* conn -- one accepted connection: its socket, TLS session and protocol.
 *
 *   SNIFF ──request line──► HTTP1        cleartext listeners decide by the first bytes
 *     │────"PRI * HTTP/2"──► H2
 *     └────0x16, if TLS is set up too──► TLS ──ALPN h2──► H2
 *                                         └───otherwise──► HTTP1
 *
 * HTTP1 and H2 are both CONN_OPEN. The protocols are a layer above, and are called through struct conn_protocol.
 *
 * Input goes to the protocol at once. The protocol only queues its output: conn_mark_dirty() puts the connection on the
 * loop's dirty list. At the end of the iteration the loop asks the protocol for bytes, writes them in one system call,
 * and buffers what the kernel does not accept. Nothing more is produced while that buffer is in use. So a slow reader
 * costs FLUSH_BYTES here plus what its calls may queue, and urgent output waits behind at most FLUSH_BYTES and
 * UNSENT_BYTES. Reading continues until the protocol has a backlog, or pauses its input.
 *
 * The input of a TLS handshake waits in a queue instead, of which each iteration takes only a few steps. Otherwise hundreds
 * of new connections would keep the loop from Raft, from probes and from the clients that it has.
 *
 * A connection is closed only from a flush, a timer or its listener, never inside a protocol's callback. Callbacks use
 * conn_fail() (close now, and drop unwritten output) or conn_finish() (close once everything is written). */
#ifndef ORLOP_SERVER_NET_CONN_H
#define ORLOP_SERVER_NET_CONN_H

#include "server/net/conn/client_account.h"
#include "server/net/conn/reservation.h"
#include "server/net/conn/response_queue.h"
#include "server/net/conn/shared_block.h"
#include "server/net/conn/slow_readers.h"
#include "server/net/loop/runtime_private.h"

enum {
    FLUSH_BYTES = 256 * 1024,         /* produced per connection and round, for fairness */
    UNSENT_BYTES = 512 * 1024,        /* unsent in the kernel: keeps a fast link busy until the next write */
    SNIFF_BYTES_MAX = 4096,           /* a request line must end within this */
    HANDSHAKE_TIMEOUT_MS = 10 * 1000, /* for a member's handshake, and for the first bytes of a client's */
    LINGER_TIMEOUT_MS = 60 * 1000,    /* for a client that does not read the last bytes */
    CONN_QUEUE_HIGH = 256 * 1024,     /* bytes queued per response: stop producing above this, */
    CONN_QUEUE_LOW = 64 * 1024,       /* and continue below this */
    DRAIN_TIMEOUT_MS = 500,           /* closing with unread input resets the connection and loses output */
};

enum conn_state { CONN_SNIFF, CONN_TLS, CONN_OPEN, CONN_CLOSED };

/* How much of the output the client has received. */
struct conn_progress {
    int64_t taken;  /* bytes that it has acknowledged */
    size_t waiting; /* bytes that it has not */
};

struct client_certificate;
struct conn;
struct tls_context;
struct tls_session;
/* The protocols' types; opaque here. */
struct h2;
struct http1;
struct http_site;
struct grpc_service;

struct conn_protocol {
    void (*start)(struct conn *c);
    void (*close)(struct conn *c); /* ends every request */
    void (*input)(struct conn *c, struct bytes in);
    bool (*output)(struct conn *c, struct buf *out,
                   size_t limit);         /* appends about `limit` bytes at most; true: there is more */
    void (*after_output)(struct conn *c); /* calls the handlers that may send again */
    void (*shutdown)(struct conn *c);     /* accept no more requests */
    bool (*cut_off)(struct conn *c);      /* the grace period is over; true: it still has something to send */

    bool is_sequential; /* one request at a time, as in HTTP/1; otherwise multiplexed, as in HTTP/2 */
    /* Only if sequential: */
    bool (*busy)(const struct conn *c);     /* a response is outstanding */
    size_t (*queued)(const struct conn *c); /* bytes of responses */
    void (*input_ended)(struct conn *c);
    void (*hung_up)(struct conn *c); /* the end of the input is known, but not everything before it was read */
    /* Only if multiplexed: */
    bool (*has_backlog)(const struct conn *c); /* the client must read before it may send more */
    bool (*suspect)(const struct conn *c);     /* the client mostly causes useless work */
    bool (*finished)(const struct conn *c);
    void (*shed)(struct conn *c);  /* end some calls, to free their memory */
    void (*timer)(struct conn *c); /* conn.timer has fired */
};

/* What the connections of one loop share. */
struct conn_loop {
    struct runtime_part part;
    struct net_flusher flusher;
    struct list dirty;         /* struct conn with pending output */
    struct list handshakes;    /* struct conn whose `early` has a step of its handshake */
    atomic_size_t connections; /* other loops read and change it */
    struct buf gather;         /* one connection's output in one iteration, */
    struct buf sealed;         /* and the same encrypted */
    size_t gather_bytes_max;
    struct reservations reservations;
    struct shared_blocks blocks;
    struct slow_readers slow_readers;
    struct client_accounts *accounts, *own_accounts;
};
struct conn_loop *conn_loop_of(struct runtime *r);               /* added on first use */
const struct conn_loop *conn_loop_find(const struct runtime *r); /* any thread; or NULL */

/* What the connections of one listener share. The listener fills it in. */
struct conn_port {
    struct runtime *r;
    struct conn_loop *loop;
    struct list conns;
    struct tls_context *tls; /* NULL: cleartext */
    bool sniff;              /* detect the protocol from the first bytes */
    bool serve_grpc, serve_http, closing;
    bool http1_only; /* temporary: HTTP/2 connections are closed */
    const struct conn_protocol *http1, *h2;
    const struct http_site *http;
    const struct grpc_service *grpc;
    bool (*move)(struct conn *c,
                 struct bytes first); /* gets the first input; true: the connection went to another loop */
    void (*conn_closed)(struct conn_port *port);
};

struct conn {
    struct list link;      /* port's connections */
    struct list dirty;     /* loop's dirty list, or alone */
    struct list handshake; /* loop's queue of handshakes, or alone */
    struct runtime *r;
    struct conn_loop *loop;
    struct conn_port *port;
    const struct conn_protocol *protocol; /* set in CONN_OPEN only */
    struct client_account *account;       /* likewise */
    uv_poll_t poll;
    int fd, poll_events;
    enum conn_state state;
    bool secure;          /* TLS */
    bool placed;          /* it has sent data, and stays on this loop */
    bool has_hello;       /* its TLS handshake has begun */
    bool moved;           /* to another loop, where it is counted */
    bool native;          /* a plain gRPC server; false: gRPC behind the HTTP server of a shared TLS port */
    bool changes_members; /* it has announced H2_SETTING_CHANGES_MEMBERS */
    bool failed;          /* close in the next flush */
    bool finishing;       /* close when everything is written */
    bool draining;        /* everything is written, FIN sent; input is thrown away until the client closes */
    bool read_closed;     /* the peer sent FIN */
    bool end_known;       /* FIN was seen, but unread input precedes it */
    bool read_paused;     /* by the protocol */
    bool input_held;      /* by a multiplexed protocol, which has input that it cannot parse yet */
    struct tls_session *tls;
    struct client_certificate *certificate; /* NULL: none is tracked */
    struct h2 *h2;
    struct http1 *http1;
    struct buf early;           /* bytes of the sniffing phase, or of a handshake that waits */
    struct response_queue kept; /* output that the kernel has not accepted */
    bool full;                  /* the socket buffer is full until poll reports it writable */
    int64_t written;            /* bytes that the kernel has accepted */
    int64_t taken_at_timer;     /* bytes that the client had received at the last timeout */
    struct net_timer timer;     /* handshake, request head, keepalive, linger: one at a time */
    /* This connection's part of the clients' memory: */
    struct memory_account requests;  /* reservations */
    struct memory_account responses; /* waiting for the client */
    struct memory_account calls;     /* held by open calls: grpc_held.c */
};

/* The memory that an idle connection of this port uses. */
int64_t conn_memory_bytes(const struct conn_port *port);
/* Takes `fd`. NULL: it cannot be served, and is closed. */
struct conn *conn_open(struct conn_port *port, int fd);
void conn_receive(struct conn *c, struct bytes in); /* from the socket */
void conn_close(struct conn *c);
void conn_mark_dirty(struct conn *c);
void conn_fail(struct conn *c);
void conn_evict(struct response_queue *q); /* for a queue without which its connection cannot continue */
void conn_finish(struct conn *c);
void conn_pause_read(struct conn *c, bool pause);
void conn_update_poll(struct conn *c); /* after `input_held` has changed */
struct conn_progress conn_progress(const struct conn *c);
/* Decrypted input. */
void conn_input(struct conn *c, struct bytes in);
void conn_start(struct conn *c, const struct conn_protocol *protocol);

#endif
