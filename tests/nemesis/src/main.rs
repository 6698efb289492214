//! Fault injection on real monitors. `cargo xtask nemesis` builds the prerequisites and runs this in its own
//! namespaces. docs/internals/testing.md describes a round and how to read a failure.

mod admin;
mod campaign;
mod cluster;
mod daemons;
mod delay;
mod disk;
mod fault;
mod load;
mod member;
mod network;
mod round;
mod thrash;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context, Result, ensure};
use clap::Parser;

use crate::campaign::{Campaign, Report};
use crate::cluster::Tools;
use crate::fault::Class;

#[derive(Parser)]
#[command(
    about = "Inject faults into real monitors and check the clients' histories.",
    after_help = "Examples:\n  \
        cargo xtask nemesis                        50 rounds\n  \
        cargo xtask nemesis --class clock          one class only\n  \
        cargo xtask nemesis --seed 17 --keep       the same faults again; keep the logs"
)]
struct Arguments {
    /// Path of the monitor binary.
    #[arg(long)]
    mon: PathBuf,
    /// Directory in which each run's directory is created.
    #[arg(long)]
    out: PathBuf,
    /// Number of rounds in which a fault must take effect, summed over all clusters.
    #[arg(long, default_value_t = 50)]
    rounds: u64,
    /// Seed that selects faults and victims. Default: a random one.
    #[arg(long)]
    seed: Option<u64>,
    /// Keep the run's directory even if nothing failed.
    #[arg(long)]
    keep: bool,
    /// Inject only faults of this class (kill, pause, partition, one-way, one-link, disk-full, disk-slow, disk-hung,
    /// clock, replace, power-cut, distant, all-slow). Can be repeated. Default: all but all-slow, which takes a
    /// minute.
    #[arg(long)]
    class: Vec<String>,
    /// Sizes of the clusters, which run in parallel.
    #[arg(long, value_delimiter = ',', default_values_t = [3, 5])]
    sizes: Vec<usize>,
    #[command(subcommand)]
    mode: Option<Mode>,
}

#[derive(clap::Subcommand)]
enum Mode {
    /// Inject faults into a whole Ceph cluster that serves checked I/O, with moncluster and ceph-mon.
    #[command(hide = true)]
    Thrash(thrash::Arguments),
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match run(&arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            println!("test nemesis ... FAILED\n    {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> Result<bool> {
    private_mounts()?;
    let seed = arguments.seed.unwrap_or_else(|| rand::random::<u32>().into());
    let classes = classes(&arguments.class)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let tools = Tools {
        mon: arguments.mon.canonicalize().context("--mon")?,
        faketime: faketime(),
        runtime: runtime.handle().clone(),
    };
    std::fs::create_dir_all(&arguments.out)?;
    if let Some(Mode::Thrash(thrash)) = &arguments.mode {
        return thrash::run(thrash, &arguments.out.canonicalize()?, &tools);
    }
    let folder = cluster::unused_folder(&arguments.out.canonicalize()?, &format!("seed-{seed}"));
    println!("    seed {seed}; again: cargo xtask nemesis --seed {seed} --rounds {}", arguments.rounds);
    let count = arguments.sizes.len() as u64;
    let campaigns: Vec<Campaign> = arguments
        .sizes
        .iter()
        .zip(0u8..)
        .map(|(size, number)| Campaign {
            size: *size,
            rounds: arguments.rounds / count + u64::from(u64::from(number) < arguments.rounds % count),
            seed: seed.wrapping_add(u64::from(number) << 32),
            classes: classes.clone(),
            number: number + 1,
        })
        .collect();
    let accounts: Vec<Report> = std::thread::scope(|scope| {
        let threads: Vec<_> = campaigns
            .iter()
            .map(|campaign| {
                let (folder, tools) = (folder.join(format!("{}-monitors", campaign.size)), &tools);
                scope.spawn(move || campaign::run(campaign, &folder, tools))
            })
            .collect();
        threads
            .into_iter()
            .map(|thread| {
                thread.join().unwrap_or_else(|_| Report {
                    failure: Some("the test itself panicked".into()),
                    ..Report::default()
                })
            })
            .collect()
    });
    Ok(report(arguments, &folder, &accounts))
}

fn report(arguments: &Arguments, folder: &Path, accounts: &[Report]) -> bool {
    let outlines: Vec<_> = accounts.iter().flat_map(|account| account.outlines.clone()).collect();
    println!("\n{}", campaign::table(&outlines));
    let counted = outlines.iter().filter(|outline| outline.fault.is_some()).count() as u64;
    let mut failures: Vec<String> = accounts.iter().filter_map(|account| account.failure.clone()).collect();
    if failures.is_empty() && counted < arguments.rounds {
        failures.push(format!("only {counted} of {} rounds happened", arguments.rounds));
    }
    let mut skipped: Vec<&String> = accounts.iter().flat_map(|account| &account.skipped).collect();
    skipped.sort();
    skipped.dedup();
    for reason in skipped {
        println!("test nemesis::{} ... skipped: {reason}", reason.split(':').next().unwrap_or_default());
    }
    for failure in &failures {
        println!("test nemesis ... FAILED\n    {failure}");
    }
    if failures.is_empty() {
        println!("test nemesis::{counted}_rounds ... ok");
        if arguments.keep {
            println!("    kept in {}", folder.display());
        } else if let Err(error) = std::fs::remove_dir_all(folder) {
            println!("    cannot remove {}: {error}", folder.display());
        }
    }
    failures.is_empty()
}

fn classes(names: &[String]) -> Result<Vec<Class>> {
    if names.is_empty() {
        return Ok(Class::NEMESIS.into_iter().filter(|class| *class != Class::AllSlow).collect());
    }
    let find = |name: &String| Class::NEMESIS.into_iter().find(|class| class.to_string() == *name);
    names.iter().map(|name| find(name).with_context(|| format!("unknown fault class {name}"))).collect()
}

/// Mounts private file systems that vanish with this process, for network namespace names and libfaketime's shared
/// memory.
fn private_mounts() -> Result<()> {
    // A process that cannot inspect PID 1 is in a user namespace, which has its own network.
    if let Ok(first) = std::fs::read_link("/proc/1/ns/net") {
        ensure!(
            first != std::fs::read_link("/proc/self/ns/net")?,
            "this must run in a network namespace of its own: use cargo xtask nemesis"
        );
    }
    for place in ["/run", "/dev/shm"] {
        let status = Command::new("mount").args(["-t", "tmpfs", "tmpfs", place]).status().context("mount")?;
        ensure!(status.success(), "cannot mount on {place}: use cargo xtask nemesis");
    }
    std::fs::create_dir_all("/run/netns").context("/run/netns")
}

/// Returns the path of libfaketime from Debian's package, if it is installed.
fn faketime() -> Option<PathBuf> {
    let folder = format!("/usr/lib/{}-linux-gnu/faketime", std::env::consts::ARCH);
    let library = Path::new(&folder).join("libfaketimeMT.so.1");
    library.exists().then_some(library)
}
