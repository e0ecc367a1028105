"""The reasons and kinds of errors do not depend on what users have named their things."""
import os
import random
import re
from pathlib import Path

from testlib import ORLOPCTL, ROOT, attempt, expect, folder, free_port, test
from user_programs import python


def names_with_phrases() -> list[str]:
    """Each text of the library and of a server, between random separators."""
    draw = random.Random(int(os.environ.get("SEED", 1)))
    sources = "".join(Path(ROOT, name).read_text() for name in ("proto/reason.h", "proto/reason.c", "base/known_texts.h", "base/status.h"))
    phrases = sorted({text[:60].replace(",", "") for text in re.findall(r'"([^"\n/%]*[ :][^"\n/%]*)"', sources)})
    expect(len(phrases) > 80, f"only {len(phrases)} phrases were found")
    return [f"{draw.choice(('', 'm', 'x: ', ': '))}{phrase}{draw.choice(('', ': ', ' ', ':'))}x" for phrase in phrases]


@test
def no_path_changes_the_reason_of_an_error() -> None:
    python('''
    def reason(function, *arguments, **options):
        try:
            function(*arguments, **options)
        except orlop.Error as error:
            return error.reason, type(error), error.may_be_applied

    import socket
    open("file", "w").close()
    with orlop.Server("data") as server, server.client() as store:
        for name in sys.argv[1:]:
            put = lambda **options: reason(orlop.Client(**options).put, "k", "v")
            assert put(endpoints=f"unix://{name}") == ("", orlop.Unavailable, False), name
            with socket.socket(socket.AF_UNIX) as unserved:
                unserved.bind(name)
                assert put(endpoints=f"unix://{name}") == ("CONNECTION_REFUSED", orlop.Unavailable, False), name
            assert put(endpoints=f"unixs://{name}", ca_file=f"file/{name}") == ("HANDSHAKE_FAILED", orlop.Error, False), name
            os.remove(name)
            assert reason(orlop.Server, f"file/{name}", ["--log-level=fatal"])[0] in ("", "INVALID_OPTION"), name
            assert reason(store.snapshot, f"file/{name}") == ("", orlop.Error, False), name
            os.symlink("data", name)
            assert reason(orlop.Server, name, ["--log-level=fatal"])[0] == "DIRECTORY_IN_USE", name
            os.remove(name)
    ''', *names_with_phrases())


@test
def a_damaged_store_is_not_an_invalid_option() -> None:
    python('''
    import glob, shutil
    with orlop.Server("data") as server, server.client() as store:
        store.put("k", "v")
    shutil.rmtree("data/member/kv")
    for segment in glob.glob("data/member/wal/*.wal"):
        with open(segment, "r+b") as file:
            file.write(b"x" * 4096)
    try:
        orlop.Server("data", ["--log-level=fatal"])
        sys.exit("the store has opened")
    except orlop.Error as error:
        assert error.reason != "INVALID_OPTION" and "option" not in str(error).split(":")[0], str(error)
    ''')


@test
def a_missing_socket_gets_no_advice_on_tls() -> None:
    done = attempt(ORLOPCTL, "doctor", f"--endpoints=unix://{folder()}/etcd-tls", "--dial-timeout=100ms", "--command-timeout=1s")
    expect(done.returncode != 0 and "--cacert" not in done.stdout + done.stderr, str(done))


@test
def orlopctl_advises_on_an_error_that_it_quotes_and_not_on_an_argument() -> None:
    nobody = f"--endpoints=http://127.0.0.1:{free_port()}", "--dial-timeout=100ms", "--command-timeout=1s"
    done = attempt(ORLOPCTL, *nobody, "get", "k", "--rev=1h")
    expect("check that the member is running" in done.stderr, str(done))
    done = attempt(ORLOPCTL, *nobody, "load", "x: etcdserver: permission denied")
    expect(done.returncode != 0 and "x: etcdserver" in done.stderr and "orlopctl user get" not in done.stderr, str(done))


@test
def a_timeout_before_sending_is_a_timeout_and_unavailable() -> None:
    python('''
    import socket
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind("s"), silent.listen()
        for call in lambda c: c.put("k", "v"), lambda c: c.add("k"), lambda c: c.create("k", "v", ttl=60):
            try:
                call(orlop.Client("unix://s", timeout=0.02))
            except orlop.Timeout as error:
                assert isinstance(error, orlop.Unavailable) and not error.may_be_applied and error.reason == "TIMED_OUT", repr(error)
            else:
                raise AssertionError("no error")
    ''')
