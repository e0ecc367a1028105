"""The put with a TTL on every kind of server."""
from testlib import ETCD, ORLOP, Member, free_port, test
from testlib.disks import SLOW_DISK, disk_with_a_switch
from user_programs import python

USERS = '''
    from orlop._c import lib
    from testlib import ORLOPCTL, run

    def check(store, key="app/k"):
        first = store.put(key, "old", ttl=600)
        assert store.put(key, "new", ttl=700) > first
        pair = store.pair(key)
        assert pair.value == b"new" and pair.lease >> 40 == 0x6f7274 and store.time_to_live(pair.lease).granted_ttl == 700
        assert "too large" in fails("OUT_OF_RANGE", store.put, key, "refused", ttl=1 << 62)
        assert store.pair(key) == pair

    def check_with_users(url, app):
        for command in ("user add root:secret", "user grant-role root root", "user add app:secret", "role add app",
                        "role grant-permission app readwrite app/ --prefix", "user grant-role app app", "auth enable"):
            run(ORLOPCTL, f"--endpoints={url}", *command.split())
        lib.orlop_client_set_user(app._client, b"app", b"secret")
        check(app)
        run(ORLOPCTL, f"--endpoints={url}", "--user=root:secret", "role", "add", "other")
        check(app)
        fails("PERMISSION_DENIED", app.put, "other", "v", ttl=600)
        assert app.put("app/k", "v") == app.revision()
'''


@test
def a_put_takes_a_ttl_on_orlop_and_etcd() -> None:
    for program in ORLOP, ETCD:
        python(USERS + '''
    check(orlop.Client(sys.argv[1]))
    check_with_users(sys.argv[1], orlop.Client(sys.argv[1]))
        ''', Member("--bcrypt-cost=4", program=program).start().url)


@test
def a_put_takes_a_ttl_in_every_embedded_store() -> None:
    python(USERS + '''
    for shared in False, True:
        with orlop.Server(f"data-{shared}", ["--log-level=fatal", "--bcrypt-cost=4"], shared=shared) as server, server.client() as store:
            check(store)
            check_with_users(server.endpoint(), server.client())
            check(store, "other")

    a, b = (orlop.Server(name, ["--log-level=fatal"], name=name, peers=sys.argv[1]) for name in "ab")
    with a, b:
        a.wait(), b.wait()
        check(a.client()), check(b.client())
    ''', ",".join(f"{name}=http://127.0.0.1:{free_port()}" for name in "ab"))


@test
def a_put_with_a_ttl_takes_one_fsync_in_an_embedded_store() -> None:
    """Checkpoints and the member's own entries add a few, as time passes."""
    python('''
    from testlib import metric
    for shared in False, True:
        with orlop.Server(f"data-{shared}", [f"--listen-metrics-urls={sys.argv[1]}"], shared=shared) as server, server.client() as store:
            syncs = lambda: metric(sys.argv[1], "etcd_disk_wal_fsync_duration_seconds_count")
            before = syncs()
            for i in range(500):
                store.put(f"k{i % 3}", "v", ttl=86400)
            assert 500 <= syncs() - before < 550, syncs() - before
    ''', f"http://127.0.0.1:{free_port()}")


@test
def many_threads_rewrite_a_key_with_a_ttl_past_the_limits_of_leases_and_history() -> None:
    python('''
    from concurrent.futures import ThreadPoolExecutor
    with orlop.Server("data", ["--quota-backend-bytes=2097152", "--log-level=error"], memory_budget=32 << 20) as server:
        store = server.client(timeout=120)
        with ThreadPoolExecutor(24) as pool:
            list(pool.map(lambda _: [store.put("k", "v" * 400, ttl=86400) for _ in range(1000)], range(24)))
        assert store.pair("k").version == 24000 and store.alarms() == []
        store.acquire("lock", ttl=600).release()
    ''')


@test
def the_largest_transaction_gives_each_put_its_own_lease_on_a_slow_disk() -> None:
    """The size of a request sets the limit. The first lease must last until the write."""
    switch, env = disk_with_a_switch(SLOW_DISK.replace("2200", "30"))
    python('''
    from orlop._c import lib
    LEASES = 74000
    load = lambda store, count: store.txn(then=[orlop.Put(str(i), "", ttl=600) for i in range(count)])
    for is_remote in False, True:
        with orlop.Server(f"data-{is_remote}", ["--log-level=fatal"], memory_budget=256 << 20) as server:
            store = orlop.Client(server.endpoint(), timeout=600) if is_remote else server.client(timeout=600)
            open(sys.argv[1], "w").close()
            assert "too large" in fails("INVALID_ARGUMENT", load, store, LEASES + 2000)
            until(lambda: not store._call(lib.orlop_leases(store._client)).pairs(), "the unused leases to be revoked")
            load(store, LEASES)
            assert len({pair.lease for pair in store.scan("")} - {0}) == LEASES
            os.remove(sys.argv[1])
    ''', switch, env=env)
