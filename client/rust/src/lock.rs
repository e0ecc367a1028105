//! Locks and elections.
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use crate::error::error;
use crate::stream::{iterable, Stream};
use crate::sys::{self, bytes, milliseconds};
use crate::{Canceller, Client, Compare, KeyValue, Keys, Relation, Reply, Result, Session};

pub(crate) fn owner(reply: &Reply) -> Result<KeyValue> {
    reply.first().ok_or_else(|| error(sys::INTERNAL, "the response has no ownership key"))
}

/// The methods that both clients' locks share. They need the fields `stream` and `owner`.
macro_rules! ownership {
    () => {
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
        fn release_request(&self) -> *mut sys::request {
            unsafe { sys::orlop_release(self.stream.client.raw(), bytes(self.key()), self.revision()) }
        }
        fn proclaim_request(&self, value: &[u8]) -> *mut sys::request {
            unsafe { sys::orlop_proclaim(self.stream.client.raw(), bytes(self.key()), self.revision(), bytes(value)) }
        }
    };
}
#[cfg(feature = "async")]
pub(crate) use ownership;

fn waiting(request: *mut sys::request, wait: Option<Duration>) -> *mut sys::request {
    sys::with(request, &[(sys::TIMEOUT_MS, milliseconds(wait)), (sys::NO_WAIT, (wait == Some(Duration::ZERO)).into())])
}

pub(crate) fn hold_lock(client: *mut sys::client, name: &[u8], ttl: i64, wait: Option<Duration>) -> *mut sys::request {
    waiting(unsafe { sys::orlop_hold_lock(client, bytes(name), ttl) }, wait)
}

pub(crate) fn hold_leadership(client: *mut sys::client, name: &[u8], value: &[u8], ttl: i64, wait: Option<Duration>) -> *mut sys::request {
    waiting(unsafe { sys::orlop_hold_leadership(client, bytes(name), ttl, bytes(value)) }, wait)
}

pub(crate) fn lock_with_lease(client: *mut sys::client, name: &[u8], lease: i64, wait: Option<Duration>) -> *mut sys::request {
    let timeout = wait.map_or(0, |_| milliseconds(wait).max(1)); // 0 is no timeout
    sys::with(unsafe { sys::orlop_lock(client, bytes(name), lease) }, &[(sys::TIMEOUT_MS, timeout)])
}

/// A held lock with its own lease. Dropping it releases the lock.
#[derive(Debug)]
#[must_use = "the lock is released when this is dropped"]
pub struct Lock<'c> {
    stream: Stream,
    owner: KeyValue,
    released: bool,
    lifetime: PhantomData<&'c ()>,
}

impl Lock<'_> {
    fn start(stream: Stream) -> Result<Self> {
        let owner = owner(&stream.wait()?)?;
        Ok(Lock { stream, owner, released: false, lifetime: PhantomData })
    }
    ownership!();
    /// True as soon as the lock may no longer be held. Waits up to `wait` for that.
    pub fn lost(&self, wait: Duration) -> bool {
        self.stream.end(wait).is_some()
    }
    /// Like dropping it, but fails with [`crate::ErrorKind::NotFound`] if the lock was lost before.
    pub fn release(mut self) -> Result<()> {
        self.delete_key()
    }
    fn delete_key(&mut self) -> Result<()> {
        self.released = true;
        self.stream.next(Some(Duration::ZERO))?;
        Reply::of(self.release_request()).map(drop)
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
#[derive(Debug)]
#[must_use = "the leader resigns when this is dropped"]
pub struct Leadership<'c>(Lock<'c>);

impl Leadership<'_> {
    /// Changes the leader's value. Fails with [`crate::ErrorKind::NotFound`] if the leadership was lost.
    pub fn proclaim(&self, value: impl AsRef<[u8]>) -> Result<()> {
        Reply::of(self.proclaim_request(value.as_ref())).map(drop)
    }
    /// Like dropping it, but fails with [`crate::ErrorKind::NotFound`] if the leadership was lost before.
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
#[derive(Debug)]
pub struct Observer<'c>(Stream, PhantomData<&'c ()>);
iterable!(Observer::next -> KeyValue);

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
    /// Fails with [`crate::ErrorKind::Timeout`] after `wait`. If `wait` is zero, a lock that has another holder gives
    /// [`crate::ErrorKind::LockHeld`].
    pub fn acquire(&self, name: impl AsRef<[u8]>, ttl: i64, wait: Option<Duration>) -> Result<Lock<'static>> {
        Lock::start(Stream::open(self, hold_lock(self.raw(), name.as_ref(), ttl, wait)))
    }
    /// Waits until this candidate leads the election. `ttl` and `wait` are those of [`Client::acquire`].
    pub fn campaign(&self, name: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: i64, wait: Option<Duration>) -> Result<Leadership<'static>> {
        Lock::start(Stream::open(self, hold_leadership(self.raw(), name.as_ref(), value.as_ref(), ttl, wait))).map(Leadership)
    }
    /// Follows the leader of an election.
    pub fn observe(&self, name: impl AsRef<[u8]>) -> Observer<'static> {
        Observer(Stream::open(self, unsafe { sys::orlop_leader(self.raw(), bytes(name.as_ref())) }), PhantomData)
    }
    /// Waits for a lock with a session's lease, and returns its key. Deleting the key or dropping the session releases it.
    pub fn lock(&self, name: impl AsRef<[u8]>, session: &Session<'_>, wait: Option<Duration>) -> Result<Vec<u8>> {
        Ok(owner(&Reply::of(lock_with_lease(self.raw(), name.as_ref(), session.lease(), wait))?)?.key)
    }
}
