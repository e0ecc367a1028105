/* auth_log_name -- the name of a user or role as a log field. Clients choose these names, so their length is limited. */
#ifndef ORLOP_SERVER_AUTH_AUTH_LOG_NAME_H
#define ORLOP_SERVER_AUTH_AUTH_LOG_NAME_H

#include "base/bytes.h"

enum { AUTH_LOG_NAME_BYTES = 256 };

/* A long name is cut and ends with "...". A zero byte, and a byte that is not UTF-8, is written as \xNN. Returns `out`. */
const char *auth_log_name(struct bytes name, char out[AUTH_LOG_NAME_BYTES]);

#endif
