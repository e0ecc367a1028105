/* http -- the pages that a member has beside the API.
 *
 * A page is read over HTTP, which etcd and every release of orlop serve, also while they wait to start. Where the
 * endpoint does not give it, such as a gRPC-only port or a Unix socket, it is read with Pages.Get (proto/pages.proto). */
#ifndef ORLOP_CMD_ORLOPCTL_HTTP_H
#define ORLOP_CMD_ORLOPCTL_HTTP_H

#include "cmd/orlopctl/ctl.h"

struct http_facts { /* Unix time; 0: nobody said */
    int64_t now_s, certificate_begins_s, certificate_ends_s;
    long status;
    bool unreachable;  /* no connection, or no response in time; unlike a failure of TLS or HTTP */
    bool connected;    /* a TCP connection was open until the end, so a process listens there */
    bool is_untrusted; /* its certificate was refused */
    bool lacks_call;   /* the server has no Pages.Get: it is etcd */
};

/* Fills the empty `page` with the endpoint's page, whatever its status, and a 0 byte. Not NULL: why there is no
 * response. */
const char *http_read(struct ctl *c, const char *endpoint, const char *path, struct buf *page,
                      struct http_facts *facts);
/* The same, but the page is "" unless its status is 200. */
const char *http_get(struct ctl *c, const char *endpoint, const char *path, struct buf *page);

/* Gets a token for the pages that need a user, if --user is given. */
void http_log_in(struct ctl *c);
/* Logs in, and returns the JSON page of the first endpoint that has it, for json_read_free(), with its text in
 * `page`. Otherwise it ends the program with a message about `what`. */
struct json_object *http_json(struct ctl *c, const char *path, const char *what, struct buf *page);

struct http_request {
    const char *path;
    const char *body; /* of a POST; NULL: a GET */
    int64_t extra_ms; /* added to --command-timeout */
    bool to_peer_url; /* never through a proxy, whose failure would look like a member that is down */
    /* In place of the TLS flags: ask for this name, and trust only the CA with this SHA-256, which the server sends. */
    const char *server_name, *ca_digest;
    struct buf *head; /* gets the status line and the headers; may be NULL */
};
/* As http_read(), but only over HTTP. */
const char *http_send(struct ctl *c, const char *endpoint, const struct http_request *r, struct buf *page,
                      struct http_facts *facts);

#endif
