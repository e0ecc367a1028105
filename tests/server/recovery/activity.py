"""A member without `init` tells the commands on its host what it does while it does not serve, and why it has failed."""
import json
import shutil
import socket
import threading
from pathlib import Path

from recover import expect_says
from single_member import lose_table
from testlib import ORLOPCTL, ORLOPUTL, PATIENCE, Member, at_end, attempt, expect, expect_equal, folder, run, test, until, wait_backed_up
from testlib.bucket import Bucket
from testlib.findings import advised, await_finding

QUICK = "--dial-timeout=300ms", "--command-timeout=300ms"


def diagnose(endpoint, **env):
    done = attempt(ORLOPCTL, "doctor", f"--endpoints={endpoint}", "-w", "jsonl", *QUICK, env=env)
    return [json.loads(line) for line in done.stdout.splitlines()]


def only_finding(endpoint, code, **env):
    found = diagnose(endpoint, **env)
    expect_equal([finding["code"] for finding in found], [code], f"the codes in {found}")
    return found[0]


@test
def a_heal_is_published_and_no_command_interrupts_it():
    bucket = Bucket()
    member = Member(f"--backup-target={bucket.target}", "--backup-delay=1s")
    member.env = bucket.env
    run(ORLOPUTL, "create", *member.identity_flags())
    wait_backed_up(bucket.target, member.start().put("k", "v"), bucket.env)
    member.stop()
    lose_table(member)

    bucket.refuse = lambda _method, _name: (403, "AccessDenied")
    expect_equal(member.launch().wait_exit(), 1, "the exit status without the bucket")
    step = only_finding(member.data_dir, "not_running")["do"]
    expect(step.startswith("Bring the backup back") and step[:-1] in member.server.lines()[-1]["error"], step)

    downloads, may_end = threading.Event(), threading.Event()
    at_end(may_end.set)

    def hold(method, name):
        if method == "GET" and "/copy-" in name:
            downloads.set()
            may_end.wait(PATIENCE)

    bucket.refuse = hold
    member.launch()
    until(downloads.is_set, "the heal")
    for endpoint in member.url, member.data_dir:
        expect("AccessDenied" not in str(only_finding(endpoint, "healing")), "a failure that is over is shown")
    in_pod = only_finding(member.url, "healing", ORLOP_CHART_NAMESPACE="shop", POD_NAME="m0")
    expect("`kubectl -n shop exec m0 -- orlopctl doctor`" in in_pod["do"], in_pod)
    expect_says(member.attempt("recover", "--yes"), 1, "is healing")
    expect_says(attempt(ORLOPCTL, "recover", "--yes", f"--peer-urls={member.peer_url}"), 1, "is healing")
    expect_says(attempt(ORLOPUTL, "recover", member.data_dir, "--yes"), 1, "is healing")
    member.kill()
    expect("healing" not in [finding["code"] for finding in diagnose(member.data_dir)], "the heal has outlived its process")
    may_end.set()
    expect_equal(member.start().contents(), {"k": "v"}, "the keys")
    member.stop()
    expect_equal(diagnose(member.data_dir), [], "the findings of a failure that is over")


@test
def doctor_leads_from_a_silent_address_to_the_recovery():
    wal_dir = Path(folder(), "wal")
    member = Member(f"--wal-dir={wal_dir}").start()
    member.put("k", "v")
    member.stop()
    shutil.rmtree(wal_dir)
    expect_equal(member.launch().wait_exit(), 1, "the exit status without the WAL")
    silent = diagnose(member.url)[0]
    said = attempt(ORLOPCTL, *advised(silent, "orlopctl doctor", **{"DATA-DIR": member.data_dir})[1:], "-w", "jsonl").stdout
    run(ORLOPUTL, *advised(json.loads(said), "orloputl recover")[1:], "--yes")
    expect_equal(member.start().contents(), {"k": "v"}, "the keys")


@test
def a_failure_that_is_no_damage_advises_no_recovery():
    member = Member().start()
    member.put("k", "v")
    member.stop()
    with socket.create_server(("127.0.0.1", int(member.url.rpartition(":")[2])), reuse_port=False):
        expect_equal(member.launch().wait_exit(), 1, "the exit status with a port in use")
    finding = only_finding(member.data_dir, "not_running")
    expect("already in use" in finding["what"] and finding["do"].startswith("Remove that cause"), finding)


@test
def recover_does_not_advise_itself():
    wal_dir = folder()
    member = Member(f"--wal-dir={wal_dir}").start()
    member.put("k", "v")
    member.stop()
    for damage in lambda path: (path / "orlop.incarnation").write_text("?"), shutil.rmtree:
        damage(Path(member.data_dir, "member"))
        expect_equal(member.launch().wait_exit(), 1, "the exit status")
        for said in member.server.lines()[-1]["error"], attempt(ORLOPUTL, "recover", member.data_dir, f"--wal-dir={wal_dir}").stderr:
            expect("--set-aside" in said and "orloputl recover" not in said, said)


@test
def doctor_names_a_renamed_member_beside_an_empty_store():
    member = Member().start()
    member.put("k", "v")
    member.stop()
    used, renamed = Path(member.data_dir, "member"), Path(member.data_dir, "member.bak")
    used.rename(renamed)
    expect(f"does not use the data in {renamed} " in await_finding(member.start(), "kept_data")["what"], "doctor names other data")
    member.stop()
    used.rename(Path(folder(), "empty"))
    renamed.rename(used)
    expect_equal(member.start().contents(), {"k": "v"}, "the keys")
