#include "server/metrics/metrics_text.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"

enum { DIGITS_MAX = 17, EXPONENT_MIN = -4, EXPONENT_MAX = 6 };

const char *metrics_number(double v, char *out)
{
    char digits[DIGITS_MAX + 16];
    int precision = 0, exponent;

    if (isnan(v))
        return strcpy(out, "NaN");
    if (isinf(v))
        return strcpy(out, v > 0 ? "+Inf" : "-Inf");
    if (v == 0)
        return strcpy(out, "0");
    do
        snprintf(digits, sizeof digits, "%.*e", precision, v);
    while (strtod(digits, NULL) != v && ++precision < DIGITS_MAX);
    exponent = atoi(strchr(digits, 'e') + 1);
    if (exponent < EXPONENT_MIN || exponent >= EXPONENT_MAX)
        return strcpy(out, digits);
    snprintf(out, METRICS_NUMBER_BYTES, "%.*f", precision > exponent ? precision - exponent : 0, v);
    return out;
}

const char *metrics_integer(int64_t v, char *out)
{
    return metrics_number((double)v, out);
}

void metric_label(struct buf *labels, const char *name, struct bytes value)
{
    if (labels->len > 0)
        buf_append_byte(labels, ',');
    buf_printf(labels, "%s=\"", name);
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] == '\n') {
            buf_append_str(labels, "\\n");
            continue;
        }
        if (value.data[i] == '\\' || value.data[i] == '"')
            buf_append_byte(labels, '\\');
        buf_append_byte(labels, value.data[i]);
    }
    buf_append_byte(labels, '"');
}

void metrics_heading(struct buf *out, const char *name, const char *type, const char *help)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void metrics_sample(struct buf *out, const char *name, const char *labels, const char *value)
{
    if (*labels == '\0')
        buf_printf(out, "%s %s\n", name, value);
    else
        buf_printf(out, "%s{%s} %s\n", name, labels, value);
}

/* --- gRPC --- */

static const char *const code_names[GRPC_CODE_COUNT] = {
    "OK",       "Canceled",        "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",   "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",      "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated",
};
static const char *const kind_names[] = {
    [GRPC_UNARY] = "unary", [GRPC_SERVER_STREAM] = "server_stream", [GRPC_BIDI] = "bidi_stream"};

static const double handling_bounds[] = {.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10};

static void append_method_labels(struct buf *out, const struct grpc_method *m)
{
    buf_printf(out, "grpc_method=\"%s\",grpc_service=\"%s\",grpc_type=\"%s\"", m->name, m->service,
               kind_names[m->kind]);
}

static void render_grpc_counter(const struct metrics_grpc *g, size_t offset, const char *name, const char *help,
                                struct buf *out)
{
    char text[METRICS_NUMBER_BYTES];

    metrics_heading(out, name, "counter", help);
    for (size_t i = 0; i < g->count; i++) {
        const void *value = (const char *)&g->stats[i] + offset;

        buf_printf(out, "%s{", name);
        append_method_labels(out, &g->methods[i]);
        buf_printf(out, "} %s\n", metrics_integer((int64_t)*(const uint64_t *)value, text));
    }
}

static void render_grpc_handled(const struct metrics_grpc *g, struct buf *out)
{
    char text[METRICS_NUMBER_BYTES];

    metrics_heading(out, "grpc_server_handled_total", "counter", "RPCs completed, by status code.");
    for (size_t i = 0; i < g->count; i++) {
        for (size_t code = 0; code < GRPC_CODE_COUNT; code++) {
            buf_printf(out, "grpc_server_handled_total{grpc_code=\"%s\",", code_names[code]);
            append_method_labels(out, &g->methods[i]);
            buf_printf(out, "} %s\n", metrics_integer((int64_t)g->stats[i].handled[code], text));
        }
    }
}

static void render_grpc_seconds(const struct metrics_grpc *g, struct buf *out)
{
    static const char name[] = "grpc_server_handling_seconds";
    char text[METRICS_NUMBER_BYTES], number[METRICS_NUMBER_BYTES];

    metrics_heading(out, name, "histogram", "RPC latency, in seconds.");
    for (size_t i = 0; i < g->count; i++) {
        const uint64_t *buckets = g->stats[i].seconds_buckets; /* cumulative already */

        for (size_t b = 0; b <= ARRAY_LEN(handling_bounds); b++) {
            buf_printf(out, "%s_bucket{", name);
            append_method_labels(out, &g->methods[i]);
            buf_printf(out, ",le=\"%s\"} %s\n",
                       b < ARRAY_LEN(handling_bounds) ? metrics_number(handling_bounds[b], text) : "+Inf",
                       metrics_integer((int64_t)buckets[b], number));
        }
        buf_printf(out, "%s_sum{", name);
        append_method_labels(out, &g->methods[i]);
        buf_printf(out, "} %s\n%s_count{", metrics_number(g->stats[i].seconds_sum, text), name);
        append_method_labels(out, &g->methods[i]);
        buf_printf(out, "} %s\n", metrics_integer((int64_t)buckets[ARRAY_LEN(handling_bounds)], number));
    }
}

void metrics_render_grpc(const struct metrics_grpc *g, struct buf *out)
{
    render_grpc_handled(g, out);
    if (g->histograms)
        render_grpc_seconds(g, out);
    render_grpc_counter(g, offsetof(struct grpc_method_stats, received), "grpc_server_msg_received_total",
                        "Messages received.", out);
    render_grpc_counter(g, offsetof(struct grpc_method_stats, sent), "grpc_server_msg_sent_total", "Messages sent.",
                        out);
    render_grpc_counter(g, offsetof(struct grpc_method_stats, started), "grpc_server_started_total", "RPCs started.",
                        out);
}

/* --- the process --- */

static void render_process(struct buf *out, const char *name, const char *type, double value, const char *help)
{
    char text[METRICS_NUMBER_BYTES];

    metrics_heading(out, name, type, help);
    metrics_sample(out, name, "", metrics_number(value, text));
}

static void render_go(struct buf *out, const char *names, const char *type, double value)
{
    char name[64];

    for (size_t len; *names != '\0'; names += len + (names[len] == ' ')) {
        len = strcspn(names, " ");
        snprintf(name, sizeof name, "%.*s", (int)len, names);
        render_process(out, name, type, value, "For compatibility with etcd dashboards: orlop has no Go runtime.");
    }
}

void metrics_render_go(const struct process_stats *p, struct buf *out)
{
    static const char memory[] = "go_memstats_alloc_bytes go_memstats_heap_alloc_bytes go_memstats_heap_inuse_bytes "
                                 "go_memstats_heap_sys_bytes go_memstats_sys_bytes",
                      unused[] = "go_gc_gogc_percent go_gc_gomemlimit_bytes go_memstats_buck_hash_sys_bytes "
                                 "go_memstats_gc_sys_bytes go_memstats_heap_idle_bytes go_memstats_heap_objects "
                                 "go_memstats_heap_released_bytes go_memstats_last_gc_time_seconds "
                                 "go_memstats_mcache_inuse_bytes go_memstats_mcache_sys_bytes "
                                 "go_memstats_mspan_inuse_bytes go_memstats_mspan_sys_bytes go_memstats_next_gc_bytes "
                                 "go_memstats_other_sys_bytes go_memstats_stack_inuse_bytes "
                                 "go_memstats_stack_sys_bytes promhttp_metric_handler_requests_in_flight",
                      never[] = "go_memstats_alloc_bytes_total go_memstats_frees_total go_memstats_mallocs_total "
                                "promhttp_metric_handler_requests_total";

    metrics_heading(out, "go_gc_duration_seconds", "summary",
                    "For compatibility with etcd dashboards: orlop has no garbage collector.");
    buf_printf(out, "go_gc_duration_seconds_sum 0\ngo_gc_duration_seconds_count 0\n");
    metrics_heading(out, "go_info", "gauge", "For compatibility with etcd dashboards: orlop has no Go runtime.");
    metrics_sample(out, "go_info", "version=\"none\"", "1");
    render_go(out, "go_goroutines go_sched_gomaxprocs_threads go_threads", "gauge", (double)p->thread_count);
    render_go(out, memory, "gauge", (double)p->resident_bytes);
    render_go(out, unused, "gauge", 0);
    render_go(out, never, "counter", 0);
}

void metrics_render_process(const struct process_stats *p, struct buf *out)
{
    render_process(out, "process_cpu_seconds_total", "counter", p->cpu_seconds, "CPU seconds used, user and system.");
    render_process(out, "process_max_fds", "gauge", (double)p->fd_limit, "Limit on open file descriptors.");
    render_process(out, "process_network_receive_bytes_total", "counter", (double)p->received_bytes,
                   "IP bytes received in the process's network namespace.");
    render_process(out, "process_network_transmit_bytes_total", "counter", (double)p->sent_bytes,
                   "IP bytes sent in the process's network namespace.");
    render_process(out, "process_open_fds", "gauge", (double)p->fd_count, "Open file descriptors.");
    render_process(out, "process_resident_memory_bytes", "gauge", (double)p->resident_bytes, "Resident memory.");
    render_process(out, "process_start_time_seconds", "gauge", p->start_seconds, "Process start time, as Unix time.");
    render_process(out, "process_virtual_memory_bytes", "gauge", (double)p->virtual_bytes, "Virtual memory.");
    render_process(out, "process_virtual_memory_max_bytes", "gauge", p->virtual_max, "Virtual memory limit.");
}
