/* address -- tests of a network address from this host: whether it can be bound, and whether a program listens there. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_ADDRESS_H
#define ORLOP_CMD_ORLOPCTL_HOST_ADDRESS_H

#include <stdbool.h>

int address_open_socket(const char *host, const char *port, bool binds); /* or connects; with timeouts. -1: see errno */
bool address_port_is_free(const char *address, const char *port);
bool address_can_bind(const char *address);
bool address_is_dns_name(const char *address);
bool address_listens(const char *url);

#endif
