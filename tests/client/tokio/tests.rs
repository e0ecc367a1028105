//! The asynchronous client on tokio: on one thread and on several, in-process and over a socket.
#![cfg(test)]
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use orlop::{AsyncClient, Delete, ErrorKind, Event, Get, Keys, Options, Put, Result, ServerOptions, Txn, WatchOptions};
use tokio::runtime::Builder;
use tokio::time::timeout;

const SHORT: Duration = Duration::from_millis(1);

/// Spawning it proves that the future is `Send` and `'static`.
fn run<F: Future<Output = Result<()>> + Send + 'static>(test: fn(AsyncClient) -> F) -> Result<()> {
    for (mut runtime, in_process) in [(Builder::new_current_thread(), false), (Builder::new_multi_thread(), true)] {
        let server = ServerOptions::new().start()?;
        let client = if in_process { server.async_client() } else { Options::new(&server.endpoint()?).connect_async()? };
        let runtime = runtime.enable_time().build().unwrap();
        runtime.block_on(runtime.spawn(test(client))).unwrap()?;
    }
    Ok(())
}

async fn await_count(client: &AsyncClient, prefix: &str, count: i64) -> Result<()> {
    let mut cache = client.follow(prefix);
    while cache.changes().await?.count() != count {}
    Ok(())
}

#[test]
fn many_tasks_share_a_client() -> Result<()> {
    run(|c| async move {
        let put = |(i, c): (usize, AsyncClient)| tokio::spawn(async move { c.put(format!("k/{i}"), "v").await });
        for task in vec![c.clone(); 300].into_iter().enumerate().map(put).collect::<Vec<_>>() {
            task.await.unwrap()?;
        }
        assert_eq!((c.list("k/").await?.pairs().count(), c.count("k/").await?), (300, 300));
        assert_eq!(c.execute(Get::new(Keys::prefix("k/"))).await?.pairs().count(), 300);
        assert!(c.replace("k/0", Some(b"v"), "new").await?);
        assert_eq!((c.get("k/0").await?, c.get("none").await?), (Some("new".into()), None));
        assert_eq!(c.put("", "v").await.unwrap_err().name, "INVALID_ARGUMENT");
        assert_eq!(c.status().await?.leader_id, c.members().await?[0].id);
        Ok(())
    })
}

#[test]
fn a_watch_loses_nothing_to_cancelled_reads() -> Result<()> {
    run(|c| async move {
        c.put("k", "before").await?;
        let mut watch = c.watch("", 0).await?;
        assert!(timeout(SHORT, watch.next()).await.is_err());
        let writer = c.clone();
        let writes = tokio::spawn(async move { writer.put_all(&[("k", "v"); 100]).await });
        let mut revisions = Vec::new();
        while revisions.len() < 100 {
            if let Ok(reply) = timeout(SHORT, watch.next()).await {
                revisions.extend(reply?.events().map(|(Event::Put(pair) | Event::Delete(pair))| pair.mod_revision()));
            }
        }
        assert_eq!(revisions, (3..=writes.await.unwrap()?).collect::<Vec<_>>());

        c.compact(50).await?;
        let mut late = c.watch("k", 2).await?;
        for _ in 0..2 {
            assert_eq!(late.next().await.err().unwrap().name, "OUT_OF_RANGE");
        }
        assert_eq!(late.compact_revision(), Some(50));
        Ok(())
    })
}

#[test]
fn a_cancelled_waiter_leaves_the_queue_of_a_lock() -> Result<()> {
    run(|c| async move {
        let lock = c.acquire("l", 600).await?;
        let other = c.clone();
        let waiter = tokio::spawn(async move { other.acquire("l", 600).await });
        await_count(&c, "l/", 2).await?;
        waiter.abort();
        await_count(&c, "l/", 1).await?;
        assert_eq!(c.try_acquire("l", 600).await.err().unwrap().name, "ALREADY_EXISTS");
        assert!(c.execute(Txn::new().when(lock.guard()).then(Put::new("k", "v"))).await?.succeeded());
        lock.release().await?;

        let next = c.acquire("l", 600).await?;
        c.execute(Delete::new(Keys::key(next.key()))).await?;
        assert_eq!(next.lost().await.name, "NOT_FOUND");
        Ok(())
    })
}

#[test]
fn sessions_and_elections() -> Result<()> {
    run(|c| async move {
        let session = c.session(600).await?;
        c.put_with("s/k", "v", session.lease()).await?;
        assert_eq!((c.renew(session.lease()).await?, c.keep_alive(session.lease()).await?.lease()), (600, session.lease()));
        drop(session);
        await_count(&c, "s/", 0).await?;

        let leadership = c.campaign("e", "first", 600).await?;
        let mut leaders = c.observe("e");
        assert_eq!(leaders.next().await?.value, b"first");
        leadership.proclaim("second").await?;
        assert_eq!(leaders.next().await?.value, b"second");
        leadership.resign().await?;
        assert_eq!(c.leader("e").await?, None);
        Ok(())
    })
}

#[test]
fn a_snapshot_is_saved() -> Result<()> {
    run(|c| async move {
        let path = std::env::temp_dir().join(format!("orlop-snapshot-{}", std::process::id()));
        assert_eq!(c.snapshot(&path).await?, std::fs::metadata(&path).unwrap().len());
        std::fs::remove_file(path).unwrap();
        Ok(())
    })
}

#[test]
fn a_client_keeps_its_server_running() -> Result<()> {
    let client = ServerOptions::new().start()?.async_client();
    assert_eq!(Builder::new_current_thread().build().unwrap().block_on(client.put("k", "v"))?, 2);
    Ok(())
}

#[test]
fn the_first_poll_reports_a_lock_that_is_lost() -> Result<()> {
    run(|c| async move {
        let lock = c.acquire("lock", 600).await?;
        let mut cache = c.follow("lock/");
        while cache.changes().await?.count() != 1 {}
        c.execute(Delete::new(Keys::key(lock.key()))).await?;
        while cache.changes().await?.count() != 0 {}
        c.put("after", "the events").await?;
        for _ in 0..2 {
            let mut lost = std::pin::pin!(lock.lost());
            assert!(std::future::poll_fn(|context| std::task::Poll::Ready(lost.as_mut().poll(context).is_ready())).await);
        }
        Ok(())
    })
}

#[test]
fn a_shared_store_is_taken_over() -> Result<()> {
    let options = ServerOptions::new().data_dir(std::env::temp_dir().join(format!("shared-{}", std::process::id()))).shared(true);
    let (first, second) = (options.start()?, options.start()?);
    first.client().put("k", "v")?;
    drop(first);
    assert_eq!(second.client().get("k")?, Some("v".into()));
    Ok(())
}

#[test]
fn pairs_and_events_are_held_across_an_await() -> Result<()> {
    run(|c| async move {
        let mut watch = c.watch_keys(Keys::prefix("a/"), WatchOptions::new().no_put().previous()).await?;
        c.put_all(&[("a/1", "1"), ("a/2", "2")]).await?;
        let reply = c.execute(Txn::new().then(Get::new(Keys::prefix("a/")))).await?;
        for result in reply.results() {
            for pair in result.pairs() {
                c.put([b"b/", pair.key()].concat(), pair.value()).await?;
            }
        }
        c.execute(Delete::new(Keys::prefix("a/"))).await?;
        let reply = watch.next().await?;
        for (event, previous) in reply.events_with_previous() {
            assert_eq!(c.get([b"b/", event.pair().key()].concat()).await?.as_deref(), Some(previous.unwrap().value()));
        }
        assert_eq!(reply.events().count(), 2);

        let revision = c.put("elsewhere", "v").await?;
        let progress = loop {
            watch.request_progress(); // the server ignores it while the watch is behind
            if let Ok(reply) = timeout(SHORT, watch.next()).await {
                break reply?;
            }
        };
        assert_eq!((progress.events().count(), progress.revision(), c.revision().await?), (0, revision, revision));
        Ok(())
    })
}

#[test]
fn a_scan_loses_nothing_to_cancelled_reads() -> Result<()> {
    run(|c| async move {
        let pairs: Vec<_> = (0..300).map(|i| (format!("k/{i:03}").into_bytes(), vec![i as u8; 20_000])).collect();
        let revision = c.put_all(&pairs).await?;
        let mut scan = c.scan(Keys::prefix("k/")).await?;
        c.execute(Delete::new(Keys::prefix("k/"))).await?;
        let mut found = Vec::new();
        loop {
            tokio::select! {
                biased;
                pair = scan.next() => match pair? {
                    Some(pair) => found.push((pair.key, pair.value)),
                    None => break,
                },
                () = std::future::ready(()) => tokio::task::yield_now().await,
            }
        }
        assert!(found == pairs && scan.revision() == revision && scan.next().await?.is_none());
        Ok(())
    })
}

#[test]
fn tasks_wait_for_views_of_one_cache() -> Result<()> {
    run(|c| async move {
        let cache = Arc::new(c.follow("k"));
        let next = c.put_with_ttl("k", "old", 600).await? + 1;
        assert!(timeout(SHORT, cache.view(next)).await.is_err());
        let view = |revision| {
            let cache = cache.clone();
            tokio::spawn(async move { cache.view(revision).await })
        };
        let (waiters, in_vain) = ([view(next), view(next + 1), view(next + 1)], view(i64::MAX));
        c.put("k", "new").await?;
        c.put("outside the cache", "v").await?;
        for waiter in waiters {
            assert_eq!(waiter.await.unwrap()?.find("k").unwrap().value(), b"new");
        }
        c.close();
        assert_eq!(in_vain.await.unwrap().unwrap_err().kind(), ErrorKind::Cancelled);
        Ok(())
    })
}

#[test]
fn a_lock_of_a_session_and_a_campaign_can_be_given_up() -> Result<()> {
    run(|c| async move {
        let (holder, waiter) = (c.session(600).await?, c.session(600).await?);
        let key = c.lock("l", &holder).await?;
        tokio::select! {
            second = c.lock("l", &waiter) => panic!("two holders: {second:?}"),
            queued = await_count(&c, "l/", 2) => queued?,
        }
        await_count(&c, "l/", 1).await?;
        assert_eq!(c.pair(key).await?.unwrap().lease, holder.lease());

        let _leadership = c.try_campaign("e", "one", 600).await?;
        assert_eq!(c.try_campaign("e", "two", 600).await.unwrap_err().kind(), ErrorKind::LockHeld);
        Ok(())
    })
}

#[tokio::test(flavor = "current_thread")]
async fn embedded_gets_do_not_starve_other_tasks() -> Result<()> {
    let c = ServerOptions::new().start()?.async_client_with_timeout(Duration::from_secs(120));
    c.put("first", "v").await?;
    let writer = c.clone();
    tokio::spawn(async move { writer.put("k", "v").await });
    while c.get("k").await?.is_none() {}
    Ok(())
}

mod scheduler {
    include!("scheduler.rs");

    #[test]
    fn the_program_of_the_manual_runs() -> Result<()> {
        assert!(include_str!("../../../docs/embed/rust.md").contains(include_str!("scheduler.rs")));
        main()
    }
}
