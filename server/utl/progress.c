#include <time.h>

#include "base/os/clock.h"
#include "server/utl/utl.h"

enum { LOCK_RETRY_MS = 50, LOG_EVERY_S = 5 };

static int64_t now_s(void)
{
    return (int64_t)(clock_monotonic_ms() / 1000);
}

static void tell_log(struct utl *u, uint64_t done, uint64_t total)
{
    if (now_s() - u->told_s < LOG_EVERY_S)
        return;
    u->told_s = now_s();
    log_info(u->logger, u->progress.what, F_UINT("done-bytes", done), F_UINT("total-bytes", total));
}

void utl_progress_begin(struct utl *u, const char *what)
{
    u->progress = (struct progress){.what = what};
    u->told_s = now_s();
}

err_t utl_progress(struct utl *u, uint64_t done, uint64_t total)
{
    const struct timespec at_once = {0};
    int number = sigtimedwait(&u->signals, NULL, &at_once);

    if (u->told != NULL)
        number = atomic_load(u->told);
    if (number > 0)
        u->signal = number;
    if (u->signal != 0)
        return ERR_STOPPED;
    if (total > 0 && u->logger != NULL)
        tell_log(u, done, total);
    else if (total > 0)
        progress_show(&u->progress, NULL, (double)done / (double)total);
    return OK;
}

void utl_progress_end(struct utl *u)
{
    progress_end(&u->progress);
}

err_t utl_wait_for_lock(struct utl *u, int64_t *waited_ms)
{
    const struct timespec pause = {.tv_nsec = LOCK_RETRY_MS * 1000000};

    if (u->lock_timeout_ms != 0 && *waited_ms >= u->lock_timeout_ms)
        return ERR_LOCKED;
    nanosleep(&pause, NULL);
    *waited_ms += LOCK_RETRY_MS;
    return utl_progress(u, 0, 0);
}
