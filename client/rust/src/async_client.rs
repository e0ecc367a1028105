//! The asynchronous client. The library's own thread does the I/O and wakes the tasks, so no runtime is linked.
use std::path::Path;
use std::sync::Arc;
use std::thread;

use crate::async_replies::{Inbox, Replies};
use crate::error::error;
use crate::maintenance::save;
use crate::server::Running;
use crate::stream::Stream;
use crate::{sys, Client, Options, Result};

/// The client is dropped first, so that it can release its locks.
struct Shared {
    client: Client<'static>,
    _server: Option<Arc<Running>>,
}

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
/// applied. A cancelled read of a stream loses no event, and a cancelled wait for a lock leaves its queue.
///
/// Dropping the last clone or stream blocks for up to half a second if a lock or session is still being released.
#[derive(Clone)]
pub struct AsyncClient(Arc<Shared>);

impl Options {
    /// Like [`Options::connect`], for an asynchronous client.
    pub fn connect_async(&self) -> Result<AsyncClient> {
        Ok(AsyncClient::new(self.connect()?, None))
    }
}

impl AsyncClient {
    pub(crate) fn new(client: Client<'static>, server: Option<Arc<Running>>) -> Self {
        AsyncClient(Arc::new(Shared { client, _server: server }))
    }
    fn raw(&self) -> *mut sys::client {
        self.0.client.0
    }
    /// Starts a request. A closure builds it, because a future that holds a raw pointer is not `Send`.
    pub(crate) fn call(&self, build: impl FnOnce(*mut sys::client) -> *mut sys::request) -> Replies {
        Replies::open(self.clone(), build(self.raw()))
    }
    /// Like [`Client::snapshot`]. A thread writes the file.
    pub async fn snapshot(&self, path: impl AsRef<Path>) -> Result<u64> {
        let (client, path, inbox) = (self.clone(), path.as_ref().to_owned(), Arc::new(Inbox::default()));
        let stream = Stream::of(unsafe { sys::orlop_snapshot(self.raw()) });
        let (_cancel_on_drop, sender) = (stream.share(), inbox.clone());
        let work = move || {
            let saved = save(&stream, &path);
            drop((stream, client)); // first, so that the caller can stop the server as soon as it has the result
            sender.push(saved)
        };
        thread::Builder::new().spawn(work).map_err(|e| error(sys::RESOURCE_EXHAUSTED, format!("cannot start a thread: {e}")))?;
        Ok(inbox.next().await?.count() as u64)
    }
}
