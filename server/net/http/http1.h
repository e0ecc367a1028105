/* http1 -- HTTP/1.x on one connection.
 *
 * One request at a time: while a request waits for its answer, or many answers for the client, the parser is paused, and what comes
 * of the next one is kept; too much of that is not read. A request head has five minutes, as in the
 * reference; head and body are bounded. An upgrade to HTTP/2 is not done: the request is answered
 * as if it had not asked. One to a WebSocket is the handler's choice. */
#ifndef ORLOP_SERVER_NET_HTTP1_H
#define ORLOP_SERVER_NET_HTTP1_H

#include "server/net/conn/conn.h"

enum { HTTP1_HEAD_TIMEOUT_MS = 5 * 60 * 1000 };

extern const struct conn_protocol http1_protocol;

size_t http1_queued(const struct conn *c); /* bytes of responses */

#endif
