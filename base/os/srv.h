/* srv -- looks up the SRV records of a domain with the system resolver, so /etc/resolv.conf and its options apply.
 *
 * The response is untrusted input: an invalid host name is an error, and so are more than SRV_RECORDS_MAX records. */
#ifndef ORLOP_BASE_SRV_H
#define ORLOP_BASE_SRV_H

#include "base/arena.h"
#include "base/err.h"

enum { SRV_RECORDS_MAX = 256 };

struct srv_record {
    const char *host; /* without the trailing dot */
    uint16_t port;
};

/* The records of _SERVICE._tcp.DOMAIN, in the order of the response, allocated in `arena`. An empty result or a refused
 * query is not an error. Blocks on DNS. On error `report` says why. */
MUST_CHECK err_t srv_look_up(struct arena *arena, const char *service, const char *domain, char *report,
                             size_t report_size, const struct srv_record **out, size_t *count);
/* The same from the bytes of a DNS response. On error *count is unchanged. */
MUST_CHECK err_t srv_decode(struct arena *arena, struct bytes answer, const struct srv_record **out, size_t *count);

#endif
