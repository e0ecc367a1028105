/* tracing -- exports client requests as spans to an OpenTelemetry collector (--enable-distributed-tracing).
 *
 *   gRPC loop      call begins: sampled? ─► message: record its attributes ─► call ends: encode the spans
 *                                                                                          │ bounded queue
 *   own thread     every 5 s, or at 512 spans: one gRPC request ◄──────────────────────────┘
 *
 * Spans have etcd's names (docs/etcd/http-and-ops.md 6): one for the call, `etcdserverpb.KV/Put`, and one for the
 * member's operation, `put`. The "sampled" flag of the client's `traceparent` decides whether a call is traced. Without
 * that header, --distributed-tracing-sampling-rate decides.
 *
 * A slow, unresponsive or unreachable collector delays no request. Spans that do not fit into the queue or cannot be
 * sent are dropped and counted. */
#ifndef ORLOP_SERVER_TRACING_H
#define ORLOP_SERVER_TRACING_H

#include "server/config/config.h"
#include "server/net/grpc/grpc.h"

struct tracing;

struct tracing *tracing_open(const struct config *c, struct logger *logger); /* NULL: it is off */
const struct grpc_tracer *tracing_tracer(const struct tracing *t);           /* NULL for NULL */
/* Call it after the loop has ended. Sends the queued spans, for at most a second. NULL is fine. */
void tracing_close(struct tracing *t);

struct tracing_stats {
    uint64_t sent, dropped; /* spans */
};
struct tracing_stats tracing_stats(struct tracing *t); /* zeros for NULL */

#endif
