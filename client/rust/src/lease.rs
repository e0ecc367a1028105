//! Leases and sessions.
use std::time::{Duration, Instant};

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
pub struct Session<'c> {
    stream: Stream<'c>,
    lease: i64,
}

impl Session<'_> {
    fn of(request: *mut sys::request) -> Result<Self> {
        let mut stream = Stream::of(request);
        let lease = stream.wait()?.number(sys::LEASE_ID);
        Ok(Session { stream, lease })
    }
    /// The ID of the lease.
    pub fn lease(&self) -> i64 {
        self.lease
    }
    /// True as soon as the lease may have expired. Waits up to `wait` for that.
    pub fn lost(&mut self, wait: Duration) -> bool {
        let began = Instant::now();
        loop {
            match self.stream.next(Some(wait.saturating_sub(began.elapsed()))) {
                Ok(Some(_renewal)) => continue,
                last => return last.is_err(),
            }
        }
    }
}

impl Client<'_> {
    /// Creates a lease of `ttl` seconds and renews it. Dropping the session revokes it.
    pub fn session(&self, ttl: i64) -> Result<Session<'_>> {
        Session::of(unsafe { sys::orlop_session(self.0, ttl) })
    }
    /// Renews an existing lease until the result is dropped, which does not revoke it.
    pub fn keep_alive(&self, lease: i64) -> Result<Session<'_>> {
        Session::of(unsafe { sys::orlop_lease_keep(self.0, lease) })
    }
}
