"""A snapshot or a closed store's backup has the last writes, or the call says that it may not."""
from testlib import ETCDCTL, Cluster, test, until
from user_programs import python

# start() returns once the backup has the key "first". The target fails while it is renamed.
BACKED_UP = """
        import subprocess
        from testlib import ORLOPUTL, attempt
        os.mkdir("share")
        TARGET = f"file://{os.getcwd()}/share"
        def backup_has(key):
            return key in attempt(ORLOPUTL, "backup", "dump", f"--target={TARGET}").stdout
        def start(**options):
            server = orlop.Server("data", ["--log-level=fatal"], backup_target=TARGET, **options)
            server.client(timeout=120).put("first", "v")
            until(lambda: backup_has("first"), "the backup")
            return server
"""


@test
def close_reports_a_backup_that_lacks_the_last_writes() -> None:
    python(BACKED_UP + """
        server = start()
        os.rename("share", "away")
        server.client().put("last", "v")
        assert "may lack the last writes" in fails("DATA_LOSS", server.close)
        server.close()
        for pending in None, KeyError():
            try:
                with orlop.Server("data", ["--log-level=fatal"], backup_target=TARGET):
                    if pending:
                        raise pending
            except (orlop.Error, KeyError) as error:
                assert error is pending if pending else error.code is orlop.Code.DATA_LOSS, error
            else:
                raise AssertionError("the block has succeeded")
        os.rename("away", "share")
        assert not backup_has("last")
        orlop.Server("data", ["--log-level=fatal"], backup_target=TARGET).close()
        assert backup_has("last")
    """)


@test
def close_does_not_trust_a_target_that_was_emptied() -> None:
    """A share that is unmounted leaves an empty directory, which takes uploads."""
    python(BACKED_UP + """
        server = start()
        os.rename("share", "away")
        os.mkdir("share")
        server.client().put("last", "v")
        try:
            server.close()
        except orlop.Error as error:
            assert error.code is orlop.Code.DATA_LOSS, error
        else:
            assert backup_has("last")
    """)


@test
def a_shared_store_reports_its_backup_in_its_last_process() -> None:
    """The last one closes before or after it has taken the member over. The second round runs the member in a child process."""
    python(BACKED_UP + """
        def close_in_turn():
            owner, last = start(shared=True), start(shared=True)
            owner.close()
            last.close()
            owner, last = start(shared=True), start(shared=True)
            os.rename("share", "away")
            last.client().put("last", "v")
            owner.close()
            assert "may lack the last writes" in fails("DATA_LOSS", last.close)
            os.rename("away", "share")
        close_in_turn()
        if os.fork() == 0:
            close_in_turn()
            os._exit(0)
        assert os.wait()[1] == 0
    """)


@test
def a_member_without_a_quorum_gives_no_snapshot() -> None:
    cluster = Cluster(size=2).start()
    leader, (follower,) = cluster.leader(), cluster.followers()
    leader.put("k", "v")
    leader.kill()
    until(lambda: (status := follower.status()) and "leader" not in status, "the member to miss its leader")
    python("""
        try:
            orlop.Client(sys.argv[1], timeout=1).snapshot("saved.db")
        except (orlop.Timeout, orlop.Unavailable) as error:
            assert "orlopctl snapshot save" in str(error) or str(error).startswith("not sent"), error
        assert os.listdir() == []
    """, follower.url)


@test
def any_client_reaches_a_shared_store_whose_path_needs_escapes() -> None:
    python("""
        from testlib import ORLOPCTL, run
        for path in "a#b", "%41", "a?b,c d":
            with orlop.Server(path, shared=True) as server:
                server.client(timeout=120).put("k", path)
                assert orlop.Client(server.endpoint(), timeout=120).get("k") == path.encode()
                for program in sys.argv[1], ORLOPCTL:
                    words = f"--endpoints={server.endpoint()}", "--dial-timeout=120s", "--command-timeout=120s"
                    assert run(program, *words, "get", "k", "--print-value-only") == path + "\\n"
        with orlop.Server("%41", shared=True) as server:
            assert run(ORLOPCTL, "--endpoints=./%41", "--command-timeout=120s", "get", "k", "--print-value-only") == "%41\\n"
    """, ETCDCTL)
