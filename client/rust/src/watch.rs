//! Watches and watch caches.
use std::marker::PhantomData;
use std::time::Duration;

use crate::stream::{iterable, Stream};
use crate::sys::{self, bytes, milliseconds};
use crate::{Canceller, Client, Keys, Reply, Result};

/// The options of [`Client::watch_keys`].
#[derive(Debug, Clone, Default)]
pub struct WatchOptions {
    pub(crate) revision: i64,
    previous: bool,
    no_put: bool,
    no_delete: bool,
    progress_ms: i64,
}

impl WatchOptions {
    pub fn new() -> Self {
        Self::default()
    }
    /// The first revision to report. By default, the watch reports every write after its creation.
    pub fn revision(self, revision: i64) -> Self {
        WatchOptions { revision, ..self }
    }
    /// Requests the pairs of [`Reply::events_with_previous`].
    pub fn previous(self) -> Self {
        WatchOptions { previous: true, ..self }
    }
    /// The server leaves out puts.
    pub fn no_put(self) -> Self {
        WatchOptions { no_put: true, ..self }
    }
    /// The server leaves out deletions.
    pub fn no_delete(self) -> Self {
        WatchOptions { no_delete: true, ..self }
    }
    /// Requests a progress notification at this interval: a reply without events. The watch has then reported every event up to
    /// its [`Reply::revision`].
    pub fn progress(self, interval: Duration) -> Self {
        WatchOptions { progress_ms: milliseconds(Some(interval)).max(2), ..self } // 1 selects the library's interval
    }
    pub(crate) fn request(&self, client: *mut sys::client, keys: &Keys) -> *mut sys::request {
        let options = [
            (sys::REVISION, self.revision),
            (sys::PREV_KV, self.previous.into()),
            (sys::NO_PUT, self.no_put.into()),
            (sys::NO_DELETE, self.no_delete.into()),
            (sys::PROGRESS, self.progress_ms),
        ];
        sys::with(keys.bound(unsafe { sys::orlop_watch(client, keys.first()) }), &options)
    }
}

/// Reports every change in order, also across lost connections.
///
/// ```no_run
/// # let etcd = orlop::Client::connect("127.0.0.1:2379");
/// for reply in etcd.watch("jobs/", 0) {
///     for event in reply?.events() {
///         println!("{event:?}");
///     }
/// }
/// # Ok::<(), orlop::Error>(())
/// ```
#[derive(Debug)]
pub struct Watch<'c>(Stream, PhantomData<&'c ()>);
iterable!(Watch::next -> Reply);

impl Watch<'_> {
    /// After [`Watch::next`] has reported a compaction: the oldest revision from which a new watch can start.
    pub fn compact_revision(&self) -> Option<i64> {
        self.0.compact_revision()
    }
    /// The [`Reply::events`] of one or more whole revisions. None: nothing came in time. After an error, every call returns that error.
    pub fn next(&mut self, wait: Option<Duration>) -> Result<Option<Reply>> {
        self.0.next(wait)
    }
    /// Requests one progress notification: see [`WatchOptions::progress`].
    pub fn request_progress(&self) {
        self.0.request_progress()
    }
    pub fn canceller(&self) -> Canceller {
        self.0.canceller()
    }
}

/// A watch cache: a copy of a prefix in memory, which a watch keeps current. Threads can share it to call [`Follow::view`].
#[derive(Debug)]
pub struct Follow<'c>(Stream, PhantomData<&'c ()>);
iterable!(Follow::changes -> Reply);

impl Follow<'_> {
    /// The changes since the last call, at first every key: see [`Reply::events`].
    pub fn changes(&mut self, wait: Option<Duration>) -> Result<Option<Reply>> {
        self.0.next(wait)
    }
    pub fn canceller(&self) -> Canceller {
        self.0.canceller()
    }
    /// The contents at `revision`, such as that of a put, or later. 0 accepts stale data.
    pub fn view(&self, revision: i64, wait: Option<Duration>) -> Result<Reply> {
        self.0.view(revision, wait)
    }
}

pub(crate) fn follow(client: *mut sys::client, prefix: &[u8]) -> *mut sys::request {
    sys::with(unsafe { sys::orlop_follow(client, bytes(prefix)) }, &[(sys::PREFIX, 1)])
}

impl Client<'_> {
    /// Everything below a prefix from a revision on; 0: every write after this call has returned.
    /// If the watch could not be created, [`Watch::next`] returns the error at once.
    pub fn watch(&self, prefix: impl AsRef<[u8]>, revision: i64) -> Watch<'static> {
        self.watch_keys(Keys::prefix(prefix), WatchOptions::new().revision(revision))
    }
    /// Watches a key or range until the watch is dropped or cancelled. [`Watch::next`] reports any error.
    pub fn watch_keys(&self, keys: Keys, options: WatchOptions) -> Watch<'static> {
        let stream = Stream::open(self, options.request(self.raw(), &keys));
        unsafe { sys::orlop_wait_ready(stream.raw(), -1) };
        Watch(stream, PhantomData)
    }
    /// Starts a watch cache of a prefix. If its first read fails, it stays failed: create another. Later it outlasts lost connections.
    pub fn follow(&self, prefix: impl AsRef<[u8]>) -> Follow<'static> {
        Follow(Stream::open(self, follow(self.raw(), prefix.as_ref())), PhantomData)
    }
}
