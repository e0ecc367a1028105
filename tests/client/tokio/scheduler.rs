use orlop::{AsyncClient, ErrorKind, Keys, Result, ServerOptions, WatchOptions};

async fn lead(store: AsyncClient) -> Result<()> {
    let leadership = store.campaign("scheduler", "node-a", 10).await?;
    let mut jobs = store.scan(Keys::prefix("jobs/")).await?;
    let later = WatchOptions::new().revision(jobs.revision() + 1).no_delete();
    while let Some(job) = jobs.next().await? {
        store.delete(job.key).await?;
    }
    let mut watch = store.watch_keys(Keys::prefix("jobs/"), later).await?;
    loop {
        tokio::select! {
            error = leadership.lost() => return Err(error),
            reply = watch.next() => for event in reply?.events() {
                store.delete(event.pair().key()).await?;
            },
        }
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let server = ServerOptions::new().start()?;
    let store = server.async_client();
    let leader = tokio::spawn(lead(store.clone()));

    let mut jobs = store.follow("jobs/");
    let revision = store.put("jobs/1", "send a mail").await?;
    while jobs.view(revision).await?.count() > 0 {
        jobs.changes().await?;
    }
    server.close()?;
    assert_eq!(leader.await.unwrap().unwrap_err().kind(), ErrorKind::Cancelled);
    Ok(())
}
