"""A machine that is sized for its store can restore it, and says how far it is."""
import os

from testlib import Bucket, Clock, Member, backup_ranges, expect, expect_equal, folder, outlast, test, until, wait_backed_up

BUDGET_MIB = 64
LOG_EVERY_S = 5
TOKEN = "--initial-cluster-token=lost"  # lets a member with another peer URL restore the backup


def lose_member(target, values, value_bytes, env):
    """The values are in the backup's log, behind its first base backup. By the real clock, the member has been gone for an hour."""
    member = Member(TOKEN, f"--backup-target={target}", env=env | Clock(-3600).env).start()
    member.put("first", "v")
    until(lambda: backup_ranges(target, env), "the first base backup")
    revisions = [member.put(f"k/{n:04}", os.urandom(value_bytes // 100) * 100) for n in range(values)]
    wait_backed_up(target, revisions[-1], env)
    member.stop()


@test
def a_restore_keeps_to_the_memory_budget():
    target, budget = f"file://{folder()}", f"--memory-budget={BUDGET_MIB}MiB"
    lose_member(target, 300, 500_000, {})
    empty = Member(budget).start().server.peak_rss()
    member = Member(budget, TOKEN, "--auto-restore", f"--backup-target={target}").start()
    grown_mib = (member.server.peak_rss() - empty) >> 20
    expect(grown_mib <= BUDGET_MIB, f"the restore took {grown_mib} MiB")
    expect_equal(member.ctl("get", "k/", "--prefix", "--keys-only").count("k/"), 300, "the restored keys")


@test
def a_slow_restore_logs_its_progress_in_bytes():
    bucket = Bucket()
    lose_member(bucket.target, 10, 100_000, bucket.env)
    bucket.refuse = lambda method, name: outlast(LOG_EVERY_S) if method == "GET" and "/copy-" in name else None
    member = Member(TOKEN, "--auto-restore", f"--backup-target={bucket.target}", env=bucket.env).start()
    progress = [line for line in member.server.lines() if "done-bytes" in line]
    expect(progress and all(line["done-bytes"] <= line["total-bytes"] > 0 for line in progress), f"the progress: {progress}")
