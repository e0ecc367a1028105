/* audit_log -- writes the lines of --audit-log on a thread of its own, so that a slow disk delays no request.
 *
 * Lines that find the buffer full, or that cannot be written, are counted in a later line: {"event":"lost","lines":N}.
 * The events "start" and "stop" frame each run, so a crash, which may lose the last lines, shows too. */
#ifndef ORLOP_SERVER_LOG_AUDIT_LOG_H
#define ORLOP_SERVER_LOG_AUDIT_LOG_H

#include "base/bytes.h"
#include "base/logger.h"

struct audit_log;

MUST_CHECK err_t audit_log_open(const char *path, struct logger *logger, char *report, size_t report_size,
                                struct audit_log **out);
/* Any thread. `log` is a struct audit_log. `object` is a JSON object with at least one member; the time is added. */
void audit_log_write(void *log, struct bytes object);
uint64_t audit_log_lost(const struct audit_log *l);   /* lines so far; NULL is fine */
bool audit_log_is_failing(const struct audit_log *l); /* the file takes no lines now; NULL is fine */
void audit_log_close(struct audit_log *l);            /* writes what is buffered; NULL is fine */

#endif
