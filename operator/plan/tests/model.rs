//! Model-checks the planner against a small model of Kubernetes and the monitors. It explores every order of
//! operator steps, controller steps, faults, and operator crashes between the status write and the action.
//!
//! In every reachable state: the operator never takes a quorum below its majority, never touches a voter's PVC and
//! never reuses a name, and no voter starts with an empty store. From every state the planner reaches a fixed
//! point, with the desired number of monitors wherever that is possible.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::or_fun_call,
    reason = "helpers of tests are tests"
)]

#[path = "model/edit.rs"]
mod edit;
#[path = "model/explore.rs"]
mod explore;
#[path = "model/observe.rs"]
mod observe;
#[path = "model/rules.rs"]
mod rules;
#[path = "model/world.rs"]
mod world;

use edit::Edit;
use explore::{Explored, explore, run_to_fixed_point};
use world::{Fault, World};

/// Runs one scenario and prints the size of the state space. Fails if no fixed point with a full quorum was
/// reached.
fn check(name: &str, start: World, faults: &[Fault], faults_max: usize, states_max: usize) {
    let Explored { states, transitions, fixed_points: rests, full } =
        explore(start, faults, faults_max, states_max);
    println!("{name}: {states} states, {transitions} transitions, {rests} fixed points, {full} of them full");
    assert!(rests > 0 && full > 0, "{name}: no fixed point with a full quorum");
}

const KILL: [Fault; 1] = [Fault::KillNode];
const REBOOT: [Fault; 2] = [Fault::KillNode, Fault::ReviveNode];
const HARD: [Fault; 3] = [Fault::KillNode, Fault::DeleteNode, Fault::LoseVolume];
const SOFT: [Fault; 4] =
    [Fault::DeletePod, Fault::DeleteStatefulSet, Fault::DeleteService, Fault::ReviveNode];
const ALL: [Fault; 7] = [
    Fault::KillNode,
    Fault::DeleteNode,
    Fault::LoseVolume,
    Fault::DeletePod,
    Fault::DeleteStatefulSet,
    Fault::DeleteService,
    Fault::ReviveNode,
];

fn steady(replicas: u32, nodes: usize) -> World {
    run_to_fixed_point(World::new(replicas, nodes))
}

#[test]
fn from_nothing_to_three() {
    check("from nothing to 3, 1 fault", World::new(3, 5), &ALL, 1, 200_000);
}

#[test]
fn three_with_hard_faults() {
    check("3 monitors, 2 faults that need a replacement", steady(3, 5), &HARD, 2, 200_000);
}

#[test]
fn three_with_soft_faults() {
    check("3 monitors, 2 faults that Kubernetes repairs", steady(3, 4), &SOFT, 2, 200_000);
}

#[test]
fn three_with_three_dead_nodes() {
    check("3 monitors, 3 dead nodes", steady(3, 6), &KILL, 3, 200_000);
}

#[test]
fn five_with_dead_nodes() {
    // The search with a third fault takes a minute, so only `make soak PART=unit` has it.
    let dead = if std::env::var_os("MON_ALL_MODEL_STATES").is_some() { 3 } else { 2 };
    check(&format!("5 monitors, {dead} dead nodes"), steady(5, 8), &KILL, dead, 400_000);
}

#[test]
fn three_to_five_and_back() {
    let mut grow = steady(3, 7);
    grow.replicas = 5;
    check("3 to 5, 1 fault", grow.clone(), &HARD, 1, 200_000);
    let mut shrink = run_to_fixed_point(grow);
    shrink.replicas = 3;
    check("5 to 3, 1 fault", shrink, &HARD, 1, 200_000);
}

#[test]
fn three_to_one() {
    let mut shrink = steady(3, 4);
    shrink.replicas = 1;
    check("3 to 1", shrink, &SOFT, 1, 200_000);
}

#[test]
fn a_new_revision_of_three() {
    let mut roll = steady(3, 4);
    roll.revision += 1;
    check("rolling change of 3, 1 fault", roll, &HARD, 1, 200_000);
}

#[test]
fn a_request_to_replace() {
    let mut world = steady(3, 5);
    world.submit_request("replace:b");
    check("replace b as requested, 1 fault", world, &HARD, 1, 200_000);
}

#[test]
fn no_spare_node() {
    check("3 monitors on 3 nodes, 1 lost volume", steady(3, 3), &[Fault::LoseVolume], 1, 200_000);
    let lost = steady(3, 3).inject(Fault::LoseVolume).remove(1);
    check("a replacement on its own node, while a node reboots", lost, &REBOOT, 2, 200_000);
}

/// Checks a spec edit that is reverted at any moment or never, with the loss of a node or a pod at any moment.
fn check_edit(edit: Edit, nodes: usize) {
    let mut world = steady(3, nodes);
    world.change(edit);
    let name = format!("{edit:?} on {nodes} nodes");
    check(&name, world, &[Fault::Revert, Fault::DeleteNode, Fault::DeletePod], 1, 200_000);
}

#[test]
fn typos_that_stop_a_pod() {
    for edit in [Edit::BadImage, Edit::HugeRequests] {
        check_edit(edit, 3);
        check_edit(edit, 4);
    }
}

#[test]
fn typos_in_placement_and_storage() {
    for edit in [Edit::NoNode, Edit::HugeVolume, Edit::BadClass] {
        check_edit(edit, 3);
        check_edit(edit, 4);
    }
}

#[test]
fn members_move_to_other_nodes_and_classes() {
    check_edit(Edit::WithoutN2, 3);
    check_edit(Edit::WithoutN2, 5);
    check_edit(Edit::OtherClass, 5);
}

#[test]
fn a_typo_is_corrected_while_a_member_is_replaced() {
    for edit in [Edit::BadImage, Edit::NoNode, Edit::HugeVolume, Edit::BadClass] {
        let mut world = steady(3, 4);
        world.change(edit);
        let lost = world.inject(Fault::DeleteNode).remove(1);
        check(&format!("{edit:?} and a lost node"), lost, &[Fault::Revert], 1, 200_000);
    }
}

#[test]
fn a_new_cluster_with_a_typo_is_corrected() {
    for edit in [Edit::BadImage, Edit::NoNode, Edit::HugeVolume, Edit::BadClass] {
        let mut world = World::new(3, 3);
        world.change(edit);
        let mut stuck = run_to_fixed_point(world);
        stuck.change(Edit::None);
        check(&format!("{edit:?} from the start"), stuck, &[], 0, 200_000);
    }
}

#[test]
fn hibernation_begins_and_ends_at_any_moment() {
    let toggle = [Fault::ToggleHibernation];
    check("hibernation of 3", steady(3, 4), &toggle, 2, 200_000);
    let mut world = steady(1, 2);
    world.submit_request("replace:a");
    check("hibernation while the only member is replaced", world, &toggle, 2, 200_000);
}
