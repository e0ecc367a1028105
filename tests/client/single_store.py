"""The store of the README: one process, and no listener. service_life.py has what each language must show of it."""
from pathlib import Path

from testlib import BUILD, ROOT, folder, run, test
from user_programs import INSTALLED, python

# `other` runs a program on the store "data", which ends without closing it.
OTHER = '''
        import subprocess, textwrap
        from testlib import ORLOPCTL, attempt, run
        def other(source, *flags):
            begin = "import orlop, os, sys, time; server = orlop.Server('data', sys.argv[1:]); store = server.client()\\n"
            subprocess.run([sys.executable, "-c", begin + textwrap.dedent(source), *flags])
        def ctl(*words, directory="data"):
            return attempt(ORLOPCTL, f"--endpoints={directory}", "--command-timeout=120s", *words)
        LISTENING = [f"--{kind}-client-urls=http://127.0.0.1:0" for kind in ("listen", "advertise")]
'''
# A program on libuv, whose only pool thread calls the store. A snapshot needs a pool thread of the member.
POOL_HOST = r"""
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include <orlop.h>

static void save_snapshot(uv_work_t *job)
{
    struct orlop_stream *snapshot = orlop_open(orlop_snapshot(job->data), NULL, NULL);
    struct orlop_reply *reply = orlop_snapshot_save(snapshot, "snapshot.db");

    if (orlop_code(reply) != ORLOP_OK) {
        fprintf(stderr, "%s\n", orlop_text(reply));
        exit(1);
    }
    orlop_reply_free(reply);
    orlop_close(snapshot);
}

int main(void)
{
    struct orlop_server *server =
        orlop_server_start(&(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .data_dir = "data"}, NULL, 0);
    uv_work_t job;

    if (server == NULL)
        return 1;
    job.data = orlop_server_client(server);
    uv_queue_work(uv_default_loop(), &job, save_snapshot, NULL);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    orlop_client_free(job.data);
    orlop_server_stop(server);
    return 0;
}
"""


@test
def a_ttl_runs_on_after_an_exit_without_close():
    python(OTHER + '''
        other("store.grant(600, 7)\\nwhile store.time_to_live(7).ttl > 596: time.sleep(0.05)")
        with orlop.Server("data") as server:
            assert server.client().time_to_live(7).ttl <= 596
    ''')


@test
def every_one_of_many_ttls_survives_a_restart():
    python('''
        async def grant(server):
            store = server.async_client()
            for first in range(1, 3000, 500):
                await asyncio.gather(*(store.grant(600, lease) for lease in range(first, first + 500)))
        with orlop.Server("data", memory_budget=64 << 20) as server:
            asyncio.run(grant(server))
            until(lambda: server.client().time_to_live(3000).ttl <= 596, "time to pass")
            before = {lease: server.client().time_to_live(lease).ttl for lease in range(1, 3001, 99)}
        with orlop.Server("data") as server:
            for lease, ttl in before.items():
                assert server.client().time_to_live(lease).ttl <= ttl, (lease, ttl)
    ''')


@test
def a_store_with_a_listener_restarts_only_its_short_ttls():
    python(OTHER + '''
        with orlop.Server("data", LISTENING) as server, server.client() as store:
            store.grant(600, 7), store.grant(60, 8)
            until(lambda: store.time_to_live(8).ttl < 58, "time to pass")
            assert not os.path.exists("data/orlop.sock")
        began = time.monotonic()
        with orlop.Server("data", LISTENING) as server:
            assert server.client().time_to_live(8).ttl >= 59 - (time.monotonic() - began)
            assert server.client().time_to_live(7).ttl < 598
    ''')


@test
def a_start_ends_the_sessions_of_a_killed_process_and_no_other_lease():
    python(OTHER + '''
        other("""
            held = [store.campaign("leader", "a", ttl=600), store.acquire("lock", ttl=600), *(store.session(600) for _ in range(300))]
            store.put("token", "v", ttl=600)
            remote = orlop.Client(server.endpoint()).acquire("remote", ttl=600)
            os.kill(os.getpid(), 9)""")
        with orlop.Server("data") as server, server.client() as store:
            assert ctl("lease", "list").stdout.startswith("found 2 leases")
            assert store.get("token") == b"v" and store.count("remote/") == 1
            store.campaign("leader", "b", ttl=600, timeout=0), store.acquire("lock", ttl=600, timeout=0)
    ''')


@test
def an_idle_store_without_leases_writes_nothing():
    python('''
        with orlop.Server("data") as server, server.client() as store:
            store.revoke(store.grant(600))
            index = store.status().raft_index
            time.sleep(1.1)  # the leader has looked at its clocks by now
            assert store.status().raft_index == index
    ''')


@test
def the_socket_needs_a_login_and_is_no_client_url():
    python(OTHER + '''
        from orlop._c import lib
        with orlop.Server("data", ["--bcrypt-cost=4"]) as server, server.client() as store:
            store.put("k", "v")
            assert not store.members()[0].client_urls and server.endpoint().startswith("http://127.0.0.1:")
            assert lib.orlop_server_listen_url(server._server) is None
            for line in "du", "endpoint status", "user add root:secret", "user grant-role root root", "auth enable":
                assert ctl(*line.split()).returncode == 0, line
            assert "user name is empty" in ctl("get", "k").stderr
            assert ctl("get", "k", "--user=root:secret").stdout == "k\\nv\\n"
    ''')


@test
def the_socket_works_in_any_path_and_outlasts_a_second_start():
    python(OTHER + '''
        for directory in "data", "d" * 200, "100%":
            with orlop.Server(directory):
                for shared in False, True:
                    fails("FAILED_PRECONDITION", orlop.Server, directory, ["--log-level=fatal"], shared=shared)
                assert ctl("put", "k", "v", directory=directory).returncode == 0, directory
            assert "orlop.sock" not in os.listdir(directory)
    ''')


@test
def a_store_runs_without_its_socket():
    python('''
        os.makedirs("data/orlop.sock")
        with orlop.Server("data") as server:
            server.client().put("k", "v")
    ''')


@test
def a_store_needs_no_thread_of_libuvs_pool():
    directory = Path(folder())
    run("cc", "-I", f"{ROOT}/client", "-o", directory / "host", "-x", "c", "-", f"-L{BUILD}/client", "-lorlop", "-luv", stdin=POOL_HOST)
    run(directory / "host", env={**INSTALLED, "UV_THREADPOOL_SIZE": "1"}, cwd=directory)


@test
def doctor_says_to_start_the_program_of_a_store_that_was_killed():
    python(OTHER + '''
        other("os.kill(os.getpid(), 9)")
        report = " ".join(attempt(ORLOPCTL, "--endpoints=data", "doctor").stdout.split())
        assert "Start the program that embeds this store" in report and "recover" not in report, report
    ''')
