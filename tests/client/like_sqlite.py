"""What users of SQLite expect of an embedded store: large transactions, short runs, and a fast temporary store."""
from pathlib import Path

from testlib import ORLOPUTL, expect, folder, free_port, preloaded, run, test
from user_programs import python

NOTE_WAL_SYNCS = """
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int noted(long call, int fd)
{
    char link[32], path[4096] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 2) > 0) {
        const int notes = open(NOTES, O_WRONLY | O_APPEND | O_CREAT, 0600);

        (void)!write(notes, path, strlen(strcat(path, "\\n")));
        close(notes);
    }
    return syscall(call, fd);
}
int fsync(int fd) { return noted(SYS_fsync, fd); }
int fdatasync(int fd) { return noted(SYS_fdatasync, fd); }
"""


@test
def only_a_private_store_with_a_directory_has_no_limit_on_operations():
    python('''
        puts = [orlop.Put(f"k{i}", "v") for i in range(20000)]
        for options in {}, {"shared": True}:
            with orlop.Server("data", **options) as server, server.client() as store:
                assert len(store.txn(then=puts).results) == store.count("k") == len(puts)
        client, peer = sys.argv[1:]
        for directory, flags, options in ((None, [], {}), ("flag", ["--max-txn-ops=128"], {}),
                                          ("client", [f"--listen-client-urls={client}", f"--advertise-client-urls={client}"], {}),
                                          ("peer", [], {"name": "a", "peers": f"a={peer}"})):
            with orlop.Server(*filter(None, [directory]), flags=flags, **options) as server, server.client() as store:
                server.wait()
                store.txn(then=puts[:128])
                assert "too many operations" in fails("INVALID_ARGUMENT", store.txn, then=puts[:129]), directory
    ''', *(f"http://127.0.0.1:{free_port()}" for _ in range(2)))


@test
def a_temporary_store_syncs_its_backup_but_not_its_wal():
    notes = f"{folder()}/syncs"
    python('''
        def synced_during_puts(directory):
            os.mkdir(backup := os.path.abspath(f"backup-{directory}"))
            with orlop.Server(*filter(None, [directory]), backup_target=f"file://{backup}") as server, server.client() as store:
                open(sys.argv[1], "w").close()
                for i in range(50):
                    store.put("k", "v")
            paths = open(sys.argv[1]).read().split()
            return sum(path.endswith(".wal") for path in paths), sum(path.startswith(backup) for path in paths)

        (temporary_wal, temporary_backup), (wal, _) = synced_during_puts(None), synced_during_puts("data")
        assert temporary_wal < 10 and temporary_backup > 0 and wal >= 50, (temporary_wal, temporary_backup, wal)
    ''', notes, env=preloaded(NOTE_WAL_SYNCS, NOTES=notes))


@test
def a_snapshot_becomes_a_store_again():
    """As docs/embed/copy.md says."""
    python('''
        import subprocess
        with orlop.Server("store.data") as server, server.client() as store:
            store.put("k", "saved")
            store.snapshot("store.db")
            store.put("k", "later")
        subprocess.run([sys.argv[1], "snapshot", "restore", "store.db", "--data-dir=restored.data"], check=True, capture_output=True)
        with orlop.Server("restored.data") as server:
            assert server.client().get("k") == b"saved"
    ''', ORLOPUTL)


@test
def a_range_is_the_same_on_the_callers_thread_and_through_the_server():
    python('''
        with orlop.Server() as server, server.client() as store, orlop.Client(server.endpoint()) as remote:
            store.put_all({f"k{i:03}": os.urandom(3000 if i % 7 == 0 else i) for i in range(300)})
            store.delete("k012")
            for prefix, options in itertools.product(("k00", "k01", "k1", "k", "none", ""), (
                    {}, {"limit": 3}, {"keys_only": True}, {"count_only": True}, {"revision": 100}, {"descending": True, "limit": 2})):
                assert store.range(prefix, prefix=True, **options) == remote.range(prefix, prefix=True, **options), (prefix, options)
    ''')


@test
def short_runs_leave_few_files_and_reading_runs_write_none():
    python('''
        import glob

        def tables():
            return sorted(glob.glob("data/member/kv/*.sst"))

        for run in range(70):
            with orlop.Server("data") as server:
                server.client().put(f"k{run:03}", "v")
            assert len(tables()) < 64, (run, len(tables()))
        seen = set()
        for run in range(20):
            with orlop.Server("data") as server:
                assert server.client().count("k") == 70
            seen.add(tables()[-1])
        assert len(seen) <= 8, seen
    ''')


QUEUE_RUN = """
    from testlib import ORLOPUTL, attempt
    directory, number, end, target = sys.argv[1:]
    server = orlop.Server(directory, backup_target=target or None)
    store = server.client()
    for batch in range(100):
        store.txn(then=[orlop.Put(f"outbox/{batch}/{i}", os.urandom(8000)) for i in range(10)])
    store.delete("outbox/", prefix=True)
    store.put(f"done/{number}", "")
    store.compact(store.revision(), physical=True)
    if target:  # a close gives the upload only five seconds
        until(lambda: f"done/{number}" in attempt(ORLOPUTL, "backup", "dump", f"--target={target}").stdout, "the backup", poll_seconds=1)
    if end == "close":
        server.close()
"""


@test
def short_runs_of_a_queue_return_their_space():
    """As docs/embed/queue.md says. Each run writes 8 MB in small appends, and may end before the first periodic maintenance."""
    runs, stores, backup = 5, Path(folder()), f"file://{folder()}"
    for name, *arguments in ("closed", "close", ""), ("exited", "exit", ""), ("backed-up", "close", backup):
        for number in range(runs):
            python(QUEUE_RUN, stores / name, number, *arguments)
        for part in "kv", "wal":
            size = sum(file.stat().st_size for file in (stores / name / "member" / part).iterdir())
            expect(size < 30 << 20, f"{name}: {part} has {size} bytes")
    run(ORLOPUTL, "backup", "restore", f"--target={backup}", f"--data-dir={stores}/restored")
    python(f'''
        for directory in sys.argv[1:]:
            with orlop.Server(directory) as server:
                assert server.client().count("done/") == {runs}, directory
    ''', *(stores / name for name in ("closed", "exited", "backed-up", "restored")))
