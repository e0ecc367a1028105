/* http -- the plain HTTP endpoints beside gRPC (HTTP/1.1 on every client listener, HTTP/2 on TLS
 * ports).
 *
 * The server registers handlers by path; this module parses, limits, and writes
 * answers. Runs on the loop's thread. A handler answers at once or keeps the request and answers
 * later. When the connection goes away first and `gone` is set, that is called and the request is
 * gone with it; otherwise the request stays until it is answered, into the void.
 *
 * An answer is whole, http_reply(), or a stream: http_stream_begin(), parts as they come,
 * http_stream_end(). */
#ifndef ORLOP_SERVER_NET_HTTP_H
#define ORLOP_SERVER_NET_HTTP_H

#include "base/arena.h"
#include "base/buf.h"

/* What the JSON gateway wants of a request's headers (http_header_find()). */
enum http_header {
    HTTP_AUTHORIZATION,
    HTTP_GRPC_TIMEOUT,
    HTTP_METADATA_TOKEN,
    HTTP_METADATA_AUTHORIZATION,
    HTTP_METADATA_HASLEADER,
    HTTP_METADATA_CLIENT_API_VERSION,
    HTTP_METADATA_TRACEPARENT,
    HTTP_METADATA_TRACESTATE,
    HTTP_UPGRADE,
    HTTP_WEBSOCKET_KEY,
    HTTP_WEBSOCKET_PROTOCOL,
    HTTP_HEADER_COUNT
};

struct http_request {
    struct bytes method, path, query; /* path without the query, percent-decoded; query raw */
    struct bytes host, origin;
    struct bytes headers[HTTP_HEADER_COUNT]; /* the first of each name; data NULL: there is none */
    struct bytes body;                       /* only until handle() returns */
    struct arena *arena;                     /* until the answer */
    void *handler_state;                     /* the handler's own */
    void (*gone)(struct http_request *r);    /* set by a handler that answers later; may be NULL */
    /* The client sends nothing more, and may be gone: a good time to give up what takes long. May
     * be NULL. */
    void (*hung_up)(struct http_request *r);
    void (*message)(struct http_request *r, struct bytes text); /* of a WebSocket */
    void (*writable)(struct http_request *r); /* of a stream: what waits fell below the low mark. May be NULL */
};

/* `headers`: extra lines "Name: value\r\n"..., or "". Content-Length is added. Ends the request. */
void http_reply(struct http_request *r, int status, const char *content_type, const char *headers, struct bytes body);
/* The head of an answer without a length; then `gone` must be set. */
void http_stream_begin(struct http_request *r, int status, const char *content_type, const char *headers);
void http_stream_send(struct http_request *r, struct bytes part); /* leaves when the turn settles */
void http_stream_end(struct http_request *r);                     /* ends the request */
size_t http_stream_queued(const struct http_request *r);          /* bytes that wait for the client */
/* Makes a WebSocket of the connection when the client asks for that (RFC 6455, HTTP/1.1 only). The
 * answer is a stream that has begun: each part is a message, without its line feed; `message` gets
 * those of the client. */
bool http_websocket_accept(struct http_request *r);
/* A page cannot send Authorization with it, so a token may come as a second protocol: "Bearer,
 * TOKEN". {NULL, 0}: there is none. */
struct bytes http_websocket_token(const struct http_request *r);
/* The CN of the client's certificate, which was verified, or {NULL, 0}. */
struct bytes http_tls_common_name(const struct http_request *r);
int http_client_fd(const struct http_request *r); /* -1: the connection is closed, or on another loop */

/* False: a page of another origin asks, which --cors does not name. */
bool http_origin_allowed(const struct http_request *r);

/* The value of the next parameter of that name in *query, which moves behind it; decoded into the arena. *found. */
struct bytes http_query_next(struct arena *arena, struct bytes *query, const char *name, bool *found);
/* Of the first one. */
static inline struct bytes http_query_value(const struct http_request *const r, const char *const name,
                                            bool *const found)
{
    struct bytes query = r->query;

    return http_query_next(r->arena, &query, name, found);
}

enum { HTTP_BODY_BYTES_MAX = 2 * 1024 * 1024 + 4096 };

struct http_options {
    /* Called for every request; must reply (also 404s). */
    void (*handle)(void *ctx, struct http_request *r);
    void *ctx;
    size_t body_bytes_max; /* of a request; larger: 413. 0: HTTP_BODY_BYTES_MAX */
};

#endif
