//! The embedded server.
use std::ffi::{CStr, CString};
use std::marker::PhantomData;
use std::os::raw::c_char;
use std::ptr;

use crate::error::error;
use crate::{sys, Client, Error, Result};

fn refusal(why: &[c_char]) -> Error {
    error(sys::FAILED_PRECONDITION, unsafe { CStr::from_ptr(why.as_ptr()) }.to_string_lossy())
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
        let flag = |f: &&str| CString::new(*f).map_err(|_| error(sys::INVALID_ARGUMENT, "a flag contains a zero byte"));
        let flags = flags.iter().map(flag).collect::<Result<Vec<_>>>()?;
        let mut list: Vec<_> = flags.iter().map(|f| f.as_ptr()).collect();
        let mut why = [0; 512];
        let mut o: sys::server_options = unsafe { std::mem::zeroed() };
        list.push(ptr::null());
        o.struct_size = std::mem::size_of::<sys::server_options>();
        o.flags = list.as_ptr();
        let s = unsafe { sys::orlop_server_start(&o, why.as_mut_ptr(), why.len()) };
        if s.is_null() {
            return Err(refusal(&why));
        }
        Ok(Server(s))
    }
    /// A URL for any etcd client. Unless the flags configure a TCP listener, the first call opens a free port on 127.0.0.1.
    pub fn endpoint(&self) -> Result<String> {
        let mut why = [0; 512];
        let url = unsafe { sys::orlop_server_endpoint(self.0, why.as_mut_ptr(), why.len()) };
        if url.is_null() {
            return Err(refusal(&why));
        }
        Ok(unsafe { CStr::from_ptr(url) }.to_string_lossy().into_owned())
    }
    pub fn client(&self) -> Client<'_> {
        Client(unsafe { sys::orlop_server_client(self.0) }, PhantomData)
    }
}
