/* grpc_text -- the small text formats of gRPC over HTTP/2. Everything is built in the arena given. */
#ifndef ORLOP_SERVER_NET_GRPC_TEXT_H
#define ORLOP_SERVER_NET_GRPC_TEXT_H

#include "base/arena.h"
#include "base/err.h"

/* grpc-message: bytes outside 0x20..0x7e and '%' become %XX; cut behind a character when that is longer than `bytes_max`.
 * Returns `text` itself, or its beginning, when nothing has to change. */
struct bytes grpc_percent_encode(struct arena *a, struct bytes text, size_t bytes_max);
/* grpc-timeout: 1 to 8 digits and a unit, in milliseconds rounded up. On error *why is the reference's text. */
MUST_CHECK err_t grpc_timeout_decode(struct arena *a, struct bytes value, uint64_t *ms, const char **why);
/* Standard base64, padded or not as the reference takes it. On error *why is the reference's text. */
MUST_CHECK err_t grpc_base64_check(struct arena *a, struct bytes value, const char **why);
/* In double quotes, with Go's escapes. */
const char *grpc_quote(struct arena *a, struct bytes text);
const char *grpc_printf(struct arena *a, const char *format, ...) __attribute__((format(printf, 2, 3), nonnull(2)));

#endif
