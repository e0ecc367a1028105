#include "cmd/orlopctl/process_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/ctl.h"

enum { GRACE_MS = 5000, PAUSE_MS = 50 };

struct tree {
    pid_t *pids; /* parents before their children */
    size_t count;
};

/* -1: the process has exited. */
static pid_t parent_of(pid_t pid)
{
    char path[32], text[256] = "";
    const char *name_end;
    FILE *in;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    in = fopen(path, "re");
    if (in == NULL)
        return -1;
    text[fread(text, 1, sizeof text - 1, in)] = '\0';
    fclose(in);
    name_end = strrchr(text, ')'); /* "PID (NAME) STATE PARENT ..." */
    if (name_end == NULL || strlen(name_end) < 5 || name_end[2] == 'Z')
        return -1;
    return (pid_t)strtol(name_end + 4, NULL, 10);
}

static bool contains(const struct tree *t, pid_t pid)
{
    for (size_t i = 0; i < t->count; i++) {
        if (t->pids[i] == pid)
            return true;
    }
    return false;
}

static void add(struct tree *t, pid_t pid)
{
    t->pids = mem_realloc_array(t->pids, t->count + 1, sizeof *t->pids);
    t->pids[t->count++] = pid;
}

/* False: there were no new ones. */
static bool add_children(struct tree *t)
{
    const size_t before = t->count;
    DIR *all = opendir("/proc");

    if (all == NULL)
        return false;
    for (const struct dirent *entry; (entry = readdir(all)) != NULL;) {
        const pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

        if (pid > 0 && !contains(t, pid) && contains(t, parent_of(pid)))
            add(t, pid);
    }
    closedir(all);
    return t->count > before;
}

static void signal_all(struct tree *t, int signal)
{
    while (add_children(t))
        continue;
    for (size_t i = 0; i < t->count; i++)
        kill(t->pids[i], signal);
}

static void drop_exited(struct tree *t)
{
    size_t kept = 0;

    for (size_t i = 0; i < t->count; i++) {
        if (parent_of(t->pids[i]) >= 0)
            t->pids[kept++] = t->pids[i];
    }
    t->count = kept;
}

void process_tree_stop(pid_t root)
{
    const int64_t until_ms = ctl_now_ms() + GRACE_MS;
    struct tree t = {0};

    add(&t, root);
    signal_all(&t, SIGTERM);
    while (t.count > 0 && ctl_now_ms() < until_ms) {
        poll(NULL, 0, PAUSE_MS);
        drop_exited(&t);
    }
    signal_all(&t, SIGKILL);
    kill(root, SIGKILL); /* even without /proc */
    mem_free(t.pids);
}

/* --- the watchdog --- */

void process_tree_kill(pid_t root)
{
    struct tree t = {0};

    add(&t, root);
    signal_all(&t, SIGSTOP); /* so that none starts a process that would be missed */
    signal_all(&t, SIGKILL);
    mem_free(t.pids);
}

/* So that killall, pidof and `pkill -f` spare it when they look for orlopctl. The kernel reads the command line from the
 * memory of argv. */
static void rename_self(void)
{
    static const char name[] = "lock-watchdog";
    struct arena arena = {0};
    const size_t len = whole_file_read(&arena, "/proc/self/cmdline", SIZE_MAX / 2).len;

    prctl(PR_SET_NAME, name);
    memset(program_invocation_name, 0, len);
    snprintf(program_invocation_name, len, "%s", name);
    arena_deinit(&arena);
}

static _Noreturn void watch(pid_t parent, pid_t root)
{
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    rename_self();
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    while (getppid() == parent)
        sigwaitinfo(&all, NULL);
    process_tree_kill(root);
    _exit(0);
}

/* When one end of a pipe is closed for the last time, the kernel signals the owner of the other end. Only this process
 * and the watchdog hold the two ends, which close in either order. */
static bool arm(int end, pid_t root)
{
    return fcntl(end, F_SETOWN, root) == 0 && fcntl(end, F_SETSIG, SIGKILL) == 0 && fcntl(end, F_SETFL, O_ASYNC) == 0;
}

bool process_tree_watch(pid_t root, struct tree_watch *out)
{
    const pid_t parent = getpid();
    struct tree_watch w;

    if (pipe2(w.tripwire, O_CLOEXEC) != 0)
        return false;
    if (arm(w.tripwire[0], root)) /* some sandboxes lack this, and then the watchdog is enough */
        arm(w.tripwire[1], root);
    w.watchdog = fork();
    if (w.watchdog == 0)
        watch(parent, root);
    if (w.watchdog < 0) {
        close(w.tripwire[0]);
        close(w.tripwire[1]);
        return false;
    }
    *out = w;
    return true;
}

void process_tree_unwatch(const struct tree_watch *w)
{
    kill(w->watchdog, SIGKILL);
    waitpid(w->watchdog, NULL, 0);
    close(w->tripwire[0]);
    close(w->tripwire[1]);
}
