//! Operations and comparisons, from which transactions are built.
use std::fmt;
use std::ops::{Bound, Range, RangeBounds, RangeFrom, RangeFull, RangeInclusive, RangeTo, RangeToInclusive};
use std::os::raw::c_int;

use crate::error::{error, Result};
use crate::reply::Literal;
use crate::sys::{self, bytes};

/// One key or a range of keys. Ranges such as `"a".."b"`, `"a"..` and `..="b"` convert to it.
#[derive(Clone, PartialEq, Eq)]
pub struct Keys {
    key: Vec<u8>,
    end: Vec<u8>,
    prefix: bool,
}

impl Keys {
    pub fn key(key: impl AsRef<[u8]>) -> Self {
        Keys { key: key.as_ref().to_vec(), end: Vec::new(), prefix: false }
    }
    pub fn prefix(prefix: impl AsRef<[u8]>) -> Self {
        Keys { prefix: true, ..Keys::key(prefix) }
    }
    /// From `start` up to `end`, exclusive. An empty `start` or `end` leaves that side open.
    pub fn between(start: impl AsRef<[u8]>, end: impl AsRef<[u8]>) -> Self {
        // To etcd, this end means "all later keys". No key is below it, so the range must be empty instead.
        if end.as_ref() == [0] {
            let key = [start.as_ref(), &[1]].concat();
            return Keys { end: key.clone(), key, prefix: false };
        }
        let side = |key: &[u8]| if key.is_empty() { vec![0] } else { key.to_vec() };
        Keys { key: side(start.as_ref()), end: side(end.as_ref()), prefix: false }
    }
    pub(crate) fn first(&self) -> sys::bytes {
        bytes(&self.key)
    }
    #[cfg(feature = "async")]
    pub(crate) fn first_only(&self) -> Self {
        Keys::key(if self.key.is_empty() { &[0] } else { &self.key[..] })
    }
    pub(crate) fn select_in(&self, view: *const sys::reply) -> *mut sys::reply {
        if self.prefix {
            return unsafe { sys::orlop_view_prefix(view, self.first()) };
        }
        let range = if self.end.is_empty() { &Keys::between(&self.key, [&self.key[..], &[0]].concat()) } else { self };
        unsafe { sys::orlop_view_range(view, range.first(), bytes(&range.end)) }
    }
    /// Sets the range end of a request for the first key, or of a transaction's last comparison.
    pub(crate) fn bound(&self, request: *mut sys::request) -> *mut sys::request {
        if self.prefix { sys::with(request, &[(sys::PREFIX, 1)]) } else { unsafe { sys::orlop_until(request, bytes(&self.end)) } }
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys").field("key", &Literal(&self.key)).field("end", &Literal(&self.end)).field("prefix", &self.prefix).finish()
    }
}

fn keys_in<K: AsRef<[u8]>>(range: impl RangeBounds<K>) -> Keys {
    let after = |key: &K| [key.as_ref(), &[0]].concat();
    let start = match range.start_bound() {
        Bound::Included(key) => key.as_ref().to_vec(),
        Bound::Excluded(key) => after(key),
        Bound::Unbounded => Vec::new(),
    };
    match range.end_bound() {
        Bound::Included(key) => Keys::between(start, after(key)),
        Bound::Excluded(key) if key.as_ref().is_empty() => Keys::between(start, [0]), // no key is below it
        Bound::Excluded(key) => Keys::between(start, key),
        Bound::Unbounded => Keys::between(start, ""),
    }
}

macro_rules! keys_from {
    ($($range:ty),*) => {$(
        impl<K: AsRef<[u8]>> From<$range> for Keys {
            fn from(range: $range) -> Self {
                keys_in::<K>(range)
            }
        }
    )*};
}
keys_from!(Range<K>, RangeInclusive<K>, RangeFrom<K>, RangeTo<K>, RangeToInclusive<K>, (Bound<K>, Bound<K>));

impl From<RangeFull> for Keys {
    fn from(_: RangeFull) -> Self {
        Keys::prefix("")
    }
}

/// The field by which a [`Get`] sorts its pairs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    Key = 1,
    Version,
    CreateRevision,
    ModRevision,
    Value,
}

/// Reads keys.
#[derive(Debug, Clone)]
#[must_use]
pub struct Get {
    keys: Keys,
    limit: u64,
    order: Order,
    revision: i64,
    descending: bool,
    keys_only: bool,
    count_only: bool,
    serializable: bool,
}

impl Get {
    pub fn new(keys: Keys) -> Self {
        Get { keys, limit: 0, order: Order::Key, revision: 0, descending: false, keys_only: false, count_only: false, serializable: false }
    }
    /// At most so many pairs; 0 is no limit. [`crate::Reply::more`] tells whether some were left out.
    pub fn limit(mut self, limit: u64) -> Self {
        self.limit = limit;
        self
    }
    pub fn order(mut self, order: Order) -> Self {
        self.order = order;
        self
    }
    pub fn descending(mut self) -> Self {
        self.descending = true;
        self
    }
    /// Reads the keys as they were at a revision. With 0, it reads the latest.
    pub fn revision(mut self, revision: i64) -> Self {
        self.revision = revision;
        self
    }
    pub fn keys_only(mut self) -> Self {
        self.keys_only = true;
        self
    }
    pub fn count_only(mut self) -> Self {
        self.count_only = true;
        self
    }
    /// Reads the member's local data, which may be stale.
    pub fn serializable(mut self) -> Self {
        self.serializable = true;
        self
    }
    /// The library can cut a range into pages only in the order of its keys.
    pub(crate) fn for_scan(self) -> Result<Self> {
        if self.order != Order::Key || self.count_only {
            return Err(error(sys::INVALID_ARGUMENT, "a scan returns pairs in the order of their keys; for another order or a count, use execute()"));
        }
        if self.revision < 0 {
            return Err(error(sys::INVALID_ARGUMENT, "the revision of a scan must not be negative"));
        }
        Ok(self)
    }
    pub(crate) fn request(&self, client: *mut sys::client) -> *mut sys::request {
        let r = self.keys.bound(unsafe { sys::orlop_get(client, self.keys.first()) });
        if self.order != Order::Key || self.descending {
            sys::with(r, &[(sys::SORT, self.order as i64), (sys::DESCENDING, self.descending.into())]);
        }
        let options = [
            (sys::LIMIT, i64::try_from(self.limit).ok().filter(|&limit| limit < i64::MAX).unwrap_or(0)),
            (sys::REVISION, self.revision),
            (sys::KEYS_ONLY, self.keys_only.into()),
            (sys::COUNT_ONLY, self.count_only.into()),
            (sys::SERIALIZABLE, self.serializable.into()),
        ];
        sys::with(r, &options)
    }
}

impl<T: Into<Keys>> From<T> for Get {
    fn from(keys: T) -> Self {
        Get::new(keys.into())
    }
}

/// Writes a key.
#[derive(Debug, Clone)]
#[must_use]
pub struct Put {
    key: Vec<u8>,
    value: Vec<u8>,
    lease: i64,
    ttl: Option<i64>,
    keep_ttl: bool,
    previous: bool,
}

impl Put {
    pub fn new(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Self {
        Put { key: key.as_ref().to_vec(), value: value.as_ref().to_vec(), lease: 0, ttl: None, keep_ttl: false, previous: false }
    }
    pub fn lease(mut self, lease: i64) -> Self {
        self.lease = lease;
        self
    }
    /// The key is deleted after so many seconds, unless it is overwritten. An embedded sole member keeps the TTL as given. Other
    /// servers raise one below their minimum, 2 seconds by default. `docs/concepts/ttl.md` says when a TTL ends.
    ///
    /// The key gets a lease of its own, so such a put is refused beside [`Put::lease`]. For a bulk load, share one lease instead.
    pub fn ttl(mut self, seconds: i64) -> Self {
        self.ttl = Some(seconds);
        self
    }
    /// Keeps the lease of the key, which must exist, and so its TTL.
    pub fn keep_ttl(mut self) -> Self {
        self.keep_ttl = true;
        self
    }
    /// Returns the previous pair.
    pub fn previous(mut self) -> Self {
        self.previous = true;
        self
    }
    fn request(&self, client: *mut sys::client) -> *mut sys::request {
        let r = unsafe { sys::orlop_put(client, bytes(&self.key), bytes(&self.value)) };
        let r = self.ttl.map_or(r, |ttl| sys::with(r, &[(sys::PUT_TTL, ttl)]));
        sys::with(r, &[(sys::LEASE, self.lease), (sys::IGNORE_LEASE, self.keep_ttl.into()), (sys::PREV_KV, self.previous.into())])
    }
}

/// Deletes keys.
#[derive(Debug, Clone)]
#[must_use]
pub struct Delete {
    keys: Keys,
    previous: bool,
    in_parts: bool,
}

impl Delete {
    pub fn new(keys: Keys) -> Self {
        Delete { keys, previous: false, in_parts: false }
    }
    /// Deletes a range of any size in several writes, and so not atomically. After an error, run it again.
    /// It is refused beside [`Delete::previous`], and inside a [`Txn`].
    pub fn in_parts(mut self) -> Self {
        self.in_parts = true;
        self
    }
    /// Returns the deleted pairs.
    pub fn previous(mut self) -> Self {
        self.previous = true;
        self
    }
    fn request(&self, client: *mut sys::client) -> *mut sys::request {
        let r = self.keys.bound(unsafe { sys::orlop_delete(client, self.keys.first()) });
        sys::with(r, &[(sys::PREV_KV, self.previous.into()), (sys::IN_PARTS, self.in_parts.into())])
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    Equal,
    Greater,
    Less,
    NotEqual,
}

#[derive(Debug, Clone)]
enum Operand {
    Number(c_int, i64),
    Value(Vec<u8>),
}

/// A condition of a transaction. For a range, every key must match.
#[derive(Debug, Clone)]
pub struct Compare {
    keys: Keys,
    relation: Relation,
    operand: Operand,
}

impl Compare {
    /// False for a key that does not exist.
    pub fn value(keys: Keys, relation: Relation, value: impl AsRef<[u8]>) -> Self {
        Compare { keys, relation, operand: Operand::Value(value.as_ref().to_vec()) }
    }
    /// A key that does not exist has version 0.
    pub fn version(keys: Keys, relation: Relation, version: i64) -> Self {
        Compare { keys, relation, operand: Operand::Number(sys::VERSION_OF, version) }
    }
    /// The revision at which the key was created.
    pub fn create_revision(keys: Keys, relation: Relation, create_revision: i64) -> Self {
        Compare { keys, relation, operand: Operand::Number(sys::CREATE_REVISION_OF, create_revision) }
    }
    /// The revision of the key's last change.
    pub fn mod_revision(keys: Keys, relation: Relation, mod_revision: i64) -> Self {
        Compare { keys, relation, operand: Operand::Number(sys::MOD_REVISION_OF, mod_revision) }
    }
    /// The ID of the key's lease.
    pub fn lease(keys: Keys, relation: Relation, lease: i64) -> Self {
        Compare { keys, relation, operand: Operand::Number(sys::LEASE_OF, lease) }
    }
    fn add_to(&self, txn: *mut sys::request) {
        let (key, one, relation) = (self.keys.first(), bytes(&[]), self.relation as c_int);
        self.keys.bound(match &self.operand {
            Operand::Number(target, number) => unsafe { sys::orlop_txn_if(txn, key, one, *target, relation, *number) },
            Operand::Value(value) => unsafe { sys::orlop_txn_if_value(txn, key, one, relation, bytes(value)) },
        });
    }
}

/// Runs the `then` operations if every comparison is true, and the `otherwise` operations if not, atomically.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct Txn {
    when: Vec<Compare>,
    then: Vec<Operation>,
    otherwise: Vec<Operation>,
}

impl Txn {
    pub fn new() -> Self {
        Self::default()
    }
    /// Adds a comparison.
    pub fn when(mut self, compare: Compare) -> Self {
        self.when.push(compare);
        self
    }
    /// Adds an operation for when every comparison is true.
    pub fn then(mut self, operation: impl Into<Operation>) -> Self {
        self.then.push(operation.into());
        self
    }
    /// Adds an operation for when a comparison is false.
    pub fn otherwise(mut self, operation: impl Into<Operation>) -> Self {
        self.otherwise.push(operation.into());
        self
    }
    fn request(&self, client: *mut sys::client) -> *mut sys::request {
        let txn = unsafe { sys::orlop_txn(client) };
        for compare in &self.when {
            compare.add_to(txn);
        }
        for operation in &self.then {
            unsafe { sys::orlop_txn_then(txn, operation.request(client)) };
        }
        for operation in &self.otherwise {
            unsafe { sys::orlop_txn_else(txn, operation.request(client)) };
        }
        txn
    }
}

macro_rules! operations {
    ($($name:ident)*) => {
        /// What [`crate::Client::execute`] runs, and what a transaction contains.
        #[derive(Debug, Clone)]
        pub enum Operation {
            $($name($name),)*
        }

        impl Operation {
            pub(crate) fn request(&self, client: *mut sys::client) -> *mut sys::request {
                match self {
                    $(Operation::$name(operation) => operation.request(client),)*
                }
            }
        }

        $(impl From<$name> for Operation {
            fn from(operation: $name) -> Self {
                Operation::$name(operation)
            }
        })*
    };
}
operations!(Get Put Delete Txn);
