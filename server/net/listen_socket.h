/* listen_socket -- binds a listening socket for a URL. */
#ifndef ORLOP_SERVER_NET_LISTEN_SOCKET_H
#define ORLOP_SERVER_NET_LISTEN_SOCKET_H

#include <stdbool.h>
#include <stddef.h>

struct listen_socket_options {
    const char *url;
    bool reuse_port;
    const int *siblings; /* bound sockets that serve the same, and so may overlap with this one */
    size_t sibling_count;
};

/* -1: `report` says which address failed and why. */
int listen_socket_open(const struct listen_socket_options *o, char *report, size_t report_size);
/* Whether the host of this URL is an IP address that this machine does not have. A name is not resolved. */
bool listen_socket_is_foreign(const char *url);

#endif
