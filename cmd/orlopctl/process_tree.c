#include "cmd/orlopctl/process_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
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

/* As process_tree_kill($1), when its input ends. It uses only the shell's builtins. */
static const char watchdog_script[] =
    "exec 2>&-\n"
    "read -r nothing\n"
    "kill -s STOP $1\n"
    "tree=\" $1 \"\n"
    "while [ \"$tree\" != \"$known\" ]; do\n"
    "  known=$tree\n"
    "  for dir in /proc/[0-9]*; do\n"
    "    pid=${dir#/proc/} parent=none\n"
    "    while read -r name parent && [ \"$name\" != PPid: ]; do :; done <$dir/status\n"
    "    case $tree in *\" $pid \"*) ;; *\" $parent \"*) kill -s STOP $pid; tree=\"$tree$pid \" ;; esac\n"
    "  done\n"
    "done\n"
    "kill -s KILL $tree\n";

/* It becomes another program, because killall, pkill and pidof find a fork by its name, command line or executable. */
static _Noreturn void watch(const struct tree_watch *w, int input, pid_t root)
{
    char pid[16], nothing;

    for (int number = 1; number < NSIG; number++)
        signal(number, SIG_IGN);
    close(w->lifeline);
    dup2(input, STDIN_FILENO);
    fcntl(STDIN_FILENO, F_SETFD, 0);
    fcntl(w->tripwire[0], F_SETFD, 0);
    fcntl(w->tripwire[1], F_SETFD, 0);
    snprintf(pid, sizeof pid, "%d", (int)root);
    execle("/bin/sh", "sh", "-c", watchdog_script, "lock-watchdog", pid, (char *)NULL, (char *[]){NULL});
    if (read(STDIN_FILENO, &nothing, 1) == 0) /* the container image has no shell */
        process_tree_kill(root);
    _exit(0);
}

/* When one end of a pipe is closed for the last time, the kernel signals the owner of the other end. Only this process
 * and the watchdog hold the two ends, which close in either order. */
static bool arm(int end, pid_t root)
{
    return fcntl(end, F_SETOWN, root) == 0 && fcntl(end, F_SETSIG, SIGKILL) == 0 && fcntl(end, F_SETFL, O_ASYNC) == 0;
}

static void close_pipes(const struct tree_watch *w)
{
    close(w->lifeline);
    close(w->tripwire[0]);
    close(w->tripwire[1]);
}

bool process_tree_watch(pid_t root, struct tree_watch *out)
{
    struct tree_watch w = {.watchdog = -1, .tripwire = {-1, -1}};
    int lifeline[2];

    if (pipe2(lifeline, O_CLOEXEC) != 0)
        return false;
    w.lifeline = lifeline[1];
    if (pipe2(w.tripwire, O_CLOEXEC) == 0) {
        if (arm(w.tripwire[0], root)) /* some sandboxes lack this, and then the watchdog is enough */
            arm(w.tripwire[1], root);
        w.watchdog = fork();
    }
    if (w.watchdog == 0)
        watch(&w, lifeline[0], root);
    close(lifeline[0]);
    if (w.watchdog < 0) {
        const int error = errno;

        close_pipes(&w);
        errno = error;
        return false;
    }
    *out = w;
    return true;
}

void process_tree_unwatch(const struct tree_watch *w)
{
    kill(w->watchdog, SIGKILL);
    waitpid(w->watchdog, NULL, 0);
    close_pipes(w);
}
