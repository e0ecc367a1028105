/* process_log -- the log of the process, which a crash or a signal flushes before the process ends. One is open at a time. */
#ifndef ORLOP_CMD_ORLOP_PROCESS_LOG_H
#define ORLOP_CMD_ORLOP_PROCESS_LOG_H

#include "server/log/log.h"

/* As log_open() and log_close(). */
MUST_CHECK err_t process_log_open(const struct log_options *o, char *report, size_t report_size, struct log **out);
void process_log_close(struct log *log);
/* Async-signal-safe. The process must end afterwards. */
void process_log_flush_at_exit(void);

#endif
