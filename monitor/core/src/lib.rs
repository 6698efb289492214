//! The monitor as a pure state machine: [`monitor::Monitor::handle`] takes an [`event::Event`] and produces
//! [`effect::Effect`]s. It has no sockets, files, clock or randomness of its own, so that a simulator can run whole
//! clusters of it. ARCHITECTURE.md shows how the modules fit together; read `monitor` first.

pub mod monitor;

pub mod effect;
pub mod event;
mod halt;
pub mod host_probe;
mod ids;
pub mod intake;
pub mod job;
pub mod mgr_client;
pub mod quorum;
mod role;

pub mod consensus;
pub mod operations;
mod service;

pub mod command;
pub mod config;
pub mod status;

mod budget;
pub mod bug;
pub mod cx;
pub mod driver;
pub mod inventory;
pub mod mkfs;
pub mod now;
pub mod restore;
pub mod stall;

pub use consensus::sync::force_sync;
pub use consensus::{is_fenced, request_fence};
pub use service::auth::stored_mon_key;
pub use service::config::stored_options;
pub use service::osd::timeout_of_read_leases;
