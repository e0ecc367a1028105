#include "server/log/log.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>

#include "base/fnv.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "server/log/log_format.h"
#include "server/log/log_outputs.h"
#include "server/log/log_queue.h"

enum {
    /* different messages told apart; more share a count, as in etcd's logger */
    SAMPLE_SLOTS = 512,
    SAMPLE_FIRST = 100,      /* of a second */
    SAMPLE_THEREAFTER = 100, /* one in so many */
    LAST_WRITE_MS = 1000,    /* of LOG_EXIT_WAIT_MS, for the line that an output has already taken */
};

struct log {
    struct logger logger;
    bool console;
    bool is_stopped;
    struct log_queue **queues; /* one for each output */
    size_t queue_count;
    pthread_mutex_t lock; /* for the samples, and the same order in all queues */
    struct sample {
        int64_t second;
        uint64_t count;
    } samples[SAMPLE_SLOTS];
};

struct logger *log_logger(struct log *l)
{
    return &l->logger;
}

static bool is_sampled_away(struct log *l, const struct log_line *line)
{
    const uint64_t hash = fnv_hash(bytes_str(line->msg)) + line->level;
    struct sample *s = &l->samples[(hash >> 32 ^ hash) % SAMPLE_SLOTS];

    if (s->second != line->time.tv_sec) {
        s->second = line->time.tv_sec;
        s->count = 0;
    }
    s->count++;
    return s->count > SAMPLE_FIRST && (s->count - SAMPLE_FIRST) % SAMPLE_THEREAFTER != 0;
}

void log_add_formatted(struct log *l, enum log_level level, const char *line)
{
    for (size_t i = 0; i < l->queue_count; i++)
        log_queue_add(l->queues[i], level, bytes_str(line));
}

static void write_line(struct logger *logger, enum log_level level, const char *caller, const char *msg,
                       const struct log_field *fields, size_t count)
{
    struct log *l = (struct log *)(void *)((char *)logger - offsetof(struct log, logger));
    struct log_line line = {.level = level, .caller = caller, .msg = msg, .fields = fields, .count = count};
    struct buf text = {0};
    int saved = errno; /* a log line must not change what the caller is about to look at */

    line.time = clock_unix();
    pthread_mutex_lock(&l->lock);
    if (!is_sampled_away(l, &line)) {
        if (l->console)
            log_format_console(&text, &line);
        else
            log_format_json(&text, &line);
        text.data[text.len - 1] = '\0';
        log_add_formatted(l, level, (const char *)text.data);
    }
    pthread_mutex_unlock(&l->lock);
    buf_deinit(&text);
    errno = saved;
}

bool log_output_is_path(const char *output)
{
    return strcmp(output, "default") != 0 && strcmp(output, "stderr") != 0 && strcmp(output, "stdout") != 0 &&
           strcmp(output, "systemd/journal") != 0;
}

static err_t parse_rotation(const struct log_options *o, struct log_rotation *rotation, char *report,
                            size_t report_size)
{
    size_t paths = 0;

    for (size_t i = 0; i < o->output_count; i++)
        paths += log_output_is_path(o->outputs[i]);
    if (paths != 1) {
        snprintf(report, report_size,
                 "--log-outputs requires a single file path when --log-rotate-config-json is defined");
        return ERR_CONFIG;
    }
    return log_rotation_parse(o->rotation, rotation, report, report_size);
}

static err_t add_queue(struct log *l, struct log_output output, char *report, size_t report_size)
{
    const err_t err = log_queue_open(output, l->console, &l->queues[l->queue_count]);

    if (err == OK)
        l->queue_count++;
    else
        snprintf(report, report_size, "cannot start a thread: %s", err_text(err));
    return err;
}

err_t log_open(const struct log_options *o, char *report, size_t report_size, struct log **out)
{
    struct log *l;
    struct log_rotation rotation;
    err_t err = OK;

    assert(o->sink.write == NULL || o->rotation == NULL);
    if (o->rotation != NULL)
        err = parse_rotation(o, &rotation, report, report_size);
    if (err != OK)
        return err;
    l = mem_zalloc(sizeof *l);
    l->logger = (struct logger){.level = o->level, .write = write_line};
    l->console = o->console;
    pthread_mutex_init(&l->lock, NULL);
    l->queues = (struct log_queue **)mem_zalloc((o->output_count + 1) * sizeof(struct log_queue *));
    if (o->sink.write != NULL)
        err = add_queue(l, o->sink, report, report_size);
    for (size_t i = 0; i < o->output_count && err == OK; i++) {
        struct log_output output;

        err = log_output_open(o->outputs[i], o->rotation == NULL ? NULL : &rotation, report, report_size, &output);
        if (err == OK)
            err = add_queue(l, output, report, report_size);
    }
    if (err != OK) {
        log_close(l);
        return err;
    }
    *out = l;
    return OK;
}

/* Returns the time that is left. */
static unsigned flush_queues(const struct log *l, unsigned budget_ms)
{
    for (size_t i = 0; i < l->queue_count; i++)
        log_queue_flush(l->queues[i], &budget_ms);
    return budget_ms;
}

void log_flush(const struct log *l, unsigned timeout_ms)
{
    if (l != NULL)
        flush_queues(l, timeout_ms);
}

void log_stop(struct log *l)
{
    unsigned budget_ms;

    if (l == NULL || l->is_stopped)
        return;
    l->is_stopped = true;
    budget_ms = flush_queues(l, LOG_EXIT_WAIT_MS - LAST_WRITE_MS) + LAST_WRITE_MS;
    for (size_t i = 0; i < l->queue_count; i++)
        log_queue_stop(l->queues[i]);
    for (size_t i = 0; i < l->queue_count; i++)
        log_queue_join(l->queues[i], &budget_ms);
}

void log_close(struct log *l)
{
    if (l == NULL)
        return;
    log_stop(l);
    for (size_t i = 0; i < l->queue_count; i++)
        log_queue_free(l->queues[i]);
    mem_free((void *)l->queues);
    pthread_mutex_destroy(&l->lock);
    mem_free(l);
}
