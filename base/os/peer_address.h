/* peer_address -- the remote end of a socket, as text. */
#ifndef ORLOP_BASE_OS_PEER_ADDRESS_H
#define ORLOP_BASE_OS_PEER_ADDRESS_H

enum { PEER_ADDRESS_BYTES = 56 };

/* "host:port". As in etcd's log, "@" stands for a Unix socket. "": the peer has gone. Returns `out`. */
const char *peer_address(int fd, char out[PEER_ADDRESS_BYTES]);

#endif
