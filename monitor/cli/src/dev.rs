//! `mon dev`: a cluster of monitors in one local directory, for experiments and tests.
//!
//! ```text
//! D/dev.json      cluster description: fsid, names, ports
//! D/ceph.conf     for the monitors, and for `ceph -c D/ceph.conf`
//! D/keyring       key of client.admin
//! D/mon.keyring   all keys, for mkfs
//! D/mon.a/        data directory
//! D/log/          logs, and each monitor's standard error
//! D/run/          PID files and admin sockets
//! ```

pub(crate) mod admin_socket;
mod cluster;
mod files;
mod health;
mod installed;
mod membership;
mod process;
mod progress;
mod status;
mod up;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueEnum};
use mon_types::release::Release;

use crate::dev::cluster::Cluster;
use crate::dev::process::Signal;
use mon_daemon::exit::{Exit, Failed};

/// `mon dev ...`
#[derive(Debug, Args)]
pub(crate) struct DevArgs {
    #[command(subcommand)]
    command: DevCommand,
}

#[derive(Debug, Subcommand)]
enum DevCommand {
    /// Create a cluster, or start the stopped monitors of an existing one
    #[command(after_help = "Examples:\n  \
        mon dev up --dir /tmp/cluster\n  \
        mon dev up --dir /tmp/five --mons 5 --base-port 14300 --release reef")]
    Up(UpArgs),
    /// Show the monitors and the quorum
    #[command(after_help = "Examples:\n  \
        mon dev status --dir /tmp/cluster\n  \
        mon dev status --dir /tmp/cluster -o json    exit code 1: no quorum")]
    Status {
        #[command(flatten)]
        at: ClusterDir,
        /// Output format
        #[arg(long, short = 'o', value_name = "FORMAT")]
        output: Option<Output>,
    },
    /// Start one more monitor and wait until it is in the quorum
    #[command(after_help = "Examples:\n  \
        mon dev add --dir /tmp/cluster")]
    Add(ClusterDir),
    /// Remove a monitor from the cluster
    #[command(after_help = "Examples:\n  \
        mon dev remove --dir /tmp/cluster --mon b")]
    Remove(OneMon),
    /// Replace a monitor with a new one, atomically
    #[command(after_help = "Examples:\n  \
        mon dev replace --dir /tmp/cluster --mon c    mon.c may be down")]
    Replace(OneMon),
    /// Send a signal to a monitor
    #[command(after_help = "Examples:\n  \
        mon dev kill --dir /tmp/cluster --mon a\n  \
        mon dev kill --dir /tmp/cluster --mon b --signal STOP    resume it with CONT")]
    Kill {
        #[command(flatten)]
        one: OneMon,
        /// Signal to send: KILL, STOP, CONT or TERM
        #[arg(long, default_value = "KILL")]
        signal: Signal,
    },
    /// Stop all monitors
    #[command(after_help = "Examples:\n  \
        mon dev down --dir /tmp/cluster              `mon dev up` starts them again\n  \
        mon dev down --dir /tmp/cluster --delete")]
    Down {
        #[command(flatten)]
        at: ClusterDir,
        /// Also delete the cluster's directory
        #[arg(long)]
        delete: bool,
    },
}

/// The arguments of `mon dev up`.
#[derive(Debug, Args)]
pub(crate) struct UpArgs {
    #[command(flatten)]
    at: ClusterDir,
    /// Number of monitors
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=31))]
    mons: u16,
    /// Port of the first monitor; the others use the next ports, and HTTP ports are 100 higher [default: 13300, or
    /// that of the existing cluster]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=65000))]
    base_port: Option<u16>,
    /// Ceph release of a new cluster [default: that of the `ceph` on the PATH, else the newest]
    #[arg(long)]
    release: Option<Release>,
    /// cephx key types: compatible with all clients, or strict (aes256k only)
    #[arg(long, value_enum, default_value_t = Ciphers::Compatible)]
    ciphers: Ciphers,
}

/// Key types of a new cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Ciphers {
    Compatible,
    Strict,
}

/// The cluster's location.
#[derive(Debug, Args)]
struct ClusterDir {
    /// Directory of the cluster
    #[arg(long, short = 'd', value_name = "FOLDER")]
    dir: PathBuf,
}

#[derive(Debug, Args)]
struct OneMon {
    #[command(flatten)]
    at: ClusterDir,
    /// Name of the monitor, such as `a`
    #[arg(long)]
    mon: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Output {
    Text,
    Json,
}

/// Starts the member with address `at`, if `conf` belongs to a development cluster. Returns whether it was started.
pub(crate) fn start_member(conf: &Path, at: SocketAddr) -> Result<bool, Failed> {
    let Some(cluster) = cluster_of(conf)? else { return Ok(false) };
    let Some(member) = cluster.members.iter().find(|member| member.socket() == at) else { return Ok(false) };
    process::start(&cluster, member)?;
    Ok(true)
}

/// Returns whether `conf` is the ceph.conf of a development cluster.
pub(crate) fn is_dev_cluster(conf: &Path) -> Result<bool, Failed> {
    Ok(cluster_of(conf)?.is_some())
}

fn cluster_of(conf: &Path) -> Result<Option<Cluster>, Failed> {
    let conf = conf.canonicalize().map_err(|error| files::file_error("find", conf, &error))?;
    Ok(conf.parent().map(Cluster::find).transpose()?.flatten().filter(|cluster| cluster.conf() == conf))
}

/// Runs a `mon dev` subcommand.
pub(crate) fn run(arguments: DevArgs) -> Result<Exit, Failed> {
    match arguments.command {
        DevCommand::Up(up) => up::up(&up)?,
        DevCommand::Status { at, output } => {
            let cluster = Cluster::open(&at.dir)?;
            return Ok(status::print(&cluster, output == Some(Output::Json)));
        }
        DevCommand::Add(at) => membership::add(&mut Cluster::open(&at.dir)?)?,
        DevCommand::Remove(one) => membership::remove(&mut Cluster::open(&one.at.dir)?, &one.mon)?,
        DevCommand::Replace(one) => membership::replace(&mut Cluster::open(&one.at.dir)?, &one.mon)?,
        DevCommand::Kill { one, signal } => {
            let cluster = Cluster::open(&one.at.dir)?;
            let member = cluster.member(&one.mon)?;
            process::signal(&cluster, member, signal)?;
            if signal == Signal::Kill {
                // Otherwise a following `up` could consider the monitor still running.
                process::expect_exit(&cluster, std::slice::from_ref(member))?;
            }
            eprintln!("mon.{} got {signal}", member.name);
        }
        DevCommand::Down { at, delete } => up::down(&Cluster::open(&at.dir)?, delete)?,
    }
    Ok(Exit::Success)
}
