/* grpc_private -- the internals of a call, shared by h2*.c and grpc_*.c.
 *
 * Call objects are kept for reuse with their arena's block: a unary call on the fast path allocates nothing. An HTTP
 * request that came over HTTP/2 uses the same object (`http` is set) for its stream. */
#ifndef ORLOP_SERVER_NET_GRPC_PRIVATE_H
#define ORLOP_SERVER_NET_GRPC_PRIVATE_H

#include "server/net/conn/conn.h"
#include "server/net/grpc/grpc_loop.h"
#include "server/net/http/http_private.h"

enum {
    GRPC_PREFIX_BYTES = 5,
    GRPC_INLINE_BYTES = 48,
    GRPC_SUBTYPE_BYTES_MAX = 64, /* of application/grpc+subtype, which the response echoes */
};

enum grpc_meta {
    META_TOKEN,
    META_AUTHORIZATION,
    META_HASLEADER,
    META_CLIENT_API_VERSION,
    META_GATEWAY_ACCEPT,
    META_TRACEPARENT,
    META_TRACESTATE,
    META_COUNT
};

/* The last `token` received on a connection. Most clients repeat it in each call, so it is checked and copied once. */
struct kept_token {
    size_t refs; /* one for the connection, and one for each call that sent it */
    uint64_t note[GRPC_NOTE_BYTES / sizeof(uint64_t)];
    size_t len;
    uint8_t text[];
};

/* The caller's side of an in-process call, which receives the responses. Its callbacks never call the handler. */
struct grpc_taker {
    void (*message)(struct grpc_taker *t, struct buf *message); /* starts at GRPC_PREFIX_BYTES; may take the buffer */
    void (*ended)(struct grpc_taker *t);                        /* code and status of the call are set */
    size_t (*unread)(const struct grpc_taker *t);               /* response bytes that are still in the process */
    /* For a message that is sent in parts. Without `part`, they are collected and delivered as one message. */
    void (*begin)(struct grpc_taker *t, uint64_t message_bytes); /* may be NULL */
    void (*part)(struct grpc_taker *t, struct bytes part);
    size_t message_bytes_max; /* a longer one ends the call before it is collected; 0: gRPC's limit */
};

struct grpc_call {
    struct list link;     /* h2's calls */
    struct list writable; /* h2's writable list, or alone */
    struct grpc_call *next_free;
    struct runtime *r;
    struct grpc_loop *loop;
    const struct grpc_options *options; /* of the listener, or of the local connection */
    struct conn *c;                     /* NULL: an in-process call, */
    struct grpc_taker *taker;           /* and this is the caller's side of it */
    int32_t stream_id;
    const struct grpc_method *method;
    struct grpc_method_stats *stats; /* set before the call begins; a relayed call counts on its I/O loop */
    struct relay_call *relayed;      /* relay.c: NULL: it is answered on this loop */
    struct bytes common_name;        /* of a relayed or local call: from the client's verified certificate */
    struct client_account *client;   /* a reference, unless the call has a connection */
    struct bytes head, user;
    uint64_t response_bytes;
    void *state;
    void *span; /* the tracer's; NULL: none */
    struct arena arena;
    size_t held_bytes, kept_bytes; /* grpc_held.c: the total, and a part of it */
    struct grpc_wait *wait;        /* grpc_wait.c; NULL: it has never waited */
    uint64_t starved_since_ms;     /* it has lacked room because of other clients; 0: it does not */
    size_t wanted_bytes;           /* grpc_room.c: of the response that was not admitted */
    struct net_timer deadline;
    uint64_t deadline_ms, started_ns;
    struct http_exchange *http; /* until it is answered */
    struct buf body;            /* of an HTTP request */

    bool by_master;     /* see embedded_call_is_by_master() */
    bool is_main_half;  /* of a relayed call, whose other half counts the messages */
    bool prepaid;       /* another loop has admitted its request, and accounts for it */
    bool working;       /* counted in h2's working_count */
    bool is_http;       /* the response is plain HTTP: no gRPC trailers */
    bool engaged;       /* the handler has seen it: closed() must be called */
    bool counted;       /* in stats->handled */
    bool mute;          /* END_STREAM came with the HEADERS: nothing happens until the deadline */
    bool half_closed;   /* the client sent END_STREAM */
    bool refused_early; /* rejected at its headers, before END_STREAM: RST_STREAM NO_ERROR always follows */
    bool answered;      /* completely, while the client may still send: see grpc_call_await_end() */
    bool gzip_in, gzip_out;
    bool has_message; /* unary and server stream: the one message is here */
    bool headers_sent, deferred, finished, trailers_submitted;
    bool is_waiting;  /* for room */
    bool is_admitted; /* by grpc_call_admit_response() */
    bool above_low;   /* writable() must be called when the queue drains */
    bool reset;       /* RST_STREAM was submitted by us */

    /* The message being received. */
    uint8_t prefix[GRPC_PREFIX_BYTES];
    uint8_t prefix_len;
    uint32_t message_len; /* valid when prefix_len is 5 */
    struct reservation reservation;
    size_t withheld_bytes; /* received, and not given back to the stream's window while the reservation waits */
    struct buf in;
    struct bytes first; /* server stream: the message, until the half-close */

    /* Output. */
    struct response_queue out; /* an in-process call collects one message in its buffer */
    uint64_t part_left;        /* bytes owed by grpc_call_send_part() */
    size_t status_bytes;       /* charged to the responses for a long status */
    enum grpc_code code;
    enum status cause;
    struct bytes status;       /* percent-encoded */
    struct bytes content_type; /* of the response, unless it is plain application/grpc */
    struct bytes origin;       /* of the request, on a shared TLS port */

    struct bytes meta[META_COUNT];
    struct kept_token *token; /* a reference: meta[META_TOKEN] points into it; NULL: it does not */
    uint8_t inline_meta[GRPC_INLINE_BYTES];
    uint8_t inline_used;
};

/* h2_request.c */
void kept_token_unref(struct kept_token *t); /* NULL is fine */

/* grpc_call.c */
void grpc_calls_free(struct grpc_loop *g); /* those kept for reuse */
struct grpc_call *grpc_call_new(struct conn *c, int32_t stream_id);
/* `client` NULL: the call comes from inside the process. */
struct grpc_call *grpc_call_new_inside(struct grpc_taker *taker, struct runtime *r, const struct grpc_options *options,
                                       struct client_account *client);
/* Input of an in-process call: one message, and the end of its messages. */
void grpc_call_receive(struct grpc_call *call, struct bytes message);
void grpc_call_receive_end(struct grpc_call *call);
/* The stream is closed: calls closed() if the handler has seen the call, then frees it. */
void grpc_call_closed(struct grpc_call *call);
/* Starts a gRPC request whose headers are valid. */
void grpc_call_begin(struct grpc_call *call, const struct grpc_method *method);
void grpc_call_set_deadline(struct grpc_call *call, uint64_t timeout_ms);
/* For a call that was rejected before its message arrived. The message is usually in flight already, so a short wait
 * avoids a stream reset. */
void grpc_call_await_end(struct grpc_call *call);
/* Rejects a call before it begins, with an HTTP status other than 200 where the protocol requires one. */
void grpc_call_refuse(struct grpc_call *call, const char *http_status, enum grpc_code code, const char *text);
void grpc_call_reset(struct grpc_call *call, uint32_t error_code);
/* nghttp2's callbacks for DATA frames: the first announces a length, and the second writes those bytes. */
ssize_t grpc_call_read_output(nghttp2_session *session, int32_t stream_id, uint8_t *buf, size_t length,
                              uint32_t *data_flags, nghttp2_data_source *source, void *user_data);
void grpc_call_write_output(struct grpc_call *call, struct buf *out, const uint8_t *frame_header, size_t length);
/* Sends bytes without gRPC framing, for the body of an HTTP response. */
void grpc_call_send_raw(struct grpc_call *call, struct bytes body);
void grpc_call_end_raw(struct grpc_call *call, bool is_complete);

void grpc_call_hand_over(struct grpc_call *call, struct bytes message); /* to the handler */

/* grpc_held.c */
bool grpc_call_fits(struct grpc_call *call);     /* as grpc_call_may_keep_more(); false: the call was ended */
void grpc_call_recharge(struct grpc_call *call); /* after its input, arena or reservation has changed */
void grpc_call_release(struct grpc_call *call);
void grpc_calls_shed(struct conn *c);
/* A prompt call is working from its request until its response begins. */
void grpc_call_set_working(struct grpc_call *call, bool working);

/* grpc_room.c */
bool grpc_call_is_streaming(const struct grpc_call *call); /* a stream, or a response that is being sent in parts */
size_t grpc_call_backlog(const struct grpc_call *call);    /* the unread bytes that count against its next response */
bool grpc_call_is_caught_up(const struct grpc_call *call); /* if it lacks room, other clients are the cause */
bool grpc_call_force_response(struct grpc_call *call, size_t bytes); /* it cannot wait; false: it must be dropped */

/* grpc_wait.c */
void grpc_call_wait_until_writable(struct grpc_call *call);
void grpc_waits_init(struct grpc_loop *g);
void grpc_call_end_waiting(struct grpc_call *call);

/* grpc_message.c */
void grpc_call_input(struct grpc_call *call, struct bytes in);
void grpc_call_input_ended(struct grpc_call *call);
void grpc_call_drop_input(struct grpc_call *call);
/* The request being received is large, and takes at most `bytes`. */
void grpc_call_reserve_input(struct grpc_call *call, size_t bytes);
/* Opens the stream's window for the whole request, if that has its reservation. */
void grpc_call_fit_window(struct grpc_call *call);
/* Accounts for `bytes` that were added to its input. False: the client holds too much memory. */
bool grpc_call_input_grew(struct grpc_call *call, size_t bytes);

#endif
