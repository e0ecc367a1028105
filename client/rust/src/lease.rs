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
    /// Creates a lease of `ttl` seconds and returns its ID.
    pub fn grant(&self, ttl: i64) -> Result<i64> {
        Ok(Reply::of(unsafe { sys::orlop_lease_grant(self.0, ttl, 0) })?.number(sys::LEASE_ID))
    }
    /// Renews a lease once and returns its TTL. Fails with `NOT_FOUND` if it has ended.
    pub fn renew(&self, lease: i64) -> Result<i64> {
        Ok(Reply::of(unsafe { sys::orlop_lease_keep(self.0, lease) })?.number(sys::TTL))
    }
    /// Renews an existing lease until the result is dropped, which does not revoke it.
    pub fn keep_alive(&self, lease: i64) -> Result<Session<'_>> {
        Session::of(unsafe { sys::orlop_lease_keep(self.0, lease) })
    }
    /// None if the lease has expired or was revoked.
    pub fn time_to_live(&self, lease: i64, keys: bool) -> Result<Option<LeaseStatus>> {
        let r = Reply::of(sys::with(unsafe { sys::orlop_lease_ttl(self.0, lease) }, &[(sys::KEYS, keys.into())]))?;
        let keys = r.pairs().map(|pair| pair.key().to_vec()).collect();
        let status = LeaseStatus { ttl: r.number(sys::TTL), granted_ttl: r.number(sys::GRANTED_TTL), keys };
        Ok((status.ttl >= 0).then_some(status))
    }
    pub fn revoke(&self, lease: i64) -> Result<()> {
        Reply::of(unsafe { sys::orlop_lease_revoke(self.0, lease) }).map(drop)
    }
}
