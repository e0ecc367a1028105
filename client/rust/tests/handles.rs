//! Who keeps a server running, the kinds of errors, `Debug`, and what threads may share.
use std::time::Duration;

use orlop::{Client, ErrorKind, Event, Follow, Get, Keys, Leadership, Nested, Options, Pair, Put, Reply, Result, Server, ServerOptions};
use orlop::{Session, Txn, WatchOptions};

fn stored(name: &str) -> ServerOptions {
    ServerOptions::new().data_dir(std::env::temp_dir().join(format!("orlop-{}-{name}", std::process::id())))
}

#[derive(Debug)]
struct Node {
    server: Server,
    client: Client<'static>,
    session: Session<'static>,
    leadership: Leadership<'static>,
    cache: Follow<'static>,
}

#[test]
fn one_struct_holds_everything_until_the_server_is_closed() -> Result<()> {
    let server = stored("closed").start()?;
    let client = server.client();
    let (session, leadership) = (client.session(600)?, client.campaign("e", "v", 600, None)?);
    let node = Node { cache: client.follow("k"), server, client, session, leadership };
    let revision = node.client.clone().put("k", "v")?;
    assert_eq!(std::thread::scope(|scope| scope.spawn(|| node.cache.view(revision, None)).join().unwrap())?.count(), 1);

    node.server.clone().close()?;
    assert_eq!(node.client.get("k").unwrap_err().kind(), ErrorKind::Cancelled);
    assert_eq!(node.server.endpoint().unwrap_err().kind(), ErrorKind::Cancelled);
    assert!(node.session.lost(Duration::ZERO) && node.leadership.lost(Duration::ZERO));
    assert_eq!(stored("closed").start()?.client().get("k")?, Some("v".into()));
    Ok(())
}

#[test]
fn the_last_handle_stops_the_server() -> Result<()> {
    let options = stored("dropped");
    let lock = options.start()?.client().acquire("l", 600, None)?;
    assert_eq!(options.start().unwrap_err().kind(), ErrorKind::DirectoryInUse);
    lock.release()?;
    assert_eq!(options.start()?.client().count("l/")?, 0);
    Ok(())
}

#[test]
fn errors_have_kinds() -> Result<()> {
    let c = ServerOptions::new().start()?.client();
    c.compact(c.put("k", "v")?)?;
    let _held = c.acquire("l", 600, None)?;
    let missing = std::env::temp_dir().join("missing/directory/file");
    for (error, kind) in [
        (c.get_at("k", 1).unwrap_err(), ErrorKind::Compacted),
        (c.put_with("k", "v", 7).unwrap_err(), ErrorKind::NotFound),
        (c.put("k", vec![0; 1_800_000]).unwrap_err(), ErrorKind::TooLarge),
        (c.put("k", vec![0; 5_000_000]).unwrap_err(), ErrorKind::TooLarge),
        (c.put("", "v").unwrap_err(), ErrorKind::InvalidArgument),
        (c.put_with_ttl("k", "v", 1 << 62).unwrap_err(), ErrorKind::InvalidArgument),
        (c.watch("k", -1).next(None).unwrap_err(), ErrorKind::InvalidArgument),
        (c.watch_keys(Keys::key(""), WatchOptions::new()).next(None).unwrap_err(), ErrorKind::InvalidArgument),
        (c.scan(Get::from(..).revision(-5)).unwrap_err(), ErrorKind::InvalidArgument),
        (c.grant_with_id(600, c.grant(600)?).unwrap_err(), ErrorKind::LeaseExists),
        (c.execute((0..129).fold(Txn::new(), |txn, i| txn.then(Put::new([i], "")))).unwrap_err(), ErrorKind::TooLarge),
        (c.acquire("l", 600, Some(Duration::ZERO)).unwrap_err(), ErrorKind::LockHeld),
        (c.follow("k").view(i64::MAX, Some(Duration::ZERO)).unwrap_err(), ErrorKind::Timeout),
        (Client::connect(&format!("unix://{}", missing.display())).get("k").unwrap_err(), ErrorKind::Unavailable),
        (c.snapshot(&missing).unwrap_err(), ErrorKind::Other),
    ] {
        assert_eq!(error.kind(), kind, "{error}");
    }
    Ok(())
}

#[test]
fn wrong_server_options_are_invalid_arguments() {
    let new = ServerOptions::new;
    let peers = [("a", "http://127.0.0.1:1")];
    for options in [new().flag("--nope"), new().data_dir(""), new().memory_budget(1), new().backup_target("ftp:x"), new().peers(&peers)] {
        let error = options.start().unwrap_err();
        assert_eq!((error.kind(), error.name), (ErrorKind::InvalidArgument, "FAILED_PRECONDITION"), "{error}");
    }
}

#[test]
fn the_limits_of_a_small_budget_have_kinds() -> Result<()> {
    let c = ServerOptions::new().memory_budget(16 << 20).start()?.client();
    assert_eq!(c.put(vec![b'k'; 500_000], "v").unwrap_err().kind(), ErrorKind::MemoryLimit);
    assert_eq!(c.put_with("k", vec![0; 1_000_000], c.grant(600)?).unwrap_err().kind(), ErrorKind::TooLarge);
    Ok(())
}

#[test]
fn debug_shows_keys_as_text() -> Result<()> {
    let lock = ServerOptions::new().start()?.client().acquire("name", 600, None)?;
    assert!(format!("{lock:?}").contains(r#"key: b"name/"#), "{lock:?}");
    assert!(format!("{:?}", Keys::key(b"a\xff")).contains(r#"b"a\xff""#));
    Ok(())
}

#[test]
fn debug_shows_no_secret() -> Result<()> {
    let options = Options::new("http://root:secret@127.0.0.1:1").user("alice", "secret").token("secret");
    let server = ServerOptions::new().name("node").flag("--initial-cluster-token=secret").backup_target("s3://key:secret@bucket");
    let shown = format!("{options:?} {:?} {server:?}", options.connect()?);
    assert!(shown.contains("alice") && shown.contains("node") && !shown.contains("secret"), "{shown}");
    assert!(!shown.contains("115, 101, 99"), "{shown}");
    Ok(())
}

/// The library fills a view when it is first read, so two threads must not share a reply.
#[test]
fn a_pair_is_sync_and_a_reply_is_not() {
    struct Probe<T>(std::marker::PhantomData<T>);
    trait Fallback {
        const IS_SYNC: bool = false;
    }
    impl<T> Fallback for Probe<T> {}
    impl<T: Sync> Probe<T> {
        const IS_SYNC: bool = true;
    }
    assert_eq!([Probe::<Pair>::IS_SYNC, Probe::<Event>::IS_SYNC, Probe::<Reply>::IS_SYNC, Probe::<Nested>::IS_SYNC], [true, true, false, false]);
}
