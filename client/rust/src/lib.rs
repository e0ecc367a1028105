//! A client for etcd v3 clusters, and an embedded server, based on liborlop.
//!
//! ```no_run
//! let etcd = orlop::Client::connect("127.0.0.1:2379");
//! etcd.put("greeting", "hello")?;
//! assert_eq!(etcd.get("greeting")?.as_deref(), Some(&b"hello"[..]));
//! # Ok::<(), orlop::Error>(())
//! ```
//!
//! Streams borrow their client, and a client of a [`Server`] borrows the server, so they are dropped in the right order.
//!
//! A write that fails with `DEADLINE_EXCEEDED` or `UNAVAILABLE` may have been applied, unless the error's text begins with "not sent".
//!
//! The feature `async` adds `AsyncClient`, for tokio or another runtime.
#[cfg(feature = "async")]
mod async_client;
#[cfg(feature = "async")]
mod async_replies;
#[cfg(feature = "async")]
mod async_streams;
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
mod server;
mod stream;
mod sys;

#[cfg(feature = "async")]
pub use async_client::AsyncClient;
#[cfg(feature = "async")]
pub use async_streams::{AsyncFollow, AsyncLeadership, AsyncLock, AsyncObserver, AsyncSession, AsyncWatch};
pub use client::Client;
pub use error::{Error, Result};
pub use lease::{LeaseStatus, Session};
pub use lock::{Leadership, Lock, Observer};
pub use maintenance::{Alarm, AlarmKind, Member, Status};
pub use operation::{Compare, Delete, Get, Keys, Operation, Order, Put, Relation, Txn};
pub use options::Options;
pub use reply::{Event, KeyValue, Nested, Pair, Reply};
pub use reports::Level;
pub use server::{Problem, ProblemLevel, Server, ServerOptions};
pub use stream::{Canceller, Follow, Watch, WatchOptions};
