//! Responses, and the pairs and events in them.
use std::ffi::CStr;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ops::Deref;
use std::os::raw::c_int;
use std::{fmt, slice};

use crate::error::{error, Result};
use crate::sys::{self, bytes};

/// An empty array of the library may be null.
#[inline]
unsafe fn borrow<'a, T>(first: *const T, count: usize) -> &'a [T] {
    if count == 0 {
        return &[];
    }
    unsafe { slice::from_raw_parts(first, count) }
}

/// A key and its value, borrowed from a [`Reply`]. A task can hold it across an `await`.
#[derive(Clone, Copy)]
pub struct Pair<'a>(&'a sys::kv);

impl<'a> Pair<'a> {
    #[inline]
    fn slice(&self, b: sys::bytes) -> &'a [u8] {
        unsafe { borrow(b.data.cast(), b.len) }
    }
    #[inline]
    pub fn key(&self) -> &'a [u8] {
        self.slice(self.0.key)
    }
    #[inline]
    pub fn value(&self) -> &'a [u8] {
        self.slice(self.0.value)
    }
    #[inline]
    pub fn create_revision(&self) -> i64 {
        self.0.create_revision
    }
    #[inline]
    pub fn mod_revision(&self) -> i64 {
        self.0.mod_revision
    }
    #[inline]
    pub fn version(&self) -> i64 {
        self.0.version
    }
    #[inline]
    pub fn lease(&self) -> i64 {
        self.0.lease
    }
}

/// Its `Debug` is a byte string literal, instead of a list of numbers.
pub(crate) struct Literal<'a>(pub(crate) &'a [u8]);

impl fmt::Debug for Literal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "b\"{}\"", self.0.escape_ascii())
    }
}

impl fmt::Debug for Pair<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pair")
            .field("key", &Literal(self.key()))
            .field("value", &Literal(self.value()))
            .field("create_revision", &self.create_revision())
            .field("mod_revision", &self.mod_revision())
            .field("version", &self.version())
            .field("lease", &self.lease())
            .finish()
    }
}

/// An owned copy of a [`Pair`].
#[derive(Clone, PartialEq, Eq)]
pub struct KeyValue {
    pub key: Vec<u8>,
    pub value: Vec<u8>,
    pub create_revision: i64,
    pub mod_revision: i64,
    pub version: i64,
    pub lease: i64,
}

impl fmt::Debug for KeyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyValue")
            .field("key", &Literal(&self.key))
            .field("value", &Literal(&self.value))
            .field("create_revision", &self.create_revision)
            .field("mod_revision", &self.mod_revision)
            .field("version", &self.version)
            .field("lease", &self.lease)
            .finish()
    }
}

impl From<Pair<'_>> for KeyValue {
    fn from(pair: Pair<'_>) -> Self {
        let sys::kv { create_revision, mod_revision, version, lease, .. } = *pair.0;
        KeyValue { key: pair.key().to_vec(), value: pair.value().to_vec(), create_revision, mod_revision, version, lease }
    }
}

/// A change of one key. The pair of a deletion has only its key and `mod_revision`.
#[derive(Debug, Clone, Copy)]
pub enum Event<'a> {
    Put(Pair<'a>),
    Delete(Pair<'a>),
}

impl<'a> Event<'a> {
    #[inline]
    fn of(event: &'a sys::event) -> Self {
        if event.kind == sys::DELETE { Event::Delete(Pair(&event.kv)) } else { Event::Put(Pair(&event.kv)) }
    }
    /// The pair of either kind of event.
    #[inline]
    pub fn pair(&self) -> Pair<'a> {
        let (Event::Put(pair) | Event::Delete(pair)) = *self;
        pair
    }
}

/// The iterator of [`Reply::pairs`].
#[derive(Clone)]
pub struct Pairs<'a>(slice::Iter<'a, sys::kv>);

/// The iterator of [`Reply::events`].
#[derive(Clone)]
pub struct Events<'a>(slice::Iter<'a, sys::event>);

// These types have names because an `impl Iterator` borrows until it is dropped: a block could not end with `reply.pairs().len()`.
macro_rules! iterator {
    ($name:ident, $item:ident, $convert:expr) => {
        impl<'a> Iterator for $name<'a> {
            type Item = $item<'a>;

            #[inline]
            fn next(&mut self) -> Option<Self::Item> {
                self.0.next().map($convert)
            }
            #[inline]
            fn size_hint(&self) -> (usize, Option<usize>) {
                self.0.size_hint()
            }
            #[inline]
            fn nth(&mut self, n: usize) -> Option<Self::Item> {
                self.0.nth(n).map($convert)
            }
        }

        impl DoubleEndedIterator for $name<'_> {
            #[inline]
            fn next_back(&mut self) -> Option<Self::Item> {
                self.0.next_back().map($convert)
            }
        }

        impl ExactSizeIterator for $name<'_> {}

        impl fmt::Debug for $name<'_> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_list().entries(self.clone()).finish()
            }
        }
    };
}
iterator!(Pairs, Pair, Pair);
iterator!(Events, Event, Event::of);

/// A successful response.
///
/// It is `Send`, but not `Sync`, because the library lists the pairs and events of a view when they are first read. Its pairs and
/// events are both. So give an `async fn` the reply itself, or its pairs, instead of a reference to it.
pub struct Reply(*mut sys::reply);
unsafe impl Send for Reply {}

impl Drop for Reply {
    fn drop(&mut self) {
        unsafe { sys::orlop_reply_free(self.0) }
    }
}

impl fmt::Debug for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reply")
            .field("revision", &self.revision())
            .field("count", &self.count())
            .field("more", &self.more())
            .field("succeeded", &self.succeeded())
            .field("pairs", &self.pairs())
            .field("events", &self.events())
            .field("results", &self.results().collect::<Vec<_>>())
            .finish()
    }
}

impl Reply {
    pub(crate) fn checked(r: *mut sys::reply) -> Result<Reply> {
        let reply = Reply(r);
        match unsafe { sys::orlop_code(r) } {
            0 => Ok(reply),
            code => Err(error(code, unsafe { CStr::from_ptr(sys::orlop_text(r)) }.to_string_lossy())),
        }
    }
    pub(crate) fn of(request: *mut sys::request) -> Result<Reply> {
        Reply::checked(unsafe { sys::orlop_call(request) })
    }
    pub(crate) fn number(&self, which: c_int) -> i64 {
        unsafe { sys::orlop_number(self.0, which) }
    }
    pub(crate) fn first(&self) -> Option<KeyValue> {
        self.pairs().next().map(KeyValue::from)
    }
    pub(crate) fn value(&self) -> Option<Vec<u8>> {
        self.pairs().next().map(|pair| pair.value().to_vec())
    }
    pub(crate) fn chunk(&self) -> &[u8] {
        let chunk = unsafe { sys::orlop_chunk(self.0) };
        unsafe { borrow(chunk.data.cast(), chunk.len) }
    }
    pub(crate) fn array<T>(&self, accessor: unsafe extern "C" fn(*const sys::reply, *mut usize) -> *const T) -> &[T] {
        let mut count = 0;
        let first = unsafe { accessor(self.0, &mut count) };
        unsafe { borrow(first, count) }
    }
    #[inline]
    pub(crate) fn pair_at(&self, index: usize) -> Option<Pair<'_>> {
        self.array(sys::orlop_kvs).get(index).map(Pair)
    }
    /// The pairs that a get has found, or the previous pairs of a put or delete.
    pub fn pairs(&self) -> Pairs<'_> {
        Pairs(self.array(sys::orlop_kvs).iter())
    }
    pub fn events(&self) -> Events<'_> {
        Events(self.array(sys::orlop_events).iter())
    }
    /// Each event with the key's previous pair, if the key existed and the watch has [`crate::WatchOptions::previous`].
    pub fn events_with_previous(&self) -> impl DoubleEndedIterator<Item = (Event<'_>, Option<Pair<'_>>)> + ExactSizeIterator {
        self.array(sys::orlop_events).iter().map(|e| (Event::of(e), (e.prev.version != 0).then_some(Pair(&e.prev))))
    }
    /// Of a watch cache's view: the pairs of a prefix or range. Its time depends on their number, not on the view's size.
    pub fn select(&self, keys: impl Into<crate::Keys>) -> Result<Reply> {
        Reply::checked(keys.into().select_in(self.0))
    }
    /// The pair of one key, if it is there.
    pub fn find(&self, key: impl AsRef<[u8]>) -> Option<Pair<'_>> {
        unsafe { sys::orlop_find(self.0, bytes(key.as_ref())).as_ref() }.map(Pair)
    }
    /// The keys in the whole range of a get, regardless of its limit; or the deleted keys.
    pub fn count(&self) -> i64 {
        unsafe { sys::orlop_count(self.0) }
    }
    /// True if the limit of a get left out some pairs.
    pub fn more(&self) -> bool {
        unsafe { sys::orlop_more(self.0) }
    }
    /// True if every comparison of a transaction was true.
    pub fn succeeded(&self) -> bool {
        unsafe { sys::orlop_succeeded(self.0) }
    }
    /// The responses to the branch of a transaction that ran, in order.
    pub fn results(&self) -> impl DoubleEndedIterator<Item = Nested<'_>> + ExactSizeIterator {
        let all = (0..).map_while(|i| {
            let nested = unsafe { sys::orlop_answer(self.0, i) };
            (!nested.is_null()).then(|| Nested(ManuallyDrop::new(Reply(nested as *mut _)), PhantomData))
        });
        all.collect::<Vec<_>>().into_iter() // holds no `&Reply`, so it is `Send`
    }
    /// The revision of the store at the time of the response.
    pub fn revision(&self) -> i64 {
        self.number(sys::HEADER_REVISION)
    }
}

/// The response to one operation of a transaction. Only the outermost [`Reply`] is sure to have a revision.
pub struct Nested<'a>(ManuallyDrop<Reply>, PhantomData<&'a Reply>);
// Two threads can then read the same response. That is safe, because it is never a view, so no accessor changes it.
unsafe impl Send for Nested<'_> {}

impl fmt::Debug for Nested<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Reply::fmt(self, f)
    }
}

impl Deref for Nested<'_> {
    type Target = Reply;

    fn deref(&self) -> &Reply {
        &self.0
    }
}
