//! The monitor daemon and its command line.
//!
//! [`args`] parses the command line, [`config`] the options. [`run`] starts a monitor: its centre is [`engine`], the
//! event loop around the core. [`mkfs`] and [`monmap_store`] work on the data directory of a stopped monitor.

mod args;
mod config;

mod alarm;
mod clock;
mod net;
mod queue;
mod requests;

mod asok;
mod bench;
mod ctl;
mod feed;
mod handle;
mod http;
mod latency;
#[cfg(test)]
mod testing;

mod check;
mod exit;
mod host;
mod interfaces;
mod keyring_file;
mod logging;
mod mkfs;
mod monmap_store;
mod own_address;
mod panics;
mod release;
mod start;
mod user;

mod cluster_log;
mod detach;
mod endpoints;
mod engine;
mod jobs;
mod option_commands;
mod polling;
mod process;
mod run;
mod storage;

mod command;
mod dev;
#[cfg(test)]
mod docs;

use std::process::ExitCode;

/// A write makes many small allocations. This allocator hands out what its thread has just freed, which is still in the processor's
/// cache. `.cargo/config.toml` has its settings.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    panics::end_with_the_reader();
    match command::main() {
        Ok(exit) => exit.into(),
        Err(failed) => {
            eprintln!("mon: {failed}");
            failed.exit.into()
        }
    }
}
