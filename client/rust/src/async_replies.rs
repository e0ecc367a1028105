//! Passes replies from the library's thread to a task.
use std::collections::VecDeque;
use std::future::Future;
use std::os::raw::c_void;
use std::pin::Pin;
use std::sync::atomic::{AtomicPtr, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use crate::{sys, AsyncClient, Error, Reply, Result};

#[derive(Default)]
struct Queue {
    replies: VecDeque<Result<Reply>>,
    waker: Option<Waker>,
}

#[derive(Default)]
pub(crate) struct Inbox {
    queue: Mutex<Queue>,
    /// For backpressure: it is paused after each reply, until the reader has emptied the queue. Null until it is open.
    stream: AtomicPtr<sys::stream>,
    compact_revision: Mutex<Option<i64>>,
}

impl Inbox {
    pub(crate) fn push(&self, reply: Result<Reply>) {
        let mut queue = self.queue.lock().unwrap();
        queue.replies.push_back(reply);
        let waker = queue.waker.take();
        drop(queue);
        if let Some(waker) = waker {
            waker.wake();
        }
    }
    /// An error is the last reply, and every later call returns it again.
    pub(crate) fn next(&self) -> impl Future<Output = Result<Reply>> + '_ {
        Next(self)
    }
    fn pause(&self, paused: bool) {
        let stream = self.stream.load(Ordering::Acquire);
        if !stream.is_null() {
            unsafe { sys::orlop_pause(stream, paused) }
        }
    }
}

struct Next<'a>(&'a Inbox);

impl Future for Next<'_> {
    type Output = Result<Reply>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<Reply>> {
        let mut queue = self.0.queue.lock().unwrap();
        if let Some(reply) = queue.replies.pop_front() {
            if let Err(error) = &reply {
                queue.replies.push_front(Err(error.clone()));
            }
            return Poll::Ready(reply);
        }
        queue.waker = Some(context.waker().clone());
        drop(queue);
        self.0.pause(false);
        Poll::Pending
    }
}

/// Pauses before it pushes: in the other order, the pause could follow the reader's resume, and last for ever.
unsafe extern "C" fn deliver(inbox: *mut c_void, reply: *mut sys::reply) {
    let inbox = &*inbox.cast::<Inbox>();
    let compacted = sys::orlop_number(reply, sys::COMPACT_REVISION);
    if compacted != 0 {
        *inbox.compact_revision.lock().unwrap() = Some(compacted);
    }
    inbox.pause(true);
    inbox.push(Reply::checked(reply));
}

/// A running request. Dropping it cancels the request.
pub(crate) struct Replies {
    inbox: Arc<Inbox>,
    pub(crate) client: AsyncClient,
}

impl Replies {
    pub(crate) fn open(client: AsyncClient, request: *mut sys::request) -> Self {
        let inbox = Arc::new(Inbox::default());
        let stream = unsafe { sys::orlop_open(request, Some(deliver), Arc::as_ptr(&inbox) as *mut c_void) };
        inbox.stream.store(stream, Ordering::Release);
        Replies { inbox, client }
    }
    pub(crate) async fn next(&mut self) -> Result<Reply> {
        self.inbox.next().await
    }
    /// Waits for the error that ends the stream. It asks the library first, because `deliver` gets nothing while the stream is paused.
    pub(crate) async fn end(&mut self) -> Error {
        loop {
            let reply = unsafe { sys::orlop_read(self.inbox.stream.load(Ordering::Acquire), 0) };
            let result = if reply.is_null() { self.next().await } else { Reply::checked(reply) };
            if let Err(error) = result {
                return error;
            }
        }
    }
    pub(crate) fn compact_revision(&self) -> Option<i64> {
        *self.inbox.compact_revision.lock().unwrap()
    }
}

impl Drop for Replies {
    /// Waits for a running `deliver`, so the inbox can be freed afterwards.
    fn drop(&mut self) {
        unsafe { sys::orlop_close(self.inbox.stream.load(Ordering::Acquire)) }
    }
}
