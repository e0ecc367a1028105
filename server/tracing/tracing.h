/* tracing -- what clients ask of this member, told to an OpenTelemetry collector
 * (--enable-distributed-tracing).
 *
 *   gRPC's loop    a call begins: is it looked at? ─► its message: what is asked ─► its end: the spans as bytes
 *                                                                                          │ a queue with an end
 *   own thread     every 5 s, or when there are 512: one request over gRPC ◄───────────────┘
 *
 * Spans are named as etcd names them (docs/etcd/http-and-ops.md 6): one for the call,
 * `etcdserverpb.KV/Put`, and one for what the member does, `put`. The client decides with a
 * `traceparent` that says "sampled" or not; without one --distributed-tracing-sampling-rate
 * does.
 *
 * A collector that is slow, silent or away costs nobody anything: what the queue does not hold,
 * and what could not be sent, is dropped and counted. */
#ifndef ORLOP_SERVER_TRACING_H
#define ORLOP_SERVER_TRACING_H

#include "server/config/config.h"
#include "server/net/grpc/grpc.h"

struct tracing;

struct tracing *tracing_open(const struct config *c, struct logger *logger); /* NULL: it is off */
const struct grpc_tracer *tracing_tracer(const struct tracing *t);           /* NULL for NULL */
/* after the loop; sends what is there, within a second; NULL is fine */
void tracing_close(struct tracing *t);

struct tracing_stats {
    uint64_t sent, dropped; /* spans */
};
struct tracing_stats tracing_stats(struct tracing *t); /* zeros for NULL */

#endif
