//! A running request, which both clients read.
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, ptr};

use crate::sys::{self, milliseconds};
use crate::{Client, Error, Reply, Result};

/// A retained stream, which may outlive its client.
struct Handle {
    raw: *mut sys::stream,
    cancelled: AtomicBool,
}
// The library uses a stream only under the lock of its client.
unsafe impl Send for Handle {}
unsafe impl Sync for Handle {}

impl Drop for Handle {
    fn drop(&mut self) {
        unsafe { sys::orlop_close(self.raw) }
    }
}

/// Ends a stream from any thread. A `for` loop over the stream ends, and any other read fails with
/// [`crate::ErrorKind::Cancelled`]. It keeps neither the client nor the server running.
#[derive(Clone)]
pub struct Canceller(Arc<Handle>);

impl Canceller {
    pub fn cancel(&self) {
        self.0.cancelled.store(true, Ordering::Release);
        unsafe { sys::orlop_cancel(self.0.raw) }
    }
}

impl fmt::Debug for Canceller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Canceller").field("cancelled", &self.0.cancelled).finish_non_exhaustive()
    }
}

pub(crate) struct CancelOnDrop(pub(crate) Canceller);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel()
    }
}

/// Dropping it cancels the request.
pub(crate) struct Stream {
    guard: CancelOnDrop,
    /// It is dropped after the guard, so that it still sends the release of a lock or a session.
    pub(crate) client: Client<'static>,
    compact_revision: AtomicI64,
}

impl Stream {
    pub(crate) fn open(client: &Client<'_>, request: *mut sys::request) -> Self {
        Stream::adopt(client, unsafe { sys::orlop_open(request, None, ptr::null_mut()) })
    }
    pub(crate) fn adopt(client: &Client<'_>, raw: *mut sys::stream) -> Self {
        let handle = Handle { raw: unsafe { sys::orlop_retain(raw) }, cancelled: AtomicBool::new(false) };
        Stream { guard: CancelOnDrop(Canceller(Arc::new(handle))), client: client.share(), compact_revision: AtomicI64::new(0) }
    }
    pub(crate) fn raw(&self) -> *mut sys::stream {
        self.guard.0 .0.raw
    }
    pub(crate) fn canceller(&self) -> Canceller {
        self.guard.0.clone()
    }
    pub(crate) fn is_cancelled(&self) -> bool {
        self.guard.0 .0.cancelled.load(Ordering::Acquire)
    }
    /// Of the error that ended a watch.
    pub(crate) fn compact_revision(&self) -> Option<i64> {
        Some(self.compact_revision.load(Ordering::Relaxed)).filter(|&revision| revision != 0)
    }
    /// None: nothing came in time. After an error, every call returns that error.
    pub(crate) fn next(&self, wait: Option<Duration>) -> Result<Option<Reply>> {
        let r = unsafe { sys::orlop_read(self.raw(), milliseconds(wait)) };
        if r.is_null() {
            return Ok(None);
        }
        self.compact_revision.fetch_max(unsafe { sys::orlop_number(r, sys::COMPACT_REVISION) }, Ordering::Relaxed);
        Reply::checked(r).map(Some)
    }
    /// The caller must know that another reply, or an error, is due.
    pub(crate) fn wait(&self) -> Result<Reply> {
        Ok(self.next(None)?.expect("the stream has not had its last reply"))
    }
    /// Skips replies until the error that ends the stream. None: it has not ended within `wait`.
    pub(crate) fn end(&self, wait: Duration) -> Option<Error> {
        let began = Instant::now();
        loop {
            match self.next(Some(wait.saturating_sub(began.elapsed()))) {
                Ok(Some(_renewal)) => continue,
                last => return last.err(),
            }
        }
    }
    pub(crate) fn view(&self, revision: i64, wait: Option<Duration>) -> Result<Reply> {
        Reply::checked(unsafe { sys::orlop_view(self.raw(), revision, milliseconds(wait)) })
    }
    pub(crate) fn request_progress(&self) {
        unsafe { sys::orlop_progress(self.raw()) }
    }
}

impl fmt::Debug for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stream").field("cancelled", &self.is_cancelled()).finish_non_exhaustive()
    }
}

/// Lets `for` loop over a type whose first field is a [`Stream`], given the method that reads it.
///
/// The type is no `Iterator` itself, because that trait's `next` would hide the type's own `next(wait)` behind a `Box`.
macro_rules! iterable {
    ($name:ident::$read:ident -> $item:ty) => {
        iterable!(@for $name<'a>, $read, $item);
        iterable!(@for &'a mut $name<'_>, $read, $item);
    };
    (@for $owner:ty, $read:ident, $item:ty) => {
        /// Blocks for each item. The loop ends after the first error, or without an error after [`Canceller::cancel`].
        impl<'a> IntoIterator for $owner {
            type Item = Result<$item>;
            type IntoIter = Box<dyn Iterator<Item = Self::Item> + Send + 'a>;

            fn into_iter(self) -> Self::IntoIter {
                let mut running = Some(self);
                Box::new(std::iter::from_fn(move || {
                    let item = running.as_mut()?.$read(None).transpose();
                    let is_last = !matches!(item, Some(Ok(_)));
                    if is_last && running.take()?.0.is_cancelled() {
                        return None;
                    }
                    item
                }))
            }
        }
    };
}
pub(crate) use iterable;
