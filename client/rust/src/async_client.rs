//! The asynchronous client. The library's own thread does the I/O and wakes the tasks, so no runtime is linked.
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::{ptr, thread};

use crate::async_wait::{AsyncStream, Signal};
use crate::error::error;
use crate::maintenance::save;
use crate::stream::{CancelOnDrop, Stream};
use crate::{sys, Client, Options, Reply, Result};

/// A client for tokio or another runtime. It needs the feature `async`.
///
/// ```no_run
/// # async fn example() -> orlop::Result<()> {
/// let etcd = orlop::Options::new("127.0.0.1:2379").connect_async()?;
/// etcd.put("greeting", "hello").await?;
/// # Ok(()) }
/// ```
///
/// Clones share one connection. The client and its streams borrow nothing, so they can move into a spawned task.
///
/// Dropping a future cancels its request, so `tokio::time::timeout` and `select!` limit any wait. A cancelled write may still be
/// applied. A cancelled read of a watch or a scan loses nothing, and a cancelled wait for a lock leaves its queue.
///
/// From an embedded store, a get or a scan reads up to about 256 KiB inside the poll. A get reads only what is in memory, and asks the
/// member otherwise. A scan may wait for the disk.
///
/// Dropping the last clone or stream blocks for up to half a second if a lock or session is still being released.
#[derive(Debug, Clone)]
pub struct AsyncClient(pub(crate) Client<'static>);

impl Options {
    /// Like [`Options::connect`], for an asynchronous client.
    pub fn connect_async(&self) -> Result<AsyncClient> {
        self.connect().map(AsyncClient)
    }
}

/// A request with one response. It is started outside the future, because a future that holds a raw pointer is not `Send`.
pub(crate) enum Call {
    Done(Result<Reply>),
    Running(AsyncStream),
}

impl Call {
    pub(crate) fn start(client: &Client<'_>, build: impl FnOnce(*mut sys::client) -> *mut sys::request) -> Self {
        let mut pending = ptr::null_mut();
        let reply = unsafe { sys::orlop_try_call(build(client.raw()), 0, &mut pending) };
        if reply.is_null() {
            return Call::Running(AsyncStream::new(Stream::adopt(client, pending)));
        }
        Call::Done(Reply::checked(reply))
    }
    pub(crate) async fn reply(self) -> Result<Reply> {
        match self {
            Call::Done(reply) => reply,
            Call::Running(stream) => stream.reply().await,
        }
    }
}

impl AsyncClient {
    pub(crate) fn open(&self, build: impl FnOnce(*mut sys::client) -> *mut sys::request) -> AsyncStream {
        AsyncStream::new(Stream::open(&self.0, build(self.0.raw())))
    }
    /// Like [`Client::close`].
    pub fn close(&self) {
        self.0.close()
    }
    /// Like [`Client::snapshot`]. A thread writes the file.
    pub async fn snapshot(&self, path: impl AsRef<Path>) -> Result<u64> {
        let stream = Stream::open(&self.0, unsafe { sys::orlop_snapshot(self.0.raw()) });
        let _cancel_on_drop = CancelOnDrop(stream.canceller());
        let outcome = Arc::new((Mutex::new(None), Signal::default()));
        let (path, sender) = (path.as_ref().to_owned(), outcome.clone());
        let work = move || {
            let saved = save(&stream, &path);
            drop(stream); // first, so that the caller can stop the server as soon as it has the result
            *sender.0.lock().unwrap() = Some(saved);
            sender.1.notify()
        };
        thread::Builder::new().spawn(work).map_err(|e| error(sys::RESOURCE_EXHAUSTED, format!("cannot start a thread: {e}")))?;
        outcome.1.until(|| outcome.0.lock().unwrap().take()).await
    }
}
