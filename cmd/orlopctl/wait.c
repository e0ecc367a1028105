/* wait -- for answers, signals and programs at once, in one thread. */
#include "cmd/orlopctl/ctl.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "cmd/orlopctl/process_tree.h"

int64_t ctl_now_ms(void)
{
    return (int64_t)clock_monotonic_ms();
}

void ctl_catch_signals(struct ctl *c)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGHUP);
    sigaddset(&set, SIGCHLD);
    sigprocmask(SIG_BLOCK, &set, NULL);
    c->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void read_key(struct ctl *c)
{
    char key;

    if (read(STDIN_FILENO, &key, 1) != 1)
        c->quits_on_q = false;
    else if (key == 'q' || key == 'Q')
        c->signal = SIGINT;
}

/* Sleeps until the client has something to do, a signal came, or the time is out. Returns the
 * signal, or 0. */
static int wait_once(struct ctl *c, struct orlop_client *client, int64_t timeout_ms)
{
    int client_ms = client == NULL ? -1 : orlop_client_timeout_ms(client);
    struct pollfd fds[] = {{c->signal_fd, POLLIN, 0},
                           {client == NULL ? -1 : orlop_client_fd(client), POLLIN, 0},
                           {c->quits_on_q ? STDIN_FILENO : -1, POLLIN, 0}};
    struct signalfd_siginfo info;

    if (client_ms >= 0 && (timeout_ms < 0 || client_ms < timeout_ms))
        timeout_ms = client_ms;
    poll(fds, ARRAY_LEN(fds), timeout_ms > INT32_MAX ? INT32_MAX : (int)timeout_ms);
    if (fds[2].revents != 0)
        read_key(c);
    if (client != NULL)
        orlop_client_step(client);
    if (c->signal_fd < 0 || read(c->signal_fd, &info, sizeof info) != sizeof info)
        return 0;
    if (info.ssi_signo != SIGCHLD)
        c->signal = (int)info.ssi_signo;
    return (int)info.ssi_signo;
}

struct orlop_reply *ctl_next(struct ctl *c, struct orlop_client *client, struct orlop_stream *s, int64_t timeout_ms)
{
    int64_t until_ms = timeout_ms < 0 ? INT64_MAX : ctl_now_ms() + timeout_ms;

    while (c->signal == 0) {
        struct orlop_reply *reply = s == NULL ? NULL : orlop_next(s, 0);
        int64_t left_ms = timeout_ms < 0 ? -1 : until_ms - ctl_now_ms();

        if (reply != NULL || (timeout_ms >= 0 && left_ms <= 0))
            return reply;
        wait_once(c, client, left_ms);
    }
    return NULL;
}

static char **with_variables(struct ctl *c, char *const *variables)
{
    size_t count = 0, more = 0;
    char **all;

    while (environ[count] != NULL)
        count++;
    while (variables[more] != NULL)
        more++;
    all = arena_zalloc(&c->arena, (count + more + 1) * sizeof *all);
    memcpy(all, environ, count * sizeof *all);
    memcpy(all + count, variables, more * sizeof *all);
    return all;
}

static bool has_failed(struct orlop_stream *s)
{
    struct orlop_reply *reply;
    bool failed = false;

    while (!failed && s != NULL && (reply = orlop_next(s, 0)) != NULL) {
        failed = orlop_code(reply) != ORLOP_OK;
        orlop_reply_free(reply);
    }
    return failed;
}

/* -1, with errno: it cannot be started. */
static pid_t spawn(struct ctl *c, char *const *words, char *const *variables)
{
    posix_spawnattr_t attributes;
    sigset_t none;
    pid_t pid;
    int error;

    sigemptyset(&none);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    error = posix_spawnp(&pid, words[0], NULL, &attributes, words, with_variables(c, variables));
    posix_spawnattr_destroy(&attributes);
    errno = error;
    return error == 0 ? pid : -1;
}

static int await(struct ctl *c, struct orlop_client *client, struct orlop_stream *guard, pid_t pid)
{
    int status = 0;

    if (c->signal_fd < 0) /* signals are for everybody, and nothing else is waited for */
        waitpid(pid, &status, 0);
    while (c->signal_fd >= 0 && waitpid(pid, &status, WNOHANG) == 0) {
        int signal = wait_once(c, client, -1);

        if (signal != 0 && signal != SIGCHLD)
            kill(pid, signal);
        if (has_failed(guard)) {
            process_tree_stop(pid);
            waitpid(pid, &status, 0);
            return CTL_RUN_STOPPED;
        }
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int ctl_run(struct ctl *c, struct orlop_client *client, char *const *words, char *const *variables)
{
    const pid_t pid = spawn(c, words, variables);

    return pid < 0 ? -1 : await(c, client, NULL, pid);
}

/* Nothing renews the guard once this process is killed, so the program must not outlive it. */
int ctl_run_guarded(struct ctl *c, struct orlop_client *client, struct orlop_stream *guard, char *const *words,
                    char *const *variables)
{
    struct tree_watch watch;
    pid_t pid;
    int status;

    if (has_failed(guard))
        return CTL_RUN_STOPPED;
    if ((pid = spawn(c, words, variables)) < 0)
        return -1;
    if (!process_tree_watch(pid, &watch)) {
        const int error = errno;

        process_tree_kill(pid);
        waitpid(pid, NULL, 0);
        errno = error;
        return -1;
    }
    status = await(c, client, guard, pid);
    process_tree_unwatch(&watch);
    return status;
}
