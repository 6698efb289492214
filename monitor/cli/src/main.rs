//! The `mon` binary: the daemon's command line, the client commands ([`ctl`]), [`dev`] clusters and [`bench`](mod@bench).

mod args;
mod bench;
mod changes;
mod command;
mod ctl;
mod dev;
mod export_keys;
mod recovery;
mod takeover;

use std::process::ExitCode;

use mon_daemon::startup::panics;

/// A write performs many small allocations. jemalloc reuses memory that the same thread has just freed, which is
/// still in the CPU cache. Its settings are in `.cargo/config.toml`.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    panics::exit_on_broken_pipe();
    match command::main() {
        Ok(exit) => exit.into(),
        Err(failed) => {
            eprintln!("mon: {failed}");
            failed.exit.into()
        }
    }
}
