/* Signals that end the process, sent at every moment of its life: each case is a process of its own, once as any other, once as
 * the first of a pid namespace, to which the kernel gives no signal that nobody handles. */
#include <criterion/criterion.h>
#include <sched.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/orlop/signals.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

enum { DONE = 42, WRONG = 43, NOT_ALLOWED = 44, IDLE_S = 3600, PATIENCE_S = 60 };

TestSuite(signals, .fini = leak_check);

static void idle(void)
{
}

static struct signals *begin(void)
{
    struct signals *e;

    alarm(PATIENCE_S); /* a process that no signal ends must not stay */
    signals_block();
    if (signals_new(IDLE_S, idle, idle, &e) != OK)
        _exit(WRONG);
    return e;
}

static void wait_for_signal(const struct signals *e)
{
    UNTIL(*signals_received(e) != 0);
}

static void before_anybody_waits(void)
{
    signals_block();
    kill(getpid(), SIGTERM);
    begin();
    for (;;)
        pause();
}

static void while_it_starts(void)
{
    begin();
    kill(getpid(), SIGTERM);
    for (;;)
        pause();
}

static void between_two_lives(void)
{
    struct signals *e = begin();

    signals_hold(e);
    kill(getpid(), SIGINT);
    wait_for_signal(e);
    _exit(*signals_received(e) == SIGINT && !signals_resume(e) ? DONE : WRONG);
}

static void in_the_second_life(void)
{
    struct signals *e = begin();

    signals_hold(e);
    if (!signals_resume(e))
        _exit(WRONG);
    kill(getpid(), SIGTERM);
    for (;;)
        pause();
}

static void stop(void *ctx, int signal)
{
    _exit(ctx == &wait_for_signal && signal == SIGTERM ? DONE : WRONG);
}

static void while_it_serves(void)
{
    signals_serve(begin(), stop, &wait_for_signal);
    kill(getpid(), SIGTERM);
    for (;;)
        pause();
}

static void hang(void *ctx)
{
    (void)ctx;
    for (;;)
        pause();
}

static void stop_never(void *ctx, int signal)
{
    (void)signal;
    hang(ctx);
}

static void while_the_disk_hangs(void)
{
    struct signals *e = begin();

    signals_set_limit(e, (struct signals_limit){.ms = 1, .overdue = hang});
    signals_serve(e, stop_never, NULL);
    kill(getpid(), SIGTERM);
    hang(NULL);
}

static void while_the_stop_is_delayed_for_ever(void)
{
    struct signals *e = begin();

    signals_set_limit(e, (struct signals_limit){.ms = 200, .delay_ms_max = 200});
    signals_hold(e);
    kill(getpid(), SIGTERM);
    while (signals_delay_limit(e))
        usleep(1000);
    _exit(WRONG);
}

static void twice(void)
{
    struct signals *e = begin();

    signals_hold(e);
    kill(getpid(), SIGTERM);
    wait_for_signal(e);
    if (!signals_delay_limit(e))
        _exit(WRONG);
    kill(getpid(), SIGTERM);
    UNTIL(!signals_delay_limit(e));
    _exit(DONE);
}

static int status_of(void (*life)(void))
{
    int status = 0;
    pid_t child = fork();

    if (child == 0) {
        signal(SIGTERM, SIG_IGN); /* as a shell may leave it */
        life();
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    return status;
}

static const struct {
    const char *when;
    void (*life)(void);
    bool at_once;
} cases[] = {
    {"before anybody waits", before_anybody_waits, true},
    {"while it starts", while_it_starts, true},
    {"between two lives", between_two_lives, false},
    {"in the second life", in_the_second_life, true},
    {"while it serves", while_it_serves, false},
    {"while the disk hangs", while_the_disk_hangs, true},
    {"while the stop is delayed", while_the_stop_is_delayed_for_ever, true},
    {"twice", twice, false},
};

Test(signals, no_signal_is_lost)
{
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int status = status_of(cases[i].life);

        if (cases[i].at_once)
            cr_expect(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM, "%s: %x", cases[i].when, status);
        else
            cr_expect(WIFEXITED(status) && WEXITSTATUS(status) == DONE, "%s: %x", cases[i].when, status);
    }
}

/* The first process that is born after unshare() is the first of its namespace. */
static int status_as_the_first(void (*life)(void))
{
    int status = 0;
    pid_t parent = fork();

    if (parent == 0) {
        if (unshare(CLONE_NEWPID) != 0)
            _exit(NOT_ALLOWED);
        status = status_of(life);
        _exit(WIFEXITED(status) ? WEXITSTATUS(status) : WRONG);
    }
    cr_assert_eq(waitpid(parent, &status, 0), parent);
    return WEXITSTATUS(status);
}

Test(signals, no_signal_to_the_first_process_is_lost)
{
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int status = status_as_the_first(cases[i].life);

        if (status == NOT_ALLOWED)
            cr_skip_test("not allowed to make a pid namespace here");
        cr_expect_eq(status, cases[i].at_once ? 0 : DONE, "%s: %d", cases[i].when, status);
    }
}
