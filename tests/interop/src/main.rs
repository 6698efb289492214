//! The monitor against stock Ceph. `cargo xtask interop` builds what is needed and runs this.

mod browser;
mod capture;
mod case;
mod cluster;
mod containers;
mod daemons;
mod demo;
mod differ;
mod guest;
mod mount;
mod port;
mod program;
mod runner;
mod said;
mod shape;
mod stock;
mod writer;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Args)]
struct Places {
    /// The monitor's program.
    #[arg(long)]
    mon: PathBuf,
    /// The folder with the roots of stock Ceph.
    #[arg(long)]
    stock: PathBuf,
}

#[derive(Subcommand)]
enum Command {
    /// Run the tests.
    Test {
        #[command(flatten)]
        places: Places,
        /// The program of tests/rados-client.
        #[arg(long)]
        rados_client: Option<PathBuf>,
        /// Beside one release each, another one with each number. Those that every release must pass are not thinned out.
        #[arg(long)]
        rotation: Option<usize>,
        /// Only those whose name contains this.
        #[arg(default_value = "")]
        filter: String,
    },
    /// Send the same seeded steps to ceph-mon and to our monitor, and report what differs.
    Differ {
        #[command(flatten)]
        places: Places,
        #[command(flatten)]
        options: differ::Options,
    },
    /// Record the commands, options and messages of a ceph-mon.
    Capture {
        /// The folder with the roots of stock Ceph.
        #[arg(long)]
        stock: PathBuf,
        /// The workspace whose data files are updated.
        #[arg(long)]
        workspace: PathBuf,
        /// The release, such as 20.
        release: u8,
    },
    /// Show what the monitor does.
    Demo {
        #[command(flatten)]
        places: Places,
        /// The release whose command line is used: that of Debian 12.
        #[arg(long, default_value_t = 16)]
        release: u8,
    },
}

fn main() -> ExitCode {
    let ok = match Arguments::parse().command {
        Command::Test { places, rados_client, rotation, filter } => {
            let run = runner::Run {
                binary: &places.mon,
                stock: &places.stock,
                rados_client: rados_client.as_deref(),
                rotation,
                filter: &filter,
            };
            let long = if rotation.is_none() { case::LONG } else { &[] };
            runner::run(&[long, case::ALL].concat(), &run)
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
