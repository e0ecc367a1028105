//! The blocking client.
use std::marker::PhantomData;

use crate::{sys, Options, Server};

/// A blocking client, which threads can share.
pub struct Client<'s>(pub(crate) *mut sys::client, pub(crate) PhantomData<&'s Server>);
unsafe impl Send for Client<'_> {}
unsafe impl Sync for Client<'_> {}

impl Drop for Client<'_> {
    fn drop(&mut self) {
        unsafe { sys::orlop_client_free(self.0) }
    }
}

impl Client<'static> {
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
