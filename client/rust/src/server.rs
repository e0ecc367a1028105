//! The embedded server.
use std::ffi::{CStr, CString};
use std::os::raw::c_char;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, ptr};

use crate::error::error;
use crate::options::timeout_ms;
use crate::reports::{on_failure, on_log, Level, Reporter, Reports};
use crate::{sys, Client, Error, Result};

fn refusal(why: &[c_char]) -> Error {
    error(sys::FAILED_PRECONDITION, unsafe { CStr::from_ptr(why.as_ptr()) }.to_string_lossy())
}

fn c_string(text: &[u8]) -> Result<CString> {
    CString::new(text).map_err(|_| error(sys::INVALID_ARGUMENT, "a flag or option contains a zero byte"))
}

fn path_bytes(path: impl AsRef<Path>) -> Option<Vec<u8>> {
    Some(path.as_ref().as_os_str().as_bytes().into())
}

/// The settings of a new [`Server`].
///
/// ```no_run
/// let peers = [("a", "http://10.0.0.1:2380"), ("b", "http://10.0.0.2:2380"), ("c", "http://10.0.0.3:2380")];
/// let server = orlop::ServerOptions::new().data_dir("data").name("a").peers(&peers).start()?;
/// # Ok::<(), orlop::Error>(())
/// ```
#[derive(Clone, Default)]
#[must_use]
pub struct ServerOptions {
    data_dir: Option<Vec<u8>>,
    name: Option<Vec<u8>>,
    peers: Option<Vec<u8>>,
    tls: [Option<Vec<u8>>; 3],
    backup_target: Option<Vec<u8>>,
    memory_budget: u64,
    shared: bool,
    flags: Vec<String>,
    reports: Reports,
}

/// It leaves out the flags and the URLs, which may contain secrets.
impl fmt::Debug for ServerOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerOptions")
            .field("data_dir", &self.data_dir.as_deref().map(String::from_utf8_lossy))
            .field("name", &self.name.as_deref().map(String::from_utf8_lossy))
            .field("memory_budget", &self.memory_budget)
            .field("shared", &self.shared)
            .field("reports", &self.reports)
            .finish_non_exhaustive()
    }
}

impl ServerOptions {
    /// A temporary store that opens no port, and logs only errors.
    pub fn new() -> Self {
        Self::default()
    }
    /// It is created if it is missing. Without it, the data is deleted when the server stops. An empty path is an error, and so
    /// are [`ServerOptions::peers`] without a directory.
    pub fn data_dir(self, path: impl AsRef<Path>) -> Self {
        ServerOptions { data_dir: path_bytes(path), ..self }
    }
    /// The name of this member.
    pub fn name(self, name: &str) -> Self {
        ServerOptions { name: Some(name.into()), ..self }
    }
    /// The name and peer URL of every member, including this one. The members form the cluster and rejoin it by themselves
    /// (`--auto-join`). For a host name, the member listens on 0.0.0.0.
    pub fn peers(self, peers: &[(impl AsRef<str>, impl AsRef<str>)]) -> Self {
        let list: Vec<_> = peers.iter().map(|(name, url)| format!("{}={}", name.as_ref(), url.as_ref())).collect();
        ServerOptions { peers: Some(list.join(",").into()), ..self }
    }
    /// Mutual TLS between the members, and on https client URLs.
    pub fn tls(self, ca_file: impl AsRef<Path>, cert_file: impl AsRef<Path>, key_file: impl AsRef<Path>) -> Self {
        ServerOptions { tls: [path_bytes(ca_file), path_bytes(cert_file), path_bytes(key_file)], ..self }
    }
    /// The target of the continuous backup: `file:///DIR` or `s3://BUCKET/PREFIX`.
    pub fn backup_target(self, url: &str) -> Self {
        ServerOptions { backup_target: Some(url.into()), ..self }
    }
    /// The server's memory limit.
    pub fn memory_budget(self, bytes: u64) -> Self {
        ServerOptions { memory_budget: bytes, ..self }
    }
    /// Several processes may open the data directory at once, all with the same options. One runs the member, and the clients of
    /// all reach it through a socket in the directory. When that process stops or dies, another takes over: requests wait, and
    /// watches, leases and locks continue. A write that was in flight fails with `UNAVAILABLE`, and may have been applied.
    pub fn shared(self, shared: bool) -> Self {
        ServerOptions { shared, ..self }
    }
    /// Gets the server's log, one JSON object at a time, from the level `info` unless a flag sets another. It runs on any thread,
    /// and must not use or drop the server or its clients. If it blocks, lines are lost.
    pub fn log(mut self, log: impl Fn(Level, &str) + Send + Sync + 'static) -> Self {
        self.reports.log = Some(Arc::new(log));
        self
    }
    /// Called once, on a thread of its own, when the member stops by itself: after a disk error, or its removal from the cluster.
    pub fn failed(mut self, failed: impl Fn(Error) + Send + Sync + 'static) -> Self {
        self.reports.failed = Some(Arc::new(failed));
        self
    }
    /// Adds any server flag, such as `--auto-restore`. Flags override the other options.
    pub fn flag(mut self, flag: &str) -> Self {
        self.flags.push(flag.into());
        self
    }
    /// Starts the server. It does not wait for other members, or for a restore from the backup: see [`Server::wait`].
    ///
    /// A wrong option fails with [`crate::ErrorKind::InvalidArgument`]. The start can also fail if the directory of a `file://`
    /// backup target is missing.
    pub fn start(&self) -> Result<Server> {
        let level = if self.reports.log.is_some() { "--log-level=info" } else { "--log-level=error" };
        self.start_with([level].into_iter().chain(self.flags.iter().map(String::as_str)))
    }
    fn start_with<'a>(&self, flags: impl Iterator<Item = &'a str>) -> Result<Server> {
        let flags = flags.map(|flag| c_string(flag.as_bytes())).collect::<Result<Vec<_>>>()?;
        let list: Vec<_> = flags.iter().map(|flag| flag.as_ptr()).chain([ptr::null()]).collect();
        let mut kept = Vec::new();
        let mut text = |text: &Option<Vec<u8>>| -> Result<*const c_char> {
            kept.push(text.as_deref().map(c_string).transpose()?);
            Ok(kept[kept.len() - 1].as_ref().map_or(ptr::null(), |text| text.as_ptr()))
        };
        let reporter = Arc::new(self.reports.start()?);
        let options = sys::server_options {
            struct_size: std::mem::size_of::<sys::server_options>(),
            flags: list.as_ptr(),
            data_dir: text(&self.data_dir)?,
            name: text(&self.name)?,
            peers: text(&self.peers)?,
            ca_file: text(&self.tls[0])?,
            cert_file: text(&self.tls[1])?,
            key_file: text(&self.tls[2])?,
            backup_target: text(&self.backup_target)?,
            memory_budget: self.memory_budget,
            shared: self.shared,
            log: self.reports.log.as_ref().and(Some(on_log)),
            failed: Some(on_failure),
            ctx: Arc::as_ptr(&reporter) as *mut _,
            ..unsafe { std::mem::zeroed() }
        };
        let mut why = [0; 512];
        let server = unsafe { sys::orlop_server_start(&options, why.as_mut_ptr(), why.len()) };
        if server.is_null() {
            return Err(refusal(&why));
        }
        Ok(Server(Arc::new(Running { server, _reporter: reporter })))
    }
}

/// How urgent a [`Problem`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ProblemLevel {
    /// It needs attention before it gets worse.
    Warn = 1,
    /// Requests fail, or data is at risk.
    Bad = 2,
}

/// Something that needs an operator, although requests may still succeed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    /// For programs, such as `backup_failing`.
    pub code: String,
    /// What is wrong.
    pub text: String,
    /// What to do.
    pub advice: String,
    /// How urgent it is.
    pub level: ProblemLevel,
}

impl Problem {
    unsafe fn copy_of(problem: &sys::problem) -> Self {
        let copy = |text| unsafe { CStr::from_ptr(text) }.to_string_lossy().into_owned();
        let is_bad = unsafe { sys::orlop_problem_level(problem) } == ProblemLevel::Bad as _;
        let level = if is_bad { ProblemLevel::Bad } else { ProblemLevel::Warn };
        Problem { code: copy(problem.code), text: copy(problem.text), advice: copy(problem.advice), level }
    }
}

struct Running {
    server: *mut sys::server,
    _reporter: Arc<Reporter>, // the library calls them until it has stopped
}
unsafe impl Send for Running {}
unsafe impl Sync for Running {}

impl Drop for Running {
    fn drop(&mut self) {
        unsafe { sys::orlop_server_stop(self.server) }
    }
}

/// An embedded server: a member that runs on its own threads inside the program.
///
/// It runs until [`Server::close`], or until its last clone, client and stream is dropped. That drop blocks until it has stopped.
#[derive(Clone)]
pub struct Server(Arc<Running>);

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}

impl Server {
    /// Starts it with server flags, such as `--data-dir=store`; without that one the data is temporary. See also [`ServerOptions`].
    pub fn start(flags: &[&str]) -> Result<Server> {
        ServerOptions::new().start_with(flags.iter().copied())
    }
    /// Blocks until the member has joined its cluster and serves requests. With a timeout of zero, it only checks.
    ///
    /// [`crate::ErrorKind::Timeout`] says what the member waits for, and the member goes on trying. To cancel the start, close a clone.
    /// [`crate::ErrorKind::Unavailable`] means that it has failed or was closed. Asynchronous code need not call this, because
    /// requests wait too.
    pub fn wait(&self, timeout: Option<Duration>) -> Result<()> {
        let mut why = [0; 1024];
        match unsafe { sys::orlop_server_wait(self.0.server, sys::milliseconds(timeout), why.as_mut_ptr(), why.len()) } {
            0 => Ok(()),
            code => Err(error(code, unsafe { CStr::from_ptr(why.as_ptr()) }.to_string_lossy())),
        }
    }
    /// What `orlopctl doctor` would find on this member, the worst first. A problem is listed, and logged as an error, once it has
    /// lasted ten seconds. If the server has failed, or has not served for that long, the first has the code `not_running`.
    pub fn problems(&self) -> Vec<Problem> {
        let mut count = 0;
        let found = unsafe { sys::orlop_server_problems(self.0.server, &mut count) };
        let problems = (0..count).map(|i| unsafe { Problem::copy_of(&*found.add(i)) }).collect();
        unsafe { sys::orlop_problems_free(found) };
        problems
    }
    /// A URL for any etcd client. Unless the flags configure a TCP listener, the first call opens a free port on 127.0.0.1.
    /// A shared store returns its Unix socket instead.
    pub fn endpoint(&self) -> Result<String> {
        let mut why = [0; 512];
        let url = unsafe { sys::orlop_server_endpoint(self.0.server, why.as_mut_ptr(), why.len()) };
        if url.is_null() {
            return Err(refusal(&why));
        }
        Ok(unsafe { CStr::from_ptr(url) }.to_string_lossy().into_owned())
    }
    /// Stops the server at once, and blocks until it has stopped. The requests and streams of its clients end with
    /// [`crate::ErrorKind::Cancelled`]. Unlike a drop, it reports on the backup.
    ///
    /// [`crate::ErrorKind::DataLoss`] means that the backup may lack the last writes. The store is closed all the same. A store with
    /// peers leaves the backup to them, and a shared store to its last process.
    pub fn close(self) -> Result<()> {
        let mut why = [0; 2048];
        match unsafe { sys::orlop_server_close(self.0.server, why.as_mut_ptr(), why.len()) } {
            0 => Ok(()),
            code => Err(error(code, unsafe { CStr::from_ptr(why.as_ptr()) }.to_string_lossy())),
        }
    }
    fn new_client(&self, call_timeout_ms: u64) -> Client<'static> {
        let options = sys::options { struct_size: std::mem::size_of::<sys::options>(), call_timeout_ms, ..unsafe { std::mem::zeroed() } };
        Client::new(unsafe { sys::orlop_server_client_with(self.0.server, &options) }, Some(self.clone()))
    }
    /// An in-process client with root access, which uses no socket. It keeps the server running.
    pub fn client(&self) -> Client<'static> {
        self.new_client(0)
    }
    /// Like [`Server::client`], with a timeout for each request.
    pub fn client_with_timeout(&self, timeout: Duration) -> Client<'static> {
        self.new_client(timeout_ms(timeout))
    }
    /// Like [`Server::client`], for asynchronous code.
    #[cfg(feature = "async")]
    pub fn async_client(&self) -> crate::AsyncClient {
        crate::AsyncClient(self.client())
    }
    /// Like [`Server::client_with_timeout`], for asynchronous code.
    #[cfg(feature = "async")]
    pub fn async_client_with_timeout(&self, timeout: Duration) -> crate::AsyncClient {
        crate::AsyncClient(self.client_with_timeout(timeout))
    }
}
