/* http1 -- HTTP/1.x on one connection.
 *
 * One request at a time: while a request waits for its answer, or many answers for the client, the parser is paused, and what comes
 * of the next one is kept; too much of that is not read. A request head has five minutes, as in the
 * reference; head and body are bounded. An upgrade to HTTP/2 is not done: the request is answered
 * as if it had not asked. One to a WebSocket is the handler's choice. */
#ifndef ORLOP_SERVER_NET_HTTP1_H
#define ORLOP_SERVER_NET_HTTP1_H

#include "server/net/conn.h"

enum { HTTP1_HEAD_TIMEOUT_MS = 5 * 60 * 1000 };

void http1_start(struct conn *c);
void http1_close(struct conn *c);
void http1_input(struct conn *c, struct bytes in);
void http1_input_ended(struct conn *c);
void http1_hung_up(struct conn *c);        /* its end is known, though not everything before it was read */
bool http1_busy(const struct conn *c);     /* a request waits for its answer */
size_t http1_queued(const struct conn *c); /* bytes of answers */
/* Appends up to `limit` bytes; true: there is more. */
bool http1_output(struct conn *c, struct buf *out, size_t limit);
void http1_after_output(struct conn *c); /* calls back who may send again */
void http1_shutdown(struct conn *c);     /* no request after the current one */
bool http1_cut_off(struct conn *c);      /* http_exchange_cut_off() for that one; true: it got a response */

#endif
