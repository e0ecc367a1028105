/* tracing_private -- what the files of tracing share. */
#ifndef ORLOP_SERVER_TRACING_PRIVATE_H
#define ORLOP_SERVER_TRACING_PRIVATE_H

#include "proto/pb.h"
#include "server/tracing/tracing.h"
#include "trace.pb-c.h"

enum { TRACING_ATTRIBUTES_MAX = 8, TRACING_TEXT_BYTES_MAX = 1024 /* of a key */ };

struct tracing_attributes {
    Otlp__Attribute rows[TRACING_ATTRIBUTES_MAX];
    Otlp__Value values[TRACING_ATTRIBUTES_MAX];
    Otlp__Attribute *list[TRACING_ATTRIBUTES_MAX];
    size_t count;
};
/* A copy that is valid UTF-8, at most TRACING_TEXT_BYTES_MAX long, with a NUL after it. */
ProtobufCBinaryData tracing_utf8(struct arena *arena, struct bytes value);
void tracing_text(struct tracing_attributes *a, struct arena *arena, const char *key, struct bytes value);
void tracing_number(struct tracing_attributes *a, const char *key, int64_t value);
void tracing_truth(struct tracing_attributes *a, const char *key, bool value);

/* tracing_request.c: the name and attributes of a request's inner span. NULL: it has none. *proposes: the request goes
 * through the Raft log. */
const char *tracing_request(const struct grpc_method *m, struct arena *arena, struct bytes message,
                            struct tracing_attributes *out, bool *proposes);

/* tracing_resource.c: the attributes of OTEL_RESOURCE_ATTRIBUTES, and those of the flags, which win. */
Otlp__Resource *tracing_resource(const struct config *c, struct logger *logger, struct arena *arena);

/* tracing_export.c: the queue and the thread. */
struct exporter;
struct exporter *exporter_new(const struct config *c, struct logger *logger);
void exporter_add(struct exporter *e, const Otlp__Span *span); /* copies */
struct tracing_stats exporter_stats(struct exporter *e);
void exporter_free(struct exporter *e);

#endif
