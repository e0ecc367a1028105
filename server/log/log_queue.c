#include "server/log/log_queue.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include "server/log/log_format.h"

enum { QUEUED_BYTES_MAX = 1 << 20, POLL_NS = 1000000, CHARGED_MS_MAX = 50 };

/* From malloc, because a stuck thread may outlive the allocator of a program that embeds the server. */
struct line {
    struct list link;
    enum log_level level;
    size_t bytes;
    char text[];
};

struct log_queue {
    struct log_output output;
    bool console;
    pthread_t thread;
    atomic_uint refs;                  /* the owner and the thread */
    _Atomic uint64_t added, delivered; /* lines */
    atomic_bool is_stopped;            /* set with the lock held */
    pthread_mutex_t lock;              /* of these: */
    pthread_cond_t changed;
    struct list lines;
    size_t bytes;
    uint64_t lost; /* since the last report of a loss */
};

/* --- with the lock held ----------------------------------------------------------------------- */

static void enqueue(struct log_queue *q, enum log_level level, struct bytes text)
{
    struct line *line = q->bytes < QUEUED_BYTES_MAX ? malloc(sizeof *line + text.len + 1) : NULL;

    if (line == NULL) {
        q->lost++;
        return;
    }
    *line = (struct line){.level = level, .bytes = text.len + 1};
    memcpy(line->text, text.data, text.len);
    line->text[text.len] = '\0';
    list_add_tail(&q->lines, &line->link);
    q->bytes += line->bytes;
    q->added++;
}

static void report_loss(struct log_queue *q)
{
    const struct log_field field = F_UINT("lost-lines", q->lost);
    const struct log_line line = {.level = LOG_ERROR,
                                  .time = clock_unix(),
                                  .caller = LOG_CALLER,
                                  .msg = "log lines were lost, because the log output was too slow",
                                  .fields = &field,
                                  .count = 1};
    struct buf text = {0};

    (q->console ? log_format_console : log_format_json)(&text, &line);
    q->lost = 0;
    enqueue(q, line.level, bytes_of(text.data, text.len - 1));
    buf_deinit(&text);
}

static void deliver_first(struct log_queue *q)
{
    struct line *line = LIST_ENTRY(q->lines.next, struct line, link);

    list_remove(&line->link);
    q->bytes -= line->bytes;
    if (q->lost > 0 && q->bytes < QUEUED_BYTES_MAX / 2)
        report_loss(q);
    pthread_mutex_unlock(&q->lock);
    q->output.write(q->output.ctx, line->level, line->text);
    q->delivered++;
    free(line);
    pthread_mutex_lock(&q->lock);
}

/* --- life ------------------------------------------------------------------------------------- */

static void destroy(struct log_queue *q)
{
    LIST_EACH_SAFE(it, next, &q->lines) {
        free(LIST_ENTRY(it, struct line, link));
    }
    pthread_cond_destroy(&q->changed);
    pthread_mutex_destroy(&q->lock);
    mem_free(q);
}

void log_queue_free(struct log_queue *q)
{
    if (atomic_fetch_sub(&q->refs, 1) == 1)
        destroy(q);
}

static void *run(void *arg)
{
    struct log_queue *q = arg;

    pthread_mutex_lock(&q->lock);
    while (!q->is_stopped) {
        if (list_empty(&q->lines))
            pthread_cond_wait(&q->changed, &q->lock);
        else
            deliver_first(q);
    }
    pthread_mutex_unlock(&q->lock);
    q->output.close(q->output.ctx);
    log_queue_free(q);
    return NULL;
}

err_t log_queue_open(struct log_output output, bool console, struct log_queue **out)
{
    struct log_queue *q = mem_zalloc(sizeof *q);
    err_t err;

    q->output = output;
    q->console = console;
    atomic_init(&q->refs, 2);
    pthread_mutex_init(&q->lock, NULL);
    pthread_cond_init(&q->changed, NULL);
    list_init(&q->lines);
    err = thread_start(&q->thread, run, q);
    if (err != OK) {
        output.close(output.ctx);
        destroy(q);
        return err;
    }
    pthread_setname_np(q->thread, "orlop-log");
    *out = q;
    return OK;
}

void log_queue_add(struct log_queue *q, enum log_level level, struct bytes line)
{
    pthread_mutex_lock(&q->lock);
    if (!q->is_stopped)
        enqueue(q, level, line);
    pthread_mutex_unlock(&q->lock);
    pthread_cond_signal(&q->changed);
}

/* Waiters poll, because a signal handler may not take a lock. The charge is limited, so that a pause of the whole
 * process does not count against the output. */
static void wait_briefly(unsigned *budget_ms)
{
    const uint64_t began_ms = clock_monotonic_ms();

    nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    *budget_ms = (unsigned)sub_or_zero(*budget_ms, min_u64(clock_monotonic_ms() - began_ms, CHARGED_MS_MAX));
}

void log_queue_flush(const struct log_queue *q, unsigned *budget_ms)
{
    /* The second pass is for the report of a loss, which is added while the queue drains. */
    for (int pass = 0; pass < 2; pass++) {
        const uint64_t added = q->added;

        while (q->delivered < added && !q->is_stopped && *budget_ms > 0)
            wait_briefly(budget_ms);
    }
}

void log_queue_stop(struct log_queue *q)
{
    pthread_mutex_lock(&q->lock);
    q->is_stopped = true;
    pthread_mutex_unlock(&q->lock);
    pthread_cond_signal(&q->changed);
}

void log_queue_join(struct log_queue *q, unsigned *budget_ms)
{
    assert(q->is_stopped);
    while (q->refs > 1 && *budget_ms > 0)
        wait_briefly(budget_ms);
    if (q->refs > 1)
        pthread_detach(q->thread);
    else
        pthread_join(q->thread, NULL);
}
