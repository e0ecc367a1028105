"""Members of ours beside those of an older etcd. Only in the long form: these have to be built first.

    older.py 3.5    a member of ours joins an etcd 3.5, which starts again
    older.py 3.6    a cluster of ours goes back to etcd 3.6: one member after the other is replaced, and clients notice nothing"""
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PORT = int(os.environ.get("ORLOP_TEST_PORT", "24510"))
work = tempfile.mkdtemp(prefix="orlop-older-")
running = {}


def old_etcd(version):
    """Built once."""
    module = os.path.join(ROOT, "tests", "tools", f"etcd-{version}")
    with open(os.path.join(module, "go.sum"), "rb") as f:
        program = os.path.join(os.environ["ORLOP_CACHE"], f"etcd-{version}-{hashlib.sha256(f.read()).hexdigest()[:16]}", "etcd")
    if not os.path.exists(program):
        os.makedirs(os.path.dirname(program), exist_ok=True)
        subprocess.run([os.environ["GO"], "build", "-trimpath", "-o", program + ".part", "go.etcd.io/etcd/server/v3"], cwd=module, check=True)
        os.rename(program + ".part", program)
    return program


def peer(i):
    return f"http://127.0.0.1:{PORT + 2 * i}"


def client(i):
    return f"http://127.0.0.1:{PORT + 2 * i + 1}"


def start(program, i, members, state):
    log = open(os.path.join(work, f"m{i}.log"), "a")
    running[i] = subprocess.Popen([program, f"--name=m{i}", f"--data-dir={work}/m{i}", f"--initial-cluster-state={state}",
                                   "--initial-cluster=" + ",".join(f"m{k}={peer(k)}" for k in members), f"--listen-peer-urls={peer(i)}",
                                   f"--initial-advertise-peer-urls={peer(i)}", f"--listen-client-urls={client(i)}", f"--advertise-client-urls={client(i)}"],
                                  stdout=log, stderr=log)


def ctl(i, *words):
    done = subprocess.run([os.path.join(os.environ["CLIENTS"], "etcdctl"), f"--endpoints={client(i)}", *words], capture_output=True, text=True, timeout=30)
    return done.stdout if done.returncode == 0 else None


def until(what, true, seconds=30):
    end = time.monotonic() + seconds
    while not true():
        if time.monotonic() > end:
            sys.exit(f"not within {seconds} s: {what}")
        time.sleep(0.2)


def status(i):
    return json.loads(ctl(i, "endpoint", "status", "-w", "json") or '[{"Status":{}}]')[0]["Status"]


def same_data(members):
    said = [json.loads(ctl(i, "endpoint", "hashkv", "-w", "json") or "[{}]")[0].get("HashKV", {}).get("hash") for i in members]
    return None not in said and len(set(said)) == 1


def lives_with_3_5():
    etcd = old_etcd("3.5")
    start(etcd, 0, [0], "new")
    until("an etcd", lambda: ctl(0, "put", "begun", "yes") is not None)
    until("m1 is added", lambda: ctl(0, "member", "add", "m1", f"--peer-urls={peer(1)}") is not None)
    start(os.environ["ORLOP"], 1, [0, 1], "existing")
    until("m1 serves", lambda: ctl(1, "put", "joined", "yes") is not None)
    for again in "first", "second":
        running[0].terminate()
        running[0].wait()
        start(etcd, 0, [0, 1], "existing")
        until(f"a write after the {again} start", lambda: ctl(1, "put", again, "yes") is not None)
        until("etcd has it", lambda: ctl(0, "get", again, "--print-value-only") == "yes\n")
    until("both have the same data", lambda: same_data([0, 1]))
    if running[1].poll() is not None:
        sys.exit("the member of ours has ended")


def goes_back_to_3_6():
    etcd, members = old_etcd("3.6"), [0, 1, 2]
    for i in members:
        start(os.environ["ORLOP"], i, members, "new")
    until("a cluster", lambda: ctl(0, "put", "begun", "yes") is not None)
    until("a downgrade", lambda: ctl(0, "downgrade", "enable", "3.6") is not None)
    until("version 3.6", lambda: all(status(i).get("storageVersion") == "3.6.0" for i in members))
    for old, new in ((0, 3), (1, 4), (2, 5)):
        at = members[-1]
        until("m%d is added" % new, lambda: ctl(at, "member", "add", f"m{new}", f"--peer-urls={peer(new)}") is not None)
        members.append(new)
        start(etcd, new, members, "existing")
        until("m%d serves" % new, lambda: ctl(new, "put", f"from-{new}", "it") is not None)
        if new == 3:
            until("the downgrade is over", lambda: ctl(new, "downgrade", "cancel") is not None)
        until("all have the same data", lambda: same_data(members))
        leaving = f"{status(old)['header']['member_id']:x}"
        until("m%d is removed" % old, lambda: ctl(new, "member", "remove", leaving) is not None)
        members.remove(old)
    until("etcd 3.6 alone", lambda: all(status(i).get("version", "").startswith("3.6.") for i in members))
    if ctl(members[0], "get", "begun", "--print-value-only") != "yes\n":
        sys.exit("what was written first is gone")


try:
    {"3.5": lives_with_3_5, "3.6": goes_back_to_3_6}[sys.argv[1]]()
finally:
    for process in running.values():
        process.kill()
        process.wait()
    shutil.rmtree(work)
