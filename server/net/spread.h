/* spread -- which loop serves a connection.
 *
 * A listener accepts on its own loop, which also answers what only it can. By the first bytes of a connection it decides: who
 * speaks HTTP/2 and nothing else, as gRPC's clients do, may go to a branch, with these bytes. Everybody else stays: pages, JSON, and
 * whose first bytes do not say it. So do the first few, because a lone client is served quickest without a second thread.
 *
 * All loops get as many connections, but for one or two: a few may do most of the work, for months, so there it matters who had the
 * least to do lately. No more than there: after a break of the network all come at once, and what was before says nothing. */
#ifndef ORLOP_SERVER_NET_SPREAD_H
#define ORLOP_SERVER_NET_SPREAD_H

#include "server/net/conn.h"

/* `first`: what came first from the socket. True: the connection is gone from here. */
bool spread_conn(struct conn *c, struct bytes first);

/* For tests. */
struct spread_loop {
    size_t connections;
    uint32_t busy; /* lately, in tenths of a processor's time */
};
/* Which one gets the next connection; the first of equals. */
size_t spread_choose(const struct spread_loop *loops, size_t count);
/* Whether a TLS ClientHello, which may be cut, offers HTTP/2 and not HTTP/1.1. */
bool spread_offers_h2_alone(struct bytes hello);

#endif
