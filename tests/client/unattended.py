"""An embedded store that nobody watches: its problems reach the program, and the program's habits do no harm."""
import socket
from pathlib import Path

from testlib import BUILD, PATIENCE, at_end, expect, expect_equal, finish, folder, free_port, run, test
from user_programs import INSTALLED, compiled, python, spawn_python


def expect_in_backup(target: str, *keys: str) -> None:
    dump = run(f"{BUILD}/orloputl", "backup", "dump", f"--target={target}")
    expect(all(key in dump for key in keys), f"the backup lacks one of {keys}: {dump[:500]}")


@test
def a_broken_backup_is_reported_to_every_user_of_a_shared_store() -> None:
    said = finish(spawn_python("""
        with orlop.Server("data") as server:
            server.client().put("k", "v")
        owner, other = (orlop.Server("data", backup_target=f"file://{os.getcwd()}/copies", shared=True) for _ in range(2))
        def is_failing():
            return {"backup_failing" in [problem.code for problem in server.problems()] for server in (owner, other)}
        until(lambda: is_failing() == {True}, "the problem")
        os.mkdir("copies")
        until(lambda: is_failing() == {False}, "its end")
    """))
    expect('"code":"backup_failing"' in said, f"the default log: {said}")


@test
def a_start_is_no_problem_until_it_has_lasted() -> None:
    python("""
        import time
        began = time.monotonic()
        with orlop.Server("data", ["--log-level=fatal"], name="a", peers=sys.argv[1]) as server:
            found = until(lambda: [problem for problem in server.problems() if problem.code == "not_running"], "the problem")
            assert time.monotonic() - began >= 10 and found[0].level == orlop.ProblemLevel.BAD, found
    """, ",".join(f"{name}=http://127.0.0.1:{free_port()}" for name in "abc"))


@test
def the_commands_in_a_problems_advice_reach_the_store() -> None:
    python("""
        import re, shlex, subprocess
        with orlop.Server("my data", ["--quota-backend-bytes=1000000", "--log-level=fatal"]) as server:
            for number in range(9):
                server.client().put(f"app/{number}", "v" * 100000)
            problem, = until(lambda: [problem for problem in server.problems() if problem.code == "quota_high"], "the problem")
            said = [subprocess.run([sys.argv[1], *shlex.split(command)], check=True, capture_output=True, cwd="/").stdout
                    for command in re.findall(r"`orlopctl (.*?)`", problem.advice)]
            assert b"app/" in b"".join(said) and server.client().count("app/") == 9, (problem, said)
    """, f"{BUILD}/orlopctl")


@test
def an_exit_completes_the_backup_and_never_hangs() -> None:
    program = compiled("habits.c")
    # The server is never freed. With gcc 12, a child can inherit the lock of ASan's allocation stacks, and then hangs in malloc().
    env = {**INSTALLED, "ASAN_OPTIONS": "detect_leaks=0:malloc_context_size=0"}
    for habit in "returns", "stops-late", "fills-late", "forks", "exits-in-log", "hangs-in-log", "exits-in-failed":
        target = f"file://{folder()}"
        run(program, habit, target, env=env, cwd=folder())
        if habit != "exits-in-failed":
            expect_in_backup(target, "main", "newer")


@test
def an_exit_gives_up_on_a_silent_bucket() -> None:
    bucket = socket.create_server(("127.0.0.1", 0))
    at_end(bucket.close)
    env = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_ENDPOINT_URL": f"http://127.0.0.1:{bucket.getsockname()[1]}"}
    said = finish(spawn_python("""
        with orlop.Server("data") as server:
            server.client().put("k", "earlier")
        orlop.Server("data", backup_target="s3://bucket").client().put("k", "v")
    """, env=env))
    expect("the backup may lack the last writes" in said, f"the log: {said}")


@test
def relative_paths_keep_their_meaning() -> None:
    target = f"file://{folder()}"
    python("""
        os.mkdir("elsewhere")
        flags = ["--wal-dir=wal", "--listen-client-urls=unix://socket", "--advertise-client-urls=unix://socket"]
        with orlop.Server("data", flags, backup_target=sys.argv[1]) as server:
            os.chdir("elsewhere")
            server.client().put("invoice", "paid")
        assert os.listdir() == [] and not os.path.exists("../socket")
    """, target)
    expect_in_backup(target, "invoice")


@test
def python_exits_from_the_failure_callback_beside_a_stuck_logger() -> None:
    program = spawn_python("""
        import atexit, types
        atexit.register(print, "cleaned up")
        stuck = types.SimpleNamespace(log=lambda *_, **__: threading.Event().wait())
        server = orlop.Server("data", log=stuck, failed=lambda _: sys.exit(7))
        os.remove("data/member/orlop.incarnation")
        threading.Event().wait()
    """)
    expect_equal((program.communicate(timeout=PATIENCE)[0], program.returncode), ("cleaned up\n", 7), "its output and exit status")


@test
def python_exits_from_the_failure_callback_beside_idle_and_busy_pools() -> None:
    """The output ends only when the workers have ended too."""
    for process_seconds, thread_seconds in (0, 0), (0, 3600), (3600, 0):
        program = spawn_python(f"""
            import atexit
            from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
            processes, threads = ProcessPoolExecutor(1), ThreadPoolExecutor(1)
            processes.submit(abs, 0).result()
            processes.submit(time.sleep, {process_seconds}), threads.submit(time.sleep, {thread_seconds})
            atexit.register(print, "cleaned up")
            server = orlop.Server("data", ["--log-level=fatal"], failed=lambda _: sys.exit(7))
            os.remove("data/member/orlop.incarnation")
            threading.Event().wait()
        """)
        output = program.communicate(timeout=PATIENCE)[0]
        expect(program.returncode == 7 and "cleaned up" in output, f"exit status {program.returncode}: {output}")


@test
def one_store_grows_to_three_and_a_node_that_ran_alone_is_reported() -> None:
    python("""
        def start(name, **options):
            return orlop.Server(name, ["--log-level=fatal"], name=name, **options)
        for name in "ac":
            with start(name) as alone:
                alone.client().put("origin", name)
        with start("a", peers=sys.argv[1]) as a:
            a.wait()
            with start("b", peers=sys.argv[1]) as b:
                b.wait()
                with start("c", peers=sys.argv[1]) as c:
                    until(lambda: "separate_clusters" in [problem.code for problem in c.problems()], "the problem")
                    assert c.client().get("origin") == b"c"
                os.rename("c", "c.alone")
                with start("c", peers=sys.argv[1]) as c:
                    c.wait()
                    assert c.client(timeout=600).get("origin") == b"a"
    """, ",".join(f"{name}=http://127.0.0.1:{free_port()}" for name in "abc"))


@test
def a_store_fails_and_leaves_another_alone_that_takes_its_path() -> None:
    python("""
        with orlop.Server("spare") as server:
            server.client().put("spare", "v")
        with orlop.Server("data", ["--log-outputs=log"]) as server, server.client() as store:
            store.put("own", "v")
            os.rename("data", "moved"), os.rename("spare", "data")
            def failure():
                try:
                    store.put("own", "v")
                except orlop.Error as error:
                    return str(error)
            until(lambda: "another store" in (failure() or ""), "the store to fail")
        for path, key in ("data", "spare"), ("moved", "own"):
            with orlop.Server(path) as server:
                assert server.client().get(key) == b"v"
    """)


@test
def a_store_outlives_the_main_thread() -> None:
    directory = Path(folder())
    run(compiled("main_ends.c"), env={**INSTALLED, "ASAN_OPTIONS": "detect_leaks=0"}, cwd=directory)  # the client is never freed
    expect(any(directory.glob("data/member/kv/*.sst")), "the stop has not flushed the database")
