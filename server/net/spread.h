/* spread -- assigns new connections to event loops.
 *
 * The main loop accepts every connection and reads its first bytes. A client that offers only HTTP/2, as gRPC clients do, may move
 * to the listener of an I/O loop, together with those bytes. All other connections stay on the main loop. So do the first few,
 * because a single client has the lowest latency without a second thread.
 *
 * The policy is least connections. Among the loops within one connection of the minimum, the lowest recent CPU use wins, because a
 * few long-lived connections may carry most of the load. CPU use has no more influence than that: after a network outage all
 * clients reconnect at once, and the earlier load predicts nothing. */
#ifndef ORLOP_SERVER_NET_SPREAD_H
#define ORLOP_SERVER_NET_SPREAD_H

#include "server/net/conn/conn.h"

/* `first`: the first bytes read from the socket. True: the connection has moved to another loop. */
bool spread_conn(struct conn *c, struct bytes first);

/* For tests. */
struct spread_loop {
    size_t connections;
    uint32_t busy; /* recent CPU use, in tenths of a core */
};
/* The index of the loop that gets the next connection. On a tie the first one wins. */
size_t spread_choose(const struct spread_loop *loops, size_t count);
/* Whether a TLS ClientHello, which may be truncated, offers HTTP/2 and not HTTP/1.1. */
bool spread_offers_h2_alone(struct bytes hello);

#endif
