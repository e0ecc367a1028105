/* listener -- accepts connections on a runtime, and serves gRPC and HTTP on them. */
#ifndef ORLOP_SERVER_NET_LISTENER_H
#define ORLOP_SERVER_NET_LISTENER_H

#include "server/net/grpc/grpc.h"
#include "server/net/http/http.h"
#include "server/net/loop/runtime.h"
#include "server/net/tls/tls_options.h"

struct listener_options {
    const char *url;               /* http://host:port, https://, unix://, unixs:// */
    const struct tls_options *tls; /* for https and unixs; copied */
    const int *socket;             /* already listens at `url`, and is duplicated; NULL: bind one */
    bool serve_grpc, serve_http;
    bool reuse_port, reuse_address;
    bool for_probes; /* it accepts a few connections beyond the limit, so that probes outlive a client's leak */
    struct grpc_options grpc;
    struct http_options http;
    const char *const *cors; /* allowed origins; "*" */
    size_t cors_count;
    const char *const *host_whitelist;
    size_t host_whitelist_count;
    const char *const *advertised_urls; /* see http_host_is_own() */
    size_t advertised_url_count;
    bool passes_options; /* the method OPTIONS goes to the handler, instead of getting an empty response */
    bool own_user_only;  /* `url` is on 127.0.0.1, and serves only this process's user and root */
    /* Set: connections are not served here but handed over as sockets, TLS and all (for peers). Takes `fd`. */
    void (*accepted)(void *ctx, int fd);
    void *accepted_ctx;
};
struct listener;
/* Binds and listens at once (so that a second server is refused early and connects succeed); serves nothing until
 * listener_serve(). `report`: which address and why. */
MUST_CHECK err_t listener_open(struct runtime *r, const struct listener_options *o, char *report, size_t report_size,
                               struct listener **out);
void listener_serve(struct listener *l);
bool listener_refuses(const struct listener *l); /* a client waits at the connection limit, and no room is made */
struct listener_load {
    size_t connections;
    int64_t percent; /* of the nearer limit: memory or file descriptors */
    const char *remedy;
};
struct listener_load listener_load(const struct listener *l);
/* Until listener_serve(): only HTTP/1, with this handler. gRPC clients cannot connect, and so use another member. */
void listener_serve_probes(struct listener *l, struct http_options http);
/* The same door on another loop: who speaks gRPC and nothing else may be served there. `o` as given to `l`, but for what answers.
 * Before either loop runs; to be closed after `l`, on its own loop. */
MUST_CHECK err_t listener_add_io_listener(struct listener *l, struct runtime *r, const struct listener_options *o,
                                          char *report, size_t report_size, struct listener **out);
/* Graceful: stops accepting, GOAWAY on every connection, streams may finish until `grace_ms`; then everything is closed and
 * `closed` is called. A trusted listener also waits for its prompt calls. */
void listener_close(struct listener *l, uint64_t grace_ms, void (*closed)(void *ctx), void *ctx);

#endif
