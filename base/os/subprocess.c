#include "base/os/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/os/clock.h"

enum { POLL_US = 5000, OUTPUT_BYTES_MAX = 1 << 20, WRITTEN_BYTES_MAX = 64 << 20 /* the output is in memory */ };

/* Returns an errno. */
static int spawn(const struct subprocess *p, int out, int error, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    int failure;

    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK |
                                              (p->is_detached ? POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP : 0));
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, error, STDERR_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    failure = posix_spawnp(pid, p->words[0], &files, &attributes, (char *const *)p->words,
                           p->environment != NULL ? (char *const *)p->environment : environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return failure;
}

/* Returns only on failure. */
static void exec_as_user(const struct subprocess *p, int out, int error)
{
    const struct subprocess_user *u = p->user;
    const int input = open("/dev/null", O_RDONLY | O_CLOEXEC);

    if (input >= 0 && dup2(input, STDIN_FILENO) >= 0 && dup2(out, STDOUT_FILENO) >= 0 &&
        dup2(error, STDERR_FILENO) >= 0 && chdir(u->directory) == 0 && setgroups(u->group_count, u->groups) == 0 &&
        setgid(u->gid) == 0 && setuid(u->uid) == 0)
        execvpe(p->words[0], (char *const *)p->words, p->environment != NULL ? (char *const *)p->environment : environ);
}

/* posix_spawn() cannot change the user. */
static int spawn_as_user(const struct subprocess *p, int out, int error, pid_t *pid)
{
    *pid = fork();
    if (*pid != 0)
        return *pid < 0 ? errno : 0;
    exec_as_user(p, out, error);
    dprintf(error, "cannot run %s: %s", p->words[0], strerror(errno));
    _exit(1);
}

/* Returns why it was killed or has no status, as an errno, or 0. */
static int await_exit(const struct subprocess *p, pid_t pid, int out, int error, int *status)
{
    const uint64_t deadline_ms = p->timeout_ms == 0 ? UINT64_MAX : clock_monotonic_ms() + p->timeout_ms;
    int failure = 0;
    pid_t ended;

    for (; (ended = waitpid(pid, status, WNOHANG)) == 0; usleep(POLL_US)) {
        if (p->waiting != NULL)
            p->waiting(p->ctx);
        failure = p->stop != NULL && *p->stop ? ECANCELED : clock_monotonic_ms() > deadline_ms ? ETIMEDOUT : 0;
        if (failure == 0 && lseek(out, 0, SEEK_CUR) + lseek(error, 0, SEEK_CUR) > WRITTEN_BYTES_MAX)
            failure = EFBIG;
        if (failure != 0)
            kill(p->is_detached ? -pid : pid, SIGKILL);
    }
    return failure == 0 && ended < 0 ? errno : failure;
}

static const char *take_output(struct arena *a, int fd)
{
    const off_t end = fd < 0 ? 0 : lseek(fd, 0, SEEK_END);
    const size_t len = end <= 0 ? 0 : end < OUTPUT_BYTES_MAX ? (size_t)end : OUTPUT_BYTES_MAX;
    char *text = arena_zalloc(a, len + 1);

    if (fd >= 0) {
        (void)!pread(fd, text, len, 0);
        close(fd);
    }
    return text_trim(text);
}

bool subprocess_run(struct arena *a, struct subprocess *p)
{
    const int out = memfd_create("out", MFD_CLOEXEC), error = memfd_create("error", MFD_CLOEXEC);
    pid_t pid = 0;
    int status = -1, failure = out < 0 || error < 0 ? EMFILE
                                                    : (p->user != NULL ? spawn_as_user : spawn)(
                                                          p, out, p->shows_errors ? STDERR_FILENO : error, &pid);

    if (failure == 0)
        failure = await_exit(p, pid, out, error, &status);
    p->exit_status = failure == 0 && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    p->is_status_lost = failure == ECHILD;
    p->out = take_output(a, out);
    p->error = take_output(a, error);
    if (failure != 0)
        p->error = text_printf(a, "%s: %s", p->words[0], failure == ETIMEDOUT ? "timed out" : strerror(failure));
    else if (WIFSIGNALED(status))
        p->error = text_printf(a, "%s was killed by signal %d (%s)%s%s", p->words[0], WTERMSIG(status),
                               strsignal(WTERMSIG(status)), *p->error == '\0' ? "" : ": ", p->error);
    else if (status != 0)
        p->error = *p->error == '\0' ? text_printf(a, "%s failed", p->words[0])
                                     : text_after(p->error, "Error: ") ?: p->error;
    return failure == 0 && status == 0;
}

const char *subprocess_sibling(struct arena *a, const char *name)
{
    char self[PATH_MAX] = "";
    const char *slash = readlink("/proc/self/exe", self, sizeof self - 1) > 0 ? strrchr(self, '/') : NULL;
    const char *path = slash == NULL ? NULL : text_printf(a, "%.*s/%s", (int)(slash - self), self, name);

    return path != NULL && access(path, X_OK) == 0 ? path : name;
}
