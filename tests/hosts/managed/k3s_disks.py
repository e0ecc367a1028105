"""A migration on a small disk, and with disks in k3s's `db`. Each command has a mount namespace of its own."""
import os
import re
import shutil
import sqlite3

from k3s_files import has_run, host_with, plan, with_sqlite
from testlib import attempt, expect, folder, skip, test
from testlib.host import DROP_IN, K3S, Host

DB = f"{K3S}/db"


def with_mount(host: Host, source: str, path: str) -> Host:
    if attempt("unshare", "--map-root-user", "--mount", "true").returncode != 0:
        skip("needs user namespaces")
    (host.root / path).mkdir(parents=True, exist_ok=True)
    host.enter = ["unshare", "--map-root-user", "--mount", "sh", "-c", f'mount {source} "$0" && exec "$@"', str(host.root / path)]
    return host


def move_to_own_disk(host: Host, path: str) -> str:
    (host.root / path).mkdir(parents=True, exist_ok=True)
    disk = shutil.move(host.root / path, folder())
    with_mount(host, f"--bind {disk}", path)
    return str(disk)


@test
def a_disk_at_the_datastore_is_refused_until_it_is_orlops() -> None:
    for path in f"{DB}/etcd/member/wal", f"{DB}/etcd", DB:
        host = with_sqlite(Host("a"))
        if path.endswith("wal"):
            (host.root / DB / "state.db").unlink()
        disk = move_to_own_disk(host, path)
        host.refuses(f"{path} is a mount point", "init", "--k3s", "--dry-run", *host.identity())
    advice = host.attempt("init", "--k3s", *host.identity()).stderr
    expect(not (host.root / "etc").exists(), "the refusal has changed the host")
    host.enter = ()
    (host.root / "mnt").mkdir()
    shutil.move(disk, host.root / "mnt/ssd")
    host.sh(re.findall("`(cp .*?)`", advice)[0].replace("/mnt/ssd", f"{host.root}/mnt/ssd", 1))
    host.set_up("init", "--k3s", *re.findall(r"--data-dir [\w/]+", advice)[0].split())
    expect(host.start().value("/registry/old") == "v", "the data was not migrated")


@test
def the_plan_sees_mounts_behind_links_and_those_of_the_next_boot() -> None:
    for file, text in (("etc/fstab", f"# /dev/sda /{DB} ext4\nLABEL=etcd /{DB}/etcd/ ext4 nofail 0 2\n"),
                       ("etc/systemd/system/ssd.mount", f"[Mount]\nWhat=/dev/sdb\nWhere=/{DB}\n")):
        host = with_sqlite(host_with({file: text}))
        host.refuses(f"{file} has the mount point", "init", "--k3s", "--dry-run", *host.identity())
    host = with_sqlite(host_with({"etc/fstab": f"/dev/sdb /{K3S} ext4\n/dev/sdc /{DB}2 ext4\n"}))
    (host.root / K3S).symlink_to(shutil.move(host.root / K3S, folder()))
    move_to_own_disk(host, f"{DB}/snapshots")
    expect("db.before-orlop/snapshots" in plan(host), "the plan does not name a mount that moves")
    move_to_own_disk(host, f"{DB}/etcd")
    host.refuses("db/etcd is a mount point", "init", "--k3s", "--dry-run", *host.identity())


def add_rows(host: Host, names: list[str]) -> None:
    with sqlite3.connect(host.root / DB / "state.db") as db:
        db.executemany("INSERT INTO kine (name, created, deleted, lease, value) VALUES (?, 1, 0, 0, ?)",
                       ((name, os.urandom(1 << 20)) for name in names))
    db.close()


@test
def a_migration_needs_space_only_for_its_result() -> None:
    bloated, large = (with_mount(with_sqlite(has_run(Host(name))), "-t tmpfs -o size=300m none", "var/lib/orlop") for name in "ab")
    add_rows(bloated, ["/registry/leases/one"] * 40)
    expect("only the live keys stay" in bloated.set_up("init", "--k3s").said, bloated.said)
    add_rows(large, [f"/registry/secrets/{number}" for number in range(40)])
    large.refuses("too little space for its backup", "init", "--k3s", *large.identity())
    expect((large.root / DB / "state.db").exists() and not (large.root / DROP_IN).exists(), "k3s has lost its datastore")
