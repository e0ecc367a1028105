//! The API against the server that tests/client has started, or else an embedded one. Each test has its own keys.
use std::time::Duration;
use std::{env, thread};

use orlop::Relation::{Equal, Greater, Less, NotEqual};
use orlop::{AlarmKind, Client, Compare, Delete, ErrorKind, Get, KeyValue, Keys, Options, Order, Put, Reply, Result};
use orlop::{Server, ServerOptions, Txn, WatchOptions};

fn with_client(test: impl FnOnce(&Client) -> Result<()>) -> Result<()> {
    let endpoint = env::var("TEST_ENDPOINT").unwrap_or_default();
    if endpoint.is_empty() {
        let server = Server::start(&["--log-level=error"])?;
        return test(&Options::new(&server.endpoint()?).connect()?);
    }
    let file = |name| env::var(name).unwrap();
    let tls = Options::new(&endpoint).ca_file(file("TEST_CA")).identity(file("TEST_CERT"), file("TEST_KEY")).server_name("member.test");
    let patience = Duration::from_secs(120);
    test(&tls.user("root", "secret").timeout(patience).connect_timeout(patience).connect()?)
}

fn keys(reply: &Reply) -> String {
    reply.pairs().map(|pair| String::from_utf8_lossy(pair.key())).collect::<Vec<_>>().join(" ")
}

fn name<T>(result: Result<T>) -> &'static str {
    result.err().map_or("OK", |error| error.name)
}

fn await_count(client: &Client, prefix: &str, count: i64) -> Result<()> {
    let mut cache = client.follow(prefix);
    while cache.changes(None)?.map(|view| view.count()) != Some(count) {}
    Ok(())
}

#[test]
fn transactions() -> Result<()> {
    with_client(|c| {
        let (lease, created) = (c.grant(600)?, c.put("t", "0")?);
        let changed = c.execute(Put::new("t", "1").lease(lease))?.revision();
        let pair = KeyValue { key: "t".into(), value: "1".into(), create_revision: created, mod_revision: changed, version: 2, lease };
        assert_eq!((c.pair("t")?, c.pair("none")?), (Some(pair), None));
        c.put("tt", "2")?;
        let t = || Keys::key("t");
        for (compare, holds) in [
            (Compare::version(t(), Equal, 2), true),
            (Compare::version(t(), NotEqual, 2), false),
            (Compare::create_revision(t(), Less, changed), true),
            (Compare::mod_revision(t(), Greater, created), true),
            (Compare::lease(t(), Equal, lease), true),
            (Compare::value(Keys::prefix("t"), Equal, "1"), false),
            (Compare::value(Keys::between("t", "tt"), Equal, "1"), true),
        ] {
            assert_eq!(c.execute(Txn::new().when(compare.clone()))?.succeeded(), holds, "{compare:?}");
        }
        let txn = Txn::new().when(Compare::version(t(), Equal, 9)).then(Put::new("tw", "")).otherwise(Put::new("t", "3").previous());
        let nested = Txn::new().then(Get::new(Keys::prefix("t")).limit(1));
        let reply = c.execute(txn.otherwise(nested).otherwise(Delete::new(Keys::key("tt")).previous()))?;
        let results: Vec<_> = reply.results().collect();
        let get = results[1].results().next().unwrap();
        assert_eq!((reply.succeeded(), results.len(), results[1].succeeded()), (false, 3, true));
        assert_eq!(results[0].pairs().next().unwrap().value(), b"1");
        assert_eq!((keys(&get), get.more(), get.count(), keys(&results[2])), ("t".into(), true, 2, "tt".into()));
        Ok(())
    })
}

#[test]
fn ranges() -> Result<()> {
    with_client(|c| {
        let before = c.put_all(&[("r1", "2"), ("r2", "1")])?;
        c.put("r3", "0")?;
        let all = || Get::new(Keys::prefix("r"));
        for (get, wanted) in [
            (all().serializable().limit(u64::MAX), ("r1 r2 r3", false, 3)),
            (all().limit(2), ("r1 r2", true, 3)),
            (all().limit(1).descending(), ("r3", true, 3)),
            (all().order(Order::Value), ("r3 r2 r1", false, 3)),
            (all().revision(before), ("r1 r2", false, 2)),
            (all().count_only(), ("", false, 3)),
            (Get::new(Keys::between("r2", "r3")), ("r2", false, 1)),
            (Get::new(Keys::between("r2", "\0")), ("", false, 0)),
            (Get::new(Keys::between("", "\0")), ("", false, 0)),
        ] {
            let reply = c.execute(get)?;
            assert_eq!((keys(&reply).as_str(), reply.more(), reply.count()), wanted);
        }
        assert!(c.execute(all().keys_only())?.pairs().all(|pair| pair.value().is_empty()));
        Ok(())
    })
}

#[test]
fn leases() -> Result<()> {
    with_client(|c| {
        let lease = c.grant(600)?;
        c.put_with("k", "v", lease)?;
        let status = c.time_to_live(lease, true)?.unwrap();
        assert_eq!((status.ttl > 0, status.granted_ttl, status.keys), (true, 600, vec![b"k".to_vec()]));
        assert_eq!(c.renew(lease)?, 600);
        assert!(!c.keep_alive(lease)?.lost(Duration::from_millis(1)));
        c.revoke(lease)?;
        assert_eq!((c.time_to_live(lease, false)?, name(c.renew(lease)), name(c.keep_alive(lease))), (None, "NOT_FOUND", "NOT_FOUND"));
        Ok(())
    })
}

#[test]
fn conditional_writes_and_counters_take_a_ttl() -> Result<()> {
    with_client(|c| {
        let ttl = |key| Ok(c.time_to_live(c.pair(key)?.unwrap().lease, false)?.unwrap().granted_ttl);
        assert_eq!((c.create("once", "a", Some(600))?, c.create("once", "b", None)?), (true, false));
        assert_eq!((c.replace_keeping_ttl("once", "a", "b")?, ttl("once")?), (true, 600));
        assert_eq!((c.replace_with_ttl("once", Some(b"b"), "c", 700)?, ttl("once")?), (true, 700));
        c.execute(Txn::new().then(Put::new("once", "d").keep_ttl()).then(Put::new("other", "").ttl(800)))?;
        assert_eq!((c.add("ones", 5, Some(900))?, c.add("ones", -7, None)?), (5, -2));
        assert_eq!((ttl("once")?, ttl("other")?, ttl("ones")?), (700, 800, 900));
        Ok(())
    })
}

#[test]
fn views_have_ranges_and_a_delete_has_parts() -> Result<()> {
    with_client(|c| {
        c.put_all(&[("v/a", ""), ("v/b1", ""), ("v/b2", ""), ("v/c", "")])?;
        let view = c.follow("v/").view(c.revision()?, None)?;
        for (range, wanted) in [(Keys::prefix("v/b"), "v/b1 v/b2"), (Keys::key("v/a"), "v/a"), (Keys::key(""), ""), (("v/b2"..).into(), "v/b2 v/c")] {
            assert_eq!(keys(&view.select(range)?), wanted);
        }
        assert!(!c.list("v/")?.select(..).unwrap_err().may_be_applied());
        assert_eq!(c.execute(Delete::new(Keys::prefix("v/")).in_parts())?.count(), 4);
        Ok(())
    })
}

#[test]
fn puts_with_a_ttl() -> Result<()> {
    with_client(|c| {
        let granted = || Ok(c.time_to_live(c.pair("p")?.unwrap().lease, false)?.unwrap().granted_ttl);
        assert_eq!((c.put_with_ttl("p", "1", 600)?, granted()?), (c.pair("p")?.unwrap().mod_revision, 600));
        let reply = c.execute(Put::new("p", "2").ttl(700).previous())?;
        assert_eq!((keys(&reply), granted()?), ("p".into(), 700));
        let put = || Put::new("p", "3").ttl(600);
        assert_eq!(c.grant_with_id(600, 77)?, 77);
        for refused in [c.execute(put().ttl(0)), c.execute(put().lease(77)), c.execute(put().keep_ttl())] {
            assert_eq!(refused.unwrap_err().kind(), ErrorKind::InvalidArgument);
        }
        assert_eq!(c.get("p")?, Some("2".into()));
        Ok(())
    })
}

#[test]
fn scans() -> Result<()> {
    with_client(|c| {
        let key = |i: usize| format!("n/{i:02}").into_bytes();
        let before = c.put_all(&(0..50).map(|i| (key(i), "v")).collect::<Vec<_>>())?;
        let all = || Get::new(Keys::prefix("n/"));
        for (get, wanted) in [
            (all(), (0..50).collect::<Vec<_>>()),
            (all().limit(25), (0..25).collect()),
            (all().descending(), (0..50).rev().collect()),
            (Keys::between(key(5), key(30)).into(), (5..30).collect()),
            (Keys::key(key(7)).into(), vec![7]),
            (Keys::prefix("n/none").into(), vec![]),
        ] {
            let found = c.scan(get.clone())?.map(|pair| Ok(pair?.key)).collect::<Result<Vec<_>>>()?;
            assert_eq!(found, wanted.into_iter().map(key).collect::<Vec<_>>(), "{get:?}");
        }
        let mut scan = c.scan(all())?;
        c.execute(Delete::new(Keys::prefix("n/")))?;
        assert_eq!((scan.next_pair()?.unwrap().version(), scan.by_ref().flatten().count()), (1, 49));
        assert!(scan.revision() >= before && scan.next_pair()?.is_none());
        assert_eq!(c.scan(all().revision(before).keys_only())?.flatten().filter(|pair| pair.value.is_empty()).count(), 50);
        let kinds = [all().order(Order::Value), all().count_only(), all().revision(i64::MAX)].map(|get| c.scan(get).unwrap_err().kind());
        assert_eq!(kinds, [ErrorKind::InvalidArgument, ErrorKind::InvalidArgument, ErrorKind::FutureRevision]);
        Ok(())
    })
}

#[test]
fn watches_with_filters_and_progress() -> Result<()> {
    with_client(|c| {
        let watch = |options| c.watch_keys(Keys::key("f"), options).into_iter().map(Result::unwrap);
        let (mut puts, mut deletes) = (watch(WatchOptions::new().no_delete()), watch(WatchOptions::new().no_put()));
        let mut progress = watch(WatchOptions::new().no_put().no_delete().progress(Duration::from_millis(10)));
        c.put("f", "1")?;
        c.delete("f")?;
        let last = c.put("f", "2")?;
        assert!(matches!(deletes.next().unwrap().events().next(), Some(orlop::Event::Delete(_))));
        let mut values = Vec::new();
        while values.len() < 2 {
            values.extend(puts.next().unwrap().events().map(|event| event.pair().value().to_vec()));
        }
        assert_eq!(values, [b"1", b"2"]);
        assert_eq!(progress.find(|reply| reply.revision() >= last).unwrap().events().count(), 0);
        Ok(())
    })
}

#[test]
fn watches() -> Result<()> {
    with_client(|c| {
        let mut one = c.watch_keys(Keys::key("w"), WatchOptions::new());
        c.put("ww", "1")?;
        let (first, second) = (c.put("w", "2")?, c.put("w", "3")?);
        assert!(matches!(one.next(None)?.unwrap().events().next(), Some(orlop::Event::Put(pair)) if pair.mod_revision() == first));
        let mut span = c.watch_keys(Keys::between("w", "x"), WatchOptions::new().revision(second).previous());
        assert_eq!(span.next(None)?.unwrap().events_with_previous().next().unwrap().1.unwrap().value(), b"2");
        let canceller = span.canceller();
        thread::spawn(move || canceller.cancel());
        assert_eq!(name(span.next(None)), "CANCELLED");
        Ok(())
    })
}

#[test]
fn locks() -> Result<()> {
    with_client(|c| {
        let first = c.acquire("l", 600, Some(Duration::ZERO))?;
        assert_eq!(name(c.acquire("l", 600, Some(Duration::ZERO))), "ALREADY_EXISTS");
        assert!(c.acquire("l", 600, Some(Duration::from_millis(20))).is_err());
        await_count(c, "l/", 1)?;
        assert!(c.execute(Txn::new().when(first.guard()))?.succeeded() && !first.lost(Duration::ZERO));
        let (token, key) = (first.revision(), first.key().to_vec());
        drop(first);
        assert_eq!(c.get(key)?, None);

        let second = c.acquire("l", 600, None)?;
        c.revoke(second.lease())?;
        assert!(second.revision() > token && second.lost(Duration::MAX) && !c.execute(Txn::new().when(second.guard()))?.succeeded());
        assert_eq!(name(second.release()), "NOT_FOUND");
        Ok(())
    })
}

#[test]
fn elections() -> Result<()> {
    with_client(|c| {
        assert_eq!(c.leader("e")?, None);
        let (one, mut observer) = (c.campaign("e", "one", 600, None)?, c.observe("e"));
        assert_eq!(observer.next(None)?.unwrap().value, b"one");
        thread::scope(|scope| {
            let next = scope.spawn(|| c.campaign("e", "two", 600, None));
            await_count(c, "e/", 2)?;
            one.proclaim("again")?;
            assert_eq!((observer.next(None)?.unwrap().value, c.leader("e")?.unwrap().value), ("again".into(), "again".into()));
            one.resign()?;
            let two = next.join().unwrap()?;
            assert_eq!(observer.next(None)?.unwrap().key, two.key());
            c.delete(two.key())?;
            assert_eq!(name(two.proclaim("late")), "NOT_FOUND");
            Ok(())
        })
    })
}

#[test]
fn options_are_applied_or_refused() -> Result<()> {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let options = Options::new(&silent.local_addr().unwrap().to_string()).connect_timeout(Duration::MAX).timeout(Duration::ZERO);
    let hung = options.connect()?;
    assert_eq!([name(hung.get("k")), name(hung.renew(1)), name(hung.acquire("l", 5, None))], ["UNAVAILABLE"; 3]);
    assert_eq!(name(options.clone().token("a\nb").connect()?.get("k")), "INVALID_ARGUMENT");
    assert_eq!(name(options.user("root", "a\0b").connect()), "INVALID_ARGUMENT");
    Ok(())
}

#[test]
fn a_canceller_outlives_its_client_and_server() -> Result<()> {
    let server = Server::start(&["--log-level=error"])?;
    let client = server.client();
    Client::connect(&server.endpoint()?).put("k", "v")?;
    assert!(client.get("k")?.is_some());
    let cancellers = [client.watch("k", 0).canceller(), client.follow("k").canceller(), client.observe("e").canceller()];
    drop(client);
    drop(server);
    cancellers.iter().for_each(orlop::Canceller::cancel);
    Ok(())
}

#[test]
fn status_and_snapshot() -> Result<()> {
    with_client(|c| {
        let (revision, status, members) = (c.put("status", "v")?, c.status()?, c.members()?);
        assert_eq!((members.len(), status.member_id, status.leader_id), (1, members[0].id, members[0].id));
        assert!(status.revision >= revision && status.version.starts_with("3.") && status.applied_index > 0 && !status.is_learner);
        let path = env::temp_dir().join(format!("orlop-snapshot-{}", std::process::id()));
        assert_eq!(c.snapshot(&path)?, std::fs::metadata(&path).unwrap().len());
        std::fs::remove_file(&path).unwrap();
        assert_eq!(name(c.snapshot(path.join("missing"))), "FAILED_PRECONDITION");
        Ok(())
    })
}

#[test]
fn a_full_store_is_repaired() -> Result<()> {
    let options = ServerOptions::new().name("small").memory_budget(256 << 20).flag("--quota-backend-bytes=1000000");
    let server = options.flag("--auto-compaction-at-quota=false").start()?;
    let c = server.client_with_timeout(Duration::from_secs(120));
    let member = c.members()?.remove(0);
    assert_eq!((&*member.name, member.peer_urls.len(), c.status()?.quota_bytes), ("small", 1, 1_000_000));
    let full = (0..100).try_for_each(|i| c.put(i.to_string(), vec![0; 400_000]).map(drop)).unwrap_err();
    assert_eq!((full.name, full.kind()), ("RESOURCE_EXHAUSTED", ErrorKind::QuotaExceeded));
    while c.alarms()?.is_empty() {} // the member raises it after the refusal
    let alarm = c.alarms()?[0];
    assert_eq!((alarm.member_id, alarm.kind), (member.id, AlarmKind::NOSPACE));
    assert!(c.status()?.errors[0].contains("NOSPACE"));
    c.compact_physical(c.execute(Delete::new(Keys::prefix("")))?.revision())?;
    c.disarm(alarm)?;
    assert_eq!(c.alarms()?, []);
    c.put("k", "v").map(drop)
}

#[test]
fn server_options_reach_the_library() {
    let refusal = |options: ServerOptions| options.start().err().unwrap().text;
    assert!(refusal(ServerOptions::new().name("a").peers(&[("a", "http://127.0.0.1:1")]).tls("ca", "cert", "key")).contains("not use TLS"));
    assert!(refusal(ServerOptions::new().backup_target("nowhere")).contains("nowhere"));
    assert!(refusal(ServerOptions::new().memory_budget(1)).contains("--memory-budget"));
    assert!(refusal(ServerOptions::new().data_dir("a\0b")).contains("zero byte"));
    assert!(refusal(ServerOptions::new().data_dir("")).contains("data_dir is empty"));
}

#[test]
fn close_reports_an_incomplete_backup() -> Result<()> {
    let share = env::temp_dir().join(format!("orlop-{}-share", std::process::id()));
    let data = share.with_extension("data");
    let options = ServerOptions::new().data_dir(data).backup_target(&format!("file://{}", share.display())).flag("--log-level=fatal");
    std::fs::create_dir(&share).unwrap();
    let first = options.start()?;
    first.client().put("k", "old")?;
    first.close()?;
    let server = options.start()?;
    std::fs::rename(&share, share.with_extension("away")).unwrap();
    server.client().put("k", "v")?;
    assert_eq!(server.close().map_err(|e| (e.name, e.kind())), Err(("DATA_LOSS", ErrorKind::DataLoss)));
    Ok(())
}

#[test]
fn a_member_waits_for_its_peer() -> Result<()> {
    let path = |name: &str| format!("{}/orlop-{}-{name}", env::temp_dir().display(), std::process::id());
    let peers = ["a", "b"].map(|name| (name, format!("unix://{}", path(name))));
    let a = ServerOptions::new().data_dir(path("a.data")).name("a").peers(&peers).start()?;
    assert_eq!(name(a.wait(Some(Duration::ZERO))), "DEADLINE_EXCEEDED");
    let b = ServerOptions::new().data_dir(path("b.data")).name("b").peers(&peers).start()?;
    a.wait(None)?;
    assert_eq!(b.client().members()?.len(), 2);
    Ok(())
}
