//! The second tier of tests (`make test-system`): a fixed list with real Ceph, real faults and real Kubernetes. CI
//! runs it after `make test`. `make soak` runs the cases, fault classes and scenarios that are not listed here.

use anyhow::{Result, ensure};

use crate::gate::{self, SYSTEM_TIER};
use crate::k8s::Lab;
use crate::report::{Report, Track};
use crate::{chart, disk_space, interop, k8s, native, nemesis, sim, stock};

/// Cargo tests that need no root, but do not fit in the budget of `make test`.
pub(crate) const LONG_TESTS: &[&str] = &[
    // `operator/controller/tests/crash_points.rs`: the tests that run a whole group of scenarios.
    "backups_are_taken_and_restored",
    "changes_keep_redundancy",
    "chart_role_has_no_unused_permission",
    "clusters_hibernate_and_wake",
    "external_voters_are_kept",
    "foreign_objects_are_tolerated_and_untouched",
    "members_are_exposed_externally",
    "members_are_replaced_on_their_own_nodes",
    "msgr1_release_and_keys_change",
    "replacements_that_keep_failing_stop_until_one_is_requested",
    "typos_in_storage_and_placement_stop_no_pod",
    "typos_that_stop_a_pod_are_rolled_back",
    // `operator/plan/tests/model.rs`: the largest searches.
    "members_move_to_other_nodes_and_classes",
    "three_to_five_and_back",
    "three_with_hard_faults",
    "three_with_soft_faults",
    "typos_in_placement_and_storage",
    // `monitor/types/tests/messages.rs`
    "truncation_at_every_byte_is_an_error",
];

/// Cases of `tests/interop/src/case.rs`. One without `::RELEASE` runs against all its releases.
const INTEROP: &[&str] = &[
    // Mixed quorums.
    "leader::serves_ceph_mon_peons",
    "leader::dies_and_returns",
    "leader::changes_membership::20",
    "leader::waits_for_old_leases::18",
    "peon::votes_and_forwards::20",
    "peon::survives_the_leader::16",
    "peon::catches_up::18",
    "sync::from_ceph_mon::16",
    "sync::after_an_election::18",
    "sync::to_ceph_mon::20",
    "succession::trims_leave_full_copies",
    "succession::peons_apply_incrementals::20",
    // Takeover and rollback.
    "migration::there_and_back",
    "store::ceph_mon_takes_over",
    "takeover::is_checked::18",
    "gateways::survive_takeover_and_rollback",
    // Steps that once showed a difference from ceph-mon.
    "differ::regressions",
    "differ::live_regressions::20",
];

/// Fault classes of `tests/nemesis/src/fault.rs`. Each gets one round, on three monitors.
const NEMESIS: &[&str] = &[
    "kill",
    "pause",
    "partition",
    "one-way",
    "one-link",
    "disk-full",
    "disk-slow",
    "disk-hung",
    "clock",
    "replace",
    "power-cut",
    "distant",
];
const NEMESIS_SEED: &str = "1";

/// Arguments of a short mixed thrash, with one round of each fault, and of fencing on low disks.
const THRASH: [&str; 2] = [
    "--part mixed --release 18 --seed 1 --rounds 4 --fault kill,force-sync,power-cut,disk-failed",
    "--part fencing --release 18 --seed 1 --state low-disk --quorum native",
];

/// Scenarios of `tests/k8s/src/scenario.rs`.
const KUBERNETES: &[&str] = &["bare::chart_and_ceph_s", "bare::store_lost"];

/// The programs of these suites. One command builds them all.
const PROGRAMS: [&str; 6] =
    ["mon", "mon-interop", "mon-nemesis", "moncluster-k8s", "moncluster-operator", "kubectl-moncluster"];

/// A suite of the tier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Suite {
    /// The cargo tests that `make test` leaves out: the longest ones, and those in modules named `system_tier`.
    Unit,
    /// At least 200 seeds of each mode of the simulator.
    Sim,
    /// The monitor beside Ceph 16, 18 and 20.
    Interop,
    /// Faults in real monitors.
    Nemesis,
    /// Faults in a whole Ceph cluster, whose monitors switch between moncluster and ceph-mon.
    Thrash,
    /// The chart, and the operator on Kubernetes.
    Kubernetes,
}

/// Runs the given suites, or all if none is given.
pub(crate) fn test(suites: &[Suite], report: &mut Report) -> Result<()> {
    report.forbid_skips();
    ensure!(rustix::process::geteuid().is_root(), "the system tests need root; `make test` does not");
    disk_space::ensure()?;
    native::require_for_system_tests(report)?;
    let has = |suite| suites.is_empty() || suites.contains(&suite);
    // Download, compile and run the long tests first, because daemons with timeouts must not compete with them.
    let mut tracks: Vec<Track<'_>> = vec![
        (
            "ceph",
            Box::new(|report| {
                stock::provide(&stock::RELEASES, report).and_then(|()| stock::provide_checker(18))
            }),
        ),
        (
            "build",
            Box::new(|report| {
                let is_built = report.step("the programs", &mut gate::build(&PROGRAMS));
                if is_built && has(Suite::Unit) && gate::build_tests(&[], report) {
                    gate::cargo_test("long tests", &[&["--tests", "--"], LONG_TESTS].concat(), &[], report);
                }
                Ok(())
            }),
        ),
    ];
    if has(Suite::Sim) {
        tracks.push((
            "simulator",
            Box::new(|report| {
                sim::build(report);
                Ok(())
            }),
        ));
    }
    if has(Suite::Kubernetes) {
        tracks.push((
            "kubernetes",
            Box::new(|report| k8s::provide(report).and_then(|()| chart::chart(false, report))),
        ));
    }
    report.in_parallel(tracks);
    if report.failed() {
        return Ok(());
    }
    // The interop cases and the thrash mostly wait for ceph-mon's timeouts, so the other suites run beside them, one at
    // a time. The simulator gets the CPU time that they leave.
    let run = |track: &'static [Suite]| {
        move |report: &mut Report| {
            track.iter().filter(|suite| has(**suite)).try_for_each(|suite| run_suite(*suite, report))
        }
    };
    report.in_parallel(vec![
        ("ceph", Box::new(run(&[Suite::Interop]))),
        ("thrash", Box::new(run(&[Suite::Thrash]))),
        (
            "others",
            Box::new(|report| {
                report.in_parallel(vec![
                    ("faults", Box::new(run(&[Suite::Unit, Suite::Nemesis]))),
                    ("simulator", Box::new(run(&[Suite::Sim]))),
                ]);
                // Niceness counts only within a cgroup, so the simulator would not yield to the pods.
                run(&[Suite::Kubernetes])(report)
            }),
        ),
    ]);
    Ok(())
}

fn run_suite(suite: Suite, report: &mut Report) -> Result<()> {
    let built = |_: &[&str], _: &mut Report| true;
    match suite {
        Suite::Unit => {
            gate::cargo_test("unit tests that need root", &["--tests", SYSTEM_TIER], &[], report);
            Ok(())
        }
        Suite::Sim => {
            gate::with_niceness(gate::SIMULATION_NICENESS, || sim::system(report));
            Ok(())
        }
        Suite::Interop => interop::run(INTEROP, &built, report),
        Suite::Nemesis => {
            let rounds = NEMESIS.len().to_string();
            let classes = NEMESIS.iter().flat_map(|class| ["--class", class]);
            let arguments =
                ["--seed", NEMESIS_SEED, "--sizes", "3", "--rounds", &rounds].into_iter().chain(classes);
            nemesis::run(&arguments.map(str::to_owned).collect::<Vec<_>>(), &built, report)
        }
        Suite::Thrash => THRASH.iter().try_for_each(|run| {
            nemesis::thrash(&run.split(' ').map(str::to_owned).collect::<Vec<_>>(), &built, report)
        }),
        Suite::Kubernetes => k8s::test(&[&KUBERNETES.join(",")], Lab::Local, &built, report),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A renamed test would return to `make test` unnoticed.
    #[test]
    fn every_long_test_exists() {
        let sources = [
            include_str!("../../operator/controller/tests/crash_points.rs"),
            include_str!("../../operator/controller/tests/crash/own_node.rs"),
            include_str!("../../operator/plan/tests/model.rs"),
            include_str!("../../monitor/types/tests/messages.rs"),
        ];
        for name in LONG_TESTS {
            assert!(sources.iter().any(|source| source.contains(&format!("fn {name}("))), "no test {name}");
        }
    }
}
