"""`lock NAME PROGRAM` does not let the program outlive the lock."""
from pathlib import Path

from common import TIMEOUTS, has
from testlib import ORLOPCTL, PATIENCE, Member, Server, expect, expect_equal, test, until


def is_running(pid):
    try:
        return "State:\tZ" not in Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return False


def locked(member, script):
    """The script starts a background process. Returns orlopctl, the lease and that process's ID."""
    process = Server([f"--endpoints={member.url}", "lock", "--ttl=6", "job", "--", "sh", "-c",
                      f'{script} & echo "${{ETCD_LOCK_KEY#job/}} $!"; wait; echo finished'], program=ORLOPCTL, env=TIMEOUTS)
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


@test
def a_lock_that_is_lost_just_before_the_end_is_a_failure():
    member = Member().start()
    done = member.attempt("lock", "--ttl=600", "job", "--", "sh", "-c", '"$0" lease revoke ${ETCD_LOCK_KEY#job/}', ORLOPCTL,
                          env={**TIMEOUTS, "ORLOPCTL_ENDPOINTS": member.url})
    has(done.stderr, "the lock was lost")
    expect_equal(done.returncode, 1, "the exit status")
    expect_equal(member.attempt("lock", "--ttl=600", "job", "--", "sh", "-c", "exit 7").returncode, 7, "the program's own status")
