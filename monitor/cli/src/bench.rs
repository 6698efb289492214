//! `mon bench`: benchmarks moncluster and ceph-mon with the same client.
//!
//! All requests go over msgr2, as the `ceph` command would send them. With `--peer`, three ceph-mon or etcd members
//! are started in a temporary directory, measured the same way, and compared.

mod args;
mod crowd;
mod etcd;
mod failover;
mod latency;
mod listener;
mod load;
mod osds;
mod report;
mod turns;
mod waits;
mod wear;

use std::io::IsTerminal;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use mon_client::stock::{StockError, StockTrio};
use mon_client::{Client, ClientError, Mode, Target, TargetError};

pub(crate) use self::args::BenchArgs;

use self::args::{
    Benchmark, ClusterArgs, CrowdArgs, FailoverArgs, Greedy, LoadArgs, ModeArg, OsdsArgs, Output, Peer,
    SignalArg, Victim, WearArgs,
};
use self::etcd::EtcdTrio;
use crate::dev;
use mon_daemon::exit::Failed;

/// A benchmark failure.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BenchError {
    /// The cluster's ceph.conf or keyring is unusable.
    #[error(transparent)]
    Target(#[from] TargetError),
    /// The client cannot use the cluster.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The ceph-mon cluster failed.
    #[error(transparent)]
    CephMon(#[from] StockError),
    #[error(transparent)]
    Etcd(#[from] etcd::EtcdError),
    #[error("only put and get can be compared with etcd; use --peer ceph")]
    NotForEtcd,
    #[error(
        "the benchmark's OSDs stay in the map, so this needs a new cluster: create one with 'mon dev up'"
    )]
    NotDisposable,
    #[error(
        "this is not a development cluster, and the load can stall its clients: add --yes-i-really-mean-it"
    )]
    Unconfirmed,
    #[error("cancelled: no monitor was signalled")]
    Declined,
    #[error("cannot listen as a fake OSD: {0}")]
    Listen(std::io::Error),
    #[error("{0:#}")]
    Turns(anyhow::Error),
    #[error("interrupted")]
    Interrupted,
    #[error("'{0}' did not finish within {1:?}; see the monitors' logs")]
    TimedOut(&'static str, Duration),
    #[error("cannot parse the reply to '{command}': {why}")]
    BadReply { command: &'static str, why: String },
    /// A required command failed.
    #[error("{command}: error {code}: {message}")]
    CommandFailed {
        /// The command's prefix.
        command: &'static str,
        /// A negative errno.
        code: i32,
        /// The monitor's error message.
        message: String,
    },
    /// No quorum of all members formed.
    #[error("not all monitors are in the quorum after {0:?}; start those that are missing")]
    NoQuorum(Duration),
    /// The quorum has no monitor of the requested role.
    #[error("the quorum of {0} has no such monitor to kill; choose another with --kill, or start more")]
    NoVictim(usize),
    /// The process to signal is not on this machine.
    #[error("no process here listens on {0}; this must run on the monitors' machine, as their user")]
    NoProcess(SocketAddr),
    /// The monitor did not rejoin the quorum.
    #[error("mon.{0} is not back in the quorum after {1:?}; see its log")]
    NotRejoined(String, Duration),
    /// The monitor could not be restarted.
    #[error(transparent)]
    NotStarted(#[from] Failed),
    /// The signal was not sent.
    #[error("cannot signal process {pid}: {error}")]
    Signal {
        /// The process ID.
        pid: i32,
        /// The error from `kill`.
        error: std::io::Error,
    },
}

/// A cluster under measurement.
struct BenchCluster {
    /// The cluster's name in the results.
    name: String,
    target: Target,
    restarter: Restarter,
}

/// Restarts a killed monitor.
enum Restarter {
    /// Restart with `mon dev`, if this ceph.conf belongs to a development cluster.
    Conf(PathBuf),
    /// Restart directly. The ceph-mon daemons run until this value is dropped.
    CephMon(StockTrio),
}

impl Restarter {
    /// Starts the monitor at an address. Returns whether that was possible.
    fn start(&mut self, at: SocketAddr) -> Result<bool, BenchError> {
        match self {
            Self::Conf(conf) => Ok(dev::start_member(conf, at)?),
            Self::CephMon(trio) => {
                trio.start_again(at)?;
                Ok(true)
            }
        }
    }
}

/// Runs the benchmark and prints the results.
///
/// # Errors
/// Any failure that prevents the measurement.
pub(crate) async fn run(args: BenchArgs) -> Result<(), BenchError> {
    mon_daemon::startup::host::raise_open_file_limit();
    match args.what {
        Benchmark::Failover(FailoverArgs { cluster, .. })
        | Benchmark::Osds(OsdsArgs { cluster, .. })
        | Benchmark::Crowd(CrowdArgs { cluster, .. })
        | Benchmark::Wear(WearArgs { cluster, .. })
            if cluster.peer == Some(Peer::Etcd) =>
        {
            Err(BenchError::NotForEtcd)
        }
        Benchmark::Waits(cluster) if cluster.peer == Some(Peer::Etcd) => Err(BenchError::NotForEtcd),
        Benchmark::Waits(cluster) => until_interrupted(waits(cluster)).await,
        Benchmark::Wear(args) => until_interrupted(wear(args)).await,
        Benchmark::Turns(args) => turns::run(&args).map_err(BenchError::Turns),
        Benchmark::Osds(args) => osds(&args).await,
        Benchmark::Crowd(args) => crowd(&args).await,
        Benchmark::Put(args) => load(&args, load::Operation::Put).await,
        Benchmark::Get(args) => load(&args, load::Operation::Get).await,
        Benchmark::Failover(args) => failover(&args).await,
    }
}

async fn load(args: &LoadArgs, operation: load::Operation) -> Result<(), BenchError> {
    let plan = load::Plan {
        operation,
        clients: args.clients.iter().map(|&count| count as usize).collect(),
        duration: Duration::from_secs(args.seconds),
        value_size: args.value_size as usize,
    };
    let progress = report::progress(args.cluster.output, plan.ticks() * args.cluster.cluster_count());
    let mut results = Vec::new();
    let with_etcd = args.cluster.peer == Some(Peer::Etcd);
    for which in args.cluster.sources() {
        let subject = args.cluster.open_cluster(which)?;
        progress.set_prefix(subject.name.clone());
        wait_for_quorum(&subject.target).await?;
        let mut etcd = with_etcd.then(|| EtcdTrio::start(&args.etcd)).transpose()?;
        let clients = load::prepare(&subject.target, &plan).await?;
        if let Some(etcd) = &mut etcd {
            let (measured, of_etcd) =
                load::run_steps_alternating(&clients, &etcd.connect(&plan).await?, &plan, &progress).await?;
            results.extend([(subject.name, measured), ("etcd".into(), of_etcd)]);
        } else {
            // ceph-mon takes longer to reply than a turn lasts.
            results.push((subject.name, load::run_steps(&clients, &plan, &progress).await?));
        }
        load::clean_up(clients).await?;
    }
    if with_etcd && args.cluster.conf.is_none() {
        progress.set_prefix("etcd");
        let mut etcd = EtcdTrio::start(&args.etcd)?;
        results.push(("etcd".into(), load::run_steps(&etcd.connect(&plan).await?, &plan, &progress).await?));
    }
    progress.finish_and_clear();
    report::load(args.cluster.output, &plan, args.cluster.mode, &results);
    Ok(())
}

async fn failover(args: &FailoverArgs) -> Result<(), BenchError> {
    if let Some(conf) = &args.cluster.conf
        && !args.yes
        && !dev::is_dev_cluster(conf)?
    {
        confirm_signal(conf, args.signal)?;
    }
    let plan = failover::Plan { victim: args.kill, signal: args.signal, clients: args.clients as usize };
    let progress = report::progress(args.cluster.output, failover::TICKS * args.cluster.cluster_count());
    let mut results = Vec::new();
    for which in args.cluster.sources() {
        let mut subject = args.cluster.open_cluster(which)?;
        progress.set_prefix(subject.name.clone());
        wait_for_quorum(&subject.target).await?;
        let gap = failover::measure(&subject.target, &plan, &mut subject.restarter, &progress).await?;
        results.push((subject.name, gap));
    }
    progress.finish_and_clear();
    report::failover(args.cluster.output, &plan, &results);
    Ok(())
}

/// Warns that a monitor of a real cluster is about to fail. A script cannot answer, so only a terminal is asked.
fn confirm_signal(conf: &Path, signal: SignalArg) -> Result<(), BenchError> {
    let effect = match signal {
        SignalArg::Kill | SignalArg::Term => "kills one of its monitors, and does not restart it",
        SignalArg::Stop => "pauses one of its monitors",
    };
    eprintln!("{} is not a development cluster. This benchmark {effect}.", conf.display());
    if !std::io::stdin().is_terminal() {
        return Ok(());
    }
    eprint!("Continue? [y/N] ");
    let answer = std::io::stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    matches!(answer.trim().to_lowercase().as_str(), "y" | "yes").then_some(()).ok_or(BenchError::Declined)
}

async fn osds(args: &OsdsArgs) -> Result<(), BenchError> {
    if let Some(conf) = &args.cluster.conf
        && !dev::is_dev_cluster(conf)?
    {
        return Err(BenchError::NotDisposable);
    }
    let plan = osds::Plan {
        count: args.count,
        clients: args.clients.unwrap_or(args.count),
        kernel_clients: args.kernel_clients,
        spread: Duration::from_secs(args.spread),
        host_failure_timeout: args.host_failure_timeout.map(Duration::from_secs),
        linger: Duration::from_secs(args.linger),
        duration: Duration::from_secs(args.seconds),
    };
    let progress = report::progress(args.cluster.output, osds::TICKS * args.cluster.cluster_count());
    let mut results = Vec::new();
    for which in args.cluster.sources() {
        let subject = args.cluster.open_cluster(which)?;
        progress.set_prefix(subject.name.clone());
        wait_for_quorum(&subject.target).await?;
        results.push((subject.name, osds::measure(&subject.target, plan, &progress).await?));
    }
    progress.finish_and_clear();
    osds::print(args.cluster.output, plan, &results);
    Ok(())
}

async fn crowd(args: &CrowdArgs) -> Result<(), BenchError> {
    let is_disposable = args.cluster.conf.as_deref().map_or(Ok(true), dev::is_dev_cluster)?;
    if !is_disposable && !args.yes_i_really_mean_it {
        return Err(BenchError::Unconfirmed);
    }
    let mut results = Vec::new();
    for which in args.cluster.sources() {
        let subject = args.cluster.open_cluster(which)?;
        wait_for_quorum(&subject.target).await?;
        if is_disposable && args.greedy == Some(Greedy::Reads) {
            crowd::fill_log(&subject.target).await?;
        }
        results.push((subject.name, crowd::measure(&subject.target, args).await?));
    }
    let columns = results.iter().map(|(name, figures)| (name.as_str(), figures.clone())).collect();
    let document = serde_json::json!({"operation": "crowd", "clients": args.clients});
    osds::print_columns(args.cluster.output, "a bystander", document, columns);
    Ok(())
}

/// Cancels a measurement on Ctrl-C, which stops its daemons.
async fn until_interrupted(
    measurement: impl Future<Output = Result<(), BenchError>>,
) -> Result<(), BenchError> {
    tokio::select! {
        biased;
        Ok(()) = tokio::signal::ctrl_c() => Err(BenchError::Interrupted),
        result = measurement => result,
    }
}

/// Starts a temporary cluster, unless the arguments name one of `mon dev`.
fn provide_disposable(args: &mut ClusterArgs) -> Result<Option<waits::TemporaryCluster>, BenchError> {
    let temporary = match &args.conf {
        Some(conf) if dev::is_dev_cluster(conf)? => return Ok(None),
        Some(_) => return Err(BenchError::NotDisposable),
        None => waits::TemporaryCluster::start(args.peer_release)?,
    };
    args.conf = Some(temporary.conf());
    Ok(Some(temporary))
}

/// Measures the clusters at the same time, because they are nearly idle.
async fn wear(WearArgs { cluster: mut args, seconds }: WearArgs) -> Result<(), BenchError> {
    let root = mon_client::stock::root_of(args.peer_release)?;
    let _temporary = provide_disposable(&mut args)?;
    let subjects = args.sources().map(|which| args.open_cluster(which));
    let subjects = subjects.collect::<Result<Vec<_>, _>>()?;
    eprintln!("this takes more than {} minutes", seconds / 30);
    let measure = async |subject: Option<&BenchCluster>| {
        let Some(subject) = subject else { return Ok(None) };
        wait_for_quorum(&subject.target).await?;
        let figures = wear::measure(&subject.target, &root, Duration::from_secs(seconds.into())).await?;
        Ok::<_, BenchError>(Some(figures))
    };
    let (first, second) = tokio::try_join!(measure(subjects.first()), measure(subjects.get(1)))?;
    let columns =
        subjects.iter().map(|subject| subject.name.as_str()).zip(first.into_iter().chain(second)).collect();
    let document = serde_json::json!({"operation": "wear", "release": args.peer_release});
    osds::print_columns(args.output, "the leader's disk writes", document, columns);
    Ok(())
}

async fn waits(mut args: ClusterArgs) -> Result<(), BenchError> {
    let root = mon_client::stock::root_of(args.peer_release)?;
    let mut temporary = provide_disposable(&mut args)?;
    let progress = report::progress(args.output, waits::TICKS * args.cluster_count());
    let mut results = Vec::new();
    for which in args.sources() {
        let subject = args.open_cluster(which)?;
        progress.set_prefix(subject.name.clone());
        wait_for_quorum(&subject.target).await?;
        results.push((subject.name, waits::measure(&subject.target, &root, &progress).await?));
        // Its monitors must not take CPU time from the peer.
        drop(temporary.take());
    }
    progress.finish_and_clear();
    let columns = results.iter().map(|(name, figures)| (name.as_str(), figures.clone())).collect();
    let document = serde_json::json!({"operation": "waits", "release": args.peer_release});
    osds::print_columns(args.output, &format!("Ceph {} daemons", args.peer_release), document, columns);
    Ok(())
}

#[derive(Debug, Clone, Copy)]
enum ClusterSource {
    Conf,
    Peer,
}

impl ClusterArgs {
    fn sources(&self) -> impl Iterator<Item = ClusterSource> + use<> {
        [
            self.conf.is_some().then_some(ClusterSource::Conf),
            (self.peer == Some(Peer::Ceph)).then_some(ClusterSource::Peer),
        ]
        .into_iter()
        .flatten()
    }

    fn cluster_count(&self) -> u64 {
        u64::from(self.conf.is_some()) + u64::from(self.peer.is_some())
    }

    fn open_cluster(&self, which: ClusterSource) -> Result<BenchCluster, BenchError> {
        let (name, conf, keyring, keeper) = match (which, &self.conf) {
            (ClusterSource::Conf, Some(conf)) => {
                let keeper = Restarter::Conf(conf.clone());
                ("measured".to_owned(), conf.clone(), self.keyring.clone(), keeper)
            }
            (ClusterSource::Conf, None) | (ClusterSource::Peer, _) => {
                let trio = StockTrio::start(self.peer_release)?;
                let (conf, keyring) = (trio.conf(), trio.keyring());
                (format!("ceph {}", self.peer_release), conf, Some(keyring), Restarter::CephMon(trio))
            }
        };
        let mut target = Target::from_conf(&conf, self.name.clone(), keyring.as_deref())?;
        target.modes = match self.mode {
            ModeArg::Secure => vec![Mode::Secure],
            ModeArg::Crc => vec![Mode::Crc],
        };
        Ok(BenchCluster { name, target, restarter: keeper })
    }
}

/// Timeout for all monitors to join the quorum. Freshly started ceph-mon daemons need up to 20 s.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until all monitors are in the quorum, so that elections only happen where they are being measured.
async fn wait_for_quorum(target: &Target) -> Result<(), BenchError> {
    let client = Client::open(Target { open_timeout: QUORUM_TIMEOUT, ..target.clone() }).await?;
    let started = tokio::time::Instant::now();
    let mut tries = tokio::time::interval(Duration::from_millis(50));
    while started.elapsed() < QUORUM_TIMEOUT {
        tries.tick().await;
        if failover::Quorum::query(&client).await?.is_complete() {
            return Ok(());
        }
    }
    Err(BenchError::NoQuorum(QUORUM_TIMEOUT))
}
