//! The command line of `mon bench`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use mon_types::entity::EntityName;

/// The arguments of `mon bench`.
#[derive(Debug, Args)]
pub(crate) struct BenchArgs {
    #[command(subcommand)]
    pub(super) what: Benchmark,
}

#[derive(Debug, Subcommand)]
pub(super) enum Benchmark {
    /// Benchmark config-key writes, with one request in flight per client
    #[command(after_help = "Examples:\n  \
        mon bench put --conf /tmp/cluster/ceph.conf\n  \
        mon bench put --conf /tmp/cluster/ceph.conf --peer ceph --clients 1,64    against ceph-mon")]
    Put(LoadArgs),
    /// Benchmark config-key reads, with one request in flight per client
    #[command(after_help = "Examples:\n  \
        mon bench get --conf /tmp/cluster/ceph.conf\n  \
        mon bench get --conf /tmp/cluster/ceph.conf --mode crc --clients 16 -o json")]
    Get(LoadArgs),
    /// Measure how long writes stall when a monitor fails and when it rejoins
    #[command(after_help = "Examples:\n  \
        mon bench failover --conf /tmp/cluster/ceph.conf\n  \
        mon bench failover --conf /tmp/cluster/ceph.conf --kill peon --signal STOP -o json")]
    Failover(FailoverArgs),
    /// Benchmark a new `mon dev` cluster with fake OSDs and clients: boot, pool creation, power cut, failures and OSD map updates
    #[command(after_help = "Examples:\n  \
        mon bench osds --conf /tmp/cluster/ceph.conf --count 10000\n  \
        mon bench osds --conf /tmp/cluster/ceph.conf --peer ceph    against ceph-mon")]
    Osds(OsdsArgs),
    /// Measure manager, MDS and OSD failover, snapshots and OSD map churn with real Ceph daemons; needs root
    #[command(
        after_help = "The daemons are those of --peer-release, installed by `cargo xtask stock RELEASE`.\n\n\
        Examples:\n  \
        mon bench waits --peer ceph                      a temporary cluster, against ceph-mon\n  \
        mon bench waits --conf /tmp/cluster/ceph.conf    a new `mon dev` cluster"
    )]
    Waits(ClusterArgs),
    /// Measure the leader's disk writes with real Ceph daemons: idle, and with an OSD map epoch every 5 s; needs root
    #[command(after_help = "Examples:\n  \
        mon bench wear --peer ceph                       a temporary cluster, beside ceph-mon\n  \
        mon bench wear --conf /tmp/cluster/ceph.conf --seconds 300")]
    Wear(WearArgs),
    /// Measure how long a client waits beside thousands of others, or beside a greedy one
    #[command(after_help = "Examples:\n  \
        mon bench crowd --conf /tmp/cluster/ceph.conf --clients 10000\n  \
        mon bench crowd --conf /tmp/cluster/ceph.conf --greedy writes --peer ceph    against ceph-mon")]
    Crowd(CrowdArgs),
    /// Measure the longest turn of the event loop for each message type, sync, scrub and trim, in CPU time
    #[command(after_help = "Three monitors run in this process, with stores in a temporary directory.\n\n\
        Examples:\n  \
        mon bench turns\n  \
        mon bench turns --osds 1000 -o json")]
    Turns(TurnsArgs),
}

#[derive(Debug, Args)]
pub(super) struct CrowdArgs {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Number of idle clients, which subscribe to the same maps as librados
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(..=50_000))]
    pub(super) clients: u32,
    /// Add a client that keeps costly commands in flight
    #[arg(long, value_enum)]
    pub(super) greedy: Option<Greedy>,
    /// Number of commands that the greedy client keeps in flight
    #[arg(long, default_value_t = 11_990, requires = "greedy", value_parser = clap::value_parser!(u32).range(1..=11_990))]
    pub(super) in_flight: u32,
    /// Monitor of the greedy client and the measured one, as a position in mon_host that counts from 0
    #[arg(long, value_name = "INDEX", default_value_t = 0)]
    pub(super) monitor: usize,
    /// Duration of the measurement, in seconds
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) seconds: u32,
    /// Load a cluster that does not belong to `mon dev`. That can stall its clients and fill its monitors' disks
    #[arg(long)]
    pub(super) yes_i_really_mean_it: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Greedy {
    /// `log last 10000`. The log of a development cluster is filled first
    Reads,
    /// `config-key set` with 64 KiB
    Writes,
}

#[derive(Debug, Args)]
pub(super) struct TurnsArgs {
    /// Number of OSDs. All other sizes are in proportion, and reach the monitor's limits at 10000
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(40..=10_000))]
    pub(super) osds: u32,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Output::Table)]
    pub(super) output: Output,
}

/// The cluster to measure and the output format.
#[derive(Debug, Args)]
pub(super) struct ClusterArgs {
    /// ceph.conf of the cluster to measure; its keyring must contain the key for --name
    #[arg(long, short = 'c', env = "CEPH_CONF", value_name = "FILE", required_unless_present = "peer")]
    pub(super) conf: Option<PathBuf>,
    /// cephx user to authenticate as
    #[arg(long, short = 'n', value_name = "TYPE.ID", default_value = "client.admin")]
    pub(super) name: EntityName,
    /// Keyring with the user's key; overrides the keyring in ceph.conf
    #[arg(long, short = 'k', value_name = "FILE")]
    pub(super) keyring: Option<PathBuf>,
    /// Also start a three-member cluster of this kind in a temporary directory, and compare
    #[arg(long, value_enum)]
    pub(super) peer: Option<Peer>,
    /// Major Ceph version for --peer ceph
    #[arg(long, value_name = "RELEASE", default_value_t = 20, value_parser = clap::value_parser!(u8).range(16..=20))]
    pub(super) peer_release: u8,
    /// msgr2 connection mode
    #[arg(long, value_enum, default_value_t = ModeArg::Secure)]
    pub(super) mode: ModeArg,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Output::Table)]
    pub(super) output: Output,
}

#[derive(Debug, Args)]
pub(super) struct LoadArgs {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Client counts, separated by commas; one measurement for each
    #[arg(long, value_delimiter = ',', default_value = "1,16,64,256", value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(super) clients: Vec<u32>,
    /// Duration of each measurement, in seconds
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) seconds: u64,
    /// Size of each value, in bytes
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=60_000))]
    pub(super) value_size: u32,
    /// etcd binary for --peer etcd
    #[arg(long, value_name = "FILE", default_value = "etcd")]
    pub(super) etcd: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct WearArgs {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Duration of each of the two phases, in seconds
    #[arg(long, default_value_t = 1200, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) seconds: u32,
}

#[derive(Debug, Args)]
pub(super) struct OsdsArgs {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Number of fake OSDs; they remain in the OSD map afterwards
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(80..=10_000))]
    pub(super) count: u16,
    /// Number of idle clients, whose OSD maps grow old [default: as many as OSDs]
    #[arg(long)]
    pub(super) clients: Option<u16>,
    /// Number of clients with the features of Linux that connect at once
    #[arg(long, default_value_t = 2000)]
    pub(super) kernel_clients: u16,
    /// Seconds over which the OSDs' starts and orderly stops are spread
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=300))]
    pub(super) spread: u64,
    /// Duration of the idle phase, and of each of the two phases that change the OSD map, in seconds
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) seconds: u64,
    /// Seconds to keep the OSDs connected afterwards, so that another benchmark can run alongside them
    #[arg(long, default_value_t = 0)]
    pub(super) linger: u64,
    /// Set mon_host_failure_timeout to this many seconds, and give each OSD a loopback address for the monitors to probe
    #[arg(long, value_name = "SECONDS", conflicts_with = "peer", value_parser = clap::value_parser!(u64).range(2..=20))]
    pub(super) host_failure_timeout: Option<u64>,
}

#[derive(Debug, Args)]
pub(super) struct FailoverArgs {
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Role of the monitor to signal
    #[arg(long, value_enum, default_value_t = Victim::Leader)]
    pub(super) kill: Victim,
    /// Signal to send. Afterwards a stopped monitor is resumed, and a killed one is restarted if it belongs to `mon
    /// dev` or --peer
    #[arg(long, value_enum, ignore_case = true, default_value_t = SignalArg::Kill)]
    pub(super) signal: SignalArg,
    /// Number of writing clients, spread over the monitors
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub(super) clients: u32,
    /// Do not ask before signalling a monitor that does not belong to `mon dev`. The question is only asked at a
    /// terminal
    #[arg(long)]
    pub(super) yes: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Peer {
    /// Unmodified ceph-mon
    Ceph,
    /// etcd, for put and get
    Etcd,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ModeArg {
    /// Encrypted
    Secure,
    /// Unencrypted, with checksums
    Crc,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Output {
    /// Human-readable table
    Table,
    /// Machine-readable JSON
    Json,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Victim {
    /// The leader
    Leader,
    /// A quorum member other than the leader
    Peon,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum SignalArg {
    /// SIGKILL: the process dies immediately
    #[value(name = "KILL")]
    Kill,
    /// SIGTERM: graceful shutdown, as for maintenance; a leader hands over first
    #[value(name = "TERM")]
    Term,
    /// SIGSTOP: the process hangs
    #[value(name = "STOP")]
    Stop,
}
