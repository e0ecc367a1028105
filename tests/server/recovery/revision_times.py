"""A timestamp maps to the revision that the cluster had then, or to an error."""
import json

from moments import moment, moment_ms
from testlib import (ETCD, ORLOP, ORLOPUTL, RELEASES, Clock, Cluster, Member, expect, expect_equal, folder, get_text, metric, released, run,
                     served, test, until)


def lookup(member, unix_ms):
    return json.loads(get_text(f"{member.url}/orlop/revision?time_ms={unix_ms}"))


def expect_revisions(member, history):
    expect_equal({at: lookup(member, at)["revision"] for at in history}, history, f"the revisions at {member.name}")


def write_history(members):
    """One write through each member. Returns the revision by time."""
    history = {}
    for member in members:
        revision = member.put("k", member.name)
        history[moment_ms()] = revision
    return history


def expect_refused(member, when, reason):
    before = member.contents()
    done = member.attempt("restore", "", "--prefix", f"--time={when}", "--yes")
    expect(done.returncode != 0 and reason in done.stderr, f"a refusal because of {reason!r}: {done}")
    expect_equal(member.contents(), before, "the keys")


@test
def a_restore_by_time_is_right_after_a_crash():
    before_start = moment_ms()
    member = Member().start()
    member.put("app/a", "good")
    then = moment()
    member.put("app/a", "mistake")
    member.put("app/b", "mistake")
    member.kill()
    member.start()
    expect_refused(member, before_start, "did not exist")
    expect("good" in member.ctl("get", "app/a", "--history", f"--rev=@{before_start // 1000}"), "the history since before the start")
    done = member.attempt("restore", "app/", "--prefix", f"--time={then}", "--yes", env={"TZ": "UTC"})
    expect(done.returncode == 0 and " +0000 (0h0" in done.stderr and "had revision 2." in done.stderr, f"the moment: {done}")
    expect_equal(member.contents(), {"app/a": "good"}, "the keys")


@test
def every_member_has_the_same_times():
    cluster = Cluster("--snapshot-count=5", "--snapshot-catchup-entries=2").start()
    history = write_history(cluster)
    lagging, next_leader = cluster.followers()
    lagging.stop()
    cluster.transfer_leadership(next_leader)
    history |= write_history(cluster.running())
    for i in range(40):
        next_leader.put("filler", str(i))
    lagging.start()
    for member in cluster:
        expect_revisions(member, history)
    expect(any("snapshot" in message for message in lagging.server.messages()), "the lagging member to get a snapshot")


@test
def times_go_with_compacted_history_and_cost_no_entries():
    member = Member().start()
    index = int(member.status()["raftIndex"])
    history = write_history([member] * 3)
    moment()
    expect_equal(int(member.status()["raftIndex"]), index + 3, "the index after three writes and a pause")
    served(member.url, "kv/compaction", {"revision": 3})
    first, *kept = history
    expect("compacted" in lookup(member, first)["error"], "the compacted time to be refused")
    expect_revisions(member, {at: history[at] for at in kept})


@test
def a_clock_step_is_an_error_only_while_it_lasts():
    clock = Clock()
    member = Member(env=clock.env).start()
    history = write_history([member])
    clock.set_offset(7200)
    member.put("k", "meanwhile")
    during = moment_ms()
    expect_refused(member, during, "differ by")
    index = metric(member.url, "etcd_server_proposals_applied_total")
    clock.set_offset(0)
    until(lambda: metric(member.url, "etcd_server_proposals_applied_total") > index, "the idle leader to record the step")
    moment_ms()
    history |= write_history([member])
    member.put("k", "later")
    member.restart()
    expect_revisions(member, history)
    expect_refused(member, during, "stepped")


@test
def a_time_is_refused_while_the_leader_has_a_wrong_clock():
    cluster = Cluster()
    clocks = {member: Clock(-60) for member in cluster}
    for member, clock in clocks.items():
        member.env.update(clock.env)
    right = cluster.start().followers()[0]
    clocks[right].set_offset(0)
    then = moment_ms()
    right.put("k", "later")
    right.server.wait_log("prober found high clock drift")
    expect_refused(right, then, "clocks differ")


@test
def a_time_before_a_restore_is_an_error():
    old, new, snapshot = Member().start(), Member(), f"{folder()}/snapshot.db"
    [before] = write_history([old])
    old.ctl("snapshot", "save", snapshot)
    run(ORLOPUTL, "snapshot", "restore", snapshot, *new.identity_flags())
    expect_revisions(new.start(), write_history([new]))
    expect_refused(new, before, "no times were recorded")


@test
def etcd_skips_the_stamps():
    cluster = Cluster(programs=[ORLOP, ETCD, ORLOP]).start()
    ours, etcd, _ = cluster
    cluster.transfer_leadership(ours)
    history = write_history(cluster)
    ours.put("k", "the last write with a stamp")
    cluster.transfer_leadership(etcd)
    [unstamped] = write_history([ours])
    expect_refused(ours, unstamped, "no times were recorded")
    expect_revisions(ours, history)
    expect_refused(etcd, max(history), "keeps no times")
    expect_equal(len({json.dumps(member.contents()) for member in cluster}), 1, "different contents")
    expect_equal(len({served(member.url, "maintenance/hashkv", {})["hash"] for member in cluster}), 1, "different hashes")


@test
def the_last_release_keeps_the_times():
    member, history = Member(), {}
    for member.program in ORLOP, f"{released(RELEASES[-1])}/orlop", ORLOP:
        history |= write_history([member.start()])
        expect_revisions(member, history)
        member.stop()


@test
def the_page_refuses_what_is_no_time():
    member = Member().start()
    for query in "", "time=", "time=soon", "time=-1", "time=99999999999999999999999", "time_ms=1.5":
        expect_equal(get_text(f"{member.url}/orlop/revision?{query}"), "missing parameter: ?time=SECONDS (Unix time)\n", query)
    expect("future" in lookup(member, 999999999999999)["error"], "the future to be refused")


@test
def a_number_without_a_unit_is_no_time_and_a_compacted_time_needs_a_backup():
    member = Member().start()
    member.put("a", "1")
    then = moment_ms()
    member.put("b", "1")
    expect_refused(member, 2, "--rev 2")
    member.put("c", "1")
    moment_ms()
    member.ctl("compaction", member.put("d", "1"))
    expect_refused(member, then, "use a backup")
