//! A client for etcd v3 clusters, and an embedded server, based on liborlop.
//!
//! ```no_run
//! let etcd = orlop::Client::connect("127.0.0.1:2379");
//! etcd.put("greeting", "hello")?;
//! assert_eq!(etcd.get("greeting")?.as_deref(), Some(&b"hello"[..]));
//! # Ok::<(), orlop::Error>(())
//! ```
//!
//! Clients, watches, sessions and locks borrow nothing, so one struct can hold them together with their [`Server`]. Where a type has
//! a lifetime parameter, write `'static`.
//!
//! A write that fails with [`ErrorKind::Timeout`] or [`ErrorKind::Unavailable`] may have been applied: see [`Error::may_be_applied`].
//!
//! The feature `async` adds `AsyncClient`, for tokio or another runtime.
#![deny(missing_debug_implementations)]

#[cfg(feature = "async")]
mod async_client;
#[cfg(feature = "async")]
mod async_locks;
#[cfg(feature = "async")]
mod async_streams;
#[cfg(feature = "async")]
mod async_wait;
mod client;
mod error;
mod lease;
mod lock;
mod maintenance;
mod operation;
mod options;
mod reply;
mod reports;
mod requests;
mod scan;
mod server;
mod stream;
mod sys;
mod watch;

#[cfg(feature = "async")]
pub use async_client::AsyncClient;
#[cfg(feature = "async")]
pub use async_locks::{AsyncLeadership, AsyncLock, AsyncObserver, AsyncSession};
#[cfg(feature = "async")]
pub use async_streams::{AsyncFollow, AsyncScan, AsyncWatch};
pub use client::Client;
pub use error::{Error, ErrorKind, Result};
pub use lease::{LeaseStatus, Session};
pub use lock::{Leadership, Lock, Observer};
pub use maintenance::{Alarm, AlarmKind, Member, Status};
pub use operation::{Compare, Delete, Get, Keys, Operation, Order, Put, Relation, Txn};
pub use options::Options;
pub use reply::{Event, Events, KeyValue, Nested, Pair, Pairs, Reply};
pub use reports::Level;
pub use scan::Scan;
pub use server::{Problem, ProblemLevel, Server, ServerOptions};
pub use stream::Canceller;
pub use watch::{Follow, Watch, WatchOptions};
