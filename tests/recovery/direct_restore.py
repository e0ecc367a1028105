"""`orloputl backup restore --data-dir`."""
import os
import re
import shutil
from pathlib import Path

from backups import copies
from moments import moment
from testlib import ORLOPUTL, Cluster, Member, attempt, expect, expect_equal, folder, run, test, until, wait_backed_up

BUMP = 10**9


def restore(target, member, *flags):
    """Returns the cluster ID."""
    return re.search(r"of cluster (\w+)", run(ORLOPUTL, "backup", "restore", f"--target={target}", *member.identity_flags(), *flags))[1]


@test
def a_backup_becomes_a_cluster_in_one_command():
    target = f"file://{folder()}"
    old = Member(f"--backup-target={target}").start()
    until(lambda: copies(old) > 0, "the first base backup")
    first = old.put("k", "first")
    wait_backed_up(target, first)
    then = moment()
    last = old.put("k", "last")
    wait_backed_up(target, last)
    old.kill()

    cluster = Cluster()
    ids = [restore(target, member, f"--time=@{then}") for member in cluster]
    expect_equal(len(set(ids)), 1, "the number of cluster IDs")
    expect_equal(os.listdir(cluster[0].data_dir), ["member"], "what a restore leaves")
    for member in cluster.start():
        expect_equal((member.contents(), member.revision()), ({"k": "first"}, first + BUMP), f"the state of {member.name}")
    cluster.stop()
    shutil.rmtree(cluster[0].data_dir)
    expect(restore(target, cluster[0]) != ids[0], "members of different points have the same cluster ID")

    refused = attempt(ORLOPUTL, "backup", "restore", f"--target={target}", *old.identity_flags())
    expect(refused.returncode == 1 and "not empty" in refused.stderr, f"a directory with data: {refused}")
    shutil.rmtree(old.data_dir)
    source = re.search(r"^\w+", run(ORLOPUTL, "backup", "list", f"--target={target}"))[0]
    restore(target, old)
    wait_backed_up(target, old.start().revision())
    again = Member()
    restore(target, again, f"--cluster={source}")
    expect_equal(again.start().revision(), last + 2 * BUMP, "the revision after a second restore")


@test
def a_failed_restore_leaves_no_directory():
    place, data_dir = Path(folder()), Path(folder(), "new", "data")
    target = f"file://{place}"
    member = Member(f"--backup-target={target}").start()
    until(lambda: copies(member) > 0, "the first base backup")
    member.kill()
    max(place.glob("*/files/*"), key=lambda path: path.stat().st_size).write_text("corrupt")
    for words, status in (([f"--data-dir={data_dir}"], 1), ([f"--data-dir={data_dir}", "--name=a", "--initial-cluster=b=http://b:1"], 1),
                          ([f"--data-dir={data_dir}", "--bump-revision=-1"], 128), ([f"--data-dir={data_dir}", "file"], 128),
                          ([data_dir, "--name=a"], 128), ([], 128)):
        done = attempt(ORLOPUTL, "backup", "restore", f"--target={target}", *words)
        expect(done.returncode == status and not data_dir.parent.exists(), f"{words}: {done}")
