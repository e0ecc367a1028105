//! Who keeps a server running, the kinds of errors, `Debug`, and what threads may share.
use std::time::Duration;

use orlop::{Client, ErrorKind, Event, Follow, Leadership, Nested, Options, Pair, Reply, Result, Server, ServerOptions, Session};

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
