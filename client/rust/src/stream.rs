//! Streams: watches and watch caches.
use std::marker::PhantomData;
use std::ptr;
use std::sync::Arc;
use std::time::Duration;

use crate::sys::{self, bytes, milliseconds};
use crate::{Client, Keys, Reply, Result};

/// A retained stream, which may outlive its client.
struct Handle(*mut sys::stream);
unsafe impl Send for Handle {}
unsafe impl Sync for Handle {} // a Canceller only calls orlop_cancel(), which is thread-safe

impl Drop for Handle {
    fn drop(&mut self) {
        unsafe { sys::orlop_close(self.0) }
    }
}

/// Ends a stream from any thread. The thread that reads it wakes up with the error `CANCELLED`.
#[derive(Clone)]
pub struct Canceller(Arc<Handle>);

impl Canceller {
    pub fn cancel(&self) {
        unsafe { sys::orlop_cancel(self.0 .0) }
    }
}

/// The number is the compact revision of the error that ended it, or 0.
pub(crate) struct Stream<'c>(Canceller, i64, PhantomData<(&'c (), *mut sys::stream)>);
unsafe impl Send for Stream<'_> {}

impl Drop for Stream<'_> {
    fn drop(&mut self) {
        self.0.cancel()
    }
}

impl Stream<'_> {
    pub(crate) fn of(request: *mut sys::request) -> Self {
        let stream = unsafe { sys::orlop_retain(sys::orlop_open(request, None, ptr::null_mut())) };
        Stream(Canceller(Arc::new(Handle(stream))), 0, PhantomData)
    }
    pub(crate) fn raw(&self) -> *mut sys::stream {
        self.0 .0 .0
    }
    /// Dropping either one ends the stream.
    #[cfg(feature = "async")]
    pub(crate) fn share(&self) -> Self {
        Stream(self.canceller(), 0, PhantomData)
    }
    pub(crate) fn canceller(&self) -> Canceller {
        self.0.clone()
    }
    pub(crate) fn next(&mut self, wait: Option<Duration>) -> Result<Option<Reply>> {
        let r = unsafe { sys::orlop_read(self.raw(), milliseconds(wait)) };
        if r.is_null() {
            return Ok(None);
        }
        self.1 = self.1.max(unsafe { sys::orlop_number(r, sys::COMPACT_REVISION) });
        Reply::checked(r).map(Some)
    }
    /// Waits for the next reply of a stream that ends only with an error.
    pub(crate) fn wait(&mut self) -> Result<Reply> {
        Reply::checked(unsafe { sys::orlop_read(self.raw(), -1) })
    }
}

/// The options of [`Client::watch_keys`].
#[derive(Debug, Clone, Default)]
pub struct WatchOptions {
    pub(crate) revision: i64,
    previous: bool,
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
    pub(crate) fn request(&self, client: *mut sys::client, keys: &Keys) -> *mut sys::request {
        let r = keys.bound(unsafe { sys::orlop_watch(client, keys.first()) });
        sys::with(r, &[(sys::REVISION, self.revision), (sys::PREV_KV, self.previous.into())])
    }
}

/// Reports every change in order, also across lost connections.
pub struct Watch<'c>(Stream<'c>);

impl Watch<'_> {
    /// After [`Watch::next`] has reported a compaction: the oldest revision from which a new watch can start.
    pub fn compact_revision(&self) -> Option<i64> {
        (self.0 .1 != 0).then_some(self.0 .1)
    }
    /// None: nothing came in time. After an error, every call returns that error.
    pub fn next(&mut self, wait: Option<Duration>) -> Result<Option<Reply>> {
        self.0.next(wait)
    }
    pub fn canceller(&self) -> Canceller {
        self.0.canceller()
    }
}

/// A watch cache: a copy of a prefix in memory, which a watch keeps current.
pub struct Follow<'c>(Stream<'c>);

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
        Reply::checked(unsafe { sys::orlop_view(self.0.raw(), revision, milliseconds(wait)) })
    }
}

impl Client<'_> {
    /// Everything below a prefix from a revision on; 0: every write after this call has returned.
    /// If the watch could not be created, [`Watch::next`] returns the error at once.
    pub fn watch(&self, prefix: impl AsRef<[u8]>, revision: i64) -> Watch<'_> {
        self.watch_keys(Keys::prefix(prefix), WatchOptions::new().revision(revision))
    }
    /// Watches a key or range until the watch is dropped or cancelled. [`Watch::next`] reports any error.
    pub fn watch_keys(&self, keys: Keys, options: WatchOptions) -> Watch<'_> {
        let stream = Stream::of(options.request(self.0, &keys));
        unsafe { sys::orlop_wait_ready(stream.raw(), -1) };
        Watch(stream)
    }
    /// Starts a watch cache of a prefix.
    pub fn follow(&self, prefix: impl AsRef<[u8]>) -> Follow<'_> {
        let r = unsafe { sys::orlop_follow(self.0, bytes(prefix.as_ref())) };
        Follow(Stream::of(unsafe { sys::orlop_with(r, sys::PREFIX, 1) }))
    }
}
