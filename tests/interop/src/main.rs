//! Interop tests of the monitor against unmodified Ceph. `cargo xtask interop` builds the prerequisites and runs
//! this.

mod browser;
mod capture;
mod case;
mod cluster;
mod containers;
mod daemons;
mod demo;
mod differ;
mod mount;
mod port;
mod program;
mod runner;
mod shape;
mod writer;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use mon_interop::{ceph_root, outcome};

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Args)]
struct Places {
    /// Path of the monitor binary.
    #[arg(long)]
    mon: PathBuf,
    /// Directory with the Ceph roots.
    #[arg(long)]
    stock: PathBuf,
}

#[derive(Subcommand)]
enum Command {
    /// Run the tests.
    Test {
        #[command(flatten)]
        places: Places,
        /// Path of the tests/rados-client binary.
        #[arg(long)]
        rados_client: Option<PathBuf>,
        /// The first seed of the case `differ::sample`.
        #[arg(long, default_value_t = 1)]
        seed: u32,
        /// Print the names of the selected cases instead of running them.
        #[arg(long)]
        list: bool,
        #[command(flatten)]
        selection: runner::Selection,
    },
    /// Send the same seeded steps to ceph-mon and to moncluster, and report the differences.
    Differ {
        #[command(flatten)]
        places: Places,
        #[command(flatten)]
        options: differ::Options,
    },
    /// Record the commands, options and messages of a ceph-mon.
    Capture {
        /// Directory with the Ceph roots.
        #[arg(long)]
        stock: PathBuf,
        /// The workspace whose data files are updated.
        #[arg(long)]
        workspace: PathBuf,
        /// The release, such as 20.
        release: u8,
    },
    /// Run a step-by-step demo of the monitor.
    Demo {
        #[command(flatten)]
        places: Places,
        /// The release whose `ceph` CLI is used. The default is Debian 12's.
        #[arg(long, default_value_t = 16)]
        release: u8,
    },
}

fn main() -> ExitCode {
    let ok = match Arguments::parse().command {
        Command::Test { places, rados_client, seed, list, selection } => {
            let run = runner::Run {
                binary: &places.mon,
                ceph_roots: &places.stock,
                rados_client: rados_client.as_deref(),
                seed,
            };
            match selection.select(case::ALL) {
                Ok(chosen) if list => {
                    chosen.iter().for_each(|(case, release)| println!("{}", runner::name(case, *release)));
                    true
                }
                Ok(chosen) => runner::run(&chosen, &run),
                Err(error) => {
                    eprintln!("test: {error:#}");
                    false
                }
            }
        }
        Command::Differ { places, options } => match differ::run(&places.mon, &places.stock, &options) {
            Ok(is_same) => is_same,
            Err(error) => {
                eprintln!("differ: {error:#}");
                false
            }
        },
        Command::Capture { stock, workspace, release } => capture::run(&stock, release, &workspace)
            .inspect_err(|error| eprintln!("capture: {error:#}"))
            .is_ok(),
        Command::Demo { places, release } => match demo::demo(&places.mon, &places.stock, release) {
            Ok(()) => true,
            Err(error) => {
                eprintln!("demo: {error:#}");
                false
            }
        },
    };
    if ok { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
