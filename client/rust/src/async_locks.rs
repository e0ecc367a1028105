//! Sessions, locks and elections of the asynchronous client.
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use crate::async_client::Call;
use crate::async_wait::AsyncStream;
use crate::lock::{hold_leadership, hold_lock, lock_with_lease, owner, ownership};
use crate::sys::{self, bytes};
use crate::{AsyncClient, Compare, Error, KeyValue, Keys, Relation, Result};

/// Reports the leader of an election, then every new leader or value.
#[derive(Debug)]
pub struct AsyncObserver(AsyncStream);

impl AsyncObserver {
    /// After an error, every call returns that error.
    pub async fn next(&mut self) -> Result<KeyValue> {
        owner(&self.0.reply().await?)
    }
}

/// A lease, renewed until this is dropped.
#[derive(Debug)]
pub struct AsyncSession {
    stream: AsyncStream,
    lease: i64,
}

impl AsyncSession {
    async fn start(stream: AsyncStream) -> Result<Self> {
        let lease = stream.reply().await?.number(sys::LEASE_ID);
        Ok(AsyncSession { stream, lease })
    }
    /// The ID of the lease.
    pub fn lease(&self) -> i64 {
        self.lease
    }
    /// Waits until the lease may have expired, and returns the reason. After that, its first poll is ready.
    pub async fn lost(&self) -> Error {
        self.stream.end().await
    }
}

/// A held lock with its own lease. Dropping it releases the lock in the background.
#[derive(Debug)]
#[must_use = "the lock is released when this is dropped"]
pub struct AsyncLock {
    stream: AsyncStream,
    owner: KeyValue,
}

impl AsyncLock {
    async fn start(stream: AsyncStream) -> Result<Self> {
        let owner = owner(&stream.reply().await?)?;
        Ok(AsyncLock { stream, owner })
    }
    ownership!();
    /// Waits until the lock may no longer be held, and returns the reason. After that, its first poll is ready.
    pub async fn lost(&self) -> Error {
        self.stream.end().await
    }
    /// Returns when the lock is released. Fails with [`crate::ErrorKind::NotFound`] if it was lost before.
    pub async fn release(self) -> Result<()> {
        self.stream.next(Some(Duration::ZERO))?;
        let call = Call::start(&self.stream.client, |_| self.release_request());
        call.reply().await.map(drop)
    }
}

/// A won election, with the methods of an [`AsyncLock`]. Dropping it resigns in the background.
#[derive(Debug)]
#[must_use = "the leader resigns when this is dropped"]
pub struct AsyncLeadership(AsyncLock);

impl AsyncLeadership {
    /// Changes the leader's value. Fails with [`crate::ErrorKind::NotFound`] if the leadership was lost.
    pub async fn proclaim(&self, value: impl AsRef<[u8]>) -> Result<()> {
        let call = Call::start(&self.stream.client, |_| self.proclaim_request(value.as_ref()));
        call.reply().await.map(drop)
    }
    /// Returns when the leader has resigned. Fails with [`crate::ErrorKind::NotFound`] if the leadership was lost before.
    pub async fn resign(self) -> Result<()> {
        self.0.release().await
    }
}

impl Deref for AsyncLeadership {
    type Target = AsyncLock;

    fn deref(&self) -> &AsyncLock {
        &self.0
    }
}

impl DerefMut for AsyncLeadership {
    fn deref_mut(&mut self) -> &mut AsyncLock {
        &mut self.0
    }
}

impl AsyncClient {
    /// Creates a lease of `ttl` seconds and renews it. Dropping the session revokes it.
    pub async fn session(&self, ttl: i64) -> Result<AsyncSession> {
        AsyncSession::start(self.open(|c| unsafe { sys::orlop_session(c, ttl) })).await
    }
    /// Renews an existing lease until the result is dropped, which does not revoke it.
    pub async fn keep_alive(&self, lease: i64) -> Result<AsyncSession> {
        AsyncSession::start(self.open(|c| unsafe { sys::orlop_lease_keep(c, lease) })).await
    }
    /// Waits for a lock. If the process dies, the lock is released after `ttl` seconds.
    pub async fn acquire(&self, name: impl AsRef<[u8]>, ttl: i64) -> Result<AsyncLock> {
        let stream = self.open(|c| hold_lock(c, name.as_ref(), ttl, None));
        AsyncLock::start(stream).await
    }
    /// Like [`AsyncClient::acquire`], but fails with [`crate::ErrorKind::LockHeld`] if the lock has another holder.
    pub async fn try_acquire(&self, name: impl AsRef<[u8]>, ttl: i64) -> Result<AsyncLock> {
        let stream = self.open(|c| hold_lock(c, name.as_ref(), ttl, Some(Duration::ZERO)));
        AsyncLock::start(stream).await
    }
    /// Waits until this candidate leads the election. `ttl` is that of [`AsyncClient::acquire`].
    pub async fn campaign(&self, name: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: i64) -> Result<AsyncLeadership> {
        let stream = self.open(|c| hold_leadership(c, name.as_ref(), value.as_ref(), ttl, None));
        AsyncLock::start(stream).await.map(AsyncLeadership)
    }
    /// Like [`AsyncClient::campaign`], but fails with [`crate::ErrorKind::LockHeld`] if the election has another leader.
    pub async fn try_campaign(&self, name: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: i64) -> Result<AsyncLeadership> {
        let stream = self.open(|c| hold_leadership(c, name.as_ref(), value.as_ref(), ttl, Some(Duration::ZERO)));
        AsyncLock::start(stream).await.map(AsyncLeadership)
    }
    /// Follows the leader of an election.
    pub fn observe(&self, name: impl AsRef<[u8]>) -> AsyncObserver {
        AsyncObserver(self.open(|c| unsafe { sys::orlop_leader(c, bytes(name.as_ref())) }))
    }
    /// Waits for a lock with a session's lease, and returns its key. Deleting the key or dropping the session releases it.
    pub async fn lock(&self, name: impl AsRef<[u8]>, session: &AsyncSession) -> Result<Vec<u8>> {
        let call = Call::start(&self.0, |c| lock_with_lease(c, name.as_ref(), session.lease(), None));
        Ok(owner(&call.reply().await?)?.key)
    }
}
