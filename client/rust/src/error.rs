//! Errors.
use std::ffi::{CStr, CString};
use std::fmt;
use std::os::raw::c_int;

use crate::sys;

/// A gRPC status: its code, the code's name such as `"UNAVAILABLE"`, and the message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    pub code: i32,
    pub name: &'static str,
    pub text: String,
}

impl Error {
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
