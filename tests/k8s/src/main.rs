//! Tests of the operator on real Kubernetes: a cluster in network namespaces, and scenarios. `cargo xtask k8s`
//! builds the prerequisites and runs this.
//!
//! If `KUBECONFIG` is set, the cluster that it names is used instead of the local lab.

mod cluster;
mod csi;
mod demo;
mod kube;
mod lab;
mod load;
mod runner;
mod scenario;
mod storage;
mod timings;
mod world;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use clap::{Parser, Subcommand};

use crate::kube::Kube;
use crate::lab::Lab;
use crate::runner::{Results, Selection};
use crate::timings::Timings;
use crate::world::World;

#[derive(Parser)]
#[command(
    name = "cargo xtask k8s",
    about = "Run a real Kubernetes cluster on this machine, and the operator's scenarios on it",
    after_help = "Examples:\n  \
        cargo xtask k8s up\n  \
        cargo xtask k8s kubectl get pods -A\n  \
        cargo xtask k8s down"
)]
struct Arguments {
    #[command(flatten)]
    places: Places,
    #[command(subcommand)]
    command: Command,
}

/// Paths of the artifacts that `cargo xtask` has built.
#[derive(clap::Args, Debug, Clone)]
pub(crate) struct Places {
    /// Directory with the Kubernetes binaries.
    #[arg(long, hide = true)]
    programs: PathBuf,
    /// Path of the Ceph root with the CLI. The roots of the other releases are beside it.
    #[arg(long, hide = true)]
    stock: PathBuf,
    /// Directory with kubectl-moncluster.
    #[arg(long, hide = true)]
    plugins: PathBuf,
    /// The container image.
    #[arg(long, hide = true)]
    image: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Command {
    /// Start a new cluster on this machine.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s up\n  \
        cargo xtask k8s up --nodes 3")]
    Up {
        /// Number of nodes.
        #[arg(long, default_value_t = NODES)]
        nodes: usize,
    },
    /// Stop the cluster and remove its files.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s down")]
    Down,
    /// Show the cluster's nodes and pods.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s status")]
    Status,
    /// Kill a node: disconnect it and kill all its processes.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s node-kill n2")]
    NodeKill {
        /// The node: n1, n2, ...
        node: String,
    },
    /// Restart a killed node.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s node-return n2")]
    NodeReturn {
        /// The node: n1, n2, ...
        node: String,
    },
    /// Disconnect a node from the network. Its processes keep running.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s partition n3")]
    Partition {
        /// The node: n1, n2, ...
        node: String,
    },
    /// Reconnect a partitioned node.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s heal n3")]
    Heal {
        /// The node: n1, n2, ...
        node: String,
    },
    /// Run the scenarios on a new cluster, which is removed afterwards unless `KEEP=1` is set.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s test\n  \
        cargo xtask k8s test --exclude storage  all but those\n  \
        KEEP=1 cargo xtask k8s test drain       scenarios whose name contains 'drain'")]
    Test {
        /// Run only the scenarios whose name contains one of these comma-separated words.
        #[arg(default_value = "")]
        filter: String,
        /// Leave out the scenarios whose name contains one of these comma-separated words.
        #[arg(long, value_delimiter = ',')]
        exclude: Vec<String>,
        /// Print the names of the selected scenarios, and run none.
        #[arg(long)]
        list: bool,
        /// Seed of the events of the scenario bare::year.
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Number of the events of the scenario bare::year. The first twelve are all of different kinds.
        #[arg(long, default_value_t = 12)]
        events: usize,
    },
    /// Run a demo of the operator on a new cluster (`KEEP=1` leaves it up), or on the one that KUBECONFIG names.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s demo")]
    Demo,
    /// Run kubectl as the administrator, with the moncluster plugin.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s kubectl get pods -A\n  \
        cargo xtask k8s kubectl moncluster status")]
    Kubectl {
        /// Arguments for kubectl.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Enforce NetworkPolicies. `up` starts this.
    #[command(hide = true, after_help = "Examples:\n  cargo xtask k8s enforce-policies")]
    EnforcePolicies,
    /// Run helm as the administrator.
    #[command(after_help = "Examples:\n  \
        cargo xtask k8s helm list -A")]
    Helm {
        /// Arguments for helm.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
}

/// Default number of nodes, enough for the largest cluster of the scenarios.
const NODES: usize = 5;

fn main() -> ExitCode {
    let Arguments { places, command } = Arguments::parse();
    match run(&places, command) {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(places: &Places, command: Command) -> Result<ExitCode> {
    let kube = Kube::from_env(places)?;
    match command {
        Command::Up { nodes } => {
            let lab = require_lab(&kube)?;
            if let Some(obstacle) = lab.unavailable_reason() {
                bail!("cannot run Kubernetes here: {obstacle}");
            }
            let _lock = lab.lock()?;
            lab.up(nodes, &kube.images()?)?;
            status(&kube)?;
            println!(
                "cargo xtask k8s kubectl ...   or   nsenter --net=/run/netns/mcl-ctl with KUBECONFIG={}",
                lab.kubeconfig().display()
            );
        }
        Command::Down => {
            let lab = require_lab(&kube)?;
            let _lock = lab.lock()?;
            lab.down()?;
        }
        Command::Status => status(&kube)?,
        Command::NodeKill { node } => require_lab(&kube)?.kill_node(lab::node_number(&node)?)?,
        Command::NodeReturn { node } => require_lab(&kube)?.restart_node(lab::node_number(&node)?)?,
        Command::Partition { node } => require_lab(&kube)?.disconnect(lab::node_number(&node)?)?,
        Command::Heal { node } => require_lab(&kube)?.reconnect(lab::node_number(&node)?)?,
        Command::Test { filter, exclude, list: true, .. } => {
            Selection { filter, exclude }.scenarios().for_each(|scenario| println!("{}", scenario.name));
        }
        Command::Test { filter, exclude, list: false, seed, events } => {
            let world =
                World { kube, timings: Timings::default(), ceph_root: places.stock.clone(), seed, events };
            return test(&world, &Selection { filter, exclude });
        }
        Command::EnforcePolicies => require_lab(&kube)?.enforce_policies(),
        Command::Demo => run_demo(&kube)?,
        Command::Kubectl { arguments } => return run_and_forward_exit_code(kube.kubectl().args(arguments)),
        Command::Helm { arguments } => return run_and_forward_exit_code(kube.helm().args(arguments)),
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs scenarios in new labs. With `KEEP`, the first ones use the running lab if that has their number of nodes.
fn test(world: &World, choice: &Selection) -> Result<ExitCode> {
    choice.check()?;
    let keep = std::env::var_os("KEEP").is_some();
    let mut results = Results::default();
    let Some(lab) = world.kube.lab() else {
        choice.scenarios().for_each(|scenario| results.run(world, scenario));
        return Ok(results.finish(world));
    };
    if let Some(obstacle) = lab.unavailable_reason() {
        runner::skip_all(&obstacle, choice);
        return Ok(ExitCode::SUCCESS);
    }
    let _lock = lab.lock()?;
    let all: Vec<_> = choice.scenarios().collect();
    for (index, scenarios) in
        all.chunk_by(|one, next| one.nodes == next.nodes && !next.needs_new_lab).enumerate()
    {
        let nodes = scenarios[0].nodes;
        if !keep || index > 0 || lab.nodes() != Some(nodes) {
            let start = std::time::Instant::now();
            lab.up(nodes, &world.kube.images()?)?;
            println!("started Kubernetes with {nodes} nodes: {:.0} s", start.elapsed().as_secs_f64());
        }
        // The thread stays in the namespace where this lab's Service addresses are routed.
        let run = || lab.enter().map(|()| scenarios.iter().for_each(|scenario| results.run(world, scenario)));
        std::thread::scope(|scope| scope.spawn(run).join().unwrap_or_else(|_| bail!("a scenario panicked")))?;
    }
    if !keep {
        lab.down()?;
    }
    Ok(results.finish(world))
}

fn run_demo(kube: &Kube) -> Result<()> {
    let Some(lab) = kube.lab() else { return demo::demo(kube) };
    if let Some(obstacle) = lab.unavailable_reason() {
        bail!("cannot run Kubernetes here: {obstacle}; set KUBECONFIG to use an existing cluster");
    }
    let has_ceph = kube.ceph_root(storage::SAMPLE_RELEASE).exists();
    ensure!(has_ceph, "no Ceph root for the image: run cargo xtask stock {}", storage::SAMPLE_RELEASE);
    let _lock = lab.lock()?;
    println!("starting Kubernetes with {NODES} nodes");
    lab.up(NODES, &kube.images()?)?;
    let shown = demo::demo(kube);
    if std::env::var_os("KEEP").is_none() {
        lab.down()?;
    }
    shown
}

fn require_lab(kube: &Kube) -> Result<&Lab> {
    kube.lab().context("this command changes only the local lab: unset KUBECONFIG")
}

fn status(kube: &Kube) -> Result<()> {
    for what in ["nodes", "pods"] {
        kube.kubectl().args(["get", what, "-A", "-o", "wide"]).status()?;
    }
    Ok(())
}

fn run_and_forward_exit_code(command: &mut std::process::Command) -> Result<ExitCode> {
    let status = command.status()?;
    Ok(ExitCode::from(u8::try_from(status.code().unwrap_or(1)).unwrap_or(1)))
}
