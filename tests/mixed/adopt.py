"""`orlopctl adopt`: a cluster of etcd becomes one of orlop and comes back, while somebody writes all the time and nothing is lost.

--run tells this program what to do on a "host", so that every member is a child of it."""
import base64
import http.client
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from types import SimpleNamespace

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib/python"))
from testlib import free_ports  # noqa: E402

ETCD, ORLOP = os.path.join(os.environ["CLIENTS"], "etcd"), os.environ["ORLOP"]
ORLOPCTL, ORLOPUTL = (os.path.join(os.environ["BUILD"], name) for name in ("orlopctl", "orloputl"))
PATIENCE_S = 120
started = []  # what has a process
work = tempfile.mkdtemp(prefix="orlop-adopt-")
# Written before the command ends; the answer is the exit status.
TELL = f'printf "%s\\n" "$ADOPT_MEMBER" "$ADOPT_STEP" "$ADOPT_CLUSTER" >{work}/asked.part && mv {work}/asked.part {work}/asked ' \
       f"&& while [ ! -e {work}/answer ]; do [ -d {work} ] || exit 1; sleep 0.05; done; status=$(cat {work}/answer); rm {work}/answer; exit $status"


class Member:
    def __init__(self, name, scheme="http", flags=()):
        self.name, self.dir, self.flags, self.process = name, os.path.join(work, name), flags, None
        peer, client = free_ports(2)
        started.append(self)
        self.peer, self.client = f"http://127.0.0.1:{peer}", f"{scheme}://127.0.0.1:{client}"

    def start(self, program, cluster, state="new"):
        with open(self.dir + ".log", "a") as log:
            self.process = subprocess.Popen([program, f"--name={self.name}", f"--data-dir={self.dir}", f"--initial-cluster={cluster}",
                                             f"--initial-cluster-state={state}", f"--listen-peer-urls={self.peer}",
                                             f"--initial-advertise-peer-urls={self.peer}", f"--listen-client-urls={self.client}",
                                             f"--advertise-client-urls={self.client}", *self.flags], stdout=log, stderr=log)

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE_S)


class Hosts:
    """Those of one cluster, and who works there."""

    def __init__(self, *members):
        self.members = {m.name: m for m in members}
        self.cluster = ",".join(f"{m.name}={m.peer}" for m in members)
        self.endpoints = ",".join(m.client for m in members)
        for m in members:
            m.start(ETCD, self.cluster)

    def put_aside(self, m):
        old = tempfile.mkdtemp(prefix="old-", dir=m.dir)  # a member may go back twice
        for name in os.listdir(m.dir):
            if name.startswith("member"):
                os.rename(f"{m.dir}/{name}", f"{old}/{name}")

    def work(self, name, step, cluster):
        """What adopt tells people to do."""
        m = self.members[name]
        if step != "empty":
            m.stop()
        if step == "import":
            return m.start(ORLOP, self.cluster)
        if step == "export":
            subprocess.run([ORLOPUTL, "export", "etcd", "--directory", "--data-dir", "."], cwd=m.dir, check=True, stdout=subprocess.DEVNULL)
            self.put_aside(m)
            os.rename(m.dir + "/etcd/member", m.dir + "/member")
            os.rmdir(m.dir + "/etcd")
            return m.start(ETCD, self.cluster)
        m.process.wait(PATIENCE_S)
        self.put_aside(m)
        return m.start(ETCD, cluster, "existing")

    def adopt(self, *words, status=0, steps=9, seconds=30):
        """Returns what it said. The command of --run fails after so many steps."""
        process = subprocess.Popen([ORLOPCTL, "adopt", self.endpoints, "--wait=2m", "--dial-timeout=15s", f"--command-timeout={seconds}s", *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT, text=True)
        out = []
        started.append(SimpleNamespace(process=process))
        reader = threading.Thread(target=lambda: out.append(process.stdout.read()), daemon=True)
        reader.start()
        while process.poll() is None:
            if os.path.exists(work + "/asked"):
                with open(work + "/asked") as f:
                    name, step, cluster = f.read().splitlines()
                os.remove(work + "/asked")
                if steps > 0:
                    self.work(name, step, cluster)
                with open(work + "/answer.part", "w") as f:
                    f.write("0" if steps > 0 else "1")
                steps -= 1
                os.rename(work + "/answer.part", work + "/answer")
            time.sleep(0.02)
        reader.join()
        if process.returncode != status:
            sys.exit(f"adopt {' '.join(words)} ended with {process.returncode}: {out[0]}")
        return out[0]


def ctl(endpoints, *words, wanted=True):
    done = subprocess.run([ORLOPCTL, f"--endpoints={endpoints}", "--dial-timeout=15s", "--command-timeout=60s", *words], capture_output=True, text=True, timeout=PATIENCE_S)
    if wanted and done.returncode != 0:
        sys.exit(f"{' '.join(words)}: {done.stderr}")
    return done.stdout


def until(what, true):
    end = time.monotonic() + PATIENCE_S
    while not true():
        if time.monotonic() > end:
            sys.exit(f"not within {PATIENCE_S} s: {what}")
        time.sleep(0.1)


def expect(text, *parts):
    for part in parts:
        if part not in text:
            sys.exit(f"it does not say `{part}`: {text}")


def key(i):
    return f"written/{i:06}"


class Writer(threading.Thread):
    """Writes one key after the other, to whoever takes it."""

    def __init__(self, members):
        super().__init__()
        self.urls, self.count, self.ends = [urllib.parse.urlsplit(m.client) for m in members], 0, False

    def put(self, url):
        text = base64.b64encode(key(self.count).encode()).decode()
        connection = http.client.HTTPConnection(url.hostname, url.port, timeout=5)
        try:
            connection.request("POST", "/v3/kv/put", json.dumps({"key": text, "value": text}))
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def run(self):
        turn = 0
        while not self.ends:
            if self.put(self.urls[turn % len(self.urls)]):
                self.count += 1
                time.sleep(0.02)
            else:
                turn += 1
                time.sleep(0.02)


def a_cluster_moves_and_comes_back():
    m1, m2, m3 = members = [Member(f"m{i}") for i in (1, 2, 3)]
    hosts, run = Hosts(*members), ("--yes", "--run", TELL)
    writer = Writer(members)
    writer.start()
    try:
        until("writes", lambda: writer.count > 10)
        m2.stop()
        expect(hosts.adopt(*run, status=1, seconds=8), "m2 does not answer: ", "nothing was begun")
        m2.start(ETCD, hosts.cluster)
        until("m2 is back", lambda: ctl(hosts.endpoints, "endpoint", "health", wanted=False).count("is healthy") == 3)
        expect(hosts.adopt("--dry-run"), "Step 3 of 3: ", "Nothing was changed")

        first = re.search(r"(m\d) has the same data as the others", hosts.adopt(*run, steps=1, status=1))[1]  # stopped on the way
        expect(hosts.adopt(*run, "--back", first), f"{first} runs etcd", "has the same data")
        expect(hosts.adopt(*run, "--snapshot", work + "/before.db"), "Snapshot saved", "All 3 members are orlop")
        expect(hosts.adopt(*run), "All 3 members are orlop")
        expect(hosts.adopt(*run, "--back", "m2"), "m2 has left the cluster", "m2 runs etcd", "has the same data")
    finally:
        writer.ends = True
        writer.join()
    wanted = "".join(key(i) + "\n" for i in range(writer.count))
    for m in members:
        until(f"{m.name} has every write", lambda: ctl(m.client, "get", "written/", "--prefix", "--print-value-only") == wanted)
    print(f"{writer.count} writes while it moved")


def a_member_alone_moves_with_users_and_tls():
    key, certificate = work + "/server.key", work + "/server.crt"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2", "-subj", "/CN=alone",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate], check=True, capture_output=True)
    m = Member("alone", "https", [f"--cert-file={certificate}", f"--key-file={key}"])
    hosts, who = Hosts(m), (f"--cacert={certificate}", "--user=root:secret")
    until("a member", lambda: ctl(m.client, who[0], "put", "a", "b", wanted=False) == "OK\n")
    for words in ("user add root:secret", "user grant-role root root", "auth enable"):
        ctl(m.client, who[0], *words.split())
    expect(hosts.adopt(*who, "--yes", "--run", TELL), "alone has the same data as before", "The member is orlop")
    if ctl(m.client, *who, "get", "a", "--print-value-only") != "b\n":
        sys.exit("the key is gone")


try:
    globals()[sys.argv[1]]()
finally:
    for member in started:
        member.process.kill()
        member.process.wait()
    shutil.rmtree(work)
