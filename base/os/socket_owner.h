/* socket_owner -- the user at the other end of a loopback TCP connection over IPv4, from the kernel's sock_diag(7). */
#ifndef ORLOP_BASE_OS_SOCKET_OWNER_H
#define ORLOP_BASE_OS_SOCKET_OWNER_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns a netlink socket for socket_owner_find(), after a trial with this listening socket. -1, with errno set: the
 * kernel or a sandbox does not support the query. */
int socket_owner_open(int listening);
/* False: the other end of the connection `fd` is not an open, connected socket of this network namespace. */
bool socket_owner_find(int diag, int fd, uid_t *out);

#endif
