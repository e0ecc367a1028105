"""An embedded server as a test fixture: its endpoint, the pytest plugin, and the Python package's type information."""
import sys
from pathlib import Path

from testlib import ETCDCTL, ROOT, Cluster, attempt, expect, finish, folder, free_port, metrics, python_tool, run, test, until
from user_programs import INSTALLED, python, spawn_python


@test
def an_embedded_server_listens_only_after_it_is_asked_for_its_endpoint():
    python('''
        import socket, subprocess, urllib.request
        from concurrent.futures import ThreadPoolExecutor

        def ports():
            own = {os.path.realpath(f"/proc/self/fd/{fd}").rpartition("/")[2] for fd in os.listdir("/proc/self/fd")}
            rows = [line.split() for name in ("tcp", "tcp6") if os.path.exists(f"/proc/net/{name}") for line in open(f"/proc/net/{name}")]
            return [int(row[1].split(":")[1], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in own]

        with orlop.Server() as server, orlop.Server() as second:
            server.client().put("k", "embedded")
            assert ports() == []
            with ThreadPoolExecutor(4) as pool:
                (url,) = set(pool.map(lambda _: server.endpoint(), range(4)))
            (port,) = ports()
            assert url == f"http://127.0.0.1:{port}" != second.endpoint()
            assert subprocess.check_output([sys.argv[1], "--endpoints", url, "--dial-timeout=120s", "--command-timeout=120s",
                                            "get", "k"]) == b"k\\nembedded\\n"
            assert b"etcdserver" in urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url + "/version").read()
            if os.fork() == 0:
                os._exit(ports() != [] or "parent process" not in fails("FAILED_PRECONDITION", server.endpoint))
            assert os.wait()[1] == 0
        assert ports() == [] and "stopped" in fails("FAILED_PRECONDITION", server.endpoint)

        for url in sys.argv[2], "http://127.0.0.1:0":
            with orlop.Server(flags=["--log-level=error", f"--listen-client-urls={url}", f"--advertise-client-urls={url}"]) as server:
                (port,) = ports()
                assert server.endpoint() == f"http://127.0.0.1:{port}" == server.client().members()[0].client_urls[0]
    ''', ETCDCTL, f"http://127.0.0.1:{free_port()}")


@test
def the_endpoint_stays_when_a_snapshot_restarts_the_member():
    cluster = Cluster("--snapshot-count=10", "--snapshot-catchup-entries=5")
    embedded = cluster[2]
    flags = [flag for flag in embedded.arguments() if "client-urls" not in flag]
    for server in [member.launch() for member in cluster.members[:2]]:
        server.wait_ready()
    leader = cluster.leader()
    for i in range(100):
        leader.put("k", str(i))
    for member in cluster.running():  # so that the endpoint exists before the snapshot arrives
        member.server.pause()
    host = spawn_python('''
        with orlop.Server(flags=[*sys.argv[1:], "--log-level=fatal"]) as server:
            print(server.endpoint(), flush=True)
            sys.stdin.read()
    ''', *flags)
    embedded.url = host.stdout.readline().strip()
    for member in cluster.running():
        member.server.resume()
    until(lambda: embedded.status().get("header", {}).get("revision") == "101", "the member to catch up")
    received = [count for name, count in metrics(embedded.url).items() if name.startswith("etcd_network_snapshot_receive_success")]
    expect(sum(received) >= 1, "it received no snapshot")
    finish(host)


@test
def pytest_gives_each_test_an_empty_server():
    directory = Path(folder())
    (directory / "test_it.py").write_text('''
import asyncio, orlop, pytest

@pytest.fixture
def orlop_flags():
    return ["--max-txn-ops=1"]

@pytest.mark.parametrize("round", [1, 2])
def test_shared(orlop_session_server, round):
    assert orlop_session_server.client().put("k", "v") == round + 1

def test_asyncio(orlop_async_client, orlop_client):
    assert asyncio.run(orlop_async_client.put("k", "v")) == orlop_client.revision() == 2

@pytest.mark.parametrize("round", [1, 2])
def test_it(orlop_server, orlop_client, round):
    assert orlop_client.replace("k", None, "v")
    assert orlop.Client(orlop_server.endpoint()).get("k") == b"v"
    with pytest.raises(orlop.Error, match="too many operations"):
        orlop_client.txn(then=[orlop.Get("a"), orlop.Get("b")])
''')
    (directory / "test_other.py").write_text("def test_other():\n    pass\n")
    command = python_tool("pytest"), "-q", "-p", "pytest_orlop", "-p", "no:cacheprovider"
    expect("6 passed" in run(*command, env=INSTALLED, cwd=directory), "not every test ran")
    run(*command, "test_other.py", env={**INSTALLED, "ORLOP_LIBRARY": "/nonexistent"}, cwd=directory)


TYPED = '''
import orlop

def blocking(server: orlop.Server) -> bytes:
    with orlop.Client(server.endpoint()) as etcd, etcd.acquire("l") as lock, etcd.watch("k") as watch:
        try:
            return etcd.txn([lock.guard], [orlop.Put("k", "v"), orlop.Get("k", order="value")]).results[1].pairs[0].value
        except orlop.Error as error:
            assert error.code is orlop.Code.NOT_FOUND
            return next(iter(watch)).key

async def concurrent(etcd: orlop.AsyncClient) -> int:
    async with etcd.campaign("e", "me") as leadership, etcd.watch("k") as watch:
        async for event in watch:
            return event.revision + leadership.revision
    return (await etcd.session(5)).lease

def wrong(etcd: orlop.Client) -> None:
    etcd.put("k", 1)  # type: ignore[arg-type]
    etcd.range("k", order="size")  # type: ignore[arg-type]
    etcd.pair("k").value  # type: ignore[union-attr]
'''


@test
def mypy_strict_accepts_a_program_and_finds_its_mistakes():
    """With the package on PYTHONPATH, mypy treats it as installed and requires py.typed. --strict reports an unused ignore."""
    directory = folder()
    done = attempt(python_tool("mypy"), "--strict", f"--python-executable={sys.executable}", "-c", TYPED,
                   env={"PYTHONPATH": f"{ROOT}/client/python"}, cwd=directory)
    expect(done.returncode == 0, done.stdout + done.stderr)
