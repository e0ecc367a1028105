"""An embedded store in pools whose workers are short-lived, and never close it."""
import os
import re
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

from shared_workers import FORKS, await_unused
from testlib import ORLOPUTL, PATIENCE, ROOT, expect, folder, python_tool, run, test, until
from testlib.programs import environment
from user_programs import HERE, INSTALLED, python


@test
def celery_replaces_its_workers_and_no_task_fails():
    tasks, puts, directory = 48, 40, Path(folder())
    with (directory / "log").open("w") as log:
        worker = subprocess.Popen([python_tool("celery").with_name("python"), HERE / "web/tasks.py", str(tasks), str(puts)], cwd=directory,
                                  env=environment(INSTALLED), stdout=log, stderr=log, start_new_session=True)
    try:
        until(lambda: len(list(directory.glob("*.done"))) == tasks or worker.poll() is not None, "all tasks to end", 2 * PATIENCE)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(worker.pid, signal.SIGKILL)
        worker.wait()
    expect("Traceback" not in (text := (directory / "log").read_text()), text[-1000:])
    await_unused(directory)
    python(f'''
        with orlop.Server(sys.argv[1], shared=True) as server, server.client() as store:
            pairs = [store.pair(f"{{task}}/{{put}}") for task in range({tasks}) for put in range({puts})]
            assert all(pair.version == 1 for pair in pairs) and len({{pair.value for pair in pairs}}) >= {tasks} / 3
    ''', directory / "data")


@test
def the_manuals_pool_leaves_the_store_closed_with_every_start_method():
    recipe = re.search(r"```python\n(import multiprocessing.*?)```", Path(ROOT, "docs/embed/shared.md").read_text(), re.S)
    assert recipe is not None
    for method in "forkserver", "spawn", "fork":
        script = Path(folder(), "pool.py")
        script.write_text(f"""
import multiprocessing, subprocess
multiprocessing.set_start_method("{method}", force=True)
{recipe[1]}
    subprocess.run([{ORLOPUTL!r}, "check", "data"], check=True)
    with orlop.Server("data") as server:
        assert server.client().count("results/") == 10
""")
        run(sys.executable, script, env=INSTALLED, cwd=script.parent)


@test
def no_end_of_a_forked_worker_fails_or_repeats_the_write_of_another():
    python(FORKS + '''
        from concurrent.futures import ThreadPoolExecutor
        def own(channel, end):
            orlop.Server("data", shared=True).wait()
            channel.send(b"x"), channel.recv(1)
            end()
        def write(channel, member):
            with orlop.Server("data", shared=True) as server, server.client(timeout=120) as store, ThreadPoolExecutor(4) as pool:
                before, over = store.revision(), threading.Event()
                def puts():
                    return sum(1 for _ in iter(over.is_set, True) if store.put("k", "v"))
                writers = [pool.submit(puts) for _ in range(4)]
                try:
                    until(lambda: store.revision() > before + 20, "writes")
                    channel.send(b"x")
                    await_end(member)
                finally:
                    over.set()
                assert sum(writer.result() for writer in writers) == store.revision() - before
        for end in (lambda: os._exit(0), lambda: os.kill(os.getpid(), signal.SIGTERM), lambda: os.kill(os.getpid(), signal.SIGKILL),
                    lambda: os.execlp("true", "true")):
            ours, theirs = socket.socketpair()
            worker = fork(own, theirs, end)
            theirs.close()
            assert ours.recv(1)
            in_child(write, ours, owner())
            os.waitpid(worker, 0)
    ''')


@test
def a_ttl_runs_out_among_jobs_of_less_than_a_second_but_not_early():
    python(FORKS + '''
        TTL, JOB = 2, 0.3
        def job(path, closes, first):
            server = orlop.Server(path, shared=True)
            store = server.client(timeout=120)
            if first:
                store.put("k", "v", ttl=TTL)
            time.sleep(JOB)
            store.put("other", "v")  # after the checkpoints, however slow the disk is
            if store.get("k") is None:
                open(f"{path}.expired", "w").close()
            if closes:
                server.close()
        for path, closes, share in ("closed", True, 1), ("left", False, 0.5):
            began, jobs = time.monotonic(), 0
            while not os.path.exists(f"{path}.expired"):
                assert (jobs - 3) * JOB * share < TTL, (path, jobs)
                in_child(job, path, closes, jobs == 0)
                jobs += 1
            assert time.monotonic() - began >= TTL
    ''')


@test
def compactions_yield_the_cpu_but_not_so_far_that_a_close_starves():
    python('''
        with orlop.Server("data", memory_budget=1 << 30) as server:
            server.client().put("k", "v")
            own, lowered = os.nice(0), []
            for thread in os.listdir("/proc/self/task"):
                try:
                    if (nice := os.getpriority(os.PRIO_PROCESS, int(thread))) != own:
                        lowered.append((open(f"/proc/self/task/{thread}/comm").read()[:11], nice))
                except OSError:  # it has ended
                    pass
            assert lowered == [("rocksdb:low", min(own + 5, 19))] * 2 or own == 19, lowered
    ''')
