//! The client, and its requests for keys.
use std::marker::PhantomData;
use std::os::raw::c_int;

use crate::sys::{self, bytes};
use crate::{Compare, KeyValue, Keys, Operation, Options, Put, Relation, Reply, Result, Server, Txn};

/// May be shared by threads.
pub struct Client<'s>(pub(crate) *mut sys::client, pub(crate) PhantomData<&'s Server>);
unsafe impl Send for Client<'_> {}
unsafe impl Sync for Client<'_> {}

impl Drop for Client<'_> {
    fn drop(&mut self) {
        unsafe { sys::orlop_client_free(self.0) }
    }
}

impl Client<'static> {
    /// Never waits: endpoints that cannot be reached are the answer to the first request.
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
    fn range(&self, key: &[u8], option: c_int, value: i64) -> *mut sys::request {
        unsafe { sys::orlop_with(sys::orlop_get(self.0, bytes(key)), option, value) }
    }
    /// Runs a [`crate::Get`], [`Put`], [`crate::Delete`] or [`Txn`].
    pub fn execute(&self, operation: impl Into<Operation>) -> Result<Reply> {
        Reply::of(operation.into().request(self.0))
    }
    /// The key with its value, revisions, version and lease, if it exists.
    pub fn pair(&self, key: impl AsRef<[u8]>) -> Result<Option<KeyValue>> {
        Ok(Reply::of(self.range(key.as_ref(), sys::REVISION, 0))?.first())
    }
    pub fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Vec<u8>>> {
        self.get_at(key, 0)
    }
    /// As it was at a revision; 0: now.
    pub fn get_at(&self, key: impl AsRef<[u8]>, revision: i64) -> Result<Option<Vec<u8>>> {
        let r = Reply::of(self.range(key.as_ref(), sys::REVISION, revision))?;
        let value = r.pairs().next().map(|p| p.value().to_vec());
        Ok(value)
    }
    pub fn list(&self, prefix: impl AsRef<[u8]>) -> Result<Reply> {
        Reply::of(self.range(prefix.as_ref(), sys::PREFIX, 1))
    }
    pub fn count(&self, prefix: impl AsRef<[u8]>) -> Result<i64> {
        let r = self.range(prefix.as_ref(), sys::PREFIX, 1);
        Ok(Reply::of(unsafe { sys::orlop_with(r, sys::COUNT_ONLY, 1) })?.count())
    }
    /// Returns the revision of the store.
    pub fn put(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Result<i64> {
        self.put_with(key, value, 0)
    }
    /// The pair goes when the lease ends.
    pub fn put_with(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, lease: i64) -> Result<i64> {
        let r = unsafe { sys::orlop_put(self.0, bytes(key.as_ref()), bytes(value.as_ref())) };
        Ok(Reply::of(unsafe { sys::orlop_with(r, sys::LEASE, lease) })?.revision())
    }
    /// Many at a time, the same key in order.
    pub fn put_all<K: AsRef<[u8]>, V: AsRef<[u8]>>(&self, pairs: &[(K, V)]) -> Result<i64> {
        let kv = |(k, v): &(K, V)| sys::kv {
            key: bytes(k.as_ref()),
            value: bytes(v.as_ref()),
            create_revision: 0,
            mod_revision: 0,
            version: 0,
            lease: 0,
        };
        let kvs: Vec<_> = pairs.iter().map(kv).collect();
        Ok(Reply::of(unsafe { sys::orlop_put_all(self.0, kvs.as_ptr(), kvs.len()) })?.revision())
    }
    /// How many there were: 0 or 1.
    pub fn delete(&self, key: impl AsRef<[u8]>) -> Result<i64> {
        Ok(Reply::of(unsafe { sys::orlop_delete(self.0, bytes(key.as_ref())) })?.count())
    }
    /// Puts only if the value is `old`; None: if there is no such key.
    pub fn replace(&self, key: impl AsRef<[u8]>, old: Option<&[u8]>, new: impl AsRef<[u8]>) -> Result<bool> {
        let unchanged = match old {
            None => Compare::version(Keys::key(&key), Relation::Equal, 0),
            Some(value) => Compare::value(Keys::key(&key), Relation::Equal, value),
        };
        Ok(self.execute(Txn::new().when(unchanged).then(Put::new(key, new)))?.succeeded())
    }
    pub fn compact(&self, revision: i64) -> Result<()> {
        Reply::of(unsafe { sys::orlop_compact(self.0, revision) }).map(drop)
    }
}
