//! Leases and sessions.
use std::marker::PhantomData;
use std::time::Duration;

use crate::stream::Stream;
use crate::{sys, Client, Reply, Result};

/// Times are in seconds.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LeaseStatus {
    pub ttl: i64,
    pub granted_ttl: i64,
    /// Only if requested.
    pub keys: Vec<Vec<u8>>,
}

impl LeaseStatus {
    pub(crate) fn of(reply: &Reply) -> Option<Self> {
        let keys = reply.pairs().map(|pair| pair.key().to_vec()).collect();
        let status = LeaseStatus { ttl: reply.number(sys::TTL), granted_ttl: reply.number(sys::GRANTED_TTL), keys };
        (status.ttl >= 0).then_some(status)
    }
}

/// A lease, renewed until this is dropped.
#[derive(Debug)]
pub struct Session<'c> {
    stream: Stream,
    lease: i64,
    lifetime: PhantomData<&'c ()>,
}

impl Session<'_> {
    fn start(stream: Stream) -> Result<Self> {
        let lease = stream.wait()?.number(sys::LEASE_ID);
        Ok(Session { stream, lease, lifetime: PhantomData })
    }
    /// The ID of the lease.
    pub fn lease(&self) -> i64 {
        self.lease
    }
    /// True as soon as the lease may have expired. Waits up to `wait` for that.
    pub fn lost(&self, wait: Duration) -> bool {
        self.stream.end(wait).is_some()
    }
}

impl Client<'_> {
    /// Creates a lease of `ttl` seconds and renews it. Dropping the session revokes it.
    pub fn session(&self, ttl: i64) -> Result<Session<'static>> {
        Session::start(Stream::open(self, unsafe { sys::orlop_session(self.raw(), ttl) }))
    }
    /// Renews an existing lease until the result is dropped, which does not revoke it.
    pub fn keep_alive(&self, lease: i64) -> Result<Session<'static>> {
        Session::start(Stream::open(self, unsafe { sys::orlop_lease_keep(self.raw(), lease) }))
    }
}
