"""Two of three servers return to images, while the third is off."""
import shutil
from pathlib import Path

from backups import put
from points import ranges, site, utl
from testlib import expect, expect_equal, folder, test, until
from testlib.host import TEMPORARY_FILES


@test
def the_third_server_saves_its_writes_before_it_takes_a_snapshot() -> None:
    hosts = a, b, c = site(3)
    for host in hosts:
        host.stop()
        host.env = {"ETCD_SNAPSHOT_COUNT": "20", "ETCD_SNAPSHOT_CATCHUP_ENTRIES": "5", "ETCD_BACKUP_DELAY": "60s"}
    images = [shutil.copytree(host.root, Path(folder(), "image"), ignore=TEMPORARY_FILES) for host in (a, b)]
    for host in hosts:
        host.launch()
    c.await_vote()
    undone = put(c, "undone", "only on c")
    put(c, "undone", "again")  # the WAL records a commit index with the next entry
    for host in c, a, b:
        host.kill()
    for host, image in zip((a, b), images, strict=True):
        shutil.rmtree(host.root)
        shutil.move(image, host.root)
        host.launch()
    a.await_vote()
    a.ctl("load", "--max-txn-ops=1", stdin="".join(f'{{"key": "since{i}", "value": "v"}}\n' for i in range(100)))
    c.launch().server.wait_log("the member resumes from it")
    until(lambda: ranges(c)[-1]["toRevision"] > undone + 50, "the backup to go on")
    expect_equal(c.value("undone"), "", "the value in the cluster")
    expect("only on c" in utl(c, "dump", f"--revision={undone}").stdout, "the local backup lacks the write")
