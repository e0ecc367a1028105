#include "cmd/orlopctl/reader.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/os/scratch_dir.h"
#include "cmd/orlopctl/fail.h"

enum {
    NOT_STARTED = 127,
    SILENT_MS = 3000, /* a target that does not respond fails only after minutes */
    POLL_MS = 10,
};

static FILE *open_scratch(struct ctl *c)
{
    const char *dir = scratch_dir();
    char *path = (char *)ctl_text(c, "%s/orlopctl-XXXXXX", dir);
    const int fd = mkostemp(path, O_CLOEXEC);
    FILE *file = fd < 0 || unlink(path) != 0 ? NULL : fdopen(fd, "r");

    if (file == NULL)
        ctl_fail(CTL_IO, "cannot create a file in %s: %s; set TMPDIR to another directory", dir, strerror(errno));
    return file;
}

/* The notice replaces orloputl's progress bar, which is then drawn again. */
static bool wait_for(const struct reader *r, pid_t pid, int *status)
{
    const int64_t until_ms = ctl_now_ms() + SILENT_MS;
    pid_t ended;

    while ((ended = waitpid(pid, status, WNOHANG)) == 0 && ctl_now_ms() < until_ms)
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000}, NULL);
    if (ended != 0)
        return ended == pid;
    fprintf(stderr, "%sStill reading %s.\n", terminal_draws(STDERR_FILENO) ? "\r\033[K" : "", r->source);
    return waitpid(pid, status, 0) == pid;
}

/* If this program is killed, orloputl gets SIGTERM, and removes its scratch directory. */
static int run(const struct reader *r, int output, int errors)
{
    const pid_t pid = fork();
    int status = 0;

    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        if (dup2(output, STDOUT_FILENO) >= 0 && dup2(errors, STDERR_FILENO) >= 0)
            execvp(r->words[0], (char *const *)r->words);
        _exit(NOT_STARTED);
    }
    if (pid < 0 || !wait_for(r, pid, &status))
        return NOT_STARTED;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static int run_quietly(struct ctl *c, const struct reader *r, int output)
{
    FILE *errors = open_scratch(c);
    const int status = run(r, output, fileno(errors));

    rewind(errors);
    for (int byte; status != 0 && (byte = getc(errors)) != EOF;)
        putc(byte, stderr);
    fclose(errors);
    return status;
}

const char *reader_failure(const struct ctl *c)
{
    return c->history_error ?: "nothing was changed";
}

FILE *reader_run(struct ctl *c, const struct reader *r)
{
    FILE *output = open_scratch(c);
    const int status = r->is_quiet ? run_quietly(c, r, fileno(output)) : run(r, fileno(output), STDERR_FILENO);

    if (status == NOT_STARTED)
        ctl_fail(CTL_ERROR, "cannot run %s, which reads %s: install it, or run this command on a host that has it",
                 r->words[0], r->source);
    if (status != 0)
        ctl_fail_explained(CTL_ERROR, ctl_text(c, "%s: cannot read %s", reader_failure(c), r->source));
    rewind(output);
    return output;
}
