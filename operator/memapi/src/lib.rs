//! A Kubernetes cluster in memory, for tests of the operator.
//!
//! ```text
//!  kube::Client --> [Service] --> Faults --> server::handle --> Store (objects, history, field owners)
//!  operator's probes ----------> Faults --> monitor::answer --> Quorum (a model of the monitors)
//!                     every simulated second: step() = StatefulSets, scheduler, kubelets, PVs, GC, monitors
//! ```
//!
//! The API server stores every kind as JSON. The controllers do only as much as a monitor cluster needs. Everything
//! runs on one thread under tokio's paused clock and is driven by one seed. Runs with the same seed can still
//! differ, so repeat one that does not fail again.
//! [`World::violations`] lists the invariants that were violated.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "test support: a broken assumption is a failed test"
)]

mod apply;
mod backups;
mod controllers;
mod faults;
mod kind;
mod monitor;
mod object;
mod quorum;
mod random;
mod request;
mod role;
mod rules;
mod selector;
mod server;
mod service;
mod store;
mod watch;
mod world;

pub use faults::{Crash, FaultProxy, Faults, Side};
pub use monitor::{MonitorResponse, Unreachable};
pub use random::Random;
pub use role::Permission;
pub use world::{Snapshot, World};
