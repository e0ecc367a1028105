"""After a restore k3s replaces its own files, and uses no key that the backup lacks."""
import json
import os
import shutil
from pathlib import Path

from backups import put
from k3s_files import CONFIG, UNIT, unit, with_sqlite
from k3s_stand_in import FIRST, KEY_FILE, STORED_AT, reconcile, run_k3s, sealed, store
from k3s_tokens import migrated
from points import backed_up, recovery_file, start
from testlib import expect, expect_equal, folder, test
from testlib.host import K3S, Host
from whole_cluster import RESTORE, snapshot_of

SECRET, ENCRYPTED = "/registry/secrets/shop/db", "k8s:enc:aescbc:v1:aescbckey:..."
SETTING, REMOVE, COPY = "secrets-encryption: true\n", "Remove that setting", "off this host"


def running(files, *flags, config=""):
    host = migrated(*flags)
    host.write(CONFIG, config)
    store(host, files)
    run_k3s(host)
    return host


def switch_encryption_on(host, stores_key=True):
    host.write(CONFIG, SETTING)
    host.write(f"{K3S}/{KEY_FILE}", "today's key")
    if stores_key:
        store(host, FIRST | {"EncryptionConfig": "today's key"})
    run_k3s(host)
    host.ctl("put", SECRET, ENCRYPTED)


def key_advice(host):
    findings = map(json.loads, host.attempt("doctor", "-w", "jsonl").stdout.splitlines())
    return " ".join(json.dumps(finding) for finding in findings if finding["code"] == "k3s_key")


@test
def k3s_gets_its_earlier_keys_and_the_owners_files_stay():
    host = running(FIRST | {"EncryptionConfig": "old key"}, config=SETTING)
    server, before = host.root / K3S, snapshot_of(host, "old")
    host.write(f"{K3S}/tls/oidc-ca.crt", "the owner's")
    written = (server / "tls/oidc-ca.crt").stat().st_mtime
    store(host, {name: "rotated" for name in (*FIRST, "EncryptionConfig")})
    (server / KEY_FILE).chmod(0o600)
    said = host.ctl(*RESTORE, before, "--yes")
    expect("rotate it again" in said and "secrets-encryption" not in said, said)
    run_k3s(host)
    expect_equal([(server / name).read_text() for name in (KEY_FILE, "tls/etcd/peer-ca.key", "tls/oidc-ca.crt")],
                 ["old key", "its key", "the owner's"], "k3s's files")
    expect_equal((server / "tls/oidc-ca.crt").stat().st_mtime, written, "the time of the owner's file")
    copy = server / "cred.aside-1/encryption-config.json"
    expect_equal((copy.read_text(), copy.stat().st_mode & 0o777), ("rotated", 0o600), "the copy of today's key")
    findings = " ".join(host.findings())
    expect("cred.aside-1" in findings and "tls.aside-1" in findings and not key_advice(host), findings)


def restored_across_a_rotation():
    host = running(FIRST)
    before = snapshot_of(host, "old")
    store(host, {name: "rotated" for name in FIRST})
    host.ctl(*RESTORE, before, "--yes")
    return host


@test
def only_the_files_that_k3s_overwrites_need_a_copy():
    host, broken = restored_across_a_rotation(), folder()
    (host.root / K3S / "tls/oidc-ca.crt").symlink_to(host.root / "unmounted/ca.crt")
    Path(broken, "cp").write_text(f'#!/bin/sh\n{shutil.which("cp")} "$@"; truncate -cs 1 "$3/server-ca.crt"; exit 1\n')
    Path(broken, "cp").chmod(0o755)
    hook = host.attempt("k3s-prepare", env={"PATH": f"{broken}:{os.environ['PATH']}"})
    expect("cannot copy" in hook.stderr and (host.root / K3S / "tls/server-ca.crt").stat().st_mtime > STORED_AT, str(hook))
    run_k3s(host)
    expect_equal([(host.root / K3S / name / "server-ca.crt").read_text() for name in ("tls", "tls.aside-1")], ["the CA", "rotated"],
                 "the CA and its copy")


@test
def the_hook_fits_the_keys_beside_an_etcd_database_that_k3s_ignores():
    host = restored_across_a_rotation()
    host.write(f"{K3S}/db/etcd/member/snap/db", "its WAL was on another disk")
    hook = host.attempt("k3s-prepare")
    expect(hook.returncode == 0 and "Warning" not in hook.stderr, str(hook))
    reconcile(host, FIRST)


@test
def k3s_starts_on_data_from_before_its_encryption_only_without_that_setting():
    host = running(FIRST)
    host.ctl("put", SECRET, "k8s")
    before = snapshot_of(host, "old")
    switch_encryption_on(host)
    after = snapshot_of(host, "new")
    expect(REMOVE in (said := host.ctl(*RESTORE, before, "--yes")), said)
    for _ in range(2):
        host.refuses("Remove the setting", "k3s-prepare")
    expect_equal([*(host.root / K3S).glob("*.aside-*")], [], "the copies of the refused starts")
    expect("Remove the setting" in key_advice(host), "doctor does not say why k3s does not start")
    host.write(CONFIG, "")
    run_k3s(host)
    expect_equal(key_advice(host), "", "doctor's advice without the setting")
    expect("Set secrets-encryption" in (said := host.ctl(*RESTORE, after, "--yes")), said)


@test
def a_key_that_k3s_has_not_stored_stays_in_use():
    host = running(FIRST)
    switch_encryption_on(host, stores_key=False)
    expect(COPY in key_advice(host), "doctor misses the key")
    before = snapshot_of(host, "old")
    store(host, FIRST | {"ServerCA": "rotated"})
    said = host.ctl(*RESTORE, before, "--yes")
    expect("Keep the setting" in said and REMOVE not in said, said)
    key = (host.root / K3S / KEY_FILE).rename(host.root / "key")
    host.refuses("Copy that key", "k3s-prepare")
    key.rename(host.root / K3S / KEY_FILE)
    run_k3s(host)
    expect(COPY in key_advice(host), "doctor misses the key after the restore")


@test
def a_new_host_gets_no_setting_for_a_key_that_the_recovered_data_lacks():
    host = running(FIRST, f"--backup-target=file://{folder()}")
    backed_up(host, "k", "first")
    revision = put(host, "k", "old")
    switch_encryption_on(host)
    backed_up(host, "k", "new")
    host.ctl("recovery-file")
    flags = f"--recover={recovery_file(host)}", f"--revision={revision}"
    new = Host("b")
    new.refuses("restore --whole-cluster", "init", *flags, *new.identity())
    host.kill()
    new.write(UNIT, unit())
    said = start(new.set_up("init", *flags)).said
    expect(REMOVE in said and "rotate it again" in said, said)
    run_k3s(new)
    expect(not any("secrets-encryption" in path.read_text() for path in (new.root / f"{CONFIG}.d").iterdir()), "k3s has the setting")


@test
def a_rollback_lets_k3s_replace_its_files_and_names_a_key_that_is_not_stored():
    host = with_sqlite(Host("a"), value=sealed(FIRST).encode()).set_up("init", "--k3s").start()
    switch_encryption_on(host)
    store(host, FIRST | {"ServerCA": "rotated", "EncryptionConfig": "today's key"})
    host.stop()
    done = host.attempt("leave", "--roll-back", "--yes")
    expect(done.returncode == 0 and COPY in done.stderr, str(done))
    reconcile(host, FIRST)
    expect_equal([(host.root / K3S / name / "server-ca.crt").read_text() for name in ("tls", "tls.aside-1")], ["the CA", "rotated"],
                 "the CA and its copy")
