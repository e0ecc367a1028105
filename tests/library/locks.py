"""While a client is told that it holds a lock, nobody else holds it."""
from testlib import ETCD, Member, test
from user_programs import python


@test
def a_lock_without_a_lease_is_refused():
    python('''
        import types
        etcd = orlop.Client(sys.argv[1])
        assert "needs a lease" in fails("INVALID_ARGUMENT", etcd.lock, "l", types.SimpleNamespace(lease=0))
        assert etcd.count("l/") == 0
    ''', Member().start().url)


@test
def a_waiter_learns_that_its_lease_was_revoked():
    for member in Member(), Member(program=ETCD):
        python('''
            etcd = orlop.Client(sys.argv[1])
            etcd.lock("l", etcd.session(600))
            waiter = etcd.session(600)
            def revoke():
                until(lambda: etcd.count("l/") == 2, "the waiter")
                etcd.revoke(waiter.lease)
            threading.Thread(target=revoke).start()
            assert fails("NOT_FOUND", etcd.lock, "l", waiter) == "mutex: session is expired"
        ''', member.start().url)


@test
def a_request_that_gives_up_removes_a_waiting_key_but_never_a_held_one():
    for member in Member(), Member(program=ETCD):
        python('''
            etcd = orlop.Client(sys.argv[1])
            holder, waiter = etcd.session(600), etcd.session(600)
            key = etcd.lock("l", holder)
            created = etcd.pairs(key)[0].create_revision

            def give_up(session, seconds):
                try:
                    etcd.lock("l", session, timeout=seconds)
                except orlop.Error as error:
                    assert error.code.name in ("DEADLINE_EXCEEDED", "UNAVAILABLE"), error
                etcd.delete(etcd.lock("other", session))  # a new lock request waits for the cleanup of earlier ones

            os.kill(int(sys.argv[2]), signal.SIGSTOP)
            threading.Timer(0.2, os.kill, (int(sys.argv[2]), signal.SIGCONT)).start()
            give_up(holder, 0.05)
            give_up(waiter, 0.2)
            until(lambda: etcd.count("l/") <= 1, "the waiter's key to go")
            assert [(pair.key, pair.create_revision) for pair in etcd.pairs("l/")] == [(key, created)]
        ''', member.start().url, member.server.process.pid)


@test
def a_session_that_was_paused_past_its_ttl_is_lost_at_once():
    member = Member("--heartbeat-interval=10", "--election-timeout=100").start()
    python('''
        etcd, server = orlop.Client(sys.argv[1]), int(sys.argv[2])
        ready, paused = os.pipe()
        if (child := os.fork()) == 0:
            own = orlop.Client(sys.argv[1])
            session = own.session(3)
            own.lock("l", session)
            os.write(paused, b".")
            os.kill(os.getpid(), signal.SIGSTOP)
            os._exit(0 if session.lost() else 1)
        os.close(paused)
        assert os.read(ready, 1)
        until(lambda: etcd.count("l/") == 0, "the lease to expire")
        os.kill(server, signal.SIGSTOP)
        def exit_of_child():
            os.kill(child, signal.SIGCONT)
            pid, status = os.waitpid(child, os.WNOHANG)
            return pid and [status]
        assert until(exit_of_child, "the child") == [0], "the session was reported as alive"
    ''', member.url, member.server.process.pid)
