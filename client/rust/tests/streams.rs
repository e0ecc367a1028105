//! Streams and timeouts, against an embedded server.
use std::time::Duration;

use orlop::{ErrorKind, Keys, ServerOptions};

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
        assert_eq!(compacted.next(None).err().map(|e| (e.name, e.reason())), Some(("OUT_OF_RANGE", "COMPACTED")));
    }
    assert_eq!((watch.compact_revision(), compacted.compact_revision()), (None, Some(3)));
    Ok(())
}

#[test]
fn a_loop_over_a_watch_ends_after_a_cancel_or_an_error() -> orlop::Result<()> {
    let client = ServerOptions::new().start()?.client();
    let (mut cancelled, closed) = (client.watch("k", 0), client.watch("other", 0));
    let (canceller, mut replies) = (cancelled.canceller(), 0);
    client.put("k", "v")?;
    for reply in &mut cancelled {
        replies += reply?.events().count();
        canceller.cancel();
    }
    assert_eq!((replies, cancelled.next(None).unwrap_err().kind()), (1, ErrorKind::Cancelled));
    let reader = std::thread::spawn(|| closed.into_iter().map(|reply| reply.unwrap_err().kind()).collect::<Vec<_>>());
    client.close();
    assert_eq!(reader.join().unwrap(), [ErrorKind::Cancelled]);
    Ok(())
}

#[test]
fn a_scan_that_ends_short_has_an_error() -> orlop::Result<()> {
    let server = ServerOptions::new().start()?;
    let client = server.client();
    client.put_all(&(0..64).map(|i| (i.to_string(), vec![0; 500_000])).collect::<Vec<_>>())?;
    let mut scan = client.scan(Keys::prefix(""))?;
    server.close()?;
    let errors: Vec<_> = scan.by_ref().filter_map(|pair| pair.err()).map(|error| error.kind()).collect();
    assert_eq!((errors, scan.next_pair().unwrap_err().kind()), (vec![ErrorKind::Cancelled], ErrorKind::Cancelled));
    Ok(())
}

#[test]
fn a_scan_takes_ranges_and_pairs_have_two_ends() -> orlop::Result<()> {
    use std::ops::Bound::{Excluded, Unbounded};
    let c = ServerOptions::new().start()?.client();
    c.put_all(&[("a", ""), ("b", ""), ("bb", ""), ("c", "")])?;
    for (scan, expected) in [
        (c.scan("a".."bb"), "a b"),
        (c.scan("a"..="b"), "a b"),
        (c.scan("b"..), "b bb c"),
        (c.scan(.."b"), "a"),
        (c.scan(..="b"), "a b"),
        (c.scan(..), "a b bb c"),
        (c.scan((Excluded("b"), Unbounded)), "bb c"),
        (c.scan("a"..""), ""),
        (c.scan("c".."a"), ""),
    ] {
        let keys = scan?.map(|pair| Ok(pair?.key)).collect::<orlop::Result<Vec<_>>>()?;
        assert_eq!(keys.join(&b' '), expected.as_bytes());
    }
    let reply = c.list("b")?;
    assert_eq!((reply.pairs().len(), reply.pairs().next_back().unwrap().key()), (2, &b"bb"[..]));
    assert_eq!(c.watch("b", 1).next(None)?.unwrap().events().rev().len(), 2);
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
    for options in [orlop::Options::new("127.0.0.1:1").server_name("db"), orlop::Options::new("http://127.0.0.1:1").ca_file("ca")] {
        let error = options.connect().unwrap().put("k", "v").unwrap_err();
        assert!(error.name == "INVALID_ARGUMENT" && error.text.contains("would not use TLS"), "{error}");
    }
}

#[test]
fn handles_can_cross_threads_and_panics() -> orlop::Result<()> {
    fn shared<T: Send + Sync + Unpin + std::panic::UnwindSafe>(_: &T) {}
    fn moved<T: Send + Unpin + std::panic::UnwindSafe>(_: T) {}
    let server = orlop::Server::start(&["--log-level=error"])?;
    let client = server.client();
    let mut watch = client.watch("k", 0);
    client.put("k", "v")?;
    let reply = watch.next(None)?.unwrap();
    assert!(matches!(reply.events().next(), Some(orlop::Event::Put(pair)) if pair.value() == b"v"));
    shared(&(&server, &client));
    moved((reply, watch, client.follow("k"), client.session(600)?));
    Ok(())
}
