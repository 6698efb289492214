//! Crash tests. The operator crashes before and after every call, in every transition and repair. Watches lag,
//! duplicate or drop events; calls fail or their responses are lost. Every run must converge, and the operator must
//! never cause a loss of quorum or touch a voter's PVC.
//!
//! A run takes milliseconds: [`moncluster_memapi::World`] simulates Kubernetes and the monitors, on tokio's paused
//! clock. Each scenario first runs without faults, which counts its calls and snapshots the cluster before each.
//! Then the operator crashes once at every call, starting from the snapshot. Finally, seeded runs combine all
//! faults with up to three crashes, before or after a call. A failure prints the command that reproduces it.
//!
//! By default a fixed sample of these runs is executed. `make soak PART=operator` executes all, with fresh seeds.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "helpers of tests")]

#[path = "crash/backups.rs"]
mod backups;
#[path = "crash/budget.rs"]
mod budget;
#[path = "crash/circular.rs"]
mod circular;
#[path = "crash/csi.rs"]
mod csi;
#[path = "crash/daemons.rs"]
mod daemons;
#[path = "crash/danger.rs"]
mod danger;
#[path = "crash/documented.rs"]
mod documented;
#[path = "crash/exposed.rs"]
mod exposed;
#[path = "crash/external.rs"]
mod external;
#[path = "crash/fences.rs"]
mod fences;
#[path = "crash/hibernation.rs"]
mod hibernation;
#[path = "crash/interrupted.rs"]
mod interrupted;
#[path = "crash/invalid.rs"]
mod invalid;
#[path = "crash/lab.rs"]
mod lab;
#[path = "crash/lookups.rs"]
mod lookups;
#[path = "crash/neighbours.rs"]
mod neighbours;
#[path = "crash/own_node.rs"]
mod own_node;
#[path = "crash/ownership.rs"]
mod ownership;
#[path = "crash/priority.rs"]
mod priority;
#[path = "crash/protocols.rs"]
mod protocols;
#[path = "crash/role.rs"]
mod role;
#[path = "crash/scenario.rs"]
mod scenario;
#[path = "crash/typos.rs"]
mod typos;
#[path = "crash/waiting.rs"]
mod waiting;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;

use backups::{BACKUPS, RESTORE};
use documented::DOCUMENTED;
use exposed::EXPOSED;
use external::EXTERNAL;
use hibernation::HIBERNATION;
use interrupted::INTERRUPTED;
use lab::{Run, start};
use neighbours::NEIGHBOURS;
use protocols::PROTOCOLS;
use scenario::{SCENARIOS, Scenario};
use typos::{CHANGES, HARMLESS, ROLLED_BACK};

/// Number of seeded runs per scenario, in addition to one run per call.
const SEEDS: u64 = 25;

/// Minimum total number of runs over all scenarios.
const RUNS_MIN: usize = 5000;

/// Environment variable that selects all runs instead of the sample.
const ALL: &str = "MON_ALL_CRASH_POINTS";

/// Number of crash points per scenario in the sample, which also has one seeded run.
const SAMPLE_CALLS: u64 = 1;

/// Environment variable that selects one run of a test: `SCENARIO:undisturbed`, `SCENARIO:calls:N` or `SCENARIO:seed:N`.
const ONE_RUN: &str = "CRASH_RUN";

/// Environment variable with the first seed.
const FIRST_SEED: &str = "MON_TEST_SEED";

fn scenario(name: &str) {
    let (number, scenario) = SCENARIOS
        .iter()
        .chain(INTERRUPTED)
        .chain(NEIGHBOURS)
        .chain(EXPOSED)
        .chain(ROLLED_BACK)
        .chain(HARMLESS)
        .chain(CHANGES)
        .chain(EXTERNAL)
        .chain(HIBERNATION)
        .chain(PROTOCOLS)
        .chain(BACKUPS)
        .chain(RESTORE)
        .enumerate()
        .find(|(_, it)| it.name == name)
        .unwrap();
    if let Ok(one) = std::env::var(ONE_RUN) {
        return repeat(std::slice::from_ref(scenario), &one);
    }
    let start = start(scenario.from);
    let plain = Run::recorded(scenario).execute(&start);
    plain.check("undisturbed");
    let mut runs = 1;
    let mut longest = plain.took;
    // The cluster does not change between two calls, so a crash after one call equals a crash before the next. One
    // extra run covers the crash after the last call.
    let calls: Vec<u64> = if runs_all() {
        (0..=plain.calls).collect()
    } else {
        (1..=SAMPLE_CALLS).map(|part| plain.calls * part / (SAMPLE_CALLS + 1)).collect()
    };
    for call in calls {
        let outcome = Run::run_with_crash_at(scenario, call, &start, &plain);
        outcome.check(&format!("calls:{call}"));
        longest = longest.max(outcome.took);
        runs += 1;
    }
    for seed in seeds(SEEDS, number) {
        let outcome = Run::with_faults(scenario, seed, plain.calls).execute(&start);
        outcome.check(&format!("seed:{seed}"));
        longest = longest.max(outcome.took);
        runs += 1;
    }
    if runs_all() {
        count_runs(runs);
    }
    println!(
        "{name}: {runs} runs, {} calls each; {:?} undisturbed, {longest:?} at most",
        plain.calls, plain.took
    );
}

/// docs/reference/operator.md promises 45 s, whatever the operator is doing when the node is deleted.
#[test]
fn a_member_without_its_node_is_replaced_in_time() {
    for scenario in INTERRUPTED {
        let start = start(scenario.from);
        let healed = Scenario { done: scenario::is_healed, ..*scenario };
        let outcome = Run::without_faults(&healed).execute(&start);
        outcome.check("undisturbed");
        assert!(outcome.took <= Duration::from_secs(45), "{}: {:?}", scenario.name, outcome.took);
        // The interrupted operation must also be resumed.
        Run::without_faults(scenario).execute(&start).check("undisturbed");
    }
}

/// Counts runs. The last scenario checks the total.
fn count_runs(runs: usize) {
    static MADE: Mutex<(usize, usize)> = Mutex::new((0, 0));
    let (scenarios, total) = {
        let mut made = MADE.lock().unwrap();
        *made = (made.0 + 1, made.1 + runs);
        *made
    };
    assert!(
        scenarios < SCENARIOS.len() || total >= RUNS_MIN,
        "{total} runs, and {RUNS_MIN} are wanted: raise SEEDS"
    );
}

fn runs_all() -> bool {
    std::env::var_os(ALL).is_some()
}

/// Returns `count` seeds, or for the sample one of them. The seed sets the mix of faults, so it varies with the
/// scenario's number.
fn seeds(count: u64, scenario: usize) -> Range<u64> {
    let first = std::env::var(FIRST_SEED).map_or(0, |text| text.parse().unwrap());
    let sampled = first + scenario as u64 % count;
    if runs_all() { first..first + count } else { sampled..sampled + 1 }
}

fn repeat(scenarios: &[Scenario], one: &str) {
    let (name, one) = one.split_once(':').expect("CRASH_RUN starts with a scenario and a colon");
    let scenario = scenarios.iter().find(|it| it.name == name).expect("this test has no such scenario");
    let start = start(scenario.from);
    let plain = Run::recorded(scenario).execute(&start);
    let parts: Vec<&str> = one.split(':').collect();
    let outcome = match parts.as_slice() {
        ["undisturbed"] => plain,
        ["calls", call] => Run::run_with_crash_at(scenario, call.parse().unwrap(), &start, &plain),
        ["seed", seed] => Run::with_faults(scenario, seed.parse().unwrap(), plain.calls).execute(&start),
        _ => panic!("CRASH_RUN ends with undisturbed, calls:N or seed:N"),
    };
    for line in &outcome.log {
        println!("{line}");
    }
    println!("{}: {} calls", scenario.name, outcome.calls);
    outcome.check(one);
}

/// Permissions that no fault-free run uses, and what needs them.
const RARELY_USED: [(&str, &str); 21] = [
    ("get priorityclasses.scheduling.k8s.io", "the default PriorityClass, which the scenarios do not have"),
    ("patch pods/ephemeralcontainers", "the check of a store on a local volume"),
    ("patch cephstorages.moncluster.io", "the finalizer of a CephStorage whose volumes are in use"),
    ("patch pods", "the label with the CRUSH host of a running OSD"),
    ("get cephstorages.moncluster.io", "a CephStorage, which the scenarios on Kubernetes run"),
    ("update cephstorages/status.moncluster.io", "the status of a CephStorage"),
    ("create storageclasses.storage.k8s.io", "the StorageClasses of a CephStorage"),
    ("delete storageclasses.storage.k8s.io", "a StorageClass whose parameters have changed"),
    ("get volumesnapshotclasses.snapshot.storage.k8s.io", "the VolumeSnapshotClasses of a CephStorage"),
    ("create volumesnapshotclasses.snapshot.storage.k8s.io", "server-side apply of a new class"),
    ("patch volumesnapshotclasses.snapshot.storage.k8s.io", "server-side apply of a class"),
    ("delete volumesnapshotclasses.snapshot.storage.k8s.io", "a class that is no longer wanted"),
    ("list csinodes.storage.k8s.io", "whether the drivers of a CephStorage's classes run"),
    ("list events.events.k8s.io", "find out why a pod is missing"),
    ("get nodes", "a pod on a node that the watch does not show yet"),
    ("get persistentvolumes", "a PVC bound to a volume that the watch does not show yet"),
    ("get storageclasses.storage.k8s.io", "whether a PVC can be expanded; PVCs have no class here"),
    ("get configmaps", "read before a deletion"),
    ("delete configmaps", "a client ConfigMap that is no longer wanted"),
    ("get networkpolicies.networking.k8s.io", "read before a deletion"),
    ("delete networkpolicies.networking.k8s.io", "a policy that is not wanted any more"),
];

/// Checks that every permission is used. Every run already checks that the operator stays within its role.
#[test]
fn chart_role_has_no_unused_permission() {
    let used = SCENARIOS
        .iter()
        .chain(RESTORE)
        .flat_map(|scenario| Run::without_faults(scenario).execute(&start(scenario.from)).rights);
    let used: BTreeSet<_> = used.collect();
    let idle = role::chart_permissions().difference(&used).map(ToString::to_string).collect::<BTreeSet<_>>();
    let known: BTreeSet<_> = RARELY_USED.iter().map(|(right, _)| (*right).to_owned()).collect();
    let idle: Vec<_> = idle.difference(&known).collect();
    assert!(
        idle.is_empty(),
        "take these out of charts/moncluster/templates, or say what needs them: {idle:#?}"
    );
}

#[test]
fn documented_scenarios_work() {
    for scenario in DOCUMENTED {
        Run::without_faults(scenario).execute(&start(scenario.from)).check("undisturbed");
    }
}

#[test]
fn foreign_objects_are_tolerated_and_untouched() {
    run_with_and_without_faults(NEIGHBOURS);
}

#[test]
fn members_are_exposed_externally() {
    run_with_and_without_faults(EXPOSED);
}

#[test]
fn typos_that_stop_a_pod_are_rolled_back() {
    run_with_and_without_faults(ROLLED_BACK);
}

#[test]
fn typos_in_storage_and_placement_stop_no_pod() {
    run_with_and_without_faults(HARMLESS);
}

#[test]
fn changes_keep_redundancy() {
    run_with_and_without_faults(CHANGES);
}

#[test]
fn a_revert_does_not_wait_for_the_stall_timeout() {
    let scenario = CHANGES.iter().find(|it| it.name == "a_bad_image_is_reverted_at_once").unwrap();
    let outcome = Run::without_faults(scenario).execute(&start(scenario.from));
    outcome.check("undisturbed");
    assert!(outcome.took <= Duration::from_secs(20), "{:?}", outcome.took);
}

#[test]
fn clusters_hibernate_and_wake() {
    run_with_and_without_faults(HIBERNATION);
}

#[test]
fn msgr1_release_and_keys_change() {
    run_with_and_without_faults(PROTOCOLS);
}

#[test]
fn backups_are_taken_and_restored() {
    run_with_and_without_faults(BACKUPS);
}

/// Without faults: an operator that restarts forgets the pods, and a lost reply repeats the report.
#[test]
fn a_deleted_mds_pod_is_reported_once() {
    Run::without_faults(&daemons::GONE_DAEMON)
        .execute(&start(daemons::GONE_DAEMON.from))
        .check("undisturbed");
}

#[test]
fn a_backup_is_restored() {
    scenario("a_backup_is_restored");
}

#[test]
fn no_store_stays_on_its_own_cluster() {
    run_with_and_without_faults(circular::CIRCULAR);
}

#[test]
fn stores_in_danger_are_replaced() {
    run_with_and_without_faults(danger::DANGER);
}

#[test]
fn members_are_replaced_on_their_own_nodes() {
    run_with_and_without_faults(own_node::OWN_NODE);
}

#[test]
fn fences_end_with_their_reason() {
    run_with_and_without_faults(fences::FENCES);
}

#[test]
fn objects_outlive_their_owners_where_needed() {
    run_with_and_without_faults(ownership::OWNERSHIP);
}

#[test]
fn external_voters_are_kept() {
    run_with_and_without_faults(EXTERNAL);
}

/// Runs each scenario without faults, and then with all kinds of faults.
fn run_with_and_without_faults(scenarios: &[Scenario]) {
    if let Ok(one) = std::env::var(ONE_RUN) {
        return repeat(scenarios, &one);
    }
    for (number, scenario) in scenarios.iter().enumerate() {
        // An assertion inside a scenario does not print the scenario's name.
        println!("{}", scenario.name);
        let start = start(scenario.from);
        let plain = Run::without_faults(scenario).execute(&start);
        plain.check("undisturbed");
        for seed in seeds(3, number) {
            Run::with_faults(scenario, seed, plain.calls).execute(&start).check(&format!("seed:{seed}"));
        }
    }
}

/// Generates one test per scenario, so that they run in parallel and fail by name.
macro_rules! tests {
    ($($name:ident),* $(,)?) => {
        $(
            #[test]
            fn $name() {
                scenario(stringify!($name));
            }
        )*

        #[test]
        fn every_scenario_is_run() {
            let run = [$(stringify!($name)),*];
            let all: Vec<_> = SCENARIOS.iter().map(|scenario| scenario.name).collect();
            assert_eq!(all, run);
            assert!(all.len() >= 12);
        }
    };
}

tests!(
    a_new_cluster,
    one_becomes_three,
    three_become_five,
    five_become_three,
    three_become_one,
    an_even_number_is_refused,
    another_image,
    another_option,
    the_disruption_budget_is_not_wanted,
    a_pod_is_deleted,
    the_leaders_pod_is_deleted,
    a_stateful_set_is_deleted,
    a_service_is_deleted,
    a_member_is_scaled_to_nothing,
    a_wrong_image_is_corrected,
    a_node_is_deleted,
    a_node_dies,
    a_node_is_cut_off,
    a_volume_is_lost,
    a_disk_is_wiped,
    nodes_are_drained_in_turn,
    the_leader_is_replaced_on_request,
    two_members_are_lost_and_one_comes_back,
    a_majority_is_given_up,
    a_cluster_is_deleted_and_kept,
    a_cluster_is_deleted_for_good,
    a_kept_cluster_is_adopted,
    volumes_come_to_another_kubernetes,
);
