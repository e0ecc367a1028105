/* http -- the plain HTTP endpoints next to gRPC (HTTP/1.1 on every client listener, HTTP/2 on TLS ports).
 *
 * The server registers handlers by path. This module parses requests, enforces limits and writes responses, on the
 * loop's thread. A handler responds at once, or keeps the request and responds later. If the connection closes first
 * and `gone` is set, `gone` is called and the request is freed. Otherwise the request stays valid until its response,
 * which is discarded.
 *
 * A response is either sent whole with http_reply(), or streamed: http_stream_begin(), any number of parts,
 * http_stream_end(). */
#ifndef ORLOP_SERVER_NET_HTTP_H
#define ORLOP_SERVER_NET_HTTP_H

#include "base/arena.h"
#include "base/buf.h"

struct client_account;

/* The request headers that handlers need (http_header_find()). */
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
    HTTP_FORWARDED,
    HTTP_FORWARDED_FOR,
    HTTP_ACCEPT_LANGUAGE,
    HTTP_HEADER_COUNT
};

struct http_request {
    struct bytes method, path, query; /* path without the query, percent-decoded; query raw */
    struct bytes host, origin;
    struct bytes headers[HTTP_HEADER_COUNT]; /* the first of each name; data NULL: there is none */
    struct bytes body;                       /* only until handle() returns */
    struct arena *arena;                     /* valid until the response */
    void *handler_state;                     /* the handler's own */
    void (*gone)(struct http_request *r);    /* set by a handler that answers later; may be NULL */
    /* The client has closed its sending side, and may be gone: the handler should cancel long work. May be NULL. */
    void (*hung_up)(struct http_request *r);
    void (*message)(struct http_request *r, struct bytes text); /* of a WebSocket */
    void (*writable)(struct http_request *r); /* of a stream: its queue fell below the low mark. May be NULL */
};

/* `headers`: extra lines "Name: value\r\n"..., or "". Content-Length is added. Ends the request. */
void http_reply(struct http_request *r, int status, const char *content_type, const char *headers, struct bytes body);
/* Sends the head of a response without a length. The handler must then set `gone`. */
void http_stream_begin(struct http_request *r, int status, const char *content_type, const char *headers);
void http_stream_send(struct http_request *r, struct bytes part); /* sent at the end of the loop iteration */
void http_stream_end(struct http_request *r);                     /* ends the request */
/* Ends the request so that the client sees an error: HTTP/1 closes without the last chunk, and HTTP/2 resets the stream. */
void http_stream_abort(struct http_request *r);
size_t http_stream_queued(const struct http_request *r); /* bytes that wait for the client */
/* Upgrades the connection to a WebSocket if the client asks for that (RFC 6455, HTTP/1.1 only). The response is then a
 * stream that has begun: each part is sent as one message, without its line feed. `message` receives the client's
 * messages. */
bool http_websocket_accept(struct http_request *r);
/* A browser cannot send Authorization with a WebSocket, so a token may come as a second subprotocol: "Bearer, TOKEN".
 * {NULL, 0}: there is none. */
struct bytes http_websocket_token(const struct http_request *r);
/* The CN of the verified client certificate, or {NULL, 0}. */
struct bytes http_tls_common_name(const struct http_request *r);
/* That name, if the certificate's holder made the request. Otherwise {NULL, 0}: a browser also sends its certificate for
 * the pages of other sites, whatever --cors allows, and a reverse proxy sends its own for every visitor. */
struct bytes http_caller_name(const struct http_request *r);
struct client_account *http_client_account(const struct http_request *r); /* borrowed; NULL: it has no connection */

/* Whether DNS rebinding cannot have supplied the Host header: the connection has TLS, or the host is missing, an IP
 * address, localhost, advertised, or named in --host-whitelist. Only until handle() returns, as is the next. */
bool http_host_is_own(const struct http_request *r);
/* False: it has an Origin that --cors does not list, and that is not this member's own host and port. */
bool http_origin_allowed(const struct http_request *r);

/* The value of the next parameter with that name, decoded into the arena. Advances *query past it. *found tells whether
 * there was one. */
struct bytes http_query_next(struct arena *arena, struct bytes *query, const char *name, bool *found);
/* The same for the first such parameter. */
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
