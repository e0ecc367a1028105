"""quota set, list and remove, and what a full prefix refuses."""
import json

from testlib import ORLOPUTL, Cluster, Member, b64, expect, expect_equal, folder, metric, post, run, served, test, until, wait_backed_up


def refusal(member, key, value="v"):
    return post(member.url, "kv/put", {"key": b64(key), "value": b64(value)}).get("message", "")


def usage(member):
    rules = json.loads(member.ctl("quota", "list", "-w", "json"))["rules"]
    return {use["prefix"]: use["keys"] for rule in rules for use in rule["fullest"]}


@test
def each_match_has_its_own_allowance_on_every_member():
    cluster = Cluster().start()
    first = cluster[0]
    for key in "/t/a/1", "/t/a/2":
        first.put(key, "v")
    expect("100%" in first.ctl("quota", "set", "/t/*/", "--keys=2"), "set shows the usage")
    for member in cluster:
        until(lambda member=member: usage(member) == {"/t/a/": 2}, f"the rule on {member.name}")
        expect("prefix /t/a/ has no room" in (text := refusal(member, "/t/a/3")) and "rule /t/*/" in text, text)
    new_key = {"request_put": {"key": b64("/t/a/3")}}
    for route, body in (("kv/txn", {"failure": [{"request_txn": {"success": [new_key]}}]}), ("lock/lock", {"name": b64("/t/a/l")})):
        expect("has no room" in post(first.url, route, body).get("message", ""), f"{route} creates a key")
    expect_equal([refusal(first, key) for key in ("/t/a/1", "/t/b/1", "/other")], ["", "", ""], "an update, and other prefixes")
    expect("the prefix /t/a/ has used 100 % of its quota" in first.attempt("doctor").stdout, "doctor does not warn")
    expect_equal(metric(first.url, "orlop_prefix_quota_used_percent"), 100, "the metric")
    first.ctl("del", "/t/a/1")
    first.put("/t/a/3", "v")
    first.ctl("quota", "set", "/t/*/", "--bytes=10%")
    first.ctl("quota", "set", "/t/*/", "--keys=3")
    first.put("/t/a/4", "v")
    expect_equal(first.ctl("role", "list").split(), ["orlop-quota:bytes=10%,keys=3,prefix=/t/*/"], "the stored rules")
    first.ctl("quota", "remove", "/t/*/")
    expect_equal(first.ctl("quota", "list"), "No quota is set.\n", "the list")
    first.put("/t/a/5", "v")


@test
def set_warns_of_a_limit_that_it_lifts_and_of_one_that_still_applies():
    member = Member().start()
    member.ctl("quota", "set", "/t/*/", "--bytes=25%")
    for words, warning in ((["/t/a/", "--keys=5"], "/t/a/ has no limit of bytes now"), (["/t/a/", "--bytes=40%"], ""),
                           (["/t/b", "--bytes=40%"], "set a rule for /t/b/"), (["/u/", "--bytes=40"], "write 40%"),
                           (["/t/a/x/", "--keys=5"], "")):
        said = member.attempt("quota", "set", *words).stderr
        expect(warning in said and bool(said) == bool(warning), f"{words}: {said}")


@test
def a_flood_can_be_marked_for_deletion_far_beyond_its_quota():
    member, filler = Member().start(), "x" * 2000
    for key in "json", "encrypted", "other":
        member.put(f"q/{key}", filler)
    member.ctl("quota", "set", "q/", "--bytes=1kB")
    marked = json.dumps({"metadata": {"deletionTimestamp": "now"}, "spec": filler})
    expect_equal([refusal(member, "q/json", marked), refusal(member, "q/encrypted", f"k8s:enc:{filler}")], ["", ""], "the refusals")
    for key, value in ("new", marked), ("other", filler + "x"), ("json", marked + 3 * filler):
        expect("has no room" in refusal(member, f"q/{key}", value), f"q/{key} may grow")


@test
def restore_makes_room_in_a_full_prefix():
    member = Member().start()
    revision = [member.put(f"q/a{n}", "v") for n in range(3)][-1]
    member.ctl("del", "q/", "--prefix")
    for n in range(3):
        member.put(f"q/junk{n}", "v")
    member.ctl("quota", "set", "q/", "--keys=3")
    member.ctl("restore", "q/", "--prefix", f"--rev={revision}", "--yes")
    expect_equal(member.ctl("get", "q/", "--prefix", "--keys-only").split(), ["q/a0", "q/a1", "q/a2"], "the keys")


@test
def rules_survive_a_restart_a_snapshot_and_a_backup():
    target, snapshot = f"file://{folder()}", f"{folder()}/snapshot.db"
    member = Member(f"--backup-target={target}").start()
    member.ctl("quota", "set", "a/", "--bytes=1KB")
    wait_backed_up(target, member.put("a/1", "v" * 900))
    member.ctl("snapshot", "save", snapshot)
    member.stop()
    copies = Member(name="from-snapshot"), Member(name="from-backup")
    run(ORLOPUTL, "snapshot", "restore", snapshot, *copies[0].identity_flags())
    run(ORLOPUTL, "backup", "restore", f"--target={target}", *copies[1].identity_flags())
    for one in member, *copies:
        expect_equal(usage(one.start()), {"a/": 1}, f"the usage of {one.name}")
        expect("has no room" in refusal(one, "a/2", "v" * 200), f"{one.name} does not enforce the rule")


@test
def rules_need_root_and_valid_arguments():
    member = Member("--bcrypt-cost=4").start()
    for words in ("a/",), ("a/*", "--keys=1"), ("a/", "--bytes=101%"), ("a/", "--bytes=much"), ("a/", "--keys=-1"):
        expect_equal(member.attempt("quota", "set", *words).returncode, 128, f"the exit status of {words}")
    expect("there is no rule" in member.attempt("quota", "remove", "a/").stderr, "a rule is removed that does not exist")
    for command in "quota set a/ --keys=0", "user add root:secret", "user grant-role root root", "user add alice:secret", "auth enable":
        member.ctl(*command.split())
    for command in "quota set a/ --keys=9", "quota remove a/", "quota list", "put a/1 v":
        expect("permission denied" in member.attempt("--user=alice:secret", *command.split()).stderr, f"alice may run {command}")
    token = served(member.url, "auth/authenticate", {"name": "root", "password": "secret"})["token"]
    expect("has no room" in post(member.url, "kv/put", {"key": b64("a/1")}, token)["message"], "root has no quota")
