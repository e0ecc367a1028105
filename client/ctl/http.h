/* http -- the pages that a member has beside the API. */
#ifndef ORLOP_CLIENT_CTL_HTTP_H
#define ORLOP_CLIENT_CTL_HTTP_H

#include "client/ctl/ctl.h"

/* Appends the endpoint's page, and a 0 byte; "" when there is no such page. Not NULL: why it cannot
 * be had. */
const char *http_get(struct ctl *c, const char *endpoint, const char *path, struct buf *page);

/* The same, also for a page with an error status. */
const char *http_get_any(struct ctl *c, const char *endpoint, const char *path, struct buf *page);

struct http_facts { /* Unix time; 0: nobody said */
    int64_t now_s, certificate_ends_s;
    long status;
    bool unreachable; /* no connection, or no response in time; unlike a failure of TLS or HTTP */
    bool connected;   /* a TCP connection was open until the end, so a process listens there */
};
/* The same, and what else the answer says. */
const char *http_look(struct ctl *c, const char *endpoint, const char *path, struct buf *page,
                      struct http_facts *facts);

struct http_request {
    const char *path;
    const char *body; /* of a POST; NULL: a GET */
    bool any_status;  /* also append the page of an error status */
    int64_t extra_ms; /* added to --command-timeout */
};
const char *http_send(struct ctl *c, const char *endpoint, const struct http_request *r, struct buf *page,
                      struct http_facts *facts);

#endif
