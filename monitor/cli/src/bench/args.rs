//! The command line of `mon bench`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use mon_types::entity::EntityName;

/// What `mon bench` was asked to do.
#[derive(Debug, Args)]
pub(crate) struct BenchArgs {
    #[command(subcommand)]
    pub(super) what: What,
}

#[derive(Debug, Subcommand)]
pub(super) enum What {
    /// Write config-keys, each client one after the other
    #[command(after_help = "Examples:\n  \
        mon bench put --conf /tmp/cluster/ceph.conf\n  \
        mon bench put --conf /tmp/cluster/ceph.conf --peer ceph --clients 1,64    beside stock Ceph")]
    Put(LoadArgs),
    /// Read config-keys, each client one after the other
    #[command(after_help = "Examples:\n  \
        mon bench get --conf /tmp/cluster/ceph.conf\n  \
        mon bench get --conf /tmp/cluster/ceph.conf --mode crc --clients 16 -o json")]
    Get(LoadArgs),
    /// Write without pause, take a monitor away, give it back, and show for how long no write came through
    #[command(after_help = "Examples:\n  \
        mon bench failover --conf /tmp/cluster/ceph.conf\n  \
        mon bench failover --conf /tmp/cluster/ceph.conf --kill peon --signal STOP -o json")]
    Failover(FailoverArgs),
    /// Fill a new cluster of `mon dev` with fake OSDs: they boot, make pools, lose a rack and follow a changing map
    #[command(after_help = "Examples:\n  \
        mon bench osds --conf /tmp/cluster/ceph.conf --count 10000\n  \
        mon bench osds --conf /tmp/cluster/ceph.conf --peer ceph    beside stock Ceph")]
    Osds(OsdsArgs),
}

/// Where, and how to say what came of it.
#[derive(Debug, Args)]
pub(super) struct ClusterArgs {
    /// ceph.conf of the cluster to measure; its keyring must hold the name's key
    #[arg(long, short = 'c', env = "CEPH_CONF", value_name = "FILE", required_unless_present = "peer")]
    pub(super) conf: Option<PathBuf>,
    /// Entity to be
    #[arg(long, short = 'n', value_name = "TYPE.ID", default_value = "client.admin")]
    pub(super) name: EntityName,
    /// Keyring with its key, instead of the one that ceph.conf names
    #[arg(long, short = 'k', value_name = "FILE")]
    pub(super) keyring: Option<PathBuf>,
    /// Also start three members of this in a temporary folder, and compare
    #[arg(long, value_enum)]
    pub(super) peer: Option<Peer>,
    /// Release of stock Ceph
    #[arg(long, value_name = "RELEASE", default_value_t = 20, value_parser = clap::value_parser!(u8).range(16..=20))]
    pub(super) peer_release: u8,
    /// How frames travel
    #[arg(long, value_enum, default_value_t = ModeArg::Secure)]
    pub(super) mode: ModeArg,
    /// How to show the result
    #[arg(long, short = 'o', value_enum, default_value_t = Output::Table)]
    pub(super) output: Output,
}

#[derive(Debug, Args)]
pub(super) struct LoadArgs {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Numbers of clients, one measurement each
    #[arg(long, value_delimiter = ',', default_value = "1,16,64,256", value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(super) clients: Vec<u32>,
    /// Seconds that each measurement takes
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) seconds: u64,
    /// Bytes of each value
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=60_000))]
    pub(super) value_size: u32,
    /// The program for --peer etcd
    #[arg(long, value_name = "FILE", default_value = "etcd")]
    pub(super) etcd: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct OsdsArgs {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Number of OSDs; they stay in the cluster's map
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(80..=10_000))]
    pub(super) count: u16,
    /// Seconds for which the map is changed 100 times a second
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) seconds: u64,
    /// Seconds for which the OSDs stay connected at the end, to measure something else beside them
    #[arg(long, default_value_t = 0)]
    pub(super) linger: u64,
}

#[derive(Debug, Args)]
pub(super) struct FailoverArgs {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Which monitor to take away
    #[arg(long, value_enum, default_value_t = Victim::Leader)]
    pub(super) kill: Victim,
    /// How; a stopped monitor goes on and a killed one is started again at the end, if it is of `mon dev` or of --peer
    #[arg(long, value_enum, ignore_case = true, default_value_t = SignalArg::Kill)]
    pub(super) signal: SignalArg,
    /// Number of clients that write, spread over the monitors
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub(super) clients: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Peer {
    /// Stock Ceph
    Ceph,
    /// etcd, for put and get
    Etcd,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ModeArg {
    /// Encrypted
    Secure,
    /// In clear, with checksums
    Crc,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Output {
    /// For people
    Table,
    /// For programs
    Json,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Victim {
    /// The leader
    Leader,
    /// A member of the quorum that does not lead
    Peon,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum SignalArg {
    /// SIGKILL: the process is gone
    #[value(name = "KILL")]
    Kill,
    /// SIGTERM: it is asked to end, as for maintenance, and hands over first if it leads
    #[value(name = "TERM")]
    Term,
    /// SIGSTOP: the process is silent
    #[value(name = "STOP")]
    Stop,
}
