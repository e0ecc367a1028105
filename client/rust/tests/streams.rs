//! Streams and timeouts, against an embedded server.
use std::time::Duration;

#[test]
fn a_watch_has_later_writes_and_repeats_its_error() -> orlop::Result<()> {
    let server = orlop::Server::start(&["--log-level=error"])?;
    let (watcher, writer) = (server.client(), server.client());
    let mut watch = watcher.watch("k", 0);
    writer.put("k", "1")?;
    assert_eq!(watch.next(None)?.map(|reply| reply.events().count()), Some(1));

    writer.compact(writer.put("k", "2")?)?;
    let mut compacted = watcher.watch("k", 1);
    for _ in 0..2 {
        assert_eq!(compacted.next(None).err().map(|e| e.name), Some("OUT_OF_RANGE"));
    }
    assert_eq!((watch.compact_revision(), compacted.compact_revision()), (None, Some(3)));
    Ok(())
}

#[test]
fn a_lock_with_a_tiny_timeout_gives_up() -> orlop::Result<()> {
    let server = orlop::Server::start(&["--log-level=error"])?;
    let client = server.client();
    let (holder, waiter) = (client.session(600)?, client.session(600)?);
    client.lock("l", &holder, None)?;
    for wait in [Duration::ZERO, Duration::from_micros(1)] {
        assert!(client.lock("l", &waiter, Some(wait)).is_err());
    }
    Ok(())
}

#[test]
fn truncated_and_unused_options_are_refused() {
    assert_eq!(orlop::Server::start(&["--name=a\0b"]).err().map(|e| e.name), Some("INVALID_ARGUMENT"));
    let connect = |url| orlop::Options::new(url).server_name("db").connect().err().map(|e| e.name);
    assert_eq!((connect("127.0.0.1:1"), connect("https://127.0.0.1:1")), (Some("INVALID_ARGUMENT"), None));
}
