//! Requests with one response. Each is written once, for the blocking and the asynchronous client.
use crate::sys::{self, bytes, with};
use crate::{Alarm, Client, KeyValue, LeaseStatus, Member, Operation, Reply, Result, Status};

/// The first closure builds the request from the raw client, and the second reads its `Result<Reply>`.
macro_rules! requests {
    ($(
        $(#[$doc:meta])*
        fn $name:ident $(<$($generic:ident: $bound:path),*>)? ($($argument:ident: $kind:ty),*) -> $output:ty {
            |$client:ident| $request:expr, |$reply:ident| $read:expr
        }
    )*) => {
        impl Client<'_> {$(
            $(#[$doc])*
            pub fn $name $(<$($generic: $bound),*>)? (&self, $($argument: $kind),*) -> Result<$output> {
                let $client = self.raw();
                let $reply = Reply::of($request);
                $read
            }
        )*}

        #[cfg(feature = "async")]
        impl crate::AsyncClient {$(
            $(#[$doc])*
            pub async fn $name $(<$($generic: $bound),*>)? (&self, $($argument: $kind),*) -> Result<$output> {
                crate::async_wait::Cooperate.await;
                let call = crate::async_client::Call::start(&self.0, |$client| $request);
                let $reply = call.reply().await;
                $read
            }
        )*}
    };
}

fn get(client: *mut sys::client, key: &[u8], options: &[(i32, i64)]) -> *mut sys::request {
    with(unsafe { sys::orlop_get(client, bytes(key)) }, options)
}

fn put(client: *mut sys::client, key: &[u8], value: &[u8], lease: i64) -> *mut sys::request {
    with(unsafe { sys::orlop_put(client, bytes(key), bytes(value)) }, &[(sys::LEASE, lease)])
}

fn put_all<K: AsRef<[u8]>, V: AsRef<[u8]>>(client: *mut sys::client, pairs: &[(K, V)]) -> *mut sys::request {
    let kv = |(k, v): &(K, V)| sys::kv { key: bytes(k.as_ref()), value: bytes(v.as_ref()), create_revision: 0, mod_revision: 0, version: 0, lease: 0 };
    let kvs: Vec<_> = pairs.iter().map(kv).collect();
    unsafe { sys::orlop_put_all(client, kvs.as_ptr(), kvs.len()) }
}

fn replace(client: *mut sys::client, key: &[u8], old: Option<&[u8]>, new: &[u8]) -> *mut sys::request {
    match old {
        None => unsafe { sys::orlop_create(client, bytes(key), bytes(new)) },
        Some(old) => unsafe { sys::orlop_replace(client, bytes(key), bytes(old), bytes(new)) },
    }
}

fn with_ttl(request: *mut sys::request, ttl: Option<i64>) -> *mut sys::request {
    ttl.map_or(request, |ttl| with(request, &[(sys::PUT_TTL, ttl)]))
}

fn leader(reply: Result<Reply>) -> Result<Option<KeyValue>> {
    match reply {
        Err(e) if e.code == sys::NOT_FOUND => Ok(None),
        found => Ok(found?.first()),
    }
}

requests! {
    /// Runs a [`crate::Get`], [`crate::Put`], [`crate::Delete`] or [`crate::Txn`].
    fn execute(operation: impl Into<Operation>) -> Reply {
        |c| operation.into().request(c), |reply| reply
    }
    /// The key with its value, revisions, version and lease, if it exists.
    fn pair(key: impl AsRef<[u8]>) -> Option<KeyValue> {
        |c| get(c, key.as_ref(), &[]), |reply| Ok(reply?.first())
    }
    /// The value of a key, if it exists.
    fn get(key: impl AsRef<[u8]>) -> Option<Vec<u8>> {
        |c| get(c, key.as_ref(), &[]), |reply| Ok(reply?.value())
    }
    /// The value of a key at a revision; 0 is the latest.
    fn get_at(key: impl AsRef<[u8]>, revision: i64) -> Option<Vec<u8>> {
        |c| get(c, key.as_ref(), &[(sys::REVISION, revision)]), |reply| Ok(reply?.value())
    }
    /// All pairs whose keys begin with `prefix`: see [`Reply::pairs`]. For more than fit into memory, use [`Self::scan`].
    fn list(prefix: impl AsRef<[u8]>) -> Reply {
        |c| get(c, prefix.as_ref(), &[(sys::PREFIX, 1)]), |reply| reply
    }
    /// The number of keys that begin with `prefix`.
    fn count(prefix: impl AsRef<[u8]>) -> i64 {
        |c| get(c, prefix.as_ref(), &[(sys::PREFIX, 1), (sys::COUNT_ONLY, 1)]), |reply| Ok(reply?.count())
    }
    /// The current revision of the store.
    fn revision() -> i64 {
        |c| unsafe { sys::orlop_revision(c) }, |reply| Ok(reply?.revision())
    }
    /// Writes a key and returns the revision of the store.
    fn put(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> i64 {
        |c| put(c, key.as_ref(), value.as_ref(), 0), |reply| Ok(reply?.revision())
    }
    /// Writes a key that is deleted when the lease ends.
    fn put_with(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, lease: i64) -> i64 {
        |c| put(c, key.as_ref(), value.as_ref(), lease), |reply| Ok(reply?.revision())
    }
    /// Writes a key that is deleted after `ttl` seconds, unless it is overwritten. See [`crate::Put::ttl`].
    fn put_with_ttl(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: i64) -> i64 {
        |c| with(put(c, key.as_ref(), value.as_ref(), 0), &[(sys::PUT_TTL, ttl)]), |reply| Ok(reply?.revision())
    }
    /// Puts many pairs concurrently, those of one key in order. It is not atomic: after an error, any of them may have been written.
    fn put_all<K: AsRef<[u8]>, V: AsRef<[u8]>>(pairs: &[(K, V)]) -> i64 {
        |c| put_all(c, pairs), |reply| Ok(reply?.revision())
    }
    /// Returns the number of deleted keys: 0 or 1.
    fn delete(key: impl AsRef<[u8]>) -> i64 {
        |c| unsafe { sys::orlop_delete(c, bytes(key.as_ref())) }, |reply| Ok(reply?.count())
    }
    /// Puts only if the key does not exist, and returns whether it did. With `ttl`, the key is deleted after that many seconds.
    fn create(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, ttl: Option<i64>) -> bool {
        |c| with_ttl(replace(c, key.as_ref(), None, value.as_ref()), ttl), |reply| Ok(reply?.succeeded())
    }
    /// Compare and swap: puts `new` only if the value is `old`, or with `None` if the key does not exist. It removes the key's TTL.
    fn replace(key: impl AsRef<[u8]>, old: Option<&[u8]>, new: impl AsRef<[u8]>) -> bool {
        |c| replace(c, key.as_ref(), old, new.as_ref()), |reply| Ok(reply?.succeeded())
    }
    /// Like [`Self::replace`], for a key that is deleted after `ttl` seconds.
    fn replace_with_ttl(key: impl AsRef<[u8]>, old: Option<&[u8]>, new: impl AsRef<[u8]>, ttl: i64) -> bool {
        |c| with_ttl(replace(c, key.as_ref(), old, new.as_ref()), Some(ttl)), |reply| Ok(reply?.succeeded())
    }
    /// Like [`Self::replace`], but the key keeps its lease, and so its TTL.
    fn replace_keeping_ttl(key: impl AsRef<[u8]>, old: impl AsRef<[u8]>, new: impl AsRef<[u8]>) -> bool {
        |c| with(replace(c, key.as_ref(), Some(old.as_ref()), new.as_ref()), &[(sys::IGNORE_LEASE, 1)]), |reply| Ok(reply?.succeeded())
    }
    /// Adds `n` to a decimal counter, atomically, and returns its new value. A missing key counts as 0.
    ///
    /// `ttl` applies only if the key has no TTL yet. A value that is not an integer, or a sum beyond 64 bits, is an error and changes
    /// nothing. Concurrent adds of one client to one key share a write.
    fn add(key: impl AsRef<[u8]>, n: i64, ttl: Option<i64>) -> i64 {
        |c| with_ttl(unsafe { sys::orlop_add(c, bytes(key.as_ref()), n) }, ttl), |reply| Ok(reply?.number(sys::SUM))
    }

    /// Creates a lease of `ttl` seconds and returns its ID.
    fn grant(ttl: i64) -> i64 {
        |c| unsafe { sys::orlop_lease_grant(c, ttl, 0) }, |reply| Ok(reply?.number(sys::LEASE_ID))
    }
    /// Like [`Self::grant`], with an ID that the caller chooses. Fails if that lease exists.
    fn grant_with_id(ttl: i64, id: i64) -> i64 {
        |c| unsafe { sys::orlop_lease_grant(c, ttl, id) }, |reply| Ok(reply?.number(sys::LEASE_ID))
    }
    /// Renews a lease once and returns its TTL. Fails with [`crate::ErrorKind::NotFound`] if it has ended.
    fn renew(lease: i64) -> i64 {
        |c| unsafe { sys::orlop_lease_keep(c, lease) }, |reply| Ok(reply?.number(sys::TTL))
    }
    /// None if the lease has expired or was revoked.
    fn time_to_live(lease: i64, keys: bool) -> Option<LeaseStatus> {
        |c| with(unsafe { sys::orlop_lease_ttl(c, lease) }, &[(sys::KEYS, keys.into())]), |reply| Ok(LeaseStatus::of(&reply?))
    }
    /// Ends a lease, which deletes its keys.
    fn revoke(lease: i64) -> () {
        |c| unsafe { sys::orlop_lease_revoke(c, lease) }, |reply| reply.map(drop)
    }
    /// The key and value of an election's leader, if it has one.
    fn leader(name: impl AsRef<[u8]>) -> Option<KeyValue> {
        |c| unsafe { sys::orlop_leader(c, bytes(name.as_ref())) }, |reply| leader(reply)
    }

    /// Discards the history before `revision`. Its space is freed in the background.
    fn compact(revision: i64) -> () {
        |c| unsafe { sys::orlop_compact(c, revision) }, |reply| reply.map(drop)
    }
    /// Like [`Self::compact`], but waits until the old revisions are removed.
    fn compact_physical(revision: i64) -> () {
        |c| with(unsafe { sys::orlop_compact(c, revision) }, &[(sys::PHYSICAL, 1)]), |reply| reply.map(drop)
    }
    /// The state of the member that the client is connected to.
    fn status() -> Status {
        |c| unsafe { sys::orlop_status(c) }, |reply| Ok(Status::of(&reply?))
    }
    /// The members of the cluster. It needs a quorum.
    fn members() -> Vec<Member> {
        |c| unsafe { sys::orlop_members(c) }, |reply| Ok(Member::all(&reply?))
    }
    /// Removes a member for good, given its ID. It needs a quorum. A dead member counts as a voter until it is removed.
    fn remove_member(id: u64) -> () {
        |c| unsafe { sys::orlop_member_remove(c, id) }, |reply| reply.map(drop)
    }
    /// The active alarms of all members.
    fn alarms() -> Vec<Alarm> {
        |c| unsafe { sys::orlop_alarms(c) }, |reply| Ok(Alarm::all(&reply?))
    }
    /// Clears an alarm. Remove its cause first, or it returns.
    fn disarm(alarm: Alarm) -> () {
        |c| unsafe { sys::orlop_alarm_disarm(c, alarm.member_id, alarm.kind.0) }, |reply| reply.map(drop)
    }
}
