//! How a task waits for the library. The library reports that a stream has changed, and the task asks it again. A reply stays in
//! the library until a poll returns it, so dropping a future loses nothing, and a slow task slows the server's stream down.
use std::cell::Cell;
use std::collections::BTreeMap;
use std::future::Future;
use std::ops::Deref;
use std::os::raw::c_void;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use std::{fmt, mem};

use crate::stream::Stream;
use crate::{sys, Error, Reply, Result};

#[derive(Default)]
struct Waiters {
    changes: u64,
    last_id: u64,
    wakers: BTreeMap<u64, Waker>,
}

/// Like a condition variable, for any number of tasks.
#[derive(Default)]
pub(crate) struct Signal(Mutex<Waiters>);

impl Signal {
    pub(crate) fn notify(&self) {
        let mut waiters = self.0.lock().unwrap();
        waiters.changes += 1;
        let wakers = mem::take(&mut waiters.wakers);
        drop(waiters);
        wakers.into_values().for_each(Waker::wake);
    }
    /// Asks at once, and after each notification, until there is a result.
    pub(crate) async fn until<T>(&self, mut ask: impl FnMut() -> Option<T>) -> T {
        loop {
            let seen = self.0.lock().unwrap().changes;
            if let Some(result) = ask() {
                return result;
            }
            Notified { signal: self, seen, id: 0 }.await
        }
    }
}

struct Notified<'a> {
    signal: &'a Signal,
    seen: u64,
    /// Of its waker; 0 while it has none.
    id: u64,
}

impl Future for Notified<'_> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut waiters = self.signal.0.lock().unwrap();
        if waiters.changes != self.seen {
            self.id = 0;
            return Poll::Ready(());
        }
        if self.id == 0 {
            waiters.last_id += 1;
            self.id = waiters.last_id;
        }
        waiters.wakers.insert(self.id, context.waker().clone());
        Poll::Pending
    }
}

impl Drop for Notified<'_> {
    fn drop(&mut self) {
        if self.id != 0 {
            self.signal.0.lock().unwrap().wakers.remove(&self.id);
        }
    }
}

const OPERATIONS_PER_TURN: u32 = 128; // as in tokio

thread_local!(static OPERATIONS: Cell<u32> = const { Cell::new(0) });

/// Yields to the runtime now and then. Without it, a loop of operations that are ready at once, such as the gets of an embedded
/// store, would starve the other tasks and the timers of its thread. It comes before an operation, so it never holds a reply.
pub(crate) struct Cooperate;

impl Future for Cooperate {
    type Output = ();

    #[inline]
    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if OPERATIONS.with(|count| count.replace((count.get() + 1) % (OPERATIONS_PER_TURN + 1))) < OPERATIONS_PER_TURN {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }
}

unsafe extern "C" fn on_change(signal: *mut c_void) {
    unsafe { &*signal.cast::<Signal>() }.notify()
}

/// A stream that tasks can wait for. It must have no [`crate::Canceller`], which would keep it open beyond its signal.
pub(crate) struct AsyncStream {
    /// It is dropped first. That waits for a running `on_change`, and no later one begins.
    stream: Stream,
    signal: Arc<Signal>,
}

impl AsyncStream {
    pub(crate) fn new(stream: Stream) -> Self {
        let signal = Arc::<Signal>::default();
        unsafe { sys::orlop_notify(stream.raw(), Some(on_change), Arc::as_ptr(&signal) as *mut c_void) };
        AsyncStream { stream, signal }
    }
    /// The caller must know that another reply, or an error, is due.
    pub(crate) async fn reply(&self) -> Result<Reply> {
        Cooperate.await;
        self.signal.until(|| self.stream.next(Some(Duration::ZERO)).transpose()).await
    }
    /// Skips replies until the error that ends the stream. If there is one already, the first poll is ready.
    pub(crate) async fn end(&self) -> Error {
        self.signal.until(|| self.stream.end(Duration::ZERO)).await
    }
    pub(crate) async fn view_at(&self, revision: i64) -> Result<Reply> {
        let is_behind = |view: &Result<Reply>| matches!(view, Err(error) if error.reason() == "VIEW_BEHIND");
        Cooperate.await;
        self.signal.until(|| Some(self.stream.view(revision, Some(Duration::ZERO))).filter(|view| !is_behind(view))).await
    }
}

impl Deref for AsyncStream {
    type Target = Stream;

    fn deref(&self) -> &Stream {
        &self.stream
    }
}

impl fmt::Debug for AsyncStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.stream.fmt(f)
    }
}
