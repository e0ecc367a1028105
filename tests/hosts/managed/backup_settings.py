"""A running member takes new backup settings, and bad ones fail only its backup."""
import hashlib
import os
import shutil
import urllib.parse
from pathlib import Path

from backups import put
from points import backed_up, ranges, site, utl
from testlib import ORLOPUTL, Bucket, backup_ranges, expect, expect_equal, folder, run, test, until
from testlib.findings import findings
from testlib.host import Host

TARGET, DELAY, KEYS = "vital/setting/ETCD_BACKUP_TARGET", "vital/setting/ETCD_BACKUP_DELAY", "vital/backup-keys"


def store(host, key, value):
    """Changes the file of a stopped member, past the checks of `settings set`."""
    magic, *lines, _ = (host.files / "cluster").read_text().splitlines()
    entries = dict(line.split(" ", 1) for line in lines) | {key: f"99 {urllib.parse.quote(value, safe=':/')}".strip()}
    text = "".join(f"{line}\n" for line in (magic, *(f"{name} {entries[name]}" for name in sorted(entries))))
    (host.files / "cluster").write_text(f"{text}sha256 {hashlib.sha256(text.encode()).hexdigest()}\n")


def term(host):
    return host.ctl("endpoint", "status", "-w", "fields").split('"RaftTerm" : ')[1].split()[0]


@test
def the_backup_moves_between_targets_without_a_restart():
    (a,), first, second = site(1), Bucket(), Bucket()
    before, local = term(a), f"file://{a.data.with_name('backup')}"
    a.ctl("settings", "set", "--backup-delay=60s")
    last = put(a, "k", "local")
    a.ctl("settings", "set", f"--backup-target={first.target}", "--backup-delay=1s", env=first.env)
    expect_equal(backup_ranges(local)[-1]["toRevision"], last, "the end of the local backup")
    backed_up(a, "k", "first")
    a.ctl("settings", "set", f"--backup-target={second.target}", "--new-backup-key", env=second.env)
    uploads = first.counts["PUT"]
    backed_up(a, "k", "second")
    expect(second.names("/copy-") and first.counts["PUT"] == uploads, "the new endpoint is not used")
    newest_key = Path(folder(), "key")
    newest_key.write_text((a.files / "backup.key").read_text().split()[0])
    run(ORLOPUTL, "backup", "verify", f"--target={second.target}", f"--backup-key-file={newest_key}", env=second.env)
    a.ctl("settings", "set", "--backup-target=none")
    backed_up(a, "k", "local again")
    expect("local again" in utl(a, "dump").stdout, "the local backup does not go on")
    expect_equal((len({row["history"] for row in ranges(a)}), term(a)), (1, before), "the local histories, and the term")


@test
def a_bad_setting_fails_only_the_backup():
    theirs = Path(folder())
    (a,), (other,) = site(1), site(1, f"--backup-target=file://{theirs}")
    for host in a, other:
        host.server.stop()
    good, key = (a.files / "cluster").read_text(), (a.files / "backup.key").read_text()
    files = sorted([*theirs.rglob("*"), *a.data.with_name("backup").rglob("*")])
    a.env |= {"AWS_ENDPOINT_URL": Bucket().env["AWS_ENDPOINT_URL"], "AWS_ACCESS_KEY_ID": "", "HOME": folder()}
    for name, value, reason in ((KEYS, "garbage", "backup keys"), (KEYS, "", "backup keys"), (KEYS, f"none\n{key}", "encryption off"),
                                (DELAY, "1h", "the delay"), (TARGET, "nowhere", "must be file:///DIR"),
                                (TARGET, "s3://bucket/prod", "needs credentials"), (TARGET, f"file://{theirs}", "another cluster")):
        a.server.close()
        (a.files / "cluster").write_text(good)
        store(a, name, value)
        put(a.start(), "k", reason)
        until(lambda reason=reason: any(reason in text for text in a.findings()), f"doctor to say {reason!r}")
    expect_equal(sorted([*theirs.rglob("*"), *a.data.with_name("backup").rglob("*")]), files, "the files in both targets")
    a.ctl("settings", "set", "--backup-target=none")
    backed_up(a, "k", "corrected")


@test
def an_emptied_directory_is_unavailable_until_it_is_back_or_initialized() -> None:
    place = Path(folder(), "share")
    place.mkdir()
    a, = site(1, f"--backup-target=file://{place}")
    until((a.data / "member/orlop.backup").exists, "the member to remember its backup")

    def unmount() -> Path:
        away = place.rename(place.with_name("away"))
        place.mkdir()
        put(a, "k", "meanwhile")
        until(lambda: any("`orloputl backup init`" in f["do"] for f in findings(a, "backup_failing")), "doctor's advice")
        return away

    away = unmount()
    a.stop()
    a.start().server.wait_log("orloputl backup init")
    expect_equal(list(place.iterdir()), [], "the files in the mount point")
    away.rename(place)
    backed_up(a, "k", "mounted")
    expect_equal(len(ranges(a)), 1, "the number of ranges")
    shutil.rmtree(unmount())
    place.chmod(0o777)
    if os.geteuid() == 0:
        os.chown(place, 12345, 12345)  # a NAS's own user
    expect("will begin a new backup" in (done := utl(a, "init")).stdout, str(done))
    expect(all(path.stat().st_uid != 12345 for path in place.glob("setup")), "the marker is another user's, so the member cannot read it")
    backed_up(a, "k", "begun again")


def await_retention(host: Host, days: int) -> None:
    def in_effect() -> list[int]:
        return [line["retention-seconds"] for line in host.server.lines() if "retention-seconds" in line][-1:]

    until(lambda: in_effect() == [days * 86400], f"{host.name} to keep {days} days")


@test
def a_long_retention_is_adopted_and_a_set_one_yields_only_to_a_longer_one() -> None:
    a, b = site(2)
    with open(a.files / "member.env", "a") as settings:
        settings.write("ETCD_BACKUP_RETENTION=365d\n")
    a.stop()
    a.start()
    await_retention(b, 365)
    expect("ETCD_BACKUP_RETENTION=365d" in b.ctl("settings", "show"), "the adopted value is not shown")
    for mistake in "6m", "0", "30", "-1d", "":
        a.refuses("such as 180d", "settings", "set", f"--backup-retention={mistake}")
    expect("this server keeps 365d" in a.attempt("settings", "set", "--backup-retention=3d").stderr, "no warning of the longer value")
    await_retention(b, 3)
    await_retention(a, 365)
    expect("=365d" in a.ctl("settings", "show") and "=3d" in b.ctl("settings", "show"), "the values in effect are not shown")
    b.ctl("settings", "set", "--backup-retention=400d")
    await_retention(a, 400)
