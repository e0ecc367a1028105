"""Every command of both tools prints a format that it accepts. The commands come from the tools' own tables."""
import json
import re

from testlib import ORLOPCTL, ORLOPUTL, Member, attempt, expect, expect_equal, folder, free_port, run, test, wait_backed_up

FORMATS = "json", "jsonl", "fields", "table", "protobuf"
OF_EVERY_PROGRAM = {"version", "options", "completion", "manual", "help"}
# tests/etcd/etcdctl compares the formats of these with etcdctl's, which ignores some.
OF_ETCDCTL = {"alarm", "auth", "check", "compaction", "defrag", "del", "downgrade", "elect", "endpoint", "get", "lease", "lock",
              "make-mirror", "member", "move-leader", "put", "role", "snapshot", "txn", "user", "watch"}
ADDED_TO_ETCDCTL = {"auth ensure", "member ensure", "member prune"}
OF_ETCDUTL = {"snapshot restore", "defrag", "migrate"}  # it ignores every format of these


def commands(program):
    """Each with its arguments, from the manual page, which lists the table."""
    found = dict(re.findall(r"^\.SS ([a-z][\w -]*?)((?: [^a-z\n].*)?) ?$", run(program, "manual").replace("\\-", "-"), re.M))
    expect(len(found) > 15, f"the commands of {program}: {found}")
    return {name: words.split() for name, words in found.items() if "COMMAND" not in words and name.split()[0] not in OF_EVERY_PROGRAM}


def expect_format(done, name):
    lines = done.stdout.splitlines()
    expect(lines, f"no output: {done}")
    if name.startswith("json"):
        expect(all(isinstance(json.loads(line), dict) for line in lines), done)
    else:
        expect(lines[0].startswith({"table": "┌", "fields": '"'}[name]) or lines[0].startswith("+-"), done)


def expect_refusal(done, status):
    expect(done.returncode == status and "not supported" in done.stderr and not done.stdout, f"it accepts the format: {done}")


@test
def orloputl_prints_or_refuses_each_format():
    place, key = f"--target=file://{folder()}", f"{folder()}/key"
    run(ORLOPUTL, "backup", "keygen", key)
    member = Member(place.replace("--", "--backup-", 1)).start()
    wait_backed_up(place.partition("=")[2], member.put("k", "first"))
    member.put("k", "v")
    member.ctl("snapshot", "save", file := f"{folder()}/saved.db")
    member.stop()
    with_json = {"backup verify": [place], "backup restore": [place, "NEW"], "backup log": [place], "backup dump": [place],
                 "backup test": [place], "check": [file], "describe": [member.data_dir], "snapshot restore": [file, "--data-dir", "NEW"],
                 "defrag": ["--data-dir", member.data_dir], "migrate": ["--data-dir", member.data_dir, "--target-version=3.6"]}
    with_rows = {"snapshot status": [file], "hashkv": [file], "backup list": [place], "backup keys": [place]}
    for command, arguments in commands(ORLOPUTL).items():
        for name in FORMATS:
            words = with_rows.get(command) or with_json.get(command) or ["NEW" for word in arguments if "[" not in word]
            done = attempt(ORLOPUTL, *command.split(), *(f"{folder()}/new" if word == "NEW" else word for word in words), f"-w={name}")
            if (command in with_rows and name in ("json", "fields", "table")) or (command in with_json and name == "json"):
                expect_equal(done.returncode, 0, f"the status of {done}")
                expect_format(done, name)
            elif command not in OF_ETCDUTL:
                expect_refusal(done, 128)
    with open(file, "r+b") as snapshot:
        snapshot.seek(-1, 2)
        last = snapshot.read(1)[0]
        snapshot.seek(-1, 2)
        snapshot.write(bytes([last ^ 1]))
    done = attempt(ORLOPUTL, "check", file, "-w=json")
    expect_equal((done.returncode, json.loads(done.stdout)["result"]), (1, "corrupt"), f"the outcome of {done}")


@test
def orlopctl_prints_or_refuses_each_format():
    member, root = Member("--usage-prefix-depth=1").start(), folder()
    env = {"XDG_CONFIG_HOME": folder()}
    old = member.put("a/k", "old")
    member.put("a/k", "new")
    run(ORLOPCTL, "cluster", "add", "a", f"--endpoints={member.url}", env=env)
    with_json = {"diff": [old, "now"], "restore": ["a/k", f"--rev={old}", "--dry-run"], "ls": [], "dump": [], "du": [],
                 "top": ["--count=1", "--interval=100ms"], "quota set": ["a/", "--keys=9"], "quota list": [], "doctor": [],
                 "cluster list": []}
    nowhere = f"--endpoints=127.0.0.1:{free_port()}", f"--root={root}"
    for command in commands(ORLOPCTL):
        for name in FORMATS if command.split()[0] not in OF_ETCDCTL or command in ADDED_TO_ETCDCTL else ():
            if command in with_json and name.startswith("json"):
                words = *command.split(), *with_json[command], f"-w={name}"
                expect_format(attempt(ORLOPCTL, *words, env=env) if command == "cluster list" else member.attempt(*words), name)
            else:
                expect_refusal(attempt(ORLOPCTL, *nowhere, *command.split(), f"-w={name}", env=env), 4)
    for words in ["--whole-cluster", "-w=json"], ["--namespace=a", "-w=fields"]:
        expect_refusal(attempt(ORLOPCTL, *nowhere, "restore", *words), 4)
    expect("removed" in run(ORLOPCTL, "cluster", "remove", "a", env=env | {"ETCDCTL_WRITE_OUT": "json"}), "a variable is not ignored")
