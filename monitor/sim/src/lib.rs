//! Deterministic simulation of monitor clusters, in one thread and from one seed.
//!
//! [`World`] runs the same core as the daemon, over a simulated network, disks and clocks, and injects faults
//! chosen by the seed. The [`invariant`]s are checked after every event, and the clients' [`history`] at the end.
//! docs/internals/testing.md explains how to read a failed run and how to extend the simulator.

pub mod clients;
mod daemons;
mod event_queue;
pub mod fault;
pub mod focus;
mod hash;
pub mod history;
pub mod invariant;
pub mod minimize;
pub mod mode;
pub mod model;
pub mod net;
pub mod node;
pub mod plan;
pub mod process;
pub mod register;
pub mod run;
pub mod trace;
pub mod users;
pub mod whole_monitor;
pub mod wire;
pub mod world;

pub use plan::Plan;
pub use register::Registers;
pub use run::Report;
pub use world::World;
