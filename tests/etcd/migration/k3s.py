"""Every datastore of k3s imports with its keys and revisions, or is refused with the reason. The source never changes."""
import contextlib
import glob
import io
import json
import os
import re
import shutil
import signal
import sqlite3
import threading
import zipfile
from pathlib import Path

from testlib import (CLIENTS, ETCD, LONG, ORLOPUTL, Authority, Cluster, Member, Server, add_test, at_end, attempt, etcd_files, expect,
                     expect_equal, fixture, folder, free_port, preloaded, run, served, spawn, test, until)
from testlib.host import K3S, Host, bootstrap_key
from testlib.kine import Kine, by_key

BUMP = 1_000_000_000
EVENT = b"/registry/events/default/e"
WAL_HEADER, FRAME_HEADER, PAGE = 32, 24, 4096


def write_keys(kine):
    """Returns kine's revision, which is that of a delete."""
    kine.put("/bootstrap/0123456789ab", bytes(range(256)) * 200)
    for number in range(70):  # several pages of a list
        kine.put(f"/registry/pods/default/p{number}", b"pod %d" % number)
    for key in "/registry/pods/", "/registry/é %_", "!below", "above", "gap-1", "über":
        kine.put(key, key.encode())
    kine.put("/empty", b"")
    kine.put("/updated", b"3", kine.put("/updated", b"2", kine.put("/updated", b"1")))
    kine.delete("/recreated", kine.put("/recreated", b"old"))
    kine.put("/recreated", b"new")
    kine.put(EVENT.decode(), b"event", ttl=3660)
    kine.put("/no-longer-expires", b"2", kine.put("/no-longer-expires", b"1", ttl=600))
    for version in range(3):
        kine.note_compaction(version, 40 + version)
    return kine.delete("/deleted", kine.put("/deleted", b"gone"))


def served_keys(kine):
    keys = {**kine.get("\x01", "\U0010ffff"), **kine.get("compact_rev_key")}
    keys.pop(b"compact_rev_key_apiserver", None)
    for kv in keys.values():  # kine reports no versions
        kv.setdefault("version", 1 if kv["create_revision"] == kv["mod_revision"] else 2)
    expect_equal(len(keys), 84, "the number of keys in kine")
    return keys


def fill(kine):
    revision = write_keys(kine)
    return served_keys(kine), revision


@fixture
def crashed():
    """The db directory of a killed kine, with all its data in the -wal file."""
    kine = Kine()
    keys, revision = fill(kine)
    kine.kill()
    return Path(kine.dir, "db"), keys, revision


def copy_of_crashed():
    return Path(shutil.copytree(crashed()[0], f"{folder()}/my db?#%41"), "state.db")


def checkpointed(*statements):
    database = copy_of_crashed()
    with contextlib.closing(sqlite3.connect(database, isolation_level=None)) as connection:
        # Without secure_delete, which only some builds of SQLite default to, a test could damage a stale copy of a row.
        for statement in ("PRAGMA secure_delete = ON", *statements, "PRAGMA wal_checkpoint"):
            connection.execute(statement)
    return database


def files_in(directory):
    return {path: (path.read_bytes(), path.stat().st_mtime_ns, path.stat().st_ctime_ns)
            for path in Path(directory).rglob("*") if path.is_file()}


def imported(*source, member=None):
    """The started member, and the warnings."""
    member = member or Member()
    done = attempt(ORLOPUTL, "import", *source, *member.identity_flags())
    expect(done.returncode == 0, done.stderr)
    expect("a rollback to it loses everything" in done.stdout.splitlines()[0], f"the first line: {done.stdout}")
    expect_equal(os.listdir(member.data_dir), ["member"], "the new directory")
    return member.start(), done.stderr


def refused(reason, *source, **options):
    parent = folder()
    done = attempt(ORLOPUTL, "import", *source, f"--data-dir={parent}/new/data", f"--wal-dir={parent}/wal", **options)
    expect(done.returncode in (1, 128) and reason in done.stderr, f"expected {reason!r}: {done.returncode}: {done.stderr}")
    expect_equal(os.listdir(parent), [], "what the failed import left")
    return done.stderr


def keys_of(member):
    return by_key(json.loads(member.etcdctl("get", "", "--prefix", "-w", "json")))


def expect_keys(member, keys, revision):
    found = keys_of(member)
    for key in keys.keys() | found.keys():
        expect_equal(found.get(key), keys.get(key), repr(key))
    expect_equal(member.revision(), revision + BUMP, "the revision")


@test
def sqlite_with_the_wal_of_a_crash():
    _, keys, revision = crashed()
    database = copy_of_crashed()
    before = files_in(database.parent)
    os.symlink(database, link := f"{folder()}/link")
    member, warnings = imported(link)
    expect_equal(warnings, "", "warnings")
    expect(files_in(database.parent) == before, "the source was changed")
    expect_keys(member, keys, revision)
    expect_equal(keys[b"compact_rev_key"]["version"], 3, "the version of the compaction key")
    for old in revision - 1, revision, revision + 1:
        expect("compacted" in member.attempt("watch", "/", "--prefix", f"--rev={old}").stderr, f"a watch from revision {old}")
    expect_equal(member.put("/updated", "4"), revision + BUMP + 1, "the next revision")
    lease = served(member.url, "lease/timetolive", {"ID": keys[EVENT]["lease"], "keys": True})
    expect_equal((lease["grantedTTL"], len(lease["keys"])), ("3660", 1), "the event's lease")
    member.stop()
    run(ORLOPUTL, "check", member.data_dir)
    run(ORLOPUTL, "export", "--directory", exported := f"{folder()}/etcd", "--data-dir", member.data_dir)
    member.program, member.data_dir = ETCD, exported
    expect_equal(member.start().revision(), revision + BUMP + 1, "etcd's revision after an export")


@test
def sqlite_without_shm_or_after_a_checkpoint():
    _, keys, revision = crashed()
    without_shm, empty_wal, whole = copy_of_crashed(), checkpointed(), checkpointed()
    os.remove(f"{without_shm}-shm")
    Path(f"{empty_wal}-wal").touch()
    for database in without_shm, empty_wal, whole, checkpointed("PRAGMA journal_mode = DELETE"):
        before = files_in(database.parent)
        member, warnings = imported(database)
        expect_equal("-wal does not exist" in warnings, database == whole, f"a warning in {warnings!r}")
        expect_equal("-wal holds no transaction" in warnings, database == empty_wal, f"a warning in {warnings!r}")
        expect(files_in(database.parent) == before, "the source was changed")
        expect_keys(member, keys, revision)


@test
def sqlite_revision_counts_gaps_and_removed_rows():
    _, keys, revision = crashed()
    gap = f"INSERT INTO kine VALUES ({revision + 5}, 'gap-{revision + 5}', 0, 1, 0, 0, 0, NULL, NULL)"
    expect_keys(imported(checkpointed(gap))[0], keys, revision + 5)
    expect_keys(imported(checkpointed("DELETE FROM kine WHERE name = '/deleted'"))[0], keys, revision)


@test
def sqlite_after_a_compaction_and_keys_expire():
    kine = Kine("--compact-min-retain=0")
    keys, revision = fill(kine)
    until(lambda: attempt(*kine.ctl, "compact", revision).returncode == 0 and
          "compacted" in attempt(*kine.ctl, "get", "/updated", "--rev=2").stderr, "kine to compact")
    kine.kill()
    with contextlib.closing(sqlite3.connect(kine.database, isolation_level=None)) as connection:
        expect_equal(connection.execute("SELECT created FROM kine WHERE name = '/updated'").fetchall(), [(0,)], "the rows of a key")
        connection.execute("UPDATE kine SET lease = 1 WHERE lease = 3660")
    member, _ = imported(kine.database)
    until(lambda: EVENT not in keys_of(member), "the event to expire")
    del keys[EVENT]
    expect_keys(member, keys, revision + 1)


@test
def sqlite_in_use_is_refused():
    kine = Kine()
    kine.server.pause()  # idle for certain
    refused(f"in use by process {kine.server.process.pid}: stop k3s", kine.database, "--timeout=1ms")


@test
def sqlite_written_during_the_import_is_refused():
    database = checkpointed()
    writer = preloaded(r"""
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <utime.h>
        int sqlite3_step(void *s) { utime(DATABASE, 0); return ((int (*)(void *))dlsym(RTLD_NEXT, "sqlite3_step"))(s); }
        """, DATABASE=str(database))
    os.utime(database, (1, 1))
    refused("changed during the import", database, env=writer)


def overwrite(path, at, data):
    content = Path(path).read_bytes()
    expect(at + len(data) <= len(content) and content[at:at + len(data)] != data, f"nothing to change at {at} of {path}")
    Path(path).write_bytes(content[:at] + data + content[at + len(data):])


@test
def sqlite_that_lost_writes_is_refused():
    def frame(number):
        return WAL_HEADER + number * (FRAME_HEADER + PAGE)

    for reason, damage in (("-wal is missing", os.remove),
                           ("-wal is truncated", lambda wal: os.truncate(wal, 0)),
                           ("-wal is truncated", lambda wal: os.truncate(wal, frame(50))),
                           ("corrupt header", lambda wal: overwrite(wal, 12, b"junk")),
                           ("corrupt frame", lambda wal: overwrite(wal, frame(50) + 100, b"junk")),
                           ("corrupt frame", lambda wal: overwrite(wal, frame(50) + 8, b"salt"))):
        database = copy_of_crashed()
        damage(f"{database}-wal")
        refused(reason, database)
    torn = copy_of_crashed()
    os.remove(f"{torn}-shm")
    os.truncate(f"{torn}-wal", os.path.getsize(f"{torn}-wal") - 1)
    member, warnings = imported(torn)
    expect("incomplete transaction" in warnings and b"/deleted" in keys_of(member), warnings)


@test
def sqlite_with_the_wal_of_an_earlier_copy_is_refused():
    newer = checkpointed("INSERT INTO kine (name, created, deleted, create_revision, lease, value) VALUES ('/new', 1, 0, 0, 0, 'v')")
    earlier = copy_of_crashed()
    shutil.copyfile(newer, earlier)
    refused("left from an earlier copy", earlier)
    shutil.copyfile(checkpointed(), earlier)
    expect("holds no write that the database lacks" in imported(earlier)[1], "no warning if both end at one revision")
    expect(b"/new" in keys_of(imported(newer)[0]), "the copy in an empty directory lacks the new key")


def root_of(database, name):
    with contextlib.closing(sqlite3.connect(database)) as connection:
        return (connection.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (name,)).fetchone()[0] - 1) * PAGE


@test
def sqlite_with_a_corrupt_index_is_read_from_its_table():
    _, keys, revision = crashed()
    with contextlib.closing(sqlite3.connect(intact := checkpointed("VACUUM"))) as connection:
        indexes = [name for name, in connection.execute("SELECT name FROM sqlite_master WHERE type = 'index'")]
    content, root = intact.read_bytes(), root_of(intact, "kine_name_index")
    renamed = "kine_name_index", content.index(b"/registry/pods/default/p33", root, root + PAGE), b"/x"
    for index, at, data in renamed, *((index, root_of(intact, index), bytes(PAGE)) for index in indexes):
        overwrite(database := shutil.copy(intact, folder()), at, data)
        member, warnings = imported(database)
        expect(f"the index {index} of" in warnings, f"{index}: {warnings}")
        expect_keys(member, keys, revision)
        member.stop()


@test
def objects_that_are_too_large_to_update_are_named():
    key, value = "/registry/example.org/reports/nightly", "v" * 1_780_000
    member, warnings = imported(checkpointed(f"INSERT INTO kine VALUES (NULL, '{key}', 1, 0, 0, 0, 0, '{value}', NULL)"))
    expect(f"1 of the objects may be too large to update under orlop's default request limit. The largest is {key}." in warnings, warnings)
    member.restart(re.findall(r"--max-request-bytes=\d+", warnings)[0])
    member.put(key, value + "more")


@test
def corrupt_sqlite_is_refused():
    def rename_in_the_table(database):
        content = database.read_bytes()
        overwrite(database, content.rindex(b"/registry/pods/default/p33", 0, content.index(b"pod 33")), b"/x")

    for reason, damage in (("is corrupt", lambda db: os.truncate(db, db.stat().st_size - PAGE)),
                           ("is corrupt", lambda db: os.truncate(db, db.stat().st_size - 1)),
                           ("is corrupt", lambda db: overwrite(db, root_of(db, "kine"), bytes(PAGE))),
                           ("is corrupt", rename_in_the_table),
                           ("not a SQLite database", lambda db: os.truncate(db, 0))):
        damage(database := checkpointed("VACUUM"))
        refused(reason, database)
    undeleted = checkpointed("PRAGMA writable_schema = ON", "CREATE TEMP TABLE hidden AS SELECT * FROM sqlite_master WHERE type = 'index'",
                             "DELETE FROM sqlite_master WHERE type = 'index'", "PRAGMA writable_schema = RESET",
                             "UPDATE kine SET deleted = 0 WHERE name = '/deleted'", "PRAGMA writable_schema = ON",
                             "INSERT INTO sqlite_master SELECT * FROM hidden")  # changes the table, and no index
    refused("is corrupt", undeleted)
    refused("no table `kine`", checkpointed("DROP TABLE kine"))
    refused("holds no keys", checkpointed("DELETE FROM kine"))
    refused("has no name", checkpointed("UPDATE kine SET name = NULL WHERE name = 'above'"))
    refused("impossible create revision", checkpointed("UPDATE kine SET create_revision = 9999 WHERE name = '/updated'"))
    refused("too high", checkpointed(f"UPDATE sqlite_sequence SET seq = {2 ** 63 - 1}"))


@test
def wrong_sources_and_flags_are_explained():
    database = copy_of_crashed()
    refused(f"import {database} instead", database.parent)
    refused("not a SQLite database", f"{database}-wal")
    refused("does not exist", f"{database}x")
    refused("either SOURCE or --from-endpoint")
    refused("either SOURCE or --from-endpoint", database, "--from-endpoint=http://127.0.0.1:1")
    refused("--cacert requires --from-endpoint", database, "--cacert=ca")
    refused("must be positive", database, "--bump-revision=0")
    expect("secret" not in refused("start kine on the database", "--from-endpoint=postgres://k3s:secret@127.0.0.1/k3s"), "the password")
    refused("Check that kine is running", f"--from-endpoint=http://127.0.0.1:{free_port()}")
    refused("not kine", f"--from-endpoint={Member().start().url}")
    (database.parent / "etcd/member/wal").mkdir(parents=True)
    expect("k3s uses its embedded etcd" in imported(database)[1], "a warning about the stale state.db")


@test
def members_that_import_one_file_form_a_cluster():
    _, keys, revision = crashed()
    cluster = Cluster()
    for member in cluster:
        run(ORLOPUTL, "import", crashed()[0] / "state.db", *member.identity_flags())
        member.launch()
    for member in cluster:
        member.server.wait_ready()
        expect_keys(member, keys, revision)
    expect_equal(len({served(m.url, "maintenance/hashkv", {})["hash"] for m in cluster}), 1, "the number of different hashes")


def large_sqlite(rows, value_bytes):
    return checkpointed("PRAGMA journal_mode = OFF", "PRAGMA synchronous = OFF", f"""
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {rows})
        INSERT INTO kine (name, created, deleted, create_revision, prev_revision, lease, value)
        SELECT '/registry/secrets/' || hex(randomblob(8)), 1, 0, 0, 0, 0, zeroblob({value_bytes}) FROM n""")


@test
def large_sqlite_takes_bounded_memory():
    rows = 20_000 if LONG else 4_000
    database, member = large_sqlite(rows, 64 << 10), Member()
    process = spawn(ORLOPUTL, "import", database, *member.identity_flags())
    output = process.stdout.read()
    _, status, usage = os.wait4(process.pid, 0)
    expect(status == 0 and usage.ru_maxrss < 160 << 10, f"status {status}, {usage.ru_maxrss} KiB: {output}")
    expect_equal("--quota-backend-bytes" in output, LONG, "a warning about the quota")
    counted = member.start().etcdctl("get", "/registry/secrets/", "--prefix", "--count-only", "-w", "fields")
    expect_equal(int(counted.split()[-1]), rows, "the number of keys")


# --- a running kine ---

# As kine created it before it set the collation.
OLD_TABLE = """CREATE TABLE kine (id SERIAL PRIMARY KEY, name VARCHAR(630), created INTEGER, deleted INTEGER, create_revision INTEGER,
               prev_revision INTEGER, lease INTEGER, value bytea, old_value bytea)"""


@fixture
def english_locale():
    """A LOCPATH with en_US.UTF-8."""
    os.chmod(directory := folder(), 0o755)
    run("localedef", "--inputfile=en_US", "--charmap=UTF-8", f"{directory}/en_US.UTF-8")
    return directory


def postgres():
    """The URL of a new PostgreSQL, with the locale that most installations have."""
    programs = os.path.dirname(max(glob.glob("/usr/lib/postgresql/*/bin/initdb")))
    directory, port = folder(), free_port()
    user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] if os.getuid() == 0 else []  # PostgreSQL refuses root
    env = {"LOCPATH": english_locale()}
    os.chmod(directory, 0o777)
    run(*user, f"{programs}/initdb", "--no-sync", "-U", "k3s", "-A", "trust", "--locale=en_US.UTF-8", f"{directory}/data", cwd="/", env=env)
    server = Server(["-D", f"{directory}/data", "-p", str(port), "-k", directory, "-h", "127.0.0.1", "-F"], program=f"{programs}/postgres",
                    cwd=directory, wrap=user, env=env)
    server.wait_log("ready to accept connections")
    at_end(server.stop, signal.SIGQUIT)
    return f"postgres://k3s@127.0.0.1:{port}/postgres?sslmode=disable"


def endpoint_import(endpoint):
    kine = Kine(endpoint=endpoint)
    keys, revision = fill(kine)
    member, warnings = imported(f"--from-endpoint={kine.url}")
    expect_equal(warnings, "", "warnings")
    expect_keys(member, keys, revision)


add_test("endpoint_on_sqlite", lambda: endpoint_import(""))
add_test("endpoint_on_postgres", lambda: endpoint_import(postgres()))


@test
def endpoint_on_an_old_postgres_table_is_refused_until_its_collation_is_changed():
    run("psql", url := postgres(), "-c", OLD_TABLE)
    revision = write_keys(kine := Kine(endpoint=url))
    remedy, = re.findall(r"`(ALTER .*)`", refused("collation", f"--from-endpoint={kine.url}"))
    kine.kill()
    run("psql", url, "-c", remedy)
    kine = Kine(endpoint=url)
    member, _ = imported(f"--from-endpoint={kine.url}")
    found = keys_of(member)
    expect(all(found.get(key) == kv for key, kv in served_keys(kine).items()) and member.revision() >= revision + BUMP, "the keys differ")


@test
def endpoint_with_tls_on_a_unix_socket():
    directory, keys, revision = crashed()
    shutil.copytree(directory, f"{(home := folder())}/db")
    authority = Authority()
    server, client = authority.issue("kine", "DNS:localhost,DNS:kine.sock"), authority.issue("k3s")
    kine = Kine(f"--server-cert-file={server.cert}", f"--server-key-file={server.key}", f"--trusted-ca-file={server.ca}", directory=home,
                url=f"unixs://{home}/kine.sock", client_flags=(*client.client_flags(), "--insecure-skip-tls-verify"))
    source = f"--from-endpoint={kine.url}", "--tls-server-name=localhost"
    refused("certificate", *source, *client.client_flags(), f"--cacert={Authority().cert}")
    refused("TLS flags", *source, f"--cacert={authority.cert}")
    member = imported(*source, *client.client_flags())[0]
    found = keys_of(member)
    expect(all(found[key] == keys[key] for key in keys) and member.revision() >= revision + BUMP, "the keys differ")


@test
def endpoint_that_is_written_gives_one_revision_and_a_warning():
    kine, stop = Kine(), threading.Event()
    fill(kine)
    revisions = {f"/registry/pods/default/p{number}": 0 for number in (100, 300, 500, 700, 900)}

    def write():
        while not stop.is_set():
            for key in revisions:
                revisions[key] = kine.put(key, b"changes", revisions[key])

    writer = threading.Thread(target=write)
    writer.start()
    try:
        until(lambda: all(revisions.values()), "the first writes")
        member, warnings = imported(f"--from-endpoint={kine.url}")
    finally:
        stop.set()
        writer.join()
    revision = member.revision() - BUMP
    expect(f"still being written. The import has revision {revision} " in warnings, warnings)
    expect_equal({key: kv["mod_revision"] for key, kv in keys_of(member).items() if key.startswith(b"/")},
                 {key: kv["mod_revision"] for key, kv in kine.get("/", "--prefix", f"--rev={revision}").items()}, "the keys")


@test
def interrupted_import_leaves_nothing():
    kine, parent = Kine(), folder()
    kine.server.pause()
    process = spawn(ORLOPUTL, "import", f"--from-endpoint={kine.url}", f"--data-dir={parent}/data", "--timeout=0s")
    until(lambda: os.path.exists(f"{parent}/data/orloputl.part/member/kv/CURRENT"), "the import to begin")
    process.terminate()
    expect_equal((process.wait(), os.listdir(parent)), (-signal.SIGTERM, []), "the exit status and what is left")


# --- the embedded etcd ---

def lay_out_as_k3s(member):
    Path(member.data_dir, "name").write_text(member.name)
    Path(member.data_dir, "config").write_text(f"name: {member.name}\ninitial-advertise-peer-urls: {member.peer_url}\n")


def expect_alone(member):
    members = served(member.url, "cluster/member/list", {})["members"]
    expect_equal([(m["name"], m["peerURLs"]) for m in members], [(member.name, [member.peer_url])], "the members")
    member.put("after", "the import")


@test
def embedded_etcd_becomes_a_cluster_of_one():
    cluster = Cluster(programs=[ETCD] * 3)
    for member in cluster:
        member.launch()
    for member in cluster:
        member.server.wait_ready()
    source = cluster[0]
    etcd_files.wait_for_storage_version(source)
    lay_out_as_k3s(source)
    refused("in use: stop k3s", source.data_dir, "--timeout=1ms")
    source.put("/bootstrap/0123456789ab", "bundle")
    source.etcdctl("put", EVENT.decode(), "event", "--lease", source.etcdctl("lease", "grant", "3600").split()[1])
    keys, revision = keys_of(source), source.revision()
    for member in cluster:
        member.kill()
    before = files_in(source.data_dir)
    member, warnings = imported(source.data_dir, member=Member(name="new"))
    expect("one of 3 members" in warnings, warnings)
    expect(files_in(source.data_dir) == before, "the source was changed")
    expect_keys(member, keys, revision)
    expect_alone(member)
    # No flag is needed: the files `name` and `config` tell that the membership is k3s's.
    plain = Member()
    run(ORLOPUTL, "import", source.data_dir, "--data-dir", plain.data_dir)
    expect_keys(plain.start(), keys, revision)


def drop_last_commit_record(member):
    """etcd acknowledges a write before this record is on disk."""
    segment = max(Path(member.data_dir, "member/wal").glob("*.wal"))
    with open(segment, "r+b") as file:
        content, at, end = file.read(1 << 20), 0, 0
        while length := int.from_bytes(content[at:at + 7], "little"):
            kind = etcd_files.decode(content[at + 8:at + 8 + length])[1]
            at += 8 + length + -length % 8
            end = at if kind == etcd_files.ENTRY else end
        expect(b"acknowledged" in content[:end], "the write is not in the WAL")
        file.seek(end)
        file.write(bytes(at - end))


@test
def embedded_etcd_keeps_the_last_write_of_a_killed_member():
    source, other = Cluster(programs=[ETCD] * 2)  # a sole voter's WAL is committed in any case
    other.launch()
    etcd_files.wait_for_storage_version(source.start())
    source.restart("--backend-batch-interval=1h")  # so the write is only in the WAL
    revision = source.put("last", "acknowledged")
    source.kill()
    drop_last_commit_record(source)
    lay_out_as_k3s(source)
    member, _ = imported(source.data_dir)
    expect_equal((member.contents(), member.revision()), ({"last": "acknowledged"}, revision + BUMP), "the data")


class Unseekable(io.BytesIO):
    """Makes zipfile put the sizes after the data, as k3s's writer does."""

    def seek(self, *_):
        raise OSError


def zipped(files, method=zipfile.ZIP_DEFLATED, stream=Unseekable, zip64=False):
    content, path = stream(), Path(folder(), "on-demand-server-1700000000.zip")
    with zipfile.ZipFile(content, "w", method) as archive:
        for number, data in enumerate(files):
            with archive.open(f"snapshot-{number}", "w", force_zip64=zip64) as entry:
                entry.write(data)
    path.write_bytes(content.getvalue())
    return path


@test
def snapshots_zipped_or_not():
    source = Member(program=ETCD).start()
    source.put("/bootstrap/0123456789ab", os.urandom(300_000))
    source.etcdctl("snapshot", "save", file := Path(folder(), "snapshot"))
    keys, revision, data = keys_of(source), source.revision(), file.read_bytes()
    for path in file, zipped([data]), zipped([data], zip64=True), zipped([data], zipfile.ZIP_STORED, io.BytesIO):
        member, _ = imported(path, member=Member(name="new"))
        expect_keys(member, keys, revision)
        expect_alone(member)
    for command in ["check"], ["snapshot", "status"], ["snapshot", "restore", f"--data-dir={folder()}/data"]:
        run(ORLOPUTL, *command, zipped([data]))
    os.truncate(short := zipped([data]), 100_000)
    refused("truncated or corrupt zip", short)
    overwrite(flipped := zipped([data]), 150_000, b"junk")
    refused("truncated or corrupt zip", flipped)
    wrong_hash = zipped([data[:-1] + bytes([data[-1] ^ 1])])
    expect("orloputl.part" not in refused(str(wrong_hash), wrong_hash), "the message names a temporary file")
    refused("more than one file", zipped([data, data]))
    refused("not compressed with deflate", zipped([b"text"], zipfile.ZIP_BZIP2))
    refused(".zip", zipped([b"no snapshot"]))


@test
def an_import_through_kine_becomes_the_cluster_of_init():
    """The steps of docs/migrate/from-k3s.md#migrate-by-hand."""
    kine, host, imported, url = Kine(), Host("a"), f"{folder()}/imported", f"unix://{folder()}/kine.sock"
    kine.put(bootstrap_key("password"), b"keys")
    kine.put("/registry/secrets/shop/db", b"secret")
    host.write(f"{K3S}/token", "password")
    host.write(f"{K3S}/cred/passwd", "")
    host.write("etc/rancher/k3s/config.yaml", "datastore-endpoint: postgres://db\n")
    host.refuses("from-k3s.md#migrate-by-hand", "init", "--k3s", *host.identity())
    kine.server.close()
    reader = Server(["--listen-address", url, "--metrics-bind-address", "0"], program=f"{CLIENTS}/kine", cwd=folder(),
                    env={"KINE_ENDPOINT": f"sqlite://{kine.database}"})
    reader.wait_log("Kine available")
    run(ORLOPUTL, "import", "--from-endpoint", url, "--data-dir", imported)
    host.write("etc/rancher/k3s/config.yaml", "")
    host.set_up("init", "--k3s", "--from", imported).start()
    expect_equal(host.as_k3s("get", "/registry/secrets/shop/db", "--print-value-only").strip(), "secret", "the Secret")
