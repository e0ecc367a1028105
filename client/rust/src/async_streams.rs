//! Watches, sessions, locks and elections of the asynchronous client.
use std::ops::{Deref, DerefMut};

use crate::async_replies::Replies;
use crate::lock::owner;
use crate::sys::{self, bytes, with};
use crate::{AsyncClient, Compare, Error, Get, KeyValue, Keys, Relation, Reply, Result, WatchOptions};

/// Reports every change in order, also across lost connections.
pub struct AsyncWatch(Replies);

impl AsyncWatch {
    /// The [`Reply::events`] of one or more whole revisions. After an error, every call returns that error.
    pub async fn next(&mut self) -> Result<Reply> {
        self.0.next().await
    }
    /// After [`AsyncWatch::next`] has reported a compaction: the oldest revision from which a new watch can start.
    pub fn compact_revision(&self) -> Option<i64> {
        self.0.compact_revision()
    }
}

/// A watch cache: a copy of a prefix in memory, which a watch keeps current.
pub struct AsyncFollow(Replies);

impl AsyncFollow {
    /// [`Reply::events`] has the changes since the last call, at first every key. [`Reply::pairs`] has the whole prefix.
    pub async fn changes(&mut self) -> Result<Reply> {
        self.0.next().await
    }
}

/// Reports the leader of an election, then every new leader or value.
pub struct AsyncObserver(Replies);

impl AsyncObserver {
    /// After an error, every call returns that error.
    pub async fn next(&mut self) -> Result<KeyValue> {
        owner(&self.0.next().await?)
    }
}

/// A lease, renewed until this is dropped.
pub struct AsyncSession {
    replies: Replies,
    lease: i64,
}

impl AsyncSession {
    async fn start(mut replies: Replies) -> Result<Self> {
        let lease = replies.next().await?.number(sys::LEASE_ID);
        Ok(AsyncSession { replies, lease })
    }
    /// The ID of the lease.
    pub fn lease(&self) -> i64 {
        self.lease
    }
    /// Waits until the lease may have expired, and returns the reason. After that, its first poll is ready.
    pub async fn lost(&mut self) -> Error {
        self.replies.end().await
    }
}

/// A held lock with its own lease. Dropping it releases the lock in the background.
#[must_use = "the lock is released when this is dropped"]
pub struct AsyncLock {
    replies: Replies,
    owner: KeyValue,
}

impl AsyncLock {
    async fn start(mut replies: Replies) -> Result<Self> {
        let owner = owner(&replies.next().await?)?;
        Ok(AsyncLock { replies, owner })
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
    /// Waits until the lock may no longer be held, and returns the reason. After that, its first poll is ready.
    pub async fn lost(&mut self) -> Error {
        self.replies.end().await
    }
    /// Returns when the lock is released. Fails with `NOT_FOUND` if it was lost before.
    pub async fn release(self) -> Result<()> {
        let mut replies = self.replies.client.call(|c| unsafe { sys::orlop_release(c, bytes(self.key()), self.revision()) });
        replies.next().await.map(drop)
    }
}

/// A won election, with the methods of an [`AsyncLock`]. Dropping it resigns in the background.
#[must_use = "the leader resigns when this is dropped"]
pub struct AsyncLeadership(AsyncLock);

impl AsyncLeadership {
    /// Changes the leader's value. Fails with `NOT_FOUND` if the leadership was lost.
    pub async fn proclaim(&self, value: impl AsRef<[u8]>) -> Result<()> {
        let mut replies = self.replies.client.call(|c| unsafe { sys::orlop_proclaim(c, bytes(self.key()), self.revision(), bytes(value.as_ref())) });
        replies.next().await.map(drop)
    }
    /// Returns when the leader has resigned. Fails with `NOT_FOUND` if the leadership was lost before.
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
    /// Watches a prefix from a revision on; 0 is every write after this call has returned.
    pub async fn watch(&self, prefix: impl AsRef<[u8]>, revision: i64) -> Result<AsyncWatch> {
        self.watch_keys(Keys::prefix(prefix), WatchOptions::new().revision(revision)).await
    }
    /// Watches a key or range until the watch is dropped.
    pub async fn watch_keys(&self, keys: Keys, mut options: WatchOptions) -> Result<AsyncWatch> {
        if options.revision == 0 {
            // The library has no callback for the creation of a watch, so a read fixes its start.
            options.revision = self.execute(Get::new(keys.first_only()).count_only()).await?.revision() + 1;
        }
        Ok(AsyncWatch(self.call(|c| options.request(c, &keys))))
    }
    /// Starts a watch cache of a prefix.
    pub fn follow(&self, prefix: impl AsRef<[u8]>) -> AsyncFollow {
        AsyncFollow(self.call(|c| with(unsafe { sys::orlop_follow(c, bytes(prefix.as_ref())) }, &[(sys::PREFIX, 1)])))
    }
    /// Creates a lease of `ttl` seconds and renews it. Dropping the session revokes it.
    pub async fn session(&self, ttl: i64) -> Result<AsyncSession> {
        AsyncSession::start(self.call(|c| unsafe { sys::orlop_session(c, ttl) })).await
    }
    /// Renews an existing lease until the result is dropped, which does not revoke it.
    pub async fn keep_alive(&self, lease: i64) -> Result<AsyncSession> {
        AsyncSession::start(self.call(|c| unsafe { sys::orlop_lease_keep(c, lease) })).await
    }
    /// Waits for a lock. If the process dies, the lock is released after `ttl` seconds.
    pub async fn acquire(&self, name: impl AsRef<[u8]>, ttl: i64) -> Result<AsyncLock> {
        AsyncLock::start(self.call(|c| unsafe { sys::orlop_hold_lock(c, bytes(name.as_ref()), ttl) })).await
    }
    /// Like [`AsyncClient::acquire`], but fails with `ALREADY_EXISTS` if the lock has another holder.
    pub async fn try_acquire(&self, name: impl AsRef<[u8]>, ttl: i64) -> Result<AsyncLock> {
        AsyncLock::start(self.call(|c| with(unsafe { sys::orlop_hold_lock(c, bytes(name.as_ref()), ttl) }, &[(sys::NO_WAIT, 1)]))).await
    }
    /// Waits until this candidate leads the election. `ttl` is that of [`AsyncClient::acquire`].
    pub async fn campaign(&self, name: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: i64) -> Result<AsyncLeadership> {
        let replies = self.call(|c| unsafe { sys::orlop_hold_leadership(c, bytes(name.as_ref()), ttl, bytes(value.as_ref())) });
        AsyncLock::start(replies).await.map(AsyncLeadership)
    }
    /// Follows the leader of an election.
    pub fn observe(&self, name: impl AsRef<[u8]>) -> AsyncObserver {
        AsyncObserver(self.call(|c| unsafe { sys::orlop_leader(c, bytes(name.as_ref())) }))
    }
}
