//! Errors.
use std::ffi::{CStr, CString};
use std::fmt;
use std::os::raw::c_int;

use crate::sys;

/// A gRPC status: its code, the code's name such as `"UNAVAILABLE"`, and the message. Match on [`Error::kind`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    pub code: i32,
    pub name: &'static str,
    pub text: String,
}

/// What a program can do about an [`Error`]. [`Error::reason`] tells the causes of one kind apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The timeout expired, also if no member could serve the request until then. For a write, see [`Error::may_be_applied`].
    Timeout,
    /// No member could serve the request. For a write, see [`Error::may_be_applied`].
    Unavailable,
    /// The stream was cancelled, or its client or server was closed.
    Cancelled,
    /// The revision was compacted, or the store was restored. Read the current data, and watch from there.
    Compacted,
    /// The store has not reached the revision.
    FutureRevision,
    /// The credentials are missing or wrong, or the user lacks a permission.
    PermissionDenied,
    /// The lock or leadership has another holder, and the caller did not want to wait.
    LockHeld,
    /// The lease has ended, the lock or leadership was lost, or the member is unknown. A missing key is no error.
    NotFound,
    /// A quota is reached: delete keys. If the reason is `DATABASE_FULL`, also compact, then disarm the alarm.
    QuotaExceeded,
    /// A disk is full, so the write was refused, the server cannot start, or a file was not saved.
    DiskFull,
    /// The request or its response is too large: write fewer keys at a time, or use a scan.
    TooLarge,
    /// A limit that follows from the server's memory budget is reached, such as the number of leases or the length of a key.
    MemoryLimit,
    /// A lease with that ID exists already.
    LeaseExists,
    /// The member is overloaded. Try again later.
    TooManyRequests,
    /// Another server, in this process or another, has the data directory open.
    DirectoryInUse,
    /// The backup may lack the last writes, or a member's data is corrupt.
    DataLoss,
    /// An argument or an option is wrong.
    InvalidArgument,
    /// Any other error. A later release may give it a kind of its own.
    Other,
}

impl Error {
    /// The kind of the error, which follows from its code and its reason.
    pub fn kind(&self) -> ErrorKind {
        match unsafe { sys::orlop_error_kind(self.code, self.c_text().as_ptr()) } {
            sys::KIND_TIMEOUT => ErrorKind::Timeout,
            sys::KIND_UNAVAILABLE => ErrorKind::Unavailable,
            sys::KIND_UNAVAILABLE_TIMEOUT => ErrorKind::Timeout,
            sys::KIND_CANCELLED => ErrorKind::Cancelled,
            sys::KIND_SERVER_STOPPED => ErrorKind::Cancelled,
            sys::KIND_COMPACTED => ErrorKind::Compacted,
            sys::KIND_FUTURE_REVISION => ErrorKind::FutureRevision,
            sys::KIND_PERMISSION_DENIED => ErrorKind::PermissionDenied,
            sys::KIND_LOCK_HELD => ErrorKind::LockHeld,
            sys::KIND_LOST => ErrorKind::NotFound,
            sys::KIND_MEMBER_NOT_FOUND => ErrorKind::NotFound,
            sys::KIND_QUOTA_EXCEEDED => ErrorKind::QuotaExceeded,
            sys::KIND_DISK_FULL => ErrorKind::DiskFull,
            sys::KIND_TOO_LARGE => ErrorKind::TooLarge,
            sys::KIND_MEMORY_LIMIT => ErrorKind::MemoryLimit,
            sys::KIND_LEASE_EXISTS => ErrorKind::LeaseExists,
            sys::KIND_TOO_MANY_REQUESTS => ErrorKind::TooManyRequests,
            sys::KIND_DIRECTORY_IN_USE => ErrorKind::DirectoryInUse,
            sys::KIND_DATA_LOSS => ErrorKind::DataLoss,
            sys::KIND_INVALID_ARGUMENT => ErrorKind::InvalidArgument,
            _ => ErrorKind::Other,
        }
    }

    /// A stable name such as `"PREFIX_FULL"`, or `""` if the error has none. `orlop.h` lists them at `orlop_reason`.
    pub fn reason(&self) -> &'static str {
        // A constant of the library, which is never unloaded.
        unsafe { CStr::from_ptr(sys::orlop_reason(self.c_text().as_ptr())) }.to_str().unwrap_or("")
    }

    /// A disk is full, so the write was refused, the server cannot start, or a file was not saved.
    pub fn is_disk_full(&self) -> bool {
        self.reason() == "DISK_FULL"
    }

    /// False if the write has changed nothing, and can be repeated. `put_all()` and a delete in parts may have been applied in part.
    pub fn may_be_applied(&self) -> bool {
        unsafe { sys::orlop_may_be_applied(self.code, self.c_text().as_ptr()) }
    }

    fn c_text(&self) -> CString {
        CString::new(self.text.as_str()).unwrap_or_default()
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.text)
    }
}
impl std::error::Error for Error {}

pub type Result<T> = std::result::Result<T, Error>;

pub(crate) fn error(code: c_int, text: impl Into<String>) -> Error {
    // A constant of the library, which is never unloaded.
    let name = unsafe { CStr::from_ptr(sys::orlop_code_name(code)) };
    Error { code, name: name.to_str().unwrap_or("UNKNOWN"), text: text.into() }
}
