/* server_ports -- the listening sockets of a member. They are bound once, and outlast its restarts inside the process:
 * each listener serves a duplicate, and connections that arrive in between wait in the listen queue. */
#ifndef ORLOP_SERVER_DRIVERS_SERVER_PORTS_H
#define ORLOP_SERVER_DRIVERS_SERVER_PORTS_H

#include <sys/stat.h>

#include "server/drivers/server_tls.h"
#include "server/net/listener.h"

enum { SERVER_PORTS_MAX = 64 };

enum port_use { PORT_PEERS, PORT_GRPC_AND_HTTP, PORT_GRPC, PORT_HTTP, PORT_METRICS };

struct server_port {
    const char *url;
    enum port_use use;
    bool also_secure;   /* the address is listed with and without TLS; the first bytes of a connection decide */
    bool trusted;       /* see struct server_socket */
    bool own_user_only; /* see struct listener_options */
};

struct server_ports { /* zeroed: none */
    struct server_port ports[SERVER_PORTS_MAX];
    int sockets[SERVER_PORTS_MAX];
    struct stat files[SERVER_PORTS_MAX]; /* of Unix sockets */
    size_t count, peer_count;            /* the peer ports come first, in the order of --listen-peer-urls */
};

/* `socket_mode` is for Unix sockets of clients; 0: what the umask allows. Borrows the URLs. Close also after an error. */
MUST_CHECK err_t server_ports_bind(const struct config *c, mode_t socket_mode, struct logger *logger, char *report,
                                   size_t report_size, struct server_ports *out);
void server_ports_add(struct server_ports *p, struct server_port port, int socket); /* takes a bound socket */
/* May be called again. It removes the file of a Unix socket, unless another has taken its path. */
void server_ports_close(struct server_ports *p);
/* For a port other than a peer's. The caller adds the handlers. */
struct listener_options server_port_options(const struct server_port *port, const int *socket, const struct config *c,
                                            const struct server_tls *tls);

#endif
