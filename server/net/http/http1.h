/* http1 -- HTTP/1.x on one connection.
 *
 * It handles one request at a time. The parser is paused while a request waits for its response, or while many
 * responses wait for the client. Meanwhile input is buffered up to a limit, and then reading stops. A request head must
 * arrive within five minutes, as in etcd, and the sizes of head and body are limited. An upgrade to HTTP/2 is ignored.
 * The handler decides about an upgrade to a WebSocket. */
#ifndef ORLOP_SERVER_NET_HTTP1_H
#define ORLOP_SERVER_NET_HTTP1_H

#include "server/net/conn/conn.h"

enum { HTTP1_HEAD_TIMEOUT_MS = 5 * 60 * 1000 };

extern const struct conn_protocol http1_protocol;

size_t http1_queued(const struct conn *c); /* bytes of responses */

#endif
