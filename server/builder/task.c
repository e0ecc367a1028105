#include "server/builder/task.h"

#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/min.h"
#include "base/os/clock.h"
#include "server/config/memory_budget.h"

enum { LOCK_RETRY_MS = 50, LOG_EVERY_S = 5 };
enum { SHARES = 32, SHARE_BYTES_MAX = 32 << 20 };

err_t task_fail(struct task *task, err_t err, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(task->report, sizeof task->report, format, args);
    va_end(args);
    return err;
}

static int64_t now_s(void)
{
    return (int64_t)(clock_monotonic_ms() / 1000);
}

static void tell_log(struct task *task, uint64_t done, uint64_t total)
{
    if (now_s() - task->told_s < LOG_EVERY_S)
        return;
    task->told_s = now_s();
    log_info(task->logger, task->progress.what, F_UINT("done-bytes", done), F_UINT("total-bytes", total));
}

err_t task_refuse(struct task *task, struct condition why)
{
    return task_fail(task, ERR_CONFIG, "%s", condition_message(&task->arena, &why, &task->where));
}

size_t task_memory_share(const struct task *task)
{
    const struct memory_limit limit = memory_limit_of_process();

    return (size_t)min_u64(memory_budget_of(&limit, task->memory_bytes).cache_basis / SHARES, SHARE_BYTES_MAX);
}

void task_progress_begin(struct task *task, const char *what)
{
    task->progress = (struct progress){.what = what};
    task->told_s = now_s();
}

err_t task_progress(struct task *task, uint64_t done, uint64_t total)
{
    const struct timespec at_once = {0};
    int number = sigtimedwait(&task->signals, NULL, &at_once);

    if (task->told != NULL)
        number = atomic_load(task->told);
    if (number > 0)
        task->signal = number;
    if (task->signal != 0)
        return ERR_STOPPED;
    if (total > 0 && task->advanced != NULL)
        task->advanced(task->ctx, done, total);
    if (total > 0 && task->logger != NULL)
        tell_log(task, done, total);
    else if (total > 0)
        progress_show(&task->progress, NULL, (double)done / (double)total);
    return OK;
}

void task_progress_end(struct task *task)
{
    progress_end(&task->progress);
}

err_t task_wait_for_lock(struct task *task, int64_t *waited_ms)
{
    const struct timespec pause = {.tv_nsec = LOCK_RETRY_MS * 1000000};

    if (task->lock_timeout_ms != 0 && *waited_ms >= task->lock_timeout_ms)
        return ERR_LOCKED;
    nanosleep(&pause, NULL);
    *waited_ms += LOCK_RETRY_MS;
    return task_progress(task, 0, 0);
}

/* Whether `word` is a path or file URL that leads to `root` or below it. */
static bool leads_into(const char *word, const char *root)
{
    static const char scheme[] = "file://";
    const size_t len = strlen(root);
    char path[PATH_MAX];

    if (strncmp(word, scheme, strlen(scheme)) == 0)
        word += strlen(scheme);
    return realpath(word, path) != NULL && strncmp(path, root, len) == 0 && (path[len] == '\0' || path[len] == '/');
}

err_t task_check_inputs(struct task *task, const char *part)
{
    char root[PATH_MAX];

    if (realpath(part, root) == NULL)
        return OK;
    for (size_t i = 0; i < task->input_count; i++) {
        const char *word = task->inputs[i];

        if (word != NULL && leads_into(word, root))
            return task_fail(task, ERR_EXISTS,
                             "cannot use %s: the output is built in %s, which is deleted first. Move it elsewhere",
                             word, part);
    }
    return OK;
}
