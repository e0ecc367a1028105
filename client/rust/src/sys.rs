//! The declarations of orlop.h that the crate uses.
#![allow(non_camel_case_types)]
use std::marker::{PhantomData, PhantomPinned};
use std::os::raw::{c_char, c_int, c_void};
use std::time::Duration;

macro_rules! opaque {
    ($($name:ident)*) => {$(
        #[repr(C)]
        pub struct $name {
            _data: [u8; 0],
            _marker: PhantomData<(*mut u8, PhantomPinned)>,
        }
    )*};
}
opaque!(client request reply stream server);

#[repr(C)]
#[derive(Clone, Copy)]
pub struct bytes {
    pub data: *const c_void,
    pub len: usize,
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct kv {
    pub key: bytes,
    pub value: bytes,
    pub create_revision: i64,
    pub mod_revision: i64,
    pub version: i64,
    pub lease: i64,
}

// The library does not change a pair, or the bytes that it points to, once an accessor has returned it.
unsafe impl Sync for kv {}

#[repr(C)]
pub struct event {
    pub kind: c_int,
    pub kv: kv,
    pub prev: kv,
}

#[repr(C)]
pub struct member {
    pub id: u64,
    pub name: *const c_char,
    pub peer_urls: *const *const c_char,
    pub client_urls: *const *const c_char,
    pub is_learner: bool,
}

#[repr(C)]
pub struct alarm {
    pub member_id: u64,
    pub kind: c_int,
}

#[repr(C)]
pub struct options {
    pub struct_size: usize,
    pub endpoints: *const c_char,
    pub ca_file: *const c_char,
    pub cert_file: *const c_char,
    pub key_file: *const c_char,
    pub server_name: *const c_char,
    pub insecure_skip_verify: bool,
    pub user: *const c_char,
    pub password: *const c_char,
    pub connect_timeout_ms: u64,
    pub call_timeout_ms: u64,
    pub keepalive_ms: u64,
    pub keepalive_timeout_ms: u64,
    pub own_loop: bool,
    pub allocator: *const c_void,
    pub log: *const c_void,
    pub log_ctx: *mut c_void,
    pub token: *const c_char,
}

#[repr(C)]
pub struct problem {
    pub code: *const c_char,
    pub text: *const c_char,
    pub advice: *const c_char,
}

#[repr(C)]
pub struct server_options {
    pub struct_size: usize,
    pub data_dir: *const c_char,
    pub flags: *const *const c_char,
    pub allocator: *const c_void,
    pub log: Option<unsafe extern "C" fn(*mut c_void, c_int, *const c_char)>,
    pub failed: Option<unsafe extern "C" fn(*mut c_void, *const c_char)>,
    pub ctx: *mut c_void,
    pub name: *const c_char,
    pub peers: *const c_char,
    pub ca_file: *const c_char,
    pub cert_file: *const c_char,
    pub key_file: *const c_char,
    pub backup_target: *const c_char,
    pub memory_budget: u64,
    pub shared: bool,
}

pub const TIMEOUT_MS: c_int = 0;
pub const PREFIX: c_int = 1;
pub const REVISION: c_int = 3;
pub const LIMIT: c_int = 4;
pub const SORT: c_int = 5;
pub const DESCENDING: c_int = 6;
pub const SERIALIZABLE: c_int = 7;
pub const KEYS_ONLY: c_int = 8;
pub const COUNT_ONLY: c_int = 9;
pub const LEASE: c_int = 14;
pub const PREV_KV: c_int = 15;
pub const IGNORE_LEASE: c_int = 17;
pub const NO_PUT: c_int = 18;
pub const NO_DELETE: c_int = 19;
pub const PROGRESS: c_int = 20;
pub const KEYS: c_int = 21;
pub const PHYSICAL: c_int = 22;
pub const NO_WAIT: c_int = 24;
pub const PUT_TTL: c_int = 26;
pub const IN_PARTS: c_int = 27;
pub const VERSION_OF: c_int = 0;
pub const CREATE_REVISION_OF: c_int = 1;
pub const MOD_REVISION_OF: c_int = 2;
pub const LEASE_OF: c_int = 4;
pub const DELETE: c_int = 1;
pub const HEADER_REVISION: c_int = 0;
pub const MEMBER_ID: c_int = 2;
pub const TERM: c_int = 3;
pub const LEASE_ID: c_int = 4;
pub const TTL: c_int = 5;
pub const GRANTED_TTL: c_int = 6;
pub const COMPACT_REVISION: c_int = 7;
pub const DB_BYTES: c_int = 8;
pub const DB_BYTES_IN_USE: c_int = 9;
pub const LEADER_ID: c_int = 10;
pub const RAFT_INDEX: c_int = 11;
pub const APPLIED_INDEX: c_int = 15;
pub const QUOTA_BYTES: c_int = 16;
pub const IS_LEARNER: c_int = 17;
pub const SUM: c_int = 18;
pub const INVALID_ARGUMENT: c_int = 3;
pub const NOT_FOUND: c_int = 5;
pub const RESOURCE_EXHAUSTED: c_int = 8;
pub const FAILED_PRECONDITION: c_int = 9;
pub const INTERNAL: c_int = 13;
pub const UNAVAILABLE: c_int = 14;
pub const KIND_TIMEOUT: c_int = 1;
pub const KIND_UNAVAILABLE: c_int = 2;
pub const KIND_UNAVAILABLE_TIMEOUT: c_int = 3;
pub const KIND_CANCELLED: c_int = 4;
pub const KIND_SERVER_STOPPED: c_int = 5;
pub const KIND_COMPACTED: c_int = 6;
pub const KIND_FUTURE_REVISION: c_int = 7;
pub const KIND_PERMISSION_DENIED: c_int = 8;
pub const KIND_LOCK_HELD: c_int = 9;
pub const KIND_LOST: c_int = 10;
pub const KIND_MEMBER_NOT_FOUND: c_int = 11;
pub const KIND_QUOTA_EXCEEDED: c_int = 12;
pub const KIND_DISK_FULL: c_int = 13;
pub const KIND_TOO_LARGE: c_int = 14;
pub const KIND_MEMORY_LIMIT: c_int = 15;
pub const KIND_LEASE_EXISTS: c_int = 16;
pub const KIND_TOO_MANY_REQUESTS: c_int = 17;
pub const KIND_DIRECTORY_IN_USE: c_int = 18;
pub const KIND_DATA_LOSS: c_int = 19;
pub const KIND_INVALID_ARGUMENT: c_int = 20;

#[link(name = "orlop")]
unsafe extern "C" {
    pub fn orlop_connect(o: *const options) -> *mut client;
    pub fn orlop_client_shutdown(c: *mut client);
    pub fn orlop_client_free(c: *mut client);
    pub fn orlop_with(r: *mut request, option: c_int, value: i64) -> *mut request;
    pub fn orlop_get(c: *mut client, key: bytes) -> *mut request;
    pub fn orlop_put(c: *mut client, key: bytes, value: bytes) -> *mut request;
    pub fn orlop_put_all(c: *mut client, pairs: *const kv, count: usize) -> *mut request;
    pub fn orlop_create(c: *mut client, key: bytes, value: bytes) -> *mut request;
    pub fn orlop_replace(c: *mut client, key: bytes, old: bytes, value: bytes) -> *mut request;
    pub fn orlop_add(c: *mut client, key: bytes, amount: i64) -> *mut request;
    pub fn orlop_delete(c: *mut client, key: bytes) -> *mut request;
    pub fn orlop_revision(c: *mut client) -> *mut request;
    pub fn orlop_compact(c: *mut client, revision: i64) -> *mut request;
    pub fn orlop_txn(c: *mut client) -> *mut request;
    pub fn orlop_txn_if(t: *mut request, key: bytes, end: bytes, what: c_int, how: c_int, n: i64) -> *mut request;
    pub fn orlop_txn_if_value(t: *mut request, key: bytes, end: bytes, how: c_int, value: bytes) -> *mut request;
    pub fn orlop_txn_then(t: *mut request, r: *mut request) -> *mut request;
    pub fn orlop_watch(c: *mut client, key: bytes) -> *mut request;
    pub fn orlop_follow(c: *mut client, key: bytes) -> *mut request;
    pub fn orlop_session(c: *mut client, ttl: i64) -> *mut request;
    pub fn orlop_lease_revoke(c: *mut client, id: i64) -> *mut request;
    pub fn orlop_lock(c: *mut client, name: bytes, lease: i64) -> *mut request;
    pub fn orlop_until(r: *mut request, end: bytes) -> *mut request;
    pub fn orlop_txn_else(t: *mut request, r: *mut request) -> *mut request;
    pub fn orlop_lease_grant(c: *mut client, ttl: i64, id: i64) -> *mut request;
    pub fn orlop_lease_keep(c: *mut client, id: i64) -> *mut request;
    pub fn orlop_lease_ttl(c: *mut client, id: i64) -> *mut request;
    pub fn orlop_hold_lock(c: *mut client, name: bytes, ttl: i64) -> *mut request;
    pub fn orlop_hold_leadership(c: *mut client, name: bytes, ttl: i64, value: bytes) -> *mut request;
    pub fn orlop_proclaim(c: *mut client, key: bytes, create_revision: i64, value: bytes) -> *mut request;
    pub fn orlop_release(c: *mut client, key: bytes, create_revision: i64) -> *mut request;
    pub fn orlop_leader(c: *mut client, name: bytes) -> *mut request;
    pub fn orlop_status(c: *mut client) -> *mut request;
    pub fn orlop_members(c: *mut client) -> *mut request;
    pub fn orlop_member_remove(c: *mut client, id: u64) -> *mut request;
    pub fn orlop_alarms(c: *mut client) -> *mut request;
    pub fn orlop_alarm_disarm(c: *mut client, member_id: u64, kind: c_int) -> *mut request;
    pub fn orlop_snapshot(c: *mut client) -> *mut request;
    pub fn orlop_snapshot_save(s: *mut stream, path: *const c_char) -> *mut reply;
    pub fn orlop_call(r: *mut request) -> *mut reply;
    #[cfg(feature = "async")]
    pub fn orlop_try_call(r: *mut request, wait_ms: i64, pending: *mut *mut stream) -> *mut reply;
    pub fn orlop_open(r: *mut request, each: Option<unsafe extern "C" fn(*mut c_void, *mut reply)>, ctx: *mut c_void) -> *mut stream;
    pub fn orlop_read(s: *mut stream, timeout_ms: i64) -> *mut reply;
    pub fn orlop_wait_ready(s: *mut stream, timeout_ms: i64) -> bool;
    pub fn orlop_view(s: *mut stream, revision: i64, timeout_ms: i64) -> *mut reply;
    pub fn orlop_view_prefix(view: *const reply, prefix: bytes) -> *mut reply;
    pub fn orlop_view_range(view: *const reply, key: bytes, end: bytes) -> *mut reply;
    pub fn orlop_retain(s: *mut stream) -> *mut stream;
    #[cfg(feature = "async")]
    pub fn orlop_notify(s: *mut stream, changed: Option<unsafe extern "C" fn(*mut c_void)>, ctx: *mut c_void);
    pub fn orlop_progress(s: *mut stream);
    pub fn orlop_cancel(s: *mut stream);
    pub fn orlop_close(s: *mut stream);
    pub fn orlop_reply_free(r: *mut reply);
    pub fn orlop_code(r: *const reply) -> c_int;
    pub fn orlop_reason(text: *const c_char) -> *const c_char;
    pub fn orlop_error_kind(code: c_int, text: *const c_char) -> c_int;
    pub fn orlop_may_be_applied(code: c_int, text: *const c_char) -> bool;
    pub fn orlop_code_name(code: c_int) -> *const c_char;
    pub fn orlop_text(r: *const reply) -> *const c_char;
    pub fn orlop_kvs(r: *const reply, count: *mut usize) -> *const kv;
    pub fn orlop_find(r: *const reply, key: bytes) -> *const kv;
    pub fn orlop_events(r: *const reply, count: *mut usize) -> *const event;
    pub fn orlop_count(r: *const reply) -> i64;
    pub fn orlop_succeeded(r: *const reply) -> bool;
    pub fn orlop_more(r: *const reply) -> bool;
    pub fn orlop_answer(r: *const reply, i: usize) -> *const reply;
    pub fn orlop_number(r: *const reply, which: c_int) -> i64;
    pub fn orlop_chunk(r: *const reply) -> bytes;
    pub fn orlop_names(r: *const reply, count: *mut usize) -> *const *const c_char;
    pub fn orlop_member_list(r: *const reply, count: *mut usize) -> *const member;
    pub fn orlop_alarm_list(r: *const reply, count: *mut usize) -> *const alarm;
    pub fn orlop_server_start(o: *const server_options, why: *mut c_char, size: usize) -> *mut server;
    pub fn orlop_server_wait(s: *mut server, timeout_ms: i64, why: *mut c_char, size: usize) -> c_int;
    pub fn orlop_server_client_with(s: *mut server, o: *const options) -> *mut client;
    pub fn orlop_server_endpoint(s: *mut server, why: *mut c_char, size: usize) -> *const c_char;
    pub fn orlop_server_problems(s: *mut server, count: *mut usize) -> *mut problem;
    pub fn orlop_problem_level(problem: *const problem) -> c_int;
    pub fn orlop_problems_free(problems: *mut problem);
    pub fn orlop_server_close(s: *mut server, why: *mut c_char, size: usize) -> c_int;
    pub fn orlop_server_stop(s: *mut server);
}

/// The library copies what it is given before it returns.
#[inline]
pub fn bytes(b: &[u8]) -> bytes {
    bytes { data: b.as_ptr().cast(), len: b.len() }
}

/// Rounded up.
pub fn milliseconds(time: Option<Duration>) -> i64 {
    time.map_or(-1, |t| i64::try_from(t.as_nanos().div_ceil(1_000_000)).unwrap_or(i64::MAX))
}

/// Sets options of a request, and returns it. 0 is the default of every option but a timeout and a TTL, and needs no call.
#[inline]
pub fn with(request: *mut request, options: &[(c_int, i64)]) -> *mut request {
    let needed = options.iter().filter(|&&(option, value)| value != 0 || option == TIMEOUT_MS || option == PUT_TTL);
    needed.fold(request, |r, &(option, value)| unsafe { orlop_with(r, option, value) })
}
