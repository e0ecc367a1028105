/* proxy -- which endpoints a client reaches through an HTTP proxy, by the rules of HTTPS_PROXY and NO_PROXY in etcdctl.
 *
 * A proxy is [http://][USER:PASSWORD@]HOST[:PORT]. It is used with and without TLS, but never for a Unix socket,
 * localhost or a loopback address. `no_proxy` is a comma-separated list of further exceptions:
 *
 *   *              every endpoint         example.com    that name and its subdomains
 *   10.0.0.1       that address           .example.com   only its subdomains; so does *.example.com
 *   10.0.0.0/8     that network           NAME:2379      a name or an address, only with that port */
#ifndef ORLOP_BASE_OS_PROXY_H
#define ORLOP_BASE_OS_PROXY_H

#include "base/buf.h"

/* `proxy` and `no_proxy` may be NULL. `url` is the endpoint's. */
bool proxy_applies(const char *proxy, const char *no_proxy, const char *url);
bool proxy_is_exempt(const char *no_proxy,
                     const char *url); /* by that list alone, so also a loopback address may not be */
/* Appends "http://HOST:PORT" and a 0 byte. Like etcdctl, it takes any scheme for http. */
void proxy_url(const char *proxy, struct buf *out);
struct bytes proxy_login(const char *proxy); /* USER:PASSWORD with percent escapes, or empty */
/* Appends the request for a tunnel to `authority`, which is HOST:PORT. */
void proxy_request(const char *proxy, const char *authority, struct buf *out);

#endif
