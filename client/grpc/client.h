/* client -- the core of a gRPC client in C: connections, unary calls, streams, TLS, deadlines.
 *
 * A `client_loop` owns an epoll set and drives any number of connections from one thread; nothing
 * happens outside client_loop_step() and the functions below, and no thread is started. One step
 * reads every socket that is ready, calls back, and then writes once per connection what the
 * callbacks and the caller have queued. That makes a load generator cheap (about 2 us per call) and
 * a test deterministic.
 *
 *   struct client_loop *loop = client_loop_new();
 *   struct client *c;
 *   if (client_connect(loop, &(struct client_options){.url = "http://127.0.0.1:2379"}, report, sizeof report, &c) != OK) ...
 *   client_unary(c, "/etcdserverpb.KV/Range", request, 1000, &reply, &status);
 *
 * A call ends with exactly one `closed`, whatever happened: an answer, an error status, a deadline,
 * a lost connection. No callback runs inside the function that starts or uses a call, except that
 * client_call_cancel() closes it at once. A connection that is lost stays lost: connect again. It
 * is up when the server has said something: no call leaves before. Messages are opaque bytes.
 *
 * One thread at a time. Several threads may share a loop under a mutex of theirs, which a step
 * gives away while it sleeps: client_loop_share(). */
#ifndef ORLOP_CLIENT_GRPC_CLIENT_H
#define ORLOP_CLIENT_GRPC_CLIENT_H

#include <pthread.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/grpc_code.h"
#include "base/heap.h"
#include "proto/reason.h"

struct client_status {
    uint32_t code;      /* enum grpc_code, or what the server made up */
    struct bytes text;  /* decoded; borrowed for the callback */
    enum reason reason; /* set by liborlop's client, as the status arrives there */
    bool unprocessed;   /* surely no server has begun it: sending it again cannot do it twice */
    /* unprocessed, because a server that works would not take it on this connection */
    bool refused;
    /* there was no gRPC status: a proxy, or something else that is no member, ended it */
    bool foreign;
    /* nobody listens at any endpoint: of use to who knows endpoints alone, see endpoints.h */
    bool absent;
    /* the embedded member will serve soon: it is joining, or another process takes a shared store over */
    bool pending;
    bool permanent; /* the embedded member has failed, so no retry can succeed */
};

struct client_loop;
struct client;      /* one connection */
struct client_call; /* one RPC; good until its `closed` */

struct client_address; /* of a socket */

struct client_options {
    const char *url; /* http://host:port, https://, unix://path, unixs:// */
    /* Which of the URL's addresses; NULL: the first that takes the connection. */
    const struct client_address *address;
    const char *proxy; /* `address` is that of this proxy (base/os/proxy.h), which opens a tunnel; NULL: none */
    /* For https and unixs. */
    const char *ca_file;              /* NULL: the system's */
    const char *cert_file, *key_file; /* NULL: no client certificate; it is in the same file */
    const char *server_name;          /* what the certificate must be for; NULL: the URL's host */
    bool skip_verify;
    uint64_t connect_timeout_ms; /* with the TLS handshake; 0: 5 s */
    /* While calls are open and nothing was received for keepalive_ms: a ping; the connection is
     * lost when nothing comes for keepalive_timeout_ms then. 0: no pings. */
    uint64_t keepalive_ms, keepalive_timeout_ms;
    /* Nothing at all comes for so long after a message, nor after a ping then: the connection takes
     * no new calls, and those that are `repeatable` are closed with UNAVAILABLE. Open calls that
     * send nothing cause that ping too, after ten times as long or a third of keepalive_ms. 0: never. */
    uint64_t silence_ms;
    /* These may be NULL. The connection is gone; its calls were closed with UNAVAILABLE before. */
    void (*lost)(void *ctx, struct client *c, const char *why);
    /* It takes calls: it is up, or client_takes_calls() has said no before. */
    void (*ready)(void *ctx, struct client *c);
    /* The server will end the connection for its pings: the next one must have fewer. */
    void (*too_many_pings)(void *ctx, struct client *c);
    void *ctx;
};

struct client_header {
    const char *name, *value; /* lower-case name */
};

struct client_call_options {
    const char *path;    /* "/etcdserverpb.KV/Put" */
    uint64_t timeout_ms; /* sent as grpc-timeout and kept here too; 0: none */
    const struct client_header *headers;
    size_t header_count;
    bool repeatable;          /* rather given up than waited for: see silence_ms */
    size_t message_bytes_max; /* a longer one ends the call with RESOURCE_EXHAUSTED, unread. 0: gRPC's limit */
    /* borrowed for the call */
    void (*message)(void *ctx, struct client_call *call, struct bytes message);
    void (*closed)(void *ctx, struct client_call *call, const struct client_status *status);
    void (*writable)(void *ctx,
                     /* everything sent was taken by the connection; may be NULL */
                     struct client_call *call);
    void *ctx;
};

struct client_loop *client_loop_new(void);
/* Opens the descriptors that the loop still lacks. False: none is free, and the loop must not be used yet. */
bool client_loop_open(struct client_loop *loop);
void client_loop_free(struct client_loop *loop); /* closes its connections; NULL is fine */
/* Waits up to `timeout_ms` (-1: until something happens) and does what is to be done. */
void client_loop_step(struct client_loop *loop, int timeout_ms);
/* Writes what is queued, without reading: for a caller that does not step at once. */
void client_loop_flush(struct client_loop *loop);
/* readable when a step has something to do, except for timers */
int client_loop_fd(const struct client_loop *loop);
int client_loop_timeout_ms(
    const struct client_loop *loop); /* until a step has something to do; -1: only the descriptor */
/* unlocked while a step sleeps */
void client_loop_share(struct client_loop *loop, pthread_mutex_t *lock);
/* ends that sleep; from any thread */
void client_loop_wake(struct client_loop *loop);

/* Calls `due` in a step at or after `at_ms` of client_now_ms(), once. Zeroed: not set. */
struct client_timer {
    struct heap_entry entry;
    void (*due)(struct client_timer *t);
};
uint64_t client_now_ms(void);
/* again: moves it */
void client_timer_set(struct client_loop *loop, struct client_timer *t, uint64_t at_ms);
/* not set: nothing */
void client_timer_clear(struct client_loop *loop, struct client_timer *t);
static inline bool client_timer_is_set(const struct client_timer *t)
{
    return t->entry.place != 0;
}

#define CLIENT_NO_URL "neither HOST:PORT, such as 10.0.0.1:2379, nor an http, https, unix or unixs URL"
/* http://host:port, with a port that there is, or one of the others */
bool client_is_url(const char *text);
/* The addresses of a URL, given in a later step. A name is looked up on a short-lived thread, so
 * that nothing waits for it; how long that may take is the system's matter. `why`: there are none.
 * `list` is borrowed for the call. */
struct client_lookup;
typedef void client_found_fn(void *ctx, const struct client_address *list, size_t count, const char *why);
struct client_lookup *client_look_up(struct client_loop *loop, const char *url, client_found_fn *found, void *ctx);
bool client_is_unknown_name(const char *why);       /* or the name servers could not be asked, .. */
void client_lookup_cancel(struct client_lookup *l); /* before `found`; NULL is fine */

/* Begins to connect; whatever can go wrong comes as `lost`. Calls may be started at once and wait
 * for the connection. Strings are used before this returns only. */
struct client *client_open(struct client_loop *loop, const struct client_options *o);
/* The same, but steps the loop until the connection is there. On error `report` says why, and
 * `lost` is not called. */
MUST_CHECK err_t client_connect(struct client_loop *loop, const struct client_options *o, char *report,
                                size_t report_size, struct client **out);
void client_close(struct client *c); /* calls are closed first; NULL is fine */
bool client_is_lost(const struct client *c);
/* No new calls; it is lost when those under way have ended. */
void client_retire(struct client *c);
bool client_is_up(const struct client *c); /* connected, and not lost since */
/* lost, or the server wants no new calls; those under way go on */
bool client_is_retired(const struct client *c);
/* It is up, and has fewer calls than the server allows to be open, or to be cancelled at once, on one connection. If it
 * is full, `ready` says when the end of a call has made room. */
bool client_takes_calls(struct client *c);
bool client_is_idle(const struct client *c); /* it has no calls */

/* Starts a call. A lost connection closes it with UNAVAILABLE in the next step. Copies what it
 * needs, except `path` and the names of headers, which must live as long as the call. */
struct client_call *client_call_start(struct client *c, const struct client_call_options *o);
/* The same in two steps: a call that waits for a connection takes messages and has its deadline.
 * The values of its headers must live until it is joined to one, or given up with UNAVAILABLE or
 * another code. */
struct client_call *client_call_new(struct client_loop *loop, const struct client_call_options *o);
/* false: it takes none; closed in the next step */
bool client_call_join(struct client_call *call, struct client *c);
void client_call_give_up(struct client_call *call, uint32_t code, const char *why);
/* copies; `last` half-closes */
void client_call_send(struct client_call *call, struct bytes message, bool last);
void client_call_half_close(struct client_call *call);
void client_call_cancel(struct client_call *call); /* closed with CANCELLED */
/* the server may send what fits into the window, no more */
void client_call_pause(struct client_call *call, bool on);
/* Inside the callback `message`: moves out the buffer in which it was assembled. Empty: it came in one piece. */
struct buf client_call_take_message(struct client_call *call);
/* bytes that wait for the connection or its window */
size_t client_call_queued(const struct client_call *call);

/* One request, one answer, stepping the loop until it is there. Appends the answer to `reply`. The
 * status's text is in `text` (may be NULL). Returns the code. */
uint32_t client_unary(struct client *c, const char *path, struct bytes request, uint64_t timeout_ms, struct buf *reply,
                      struct buf *text);

#endif
