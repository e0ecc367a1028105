//! Locks and elections.
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use crate::error::error;
use crate::stream::Stream;
use crate::sys::{self, bytes, milliseconds};
use crate::{Canceller, Client, Compare, KeyValue, Keys, Relation, Reply, Result, Session};

pub(crate) fn owner(reply: &Reply) -> Result<KeyValue> {
    reply.first().ok_or_else(|| error(sys::INTERNAL, "the response has no ownership key"))
}

/// A held lock with its own lease. Dropping it releases the lock.
#[must_use = "the lock is released when this is dropped"]
pub struct Lock<'c> {
    client: &'c Client<'c>,
    stream: Stream<'c>,
    owner: KeyValue,
    released: bool,
}

impl<'c> Lock<'c> {
    fn of(client: &'c Client<'c>, request: *mut sys::request, wait: Option<Duration>) -> Result<Self> {
        let options = [(sys::TIMEOUT_MS, milliseconds(wait)), (sys::NO_WAIT, (wait == Some(Duration::ZERO)).into())];
        let mut stream = Stream::of(sys::with(request, &options));
        let owner = owner(&stream.wait()?)?;
        Ok(Lock { client, stream, owner, released: false })
    }
    /// The key that exists while the lock is held.
    pub fn key(&self) -> &[u8] {
        &self.owner.key
    }
    /// A fencing token: each later holder has a higher one.
    pub fn revision(&self) -> i64 {
        self.owner.create_revision
    }
    /// Keys that are put with this lease are deleted after the release.
    pub fn lease(&self) -> i64 {
        self.owner.lease
    }
    /// A comparison that is true only while the lock is held.
    pub fn guard(&self) -> Compare {
        Compare::create_revision(Keys::key(self.key()), Relation::Equal, self.revision())
    }
    /// True as soon as the lock may no longer be held. Waits up to `wait` for that.
    pub fn lost(&mut self, wait: Duration) -> bool {
        self.stream.next(Some(wait)).is_err()
    }
    /// Like dropping it, but fails with `NOT_FOUND` if the lock was lost before.
    pub fn release(mut self) -> Result<()> {
        self.delete_key()
    }
    fn delete_key(&mut self) -> Result<()> {
        self.released = true;
        self.stream.next(Some(Duration::ZERO))?;
        Reply::of(unsafe { sys::orlop_release(self.client.0, bytes(self.key()), self.revision()) }).map(drop)
    }
}

impl Drop for Lock<'_> {
    fn drop(&mut self) {
        if !self.released {
            let _ = self.delete_key(); // if this fails, the end of the lease deletes the key
        }
    }
}

/// A won election, with the methods of a [`Lock`]. Dropping it resigns.
#[must_use = "the leader resigns when this is dropped"]
pub struct Leadership<'c>(Lock<'c>);

impl Leadership<'_> {
    /// Changes the leader's value. Fails with `NOT_FOUND` if the leadership was lost.
    pub fn proclaim(&self, value: impl AsRef<[u8]>) -> Result<()> {
        Reply::of(unsafe { sys::orlop_proclaim(self.client.0, bytes(self.key()), self.revision(), bytes(value.as_ref())) }).map(drop)
    }
    /// Like dropping it, but fails with `NOT_FOUND` if the leadership was lost before.
    pub fn resign(self) -> Result<()> {
        self.0.release()
    }
}

impl<'c> Deref for Leadership<'c> {
    type Target = Lock<'c>;

    fn deref(&self) -> &Lock<'c> {
        &self.0
    }
}

impl DerefMut for Leadership<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

/// Reports the leader of an election, then every new leader or value.
pub struct Observer<'c>(Stream<'c>);

impl Observer<'_> {
    /// None: nothing came in time. After an error, every call returns that error.
    pub fn next(&mut self, wait: Option<Duration>) -> Result<Option<KeyValue>> {
        Ok(self.0.next(wait)?.and_then(|reply| reply.first()))
    }
    pub fn canceller(&self) -> Canceller {
        self.0.canceller()
    }
}

impl Client<'_> {
    /// Waits for a lock. If the process dies, the lock is released after `ttl` seconds.
    ///
    /// Fails with `DEADLINE_EXCEEDED` after `wait`. If `wait` is zero, a lock that has another holder gives `ALREADY_EXISTS`.
    pub fn acquire(&self, name: impl AsRef<[u8]>, ttl: i64, wait: Option<Duration>) -> Result<Lock<'_>> {
        Lock::of(self, unsafe { sys::orlop_hold_lock(self.0, bytes(name.as_ref()), ttl) }, wait)
    }
    /// Waits until this candidate leads the election. `ttl` and `wait` are those of [`Client::acquire`].
    pub fn campaign(&self, name: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: i64, wait: Option<Duration>) -> Result<Leadership<'_>> {
        let request = unsafe { sys::orlop_hold_leadership(self.0, bytes(name.as_ref()), ttl, bytes(value.as_ref())) };
        Lock::of(self, request, wait).map(Leadership)
    }
    /// Follows the leader of an election.
    pub fn observe(&self, name: impl AsRef<[u8]>) -> Observer<'_> {
        Observer(Stream::of(unsafe { sys::orlop_leader(self.0, bytes(name.as_ref())) }))
    }
    /// Waits for a lock with a session's lease, and returns its key. Deleting the key or dropping the session releases it.
    pub fn lock(&self, name: impl AsRef<[u8]>, session: &Session<'_>, wait: Option<Duration>) -> Result<Vec<u8>> {
        let r = unsafe { sys::orlop_lock(self.0, bytes(name.as_ref()), session.lease()) };
        let timeout = wait.map_or(0, |_| milliseconds(wait).max(1)); // 0 is no timeout
        let r = Reply::of(unsafe { sys::orlop_with(r, sys::TIMEOUT_MS, timeout) })?;
        let key = r.pairs().next().map(|p| p.key().to_vec());
        Ok(key.unwrap_or_default())
    }
}
