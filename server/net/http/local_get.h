/* local_get -- a GET request for an HTTP handler that arrived by another protocol. Its response cannot be streamed. */
#ifndef ORLOP_SERVER_NET_HTTP_LOCAL_GET_H
#define ORLOP_SERVER_NET_HTTP_LOCAL_GET_H

#include "server/net/http/http.h"

struct local_get_options { /* copied */
    struct bytes target;   /* the path and query; an invalid one gives an empty path */
    void (*reply)(void *ctx, int status, struct bytes body); /* called by http_reply(), which frees the request */
    void *ctx;
};

/* Pass the result to a handler. */
struct http_request *local_get_new(const struct local_get_options *o);
/* The client is gone before the reply, and `reply` will not be called. */
void local_get_cancel(struct http_request *r);

#endif
