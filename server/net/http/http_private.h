/* http_private -- the internals of a plain HTTP request, over HTTP/1 or HTTP/2. */
#ifndef ORLOP_SERVER_NET_HTTP_PRIVATE_H
#define ORLOP_SERVER_NET_HTTP_PRIVATE_H

#include "base/arena.h"
#include "server/net/http/http.h"

struct conn;
struct grpc_call;

/* Receives the response to a request that was relayed from another loop (relay_http.c) or protocol (local_get.c). */
struct http_taker {
    void (*reply)(struct http_taker *t, int status, const char *content_type, const char *headers, struct bytes body);
    void (*begin)(struct http_taker *t, int status, const char *content_type, const char *headers);
    void (*part)(struct http_taker *t, struct bytes part);
    void (*end)(struct http_taker *t, bool is_complete);
    size_t (*unread)(const struct http_taker *t);
    struct bytes common_name;
    bool host_is_own, origin_allowed;
};

/* How a listener serves HTTP. */
struct http_site {
    struct http_options http;
    const char *const *cors;
    size_t cors_count;
    const char *const *host_whitelist;
    size_t host_whitelist_count;
    const char *const *advertised_urls;
    size_t advertised_url_count;
    bool passes_options;
};

struct http_exchange;

/* How to respond on a stream of HTTP/2, which is a layer above. */
struct http_stream_ops {
    void (*reply)(struct http_exchange *x, int status, const char *content_type, const char *headers,
                  struct bytes body);
    void (*begin)(struct http_exchange *x, int status, const char *content_type, const char *headers);
    void (*send)(struct grpc_call *call, struct bytes part);
    void (*end)(struct grpc_call *call, bool is_complete);
    size_t (*queued)(const struct grpc_call *call);
};

struct http_exchange {
    struct http_request request; /* what handlers hold */
    struct arena arena;
    struct client_account *account;
    struct conn *c; /* NULL: the connection went away, or is on another loop: */
    struct http_taker *taker;
    struct grpc_call *call;               /* HTTP/2; NULL: HTTP/1 */
    const struct http_stream_ops *stream; /* for `call` */
    bool is_head;
    bool dispatched; /* the handler has it */
    bool streams;    /* the head of a streamed response was sent */
};

/* By its lower-case name. */
bool http_header_find(struct bytes name, enum http_header *out);

struct http_exchange *http_exchange_new(struct conn *c);
/* Fills path and query from a request target; false: not a path. */
bool http_exchange_set_target(struct http_exchange *x, struct bytes target);
/* Host whitelist, CORS and OPTIONS, then the handler. The response may have been sent when this returns. */
void http_exchange_dispatch(struct http_exchange *x);
/* The connection or stream was closed before the response. */
void http_exchange_gone(struct http_exchange *x);
/* The listener closes, and the grace period is over. Responds with 503 and ends the exchange, unless it has not been
 * dispatched or its response has begun: then false. */
bool http_exchange_cut_off(struct http_exchange *x);

/* The CORS header lines for a response to `origin`; `count` is 0 or 3. Values are static or `origin`. */
struct http_cors {
    struct {
        const char *name;
        struct bytes value;
    } lines[3];
    size_t count;
};
void http_cors_lines(const struct conn *c, struct bytes origin, struct http_cors *out);
/* "Not Found" for 404. */
const char *http_status_text(int status);

/* Responses over HTTP/1. `headers` as in http_reply(). */
void http1_reply(struct http_exchange *x, int status, const char *content_type, const char *headers, struct bytes body);
void http1_stream_begin(struct http_exchange *x, int status, const char *content_type, const char *headers);
void http1_stream_send(struct http_exchange *x, struct bytes part);
void http1_stream_end(struct http_exchange *x, bool is_complete);
void http1_websocket_accept(struct http_exchange *x);

#endif
