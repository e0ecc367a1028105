/* rfc3339 -- a timestamp as programs write it: 2026-01-31T12:00:00Z, 2026-01-31T13:00:00.123456789+01:00. */
#ifndef ORLOP_BASE_ENCODING_RFC3339_H
#define ORLOP_BASE_ENCODING_RFC3339_H

#include <stdbool.h>
#include <time.h>

/* One without a zone is in UTC. False: it is something else, or before 1970. */
bool rfc3339_parse(const char *text, struct timespec *out);

#endif
