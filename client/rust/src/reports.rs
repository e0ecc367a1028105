//! The log and the failure of an embedded server.
use std::ffi::CStr;
use std::os::raw::{c_char, c_int, c_void};
use std::panic::{catch_unwind, RefUnwindSafe, UnwindSafe};
use std::sync::{mpsc, Arc};
use std::{fmt, thread};

use crate::error::error;
use crate::{sys, Error, Result};

/// The severity of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Debug,
    Info,
    Warn,
    Error,
    Fatal,
}

type Log = dyn Fn(Level, &str) + Send + Sync;

#[derive(Clone, Default)]
pub(crate) struct Reports {
    pub log: Option<Arc<Log>>,
    pub failed: Option<Arc<dyn Fn(Error) + Send + Sync>>,
}

// The closures are shared between threads, so they must already cope with a panic in one of them.
impl UnwindSafe for Reports {}
impl RefUnwindSafe for Reports {}

impl fmt::Debug for Reports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reports").field("log", &self.log.is_some()).field("failed", &self.failed.is_some()).finish()
    }
}

/// What the callbacks of one server get as their context.
pub(crate) struct Reporter {
    log: Option<Arc<Log>>,
    failure: mpsc::Sender<Error>,
}

impl UnwindSafe for Reporter {}
impl RefUnwindSafe for Reporter {}

impl Reports {
    /// The thread for the failure starts now, because the process may have none left by then. It ends with the reporter.
    pub fn start(&self) -> Result<Reporter> {
        let (failure, receiver) = mpsc::channel();
        if let Some(failed) = self.failed.clone() {
            thread::Builder::new()
                .name("orlop-failed".into())
                .spawn(move || receiver.recv().map(&*failed))
                .map_err(|e| error(sys::RESOURCE_EXHAUSTED, format!("cannot start a thread: {e}")))?;
        }
        Ok(Reporter { log: self.log.clone(), failure })
    }
}

pub(crate) unsafe extern "C" fn on_log(ctx: *mut c_void, level: c_int, line: *const c_char) {
    let level = *[Level::Debug, Level::Info, Level::Warn, Level::Error].get(level as usize).unwrap_or(&Level::Fatal);
    // A panic must not unwind into C. The panic hook has reported it.
    let _ = catch_unwind(|| {
        // A clone, because a call that hangs outlives the server.
        if let Some(log) = unsafe { &*ctx.cast::<Reporter>() }.log.clone() {
            log(level, &unsafe { CStr::from_ptr(line) }.to_string_lossy());
        }
    });
}

pub(crate) unsafe extern "C" fn on_failure(ctx: *mut c_void, why: *const c_char) {
    let why = unsafe { CStr::from_ptr(why) }.to_string_lossy();
    let cause = error(sys::UNAVAILABLE, format!("the embedded server has failed: {why}"));
    // Without a closure, there is no receiver.
    let _ = unsafe { &*ctx.cast::<Reporter>() }.failure.send(cause);
}
