"""Steps of daily operation, and faults. Each leaves three running orlop members."""
import os
import re
import time

import verdict
from deployment import PREFIX, Deployment
from testlib import ORLOP, expect, expect_equal, metric, served, until

BACKUP_AGE = r"the backup is (\d+) s old"


def write(d: Deployment) -> None:
    d.write(d.random.randrange(1, 40))
    d.mark()


def compact(d: Deployment) -> None:
    revision = d.random.choice(sorted(d.model.states))
    if revision > min(d.model.states):
        d.any_member().ctl(*d.user, "compaction", revision)
        d.model.compact(revision)


def restart_all(d: Deployment) -> None:
    d.mark()
    d.cluster.stop()
    d.cluster.start()


def kill_all(d: Deployment) -> None:
    d.mark()
    for member in d.cluster:
        member.kill()
    d.cluster.start()


def kill_one(d: Deployment) -> None:
    lost = d.any_member()
    lost.kill()
    d.cluster.leader()
    d.mark()
    report = d.doctor("all 3 members are reachable", "no member is lagging", "all members have the same data")
    verdict.expect_fault(report, f"{lost.name}: ")
    d.cluster.start()


def change_storage_format(d: Deployment) -> None:
    """To format 2, by a rolling restart."""
    for member in d.cluster:
        member.flags = [*member.flags, "--storage-format=2"]
        member.restart()
        d.cluster.leader()
        d.write(3)
    until(lambda: all(m.storage_format() == 2 for m in d.cluster), "storage format 2")
    for member in d.cluster:
        member.flags.remove("--storage-format=2")  # etcd may be the member's next program


def transfer_leadership(d: Deployment) -> None:
    d.cluster.transfer_leadership(d.random.choice(d.cluster.followers()))


def step_clock(d: Deployment, seconds: int) -> None:
    """For two base backups, so that retention runs under the wrong clock. Nothing that was backed up may be lost."""
    def copies() -> float:
        return metric(d.cluster.leader().url, "orlop_backup_copies_total")

    d.backed_up_moment()
    d.model.doubt_times()
    d.clock.set_offset(seconds)
    if d.random.random() < 0.5:
        d.cluster.stop()
        d.cluster.start()
    before = copies()
    until(lambda: d.write() or copies() >= before + 2, "two base backups under the wrong clock")
    d.doctor("clocks agree")
    for moment in d.model.moments[-2:]:
        d.check_moment(d.any_member(), moment)
    d.clock.set_offset(0)
    d.write()
    for moment in d.model.backed_up[0], d.model.backed_up[-1]:
        d.restore_from_backup(moment, by_time=True)


def clock_ahead(d: Deployment) -> None:
    step_clock(d, d.random.choice([30, 400]) * 86400)


def clock_behind(d: Deployment) -> None:
    step_clock(d, -d.random.choice([7200, 400 * 86400]))


def lose_target(d: Deployment) -> None:
    """The new leader has never seen the target, so only what the others know tells it the age."""
    d.backed_up_moment()
    os.rename(d.target_dir, d.target_dir + ".away")
    lost_at = time.monotonic()
    try:
        until(lambda: d.write() or time.monotonic() > lost_at + 5, "the backup to age")
        transfer_leadership(d)
        d.write()
        gone_for = time.monotonic() - lost_at
        shown = re.search(BACKUP_AGE, d.doctor())
        expect(shown is None or int(shown[1]) >= gone_for - 1, f"after {gone_for:.0f} s without a target, doctor says {shown}")
        for member in d.cluster:
            age = metric(member.url, "orlop_backup_age_seconds")
            expect(not age < gone_for - 1, f"{member.name} reports a backup age of {age} after {gone_for:.0f} s without a target")
        until(lambda: d.write() or "backup is failing" in d.doctor(), "doctor to report the failing backup")
    finally:
        os.rename(d.target_dir + ".away", d.target_dir)
    d.restore_from_backup(d.backed_up_moment(), by_time=True)
    until(lambda: d.write() or re.search(BACKUP_AGE, d.doctor()), "doctor to report the recovered backup")


def replace_member(d: Deployment) -> None:
    lost = d.any_member()
    lost.kill()
    d.cluster.remove(lost)
    d.mark()
    add_voter(d, ORLOP)


def add_voter(d: Deployment, program: str) -> None:
    new = d.install(d.cluster.add(next(d.names), learner=True), program).start()
    d.cluster.promote(new)
    until(lambda: not new.status(d.cluster.token).get("isLearner", False), "the new member to learn of its promotion")


def restore_keys(d: Deployment) -> None:
    """`orlopctl restore` does what it says, or fails and changes nothing."""
    d.mark()
    moment = d.random.choice(d.model.moments[-3:])
    by_time = d.random.random() < 0.7
    goal = f"--time=@{moment.second}" if by_time else f"--rev={moment.revision}"
    member = d.any_member()
    done = member.attempt(*d.user, "restore", PREFIX, "--prefix", goal, "--yes")
    possible = moment.vouched if by_time else moment.revision in d.model.states
    possible = possible and bool(moment.keys or d.model.keys)  # a prefix that has no keys then or now is an error
    expect(done.returncode == 0 or not possible, f"restore {goal} failed: {done.stderr}")
    wanted = moment.keys if done.returncode == 0 else d.model.keys
    expect_equal(member.contents(d.cluster.token), wanted, f"the keys after restore {goal}, which exited with {done.returncode}")
    d.model.acknowledge(member.revision(d.cluster.token), wanted)


def enable_authentication(d: Deployment) -> None:
    if d.user:
        return
    member = d.any_member()
    for command in "user add root:secret", "user grant-role root root", "auth enable":
        member.ctl(*command.split())
    d.user = ["--user=root:secret"]
    d.cluster.token = served(member.url, "auth/authenticate", {"name": "root", "password": "secret"})["token"]
    for other in d.cluster:  # as in etcd, a member ignores tokens until it has applied the change
        other.contents(d.cluster.token)
    d.write()
