//! Exhaustive exploration of the state space, visiting each state once.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::time::Duration;

use moncluster_api::{Moment, MonClusterStatus, OperationResult};
use moncluster_plan::{Decision, plan};

use crate::observe::{cluster, observe};
use crate::rules;
use crate::world::{Fault, World};

pub(crate) struct Explored {
    pub(crate) states: usize,
    pub(crate) transitions: usize,
    pub(crate) fixed_points: usize,
    pub(crate) full: usize,
}

/// Visits every state that is reachable with up to `faults_max` faults.
pub(crate) fn explore(start: World, faults: &[Fault], faults_max: usize, states_max: usize) -> Explored {
    let mut seen = BTreeSet::from([key(&start, 0)]);
    let mut queue = vec![(start, 0)];
    let mut explored = Explored { states: 0, transitions: 0, fixed_points: 0, full: 0 };
    while let Some((world, struck)) = queue.pop() {
        explored.states += 1;
        assert!(explored.states <= states_max, "more than {states_max} states: last {world:#?}");
        let mut next = Vec::new();
        let decision = plan(&cluster(&world), &observe(&world));
        for after in operator(&world, &decision) {
            next.push((after, struck));
        }
        let mut settled = world.clone();
        if settled.settle() {
            next.push((settled, struck));
        }
        if next.is_empty() {
            // Nothing changes until time passes, so no member may be waiting for an immediate replacement.
            assert_eq!(rules::neglected(&world), None, "kept waiting: {world:#?}");
            assert_eq!(rules::stranded(&world), None, "left down by the spec: {world:#?}");
            match advance_time(&world) {
                Some(after) => next.push((after, struck)),
                None => {
                    explored.fixed_points += 1;
                    explored.full += usize::from(check_fixed_point(&world));
                }
            }
        }
        if struck < faults_max {
            let struck_worlds = faults.iter().flat_map(|fault| world.inject(*fault));
            next.extend(struck_worlds.map(|after| (after, struck + 1)));
        }
        for (after, struck) in next {
            explored.transitions += 1;
            if seen.insert(key(&after, struck)) {
                queue.push((after, struck));
            }
        }
    }
    explored
}

/// Runs without faults to the fixed point.
pub(crate) fn run_to_fixed_point(mut world: World) -> World {
    for _ in 0..2000 {
        while world.settle() {}
        let decision = plan(&cluster(&world), &observe(&world));
        match operator(&world, &decision).pop() {
            Some(after) => world = after,
            None => match advance_time(&world) {
                Some(after) => world = after,
                None => return world,
            },
        }
    }
    panic!("no fixed point: {world:#?}");
}

/// Returns the outcomes of a decision: the operator crashes after writing the status, or completes the action.
fn operator(world: &World, decision: &Decision) -> Vec<World> {
    let mut worlds = Vec::new();
    let mut written = world.clone();
    written.status = decision.status.clone();
    written.counter += 1;
    if essential_status(&written.status) != essential_status(&world.status) {
        worlds.push(written.clone());
    }
    if let Some(action) = &decision.action {
        let mut after = written;
        after.execute(action);
        rules::check(world, decision, &after);
        worlds.push(after);
    }
    worlds
}

/// Advances time to the next moment at which the planner has work.
fn advance_time(world: &World) -> Option<World> {
    [1, 11, 16, 31, 61, 121, 301, 601, 901, 1201, 3601, 86_401].iter().find_map(|seconds| {
        let mut after = world.clone();
        after.now = world.now.after(Duration::from_secs(*seconds));
        let decision = plan(&cluster(&after), &observe(&after));
        let busy = decision.action.is_some()
            || essential_status(&decision.status) != essential_status(&after.status)
            || decision.status.quorum.state != after.status.quorum.state;
        busy.then(|| {
            // Writes the changes caused by time alone, so that they are not found again.
            after.status = decision.status;
            after
        })
    })
}

/// Checks a fixed point, and returns whether the cluster is full. It must be, wherever the world allows it.
fn check_fixed_point(world: &World) -> bool {
    if world.hibernate {
        assert!(world.pods.is_empty() && world.sets.is_empty(), "not hibernated: {world:#?}");
        return false;
    }
    let enough_nodes = world.nodes.values().filter(|node| node.alive).count() as u32 >= world.replicas;
    if world.can_recover() && enough_nodes {
        assert!(world.is_full(), "at rest, and not full: {world:#?}");
        assert!(world.status.operation.is_none(), "at rest in an operation: {world:#?}");
        let learners = world.map.as_ref().map_or(0, |map| map.learners.len());
        assert_eq!(learners, 0, "at rest with a learner: {world:#?}");
        assert_eq!(world.claims.len() as u32, world.replicas, "PVCs are left: {world:#?}");
        rules::check_rollout(world);
    }
    world.is_full()
}

/// Returns the status without its purely informational fields.
fn essential_status(status: &MonClusterStatus) -> MonClusterStatus {
    let mut status = status.clone();
    status.quorum = Default::default();
    status.quorum.leaderless_since = None;
    status.conditions.clear();
    for finished in &mut status.history {
        finished.duration_seconds = 0;
    }
    status.recovery = None;
    status.healing.no_spare_node = None;
    if let Some(hold) = &mut status.rollout.hold {
        hold.message.clear();
    }
    status.ready_replicas = 0;
    status.updated_replicas = 0;
    status.replicas = 0;
    status.version = Default::default();
    for member in &mut status.members {
        member.last_seen_time = None;
        member.state = Default::default();
        member.paxos = None;
        member.pod_uid = None;
        member.pod_name = None;
        member.version = None;
        member.store_bytes = None;
        member.disk_free_percent = None;
    }
    if let Some(operation) = &mut status.operation {
        operation.message = String::new();
        operation.summary = String::new();
    }
    status
}

/// Returns a state's hash. Equal hashes mean equal futures: absolute time, UIDs and history are ignored.
fn key(world: &World, struck: usize) -> u128 {
    let mut world = world.clone();
    let now = world.now;
    let leaderless = world.status.quorum.leaderless_since.map(|since| age(now, since, 20));
    world.status = essential_status(&world.status);
    // Whether the last finished operation was aborted, such as a failed restart.
    let stalled = world.status.history.first().is_some_and(|last| last.result == OperationResult::Aborted);
    world.status.history.clear();
    world.counter = 0;
    world.used.clear();
    // The number of past pods does not affect the future.
    world.pods_made.clear();
    world.now = Moment::from_unix_seconds(0);
    let relative = |at: Moment, most: u64| Moment::from_unix_seconds(age(now, at, most) as i64);
    for claim in world.claims.values_mut() {
        claim.retired_until = claim.retired_until.map(|until| relative(now, 0).after(until.since(now)));
    }
    for member in &mut world.status.members {
        member.out_since = member.out_since.map(|at| relative(at, 1300));
        member.node_returned_time = member.node_returned_time.map(|at| relative(at, 1300));
        member.in_quorum_since = member.in_quorum_since.map(|at| relative(at, 12));
    }
    if let Some(operation) = &mut world.status.operation {
        operation.id.clear();
        operation.started_time = relative(now, 0);
        operation.step_time = relative(operation.step_time, 70);
        operation.deadline_time = relative(now, 0).after(operation.deadline_time.since(now));
    }
    world.status.rollout.failing_since = world.status.rollout.failing_since.map(|at| relative(at, 130));
    world.status.hibernated_since = world.status.hibernated_since.map(|at| relative(at, 0));
    for replaced in &mut world.status.healing.replacements {
        replaced.time = relative(replaced.time, 3700);
    }
    let backoff = world.status.healing.backoff_until.map(|until| until.since(now));
    world.status.healing.backoff_until = None;
    world.request = world.request.filter(|_| world.status.request.is_none());
    world.status.request = None;
    let mut digest = Digest(0x6c62_272e_07bb_0142_62b8_2175_6295_c58d);
    write!(digest, "{struck} {stalled} {leaderless:?} {backoff:?} {world:?}").unwrap();
    digest.0
}

/// 128-bit FNV-1a: a key takes 16 bytes, and collisions are negligible.
struct Digest(u128);

impl Write for Digest {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        for byte in text.bytes() {
            self.0 = (self.0 ^ u128::from(byte)).wrapping_mul(0x0000_0000_0100_0000_0000_0000_0000_013b);
        }
        Ok(())
    }
}

fn age(now: Moment, at: Moment, most: u64) -> u64 {
    now.since(at).as_secs().min(most)
}
