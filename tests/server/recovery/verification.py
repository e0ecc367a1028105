"""The exit status of `orloputl backup verify` says whether every point can be restored, and if not, why."""
import json
import os
import re
import shutil
from pathlib import Path

from backup_trust import corrupt, verified
from backups import copies
from testlib import ORLOPUTL, Clock, Member, attempt, expect, expect_equal, folder, free_port, run, test, until, wait_backed_up
from testlib.findings import findings

STATUSES = {"intact": 0, "damaged": 10, "gap": 11, "too_old": 12, "wrong_key": 13, "unreachable": 14, "no_backup": 15}


def verify(place, wanted, *flags, env=None):
    done = attempt(ORLOPUTL, "backup", "verify", f"--backup-target=file://{place}", "-w=json", *flags, env=env)
    result = json.loads(done.stdout)
    expect_equal((result["result"], done.returncode), (wanted, STATUSES[wanted]), f"the outcome of {done}")
    return result


def without(place, *paths):
    """A copy of the target that lacks these files and directories."""
    copy = Path(shutil.copytree(place, f"{folder()}/target"))
    for path in paths:
        (shutil.rmtree if path.is_dir() else os.remove)(copy / path.relative_to(place))
    return copy


def number(path, field):
    return int(path.name.split("-")[field], 16)


def bases(place):
    return sorted(place.glob("*/*/copy-*"))


def later():
    """The environment of a reader for whom no upload can still be under way."""
    clock = Clock()
    clock.set_offset(600)
    return clock.env


def three_runs():
    """A backup of three writers with two revisions each. The first and the last have a base backup."""
    place = Path(folder())
    member = Member(f"--backup-target=file://{place}").start()
    until(lambda: verified(member), "the first test restore")
    for _ in range(2):
        for _ in range(2):
            wait_backed_up(f"file://{place}", member.put("k", "v"))
        member.restart()
    member.stop()
    member.start("--backup-copy-interval=1s", "--backup-verify-interval=0")
    until(lambda: member.put("k", "v") and copies(member) > 0, "another base backup")
    member.put("k", "last")
    member.stop()
    return place


@test
def each_missing_file_that_loses_a_point_is_a_gap_that_since_passes():
    place, env = three_runs(), later()
    verify(place, "intact")
    first, second = bases(place)[:2]
    logs = sorted(place.glob("*/*/log-*"))
    needed = [log for log in logs if number(first, 2) < number(log, 3) < number(second, 2) and number(log, 1) <= number(log, 2)]
    middle = sorted(place.glob("*/*/after-*"))[0]
    tail = [log for log in logs if number(log, 2) > number(needed[0], 2)]
    between = [log for log in logs if number(log, 2) < number(second, 1)]
    for lost in [needed[0]], [needed[-1]], [middle], [middle.parent], [first], tail, between:
        broken = without(place, *lost)
        result = verify(broken, "gap", env=env)
        expect(f"--since {result['passingSince']} passes" in result["error"], result)
        verify(broken, "intact", f"--since={result['passingSince']}", env=env)
    result = verify(without(place, needed[0], *bases(place)[1:]), "gap", "--since=1s", env=env)
    expect("passingSince" not in result, f"a gap without an end: {result}")


@test
def since_includes_the_base_backup_that_its_first_points_need():
    place = three_runs()
    first, second = bases(place)[:2]
    corrupt(first)
    verify(place, "damaged", f"--since=@{number(second, 3) - 1}")
    verify(place, "intact", f"--since=@{number(second, 3)}")


@test
def a_key_a_target_and_an_age_have_statuses_of_their_own():
    place, key, other = Path(folder()), f"{folder()}/key", f"{folder()}/key"
    for file in key, other:
        run(ORLOPUTL, "backup", "keygen", file)
    verify(place, "no_backup")
    verify(place / "missing", "unreachable")
    member = Member(f"--backup-target=file://{place}", f"--backup-key-file={key}").start()
    until(lambda: verified(member), "the first test restore")
    state = until(lambda: [f for f in findings(member, "backup_state") if f["backup_age_seconds"] is not None], "the backup's age")[0]
    expect(abs(state["test_restore_unix_seconds"] - number(bases(place)[0], 3) / 1000) < 600, state)
    last = member.put("k", "v")
    member.stop()
    for flags in [], [f"--backup-key-file={other}"], [f"--backup-key-file={key}.missing"]:
        verify(place, "wrong_key", *flags)
    right, clock = f"--backup-key-file={key}", Clock()
    expect_equal(verify(place, "intact", right, "--max-age=1h")["toRevision"], last, "the newest revision")
    for offset, flag in (7200, "--max-age=1h"), (7200, "--since=1h"), (-7200, "--max-age=1h"):
        clock.set_offset(offset)
        verify(place, "too_old", right, flag, env=clock.env)
    for flag in "--max-age=0s", f"--target=file://{place}":
        done = attempt(ORLOPUTL, "backup", "verify", f"--backup-target=file://{place}", flag)
        expect_equal((done.returncode, done.stdout), (128, ""), f"the outcome of {flag}")


@test
def retention_a_recovery_and_a_restore_leave_no_gap():
    place = Path(folder())
    member = Member(f"--backup-target=file://{place}")

    def serve(*flags):
        member.start(*flags)
        wait_backed_up(f"file://{place}", member.put("k", "v"))
        member.stop()
        verify(place, "intact")

    serve()
    member.start("--backup-target=").ctl("member", "add", "lost", f"--peer-urls=http://127.0.0.1:{free_port()}")
    member.stop()
    run(ORLOPUTL, "recover", member.data_dir, "--yes")
    serve()
    shutil.rmtree(member.data_dir)
    run(ORLOPUTL, "backup", "restore", f"--target=file://{place}", *member.identity_flags())
    serve()
    oldest = max(bases(place), key=lambda base: number(base, 3))
    member.start("--backup-copy-interval=1s", "--backup-retention=2s", "--backup-verify-interval=1s")
    until(lambda: member.put("k", "v") and not oldest.exists(), "retention")
    done = attempt(ORLOPUTL, "backup", "verify", f"--target=file://{place}")
    expect(done.returncode == 0 and re.search(r"newest point is revision \d+", done.stdout), f"beside the running member: {done}")
