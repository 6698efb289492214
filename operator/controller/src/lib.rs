//! The operator's controller: it observes, executes and publishes. The planner makes all decisions.
//!
//! ```text
//!  operator ── lease ── watches ──┐
//!      └── worker per cluster: reconcile = observe ─> plan ─> status ─> execute ─> events
//!                                   │                              │
//!                              monitors (HTTPS)        build (objects), tls, keyring
//! ```
//! `plan` returns a [`moncluster_plan::Action`]. [`build`] builds the objects, `execute` writes them under the
//! decision's preconditions, and `write` ensures that no foreign object is changed. A worker keeps no state that
//! another operator could not read from the cluster. `storage` is the same loop for each CephStorage.

pub mod api_client;
pub mod args;
mod backups;
pub mod build;
pub mod check;
pub mod clock;
pub mod defaults;
pub mod host_disk;
pub mod http;
pub mod keyring;
pub mod metrics;
pub mod monitors;
pub mod object_cache;
pub mod operator;
pub mod provisioner;
pub mod tls;
pub mod watches;

mod claim_guard;
mod commands;
mod csi;
mod daemons;
mod decoded;
mod error;
mod events;
mod execute;
mod lease;
mod observe;
mod preflight;
mod priority_class;
mod reconcile;
mod refusals;
mod secrets;
mod storage;
mod store_check;
mod undecodable;
mod worker;
mod write;

pub use error::Error;
pub use preflight::{NotReady, preflight};
pub use worker::{Worker, WorkerContext};
