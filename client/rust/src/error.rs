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
    /// The timeout expired. A write may have been applied, or may still be.
    Timeout,
    /// No member could serve the request. A write may have been applied, unless the text begins with "not sent".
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
        // etcd uses some codes for unrelated errors, so those rows also need a reason.
        match (self.code, self.reason()) {
            (sys::DEADLINE_EXCEEDED, _) => ErrorKind::Timeout,
            (sys::CANCELLED, _) | (_, "SERVER_STOPPED") => ErrorKind::Cancelled,
            (sys::UNAVAILABLE, _) => ErrorKind::Unavailable,
            (sys::FAILED_PRECONDITION, "SERVER_FAILED") => ErrorKind::Unavailable,
            (sys::OUT_OF_RANGE, "COMPACTED" | "STORE_REPLACED") => ErrorKind::Compacted,
            (sys::OUT_OF_RANGE, "FUTURE_REVISION") => ErrorKind::FutureRevision,
            (sys::PERMISSION_DENIED | sys::UNAUTHENTICATED, _) => ErrorKind::PermissionDenied,
            (sys::INVALID_ARGUMENT, "LOGIN_FAILED" | "LOGIN_REQUIRED" | "INVALID_TOKEN") => ErrorKind::PermissionDenied,
            (sys::ALREADY_EXISTS, _) => ErrorKind::LockHeld,
            (sys::NOT_FOUND, _) => ErrorKind::NotFound,
            (sys::RESOURCE_EXHAUSTED, "DATABASE_FULL" | "PREFIX_FULL") => ErrorKind::QuotaExceeded,
            (sys::RESOURCE_EXHAUSTED | sys::FAILED_PRECONDITION, "DISK_FULL") => ErrorKind::DiskFull,
            (sys::RESOURCE_EXHAUSTED | sys::INVALID_ARGUMENT, "REQUEST_TOO_LARGE" | "WRITE_TOO_LARGE" | "RESPONSE_TOO_LARGE") => ErrorKind::TooLarge,
            (sys::INVALID_ARGUMENT, "TOO_MANY_OPERATIONS") => ErrorKind::TooLarge,
            (sys::RESOURCE_EXHAUSTED, "MEMORY_LIMIT") => ErrorKind::MemoryLimit,
            (sys::FAILED_PRECONDITION, "LEASE_EXISTS") => ErrorKind::LeaseExists,
            (sys::RESOURCE_EXHAUSTED, "TOO_MANY_REQUESTS") => ErrorKind::TooManyRequests,
            (sys::FAILED_PRECONDITION, "DIRECTORY_IN_USE") => ErrorKind::DirectoryInUse,
            (sys::DATA_LOSS, _) => ErrorKind::DataLoss,
            (sys::FAILED_PRECONDITION, "INVALID_OPTION") | (sys::OUT_OF_RANGE, "TTL_TOO_LARGE") => ErrorKind::InvalidArgument,
            (sys::INVALID_ARGUMENT, _) => ErrorKind::InvalidArgument,
            _ => ErrorKind::Other,
        }
    }

    /// A stable name such as `"PREFIX_FULL"`, or `""` if the error has none. `orlop.h` lists them at `orlop_reason`.
    pub fn reason(&self) -> &'static str {
        let text = CString::new(self.text.as_str()).unwrap_or_default();
        // A constant of the library, which is never unloaded.
        unsafe { CStr::from_ptr(sys::orlop_reason(text.as_ptr())) }.to_str().unwrap_or("")
    }

    /// A disk is full, so the write was refused, the server cannot start, or a file was not saved.
    pub fn is_disk_full(&self) -> bool {
        self.reason() == "DISK_FULL"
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
