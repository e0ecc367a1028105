/* resolve -- getaddrinfo() that resolves localhost even without an entry in /etc/hosts.
 *
 * RFC 6761 6.3 defines localhost and all its subdomains as the loopback addresses. But the system resolver reads that
 * from /etc/hosts, which a scratch container lacks. A result from the system resolver takes precedence. */
#ifndef ORLOP_BASE_RESOLVE_H
#define ORLOP_BASE_RESOLVE_H

#include <netdb.h>

/* As getaddrinfo(): 0, or an error for gai_strerror(). */
int resolve(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out);
/* The fallback alone, for a caller whose own lookup has failed. EAI_NONAME: `host` is not a localhost name. */
int resolve_localhost(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out);

#endif
