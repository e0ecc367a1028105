/* http_head -- the syntax of request targets and header values, for HTTP/1 and HTTP/2, clients and peers. */
#ifndef ORLOP_SERVER_NET_HTTP_HEAD_H
#define ORLOP_SERVER_NET_HTTP_HEAD_H

#include "base/buf.h"

/* RFC 9110 5.6.2: the bytes of a method or a header name. */
static inline bool http_is_token_byte(uint8_t b)
{
    return (b >= 'a' && b <= 'z') || (b >= 'A' && b <= 'Z') || (b >= '0' && b <= '9') || b == '-' ||
           (b != 0 && strchr("!#$%&'*+.^_`|~", b) != NULL);
}

/* Whether the value is valid for a Host header. */
bool http_is_host(struct bytes host);

/* The request target without the scheme and host of the absolute form. "*": the server as a whole. */
struct bytes http_target_path(struct bytes target);

bool http_expects_continue(struct bytes expect); /* the value of an Expect header */
#define http_continue BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\n")

/* The current time in the format of the Date header. */
enum { HTTP_DATE_BYTES = 32 };
void http_date(char out[HTTP_DATE_BYTES]);

#endif
