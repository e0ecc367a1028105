#include "server/log/audit_log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include "server/log/log_file.h"

enum { BUFFER_BYTES_MAX = 2 << 20, GATHER_US = 5000, RETRY_MS = 1000 };

struct audit_log {
    struct log_file *file;
    struct logger *logger;
    pthread_t thread;
    _Atomic uint64_t lost;
    atomic_bool is_failing;
    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t wake;
    struct buf lines;
    uint64_t count, dropped; /* in `lines`, and after them */
    bool stops;
};

static void append_line(struct buf *out, struct bytes object)
{
    const struct timespec now = clock_unix();
    char time[32];
    struct tm utc;

    strftime(time, sizeof time, "%FT%T", gmtime_r(&now.tv_sec, &utc));
    buf_printf(out, "{\"time\":\"%s.%06ldZ\",", time, (long)now.tv_nsec / 1000);
    buf_append(out, object.data + 1, object.len - 1);
    buf_append_byte(out, '\n');
}

void audit_log_write(void *log, struct bytes object)
{
    struct audit_log *l = log;

    pthread_mutex_lock(&l->lock);
    if (l->lines.len == 0)
        pthread_cond_signal(&l->wake);
    if (l->lines.len < BUFFER_BYTES_MAX) {
        append_line(&l->lines, object);
        l->count++;
    } else {
        l->dropped++;
        l->lost++;
    }
    pthread_mutex_unlock(&l->lock);
}

struct writer {
    struct audit_log *log;
    uint64_t lost; /* and not yet reported in the file */
    bool is_torn;  /* the file ends within a line */
    struct log_limit failures;
};

/* Returns the number of whole lines that were written. */
static uint64_t write_lines(struct writer *w, struct bytes lines)
{
    uint64_t count = 0;
    size_t written;

    if (lines.len == 0 || (w->is_torn && log_file_write(w->log->file, BYTES_LIT("\n")) == 0))
        return 0;
    written = log_file_write(w->log->file, lines);
    w->is_torn = written > 0 && lines.data[written - 1] != '\n';
    for (size_t i = 0; i < written; i++)
        count += lines.data[i] == '\n';
    return count;
}

static void report_lost(struct writer *w)
{
    char object[64];
    struct buf line = {0};

    if (w->lost == 0)
        return;
    log_warn_limited(w->log->logger, &w->failures, clock_unix_ms(),
                     "lost lines of the audit log; check the file's permissions, and the space and speed of its disk",
                     F_UINT("lines", w->lost));
    snprintf(object, sizeof object, "{\"event\":\"lost\",\"lines\":%" PRIu64 "}", w->lost);
    append_line(&line, bytes_str(object));
    if (write_lines(w, buf_bytes(&line)) == 1)
        w->lost = 0;
    buf_deinit(&line);
}

/* While the file takes no lines, the writer retries every second, so that it notices the end of the fault. */
static void wait_for_lines(struct audit_log *l)
{
    const struct timespec retry = clock_deadline(RETRY_MS);

    while (l->lines.len == 0 && !l->stops) {
        if (!l->is_failing)
            pthread_cond_wait(&l->wake, &l->lock);
        else if (pthread_cond_timedwait(&l->wake, &l->lock, &retry) != 0)
            return;
    }
}

static void *run(void *log)
{
    struct audit_log *l = log;
    struct writer w = {.log = l};

    for (bool stops = false; !stops;) {
        uint64_t count;
        struct buf lines;

        pthread_mutex_lock(&l->lock);
        wait_for_lines(l);
        lines = buf_take(&l->lines);
        count = l->count;
        w.lost += l->dropped;
        l->count = l->dropped = 0;
        stops = l->stops;
        pthread_mutex_unlock(&l->lock);
        count -= write_lines(&w, buf_bytes(&lines));
        w.lost += count;
        l->lost += count;
        report_lost(&w);
        l->is_failing = w.lost > 0;
        buf_deinit(&lines);
        usleep(GATHER_US);
    }
    return NULL;
}

/* Key names are not for everybody. An existing file keeps its mode. False: its directory is missing. */
static bool create_private(const char *path)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd >= 0)
        close(fd);
    return fd >= 0 || errno != ENOENT;
}

static void free_log(struct audit_log *l)
{
    log_file_close(l->file);
    buf_deinit(&l->lines);
    pthread_cond_destroy(&l->wake);
    pthread_mutex_destroy(&l->lock);
    mem_free(l);
}

err_t audit_log_open(const char *path, struct logger *logger, char *report, size_t report_size, struct audit_log **out)
{
    struct audit_log *l = mem_zalloc(sizeof *l);
    char why[400] = "its directory does not exist; create or mount it";
    err_t err;

    l->logger = logger;
    pthread_mutex_init(&l->lock, NULL);
    thread_cond_init(&l->wake);
    audit_log_write(l, BYTES_LIT("{\"event\":\"start\"}"));
    err = create_private(path) ? log_file_open(path, NULL, why, sizeof why, &l->file) : ERR_CONFIG;
    if (err == OK && (err = thread_start(&l->thread, run, l)) != OK)
        snprintf(why, sizeof why, "cannot start a thread");
    if (err != OK) {
        snprintf(report, report_size, "--audit-log %s: %s", path, why);
        free_log(l);
        return err;
    }
    *out = l;
    return OK;
}

uint64_t audit_log_lost(const struct audit_log *l)
{
    return l == NULL ? 0 : l->lost;
}

bool audit_log_is_failing(const struct audit_log *l)
{
    return l != NULL && l->is_failing;
}

void audit_log_close(struct audit_log *l)
{
    if (l == NULL)
        return;
    audit_log_write(l, BYTES_LIT("{\"event\":\"stop\"}"));
    pthread_mutex_lock(&l->lock);
    l->stops = true;
    pthread_cond_signal(&l->wake);
    pthread_mutex_unlock(&l->lock);
    pthread_join(l->thread, NULL);
    free_log(l);
}
