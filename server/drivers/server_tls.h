/* server_tls -- the certificates of a member: given, or made at the start (--auto-tls,
 * --peer-auto-tls). */
#ifndef ORLOP_SERVER_DRIVERS_SERVER_TLS_H
#define ORLOP_SERVER_DRIVERS_SERVER_TLS_H

#include "server/config/config.h"
#include "server/net/loop/runtime.h"
#include "server/net/tls/tls_options.h"

struct server_tls {
    struct tls_options client, peer; /* borrow from the configuration and from the paths below */
    bool peer_possible;              /* there is something to serve https with between members */
    bool client_in_use, peer_in_use; /* a listener of that kind has TLS */
    char *paths[4];                  /* made: client cert, key, peer cert, key; or NULL */
};

/* Makes what is to be made, in <data-dir>/fixtures/client and /peer as etcd does. */
MUST_CHECK err_t server_tls_open(const struct config *c, char *report, size_t report_size, struct server_tls *out);
void server_tls_close(struct server_tls *t);

#endif
