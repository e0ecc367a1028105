/* client_certificates -- which clients' certificates have expired or soon will.
 *
 * A client is a common name on a host, and its latest handshake counts. It is remembered while it has a connection, and for
 * ten more minutes if its certificate ends soon.
 *
 * A client that renews its certificate may keep its connections. So a certificate that lasts less than a month, which a
 * program renews, counts only if it was presented near its end. Any thread may call every function. */
#ifndef ORLOP_SERVER_NET_CONN_CLIENT_CERTIFICATES_H
#define ORLOP_SERVER_NET_CONN_CLIENT_CERTIFICATES_H

#include "base/bytes.h"
#include "base/logger.h"
#include "base/tls/period.h"

struct client_certificate;
struct client_certificates;

/* `renews` tells by its name that a certificate is renewed by a program, however long it lasts. It may be NULL. */
struct client_certificates *client_certificates_new(struct logger *logger, bool (*renews)(struct bytes name));
void client_certificates_free(struct client_certificates *all);

/* Returns a reference for the connection from `address`. */
struct client_certificate *client_certificates_add(struct client_certificates *all, struct bytes name,
                                                   const char *address, struct trust_period period);
void client_certificates_release(struct client_certificates *all, struct client_certificate *c,
                                 uint64_t now_ms); /* `c` may be NULL */

enum { CLIENT_LABEL_BYTES = 160 };
struct expiring_clients {
    int64_t count;
    int64_t left_s;                 /* of the first one to expire; 0: it has */
    char first[CLIENT_LABEL_BYTES]; /* "NAME at HOST" */
};
/* Also logs each such certificate once, and forgets the clients that have left. Call it every few seconds. */
struct expiring_clients client_certificates_check(struct client_certificates *all, uint64_t now_ms);

#endif
