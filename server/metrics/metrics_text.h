/* metrics_text -- pieces of Prometheus' text format that metrics.c puts together. */
#ifndef ORLOP_SERVER_METRICS_TEXT_H
#define ORLOP_SERVER_METRICS_TEXT_H

#include "server/metrics/metrics.h"
#include "server/metrics/process_stats.h"

enum { METRICS_NUMBER_BYTES = 40 };

/* The shortest text that reads back as `v`, as Go writes it: 0.001, 42, 1e+06. Fills and returns
 * `out`. */
const char *metrics_number(double v, char *out);
/* The same for a whole number: what Go writes for float64(v). */
const char *metrics_integer(int64_t v, char *out);

void metrics_heading(struct buf *out, const char *name, const char *type, const char *help);
/* `labels` without braces, may be "". */
void metrics_sample(struct buf *out, const char *name, const char *labels, const char *value);

void metrics_render_grpc(const struct metrics_grpc *grpc, struct buf *out);
/* The names of the Go runtime and its HTTP handler, which dashboards for etcd show: memory and threads of this process,
 * the rest 0. */
void metrics_render_go(const struct process_stats *p, struct buf *out);
void metrics_render_process(const struct process_stats *p, struct buf *out);

#endif
