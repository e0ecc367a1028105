//! Client of etcd v3 clusters, and a member inside the program, on liborlop.
//!
//! ```no_run
//! let etcd = orlop::Client::connect("127.0.0.1:2379");
//! etcd.put("greeting", "hello")?;
//! assert_eq!(etcd.get("greeting")?.as_deref(), Some(&b"hello"[..]));
//! # Ok::<(), orlop::Error>(())
//! ```
//!
//! Streams borrow their client, and a client of a [`Server`] the server: what must end first does.
use std::ffi::{CStr, CString};
use std::marker::PhantomData;
use std::os::raw::c_int;
use std::time::Duration;
use std::{fmt, ptr, slice};

mod sys;

/// gRPC's number, its name, and etcd's text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    pub code: i32,
    pub name: &'static str,
    pub text: String,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.text)
    }
}
impl std::error::Error for Error {}

pub type Result<T> = std::result::Result<T, Error>;

fn error(code: c_int, text: &CStr) -> Error {
    // A constant of the library, which is never unloaded.
    let name = unsafe { CStr::from_ptr(sys::orlop_code_name(code)) };
    Error { code, name: name.to_str().unwrap_or("UNKNOWN"), text: text.to_string_lossy().into_owned() }
}

/// The library copies what it is given before it returns.
fn bytes(b: &[u8]) -> sys::bytes {
    sys::bytes { data: b.as_ptr().cast(), len: b.len() }
}

/// Rounded up.
fn milliseconds(time: Option<Duration>) -> i64 {
    time.map_or(-1, |t| i64::try_from((t.as_nanos() + 999_999) / 1_000_000).unwrap_or(i64::MAX))
}

/// A key and its value, as long as the answer they came with.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub struct Pair<'a>(sys::kv, PhantomData<&'a Reply>);

impl<'a> Pair<'a> {
    fn slice(&self, b: sys::bytes) -> &'a [u8] {
        if b.len == 0 {
            return &[];
        }
        unsafe { slice::from_raw_parts(b.data.cast(), b.len) }
    }
    pub fn key(&self) -> &'a [u8] {
        self.slice(self.0.key)
    }
    pub fn value(&self) -> &'a [u8] {
        self.slice(self.0.value)
    }
    pub fn mod_revision(&self) -> i64 {
        self.0.mod_revision
    }
    pub fn version(&self) -> i64 {
        self.0.version
    }
    pub fn lease(&self) -> i64 {
        self.0.lease
    }
}

pub enum Event<'a> {
    Put(Pair<'a>),
    Delete(Pair<'a>),
}

/// An answer that is no error.
pub struct Reply(*mut sys::reply);
unsafe impl Send for Reply {}

impl Drop for Reply {
    fn drop(&mut self) {
        unsafe { sys::orlop_reply_free(self.0) }
    }
}

impl Reply {
    fn checked(r: *mut sys::reply) -> Result<Reply> {
        let reply = Reply(r);
        match unsafe { sys::orlop_code(r) } {
            0 => Ok(reply),
            code => Err(error(code, unsafe { CStr::from_ptr(sys::orlop_text(r)) })),
        }
    }
    fn of(request: *mut sys::request) -> Result<Reply> {
        Reply::checked(unsafe { sys::orlop_call(request) })
    }
    pub fn pairs(&self) -> impl Iterator<Item = Pair<'_>> {
        let mut count = 0;
        let first = unsafe { sys::orlop_kvs(self.0, &mut count) };
        (0..count).map(move |i| Pair(unsafe { *first.add(i) }, PhantomData))
    }
    pub fn events(&self) -> impl Iterator<Item = Event<'_>> {
        let mut count = 0;
        let first = unsafe { sys::orlop_events(self.0, &mut count) };
        (0..count).map(move |i| {
            let e = unsafe { &*first.add(i) };
            let pair = Pair(e.kv, PhantomData);
            if e.kind == sys::DELETE { Event::Delete(pair) } else { Event::Put(pair) }
        })
    }
    /// The pair of one key, if it is there.
    pub fn find(&self, key: impl AsRef<[u8]>) -> Option<Pair<'_>> {
        let found = unsafe { sys::orlop_find(self.0, bytes(key.as_ref())).as_ref() };
        found.map(|kv| Pair(*kv, PhantomData))
    }
    pub fn count(&self) -> i64 {
        unsafe { sys::orlop_count(self.0) }
    }
    /// Of the store when it was answered.
    pub fn revision(&self) -> i64 {
        unsafe { sys::orlop_number(self.0, sys::HEADER_REVISION) }
    }
}

struct Stream<'c>(*mut sys::stream, PhantomData<&'c ()>);
unsafe impl Send for Stream<'_> {}

impl Drop for Stream<'_> {
    fn drop(&mut self) {
        unsafe { sys::orlop_close(self.0) }
    }
}

impl Stream<'_> {
    fn of(request: *mut sys::request) -> Self {
        Stream(unsafe { sys::orlop_open(request, ptr::null(), ptr::null_mut()) }, PhantomData)
    }
    fn next(&mut self, wait: Option<Duration>) -> Result<Option<Reply>> {
        let r = unsafe { sys::orlop_read(self.0, milliseconds(wait)) };
        if r.is_null() { Ok(None) } else { Reply::checked(r).map(Some) }
    }
}

/// Changes, in order. It goes on over lost connections.
pub struct Watch<'c>(Stream<'c>);

impl Watch<'_> {
    /// None: nothing came in time. After an error, every call returns that error.
    pub fn next(&mut self, wait: Option<Duration>) -> Result<Option<Reply>> {
        self.0.next(wait)
    }
}

/// A prefix that is kept in memory and always current.
pub struct Follow<'c>(Stream<'c>);

impl Follow<'_> {
    /// What has changed since the last time, at first everything: see [`Reply::events`].
    pub fn changes(&mut self, wait: Option<Duration>) -> Result<Option<Reply>> {
        self.0.next(wait)
    }
    /// Everything, as of this revision, such as that of a put, or a later one.
    pub fn view(&self, revision: i64, wait: Option<Duration>) -> Result<Reply> {
        Reply::checked(unsafe { sys::orlop_view(self.0 .0, revision, milliseconds(wait)) })
    }
}

/// A lease, renewed until this is dropped.
pub struct Session<'c> {
    stream: Stream<'c>,
    lease: i64,
}

impl Session<'_> {
    pub fn lease(&self) -> i64 {
        self.lease
    }
    /// True as soon as the lease is lost, and with it what it stands for.
    pub fn lost(&mut self, wait: Duration) -> bool {
        !matches!(self.stream.next(Some(wait)), Ok(None))
    }
}

/// May be shared by threads.
pub struct Client<'s>(*mut sys::client, PhantomData<&'s Server>);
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
    /// With a user and his password.
    pub fn connect_as(endpoints: &str, user: Option<(&str, &str)>) -> Self {
        // A zero byte ends a string for the library, too.
        let text = |s: &str| CString::new(s.split('\0').next().unwrap_or("")).unwrap_or_default();
        let (endpoints, user) = (text(endpoints), user.map(|(u, p)| (text(u), text(p))));
        let mut o: sys::options = unsafe { std::mem::zeroed() };
        o.struct_size = std::mem::size_of::<sys::options>();
        o.endpoints = endpoints.as_ptr();
        if let Some((name, password)) = &user {
            o.user = name.as_ptr();
            o.password = password.as_ptr();
        }
        Client(unsafe { sys::orlop_connect(&o) }, PhantomData)
    }
}

impl Client<'_> {
    fn range(&self, key: &[u8], option: c_int, value: i64) -> *mut sys::request {
        unsafe { sys::orlop_with(sys::orlop_get(self.0, bytes(key)), option, value) }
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
        let (key, one) = (bytes(key.as_ref()), bytes(&[]));
        let r = Reply::of(unsafe {
            let txn = sys::orlop_txn(self.0);
            match old {
                None => sys::orlop_txn_if(txn, key, one, sys::VERSION_OF, sys::EQUAL, 0),
                Some(value) => sys::orlop_txn_if_value(txn, key, one, sys::EQUAL, bytes(value)),
            };
            sys::orlop_txn_then(txn, sys::orlop_put(self.0, key, bytes(new.as_ref())))
        })?;
        Ok(unsafe { sys::orlop_succeeded(r.0) })
    }
    pub fn compact(&self, revision: i64) -> Result<()> {
        Reply::of(unsafe { sys::orlop_compact(self.0, revision) }).map(drop)
    }
    pub fn revoke(&self, lease: i64) -> Result<()> {
        Reply::of(unsafe { sys::orlop_lease_revoke(self.0, lease) }).map(drop)
    }
    /// Waits for the lock; it is given up with the session. Returns the key that stands for it.
    pub fn lock(&self, name: impl AsRef<[u8]>, session: &Session<'_>, wait: Option<Duration>) -> Result<Vec<u8>> {
        let r = unsafe { sys::orlop_lock(self.0, bytes(name.as_ref()), session.lease) };
        let timeout = wait.map_or(0, |_| milliseconds(wait).max(1)); // 0 is no timeout
        let r = Reply::of(unsafe { sys::orlop_with(r, sys::TIMEOUT_MS, timeout) })?;
        let key = r.pairs().next().map(|p| p.key().to_vec());
        Ok(key.unwrap_or_default())
    }
    /// Everything below a prefix from a revision on; 0: every write after this call has returned.
    pub fn watch(&self, prefix: impl AsRef<[u8]>, revision: i64) -> Watch<'_> {
        let r = unsafe { sys::orlop_with(sys::orlop_watch(self.0, bytes(prefix.as_ref())), sys::PREFIX, 1) };
        let stream = Stream::of(unsafe { sys::orlop_with(r, sys::REVISION, revision) });
        unsafe { sys::orlop_wait_ready(stream.0, -1) };
        Watch(stream)
    }
    pub fn follow(&self, prefix: impl AsRef<[u8]>) -> Follow<'_> {
        let r = unsafe { sys::orlop_follow(self.0, bytes(prefix.as_ref())) };
        Follow(Stream::of(unsafe { sys::orlop_with(r, sys::PREFIX, 1) }))
    }
    pub fn session(&self, ttl: i64) -> Result<Session<'_>> {
        let mut stream = Stream::of(unsafe { sys::orlop_session(self.0, ttl) });
        let granted = stream.next(None)?;
        let lease = granted.map_or(0, |r| unsafe { sys::orlop_number(r.0, sys::LEASE_ID) });
        Ok(Session { stream, lease })
    }
}

/// A member inside the program.
pub struct Server(*mut sys::server);
unsafe impl Send for Server {}
unsafe impl Sync for Server {}

impl Drop for Server {
    fn drop(&mut self) {
        unsafe { sys::orlop_server_stop(self.0) }
    }
}

impl Server {
    /// `flags` are etcd's, such as `--data-dir=store`; without that one the data is temporary.
    pub fn start(flags: &[&str]) -> Result<Server> {
        let flags: Vec<_> = flags.iter().map(|f| CString::new(*f).unwrap_or_default()).collect();
        let mut list: Vec<_> = flags.iter().map(|f| f.as_ptr()).collect();
        let mut why = [0; 512];
        let mut o: sys::server_options = unsafe { std::mem::zeroed() };
        list.push(ptr::null());
        o.struct_size = std::mem::size_of::<sys::server_options>();
        o.flags = list.as_ptr();
        let s = unsafe { sys::orlop_server_start(&o, why.as_mut_ptr(), why.len()) };
        if s.is_null() {
            return Err(error(9, unsafe { CStr::from_ptr(why.as_ptr()) }));
        }
        Ok(Server(s))
    }
    pub fn client(&self) -> Client<'_> {
        Client(unsafe { sys::orlop_server_client(self.0) }, PhantomData)
    }
}
