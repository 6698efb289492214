//! Startup and shutdown of the process: checks of the store, addresses, user. [`run`] is the entry point.

pub mod check;
pub mod crash;
pub mod detach;
mod disk_usage;
pub mod host;
pub mod keyring_file;
pub(crate) mod own_address;
pub mod panics;
pub mod release;
pub mod replaced;
pub mod run;
pub(crate) mod start;
pub mod user;
