/* crash_log -- writes one JSON line to stderr when the process crashes: the signal, the version, the build ID and the
 * stack. Each frame is a file and an offset for addr2line. The line has no registers or memory, so no keys or values.
 *
 * For programs only: a library leaves signals to its host. A sanitizer build keeps the sanitizer's own report. */
#ifndef ORLOP_BASE_CLI_CRASH_LOG_H
#define ORLOP_BASE_CLI_CRASH_LOG_H

/* The process still ends by its signal. A stack overflow is logged only on the calling thread.
 * flush() runs before the line is written, unless it is NULL. It must be async-signal-safe. */
void crash_log_install(void (*flush)(void));

#endif
