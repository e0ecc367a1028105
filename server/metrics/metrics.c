#include "server/metrics/metrics.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "server/metrics/metrics_text.h"
#include "server/metrics/process_stats.h"

struct family {
    const char *name;
    enum metric_type type;
    double first; /* histogram: bound of the first bucket; the others double it */
    uint32_t bucket_count;
    const char *help;
};

#define IDLE "Always 0: orlop does not have this operation, or does not measure it separately."

static const struct family families[] = {
#define METRIC_ROW(id, n, t, f, c, h) [METRIC_##id] = {n, METRIC_##t, f, c, h},
    METRIC_LIST(METRIC_ROW) METRIC_IDLE_LIST(METRIC_ROW)
#undef METRIC_ROW
};

struct metric_series {
    char *labels;
    struct metric_series *next;        /* of the family, by labels */
    _Atomic int64_t value;             /* counter, gauge */
    struct histogram own;              /* in 1e-9 of the family's unit */
    const struct histogram *histogram; /* `own`, or one that is kept elsewhere */
};

struct metrics {
    pthread_mutex_t lock; /* for the lists, not for the values */
    struct {
        struct metric_series *series;
        size_t count;
    } families[METRIC_ID_COUNT];
    enum metric_id order[METRIC_ID_COUNT]; /* by name */
};

/* --- making and updating --- */

static int by_name(const void *a, const void *b)
{
    return strcmp(families[*(const enum metric_id *)a].name, families[*(const enum metric_id *)b].name);
}

struct metrics *metrics_new(void)
{
    struct metrics *m = mem_zalloc(sizeof *m);

    pthread_mutex_init(&m->lock, NULL);
    for (size_t i = 0; i < METRIC_ID_COUNT; i++) {
        assert(families[i].bucket_count <= HISTOGRAM_BUCKETS_MAX);
        m->order[i] = (enum metric_id)i;
    }
    qsort(m->order, METRIC_ID_COUNT, sizeof m->order[0], by_name);
    for (enum metric_id id = METRIC_IDLE_FIRST; id < METRIC_ID_COUNT; id++)
        metrics_series(m, id, "");
    return m;
}

void metrics_free(struct metrics *m)
{
    if (m == NULL)
        return;
    for (size_t i = 0; i < METRIC_ID_COUNT; i++) {
        while (m->families[i].series != NULL) {
            struct metric_series *s = m->families[i].series;

            m->families[i].series = s->next;
            mem_free(s->labels);
            mem_free(s);
        }
    }
    pthread_mutex_destroy(&m->lock);
    mem_free(m);
}

static struct metric_series *new_series(const struct family *f, const char *labels)
{
    struct metric_series *s = mem_zalloc(sizeof *s);

    s->labels = mem_strdup(labels);
    histogram_init(&s->own, (uint64_t)(f->first * 1e9), f->bucket_count, HISTOGRAM_SECONDS);
    s->histogram = &s->own;
    return s;
}

struct metric_series *metrics_series(struct metrics *m, enum metric_id id, const char *labels)
{
    struct metric_series **at, *s;

    pthread_mutex_lock(&m->lock);
    at = &m->families[id].series;
    while (*at != NULL && strcmp((*at)->labels, labels) < 0)
        at = &(*at)->next;
    s = *at;
    if (s == NULL || strcmp(s->labels, labels) != 0) {
        if (m->families[id].count == METRIC_SERIES_MAX) {
            s = m->families[id].series;
        } else {
            s = new_series(&families[id], labels);
            s->next = *at;
            *at = s;
            m->families[id].count++;
        }
    }
    pthread_mutex_unlock(&m->lock);
    return s;
}

void metric_set(struct metric_series *s, int64_t value)
{
    atomic_store_explicit(&s->value, value, memory_order_relaxed);
}

void metric_add(struct metric_series *s, uint64_t n)
{
    atomic_fetch_add_explicit(&s->value, (int64_t)n, memory_order_relaxed);
}

void metrics_attach(struct metrics *m, enum metric_id id, const char *labels, const struct histogram *histogram)
{
    assert(histogram->buckets == families[id].bucket_count);
    metrics_series(m, id, labels)->histogram = histogram;
}

void metrics_set(struct metrics *m, enum metric_id id, const char *labels, int64_t value)
{
    metric_set(metrics_series(m, id, labels), value);
}

void metrics_clear(struct metrics *m, enum metric_id id)
{
    pthread_mutex_lock(&m->lock);
    for (struct metric_series *s = m->families[id].series; s != NULL; s = s->next)
        metric_set(s, 0);
    pthread_mutex_unlock(&m->lock);
}

/* --- rendering --- */

static void render_histogram(struct buf *out, const struct family *f, const struct metric_series *s)
{
    const char *comma = *s->labels == '\0' ? "" : ",", *open = *s->labels == '\0' ? "" : "{",
               *close = *s->labels == '\0' ? "" : "}";
    const struct histogram *h = s->histogram;
    double bound = f->first;
    uint64_t total = 0;
    char number[METRICS_NUMBER_BYTES], text[METRICS_NUMBER_BYTES];

    for (uint32_t i = 0; i <= f->bucket_count; i++, bound *= 2) {
        total += atomic_load_explicit(&h->counts[i], memory_order_relaxed);
        buf_printf(out, "%s_bucket{%s%sle=\"%s\"} %s\n", f->name, s->labels, comma,
                   i < f->bucket_count ? metrics_number(bound, text) : "+Inf", metrics_integer((int64_t)total, number));
    }
    buf_printf(out, "%s_sum%s%s%s %s\n", f->name, open, s->labels, close,
               metrics_number((double)atomic_load_explicit(&h->sum, memory_order_relaxed) / h->unit, text));
    buf_printf(out, "%s_count%s%s%s %s\n", f->name, open, s->labels, close, metrics_integer((int64_t)total, number));
}

static const char *value_text(int64_t value, char *text)
{
    return value == METRIC_NAN ? "NaN" : value == METRIC_INFINITE ? "+Inf" : metrics_integer(value, text);
}

static void render_family(struct buf *out, const struct family *f, const struct metric_series *s)
{
    static const char *const types[] = {"counter", "gauge", "histogram"};
    char text[METRICS_NUMBER_BYTES];

    if (s == NULL)
        return;
    metrics_heading(out, f->name, types[f->type], f->help);
    for (; s != NULL; s = s->next) {
        if (f->type == METRIC_HISTOGRAM)
            render_histogram(out, f, s);
        else
            metrics_sample(out, f->name, s->labels,
                           value_text(atomic_load_explicit(&s->value, memory_order_relaxed), text));
    }
}

static void set_process_gauges(struct metrics *m, const struct process_stats *p)
{
    metrics_set(m, METRIC_FD_LIMIT, "", (int64_t)p->fd_limit);
    metrics_set(m, METRIC_FD_USED, "", (int64_t)p->fd_count);
}

void metrics_render(struct metrics *m, const struct metrics_grpc *grpc, struct buf *out)
{
    struct process_stats process;
    bool go_done = false, grpc_done = grpc == NULL;

    process_stats_read(&process);
    set_process_gauges(m, &process);
    pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < METRIC_ID_COUNT; i++) {
        enum metric_id id = m->order[i];

        if (!go_done && strcmp(families[id].name, "go_") > 0) {
            metrics_render_go(&process, out);
            go_done = true;
        }
        if (!grpc_done && strcmp(families[id].name, "grpc_") > 0) {
            metrics_render_grpc(grpc, out);
            grpc_done = true;
        }
        render_family(out, &families[id], m->families[id].series);
    }
    pthread_mutex_unlock(&m->lock);
    metrics_render_process(&process, out);
}
