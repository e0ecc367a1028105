//! Watches and scans of the asynchronous client.
use crate::async_wait::AsyncStream;
use crate::scan::Page;
use crate::watch::follow;
use crate::{AsyncClient, Get, KeyValue, Keys, Pair, Reply, Result, WatchOptions};

/// Reports every change in order, also across lost connections.
#[derive(Debug)]
pub struct AsyncWatch(AsyncStream);

impl AsyncWatch {
    /// The [`Reply::events`] of one or more whole revisions. After an error, every call returns that error.
    pub async fn next(&mut self) -> Result<Reply> {
        self.0.reply().await
    }
    /// After [`AsyncWatch::next`] has reported a compaction: the oldest revision from which a new watch can start.
    pub fn compact_revision(&self) -> Option<i64> {
        self.0.compact_revision()
    }
    /// Requests one progress notification: see [`WatchOptions::progress`].
    pub fn request_progress(&self) {
        self.0.request_progress()
    }
}

/// A watch cache: a copy of a prefix in memory, which a watch keeps current. Tasks can share it to call [`AsyncFollow::view`].
#[derive(Debug)]
pub struct AsyncFollow(AsyncStream);

impl AsyncFollow {
    /// [`Reply::events`] has the changes since the last call, at first every key. [`Reply::pairs`] has the whole prefix.
    pub async fn changes(&mut self) -> Result<Reply> {
        self.0.reply().await
    }
    /// The contents at `revision`, such as that of a put, or later. 0 accepts stale data.
    pub async fn view(&self, revision: i64) -> Result<Reply> {
        self.0.view_at(revision).await
    }
}

/// Like a [`crate::Scan`].
///
/// ```no_run
/// # async fn example(etcd: orlop::AsyncClient) -> orlop::Result<()> {
/// let mut jobs = etcd.scan(orlop::Keys::prefix("jobs/")).await?;
/// while let Some(job) = jobs.next().await? {
///     etcd.delete(job.key).await?;
/// }
/// # Ok(()) }
/// ```
#[derive(Debug)]
#[must_use]
pub struct AsyncScan {
    stream: AsyncStream,
    page: Page,
}

impl AsyncScan {
    /// The revision of all its pairs. A watch from the next revision reports every later change.
    pub fn revision(&self) -> i64 {
        self.page.revision
    }
    /// None at the end. After an error, every call returns that error.
    pub async fn next(&mut self) -> Result<Option<KeyValue>> {
        Ok(self.next_pair().await?.map(KeyValue::from))
    }
    /// Like [`AsyncScan::next`], without a copy.
    pub async fn next_pair(&mut self) -> Result<Option<Pair<'_>>> {
        while self.page.make_room() {
            self.page = Page::new(self.stream.reply().await?);
        }
        Ok(self.page.take())
    }
}

impl AsyncClient {
    /// Watches a prefix from a revision on; 0 is every write after this call has returned.
    pub async fn watch(&self, prefix: impl AsRef<[u8]>, revision: i64) -> Result<AsyncWatch> {
        self.watch_keys(Keys::prefix(prefix), WatchOptions::new().revision(revision)).await
    }
    /// Watches a key or range until the watch is dropped.
    pub async fn watch_keys(&self, keys: Keys, mut options: WatchOptions) -> Result<AsyncWatch> {
        if options.revision == 0 {
            // The library times the creation of a watch only for a thread that blocks, so a read fixes its start.
            options.revision = self.execute(Get::new(keys.first_only()).count_only()).await?.revision() + 1;
        }
        Ok(AsyncWatch(self.open(|c| options.request(c, &keys))))
    }
    /// Like [`crate::Client::follow`].
    pub fn follow(&self, prefix: impl AsRef<[u8]>) -> AsyncFollow {
        AsyncFollow(self.open(|c| follow(c, prefix.as_ref())))
    }
    /// Like [`crate::Client::scan`].
    pub async fn scan(&self, range: impl Into<Get>) -> Result<AsyncScan> {
        let get = range.into().for_scan()?;
        let stream = self.open(|c| get.request(c));
        let page = Page::new(stream.reply().await?);
        Ok(AsyncScan { stream, page })
    }
}
