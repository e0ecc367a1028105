/* gzip -- whole messages in and out. */
#ifndef ORLOP_SERVER_NET_GZIP_H
#define ORLOP_SERVER_NET_GZIP_H

#include "base/buf.h"
#include "base/err.h"

/* Appends the decompressed bytes to `out`. ERR_TOO_LARGE: more than `max`; ERR_MALFORMED: *why says what failed and how, in the
 * reference's words. */
MUST_CHECK err_t gzip_decode(struct bytes in, size_t max, struct buf *out, const char **why);
void gzip_encode(struct bytes in, struct buf *out);

#endif
