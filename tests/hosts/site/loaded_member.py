"""Power cuts under a member that takes writes, on the real RocksDB and ext4."""
import base64
import contextlib
import http.client
import json
import os
import random
import shutil
from concurrent.futures import ThreadPoolExecutor

from testlib import LONG, b64, expect, expect_equal, preloaded, test, until
from testlib.disks import HANGING_WAL
from testlib.host import form_cluster
from testlib.lan import Network
from testlib.loop_host import LoopHost

WRITERS = 4


def value_of(key):
    """Large enough that RocksDB flushes between the cuts."""
    source = random.Random(key)
    return base64.b64encode(source.randbytes(source.choice((10, 1000, 40000)))).decode()


def write(connection, prefix, acknowledged):
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):  # the power cut
        while True:
            key = b64(f"{prefix}/{len(acknowledged)}")
            connection.request("POST", "/v3/kv/put", json.dumps({"key": key, "value": value_of(key)}))
            if "header" in json.load(connection.getresponse()):
                acknowledged.append(key)


def cut_under_load(host, acknowledged):
    wanted = len(acknowledged) + random.randrange(100, 500)
    with ThreadPoolExecutor(WRITERS) as pool:
        try:
            for number in range(WRITERS):
                pool.submit(write, host.connect_to_member(), f"load/{number}", acknowledged)
            until(lambda: len(acknowledged) >= wanted, "the writes")
        finally:
            host.power_off()
    host.insert(host.disk_after_cut())
    host.boot()


def first_loss(settings, cuts):
    host, acknowledged = LoopHost(Network(), "one"), []
    host.write("/etc/default/orlop", settings)
    host.ctl("init", "--yes")
    host.sync()
    for _ in range(cuts):
        cut_under_load(host, acknowledged)
        read = host.attempt("get", "load/", "--prefix", "-w", "json", "--dial-timeout=1m", "--command-timeout=1m")
        stored = {kv["key"]: kv["value"] for kv in json.loads(read.stdout or "{}").get("kvs", [])}
        lost = [key for key in acknowledged if stored.get(key) != value_of(key)]
        if lost:
            return f"{len(lost)} of {len(acknowledged)} acknowledged writes {read.stderr}"
    return None


@test
def power_cuts_lose_no_acknowledged_write():
    expect_equal(first_loss("", 12 if LONG else 3), None, "the loss")


def write_ahead_of_the_wal(host):
    """Returns the writes. They fill a write buffer of 2 MiB, so the database flushes some that the WAL lacks."""
    manifest, = host.root.glob("var/lib/orlop/data/member/kv/MANIFEST-*")
    written = {f"load/{number}": os.urandom(50000).hex() for number in range(26)}
    for key, value in written.items():
        if key == "load/10":
            (host.root / "opt/hang").touch()
            size = manifest.stat().st_size
        host.ctl("put", key, value, "--command-timeout=1m")
    until(lambda: manifest.stat().st_size > size, "a flush")
    host.sh("sync /var/lib/orlop/data/member/kv/MANIFEST-*")
    return written


@test
def a_site_loses_power_while_a_database_is_ahead_of_its_wal():
    network = Network()
    sick, leader, _ = hosts = [LoopHost(network, name) for name in ("one", "two", "three")]
    library = preloaded(HANGING_WAL.replace("return 0", "return fsync(fd)"), SWITCH="/opt/hang")["LD_PRELOAD"]
    shutil.copy(library, sick.root / "opt/hang.so")
    sick.write("/etc/default/orlop", "LD_PRELOAD=/opt/hang.so\nETCD_MEMORY_BUDGET=128MiB\n")
    form_cluster(hosts)
    leader.lead()
    members = leader.ctl("member", "list")
    for host in hosts:
        host.sync()
    written = write_ahead_of_the_wal(sick)
    for host in hosts:
        host.power_off()
    (sick.root / "opt/hang").unlink()
    for host in hosts:
        host.insert(host.disk_after_cut())
    wal = b"".join(file.read_bytes() for file in sick.root.glob("var/lib/orlop/data/member/wal/*.wal"))
    expect(b"load/0" in wal and b"load/12" not in wal, "the WAL was not behind")
    for host in hosts:
        host.boot()
    for host in hosts:
        host.ctl("endpoint", "health", "--wait=2m")
        words = host.ctl("get", "load/", "--prefix", "--command-timeout=1m").split()
        expect(dict(zip(words[::2], words[1::2], strict=True)) == written, f"{host.name} has lost acknowledged writes")
    expect_equal(leader.ctl("member", "list"), members, "the members")


def power_cuts_lose_writes_without_fsync():
    loss = first_loss("ETCD_UNSAFE_NO_FSYNC=true\n", 3)
    expect(loss, "the cuts keep data that was never synced")
    print(f"lost without fsync: {loss}", flush=True)


if LONG:
    test(power_cuts_lose_writes_without_fsync)
