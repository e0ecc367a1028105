/* lease_date -- when a lease ends by the wall clock, as its stored row says (server/apply/clock_reading.h). */
#ifndef ORLOP_SERVER_BUILDER_LEASE_DATE_H
#define ORLOP_SERVER_BUILDER_LEASE_DATE_H

#include "base/bytes.h"

struct lease_date { /* zeroed: the row is invalid */
    int64_t id, ttl_s;
    bool is_dated;
    uint64_t end_unix_ms; /* 0: it is undated, or was dated while the wall clock was not set */
};

struct lease_date lease_date_of_row(struct bytes row);
/* For a dump. It is rounded up, so that no key ends early. */
static inline int64_t lease_date_end_unix_s(struct lease_date date)
{
    return (int64_t)((date.end_unix_ms + 999) / 1000);
}

#endif
