/* http_reader -- parses HTTP/1.x requests or responses of one connection, for clients and peers.
 *
 * This is the only adapter to the parsing library: llhttp where the system has it, otherwise http_parser. Its unit test
 * runs against both.
 *
 * It reads one message at a time. The head is collected, up to a limit. The body is passed on as it arrives, and its
 * receiver limits it. Trailers are added to the headers. Any token is accepted as a method, so that the server can
 * respond with 405. An upgrade is never taken: the message is read as if it had not asked for one. */
#ifndef ORLOP_SERVER_NET_HTTP_READER_H
#define ORLOP_SERVER_NET_HTTP_READER_H

#include "base/buf.h"
#include "base/err.h"

enum {
    HTTP_METHOD_BYTES_MAX = 32,
    HTTP_HEAD_BYTES_MAX = 64 * 1024, /* of the target, names and values together */
};

struct http_reader;
struct http_reader_ops { /* false: stop parsing permanently */
    bool (*head)(struct http_reader *r);
    bool (*body)(struct http_reader *r, struct bytes part);
};

enum http_read {
    HTTP_READ_MORE,     /* all input was used, and the message is incomplete */
    HTTP_READ_COMPLETE, /* nothing more is read until http_reader_next() */
    HTTP_READ_STOPPED,  /* by a callback */
    HTTP_READ_MALFORMED,
    HTTP_READ_HEAD_TOO_LARGE,
};

struct http_reader {
    const struct http_reader_ops *ops;
    void *owner;
    bool is_response;
    struct buf text; /* the target, then for each header: LF, the name in lower case, a colon, the value */

    struct { /* the current message */
        enum http_read state;
        /* Set once the head is complete: */
        int status;
        uint8_t major, minor;
        bool has_body;
        uint64_t body_bytes; /* as announced; UINT64_MAX: unknown */
        bool keep_alive;     /* set once the message is complete */

        char method[HTTP_METHOD_BYTES_MAX];
        uint8_t method_len;
        bool method_complete, target_complete, head_complete, in_name, after_cr;
        size_t target_len, head_bytes;
        size_t framing_bytes; /* read since the start, the end of the head or the last part of the body */
    } message;
    uint64_t parser[16]; /* the library's state; opaque, so that only http_reader.c depends on the library */
};

void http_reader_init(struct http_reader *r, bool is_response, const struct http_reader_ops *ops, void *owner);
void http_reader_deinit(struct http_reader *r);
/* Parses from the front of *in, and advances it. Every result but HTTP_READ_MORE is repeated by later calls. */
MUST_CHECK enum http_read http_reader_feed(struct http_reader *r, struct bytes *in);
/* Discards a complete message. Not from a callback. */
void http_reader_next(struct http_reader *r);

static inline bool http_reader_is_complete(const struct http_reader *r)
{
    return r->message.state == HTTP_READ_COMPLETE;
}

/* The parts of the head are borrowed until more is parsed. */
static inline struct bytes http_reader_method(const struct http_reader *r)
{
    return bytes_of(r->message.method, r->message.method_len);
}
static inline bool http_reader_method_is(const struct http_reader *r, const char *method)
{
    return bytes_eq(http_reader_method(r), bytes_str(method));
}
static inline struct bytes http_reader_target(const struct http_reader *r)
{
    return bytes_of(r->text.data, r->message.target_len);
}
/* Iterates over the headers; *at is 0 at first. False: there are no more. */
bool http_reader_next_header(const struct http_reader *r, size_t *at, struct bytes *name, struct bytes *value);
/* The first value of a lower-case name, or {NULL, 0}. */
struct bytes http_reader_header(const struct http_reader *r, const char *name);
size_t http_reader_header_count(const struct http_reader *r, const char *name);

/* What the Expect header of a request asks for. */
enum http_expectation {
    HTTP_EXPECTS_NOTHING,  /* also in HTTP/1.0, and without a body */
    HTTP_EXPECTS_CONTINUE, /* the client waits for http_continue before it sends the body */
    HTTP_EXPECTS_TOO_MUCH, /* respond with 417 at once, because the body may never come */
};
enum http_expectation http_reader_expectation(const struct http_reader *r);

#endif
