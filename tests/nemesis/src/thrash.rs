//! The thrash: faults in a whole Ceph cluster that serves checked I/O. `cargo xtask thrash` runs it, and
//! docs/internals/testing.md describes it.

mod attach;
mod churn;
mod clients;
mod compare;
mod crowd;
mod daemon_fault;
mod doctor;
mod drill;
mod fencing;
mod gateways;
mod host;
mod isolation;
mod mixed;
mod probe;
mod recorder;
mod round;
mod verify;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use mon_interop::ceph_root::CephRoot;

use crate::cluster::{Plan, Tools, mount, unused_folder};
use crate::disk::FileSystem;
use crate::fault::Class;

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    cargo xtask thrash                                 both parts on Ceph 20, 25 minutes\n  \
    cargo xtask thrash --part mixed --release 16       only the random faults\n  \
    cargo xtask thrash --part compare --fault disk-hung\n  \
    cargo xtask thrash --part host --runs 1            the stalls when a host dies, 8 minutes\n  \
    cargo xtask thrash --part host-load --seconds 1800\n  \
    cargo xtask thrash --part drill --release 18       one disaster drill\n  \
    cargo xtask thrash --part fencing --state low-disk,pause --quorum native\n  \
    cargo xtask thrash --stretch --seed 17 --keep")]
pub(crate) struct Arguments {
    /// Directory with the Ceph roots.
    #[arg(long, hide = true)]
    stock: PathBuf,
    /// Ceph release: 16, 18 or 20.
    #[arg(long, default_value_t = 20)]
    release: u8,
    /// Run only this part. Default: mixed and compare.
    #[arg(long)]
    part: Option<Part>,
    /// Seed that selects faults, victims and programs. Default: a random one.
    #[arg(long)]
    seed: Option<u64>,
    /// Duration of the mixed part's faults, and of host-load, in seconds.
    #[arg(long, default_value_t = 600)]
    seconds: u64,
    /// Number of rounds of the mixed part, instead of a duration; or of faults in the part doctor (default: 40).
    #[arg(long, conflicts_with = "seconds")]
    rounds: Option<usize>,
    /// Number of runs of the parts host and host-domains for each configuration.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=20))]
    runs: u8,
    /// Number of clients, and of old OSD maps, in the part isolation.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(3000..=20_000))]
    size: u32,
    /// Run five monitors in stretch mode, instead of three.
    #[arg(long)]
    stretch: bool,
    /// Inject only these monitor faults. Default: all up to site-link. The later ones are only for the nemesis.
    #[arg(long, value_delimiter = ',')]
    fault: Vec<Class>,
    /// Run the part fencing only in these states of the monitors. Default: all.
    #[arg(long, value_delimiter = ',')]
    state: Vec<fencing::State>,
    /// Run the part fencing only in these quorums. Default: all.
    #[arg(long, value_delimiter = ',')]
    quorum: Vec<fencing::Quorum>,
    /// Keep the logs and stores even if nothing failed.
    #[arg(long)]
    keep: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Part {
    /// Random faults, while the monitors switch between moncluster and ceph-mon.
    Mixed,
    /// Each fault once in a moncluster quorum and in a ceph-mon quorum, with the times until service resumes.
    Compare,
    /// The stalls when a host dies, with and without `mon_host_failure_timeout`, and with default and tuned ceph-mon.
    Host,
    /// Pauses, packet loss and partitions with `mon_host_failure_timeout`: no false verdict, no stale read; fencing.
    HostGuards,
    /// A host of a degraded cluster, a rack and a site die: the stalls with `mon_host_failure_timeout` and with ceph-mon.
    HostDomains,
    /// Saturated OSDs with and without `mon_host_failure_timeout`: verdicts, laggy PGs, throughput and latency.
    HostLoad,
    /// How long a bystander waits beside dead clients, a greedy client and background work, also with ceph-mon.
    Isolation,
    /// The disaster drill: one to three losses of the quorum, recovered by the guides with mistakes. No data may be lost.
    Drill,
    /// Paused CephFS and RBD clients are fenced in each state of the monitors. They must not overwrite newer data.
    Fencing,
    /// `mon doctor` must name the OSD that stalls I/O in random faults, and blame none without a fault.
    Doctor,
}

/// `ceph_test_rados` is not in Debian's packages of earlier releases. That of this release also tests them.
const CHECKER_RELEASE_MIN: u8 = 18;

/// Runs the selected parts. Returns whether all passed.
pub(crate) fn run(arguments: &Arguments, out: &Path, tools: &Tools) -> Result<bool> {
    let Arguments { release, stretch, .. } = *arguments;
    let seed = arguments.seed.unwrap_or_else(|| rand::random::<u32>().into());
    let faults = Class::of_thrash(&arguments.fault, stretch)?;
    // The chroots see /run and all later mounts below it, so one ceph.conf serves both programs.
    mount(&["--make-shared"], Path::new("/run"))?;
    let ceph_root = mount_root(&arguments.stock, release)?;
    let checker_root = match release < CHECKER_RELEASE_MIN {
        true => mount_root(&arguments.stock, CHECKER_RELEASE_MIN)?,
        false => ceph_root.clone(),
    };
    let mut passed = true;
    for part in arguments.part.map_or_else(|| vec![Part::Mixed, Part::Compare], |only| vec![only]) {
        let name = format!("{part:?}").to_lowercase();
        ensure!(!stretch || matches!(part, Part::Mixed | Part::Compare), "this part has no stretch mode");
        let name = format!("{name}{}::{release}", if stretch { "_stretch" } else { "" });
        let folder = unused_folder(out, &format!("{}-seed-{seed}", name.replace("::", "-")));
        println!("    {name}, seed {seed}");
        let plan = Plan {
            folder: &folder,
            ceph_root: Some(&ceph_root),
            size: if stretch { 5 } else { 3 },
            tools,
            stretch,
            for_kernel: part == Part::Host,
            file_system: if part == Part::Isolation { FileSystem::Large } else { FileSystem::Journaled },
        };
        let result = match part {
            Part::Mixed => mixed::run(plan, &checker_root, &faults, arguments, seed),
            Part::Compare => compare::run(plan, &faults, seed),
            Part::Isolation => isolation::run(plan, arguments.size),
            Part::Doctor => doctor::run(plan, arguments.rounds.unwrap_or(40), seed),
            Part::Drill => drill::run(plan, seed),
            Part::Fencing => fencing::run(plan, &arguments.state, &arguments.quorum),
            Part::Host => host::stalls::run(plan, arguments.runs),
            Part::HostGuards => host::guards::run(plan),
            Part::HostDomains => host::domains::run(plan, arguments.runs),
            Part::HostLoad => host::load::run(plan, Duration::from_secs(arguments.seconds)),
        };
        match &result {
            Ok(()) => println!("test thrash::{name} ... ok"),
            Err(error) => println!("test thrash::{name} ... FAILED\n    {error:#}"),
        }
        match result.is_ok() && !arguments.keep {
            true => fs::remove_dir_all(&folder)?,
            false => println!("    logs and the monitors' disk images are in {}", folder.display()),
        }
        passed &= result.is_ok();
    }
    Ok(passed)
}

/// Mounts what daemons need into a Ceph root, in this process's mount namespace only.
fn mount_root(stock: &Path, release: u8) -> Result<CephRoot> {
    let ceph_root = CephRoot::find(stock, release).map_err(|why| anyhow!(why))?;
    let root = stock.join(release.to_string());
    mount(&["-t", "proc", "proc"], &root.join("proc"))?;
    mount(&["--rbind", "/dev"], &root.join("dev"))?;
    mount(&["--rbind", "/run"], &root.join("run"))?;
    Ok(ceph_root)
}
