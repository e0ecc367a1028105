/* endpoint -- the URL at which other clients reach an embedded server. */
#ifndef ORLOP_CLIENT_EMBEDDED_ENDPOINT_H
#define ORLOP_CLIENT_EMBEDDED_ENDPOINT_H

#include <stdbool.h>
#include <stddef.h>

struct config;
struct server_ports;

/* Removes SOCKET_PLACEHOLDER_URL from the client URLs. */
void endpoint_drop_placeholders(struct config *c);
/* Listens in `dir`, for this user only, and makes that the listener for clients. False: `dir` cannot hold a socket. */
bool endpoint_add_socket(struct config *c, struct server_ports *ports, const char *dir);
/* The same in the data directory, but the client URLs stay as they are. Its descriptor must stay open until the ports
 * are closed. False: see errno. */
bool endpoint_add_unlisted_socket(struct config *c, struct server_ports *ports, int dir_fd);
/* Replaces port 0 in the client URLs by the ports that the kernel chose. */
void endpoint_fill_ports(struct config *c, const struct server_ports *ports);
/* The URL of a TCP listener that the flags configure, preferably an advertised one; NULL: there is none. Borrowed from `c`. */
const char *endpoint_configured(const struct config *c);
/* Listens on a loopback port that the kernel chooses. Returns the socket, or -1 with errno set. */
int endpoint_listen(char *url, size_t url_size);

#endif
