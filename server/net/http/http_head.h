/* http_head -- what http_parser leaves to its users in the head of a request, for clients and peers.
 *
 * It takes a request whose method it has no name for as garbage, but HTTP answers every method: 405 when it is not allowed
 * here. So the word is read apart, and the parser gets one that it knows and nobody allows. */
#ifndef ORLOP_SERVER_NET_HTTP_HEAD_H
#define ORLOP_SERVER_NET_HTTP_HEAD_H

#include <http_parser.h>

#include "base/buf.h"
#include "base/err.h"
#include "server/net/http/http.h"

enum { HTTP_METHOD_BYTES_MAX = 32 };

struct http_method_word { /* zeroed before every request */
    char text[HTTP_METHOD_BYTES_MAX];
    uint8_t len;
    bool whole;
};

/* Moves the method from the front of `in` into `w`, over any empty lines. False: there is none. */
MUST_CHECK bool http_method_take(struct http_method_word *w, struct bytes *in);
/* What the parser gets in its place. */
struct bytes http_method_known(const struct http_method_word *w);
static inline struct bytes http_method_text(const struct http_method_word *w)
{
    return bytes_of(w->text, w->len);
}
static inline bool http_method_is_head(const struct http_method_word *w)
{
    return bytes_eq(http_method_text(w), BYTES_LIT("HEAD"));
}

/* By its lower-case name. */
bool http_header_find(struct bytes name, enum http_header *out);

/* A part of a header's name, which http_parser lets have blanks: who reads "Host :" in another way must not be in front of us. */
static inline bool http_is_name(struct bytes part)
{
    return part.len == 0 || memchr(part.data, ' ', part.len) == NULL;
}
/* What a Host header may have. */
bool http_is_host(struct bytes host);

/* A request's target without scheme and host, which may stand in it. "*": the server itself is asked. */
struct bytes http_target_path(struct bytes target);

/* What an Expect header asks for, once the head is complete. */
enum http_expectation {
    HTTP_EXPECTS_NOTHING,  /* also in HTTP/1.0, and without a body that could wait */
    HTTP_EXPECTS_CONTINUE, /* the client waits for http_continue before it sends the body */
    HTTP_EXPECTS_TOO_MUCH, /* 417 at once: nothing may come any more */
};
enum http_expectation http_expectation(const http_parser *p, struct bytes expect);
bool http_expects_continue(struct bytes expect); /* the value of the header alone */
#define http_continue BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\n")

/* Now, as the header Date has it. */
enum { HTTP_DATE_BYTES = 32 };
void http_date(char out[HTTP_DATE_BYTES]);

#endif
