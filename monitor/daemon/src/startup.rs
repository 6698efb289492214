//! Startup and shutdown of the process: checks of the store, addresses, user, logging, exit codes. [`run`] is the entry point.

pub mod check;
pub mod crash;
pub mod detach;
pub mod exit;
pub mod host;
pub mod keyring_file;
pub(crate) mod logging;
pub(crate) mod own_address;
pub mod panics;
pub mod release;
pub mod replaced;
pub mod run;
pub(crate) mod start;
pub mod user;
