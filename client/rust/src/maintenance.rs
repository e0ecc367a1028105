//! The state of a cluster, and snapshots.
use std::ffi::{CStr, CString};
use std::os::raw::c_char;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use crate::error::error;
use crate::stream::Stream;
use crate::{sys, Client, Reply, Result};

fn text(text: &*const c_char) -> String {
    unsafe { CStr::from_ptr(*text) }.to_string_lossy().into_owned()
}

fn urls(list: *const *const c_char) -> Vec<String> {
    (0..).map(|i| unsafe { &*list.add(i) }).take_while(|url| !url.is_null()).map(text).collect()
}

/// The state of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    pub member_id: u64,
    /// 0 if the member knows no leader.
    pub leader_id: u64,
    /// The etcd version that it implements.
    pub version: String,
    pub revision: i64,
    pub term: u64,
    pub raft_index: u64,
    pub applied_index: u64,
    pub db_bytes: u64,
    pub db_bytes_in_use: u64,
    /// 0 from etcd before 3.6.
    pub quota_bytes: u64,
    pub is_learner: bool,
    /// Active alarms, and a missing leader.
    pub errors: Vec<String>,
}

impl Status {
    pub(crate) fn of(reply: &Reply) -> Self {
        let number = |which| reply.number(which) as u64;
        Status {
            member_id: number(sys::MEMBER_ID),
            leader_id: number(sys::LEADER_ID),
            version: String::from_utf8_lossy(reply.chunk()).into_owned(),
            revision: reply.revision(),
            term: number(sys::TERM),
            raft_index: number(sys::RAFT_INDEX),
            applied_index: number(sys::APPLIED_INDEX),
            db_bytes: number(sys::DB_BYTES),
            db_bytes_in_use: number(sys::DB_BYTES_IN_USE),
            quota_bytes: number(sys::QUOTA_BYTES),
            is_learner: number(sys::IS_LEARNER) != 0,
            errors: reply.array(sys::orlop_names).iter().map(text).collect(),
        }
    }
}

/// A member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    pub id: u64,
    /// Empty if it was added and has not started yet.
    pub name: String,
    pub peer_urls: Vec<String>,
    pub client_urls: Vec<String>,
    pub is_learner: bool,
}

impl Member {
    pub(crate) fn all(reply: &Reply) -> Vec<Self> {
        let member = |m: &sys::member| Member {
            id: m.id,
            name: text(&m.name),
            peer_urls: urls(m.peer_urls),
            client_urls: urls(m.client_urls),
            is_learner: m.is_learner,
        };
        reply.array(sys::orlop_member_list).iter().map(member).collect()
    }
}

/// The cause of an alarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AlarmKind(pub(crate) i32);

impl AlarmKind {
    /// The database has reached its quota.
    pub const NOSPACE: Self = AlarmKind(1);
    /// A member's data differs from the others'.
    pub const CORRUPT: Self = AlarmKind(2);
}

/// While an alarm is active, the cluster rejects writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Alarm {
    pub member_id: u64,
    pub kind: AlarmKind,
}

impl Alarm {
    pub(crate) fn all(reply: &Reply) -> Vec<Self> {
        reply.array(sys::orlop_alarm_list).iter().map(|a| Alarm { member_id: a.member_id, kind: AlarmKind(a.kind) }).collect()
    }
}

pub(crate) fn save(snapshot: &Stream, path: &Path) -> Result<u64> {
    let path = CString::new(path.as_os_str().as_bytes()).map_err(|_| error(sys::INVALID_ARGUMENT, "the path contains a zero byte"))?;
    Ok(Reply::checked(unsafe { sys::orlop_snapshot_save(snapshot.raw(), path.as_ptr()) })?.count() as u64)
}

impl Client<'_> {
    /// Saves an etcd snapshot file and returns its size. The file is replaced atomically, and only its owner can read it.
    /// The client's timeout limits only the start.
    pub fn snapshot(&self, path: impl AsRef<Path>) -> Result<u64> {
        save(&Stream::open(self, unsafe { sys::orlop_snapshot(self.raw()) }), path.as_ref())
    }
}
