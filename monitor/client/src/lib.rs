//! A client for ceph-mon and moncluster monitors: msgr2.1 and cephx over tokio.
//!
//! [`Client::open`] connects to one of a cluster's monitors. If that monitor dies or stops responding, the client
//! hunts for another, keeps its global ID, resubscribes and resends unanswered requests. Callers of
//! [`Client::command`] see only a delay.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use mon_client::{Client, Target};
//!
//! let target = Target::from_conf("ceph.conf".as_ref(), "client.admin".parse()?, None)?;
//! let client = Client::open(target).await?;
//! let reply = client.command(r#"{"prefix": "status"}"#, Default::default()).await?;
//! println!("{} {}", reply.code, String::from_utf8_lossy(&reply.output));
//! # Ok(())
//! # }
//! ```
#![warn(missing_docs)]

pub mod ceph_conf;
mod client;
mod conf;
pub mod dns;
mod error;
mod hunt;
mod link;
pub mod stock;
mod target;

pub use ceph_conf::BadConf;
pub use client::{Client, CommandReply};
pub use conf::monitor_addresses;
pub use error::{ClientError, LinkError};
pub use mon_wire::auth::Mode;
pub use target::{Target, TargetError};
