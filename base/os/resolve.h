/* resolve -- getaddrinfo(), for which localhost is this machine also where nobody says so.
 *
 * RFC 6761 6.3 has it so: localhost and all names below it are the loopback addresses. But the
 * system reads that from /etc/hosts, and a container made from nothing has none. What the system
 * does know comes first. */
#ifndef ORLOP_BASE_RESOLVE_H
#define ORLOP_BASE_RESOLVE_H

#include <netdb.h>

/* As getaddrinfo(): 0, or an error for gai_strerror(). */
int resolve(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out);
/* For whoever has asked otherwise and got no answer. EAI_NONAME: `host` is no such name. */
int resolve_localhost(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out);

#endif
