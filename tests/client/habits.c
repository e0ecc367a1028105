/* The program of unattended.py: habits HABIT BACKUP_TARGET. It writes the key "main", and its exit handlers write more. */
#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <orlop.h>

static const char *habit;
static struct orlop_server *server;
static struct orlop_client *client;
static atomic_bool has_base_backup, has_written;
static enum orlop_code expected = ORLOP_OK;

static bool is(const char *name)
{
    return strcmp(habit, name) == 0;
}

static _Noreturn void hang(void)
{
    for (;;)
        pause();
}

static void log_line(void *ctx, enum orlop_level level, const char *line)
{
    (void)ctx, (void)level;
    if (strstr(line, "base backup complete") != NULL)
        has_base_backup = true;
    if (has_written && is("exits-in-log"))
        exit(0);
    if (has_written && is("hangs-in-log"))
        hang();
}

static void failed(void *ctx, const char *why)
{
    sigset_t mask;

    (void)ctx, (void)why;
    pthread_sigmask(SIG_SETMASK, NULL, &mask);
    assert(sigismember(&mask, SIGUSR1) && !sigismember(&mask, SIGTERM));
    expected = ORLOP_UNAVAILABLE;
    exit(0);
}

/* Nothing can be flushed any more, so the writes must end with an error. */
static void fill_memtables(void)
{
    static char value[1000000];

    memset(value, 'v', sizeof value - 1);
    for (int count = 0; orlop_put_str(client, "large", value) == ORLOP_OK; count++)
        assert(count < 1000);
}

static void older_handler(void)
{
    assert(orlop_put_str(client, "older", "v") == expected);
    if (is("fills-late"))
        fill_memtables();
    if (is("exits-in-failed") || is("stops-late") || is("fills-late"))
        orlop_server_stop(server);
}

static void newer_handler(void)
{
    assert(orlop_put_str(client, "newer", "v") == expected);
    if (is("hangs-in-log")) {
        orlop_server_shutdown(server);
        expected = ORLOP_CANCELLED;
    }
}

static void exit_in_child(void)
{
    int status;

    if (fork() == 0) {
        expected = ORLOP_FAILED_PRECONDITION;
        exit(0);
    }
    assert(wait(&status) > 0 && status == 0);
}

int main(int argc, char **argv)
{
    const char *const flags[] = {"--backup-delay=1m", NULL};
    const struct orlop_server_options options = {ORLOP_SERVER_OPTIONS,     .data_dir = "data", .flags = flags,
                                                 .backup_target = argv[2], .log = log_line,    .failed = failed};
    sigset_t mask;

    assert(argc == 3);
    habit = argv[1];
    sigemptyset(&mask);
    sigaddset(&mask, SIGUSR1);
    pthread_sigmask(SIG_SETMASK, &mask, NULL);
    atexit(older_handler);
    server = orlop_server_start(&options, NULL, 0);
    assert(server != NULL);
    while (!has_base_backup) /* on a busy machine, that takes longer than an exit may */
        usleep(10000);
    atexit(newer_handler);
    client = orlop_server_client(server);
    assert(orlop_put_str(client, "main", "v") == ORLOP_OK);
    has_written = true;
    orlop_reply_free(orlop_call(orlop_compact(client, 2))); /* which is logged */
    if (is("forks"))
        exit_in_child();
    if (is("exits-in-failed"))
        assert(unlink("data/member/orlop.incarnation") == 0);
    if (is("exits-in-failed") || is("exits-in-log"))
        hang();
    return 0;
}
