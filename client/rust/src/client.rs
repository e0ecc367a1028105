//! The blocking client.
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use crate::{sys, Options, Server};

struct Connection {
    raw: *mut sys::client,
    /// It is dropped after the client, which needs it to release its locks.
    server: Option<Server>,
}
unsafe impl Send for Connection {}
unsafe impl Sync for Connection {}

impl Drop for Connection {
    fn drop(&mut self) {
        unsafe { sys::orlop_client_free(self.raw) }
    }
}

/// A blocking client, which threads can share. Clones share one connection.
///
/// It borrows nothing: in a struct, write `Client<'static>`. The same holds for its watches, sessions and locks, which keep the
/// connection open. A client of a [`Server`] keeps that server running.
#[derive(Clone)]
pub struct Client<'s>(Arc<Connection>, PhantomData<&'s ()>);

impl Client<'static> {
    pub(crate) fn new(raw: *mut sys::client, server: Option<Server>) -> Self {
        Client(Arc::new(Connection { raw, server }), PhantomData)
    }
    /// Never waits: unreachable endpoints are reported by the first request.
    pub fn connect(endpoints: &str) -> Self {
        Client::connect_as(endpoints, None)
    }
    /// With a user and password. For TLS and timeouts, use [`Options`].
    pub fn connect_as(endpoints: &str, user: Option<(&str, &str)>) -> Self {
        // A zero byte ends a string for the library, too.
        fn text(s: &str) -> &str {
            s.split('\0').next().unwrap_or("")
        }
        let options = Options::new(text(endpoints));
        match user {
            Some((name, password)) => options.user(text(name), text(password)).client(),
            None => options.client(),
        }
    }
}

impl Client<'_> {
    #[inline]
    pub(crate) fn raw(&self) -> *mut sys::client {
        self.0.raw
    }
    pub(crate) fn share(&self) -> Client<'static> {
        Client(self.0.clone(), PhantomData)
    }
    /// Ends the requests, watches, sessions and locks of this client and its clones with [`crate::ErrorKind::Cancelled`], and so
    /// wakes the threads that wait for them. Releasing the locks may block for half a second.
    pub fn close(&self) {
        unsafe { sys::orlop_client_shutdown(self.raw()) }
    }
}

impl fmt::Debug for Client<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("embedded", &self.0.server.is_some()).finish_non_exhaustive()
    }
}
