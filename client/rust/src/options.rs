//! Connection options.
use std::ffi::CString;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::Duration;
use std::{fmt, ptr};

use crate::error::error;
use crate::sys::{self, milliseconds};
use crate::{Client, Result};

/// TLS files, credentials and timeouts for a new [`Client`].
#[derive(Clone, Default)]
#[must_use]
pub struct Options {
    endpoints: Option<CString>,
    ca_file: Option<CString>,
    cert_file: Option<CString>,
    key_file: Option<CString>,
    server_name: Option<CString>,
    user: Option<CString>,
    password: Option<CString>,
    token: Option<CString>,
    timeout_ms: u64,
    connect_timeout_ms: u64,
    invalid: Option<&'static str>,
}

/// It leaves out the password, the token, and endpoints that may contain a password.
impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("endpoints", &self.endpoints.as_ref().filter(|endpoints| !endpoints.as_bytes().contains(&b'@')))
            .field("ca_file", &self.ca_file)
            .field("cert_file", &self.cert_file)
            .field("server_name", &self.server_name)
            .field("user", &self.user)
            .field("timeout_ms", &self.timeout_ms)
            .field("connect_timeout_ms", &self.connect_timeout_ms)
            .finish_non_exhaustive()
    }
}

/// At least 1, because 0 means no timeout.
pub(crate) fn timeout_ms(timeout: Duration) -> u64 {
    milliseconds(Some(timeout)).max(1) as u64
}

impl Options {
    /// `endpoints` are separated by commas. Without a scheme they use TLS if a CA or a certificate is set.
    pub fn new(endpoints: &str) -> Self {
        let mut options = Options::default();
        options.endpoints = options.text("endpoints", endpoints.as_bytes());
        options
    }
    fn text(&mut self, name: &'static str, text: &[u8]) -> Option<CString> {
        CString::new(text).map_err(|_| self.invalid = Some(name)).ok()
    }
    fn path(&mut self, name: &'static str, path: impl AsRef<Path>) -> Option<CString> {
        self.text(name, path.as_ref().as_os_str().as_bytes())
    }
    /// The CA of the servers' certificates. By default, the system's CAs are used.
    pub fn ca_file(mut self, path: impl AsRef<Path>) -> Self {
        self.ca_file = self.path("ca_file", path);
        self
    }
    /// The client's certificate and private key, as PEM files.
    pub fn identity(mut self, cert_file: impl AsRef<Path>, key_file: impl AsRef<Path>) -> Self {
        self.cert_file = self.path("cert_file", cert_file);
        self.key_file = self.path("key_file", key_file);
        self
    }
    /// The name that the servers' certificates must be valid for. By default, each endpoint's host.
    pub fn server_name(mut self, name: &str) -> Self {
        self.server_name = self.text("server_name", name.as_bytes());
        self
    }
    pub fn user(mut self, user: &str, password: &str) -> Self {
        self.user = self.text("user", user.as_bytes());
        self.password = self.text("password", password.as_bytes());
        self
    }
    /// An externally issued token, instead of a user and password.
    pub fn token(mut self, token: &str) -> Self {
        self.token = self.text("token", token.as_bytes());
        self
    }
    /// Of a request, which is retried until then. Without a timeout, each endpoint is tried once.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout_ms = timeout_ms(timeout);
        self
    }
    /// Of each connection attempt; 2 seconds by default.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout_ms = timeout_ms(timeout);
        self
    }
    /// Never waits: unreadable files and unreachable endpoints are reported by the first request.
    /// So is an endpoint without TLS beside a TLS option: nothing is sent, and each request fails with `INVALID_ARGUMENT`.
    pub fn connect(&self) -> Result<Client<'static>> {
        if let Some(name) = self.invalid {
            return Err(error(sys::INVALID_ARGUMENT, format!("{name} contains a zero byte")));
        }
        Ok(self.client())
    }
    pub(crate) fn client(&self) -> Client<'static> {
        let text = |text: &Option<CString>| text.as_ref().map_or(ptr::null(), |text| text.as_ptr());
        let options = sys::options {
            struct_size: std::mem::size_of::<sys::options>(),
            endpoints: text(&self.endpoints),
            ca_file: text(&self.ca_file),
            cert_file: text(&self.cert_file),
            key_file: text(&self.key_file),
            server_name: text(&self.server_name),
            user: text(&self.user),
            password: text(&self.password),
            token: text(&self.token),
            call_timeout_ms: self.timeout_ms,
            connect_timeout_ms: self.connect_timeout_ms,
            ..unsafe { std::mem::zeroed() }
        };
        Client::new(unsafe { sys::orlop_connect(&options) }, None)
    }
}
