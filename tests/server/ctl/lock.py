"""`lock NAME PROGRAM` does not let the program outlive the lock."""
import os
import signal
from pathlib import Path

from common import TIMEOUTS, has
from testlib import ORLOPCTL, PATIENCE, Member, Server, attempt, expect, expect_equal, folder, test, until
from testlib.programs import preloaded

NO_SHELL = """
#include <errno.h>
#include <fcntl.h>
int execle(const char *path, const char *name, ...)
{
    (void)path, (void)name;
    creat(TRIED, 0600);
    errno = ENOENT;
    return -1;
}
"""


def is_running(pid):
    try:
        return "State:\tZ" not in Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return False


def locked(member, script, env=None):
    """The script starts a background process. Returns orlopctl, the lease and that process's ID."""
    process = Server([f"--endpoints={member.url}", "lock", "--ttl=6", "job", "--", "sh", "-c",
                      f'{script} & echo "${{ETCD_LOCK_KEY#job/}} $!"; wait; echo finished'], program=ORLOPCTL,
                     env={**TIMEOUTS, **(env or {})})
    return process, *until(process.output, "the program to start").split()


def expect_stopped(process, descendant):
    expect_equal(process.wait_exit(), 1, "the exit status")
    has(process.text(), "the lock was lost", "sh was stopped")
    expect("finished" not in process.output(), "the program went on")
    until(lambda: not is_running(descendant), "the program's child to exit")


@test
def a_revoked_lock_stops_the_program_even_if_it_ignores_sigterm():
    member = Member().start()
    process, lease, descendant = locked(member, f"trap '' TERM; sleep {3 * PATIENCE}")
    member.ctl("lease", "revoke", lease)
    expect_stopped(process, descendant)


@test
def a_deleted_lock_key_stops_the_program():
    member = Member().start()
    process, lease, descendant = locked(member, f"sleep {3 * PATIENCE}")
    member.ctl("del", f"job/{lease}")
    expect_stopped(process, descendant)
    until(lambda: lease not in member.ctl("lease", "list"), "the lease to be revoked")


@test
def a_lock_that_cannot_be_renewed_stops_the_program():
    member = Member().start()
    process, _, descendant = locked(member, f"sleep {3 * PATIENCE}")
    member.server.pause()
    until(lambda: not is_running(descendant), "the program to be stopped while the member is frozen")
    member.server.resume()
    expect_stopped(process, descendant)


@test
def a_killed_orlopctl_takes_the_program_and_its_children_along() -> None:
    process, _, descendant = locked(Member().start(), f"trap '' TERM; sleep {3 * PATIENCE}")
    process.process.kill()
    until(lambda: not is_running(descendant), "the program's child to exit")
    expect("finished" not in process.output(), "the program went on")


def children_of(pid):
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


@test
def the_programs_children_end_when_every_process_of_orlopctl_is_killed() -> None:
    """procps' pidof goes by the executable, and pkill -f by the command line."""
    process, _, descendant = locked(Member().start(), f"sleep {3 * PATIENCE}")

    def is_orlopctl(pid):
        return os.path.samefile(f"/proc/{pid}/exe", ORLOPCTL) or "orlopctl" in Path(f"/proc/{pid}/cmdline").read_text()

    until(lambda: sum(not is_orlopctl(pid) for pid in children_of(process.process.pid)) == 2, "a watchdog that is another program")
    process.process.kill()
    until(lambda: not is_running(descendant), "the program's child to exit")


@test
def the_programs_children_end_with_orlopctl_on_a_system_without_a_shell() -> None:
    tried = Path(folder(), "tried")
    process, _, descendant = locked(Member().start(), f"sleep {3 * PATIENCE}", preloaded(NO_SHELL, TRIED=str(tried)))
    until(tried.exists, "the watchdog to find no shell")
    expect(is_running(descendant), "the program's child has ended under the lock")
    process.process.kill()
    until(lambda: not is_running(descendant), "the program's child to exit")


@test
def the_program_ends_even_if_the_watchdog_is_killed_too() -> None:
    process, _, _ = locked(Member().start(), "while kill -0 $$; do sleep 0.1; done")
    (watchdog,) = until(lambda: [pid for pid in children_of(process.process.pid)
                                 if "lock-watchdog" in Path(f"/proc/{pid}/cmdline").read_text().split("\0")], "the watchdog")
    (program,) = set(children_of(process.process.pid)) - {watchdog}
    os.kill(watchdog, signal.SIGKILL)
    process.process.kill()
    until(lambda: not is_running(program), "the program to exit")


@test
def the_status_is_the_programs_even_if_the_caller_ignores_sigchld() -> None:
    done = attempt("env", "--ignore-signal=CHLD", ORLOPCTL, f"--endpoints={Member().start().url}", "lock", "job", "--", "sh", "-c",
                   "exit 7", env=TIMEOUTS)
    expect_equal(done.returncode, 7, "the exit status")


@test
def a_lock_that_is_lost_just_before_the_end_is_a_failure():
    member = Member().start()
    done = member.attempt("lock", "--ttl=600", "job", "--", "sh", "-c", '"$0" lease revoke ${ETCD_LOCK_KEY#job/}', ORLOPCTL,
                          env={**TIMEOUTS, "ORLOPCTL_ENDPOINTS": member.url})
    has(done.stderr, "the lock was lost")
    expect_equal(done.returncode, 1, "the exit status")
    expect_equal(member.attempt("lock", "--ttl=600", "job", "--", "sh", "-c", "exit 7").returncode, 7, "the program's own status")
