#include "cmd/orlop/process_log.h"

#include <stdatomic.h>

/* The thread that takes the log from here owns it, so it is never freed during a flush. */
static struct log *_Atomic current;

err_t process_log_open(const struct log_options *o, char *report, size_t report_size, struct log **out)
{
    const err_t err = log_open(o, report, report_size, out);

    if (err == OK)
        atomic_store(&current, *out);
    return err;
}

void process_log_close(struct log *log)
{
    log_stop(log);
    log_close(atomic_exchange(&current, NULL));
}

void process_log_flush_at_exit(void)
{
    log_flush(atomic_exchange(&current, NULL), LOG_EXIT_WAIT_MS);
}
