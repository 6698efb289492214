//! The monitor daemon: sockets, clock, files and HTTP around the core. The `mon` binary is in `monitor/cli`.
//!
//! [`startup::run`] starts a monitor with the options of [`config`]. [`engine`] is the event loop around the core.
//! [`offline`] works on the data directory of a stopped monitor.

mod admin;
pub mod backup;
pub mod config;
#[cfg(any(test, feature = "testing"))]
pub mod docs;
pub mod doctor;
pub mod engine;
pub mod exit;
pub mod http;
mod logging;
mod net;
pub mod offline;
pub mod startup;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
