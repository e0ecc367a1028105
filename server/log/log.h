/* log -- log lines of the program: JSON or console text, to files and streams, sampled and rotated.
 *
 * Implements struct logger. The caller's thread formats a line and never waits for an output: each output has a queue
 * and a thread (log_queue.h). Identical messages (level and text) are sampled per second: the first 100, then every
 * 100th, so that a faulty loop cannot fill a disk. A line whose write fails is lost. */
#ifndef ORLOP_SERVER_LOG_LOG_H
#define ORLOP_SERVER_LOG_LOG_H

#include "base/err.h"
#include "base/logger.h"

enum { LOG_EXIT_WAIT_MS = 3000 }; /* the longest that an exit waits for the outputs */

struct log;

/* Both functions run on the output's thread, and may block. If they do, they can outlive the log. */
struct log_output {
    void (*write)(void *ctx, enum log_level level, const char *line); /* without a newline at its end */
    void (*close)(void *ctx);
    void *ctx;
};

struct log_options {
    enum log_level level;
    bool console;               /* else JSON */
    const char *const *outputs; /* default, stderr, stdout, systemd/journal, or a path */
    size_t output_count;
    /* JSON of --log-rotation-config-json; NULL: no rotation. Needs exactly one path */
    const char *rotation;
    struct log_output sink; /* an optional output of the caller, which is closed after an error too */
};

/* All of `o` is copied. On error `report` says what is wrong. */
MUST_CHECK err_t log_open(const struct log_options *o, char *report, size_t report_size, struct log **out);
struct logger *log_logger(struct log *l);
bool log_output_is_path(const char *output);
/* Adds a line that another logger has formatted, without a newline at its end. */
void log_add_formatted(struct log *l, enum log_level level, const char *line);

/* These three accept NULL. The first waits until the outputs have had the lines so far, and is async-signal-safe. */
void log_flush(const struct log *l, unsigned timeout_ms);
void log_stop(struct log *l);  /* flushes and closes the outputs within LOG_EXIT_WAIT_MS; later lines are dropped */
void log_close(struct log *l); /* stops and frees it */

#endif
