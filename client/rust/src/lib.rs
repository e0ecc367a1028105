//! Client of etcd v3 clusters, and a member inside the program, on liborlop.
//!
//! ```no_run
//! let etcd = orlop::Client::connect("127.0.0.1:2379");
//! etcd.put("greeting", "hello")?;
//! assert_eq!(etcd.get("greeting")?.as_deref(), Some(&b"hello"[..]));
//! # Ok::<(), orlop::Error>(())
//! ```
//!
//! Streams borrow their client, and a client of a [`Server`] the server: what must end first does.
mod client;
mod error;
mod lease;
mod lock;
mod operation;
mod options;
mod reply;
mod server;
mod stream;
mod sys;

pub use client::Client;
pub use error::{Error, Result};
pub use lease::{LeaseStatus, Session};
pub use lock::{Leadership, Lock, Observer};
pub use operation::{Compare, Delete, Get, Keys, Operation, Order, Put, Relation, Txn};
pub use options::Options;
pub use reply::{Event, KeyValue, Nested, Pair, Reply};
pub use server::Server;
pub use stream::{Canceller, Follow, Watch, WatchOptions};
