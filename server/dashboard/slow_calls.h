/* slow_calls -- the last requests that were slow enough for a warning in the log, with their first key and their client,
 * but without values. Any thread. */
#ifndef ORLOP_SERVER_DASHBOARD_SLOW_CALLS_H
#define ORLOP_SERVER_DASHBOARD_SLOW_CALLS_H

#include "server/net/grpc/grpc.h"

struct slow_calls;

struct slow_calls_viewer {
    bool sees_all;                                       /* every key, and the clients */
    bool (*may_read)(const void *ctx, struct bytes key); /* otherwise; NULL: no key */
    const void *ctx;
};

struct slow_calls *slow_calls_new(void);
void slow_calls_free(struct slow_calls *s); /* NULL is fine */
void slow_calls_note(struct slow_calls *s, const struct grpc_slow_call *call, struct bytes key, bool key_is_cut);
/* A list, newest first. "key" and "certificate" are in base64. */
void slow_calls_json(struct slow_calls *s, const struct slow_calls_viewer *viewer, struct buf *out);

#endif
