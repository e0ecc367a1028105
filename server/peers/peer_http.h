/* peer_http -- HTTP/1.1 messages between members, read with http_parser: requests or responses of
 * one connection.
 *
 * One message at a time: after complete() nothing more is parsed until peer_http_next(). Heads are
 * bounded; bodies are handed on as they come, whoever collects them bounds them. */
#ifndef ORLOP_SERVER_PEERS_PEER_HTTP_H
#define ORLOP_SERVER_PEERS_PEER_HTTP_H

#include <http_parser.h>

#include "base/buf.h"
#include "base/err.h"
#include "server/net/http/http_head.h"

enum { PEER_HEAD_BYTES_MAX = 64 * 1024 };

struct peer_http;
struct peer_header { /* places in its text */
    uint32_t name, name_len, value, value_len;
};
struct peer_http_ops {
    /* The head is complete; false: stop. */
    bool (*head)(struct peer_http *h);
    bool (*body)(struct peer_http *h, struct bytes part);
    void (*complete)(struct peer_http *h);
};

struct peer_http {
    http_parser parser;
    struct http_method_word method; /* of a request */
    const struct peer_http_ops *ops;
    void *owner;
    bool response;
    struct buf text; /* the target, then names (lower case) and values */
    struct peer_header *headers;
    size_t header_count, header_cap, target_len;
    bool in_value, began, whole, stopped;
};

void peer_http_init(struct peer_http *h, bool response, const struct peer_http_ops *ops, void *owner);
void peer_http_deinit(struct peer_http *h);
/* Parses until the input ends, a message is complete, or a callback says stop; *used says how far.
 * ERR_MALFORMED: not HTTP. */
MUST_CHECK err_t peer_http_feed(struct peer_http *h, struct bytes in, size_t *used);
void peer_http_next(struct peer_http *h);

/* Of the head: valid until peer_http_next(). */
struct bytes peer_http_target(const struct peer_http *h);
/* lower case; absent: empty */
struct bytes peer_http_header(const struct peer_http *h, const char *name);
size_t peer_http_header_count(const struct peer_http *h, const char *name);
int peer_http_status(const struct peer_http *h);
bool peer_http_keep_alive(const struct peer_http *h); /* after complete() */

/* Lower-case hex without leading zeros as ids are written; false: not one. */
bool peer_parse_hex(struct bytes text, uint64_t *out);
/* Major and minor of "3.7.1", "3.8.0-alpha+x"; false: not a version. */
bool peer_parse_version(struct bytes text, uint32_t *major, uint32_t *minor);

#endif
