//! The part fencing: a paused client loses its CephFS caps and its RBD lock, and wakes up after another client has
//! written. The newer data must survive in every state of the monitors, and in every kind of quorum.

mod flood;
mod pair;
mod pause;
mod round;
mod sessions;
mod state;

use std::fmt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use serde_json::{Value, json};

use self::round::Blocklisting;
pub(super) use self::state::State;
use super::daemon_fault::active_mds;
use super::verify;
use crate::admin;
use crate::cluster::{Cluster, Kind, Plan};
use crate::daemons::{FILE_SYSTEM, REPLICATED};

/// The MDS and librbd give up on a paused client within seconds. The MDS never counts as laggy, because it would then
/// evict nobody. Daemons and clients find a monitor again quickly. The Paxos log is trimmed early, so a sync is a
/// full one. ceph-mon does not compact after each trim, which would change the free space of a low disk.
const SETTINGS: &str = "\
    osd pool default size = 2\n\
    osd pool default min size = 1\n\
    osd pool default read lease ratio = 0.3\n\
    osd client watch timeout = 4\n\
    objecter tick interval = 1\n\
    mds tick interval = 1\n\
    mds beacon grace = 600\n\
    defer client eviction on laggy osds = false\n\
    paxos min = 20\n\
    paxos trim min = 10\n\
    mon compact on trim = false\n\
    mon tick interval = 1\n\
    mon client hunt interval = 1\n\
    mon client hunt interval max multiple = 1\n";

/// Timeout for a daemon to reply or to react. A busy machine can stall all disks for several seconds.
const REPLY_TIMEOUT: Duration = Duration::from_secs(60);
const OSDS: usize = 2;
const MDS: &str = "mds.x";

/// The programs of the three monitors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Quorum {
    /// All monitors run moncluster.
    Native,
    /// moncluster leads two ceph-mons.
    MonclusterLeads,
    /// A ceph-mon leads two monclusters.
    CephMonLeads,
}

/// Runs the named states in the named quorums. An empty list selects all.
pub(super) fn run(plan: Plan<'_>, states: &[State], quorums: &[Quorum]) -> Result<()> {
    let states = if states.is_empty() { State::value_variants() } else { states };
    let quorums = if quorums.is_empty() { Quorum::value_variants() } else { quorums };
    let states_of = |quorum: Quorum| states.iter().copied().filter(move |state| state.occurs_in(quorum));
    ensure!(
        quorums.iter().any(|quorum| states_of(*quorum).count() > 0),
        "only a native quorum pauses: add native to --quorum"
    );
    let started = Instant::now();
    let note = |name: &str, outcome: &round::Outcome| {
        println!("    {:>4} s: {name:<36}{outcome}", started.elapsed().as_secs());
    };
    let mut cluster = create_cluster(plan, states)?;

    // This shows that the paused clients do write their old data, and that the check finds it.
    let control = round::run(&mut cluster, "control", None, Blocklisting::Off).context("the control")?;
    note("control, without blocklisting", &control);
    ensure!(control.is_all_overwritten(), "without blocklisting, the paused clients must overwrite all data");

    let mut losses = Vec::new();
    for quorum in quorums {
        for state in states_of(*quorum) {
            let name = format!("{quorum}.{state}");
            quorum.form(&mut cluster).with_context(|| format!("before {name}"))?;
            let outcome =
                round::run(&mut cluster, &name, Some(state), Blocklisting::On).context(name.clone())?;
            note(&name, &outcome);
            losses.extend((!outcome.is_intact()).then_some(name));
        }
    }
    ensure!(
        losses.is_empty(),
        "a client that had lost its caps or lock overwrote data: {}",
        losses.join(", ")
    );
    verify::check_logs(&cluster)
}

/// Creates a cluster with two OSDs and an MDS. It has no manager, which no eviction involves.
fn create_cluster(plan: Plan<'_>, states: &[State]) -> Result<Cluster> {
    let settings = format!("{SETTINGS}{}{}", flood::settings(), sessions::settings());
    let mut cluster = Cluster::create(plan, 1, Kind::Moncluster, &settings)?;
    if states.contains(&State::ClockJump) {
        let library = plan.tools.faketime.clone();
        cluster.faketime = Some(library.context("clock-jump needs libfaketime: install faketime")?);
        cluster.restart_as(cluster.kinds())?;
    }
    states.iter().try_for_each(|state| state.populate(&cluster.admin))?;
    (0..OSDS).try_for_each(|id| cluster.add_osd(id, cluster.osd_slot(id)))?;
    cluster.wait_for("the OSDs to boot", ensure_osds_up)?;
    for pool in [REPLICATED, "metadata", "files"] {
        cluster.admin.run(&json!({"prefix": "osd pool create", "pool": pool, "pg_num": 1}))?;
    }
    cluster
        .admin
        .run(&json!({"prefix": "fs new", "fs_name": FILE_SYSTEM, "metadata": "metadata", "data": "files"}))?;
    cluster.add_manager_or_mds(MDS, cluster.client_slot())?;
    cluster.wait_for("the MDS", active_mds)?;
    Ok(cluster)
}

/// Runs a command on a daemon's admin socket.
fn ask(cluster: &Cluster, daemon: &str, command: &Value) -> Result<Vec<u8>> {
    let socket = cluster.folder.join(format!("{daemon}.asok"));
    admin::ask_within(REPLY_TIMEOUT, &socket, command).with_context(|| format!("{daemon}: {command}"))
}

fn ask_monitor(cluster: &Cluster, index: usize, command: &Value) -> Result<Vec<u8>> {
    ask(cluster, &cluster.monitors[index].process.name, command)
}

fn ensure_osds_up(cluster: &Cluster) -> Result<()> {
    let stat = cluster.admin.json("osd stat")?;
    ensure!(stat["num_up_osds"] == OSDS, "{stat}");
    Ok(())
}

impl Quorum {
    /// Restarts the monitors unless they run these programs, and checks which program leads.
    fn form(self, cluster: &mut Cluster) -> Result<()> {
        use Kind::{CephMon, Moncluster};
        let kinds = match self {
            Self::Native => [Moncluster; 3],
            Self::MonclusterLeads => [Moncluster, CephMon, CephMon],
            Self::CephMonLeads => [CephMon, Moncluster, Moncluster],
        };
        if cluster.kinds() != kinds {
            cluster.restart_as(kinds.into())?;
        }
        let leader = cluster.wait_for_quorum()?;
        ensure!(kinds[leader] == kinds[0], "{} leads", cluster.describe(leader));
        Ok(())
    }
}

impl fmt::Display for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}
