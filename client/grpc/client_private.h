/* client_private -- one loop, its connections and their calls, shared by the files of client/grpc/.
 *
 *   client_loop     epoll, timers, wake-ups          client_connect  from a URL to a connection that is UP
 *   client_lookup   names, on threads of their own   client_socket   bytes in and out, with or without TLS
 *   client_tls      contexts, names to check         client_h2       calls, messages, statuses on nghttp2
 *   client_tickets  a second connection for less     client_errors   the program's errors of OpenSSL, put aside
 *
 * Everything belongs to the thread that steps the loop, or to whoever holds `lock`. Nothing calls
 * back from where it was called: what a function finds out is closed or told in the next step. */
#ifndef ORLOP_CLIENT_GRPC_CLIENT_PRIVATE_H
#define ORLOP_CLIENT_GRPC_CLIENT_PRIVATE_H

#include <nghttp2/nghttp2.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/list.h"
#include "base/os/file_stamp.h"
#include "base/tls/tls_wire.h"
#include "base/tls/trust.h"
#include "base/url.h"
#include "client/grpc/client.h"

enum {
    CLIENT_CONNECT_TIMEOUT_MS = 5000, /* when nothing else is said */
    CLIENT_READ_BYTES = 64 * 1024,
    CLIENT_FLUSH_BYTES = 256 * 1024,
    CLIENT_STREAM_WINDOW = 4 * 1024 * 1024,
    CLIENT_CONNECTION_WINDOW = 64 * 1024 * 1024,
    CLIENT_KEEP_BUFFER_BYTES = 4096, /* larger buffers of a finished call are given back */
    CLIENT_PREFIX_BYTES = 5,
    CLIENT_MESSAGE_BYTES_MAX = INT32_MAX, /* as etcd's clients */
    CLIENT_TICKETS_MAX = 64,              /* some 2 KB each */
    CLIENT_TLS_FILES = 4,
};

/* What the last connection with TLS was made with. */
struct client_context {
    SSL_CTX *ssl; /* NULL: there was none */
    struct buf options;
    struct file_stamp stamps[CLIENT_TLS_FILES];
};

struct client_tickets {
    size_t count;
    struct client_ticket {
        char *server;
        SSL_SESSION *session;
        struct trust_period trusted;
    } list[CLIENT_TICKETS_MAX]; /* oldest first */
};

struct client_loop {
    int epoll_fd;
    int wake_fd;
    bool is_open;
    /* of the thread in epoll_wait, while others may use the loop; 0: nobody sleeps */
    uint64_t sleeps_until_ms;
    pthread_mutex_t *lock;      /* NULL: one thread */
    struct list clients, dirty; /* struct client */
    /* struct client: closed, and freed when no thread sleeps in epoll_wait any more */
    struct list closed;
    struct list orphans; /* calls of lost connections, to be closed in the next step */
    struct list lookups; /* struct client_lookup */
    struct heap timers;  /* struct client_timer */
    uint64_t timer_tie;
    /* since the step began: its caller may have seen what it waits for, so do not sleep */
    bool called_back;
    struct client_call *calls_free;
    uint8_t *read_buffer, *plain_buffer;
    struct buf gather;
    struct client_context context;
    struct client_tickets tickets; /* got with that context */
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
};

/*  client_open() --> CONNECTING --> TUNNELING --> SECURING --> GREETING --> UP
 *                        |              |            |            |         |
 *                        +--- lost <----+------------+------------+---------+    client_lose(), buried by the next flush
 *
 * TUNNELING needs a proxy, and SECURING needs TLS.
 * GREETING: nothing of a call leaves before the server has said that it takes some. The kernel
 * takes connections for a process that hangs, too; a call that waits here was surely not begun and
 * can go elsewhere. */
enum client_state { CLIENT_CONNECTING, CLIENT_TUNNELING, CLIENT_SECURING, CLIENT_GREETING, CLIENT_UP };

struct client {
    struct list link, dirty;
    struct client_loop *loop;
    enum client_state state;
    int fd;
    uint32_t epoll_events;
    bool lost, retired;
    /* when the server no longer counts any of the resets that were sent */
    uint64_t resets_regained_ms;
    bool was_full;     /* somebody waits for `ready` */
    bool has_writable; /* some call's queue was emptied and it wants to know */
    err_t lost_err;
    char lost_why[256];
    bool absent;         /* nobody listens at its addresses */
    char last_words[64]; /* what the server said with its GOAWAY; "" */
    char *url;
    struct client_lookup *lookup;     /* CONNECTING: under way */
    struct client_address *addresses; /* CONNECTING: which to try */
    size_t address_count, address_next;
    struct buf tunnel; /* CONNECTING: the request for the proxy, if there is one; TUNNELING: its response so far */
    uint64_t connect_timeout_ms;
    struct client_timer connect_timer, keepalive_timer;
    uint64_t keepalive_ms, keepalive_timeout_ms, heard_ms;
    bool pinged;
    struct client_timer silence_timer;
    uint64_t silence_ms;
    /* since when the server has said nothing to what was asked; 0: nothing was since the last ping */
    uint64_t asked_ms;
    bool probing;          /* it was pinged for that, and has said nothing since */
    unsigned early_probes; /* since the server's last response */
    SSL *ssl;              /* NULL: cleartext */
    char *server_name;     /* with TLS: the host name or address that the server's certificate must have */
    struct tls_wire wire;
    struct trust_period trusted;
    nghttp2_session *session;
    char *authority;
    struct list calls;
    size_t call_count;
    struct buf kept; /* bytes the kernel did not take */
    size_t kept_at;
    void (*on_lost)(void *ctx, struct client *c, const char *why);
    void (*on_ready)(void *ctx, struct client *c);
    void (*on_too_many_pings)(void *ctx, struct client *c);
    void *ctx;
};

struct client_call {
    struct list link; /* client's calls, or the loop's orphans */
    struct client_call *next_free;
    struct client *c; /* NULL: an orphan */
    struct client_loop *loop;
    struct client_call_options o;
    struct client_timer deadline;
    int32_t stream_id;
    bool half_closed, deferred, ended, wants_writable;
    bool sent;    /* something of its message has left: a server may have begun it */
    bool refused; /* the server says that it has not */
    bool paused;  /* what comes is not given back to the window */
    size_t unread;
    bool has_status, is_grpc; /* by its headers */
    bool foreign;
    uint32_t http_status, code;
    struct buf text; /* grpc-message, decoded */
    struct buf out;
    size_t out_at;
    uint8_t prefix[CLIENT_PREFIX_BYTES];
    uint8_t prefix_len;
    uint32_t message_len;
    struct buf in;
    struct buf *assembled; /* the message that is being delivered, if it came in pieces */
};

/* client_lookup.c */
struct client_address {
    socklen_t len;
    union {
        struct sockaddr any;
        struct sockaddr_storage storage;
        struct sockaddr_un path;
    } at;
};
struct client_target {
    struct url url;
    char host[256], port[32], authority[300];
};
bool client_parse_url(const char *text, struct client_target *out);
void client_lookups_end(struct client_loop *loop); /* tells what has been found */

/* client_h2.c */
void client_h2_init(struct client_loop *loop);
void client_h2_deinit(struct client_loop *loop);
void client_h2_start(struct client *c);
/* Whether the server would tolerate it if all its calls, and one more, were cancelled at once. */
bool client_could_reset_another(const struct client *c);
void client_h2_input(struct client *c, struct bytes in);
/* true: there is more */
bool client_h2_output(struct client *c, struct buf *out);
/* text NULL: the server's */
void client_end_call(struct client_call *call, uint32_t code, const char *text);
void client_ping(struct client *c);
void client_end_repeatable(struct client *c);

/* client_loop.c */
void client_mark_dirty(struct client *c);
void client_close_fd(struct client *c);
void client_set_events(struct client *c, uint32_t events);
void client_lose(struct client *c, const char *why);
uint32_t client_lost_code(const struct client *c); /* for its calls */

/* client_connect.c */
void client_connect_ready(struct client *c); /* the descriptor of one that is CONNECTING or TUNNELING is ready */
void client_connect_stop(struct client *c);  /* gives back what connecting needed */
void client_secured(struct client *c);       /* or there is no TLS */
void client_up(struct client *c);
void client_asked(struct client *c);      /* something of a call is sent */
void client_tell_ready(struct client *c); /* it may take calls again */

/* client_errors.c */
enum { CLIENT_ERRORS_MAX = 16 }; /* as OpenSSL has it */
struct client_errors {
    bool tls;
    size_t count;
    struct client_error {
        unsigned long code;
        int line;
        char *file, *function, *data;
    } list[CLIENT_ERRORS_MAX];
};
struct client_errors client_errors_aside(bool tls);
void client_errors_back(struct client_errors *before);
/* Until the end of the block OpenSSL's errors are our own; without TLS there are none. */
#define CLIENT_OWN_ERRORS(tls)                                                                                         \
    struct client_errors errors_before_ __attribute__((unused, cleanup(client_errors_back))) = client_errors_aside(tls)

/* client_tls.c */
/* may lose the client */
void client_tls_setup(struct client *c, const struct client_options *o, const char *host);
void client_shake_hands(struct client *c);
void client_lose_tls(struct client *c, const char *what); /* with OpenSSL's reason */
void client_tls_forget(struct client_loop *loop);         /* the context, and the tickets */

/* client_tickets.c */
void client_ticket_show(struct client *c);               /* if there is one */
int client_ticket_given(SSL *ssl, SSL_SESSION *session); /* OpenSSL's callback */
void client_tickets_drop(struct client_tickets *all);

/* client_socket.c */
void client_read(struct client *c);
void client_write(struct client *c);
void client_free(struct client *c);

#endif
