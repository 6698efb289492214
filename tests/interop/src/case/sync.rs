//! Full and recent store sync between ceph-mon and moncluster, in both directions.
//!
//! Few Paxos values are kept. A monitor that misses more than those needs a full sync. One that misses more than
//! `paxos_max_join_drift` copies only the values that it lacks.

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;

use crate::case::mixed::{QUICK, ceph_via, check_logs, form_quorum, write_many};
use crate::case::peon::MONCLUSTER_PEON;
use crate::cluster::{Cluster, Kind};
use crate::outcome::RunOutcome;
use crate::runner::World;

/// At debug level 10, ceph-mon logs which kind of sync it starts.
const FEW_VALUES: &str = "paxos min = 40\npaxos trim min = 5\npaxos trim max = 100\n\
                          paxos max join drift = 3\ndebug mon = 10\n";
/// More writes than Paxos values are kept.
const MANY: usize = 50;
/// More writes than the drift, but fewer than are kept (ceph-mon commits two values per write, one for its log
/// line, and several per election).
const SOME: usize = 5;

/// moncluster syncs from two ceph-mon daemons.
pub(crate) fn from_ceph_mon(world: &World) -> Result<()> {
    let cluster = form_quorum(world, MONCLUSTER_PEON, &["a", "b"], &[FEW_VALUES, QUICK].concat())?;
    both_kinds(cluster, [["Full sync", "from"], ["Recent sync", "from"]])
}

/// A ceph-mon syncs from two moncluster monitors.
pub(crate) fn to_ceph_mon(world: &World) -> Result<()> {
    let mons = &[("a", Kind::Moncluster), ("b", Kind::Moncluster), ("c", Kind::CephMon)];
    let cluster = form_quorum(world, mons, &["a", "b"], &[FEW_VALUES, QUICK].concat())?;
    both_kinds(cluster, [["sync_start", "full"], ["sync_start", "recent"]])
}

/// A ceph-mon misses a monmap and many values while it calls elections, as in a netsplit. It must learn that monmap
/// from an election message: otherwise its election timer keeps running, and it aborts in a sync that outlasts it.
pub(crate) fn after_an_election(world: &World) -> Result<()> {
    let mons = &[("a", Kind::Moncluster), ("b", Kind::Moncluster), ("c", Kind::CephMon)];
    let mut cluster = form_quorum(world, mons, &["a", "b"], &[FEW_VALUES, QUICK].concat())?;
    ["a", "b"].iter().try_for_each(|name| cluster.signal(name, Signal::STOP))?;
    let socket = cluster.chroot_path("c.asok").display().to_string();
    // The lease may time out first, which leaves the monitor probing. This command starts an election in any state.
    cluster.ceph(&["daemon", &socket, "quorum", "enter"])?.ok()?;
    cluster.signal("c", Signal::STOP)?;
    for name in ["a", "b"] {
        cluster.stop(name, Signal::KILL)?;
    }
    ["a", "b"].iter().try_for_each(|name| cluster.start(name))?;
    cluster.wait_until_in_quorum("a")?;
    ceph_via(&cluster, "a", &["mon", "set_location", "a", "rack=1"])?.ok()?;
    write_many(&cluster, "missed", MANY)?;
    let before = cluster.log("c").len();
    cluster.signal("c", Signal::CONT)?;
    cluster.wait_until_in_quorum("c")?;
    let log = cluster.log("c").split_off(before);
    let (election, _) = log.split_once("sync_start").context("mon.c did not sync")?;
    ensure!(election.contains("has newer monmap epoch"), "no election message had the monmap:\n{election}");
    ceph_via(&cluster, "c", &["config-key", "get", "missed/0"])?.prints("x")?.ok()?;
    check_logs(&cluster)
}

/// The last monitor loses its store and returns; then it misses only a few writes; then it is forced to sync.
/// `marks` are the words that it logs when it starts each kind of sync.
fn both_kinds(mut cluster: Cluster, marks: [[&str; 2]; 2]) -> Result<()> {
    let begun = |cluster: &Cluster, mark: [&str; 2]| {
        cluster.log("c").lines().filter(|line| mark.iter().all(|word| line.contains(word))).count()
    };
    for (mark, count, key, wipe) in [(marks[0], MANY, "many", true), (marks[1], SOME, "some", false)] {
        cluster.stop("c", Signal::KILL)?;
        write_many(&cluster, key, count)?;
        if wipe {
            cluster.wipe("c")?;
        }
        let before = begun(&cluster, mark);
        cluster.start("c")?;
        cluster.wait_until_in_quorum("c")?;
        cluster.wait_for_quorum(&["a", "b", "c"])?;
        ensure!(begun(&cluster, mark) > before, "mon.c never logged {mark:?}:\n{}", cluster.log_tails());
        for number in [0, count - 1] {
            ceph_via(&cluster, "c", &["config-key", "get", &format!("{key}/{number}")])?.prints("x")?.ok()?;
        }
    }
    cluster.stop("c", Signal::KILL)?;
    write_many(&cluster, "one", 1)?;
    let before = begun(&cluster, marks[0]);
    cluster.start_with("c", &["--force-sync", "--yes-i-really-mean-it"])?;
    cluster.wait_until_in_quorum("c")?;
    cluster.wait_for_quorum(&["a", "b", "c"])?;
    ensure!(
        begun(&cluster, marks[0]) > before,
        "--force-sync started no full sync:\n{}",
        cluster.log_tails()
    );
    check_logs(&cluster)?;
    check_stores(&mut cluster)
}

/// Checks that all stores hold the same keys, values and maps.
fn check_stores(cluster: &mut Cluster) -> Result<()> {
    // Once all have seen a last write, everything committed before it is in every store.
    cluster.ceph(&["config-key", "set", "last", "of all"])?.ok()?;
    for name in ["a", "b", "c"] {
        ceph_via(cluster, name, &["config-key", "get", "last"])?.prints("of all")?.ok()?;
    }
    // Kill all at once, so that no survivor holds an election and logs it.
    ["a", "b", "c"].iter().try_for_each(|name| cluster.signal(name, Signal::KILL))?;
    for name in ["a", "b", "c"] {
        cluster.reap(name)?;
    }
    for prefix in ["mon_config_key", "auth", "monmap"] {
        let sums = ["a", "b", "c"].map(|name| {
            let mut tool = cluster.ceph_root.tool("ceph-kvstore-tool");
            tool.arg("rocksdb").arg(cluster.chroot_path(&format!("mon.{name}")).join("store.db"));
            RunOutcome::run(tool.args(["list-crc", prefix]), "")?.ok()
        });
        let [a, b, c] = sums;
        let (a, b, c) = (a?, b?, c?);
        ensure!(a.lines().count() > 1, "nothing under {prefix}: {a}");
        for (name, other) in [("b", &b), ("c", &c)] {
            ensure!(*other == a, "{prefix} differs\n--- mon.a\n{a}\n--- mon.{name}\n{other}");
        }
    }
    Ok(())
}
