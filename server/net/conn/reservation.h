/* reservation -- memory for a large request, reserved in full before the client may send the rest of it.
 *
 * Until the reservation is granted, HTTP/2 flow control (or, for HTTP/1, TCP) holds the client back. A granted request needs
 * no further memory to complete, so interleaved requests cannot deadlock. Reservations are granted in order of arrival.
 * While others wait, a client that holds one and stops sending loses it. */
#ifndef ORLOP_SERVER_NET_RESERVATION_H
#define ORLOP_SERVER_NET_RESERVATION_H

#include "server/net/loop/runtime_private.h"

struct conn;
struct reservation;

struct reservation_ops {
    void (*granted)(struct reservation *v); /* only if it had to wait */
    void (*revoked)(struct reservation *v); /* it is released already; the request must fail */
};

enum reservation_state { RESERVATION_NONE, RESERVATION_WAITING, RESERVATION_RECEIVING, RESERVATION_COMPLETE };

struct reservation { /* embed it; zeroed: none */
    struct list link;
    enum reservation_state state;
    struct conn *c;
    const struct reservation_ops *ops;
    size_t bytes;
    size_t received; /* since the last check for stalls */
    bool checked;    /* it was there at the last check */
};

/* Those of one loop. */
struct reservations {
    struct runtime *r;
    struct memory_queue queue;
    struct list receiving;
    struct net_timer timer;
};
void reservations_init(struct reservations *all, struct runtime *r);

/* How much of a request a client may send without a reservation. */
size_t reservation_threshold(const struct runtime *r);

/* True: granted at once. */
bool reservation_request(struct reservation *v, struct conn *c, size_t bytes, const struct reservation_ops *ops);
/* The request has arrived and takes `bytes`, at most what was reserved. One that still waited is released. */
void reservation_complete(struct reservation *v, size_t bytes);
void reservation_release(struct reservation *v); /* in any state */

static inline bool reservation_is_granted(const struct reservation *v)
{
    return v->state >= RESERVATION_RECEIVING;
}

#endif
