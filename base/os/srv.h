/* srv -- the SRV records of a domain, asked for with the system's resolver: /etc/resolv.conf and
 * its options count.
 *
 * What comes is believed as little as anything from the network: a name that is no host name is
 * an error, and so is a list without an end. */
#ifndef ORLOP_BASE_SRV_H
#define ORLOP_BASE_SRV_H

#include "base/arena.h"
#include "base/err.h"

enum { SRV_RECORDS_MAX = 256 };

struct srv_record {
    const char *host; /* without the dot at the end */
    uint16_t port;
};

/* Those of _SERVICE._tcp.DOMAIN, in the order of the answer; none is no error, and neither is a refusal. They live in
 * `arena`. Waits for DNS. `report` says what went wrong. */
MUST_CHECK err_t srv_look_up(struct arena *arena, const char *service, const char *domain, char *report,
                             size_t report_size, const struct srv_record **out, size_t *count);
/* The same from the bytes of an answer. On error *count is untouched. */
MUST_CHECK err_t srv_decode(struct arena *arena, struct bytes answer, const struct srv_record **out, size_t *count);

#endif
